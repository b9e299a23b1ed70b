// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_calls.h. The keys are read twice (snapshot_layout.h), both times from the same HeldState. This node's
// member serves these reads, not the leader.
#include "zraft/etcd/calls/snapshot_calls.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/files/snapshot_layout.h"
#include "zraft/etcd/group/held_state.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

constexpr std::size_t waiting_bytes_max = std::size_t{4} << 20;  // the call pauses at this many unread bytes

const Status was_cut_off{Status::Code::unavailable, "this member lags, and has lost its leader; try again"};

class SnapshotCall final : public Call {
 public:
  SnapshotCall(GroupClient& group, std::shared_ptr<Answers> answers, node::Allowance snapshots)
      : group_(group), answers_(std::move(answers)), snapshots_(std::move(snapshots)) {}

  void on_message(const google::protobuf::Message& request) override;
  void on_drained() override {
    if (is_planned() && !is_reading_) send_more();
  }

 private:
  void refuse(Status why);
  void ask_leader();
  void ask_member();
  void begin_at(kv::Revision revision);
  void read_accounts();
  void read_leases(kv::Renewal after);
  void read_keys();
  void plan();
  [[nodiscard]] bool is_planned() const { return layout_ && layout_->is_planned(); }
  void send_more();
  void wait_for_client();
  void send(Bytes part);
  void send_in_parts(BytesView pages);
  void send_end();
  // Returns the callback for a read. It calls `then` with the answer, or ends the call after an error.
  template <class Answer, class Next>
  [[nodiscard]] Then<kv::RevisionAnswer> expect(Next then);

  GroupClient& group_;
  const std::shared_ptr<Answers> answers_;
  const node::Allowance snapshots_;
  node::Allowance::Share share_;
  const std::shared_ptr<HeldState> held_ = std::make_shared<HeldState>(group_);
  kv::Revision revision_ = 0;  // the revision that the snapshot shows
  kv::Accounts accounts_;
  std::optional<SnapshotLayout> layout_;
  std::size_t left_ = 0;  // bytes of the file that are still to be sent
  Sha256 sum_;
  bool waits_for_leader_ = false;
  bool is_reading_ = false;
  node::Lifetime lifetime_;
};

