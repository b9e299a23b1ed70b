// SPDX-License-Identifier: Apache-2.0
//
// Compares the key-value messages in docs/wire_format.md with the code: each example equals the sample of the same
// name, and each kind has its row. The same samples are the seeds of the fuzzer.
#include <gtest/gtest.h>

#include "test/format_document.h"
#include "test/seeds.h"
#include "zraft/kv/messages.h"

namespace zraft::kv {
namespace {

const std::string document = "wire_format.md";

using zraft::test::examples_of_document;
using zraft::test::numbered_rows;
using zraft::test::one_to;

// At least one sample of each kind, with the names used in the document.
zraft::test::Seeds samples() {
  const auto command = [](const Command& value) { return encode(value); };
  const auto outcome = [](const Outcome& value) { return encode(value); };
  const auto query = [](const Query& value) { return encode(value); };
  const auto answer = [](const Answer& value) { return encode(value); };
  const auto event = [](const Event& value) { return encode(value); };
  return {
      {"kv_command put", command(Put{"k", "v1"})},
      {"kv_command delete", command(Delete{"k"})},
      {"kv_command compare_and_put", command(CompareAndPut{"k", "v1", "v2"})},
      {"kv_command put_if_absent", command(CompareAndPut{"k", std::nullopt, "v2"})},
      {"kv_command compare_and_delete", command(CompareAndDelete{"k", 12})},
      {"kv_command transaction", command(Transaction().if_absent("a").if_version("k", 12).put("k", "v2").remove("b"))},
      {"kv_outcome done", outcome(Done{.version = 12, .existed = true})},
      {"kv_outcome conflict", outcome(Conflict{"other"})},
      {"kv_outcome conflict_absent", outcome(Conflict{})},
      {"kv_outcome refused", outcome(Refused{{Code::bad_request, "no"}})},
      {"kv_query get", query(Get{"k"})},
      {"kv_query scan", query(Scan{.prefix = "a/", .start_after = "a/1", .limit = 10})},
      {"kv_query count", query(Count{"a/"})},
      {"kv_answer absent", answer(Absent{})},
      {"kv_answer found", answer(Found{12, "v1", 9})},
      {"kv_answer page", answer(Page{true, {{12, "a/2", "x", 9}, {13, "a/3", ""}}})},
      {"kv_answer counted", answer(Counted{3})},
      {"kv_event put", event(PutEvent{12, "v1", 9})},
      {"kv_event deleted", event(DeletedEvent{.version = 14, .expired = true})},
  };
}

TEST(KvFormat, W57_EveryExampleInTheDocumentMatchesItsSample) {
  const auto known = samples();
  std::size_t shown = 0;
  for (const auto& [name, bytes] : examples_of_document(document)) {
    if (!name.starts_with("kv_")) continue;
    ASSERT_TRUE(known.contains(name)) << name;
    EXPECT_EQ(bytes, known.at(name)) << name;
    ++shown;
  }
  EXPECT_GE(shown, 5U) << "at least one example of a command, outcome, query, answer and event";
}

bool decodes(const std::string& name, BytesView bytes) {
  if (name.starts_with("kv_command ")) return decode_command(bytes).has_value();
  if (name.starts_with("kv_outcome ")) return decode_outcome(bytes).has_value();
  if (name.starts_with("kv_query ")) return decode_query(bytes).has_value();
  if (name.starts_with("kv_answer ")) return decode_answer(bytes).has_value();
  return name.starts_with("kv_event ") && decode_event(bytes).has_value();
}

TEST(KvFormat, EveryExampleInTheDocumentCanBeDecoded) {
  for (const auto& [name, bytes] : examples_of_document(document)) {
    if (!name.starts_with("kv_")) continue;
    EXPECT_TRUE(decodes(name, bytes)) << name;
  }
}

TEST(KvFormat, EveryKindHasARowInTheDocument) {
  EXPECT_EQ(numbered_rows(document, "### Commands"), one_to(std::variant_size_v<Command>));
  EXPECT_EQ(numbered_rows(document, "### Outcomes"), one_to(std::variant_size_v<Outcome>));
  EXPECT_EQ(numbered_rows(document, "### Queries"), one_to(std::variant_size_v<Query>));
  EXPECT_EQ(numbered_rows(document, "### Answers"), one_to(std::variant_size_v<Answer>));
  EXPECT_EQ(numbered_rows(document, "### Events"), one_to(std::variant_size_v<Event>));
}

TEST(KvFormat, TheCorpusOfTheFuzzerMatchesTheSamples) {
  zraft::test::Seeds seeds;
  for (const auto& [name, bytes] : samples()) {
    std::string file = name.substr(std::string("kv_").size());
    file.replace(file.find(' '), 1, "_");
    seeds[file] = bytes;
  }
  // The last element makes the vector grow, so this takes the most memory for its size.
  seeds["many_empty_conditions"] = encode(Command(Transaction{.conditions = std::vector<Condition>(513)}));
  zraft::test::expect_seeds("kv_wire", seeds);
}

}  // namespace
}  // namespace zraft::kv
