// SPDX-License-Identifier: Apache-2.0
//
// Test fixture: members of zraft::core in virtual time. Their output is performed at once, unless a test holds it back.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "zraft/core/raft.h"

namespace zraft::core::test {

class Group : public testing::Test {
 protected:
  struct Peer {
    Options options;
    std::unique_ptr<Raft> raft;
    std::vector<std::string> disk;  // one string for each stored write that is still needed
    std::vector<Write> held;        // writes that are not stored yet
    std::vector<Offer> offers;      // all snapshot offers that this member has made
    std::string state;              // the applied commands, concatenated
    std::map<Request, std::string> ends;
    std::string lines;
    bool holds_writes = false, holds_offers = false, is_cut_off = false;
  };

  Peer& at(MemberId id) {
    Peer& peer = peers_[id];
    if (peer.options.self == 0) peer.options = {.group = 7, .self = id, .log_bytes_retained = 0};
    return peer;
  }
  Raft& raft(MemberId id) { return *at(id).raft; }

  // Creates a group of `count` members, and lets member 1 become its leader.
  void found(MemberId count) {
    std::vector<Member> members;
    for (MemberId id = 1; id <= count; ++id) members.push_back({id, at(id).options.address});
    for (const Member& member : members) at(member.id).raft = create(at(member.id).options, members, now_).raft;
    lead(1);
  }
  void lead(MemberId id) {
    for (int round = 0; round < 200 && !raft(id).status().leads; ++round) {
      for (auto& [other, peer] : peers_) {
        if (other != id && peer.raft->status().leads) peer.raft->transfer_leadership(id);
      }
      run(1);
    }
    ASSERT_TRUE(raft(id).status().leads);
    run(2);
  }
  Error restart(MemberId id) {
    Peer& peer = at(id);
    Started started = open(peer.options, peer.disk, now_);
    if (started.raft) peer = {.options = peer.options, .raft = std::move(started.raft), .disk = peer.disk};
    return started.error;
  }
  void write(MemberId id, const std::string& command) {
    const Request request = raft(id).propose(command);
    run(2);
    EXPECT_EQ(at(id).ends[request], "applied");
  }
  void save(MemberId id) { EXPECT_FALSE(raft(id).save_snapshot(raft(id).status().applied, at(id).state)); }

  // Runs the group for `rounds` heartbeat intervals.
  void run(int rounds) {
    for (; rounds > 0; --rounds) {
      now_ += std::chrono::milliseconds(100);
      for (bool is_busy = true; std::exchange(is_busy, false);) {
        for (auto& [id, peer] : peers_) is_busy |= perform(peer);
      }
    }
  }

  static void store(Peer& peer, const Write& write) {
    if (write.begins_anew) peer.disk.clear();
    peer.disk.push_back(write.bytes);
    EXPECT_FALSE(peer.raft->stored(write.number));
  }
  static void release_writes(Peer& peer) {
    peer.holds_writes = false;
    for (const Write& write : std::exchange(peer.held, {})) store(peer, write);
  }

  std::map<MemberId, Peer> peers_;
  Time now_;
  std::vector<Message> sent_;
  Error last_refusal_;  // the last error with which a member refused a message

 private:
  bool perform(Peer& peer) {
    const Output output = peer.raft->take(now_);
    for (const Message& message : output.messages) {
      sent_.push_back(message);
      if (peer.is_cut_off || !peers_.contains(message.to) || at(message.to).is_cut_off) continue;
      if (message.address != at(message.to).options.address) continue;
      if (Error error = raft(message.to).receive(message.bytes, now_)) last_refusal_ = std::move(error);
    }
    for (const Write& write : output.writes) peer.holds_writes ? peer.held.push_back(write) : store(peer, write);
    if (output.offer) peer.offers.push_back(*output.offer);
    if (output.offer && !peer.holds_offers) peer.raft->install(*output.offer);
    for (const std::string& line : output.lines) peer.lines += line + "\n";
    for (const Task& task : output.tasks) peer.ends[task.request] = perform(peer, task);
    return !output.messages.empty() || !output.writes.empty() || output.offer;
  }
  static std::string perform(Peer& peer, const Task& task) {
    switch (task.kind) {
      case Task::Kind::apply: return peer.state += task.data, "applied";
      case Task::Kind::restore: return peer.state = task.data;
      case Task::Kind::read: return "read " + peer.state;
      case Task::Kind::done: return "done";
      default: return "failed " + std::to_string(static_cast<int>(task.code)) + ": " + std::string(task.data);
    }
  }
};

// Succeeds if `error` has this code, and its text contains `part`.
inline testing::AssertionResult says(const Error& error, Code code, const std::string& part) {
  if (error.code == code && error.text.contains(part)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << static_cast<int>(error.code) << ": " << error.text;
}

}  // namespace zraft::core::test
