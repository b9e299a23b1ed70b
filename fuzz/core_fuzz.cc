// SPDX-License-Identifier: Apache-2.0
//
// Drives zraft::core::Raft: the input chooses the calls, their order, and forged messages and writes
// (test/core/chaos.h). The raw input also goes to decode_envelope() and decode_writes().
#include "fuzz/fuzzer.h"
#include "test/core/chaos.h"
#include "zraft/core/formats.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  BytesView input = fuzz::view(data, size);
  if (const auto envelope = core::decode_envelope(input); !envelope) fuzz::expect_refusal(envelope.error());
  if (const auto stored = core::decode_writes({Bytes(input)}); !stored) fuzz::expect_refusal(stored.error());
  const auto draw = [&input](std::uint64_t bound) {
    std::uint64_t number = 0;
    for (std::uint64_t left = bound - 1; left > 0 && !input.empty(); left >>= 8, input.remove_prefix(1)) {
      number = number << 8 | static_cast<std::uint8_t>(input.front());
    }
    return number % bound;
  };
  core::test::Chaos chaos(draw, /*forges=*/draw(2) == 1);
  while (!input.empty()) chaos.step();
  CHECK(chaos.failure.empty(), chaos.failure);
  return 0;
}
