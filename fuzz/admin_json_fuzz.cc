// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the JSON bodies of the admin port. Each error must be encodable as JSON, whatever input it quotes. Each
// accepted transaction must be a command that the store can decode.
#include "fuzz/fuzzer.h"
#include "zraft/http/json_body.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  const std::string text(fuzz::view(data, size));
  const Result<client::Json> json = http::parse(text);
  if (json) CHECK(!json->is_discarded(), "what passes the first pass can be parsed");
  const Result<kv::Transaction> transaction = http::transaction_of(text);
  if (!transaction) {
    fuzz::expect_refusal(transaction.error());
    CHECK(!client::line_of(client::Json{{"text", transaction.error().text}}).empty(), "a refusal can be sent");
    return 0;
  }
  const kv::Command command(*transaction);
  CHECK(json.has_value() && kv::decode_command(encode(command)) == command, "the store gets this transaction");
  return 0;
}
