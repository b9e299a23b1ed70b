// SPDX-License-Identifier: Apache-2.0
//
// Converts the store's results into the answer or the error of a call.
#pragma once

#include <variant>

#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Returns an answer that has only its header.
template <class Answer>
[[nodiscard]] Answer answer_at(const GroupClient& group, kv::Revision revision) {
  Answer answer;
  answer.mutable_header()->set_revision(revision.value);
  group.complete(*answer.mutable_header());
  return answer;
}

// `outcome` is what a read or write of GroupClient has passed to its callback. Returns a pointer to the `Wanted` result
// in it. If the request has failed or the store has refused it, ends the call with that error and returns null.
template <class Wanted>
[[nodiscard]] auto* result_or_end(Answers& answers, auto& outcome) {
  auto* const result = outcome ? std::get_if<Wanted>(&*outcome) : nullptr;
  if (result != nullptr) return result;
  const auto* refusal = outcome ? std::get_if<kv::Refusal>(&*outcome) : nullptr;
  const kv::Refusal unexpected{.why = kv::Refusal::Why::no_revisions};
  answers.finish(outcome ? status_of(refusal == nullptr ? unexpected : *refusal) : outcome.error());
  return result;
}

}  // namespace zraft::etcd
