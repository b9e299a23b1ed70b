// SPDX-License-Identifier: Apache-2.0
//
// See watch_calls.h. Requests of one stream are answered in their order. All that have arrived share one read of the
// current revision, which the answers name.
#include "zraft/etcd/calls/watch_calls.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/etcd/calls/allowance.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr std::int64_t no_watch = -1;
constexpr std::size_t unread_bytes_max = std::size_t{4} << 20;    // of a stream; then its watches pause
constexpr std::size_t fragment_bytes_max = std::size_t{1} << 20;  // of a response, if the client wants fragments
constexpr Duration check_interval = Duration::seconds(5);
constexpr Duration progress_pause = Duration::milliseconds(5);  // until this node has applied what the leader has
constexpr std::size_t watch_overhead = 800;                     // bytes, besides the keys
constexpr std::size_t copies_of_keys = 3;                       // of each watch, here and in the hub
constexpr std::size_t request_overhead = 200;

struct Allowances {
  Allowance watches;
  Allowance requests;
  Duration progress_interval;
};

// An empty key stands for the smallest one.
kv::KeyRange keys_of(const pb::WatchCreateRequest& request) {
  return range_of(request.key().empty() ? std::string(1, '\0') : request.key(), request.range_end());
}

class WatchCall;

class OneWatch final : public WatchHub::Watcher {
 public:
  OneWatch(WatchCall& call, const pb::WatchCreateRequest& request, std::int64_t id);
  bool on_changes(const std::vector<const kv::ChangeOfKey*>& changes, kv::Revision next) override;
  void on_compacted(kv::Revision compacted) override;
  void on_failed(const Status& why) override;

  [[nodiscard]] const kv::KeyRange& keys() const { return keys_; }
  // A client that connects again continues after the last progress. Before this is true, it would get older events than
  // it has asked for.
  [[nodiscard]] bool has_begun(kv::Revision reached) const { return first - 1 <= reached; }

  std::uint64_t number = 0;  // in the hub
  kv::Revision first = 0;    // that it reports
  Allowance::Share share;
  bool wants_progress = false;
  bool was_told = false;  // something since the last progress

 private:
  WatchCall& call_;
  const std::int64_t id_;
  const kv::KeyRange keys_;
  bool without_puts_ = false;
  bool without_deletions_ = false;
  bool is_fragmented_ = false;
  bool wants_previous_ = false;
};

class WatchCall final : public Call {
 public:
  WatchCall(Group& group, WatchHub& hub, Allowances allowances, std::shared_ptr<Answers> answers)
      : group_(group), hub_(hub), allowances_(std::move(allowances)), answers_(std::move(answers)) {
    arm_progress();
    if (answers_->client() != nullptr) arm_check();
  }
  ~WatchCall() override {
    group_.loop().cancel(progress_timer_);
    for (const auto& [id, watch] : watches_) hub_.remove(watch->number);
  }

  void on_message(const google::protobuf::Message& request) override {
    Allowance::Share share = allowances_.requests.take(request_overhead + request.SpaceUsedLong());
    if (share == nullptr) {
      return answers_->finish(
          {Status::Code::unavailable, "too many requests for watches wait at this node; try again later"});
    }
    waiting_.push_back({static_cast<const pb::WatchRequest&>(request), std::move(share)});
    if (batch_.empty()) serve_waiting();
  }
  void on_drained() override {
    if (!std::exchange(was_full_, false)) return;
    for (const auto& [id, watch] : watches_) hub_.resume(watch->number);
  }

  bool send(pb::WatchResponse& response, kv::Revision revision) {
    response.mutable_header()->set_revision(revision.value);
    group_.complete(*response.mutable_header());
    answers_->send(response);
    const bool is_full = answers_->queued_bytes() >= unread_bytes_max;
    was_full_ = was_full_ || is_full;
    return !is_full;
  }
  // Deletes the watch later, because one of its functions may be the caller.
  void end(std::int64_t id) {
    const auto found = watches_.find(id);
    const std::shared_ptr<OneWatch> watch = std::move(found->second);
    watches_.erase(found);
    group_.loop().post([watch] {});
  }

