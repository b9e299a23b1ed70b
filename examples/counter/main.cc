// SPDX-License-Identifier: Apache-2.0
//
// A replicated, durable counter, all three members in this one process: adds each NUMBER and prints the sum of them
// and of what earlier runs added in the same DIRECTORY.
#include <zraft/zraft.h>

#include <iostream>

using namespace std::chrono_literals;
using zraft::Bytes;

Bytes encoded(std::int64_t number) {
  Bytes bytes;
  zraft::Encoder(bytes).i64(number);
  return bytes;
}

class Counter final : public zraft::StateMachine {
 public:
  zraft::Applied apply(const zraft::Command& command) override {
    sum_ += zraft::Decoder(command.data).i64();
    return {encoded(sum_)};
  }
  zraft::Result<zraft::Queried> query(zraft::BytesView) const override { return zraft::Queried{encoded(sum_)}; }
  zraft::Result<zraft::SnapshotTask> snapshot() override { return zraft::snapshot_of(encoded(sum_)); }
  zraft::Result<> restore(zraft::SnapshotReader& reader) override {
    const zraft::Result<Bytes> state = zraft::state_of(reader);
    if (!state) return zraft::fail(state);
    sum_ = zraft::Decoder(*state).i64();
    return {};
  }

 private:
  std::int64_t sum_ = 0;
};

template <class T>
T or_exit(zraft::Result<T> result) {
  if (result) return std::move(result).value();
  std::cerr << "counter: " << result.error().text << "\n";
  std::exit(1);
}

int main(int argc, char** argv) {
  if (argc < 3) or_exit<void>(zraft::fail({}, "usage: counter DIRECTORY FIRST_OF_THREE_PORTS NUMBER..."));
  zraft::NewGroup group{.name = "counter", .peers = {}, .backend = "counter"};
  const zraft::Backends backends{{"counter", [] { return std::make_unique<Counter>(); }}};
  std::vector<std::unique_ptr<zraft::Node>> nodes;
  for (int port = std::atoi(argv[2]); const std::string name : {"one", "two", "three"}) {
    zraft::NodeOptions options{.host = {.name = name, .listen = "127.0.0.1:" + std::to_string(port++)}};
    options.data_dir = std::string(argv[1]) + "/" + name;
    nodes.push_back(or_exit(zraft::Node::start(options, backends)));
    group.peers.push_back(name + "@" + options.host.listen);
  }
  const auto member = or_exit(nodes[0]->member(group.name));
  or_exit(member->ensure_group(group, 10s));
  for (int i = 3; i < argc; ++i) or_exit(member->propose(encoded(std::atoll(argv[i])), 10s));
  std::cout << zraft::Decoder(or_exit(member->query("", 10s))).i64() << "\n";
}
