// SPDX-License-Identifier: Apache-2.0
//
// See range_stream.h. Put together, the parts are the answer of the method Range. Earlier parts have only keys; the
// last part also has all other fields.
#include "zraft/etcd/calls/range_stream.h"

#include <memory>
#include <optional>
#include <utility>

#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

// Refuses sort orders and revision filters with etcd's texts. etcd does not support them either.
Status check_order(const kv::RangeOperation& range, const pb::RangeRequest& request) {
  const bool is_by_key =
      request.sort_order() == pb::RangeRequest::NONE ||
      (request.sort_order() == pb::RangeRequest::ASCEND && range.sorted_by == kv::RangeOperation::SortedBy::key);
  if (!is_by_key) {
    return {.code = Status::Code::unimplemented, .text = "RangeStream does not support custom sort orders"};
  }
  const bool has_filter = range.min_mod_revision != 0 || range.max_mod_revision != 0 ||
                          range.min_create_revision != 0 || range.max_create_revision != 0;
  if (has_filter) return {.code = Status::Code::unimplemented, .text = "RangeStream does not support revision filters"};
  return {};
}

// Reads `range` in pages, and sends one RangeStreamResponse for each page. Only the last response has the number of
// keys in the range, which is taken from the first page.
void send_parts(GroupClient& group, PagedReads& reads, const std::shared_ptr<Answers>& answers,
                kv::RangeOperation range, bool is_stale) {
  auto take = [&group, answers, first = std::optional<kv::RangeResult>()](kv::RangeResult page) mutable {
    if (!first) first = {.revision = page.revision, .count = page.count};
    const bool is_last = !page.is_cut;
    page.revision = first->revision;
    page.count = is_last ? first->count : 0;
    pb::RangeStreamResponse part;
    pb::RangeResponse& answer = *part.mutable_range_response();
    fill(answer, std::move(page));
    is_last ? group.complete(*answer.mutable_header()) : answer.clear_header();
    answers->send(part);
  };
  // A request with a sort target but no sort order is still sorted, as in the method Range. All keys of such a request
  // are sent in one response.
  reads.read(
      answers, std::move(range), is_stale, std::move(take),
      [answers](auto done) { answers->finish(done ? Status{} : std::move(done.error())); },
      PagedReads::Pace::of_client);
}

class RangeStreamCall final : public Call {
 public:
  RangeStreamCall(GroupClient& group, PagedReads& reads, std::shared_ptr<Answers> answers)
      : group_(group), reads_(reads), answers_(std::move(answers)) {}
  ~RangeStreamCall() override { answers_->end_call(); }
  RangeStreamCall(const RangeStreamCall&) = delete;
  RangeStreamCall& operator=(const RangeStreamCall&) = delete;

  void on_message(const google::protobuf::Message& message) override {
    const auto& request = static_cast<const pb::RangeRequest&>(message);
    if (Status status = check(request); status.code != Status::Code::ok) return answers_->finish(std::move(status));
    kv::RangeOperation range = operation_of(request);
    if (Status status = check_order(range, request); status.code != Status::Code::ok) {
      return answers_->finish(std::move(status));
    }
    send_parts(group_, reads_, answers_, std::move(range), request.serializable());
  }
  void on_drained() override { reads_.resume(); }

 private:
  GroupClient& group_;
  PagedReads& reads_;
  const std::shared_ptr<Answers> answers_;
};

}  // namespace

void add_range_stream(Methods& methods, ServedGroups groups) {
  add_answer_stream<pb::RangeRequest, pb::RangeStreamResponse>(
      methods, "/etcdserverpb.KV/RangeStream", [groups](auto answers) {
        ServedGroup& group = groups.of(*answers);
        return std::make_unique<RangeStreamCall>(group.client, group.pages, std::move(answers));
      });
}

}  // namespace zraft::etcd
