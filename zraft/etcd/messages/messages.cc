// SPDX-License-Identifier: Apache-2.0
//
// See messages.h.
#include "zraft/etcd/messages/messages.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <variant>

#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/key_set.h"

namespace zraft::etcd {
namespace {

bool is_ok(const Status& status) { return status.code == Status::Code::ok; }

// Checks the size and the operations of a transaction. A transaction's size is the length of its longest list:
// comparisons, success or failure. `operations_left` is the size limit minus the sizes of the enclosing transactions.
Status check_sizes(const pb::TxnRequest& request, int operations_left);

Status check_one(const pb::RequestOp& operation, int operations_left) {
  switch (operation.request_case()) {
    case pb::RequestOp::kRequestRange: return check(operation.request_range());
    case pb::RequestOp::kRequestPut: return check(operation.request_put());
    case pb::RequestOp::kRequestDeleteRange: return check(operation.request_delete_range());
    case pb::RequestOp::kRequestTxn: return check_sizes(operation.request_txn(), operations_left);
    case pb::RequestOp::REQUEST_NOT_SET: break;
  }
  return statuses::key_not_found;
}

Status check_sizes(const pb::TxnRequest& request, int operations_left) {
  const int most = std::max({request.compare_size(), request.success_size(), request.failure_size()});
  if (most > operations_left) return statuses::too_many_operations;
  for (const pb::Compare& compare : request.compare()) {
    if (compare.key().empty()) return statuses::no_key;
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const pb::RequestOp& operation : *branch) {
      if (Status status = check_one(operation, operations_left - most); !is_ok(status)) return status;
    }
  }
  return {};
}

// The keys that a list of operations writes, collected to detect conflicts. A put conflicts with another put or a
// deletion of the same key, unless the two are in different branches of one inner transaction. As in etcd, the deletion
// of an open-ended range conflicts with nothing.
struct WrittenKeys {
  std::set<std::string_view> puts;
  KeySet deletions;