 private:
  struct Waiting {
    pb::WatchRequest request;
    Allowance::Share share;
    Result<> may = {};
  };

  void serve_waiting();
  [[nodiscard]] bool only_cancels() const;
  void serve_batch();
  void read_revision();
  void serve_batch_at(kv::Revision revision);
  void serve(const Waiting& waiting, kv::Revision revision);
  void create(const pb::WatchCreateRequest& request, kv::Revision revision);
  void refuse(const std::string& why, kv::Revision revision);
  void cancel(std::int64_t id, kv::Revision revision);
  void ask_progress(kv::Revision revision);
  void tell_progress(kv::Revision revision);
  void arm_progress();
  void check(const kv::KeyRange& keys, std::move_only_function<void(const Result<>&)> then);
  void arm_check();

  Group& group_;
  WatchHub& hub_;
  const Allowances allowances_;
  const std::shared_ptr<Answers> answers_;
  std::vector<Waiting> waiting_;
  std::vector<Waiting> batch_;         // the requests that are served now
  std::size_t unchecked_ = 0;          // of these
  bool was_full_ = false;              // so watches may have paused
  std::optional<kv::Revision> asked_;  // by the newest request for progress, until it is answered
  node::TimerId progress_timer_;
  std::map<std::int64_t, std::shared_ptr<OneWatch>> watches_;
  std::int64_t last_id_ = 0;
  node::Lifetime lifetime_;
};

// --- requests ---

// The rights for all requests are checked first, so that none overtakes another one.
void WatchCall::serve_waiting() {
  batch_ = std::exchange(waiting_, {});
  if (batch_.empty()) return;
  unchecked_ = batch_.size();
  for (std::size_t at = 0, count = batch_.size(); at < count; ++at) {
    const auto on_checked = [this, at](const Result<>& may) {
      batch_[at].may = may;
      if (--unchecked_ == 0) serve_batch();
    };
    const pb::WatchRequest& request = batch_[at].request;
    request.has_create_request() ? check(keys_of(request.create_request()), on_checked) : on_checked({});
  }
}

bool WatchCall::only_cancels() const {
  return std::ranges::all_of(batch_, [](const Waiting& waiting) { return waiting.request.has_cancel_request(); });
}

// A cancellation needs no member that answers.
void WatchCall::serve_batch() {
  if (only_cancels() && !group_.problem().empty()) {
    return group_.loop().post([this, life = lifetime_.watch()] {
      if (!life.is_over()) serve_batch_at(group_.told());
    });
  }
  // The hub ends all watches when it learns that the group was replaced, so it learns this before new ones begin.
  group_.learn_member([this, life = lifetime_.watch()] {
    if (!life.is_over()) read_revision();
  });
}

void WatchCall::read_revision() {
  group_.read_newest(nullptr, kv::ReadOverview{}, [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    if (!answer) return only_cancels() ? serve_batch_at(group_.told()) : answers_->finish(answer.error());
    const auto* overview = std::get_if<kv::Overview>(&*answer);
    if (overview == nullptr) return answers_->finish({Status::Code::internal, "unexpected answer"});
    serve_batch_at(overview->revision);
  });
}

void WatchCall::serve_batch_at(kv::Revision revision) {
  for (const Waiting& waiting : batch_) {
    // Clients take the end of a watch as final. After the end of the stream they ask again, or another node.
    if (!waiting.may && waiting.may.error().code != Code::denied) {
      return answers_->finish(status_of(waiting.may.error()));
    }
    serve(waiting, revision);
  }
  serve_waiting();
}

void WatchCall::serve(const Waiting& waiting, kv::Revision revision) {
  const pb::WatchRequest& request = waiting.request;
  if (!waiting.may) return refuse(status_of(waiting.may.error()).text, revision);
  if (request.has_cancel_request()) return cancel(request.cancel_request().watch_id(), revision);
  if (request.has_progress_request()) return ask_progress(revision);
  if (request.has_create_request()) create(request.create_request(), revision);
}