template <class Answer, class Next>
Then<kv::RevisionAnswer> SnapshotCall::expect(Next then) {
  is_reading_ = true;
  return [this, life = lifetime_.watch(), then = std::move(then)](auto answer) mutable {
    if (life.is_over()) return;
    is_reading_ = false;
    if (!answer) return answers_->finish(answer.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return refuse(status_of(*refusal));
    then(std::get<Answer>(*std::move(answer)));
  };
}

void SnapshotCall::refuse(Status why) {
  if (why.text == statuses::compacted.text) {
    why.text = "this node could not hold the state of the snapshot until its end; try again, or ask another node";
  }
  answers_->finish(std::move(why));
}

void SnapshotCall::on_message(const google::protobuf::Message& /*request*/) {
  share_ = snapshots_.take(1);
  if (share_ == nullptr) {
    return answers_->finish({.code = Status::Code::resource_exhausted,
                             .text = "this node sends other snapshots now; try again later, or ask another node"});
  }
  group_.status().learn([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    held_->keep([this, life] {
      if (!life.is_over()) group_.status().member().leader.empty() ? ask_member() : ask_leader();
    });
  });
}

// Asks the leader for its revision, so that the snapshot has every acknowledged write. If the leader does not answer,
// uses this member's revision, because a snapshot is needed most when the majority is lost.
void SnapshotCall::ask_leader() {
  waits_for_leader_ = true;
  group_.loop().wake_at(group_.loop().now() + group_.options().step_timeout() * 2, [this, life = lifetime_.watch()] {
    if (!life.is_over() && std::exchange(waits_for_leader_, false)) ask_member();
  });
  group_.read(nullptr, kv::ReadOverview{}, [this, life = lifetime_.watch()](auto overview) {
    if (life.is_over() || !std::exchange(waits_for_leader_, false)) return;
    if (overview) return begin_at(std::get<kv::Overview>(*overview).revision);
    overview.error().code == Status::Code::unavailable ? ask_member() : answers_->finish(overview.error());
  });
}

void SnapshotCall::ask_member() {
  group_.read_here(nullptr, kv::ReadOverview{},
                   expect<kv::Overview>([this](const kv::Overview& here) { begin_at(here.revision); }));
}

void SnapshotCall::begin_at(kv::Revision revision) {
  revision_ = revision;
  layout_.emplace(revision);
  held_->freeze_for(*answers_, [this, life = lifetime_.watch()](const auto& allowed) {
    if (!life.is_over()) allowed ? read_accounts() : answers_->finish(allowed.error());
  });
}

// Reads the users and roles for the snapshot. This is the last read that checks the caller's rights.
void SnapshotCall::read_accounts() {
  group_.read_here(answers_.get(), kv::ReadAccounts{}, [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    if (!answer && !group_.callers().lacks_accounts(answer.error())) return answers_->finish(answer.error());
    if (answer && revision_in(*answer) < revision_) return answers_->finish(was_cut_off);
    if (auto* found = answer ? std::get_if<kv::AccountsRead>(&*answer) : nullptr)
      accounts_ = std::move(found->accounts);
    read_leases(-1);
  });
}

void SnapshotCall::read_leases(kv::Renewal after) {
  auto take = expect<kv::Leases>([this](const kv::Leases& page) {
    if (page.revision < revision_) return answers_->finish(was_cut_off);
    layout_->add(page);
    page.is_last_page() ? read_keys() : read_leases(page.leases.back().renewed);
  });
  group_.read_here(nullptr, kv::ReadLeases{.after = after}, std::move(take));
}

void SnapshotCall::read_keys() {
  auto take =
      expect<kv::TxnResult>([this](kv::TxnResult page) { layout_->add(std::move(page)) ? read_keys() : plan(); });
  held_->read(layout_->next_keys(), std::move(take));
}

// Lays out the file and starts sending. The layout is computed on the event loop, so this node answers no other etcd
// client meanwhile.
void SnapshotCall::plan() {
  const Bytes pages = layout_->plan(accounts_);
  left_ = layout_->file_bytes();
  send_in_parts(pages);
  send_more();
}

// Pauses until the client has read more; on_drained() then resumes the sending. Ends the call if the client stalls,
// because only a few snapshots may run at a time.
void SnapshotCall::wait_for_client() {
  group_.loop().wake_at(group_.loop().now() + HeldState::idle_timeout, [this, life = lifetime_.watch(), left = left_] {
    if (life.is_over() || left != left_ || is_reading_) return;
    answers_->finish({Status::Code::deadline_exceeded, "the client did not read the snapshot"});
  });
}

void SnapshotCall::send_more() {
  if (answers_->queued_bytes() >= (answers_->has_room() ? waiting_bytes_max : 1)) return wait_for_client();
  if (layout_->leaves_left() == 0) return send_end();
  auto take = expect<kv::TxnResult>([this](kv::TxnResult contents) {
    std::optional<Bytes> leaves = layout_->leaves_of(std::move(contents));
    if (!leaves) return refuse(statuses::compacted);
    send(std::move(*leaves));
    send_more();
  });
  held_->read(layout_->next_contents(), std::move(take));
}

void SnapshotCall::send(Bytes part) {
  sum_.add(part);
  left_ -= part.size();
  pb::SnapshotResponse answer;
  answer.mutable_header()->set_revision(revision_.value);
  group_.complete(*answer.mutable_header());
  answer.set_remaining_bytes(left_);
  answer.set_blob(std::move(part));
  answer.set_version(etcd_version);
  answers_->send(answer);
}

void SnapshotCall::send_in_parts(BytesView pages) {
  for (; !pages.empty(); pages.remove_prefix(std::min(SnapshotLayout::part_bytes, pages.size()))) {
    send(Bytes(pages.substr(0, SnapshotLayout::part_bytes)));
  }
}

void SnapshotCall::send_end() {
  send_in_parts(layout_->branches());
  const Bytes sum = sum_.end();
  pb::SnapshotResponse answer;
  answer.set_blob(sum);
  answers_->send(answer);
  answers_->finish({});
}

}  // namespace

void add_snapshot_calls(Methods& methods, ServedGroups groups, std::size_t snapshots) {
  add_answer_stream<pb::SnapshotRequest, pb::SnapshotResponse>(
      methods, "/etcdserverpb.Maintenance/Snapshot", [groups, places = node::Allowance(snapshots)](auto answers) {
        GroupClient& group = groups.of(*answers).client;
        return std::make_unique<SnapshotCall>(group, std::move(answers), places);
      });
}

}  // namespace zraft::etcd
