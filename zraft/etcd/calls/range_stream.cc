// SPDX-License-Identifier: Apache-2.0
//
// See range_stream.h. Put together, the parts are the answer of the method Range. The last one has everything but the
// keys before it.
#include "zraft/etcd/calls/range_stream.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

constexpr std::uint32_t range_part_bytes = 1U << 20;
constexpr std::size_t untaken_bytes_max = std::size_t{4} << 20;  // by the client

// In the words of etcd, which supports these neither.
Status check_order(const kv::RangeOperation& range, const pb::RangeRequest& request) {
  const bool is_by_key =
      request.sort_order() == pb::RangeRequest::NONE ||
      (request.sort_order() == pb::RangeRequest::ASCEND && range.sorted_by == kv::RangeOperation::SortedBy::key);
  if (!is_by_key) {
    return {.code = Status::Code::unimplemented, .text = "RangeStream does not support custom sort orders"};
  }
  const bool has_filter =
      range.changed_min != 0 || range.changed_max != 0 || range.created_min != 0 || range.created_max != 0;
  if (has_filter) return {.code = Status::Code::unimplemented, .text = "RangeStream does not support revision filters"};
  return {};
}

class RangeStreamCall final : public Call {
 public:
  RangeStreamCall(Group& group, std::shared_ptr<Answers> answers) : group_(group), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& message) override {
    const auto& request = static_cast<const pb::RangeRequest&>(message);
    if (Status status = check(request); status.code != Status::Code::ok) return answers_->finish(std::move(status));
    range_ = operation_of(request);
    if (Status status = check_order(range_, request); status.code != Status::Code::ok) {
      return answers_->finish(std::move(status));
    }
    range_.revision = std::max<kv::Revision>(range_.revision, 0);
    // A target without an order sorts too, as in Range. This needs all keys in one part.
    if (range_.sorted_by == kv::RangeOperation::SortedBy::key) range_.page_bytes = range_part_bytes;
    is_stale_ = request.serializable();
    read();
  }
  void on_drained() override {
    if (is_paused_) read();
  }

 private:
  void read();
  void take(kv::RangeResult page);

  Group& group_;
  const std::shared_ptr<Answers> answers_;
  kv::RangeOperation range_;  // the rest
  bool is_stale_ = false;     // any member may answer
  kv::Revision revision_ = 0;
  std::int64_t count_ = 0;
  bool is_paused_ = false;
  node::Lifetime lifetime_;
};

void RangeStreamCall::read() {
  is_paused_ = false;
  auto then = [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    if (!answer) return answers_->finish(answer.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return answers_->finish(status_of(*refusal));
    take(std::get<kv::RangeResult>(std::get<kv::OperationsResult>(*std::move(answer)).results.at(0).what));
  };
  if (is_stale_) {
    group_.read_here(answers_.get(), only(range_), std::move(then));
  } else {
    group_.read(answers_.get(), only(range_), std::move(then));
  }
}

void RangeStreamCall::take(kv::RangeResult page) {
  if (revision_ == 0) {
    revision_ = page.revision;
    count_ = page.count;
  }
  const bool is_last = !page.is_cut;
  if (!is_last) continue_after(page, range_);
  pb::RangeStreamResponse part;
  pb::RangeResponse& answer = *part.mutable_range_response();
  fill(answer, std::move(page));
  answer.set_count(count_);
  answer.mutable_header()->set_revision(revision_.value);
  group_.complete(*answer.mutable_header());
  if (!is_last) {
    answer.clear_header();
    answer.clear_more();
    answer.clear_count();
  }
  answers_->send(part);
  if (is_last) return answers_->finish({});
  is_paused_ = answers_->queued_bytes() >= untaken_bytes_max;
  if (!is_paused_) read();
}

}  // namespace

void add_range_stream(Methods& methods, Group& group) {
  add_answer_stream<pb::RangeRequest, pb::RangeStreamResponse>(
      methods, "/etcdserverpb.KV/RangeStream",
      [&group](auto answers) { return std::make_unique<RangeStreamCall>(group, std::move(answers)); });
}

}  // namespace zraft::etcd