// Whether the client may watch these keys.
void WatchCall::check(const kv::KeyRange& keys, std::move_only_function<void(const Result<>&)> then) {
  if (answers_->client() == nullptr) return then({});
  const kv::RevisionQuery reads = kv::ReadChanges{.keys = keys};
  group_.check(answers_.get(), net::Query{.group = group_.options().name, .data = encode(reads)},
               [life = lifetime_.watch(), then = std::move(then)](const Result<Group::Audited>& may) mutable {
                 if (!life.is_over()) then(may ? Result<>() : fail(may));
               });
}

// The roles of the client can change while it watches.
void WatchCall::arm_check() {
  group_.loop().wake_at(group_.loop().now() + check_interval, [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    for (const auto& [id, watch] : watches_) {
      check(watch->keys(), [this, id, number = watch->number](const Result<>& may) {
        const auto found = watches_.find(id);
        if (may || may.error().code != Code::denied || found == watches_.end() || found->second->number != number)
          return;
        hub_.remove(number);
        found->second->on_failed(status_of(may.error()));
      });
    }
    arm_check();
  });
}

void WatchCall::create(const pb::WatchCreateRequest& request, kv::Revision revision) {
  const kv::KeyRange keys = keys_of(request);
  if (request.start_revision() < 0) return refuse(statuses::compacted.text, revision);
  if (!keys.end.empty() && keys.end != kv::no_end && keys.key >= keys.end) {
    return refuse("mvcc: watcher range is empty", revision);
  }
  if (request.watch_id() != 0 && watches_.contains(request.watch_id())) {
    return refuse("mvcc: duplicate watch ID provided on the WatchStream", revision);
  }
  Allowance::Share share =
      allowances_.watches.take(watch_overhead + copies_of_keys * (keys.key.size() + keys.end.size()));
  if (share == nullptr) return refuse("this node has too many watches; cancel some, or ask another node", revision);
  std::int64_t id = request.watch_id();
  while (id == 0 || watches_.contains(id)) id = ++last_id_;
  pb::WatchResponse response;
  response.set_watch_id(id);
  response.set_created(true);
  send(response, revision);
  const auto watch = std::make_shared<OneWatch>(*this, request, id);
  watch->share = std::move(share);
  watch->first = request.start_revision() == 0 ? revision + 1 : request.start_revision();
  watch->number = hub_.add({.keys = keys, .next = watch->first, .wants_previous = request.prev_kv()}, *watch);
  watches_.emplace(id, watch);
}

void WatchCall::refuse(const std::string& why, kv::Revision revision) {
  pb::WatchResponse response;
  response.set_watch_id(no_watch);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(why);
  send(response, revision);
}

void WatchCall::cancel(std::int64_t id, kv::Revision revision) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  hub_.remove(found->second->number);
  end(id);
  pb::WatchResponse response;
  response.set_watch_id(id);
  response.set_canceled(true);
  send(response, revision);
}

// --- progress ---

// Requests that arrive while an earlier one waits share an answer.
void WatchCall::ask_progress(kv::Revision revision) {
  if (!std::exchange(asked_, revision)) tell_progress(revision);
}

// Answers when all watches of the stream have reported everything up to this revision.
void WatchCall::tell_progress(kv::Revision revision) {
  kv::Revision reached = INT64_MAX;
  for (const auto& [id, watch] : watches_) {
    reached = std::min(reached, hub_.reached(watch->number));
    if (reached >= revision) continue;
    group_.loop().wake_at(group_.loop().now() + progress_pause, [this, life = lifetime_.watch(), revision] {
      if (!life.is_over()) tell_progress(revision);
    });
    return;
  }
  const auto has_begun = [reached](const auto& one) { return one.second->has_begun(reached); };
  if (!watches_.empty() && std::ranges::all_of(watches_, has_begun)) {
    pb::WatchResponse response;
    response.set_watch_id(no_watch);
    send(response, reached);
  }
  if (const auto newest = std::exchange(asked_, std::nullopt); newest && *newest > reached) ask_progress(*newest);
}

