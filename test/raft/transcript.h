// SPDX-License-Identifier: Apache-2.0
//
// Transcripts: commands to a CoreCluster and, after ----, the events that they caused. A file in test/scripts consists
// of blocks, separated by empty lines. A block has comments (#) and commands, then ----, then the expected events.
//
//   cluster 3 [election=300ms heartbeat=60ms net=10ms disk=1ms seed=1 outgoing=1,4 learners=5 limits...]
//   log 2 terms=1,1,2 [term=3] [vote=1]  replaces the durable log of 2 and restarts it
//   advance 400ms      settle 600ms (the same, without output)      campaign 2 (its election tick)
//   timers 2 off | on
//   propose 1 a b c (one turn)           read 1 [3] (one turn)
//   crash 1 2     restart 1     hold 1 (its writes)     release 1
//   partition 1 | 2 3     cut 1->2     heal
//   drop append 1->* [times=2 | always]    delay vote 2->1 by=50ms    duplicate append *->2 by=30ms
//   trace messages | writes | commits | applies | off      state     logs     applied
//
// The model checker prints transcripts that begin with `model` instead of `cluster`. See test/model/script.h.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace zraft::raft {

struct Block {
  std::vector<std::string> commands;  // including comments
  std::vector<std::string> expected;
  bool has_output = false;
};

[[nodiscard]] std::vector<Block> parse_blocks(std::string_view text);
[[nodiscard]] std::string text_of(const std::vector<Block>& blocks);
// Runs the blocks, and returns them with the actual events.
[[nodiscard]] std::vector<Block> run_blocks(std::vector<Block> blocks);

}  // namespace zraft::raft
