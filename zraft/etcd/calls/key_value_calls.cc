// SPDX-License-Identifier: Apache-2.0
//
// See key_value_calls.h.
#include "zraft/etcd/calls/key_value_calls.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"

namespace zraft::etcd {
namespace {

// Writes the operations, and converts their result. `fill` gets a kv::OperationsResult.
template <class Answer, class Fill>
void write(Group& group, const kv::RevisionCommand& command, const Reply<Answer>& reply, Fill fill_answer) {
  const Answers* caller = reply.caller();
  group.write(caller, command, [&group, reply, fill_answer](auto outcome) {
    if (!outcome) return reply.refuse(outcome.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*outcome)) return reply.refuse(status_of(*refusal));
    Answer answer;
    fill_answer(answer, std::move(*outcome));
    group.complete(*answer.mutable_header());
    reply(answer);
  });
}

template <class Result, class Outcome>
Result& only_result(Outcome& outcome) {
  return std::get<Result>(std::get<kv::OperationsResult>(outcome).results.at(0).what);
}

void range(Group& group, PagedReads& reads, const pb::RangeRequest& request, const Reply<pb::RangeResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  const auto answer = std::make_shared<pb::RangeResponse>();
  const auto take = [answer](kv::RangeResult page) {
    const bool is_first = answer->kvs().empty();
    const std::int64_t count = is_first ? page.count : answer->count();
    fill(*answer, std::move(page));
    answer->set_count(count);
  };
  reads.read(reply.answers(), operation_of(request), request.serializable(), take,
             [&group, answer, reply](auto revision) {
               if (!revision) return reply.refuse(revision.error());
               answer->mutable_header()->set_revision(revision->value);
               group.complete(*answer->mutable_header());
               reply(*answer);
             });
}

void put(Group& group, const pb::PutRequest& request, const Reply<pb::PutResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  write(group, only(operation_of(request)), reply,
        [](pb::PutResponse& answer, auto outcome) { fill(answer, std::move(only_result<kv::PutResult>(outcome))); });
}

void delete_range(Group& group, const pb::DeleteRangeRequest& request, const Reply<pb::DeleteRangeResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  write(group, only(operation_of(request)), reply, [](pb::DeleteRangeResponse& answer, auto outcome) {
    fill(answer, std::move(only_result<kv::DeleteResult>(outcome)));
  });
}

// As in etcd: both branches have nothing but serializable ranges.
bool is_serializable(const pb::TxnRequest& request) {
  const auto is_one = [](const pb::RequestOp& one) { return one.request_range().serializable(); };
  return std::ranges::all_of(request.success(), is_one) && std::ranges::all_of(request.failure(), is_one);
}

void txn(Group& group, const pb::TxnRequest& request, const Reply<pb::TxnResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  kv::Operations operations = operation_of(request);
  if (!is_read_only(operations)) {
    return write(group, std::move(operations), reply, [](pb::TxnResponse& answer, auto outcome) {
      fill(answer, std::move(std::get<kv::OperationsResult>(outcome)));
    });
  }
  auto then = [&group, reply](auto result) {
    if (!result) return reply.refuse(result.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*result)) return reply.refuse(status_of(*refusal));
    pb::TxnResponse answer;
    fill(answer, std::move(std::get<kv::OperationsResult>(*result)));
    group.complete(*answer.mutable_header());
    reply(answer);
  };
  if (is_serializable(request)) return group.read_newest(reply.caller(), std::move(operations), std::move(then));
  group.read(reply.caller(), std::move(operations), std::move(then));
}

void compact(Group& group, const pb::CompactionRequest& request, const Reply<pb::CompactionResponse>& reply) {
  write(group, kv::Compact{request.revision()}, reply, [](pb::CompactionResponse& answer, auto outcome) {
    answer.mutable_header()->set_revision(std::get<kv::Applied>(outcome).revision.value);
  });
}

}  // namespace

void add_key_value_calls(Methods& methods, Group& group, PagedReads& reads) {
  const auto with = [&group](auto serve) {
    return [&group, serve](const auto& request, const auto& reply) { serve(group, request, reply); };
  };
  add<pb::RangeRequest, pb::RangeResponse>(
      methods, "/etcdserverpb.KV/Range",
      [&group, &reads](const auto& request, const auto& reply) { range(group, reads, request, reply); });
  add<pb::PutRequest, pb::PutResponse>(methods, "/etcdserverpb.KV/Put", with(put));
  add<pb::DeleteRangeRequest, pb::DeleteRangeResponse>(methods, "/etcdserverpb.KV/DeleteRange", with(delete_range));
  add<pb::TxnRequest, pb::TxnResponse>(methods, "/etcdserverpb.KV/Txn", with(txn));
  add<pb::CompactionRequest, pb::CompactionResponse>(methods, "/etcdserverpb.KV/Compact", with(compact));
}

}  // namespace zraft::etcd