  // Returns false if the key is written already.
  bool put(std::string_view key) { return !deletions.contains(key) && puts.insert(key).second; }
};

bool collect(const google::protobuf::RepeatedPtrField<pb::RequestOp>& operations, WrittenKeys& all) {
  for (const pb::RequestOp& operation : operations) {
    if (!operation.has_request_delete_range()) continue;
    const pb::DeleteRangeRequest& erase = operation.request_delete_range();
    if (erase.range_end() != kv::no_end) all.deletions.add(range_of(erase.key(), erase.range_end()));
  }
  for (const pb::RequestOp& operation : operations) {
    if (!operation.has_request_txn()) continue;
    WrittenKeys then;
    WrittenKeys otherwise;
    if (!collect(operation.request_txn().success(), then) || !collect(operation.request_txn().failure(), otherwise)) {
      return false;
    }
    for (const std::string_view key : then.puts) {
      if (!all.put(key)) return false;
    }
    for (const std::string_view key : otherwise.puts) {
      const bool is_in_both = then.puts.contains(key);
      if (!is_in_both && !all.put(key)) return false;
    }
    all.deletions.add(then.deletions);
    all.deletions.add(otherwise.deletions);
  }
  return std::ranges::all_of(operations, [&all](const pb::RequestOp& operation) {
    return !operation.has_request_put() || all.put(operation.request_put().key());
  });
}

// Replaces a comparison whose `target` or `result` (the operator) is unknown with one that has the same outcome as in
// etcd. With an unknown target, the operands count as equal. With an unknown operator, the comparison holds, except on
// the value of a missing key. The replacement names the same keys, so the caller still needs the right to read them.
kv::Comparison replacement_of_unknown(const pb::Compare& compare) {
  kv::Comparison writes{.keys = range_of(compare.key(), compare.range_end()), .is = kv::Comparison::Is::greater};
  if (compare.target() == pb::Compare::VALUE) return writes;
  const bool holds = compare.result() == pb::Compare::EQUAL || !pb::Compare::CompareResult_IsValid(compare.result());
  writes.number = holds ? -1 : INT64_MAX;
  return writes;
}

kv::Comparison comparison_of(const pb::Compare& compare) {
  if (!pb::Compare::CompareResult_IsValid(compare.result())) return replacement_of_unknown(compare);
  kv::Comparison comparison{.keys = range_of(compare.key(), compare.range_end())};
  comparison.is = static_cast<kv::Comparison::Is>(compare.result());
  switch (compare.target()) {
    case pb::Compare::CREATE:
      comparison.of = kv::Comparison::Of::create_revision;
      comparison.number = compare.create_revision();
      break;
    case pb::Compare::MOD:
      comparison.of = kv::Comparison::Of::mod_revision;
      comparison.number = compare.mod_revision();
      break;
    case pb::Compare::VALUE:
      comparison.of = kv::Comparison::Of::value;
      comparison.value = compare.value();
      break;
    case pb::Compare::LEASE:
      comparison.of = kv::Comparison::Of::lease;
      comparison.number = compare.lease();
      break;
    case pb::Compare::VERSION:
      comparison.of = kv::Comparison::Of::writes;
      comparison.number = compare.version();
      break;
    default:  // an unknown target, from a later version of the API
      return replacement_of_unknown(compare);
  }
  return comparison;
}

std::vector<kv::Operation> operations_of(const google::protobuf::RepeatedPtrField<pb::RequestOp>& requests) {
  std::vector<kv::Operation> operations;
  const auto add = [&operations](auto operation) {
    operations.emplace_back().what.emplace<decltype(operation)>(std::move(operation));
  };
  for (const pb::RequestOp& request : requests) {
    switch (request.request_case()) {
      case pb::RequestOp::kRequestRange: add(operation_of(request.request_range())); break;
      case pb::RequestOp::kRequestPut: add(operation_of(request.request_put())); break;
      case pb::RequestOp::kRequestDeleteRange: add(operation_of(request.request_delete_range())); break;
      case pb::RequestOp::kRequestTxn: add(operation_of(request.request_txn())); break;
      case pb::RequestOp::REQUEST_NOT_SET: break;
    }
  }
  return operations;
}

}  // namespace

// --- checks ---

Status check(const pb::RangeRequest& request) {
  if (request.key().empty()) return statuses::no_key;
  const bool has_order = pb::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                         pb::RangeRequest::SortTarget_IsValid(request.sort_target());
  return has_order ? Status{} : statuses::invalid_sort_option;
}

Status check(const pb::PutRequest& request) {
  if (request.key().empty()) return statuses::no_key;
  if (request.ignore_value() && !request.value().empty()) return statuses::value_provided;
  if (request.ignore_lease() && request.lease() != 0) return statuses::lease_provided;
  return {};
}

Status check(const pb::DeleteRangeRequest& request) { return request.key().empty() ? statuses::no_key : Status{}; }

Status check(const pb::TxnRequest& request, int operations_max) {
  if (Status status = check_sizes(request, operations_max); !is_ok(status)) return status;
  WrittenKeys then;
  WrittenKeys otherwise;
  const bool is_valid = collect(request.success(), then) && collect(request.failure(), otherwise);
  return is_valid ? Status{} : statuses::duplicate_key;
}

std::size_t operations_in(const pb::TxnRequest& request) {
  auto count = static_cast<std::size_t>(request.compare_size());
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const pb::RequestOp& one : *branch) count += one.has_request_txn() ? 1 + operations_in(one.request_txn()) : 1;
  }
  return count;
}

// --- requests ---

kv::KeyRange range_of(const std::string& key, const std::string& range_end) { return {.key = key, .end = range_end}; }

