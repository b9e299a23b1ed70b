// SPDX-License-Identifier: Apache-2.0
//
// Members of zraft::core whose users do everything in any order: they delay, repeat and lose messages, report writes
// out of order, perform tasks late, and crash with writes torn. Checked all the time:
//   - All members reach the same state at each index, and no command is applied twice.
//   - A request ends once. A proposal ends with its own command; if it has failed, no member ever applies it.
//   - A read sees each command that was answered before it began.
//   - open() accepts whatever a crash leaves.
// With forged messages and writes, which have valid checksums, the only invariant is that no CHECK fails. The fuzzer
// drives this class too.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/core/raft.h"

namespace zraft::core::test {

class Chaos {
 public:
  // Returns a number below its argument.
  using Draw = std::function<std::uint64_t(std::uint64_t)>;

  Chaos(Draw draw, bool forges);

  void step();
  // Runs without faults until a new command has reached all members, and each request has ended.
  void heal();

  std::string failure;                        // the first violated invariant
  std::map<std::string, std::size_t> counts;  // how often each kind of event has happened

 private:
  struct Asked {
    std::string command = {};  // empty if the request is not a proposal
    Index must_see = 0;
  };
  struct Peer {
    Options options;
    std::unique_ptr<Raft> raft;
    std::map<std::uint64_t, Write> disk;
    std::vector<Write> unstored;
    std::deque<Output> unperformed;
    std::vector<Offer> offers;
    std::map<Request, Asked> asked;
    Index index = 0;  // the index up to which `state` is applied
    std::uint32_t state = 0;
  };

  void expect(bool holds, const std::string& law);
  void start(Peer& peer);
  void crash(Peer& peer);
  void take(Peer& peer);
  void deliver(std::size_t at);
  void store(Peer& peer, std::size_t at);
  void perform(Peer& peer);
  void perform(Peer& peer, const Task& task);
  void run_everything();
  void ask(Peer& peer);
  void propose(Peer& peer);
  void change_members(Peer& peer);
  void misuse(Peer& peer);
  [[nodiscard]] std::uint64_t odd_number();
  void scramble(std::string& bytes, std::size_t from, std::size_t to);
  void forge_message();
  void forge_write(Peer& peer);

  const Draw draw_;
  const bool forges_;
  std::array<Peer, 5> peers_;
  std::vector<Message> network_;
  MemberId cut_off_ = 0;
  Time now_;
  std::uint64_t commands_ = 0;
  std::map<Index, std::uint32_t> states_;
  std::map<std::string, Index, std::less<>> applied_;
  std::set<std::string, std::less<>> refused_;
  Index answered_ = 0;
};

}  // namespace zraft::core::test