void WatchCall::arm_progress() {
  progress_timer_ = group_.loop().wake_at(group_.loop().now() + allowances_.progress_interval, [this] {
    for (const auto& [id, watch] : watches_) {
      const kv::Revision reached = hub_.reached(watch->number);
      if (!watch->wants_progress || std::exchange(watch->was_told, false)) continue;
      if (reached <= 0 || !watch->has_begun(reached)) continue;
      pb::WatchResponse response;
      response.set_watch_id(id);
      send(response, reached);
    }
    arm_progress();
  });
}

// --- events ---

OneWatch::OneWatch(WatchCall& call, const pb::WatchCreateRequest& request, std::int64_t id)
    : wants_progress(request.progress_notify()),
      call_(call),
      id_(id),
      keys_(keys_of(request)),
      is_fragmented_(request.fragment()),
      wants_previous_(request.prev_kv()) {
  for (const int filter : request.filters()) {
    without_puts_ = without_puts_ || filter == pb::WatchCreateRequest::NOPUT;
    without_deletions_ = without_deletions_ || filter == pb::WatchCreateRequest::NODELETE;
  }
}

bool OneWatch::on_changes(const std::vector<const kv::ChangeOfKey*>& changes, kv::Revision next) {
  pb::WatchResponse response;
  response.set_watch_id(id_);
  std::size_t bytes = 0;
  bool can_take_more = true;
  for (const kv::ChangeOfKey* change : changes) {
    if (change->is_deletion ? without_deletions_ : without_puts_) continue;
    // The feed reads previous values for all watches, if one of them wants them.
    const kv::Stored* previous = wants_previous_ && change->previous ? &*change->previous : nullptr;
    const std::size_t size = change->now.key.size() + change->now.value.size() +
                             (previous == nullptr ? 0 : previous->key.size() + previous->value.size());
    if (is_fragmented_ && bytes != 0 && bytes + size > fragment_bytes_max) {
      response.set_fragment(true);
      can_take_more = call_.send(response, next - 1);
      response.clear_events();
      response.set_fragment(false);
      bytes = 0;
    }
    bytes += size;
    mvccpb::Event& event = *response.add_events();
    fill(*event.mutable_kv(), kv::Stored(change->now));
    if (change->is_deletion) event.set_type(mvccpb::Event::DELETE);
    if (previous != nullptr) fill(*event.mutable_prev_kv(), kv::Stored(*previous));
  }
  if (response.events().empty()) return can_take_more;
  was_told = true;
  return call_.send(response, next - 1);
}

void OneWatch::on_compacted(kv::Revision compacted) {
  pb::WatchResponse response;
  response.set_watch_id(id_);
  response.set_canceled(true);
  response.set_compact_revision(compacted.value);
  call_.send(response, 0);
  call_.end(id_);
}

void OneWatch::on_failed(const Status& why) {
  pb::WatchResponse response;
  response.set_watch_id(id_);
  response.set_canceled(true);
  response.set_cancel_reason(why.text);
  call_.send(response, 0);
  call_.end(id_);
}

}  // namespace

void add_watch_calls(Methods& methods, Group& group, WatchHub& hub, WatchLimits limits) {
  const Allowances allowances{.watches = Allowance(limits.watches_bytes),
                              .requests = Allowance(limits.requests_bytes),
                              .progress_interval = limits.progress_interval};
  add_stream<pb::WatchRequest, pb::WatchResponse>(
      methods, "/etcdserverpb.Watch/Watch", [&group, &hub, allowances](auto answers) {
        return std::make_unique<WatchCall>(group, hub, allowances, std::move(answers));
      });
}

}  // namespace zraft::etcd
