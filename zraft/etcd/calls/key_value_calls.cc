// SPDX-License-Identifier: Apache-2.0
//
// See key_value_calls.h.
#include "zraft/etcd/calls/key_value_calls.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/etcd/calls/bulk.h"
#include "zraft/etcd/calls/large_answer.h"
#include "zraft/etcd/calls/store_results.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/port_limits.h"
#include "zraft/kv/put_view.h"

namespace zraft::etcd {
namespace {

using Shape = LargeAnswers::Shape;

constexpr std::size_t small_answer_bytes = std::size_t{16} << 10;
// A transaction with up to this many operations fits into the memory that each call reserves anyway.
constexpr std::size_t few_operations = 8;

// How a request reaches the store.
enum class Way : std::uint8_t { write, read, read_here };

template <class Then>
void run(GroupClient& group, Way way, const Answers* caller, kv::Txn&& operations, Then then) {
  if (way == Way::write) return group.write(caller, kv::RevisionCommand(std::move(operations)), std::move(then));
  const kv::RevisionQuery query(std::move(operations));
  if (way == Way::read) return group.read(caller, query, std::move(then));
  group.read_here(caller, query, std::move(then));
}

template <class Outcome>
bool is_too_large(const std::expected<Outcome, Status>& outcome) {
  const auto* refusal = outcome ? std::get_if<kv::Refusal>(&*outcome) : nullptr;
  return refusal != nullptr && refusal->why == kv::Refusal::Why::result_too_large;
}

void freeze_and_send(const LargeAnswers& large, const std::shared_ptr<Answers>& answers,
                     const std::shared_ptr<HeldState>& held, kv::Txn request, kv::TxnResult result, Shape shape) {
  held->freeze([&large, answers, held, request = std::move(request), result = std::move(result), shape]() mutable {
    large.send(answers, held, request, std::move(result), shape);
  });
}

// Runs a request so that the store leaves the key-value pairs out of the result (bulk.h). Then reads those pairs from
// the history and sends them. One use is to retry a request that the store has refused because its result was too
// large.
// Requires: the client's roles are already checked.
void run_without_bulk(const LargeAnswers& large, Way way, const std::shared_ptr<Answers>& answers, kv::Txn request,
                      Shape shape) {
  const auto held = std::make_shared<HeldState>(large.group);
  held->keep([&large, way, answers, held, request = std::move(request), shape]() mutable {
    kv::Txn trimmed = without_bulk(request);
    run(large.group, way, answers.get(), std::move(trimmed),
        [&large, answers, held, request = std::move(request), shape](auto outcome) mutable {
          auto* const result = result_or_end<kv::TxnResult>(*answers, outcome);
          if (result != nullptr) freeze_and_send(large, answers, held, std::move(request), std::move(*result), shape);
        });
  });
}

// Like run_without_bulk(), but first checks that the client may read the previous values (`prev_kv`) that it asks for.
// run_without_bulk() strips `prev_kv` from the request, so the store would skip that check. Use this function for a
// request that the store has not checked yet.
void run_sparingly(const LargeAnswers& large, Way way, const std::shared_ptr<Answers>& answers, kv::Txn request,
                   Shape shape) {
  kv::Txn rights = rights_for_previous(request);
  if (rights.otherwise.empty()) return run_without_bulk(large, way, answers, std::move(request), shape);
  run(large.group, Way::read, answers.get(), std::move(rights),
      [&large, way, answers, request = std::move(request), shape](auto outcome) mutable {
        if (result_or_end<kv::TxnResult>(*answers, outcome) == nullptr) return;
        run_without_bulk(large, way, answers, std::move(request), shape);
      });
}

bool must_wait(const Answers& caller, const kv::TxnResult& result) {
  return !caller.has_room() && bulk_bytes(result) > small_answer_bytes;
}

// Answers a client that is under backpressure. Drops the key-value pairs from the result, and reads them again from the
// store as fast as the client receives them.
void answer_later(const LargeAnswers& large, Way way, const std::shared_ptr<Answers>& answers, kv::Txn request,
                  kv::TxnResult result, Shape shape) {
  if (way != Way::write) return run_without_bulk(large, way, answers, std::move(request), shape);
  drop_bulk(request, result);
  const auto held = std::make_shared<HeldState>(large.group);
  freeze_and_send(large, answers, held, std::move(request), std::move(result), shape);
}

// Finishes a range request that needs more pages than `first`, or whose client is under backpressure. `first` was read
// without protecting its revision from compaction, because most ranges fit into one page. This function adds the
// protection (HeldState). If the revision was compacted meanwhile, it runs the request again.
void continue_range(const LargeAnswers& large, Way way, const std::shared_ptr<Answers>& answers,
                    const kv::RangeOperation& range, kv::TxnResult first) {
  auto& page = std::get<kv::RangeResult>(first.results.at(0).what);
  node::Allowance::Share share = page.is_cut ? large.kept_bytes.take(bulk_bytes(first)) : nullptr;
  if (share == nullptr) {
    page.items = std::vector<kv::MvccKeyValue>();  // frees the items, which are read again later
    page.is_cut = false;
  }
  const auto held = std::make_shared<HeldState>(large.group);
  held->freeze([&large, way, answers, held, range, first = std::move(first), share = std::move(share)]() mutable {
    share = nullptr;
    if (held->is_too_late_for(range.revision > 0 ? range.revision : first.revision)) {
      return run_without_bulk(large, way, answers, only(range), Shape::only_operation);
    }
    large.send(answers, held, only(range), std::move(first), Shape::only_operation);
  });
}

template <class Answer, class Result>
void answer_with(GroupClient& group, const Reply<Answer>& reply, Result&& result) {
  Answer answer;
  fill(answer, std::forward<Result>(result));
  group.complete(*answer.mutable_header());
  reply(answer);
}

// Answers a put or a deletion.
template <class Result, class Answer>
void answer_write(GroupClient& group, const Reply<Answer>& reply, std::expected<kv::RevisionOutcome, Status>& outcome) {
  auto* const result = result_or_end<kv::TxnResult>(*reply.answers(), outcome);
  if (result != nullptr) answer_with(group, reply, std::get<Result>(std::move(result->results.at(0).what)));
}

template <class Result, class Answer, class Operation>
void write_one(const LargeAnswers& large, Operation operation, const Reply<Answer>& reply) {
  auto again = operation.wants_previous ? std::make_unique<Operation>(operation) : nullptr;
  large.group.write(
      reply.caller(), only(std::move(operation)), [&large, reply, again = std::move(again)](auto&& outcome) {
        if (again != nullptr && is_too_large(outcome)) {
          return run_without_bulk(large, Way::write, reply.answers(), only(std::move(*again)), Shape::only_operation);
        }
        auto* const result = again != nullptr && outcome ? std::get_if<kv::TxnResult>(&*outcome) : nullptr;
        if (result == nullptr || !must_wait(*reply.caller(), *result)) {
          return answer_write<Result>(large.group, reply, outcome);
        }
        answer_later(large, Way::write, reply.answers(), only(std::move(*again)), std::move(*result),
                     Shape::only_operation);
      });
}

void range(const LargeAnswers& large, const pb::RangeRequest& request, const Reply<pb::RangeResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  kv::RangeOperation range = operation_of(request);
  range.revision = std::max<kv::Revision>(range.revision, 0);
  if (is_in_key_order(range)) range.page_bytes = large.reads.page_bytes();
  const Way way = request.serializable() ? Way::read_here : Way::read;
  kv::Txn first = only(range);
  if (!large.has_room_for_bulk && !is_in_key_order(range) && may_have_much_bulk(first)) {
    return run_sparingly(large, way, reply.answers(), std::move(first), Shape::only_operation);
  }
  run(large.group, way, reply.caller(), std::move(first),
      [&large, way, reply, range = std::move(range)](auto&& outcome) {
        if (is_too_large(outcome))
          return run_without_bulk(large, way, reply.answers(), only(range), Shape::only_operation);
        auto* const result = result_or_end<kv::TxnResult>(*reply.answers(), outcome);
        if (result == nullptr) return;
        auto& page = std::get<kv::RangeResult>(result->results.at(0).what);
        if (!page.is_cut && !must_wait(*reply.caller(), *result)) {
          return answer_with(large.group, reply, std::move(page));
        }
        continue_range(large, way, reply.answers(), range, std::move(*result));
      });
}

void put(const LargeAnswers& large, const pb::PutRequest& request, const Reply<pb::PutResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  const bool has_options =
      request.lease() != 0 || request.prev_kv() || request.ignore_value() || request.ignore_lease();
  if (has_options) return write_one<kv::PutResult>(large, operation_of(request), reply);
  large.group.write_encoded(
      reply.caller(), kv::encode_put_txn({request.key(), request.value()}),
      [&group = large.group, reply](auto&& outcome) { answer_write<kv::PutResult>(group, reply, outcome); });
}

void delete_range(const LargeAnswers& large, const pb::DeleteRangeRequest& request,
                  const Reply<pb::DeleteRangeResponse>& reply) {
  if (Status status = check(request); status.code != Status::Code::ok) return reply.refuse(std::move(status));
  if (!large.has_room_for_bulk && request.prev_kv() && !request.range_end().empty()) {
    return run_sparingly(large, Way::write, reply.answers(), only(operation_of(request)), Shape::only_operation);
  }
  write_one<kv::DeleteResult>(large, operation_of(request), reply);
}

// True if the transaction may read stale data. As in etcd, that is so if both branches have only serializable ranges.
// Unlike in etcd, a transaction that only compares is serializable only while there is no leader, because its client
// has not asked for a stale read.
bool is_serializable(const pb::TxnRequest& request, bool has_leader) {
  if (request.success().empty() && request.failure().empty()) return !has_leader;
  const auto is_one = [](const pb::RequestOp& one) { return one.request_range().serializable(); };
  return std::ranges::all_of(request.success(), is_one) && std::ranges::all_of(request.failure(), is_one);
}

// Runs a transaction through `send`, a function of GroupClient that takes a `Message`: kv::RevisionCommand or
// kv::RevisionQuery. The callback owns the message, so a retry needs no copy.
template <class Message, class Send>
void run_transaction(const LargeAnswers& large, Way way, kv::Txn operations, const Reply<pb::TxnResponse>& reply,
                     Send send) {
  // A node with little memory leaves a large result out, and reads it from the history afterwards. From group version
  // 12 on, the store itself limits a result to what fits into memory. Operations on single keys then do not count as
  // large, because most keys are small and reading them one by one is slow.
  if (!large.has_room_for_bulk && may_have_much_bulk(operations, !large.group.status().store_has(versions::v12))) {
    return run_sparingly(large, way, reply.answers(), std::move(operations), Shape::transaction);
  }
  auto kept = std::make_unique<Message>(std::move(operations));
  const Message& message = *kept;
  (large.group.*send)(reply.caller(), message, [&large, way, reply, kept = std::move(kept)](auto&& outcome) {
    if (is_too_large(outcome)) {
      return run_without_bulk(large, way, reply.answers(), std::get<kv::Txn>(std::move(*kept)), Shape::transaction);
    }
    auto* const result = result_or_end<kv::TxnResult>(*reply.answers(), outcome);
    if (result == nullptr) return;
    if (!must_wait(*reply.caller(), *result)) return answer_with(large.group, reply, std::move(*result));
    answer_later(large, way, reply.answers(), std::get<kv::Txn>(std::move(*kept)), std::move(*result),
                 Shape::transaction);
  });
}

void run_checked(const LargeAnswers& large, const pb::TxnRequest& request, const Reply<pb::TxnResponse>& reply) {
  kv::Txn operations = operation_of(request);
  if (!is_read_only(operations)) {
    run_transaction<kv::RevisionCommand>(large, Way::write, std::move(operations), reply, &GroupClient::write);
  } else if (is_serializable(request, !large.group.status().member().leader.empty())) {
    run_transaction<kv::RevisionQuery>(large, Way::read_here, std::move(operations), reply, &GroupClient::read_here);
  } else {
    run_transaction<kv::RevisionQuery>(large, Way::read, std::move(operations), reply, &GroupClient::read);
  }
}

void txn(ServedGroup& group, int operations_max, const pb::TxnRequest& request, const Reply<pb::TxnResponse>& reply) {
  if (Status status = check(request, operations_max); status.code != Status::Code::ok) {
    return reply.refuse(std::move(status));
  }
  const std::size_t operations = operations_in(request);
  if (operations > group.operations_in_memory) {
    return reply.refuse({.code = Status::Code::resource_exhausted,
                         .text = "the memory of this node allows " + std::to_string(group.operations_in_memory) +
                                 " operations in a transaction: split it, or give the node more memory"});
  }
  const auto serve = [&large = group.large](const auto& checked, const auto& to) { run_checked(large, checked, to); };
  if (operations <= few_operations) return serve(request, reply);
  group.transactions.run(operations * operation_bytes, request, reply, serve);
}

void compact(GroupClient& group, const pb::CompactionRequest& request, const Reply<pb::CompactionResponse>& reply) {
  group.write(reply.caller(), kv::Compact{request.revision()}, [&group, reply](auto outcome) {
    const auto* const applied = result_or_end<kv::Applied>(*reply.answers(), outcome);
    if (applied != nullptr) reply(answer_at<pb::CompactionResponse>(group, applied->revision));
  });
}

}  // namespace

void add_key_value_calls(Methods& methods, ServedGroups groups, int operations_max) {
  const auto with = [groups](auto serve) {
    return [groups, serve](const auto& request, const auto& reply) {
      serve(groups.of(*reply.caller()).large, request, reply);
    };
  };
  add<pb::RangeRequest, pb::RangeResponse>(methods, "/etcdserverpb.KV/Range", with(range));
  add<pb::PutRequest, pb::PutResponse>(methods, "/etcdserverpb.KV/Put", with(put));
  add<pb::DeleteRangeRequest, pb::DeleteRangeResponse>(methods, "/etcdserverpb.KV/DeleteRange", with(delete_range));
  add<pb::TxnRequest, pb::TxnResponse>(methods, "/etcdserverpb.KV/Txn",
                                       [groups, operations_max](const auto& request, const auto& reply) {
                                         txn(groups.of(*reply.caller()), operations_max, request, reply);
                                       });
  add<pb::CompactionRequest, pb::CompactionResponse>(methods, "/etcdserverpb.KV/Compact", groups.with_client(compact));
}

}  // namespace zraft::etcd