kv::RangeOperation operation_of(const pb::RangeRequest& request) {
  using SortedBy = kv::RangeOperation::SortedBy;
  const bool has_filters = request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
                           request.min_create_revision() != 0 || request.max_create_revision() != 0;
  return {
      .keys = range_of(request.key(), request.range_end()),
      .revision = request.revision(),
      .limit = request.limit(),
      .sorted_by = static_cast<SortedBy>(std::clamp<int>(request.sort_target(), 0, static_cast<int>(SortedBy::last))),
      .is_descending = request.sort_order() == pb::RangeRequest::DESCEND,
      .has_limit_first = request.sort_order() == pb::RangeRequest::NONE && !has_filters,
      .without_values = request.keys_only(),
      .only_count = request.count_only(),
      .min_mod_revision = request.min_mod_revision(),
      .max_mod_revision = request.max_mod_revision(),
      .min_create_revision = request.min_create_revision(),
      .max_create_revision = request.max_create_revision()};
}

kv::PutOperation operation_of(const pb::PutRequest& request) {
  return {.key = request.key(),
          .value = request.value(),
          .lease = request.lease(),
          .keeps_value = request.ignore_value(),
          .keeps_owner = request.ignore_lease(),
          .wants_previous = request.prev_kv()};
}

kv::DeleteOperation operation_of(const pb::DeleteRangeRequest& request) {
  return {.keys = range_of(request.key(), request.range_end()), .wants_previous = request.prev_kv()};
}

kv::Txn operation_of(const pb::TxnRequest& request) {
  kv::Txn operations;
  for (const pb::Compare& compare : request.compare()) operations.comparisons.push_back(comparison_of(compare));
  operations.then = operations_of(request.success());
  operations.otherwise = operations_of(request.failure());
  return operations;
}

void fill(mvccpb::KeyValue& to, kv::MvccKeyValue&& from) {
  to.set_key(std::move(from.key));
  to.set_value(std::move(from.value));
  to.set_create_revision(from.create_revision.value);
  to.set_mod_revision(from.mod_revision.value);
  to.set_version(from.writes);
  to.set_lease(kv::id_of_owner(from.owner));
}

void fill(pb::RangeResponse& to, kv::RangeResult&& from) {
  to.mutable_header()->set_revision(from.revision.value);
  for (kv::MvccKeyValue& item : from.items) fill(*to.add_kvs(), std::move(item));
  to.set_count(from.count);
  to.set_more(from.has_more);
}

void fill(pb::PutResponse& to, kv::PutResult&& from) {
  to.mutable_header()->set_revision(from.revision.value);
  if (from.previous) fill(*to.mutable_prev_kv(), std::move(*from.previous));
}

void fill(pb::DeleteRangeResponse& to, kv::DeleteResult&& from) {
  to.mutable_header()->set_revision(from.revision.value);
  to.set_deleted(from.deleted);
  for (kv::MvccKeyValue& item : from.previous) fill(*to.add_prev_kvs(), std::move(item));
}

void fill(pb::TxnResponse& to, kv::TxnResult&& from) {
  to.mutable_header()->set_revision(from.revision.value);
  to.set_succeeded(from.has_held);
  for (kv::OperationResult& result : from.results) {
    pb::ResponseOp& response = *to.add_responses();
    if (auto* range = std::get_if<kv::RangeResult>(&result.what)) {
      fill(*response.mutable_response_range(), std::move(*range));
    } else if (auto* put = std::get_if<kv::PutResult>(&result.what)) {
      fill(*response.mutable_response_put(), std::move(*put));
    } else if (auto* erase = std::get_if<kv::DeleteResult>(&result.what)) {
      fill(*response.mutable_response_delete_range(), std::move(*erase));
    } else {
      // An inner transaction has a header without a revision.
      auto& inner = std::get<kv::TxnResult>(result.what);
      fill(*response.mutable_response_txn(), std::move(inner));
      response.mutable_response_txn()->mutable_header()->set_revision(0);
    }
  }
}

}  // namespace zraft::etcd
