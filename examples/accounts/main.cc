// SPDX-License-Identifier: Apache-2.0
//
// A bank, replicated by three processes. Each transfer is applied exactly once, whatever happens to the processes, so
// the total never changes.
//
//   accounts serve DIRECTORY NAME@HOST:PORT PEER...   one of the three; PEER... are all of them, written like this one
//   accounts transfer SECONDS PEER...                 makes random transfers, a thousand at a time
//   accounts total PEER...                            prints the total and how many transfers there were
#include <zraft/zraft.h>

#include <chrono>
#include <iostream>
#include <random>

using namespace std::chrono_literals;
using zraft::Bytes;
using zraft::BytesView;
using zraft::Result;

class Bank final : public zraft::StateMachine {
 public:
  // A command is: u32 from, u32 to, i64 amount.
  zraft::Applied apply(const zraft::Command& command) override {
    zraft::Decoder in(command.data);
    const std::uint32_t from = in.u32();
    const std::uint32_t to = in.u32();
    const std::int64_t amount = in.i64();
    if (!in.ok() || from >= balances_.size() || to >= balances_.size() || amount < 0) return {"no transfer"};
    ++transfers_;
    if (balances_[from] < amount) return {"not enough"};
    balances_[from] -= amount;
    balances_[to] += amount;
    return {"done"};
  }
  Result<zraft::Queried> query(BytesView) const override {
    std::int64_t total = 0;
    for (const std::int64_t balance : balances_) total += balance;
    return zraft::Queried{"total " + std::to_string(total) + ", transfers " + std::to_string(transfers_)};
  }
  Result<zraft::SnapshotTask> snapshot() override {
    Bytes state;
    zraft::Encoder out(state);
    out.i64(transfers_);
    for (const std::int64_t balance : balances_) out.i64(balance);
    return zraft::snapshot_of(std::move(state));
  }
  Result<> restore(zraft::SnapshotReader& reader) override {
    const Result<Bytes> state = zraft::state_of(reader);
    if (!state) return zraft::fail(state);
    zraft::Decoder in(*state);
    transfers_ = in.i64();
    for (std::int64_t& balance : balances_) balance = in.i64();
    return in.ok() ? Result<>() : zraft::fail(zraft::Code::corrupt, "the snapshot holds no accounts");
  }

 private:
  std::vector<std::int64_t> balances_ = std::vector<std::int64_t>(100, 1000);
  std::int64_t transfers_ = 0;
};

template <class T>
T or_exit(Result<T> result) {
  if (result) return std::move(result).value();
  std::cerr << "accounts: " << result.error().text << "\n";
  std::_Exit(1);
}

std::string address_of(const std::string& peer) { return peer.substr(peer.find('@') + 1); }

std::unique_ptr<zraft::Client> connect(const std::vector<std::string>& peers) {
  zraft::client::Settings settings{.group = "bank"};
  for (const std::string& peer : peers) settings.hosts.push_back(address_of(peer));
  return or_exit(zraft::Client::connect(settings));
}

void serve(const std::string& directory, const std::string& self, const std::vector<std::string>& peers) {
  zraft::ReplicaOptions options{.name = self.substr(0, self.find('@')), .peers = peers, .data_dir = directory};
  options.group = "bank";
  options.if_unlisted = zraft::NewGroup::IfUnlisted::succeed;  // an operator adds it
  options.node.host.listen = address_of(self);
  options.node.host.snapshots.entries = 20'000;
  options.callbacks.on_change = [](const zraft::GroupView& view) {
    if (view.state == zraft::GroupView::State::failed) or_exit<void>(std::unexpected(view.failure));
    std::cout << (view.leads ? "leads\n" : "follows\n") << std::flush;
  };
  const auto bank = or_exit(zraft::Replica::start<Bank>(options));
  std::cout << "serves\n" << std::flush;
  or_exit(bank->wait());
}

void transfer(std::chrono::seconds length, const std::vector<std::string>& peers) {
  const auto client = connect(peers);
  std::mt19937 random(std::random_device{}());
  std::uniform_int_distribution<std::uint32_t> account(0, 99);
  std::int64_t count = 0;
  for (const auto end = std::chrono::steady_clock::now() + length; std::chrono::steady_clock::now() < end;) {
    std::vector<std::future<Result<Bytes>>> answers;
    for (int i = 0; i < 1000; ++i) {
      Bytes command;
      zraft::Encoder out(command);
      out.u32(account(random));
      out.u32(account(random));
      out.i64(account(random) * 5);
      answers.push_back(client->begin_propose(std::move(command), 60s));
    }
    for (auto& answer : answers) or_exit(answer.get());
    count += std::ssize(answers);
  }
  std::cout << count << " transfers\n";
}

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() > 3 && words[0] == "serve") {
    serve(words[1], words[2], {words.begin() + 3, words.end()});
  } else if (words.size() > 2 && words[0] == "transfer") {
    transfer(std::chrono::seconds(std::stoi(words[1])), {words.begin() + 2, words.end()});
  } else if (words.size() > 1 && words[0] == "total") {
    std::cout << or_exit(connect({words.begin() + 1, words.end()})->query({}, 60s)) << "\n";
  } else {
    std::cerr << "usage: accounts serve DIRECTORY SELF PEER... | transfer SECONDS PEER... | total PEER...\n";
    return 2;
  }
}
