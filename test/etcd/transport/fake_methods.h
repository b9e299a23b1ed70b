// SPDX-License-Identifier: Apache-2.0
//
// Methods for tests of the transport. What a call does depends on the key in its request:
//
//   Range  "error"  ends with not_found and a text with special characters
//          "wait"   does not answer; the test does, through `waiting`
//          "big"    answers with a value of 1 MiB
//          else     answers with the key, and with range_end as the value
//   Put    counts the call in `puts`
//   Watch  "flood"  answers with `flood` values of 64 KiB, each when the one before has left
//          "push"   answers with `flood` such values at once
//          "wait"   leaves the answers to the test, in `waiting`
//          "end"    ends the stream
//          else     answers with the watch id, which counts the requests of the stream
//   Snapshot        answers three times
#pragma once

#include <memory>
#include <vector>

#include "zraft/etcd/transport/call.h"

namespace zraft::etcd::test {

struct Fake {
  int calls = 0;  // the number of calls that exist now
  int puts = 0;
  int flood = 0;
  bool has_last_message = false;
  std::vector<std::shared_ptr<Answers>> waiting;
};

// `fake` must outlive the methods and their calls.
[[nodiscard]] Methods fake_methods(Fake& fake);

}  // namespace zraft::etcd::test
