// SPDX-License-Identifier: Apache-2.0
//
// The counter of examples/c_counter in C++, for a group in three languages. Each line of the input adds one.
//
//   counter_member NAME ADDRESS DIRECTORY PEER...
#include <iostream>

#include "zraft/zraft.h"

namespace {

using namespace zraft;

class Counter final : public StateMachine {
 public:
  Applied apply(const Command&) override { return {std::to_string(++count_)}; }
  [[nodiscard]] Result<Queried> query(BytesView) const override { return Queried{std::to_string(count_)}; }
  Result<SnapshotTask> snapshot() override { return snapshot_of(std::to_string(count_)); }
  Result<> restore(SnapshotReader& reader) override {
    const Result<Bytes> state = state_of(reader);
    if (!state) return fail(state);
    count_ = std::stoll(*state);
    return {};
  }

 private:
  std::int64_t count_ = 0;
};

}  // namespace

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape): value() ends a test that has failed
  const Backends backends{{"counter", [] { return std::make_unique<Counter>(); }}};
  const auto node =
      Node::start({.host = {.name = argv[1], .listen = argv[2]}, .data_dir = argv[3]}, backends, {}).value();
  const auto member = node->member("counter").value();
  const Duration timeout = Duration::seconds(60);
  const NewGroup group{.peers = {argv + 4, argv + argc}, .backend = "counter"};
  member->wait_for(&LocalMember::ensure_group, group, timeout).value();
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << member->wait_for(&LocalMember::propose, line, timeout).value().result << "\n" << std::flush;
  }
}
