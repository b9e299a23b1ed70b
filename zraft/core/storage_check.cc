// SPDX-License-Identifier: Apache-2.0
//
// Implements check_storage() of raft.h. Three members run in virtual time, and member 1 stores its writes in the user's
// storage. After each step, member 1 restarts. The storage must then return every write that the member still needs.
#include <algorithm>
#include <array>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/random.h"
#include "zraft/core/raft.h"

namespace zraft::core {
namespace {

class StorageTrial {
 public:
  explicit StorageTrial(const Storage& storage) : storage_(storage) {}

  Error run() {
    if (open(options_of(1), storage_.reopen(), now_).error.code != Code::not_found) {
      return {Code::bad_request, "the storage is not empty"};
    }
    for (MemberId id = 1; id <= peers_.size(); ++id) peer(id).raft = create(options_of(id), {{1}, {2}, {3}}, now_).raft;
    for (const std::size_t bytes : {0U, 1U, 4'095U, 70'000U, 1'500'000U}) {
      step("an append of " + std::to_string(bytes) + " bytes", [&] { propose(2, 3, bytes); });
    }
    step("many appends", [this] {
      for (int round = 0; round < 120; ++round) propose(2, 2, 30);
    });
    for (const std::size_t percent : {1U, 60U, 99U}) {
      step("a truncation", [this] { lose_leadership(); });
      step("a snapshot", [this] { save_snapshots(); });
      step("a torn write", [&] { tear(percent); });
      step("a snapshot of another member", [this] { fall_behind(); });
    }
    return error_;
  }

 private:
  struct Peer {
    std::unique_ptr<Raft> raft;
    std::uint32_t state = 0;  // stands in for the state machine: a checksum of all applied commands
  };

  static Options options_of(MemberId id) { return {.group = 1, .self = id, .log_bytes_retained = 0}; }
  Peer& peer(MemberId id) { return peers_.at(id - 1); }
  void report(const std::string& what) {
    if (!error_) error_ = {Code::corrupt, "after " + step_ + ": " + what};
  }

  void step(std::string name, const std::function<void()>& action) {
    if (error_) return;
    step_ = std::move(name);
    action();
    const std::vector<std::string> files = storage_.reopen();
    for (const Write& write : needed_) {
      if (std::ranges::any_of(files, [&](const std::string& file) { return file.contains(write.bytes); })) continue;
      return report("the write " + std::to_string(write.number) + " is missing or changed");
    }
    Started started = open(options_of(1), files, now_);
    if (started.error) return report(started.error.text);
    peer(1) = {std::move(started.raft)};
    is_cut_off_ = false;
    propose(2, 1, 10);
    const auto agrees = [this] { return peer(1).state == peer(2).state; };
    if (!run_until(agrees)) report("the member does not reach the state of the others");
  }

  void lose_leadership() {
    lead(1);
    is_cut_off_ = true;
    for (int round = 0; round < 3; ++round) propose(1, 2, 500);
    propose(2, 1, 20);
    is_cut_off_ = false;
    run_until([this] { return peer(1).state == peer(2).state; });
  }

  void save_snapshots() {
    for (Peer& one : peers_) one.raft->save_snapshot(one.raft->status().applied, std::to_string(one.state));
    propose(2, 2, 100);
  }

  void tear(std::size_t percent) {
    torn_percent_ = percent;
    propose(2, 1, 1'000);
  }

  void fall_behind() {
    is_cut_off_ = true;
    propose(2, 5, 100);
    save_snapshots();
    is_cut_off_ = false;
    run_until([this] { return peer(1).state == peer(2).state; });
  }

  void lead(MemberId id) {
    run_until([this, id] {
      for (Peer& one : peers_) {
        if (&one != &peer(id) && one.raft->status().leads) one.raft->transfer_leadership(id);
      }
      return peer(id).raft->status().leads;
    });
  }

  void propose(MemberId id, int count, std::size_t bytes) {
    lead(id);
    for (std::string command(bytes, '\0'); count > 0; --count) {
      std::ranges::generate(command, [this] { return static_cast<char>(random_.next()); });
      peer(id).raft->propose(command);
    }
    settle();
  }

  bool run_until(const std::function<bool()>& holds) {
    for (int round = 0; round < 1'000 && !error_; ++round, now_ += std::chrono::milliseconds(50)) {
      if (holds()) return true;
      settle();
    }
    return false;
  }

  void settle() {
    for (bool is_busy = true; std::exchange(is_busy, false) && !error_;) {
      for (MemberId id = 1; id <= peers_.size(); ++id) is_busy |= perform(id);
    }
  }

  bool perform(MemberId id) {
    Peer& one = peer(id);
    Output output = one.raft->take(now_);
    for (const Message& message : output.messages) {
      if (!is_cut_off_ || (id != 1 && message.to != 1)) peer(message.to).raft->receive(message.bytes, now_);
    }
    for (const Write& write : output.writes) {
      if (id != 1 || store(write)) one.raft->stored(write.number);
    }
    if (output.offer) one.raft->install(*output.offer);
    for (const Task& task : output.tasks) {
      if (task.kind == Task::Kind::apply) one.state = crc32c(task.data, one.state + 1);
      if (task.kind == Task::Kind::restore) one.state = static_cast<std::uint32_t>(std::stoul(std::string(task.data)));
    }
    return !output.messages.empty() || !output.writes.empty() || output.offer;
  }

  // Stores a write of member 1. Returns false if the write was torn, which simulates a crash: the member then gets no
  // more messages.
  bool store(Write write) {
    const bool is_torn = torn_percent_ != 0 && !write.begins_anew;
    if (is_torn) write.bytes.resize(write.bytes.size() * std::exchange(torn_percent_, 0) / 100);
    if (!storage_.store(write)) report("the write " + std::to_string(write.number) + " has failed");
    is_cut_off_ |= is_torn;
    if (write.begins_anew) needed_.clear();
    if (!is_torn) needed_.push_back(std::move(write));
    return !is_torn;
  }

  const Storage& storage_;
  std::array<Peer, 3> peers_;
  Time now_;
  Random random_{1};
  std::vector<Write> needed_;
  bool is_cut_off_ = false;  // member 1 neither sends nor receives messages
  std::size_t torn_percent_ = 0;
  std::string step_;
  Error error_;
};

}  // namespace

Error check_storage(const Storage& storage) {
  if (!storage.store || !storage.reopen) return {Code::bad_request, "set both functions of the Storage"};
  return StorageTrial(storage).run();
}

}  // namespace zraft::core
