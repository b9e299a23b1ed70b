// SPDX-License-Identifier: Apache-2.0
//
// The last writes of a Node that has failed or was removed while its log still works. Messages and answers that the
// core has not sent yet are dropped, as in a crash.
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/move_only_function.h"
#include "zraft/node/node.h"

namespace zraft::node {

void Node::write_rest() {
  raft::Output rest = core_.take_output();
  if (rest.write) seams_.log.write(std::move(*rest.write), Durability::durable, [](const Result<>&) {});
}

void Node::release_log(MoveOnlyFunction<void(Result<raft::Recovered>)> done) {
  CHECK(stopped_, "a running node changes its state");
  raft::Output rest = core_.take_output();
  raft::Write last = rest.write ? std::move(*rest.write) : raft::Write{};
  // The log completes writes in order, so the completion of this last write shows that all earlier writes have
  // completed. The hard state is added only so that the write is not empty.
  last.hard_state = core_.hard_state();
  seams_.log.write(std::move(last), Durability::durable,
                   [this, life = lifetime_.watch(), done = std::move(done)](Result<> written) mutable {
                     if (life.is_over()) return;
                     if (!written) return done(fail(written));
                     const raft::LogWindow& log = core_.log();
                     raft::Recovered state;
                     state.hard_state = core_.hard_state();
                     state.base = log.base();
                     state.entries = log.entries_after(log.base().last.index);
                     state.is_restarted = true;
                     done(std::move(state));
                   });
}

}  // namespace zraft::node
