// SPDX-License-Identifier: Apache-2.0
//
// See watch_calls.h. The requests of one stream are answered in order. All waiting requests share one read of the
// current revision, which their answers report.
#include "zraft/etcd/calls/watch_calls.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/calls/encoded_events.h"
#include "zraft/etcd/calls/event_order.h"
#include "zraft/etcd/calls/outbox.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/calls/watch_shedder.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/net/wire.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {
namespace {

constexpr std::int64_t no_watch = -1;
// A stream's watches pause when its client's unread events reach this multiple of WatchHub::page_bytes().
constexpr std::size_t unread_pages_max = 4;
// While the WatchHub is short of memory, a stream's watches pause at this many unread bytes.
constexpr std::size_t unread_bytes_few = std::size_t{64} << 10;
// If the client allows fragments, a response is split into fragments of at most about this size.
constexpr std::size_t fragment_bytes_max = std::size_t{1} << 20;
constexpr Duration stall_time = Duration::seconds(10);
// A progress request is answered once all watches have reached its revision. This is the interval for checking that.
constexpr Duration progress_pause = Duration::milliseconds(5);
// The memory that is counted for a watch in addition to its key range.
constexpr std::size_t watch_overhead = 800;
// The number of copies of a watch's key range that this file and the WatchHub keep together.
constexpr std::size_t copies_of_keys = 4;
constexpr std::size_t request_overhead = 200;
// The memory that is counted for each batch of events (EventOrder::Events) that waits to be merged by revision.
constexpr std::size_t events_overhead = 250;

struct Allowances {
  node::Allowance watches;
  node::Allowance requests;
  Duration progress_interval;
  std::shared_ptr<WatchShedder> shedder = std::make_shared<WatchShedder>(watches);
};

std::size_t memory_of_watch(const kv::KeyRange& keys) {
  return watch_overhead + (copies_of_keys * (keys.key.size() + keys.end.size()));
}

// Returns the watched range. An empty key stands for the smallest possible key.
kv::KeyRange keys_of(const pb::WatchCreateRequest& request) {
  return range_of(request.key().empty() ? std::string(1, '\0') : request.key(), request.range_end());
}

// The status that ends a stream when authentication is turned on. A client with a password then logs in, opens the
// stream again, and resumes its watches.
const Status needs_user{Status::Code::unavailable, "authentication was turned on; log in, and watch again"};

// The status that ends the whole stream when the user loses the right to one watch. The client then reopens the stream
// and resumes its watches, and the program sees an error for the forbidden watch. Cancelling only that watch would go
// unnoticed, because Go's client closes the watch's channel without an error.
const Status lost_right{Status::Code::unavailable, "etcdserver: permission denied for a watch of this stream"};

// Returns the `cancel_reason` for a status. Like etcd, formats a denial as Go prints a gRPC status, because the Go
// client matches this text to decide whether to log in again.
std::string reason_of(const Status& why) {
  if (!why.denial) return why.text;
  const char* const code = why.code == Status::Code::unauthenticated     ? "Unauthenticated"
                           : why.code == Status::Code::permission_denied ? "PermissionDenied"
                                                                         : "InvalidArgument";
  return std::string("rpc error: code = ") + code + " desc = " + why.text;
}

class WatchCall;

class OneWatch final : public WatchHub::Watcher {
 public:
  OneWatch(WatchCall& call, const pb::WatchCreateRequest& request, std::int64_t id);
  bool on_changes(const WatchHub::Part& part) override;
  void on_compacted(kv::Revision compacted) override;
  void on_failed(const Status& why) override;
  void on_farewell(kv::Revision reached, kv::Revision compacted) override;
  void send_progress(kv::Revision reached);

  [[nodiscard]] const kv::KeyRange& keys() const { return keys_; }
  // True if a progress notification may report the revision `reached`. A client that reconnects resumes right after the
  // last reported revision. So a revision below `first - 1` would give the client events from before the watch's start.
  [[nodiscard]] bool has_begun(kv::Revision reached) const { return first - 1 <= reached; }

  std::uint64_t number = 0;        // identifies the watch in the hub
  kv::Revision first = 0;          // the first revision to report
  kv::Revision last_reported = 0;  // the revision of the last event or progress notification
  // The store's compacted revision when the watch was created. As in etcd, the events of that revision are sent without
  // their previous values.
  kv::Revision compacted_at_start = 0;
  node::Allowance::Share share;
  bool wants_progress = false;
  bool has_reported = false;  // the watch has sent something since the last progress notification

 private:
  void keep_wanted(const WatchHub::Page& page, WatchHub::Run run);
  void keep(const WatchHub::Page& page, WatchHub::Run run);
  void pass_on(kv::Revision header);

  WatchCall& call_;
  const std::int64_t id_;
  const kv::KeyRange keys_;
  bool without_puts_ = false;
  bool without_deletions_ = false;
  bool is_fragmented_ = false;
  bool wants_previous_ = false;
  // The encoded events that wait to be sent, one element per response. They wait until all events of their newest
  // revision have been added. There are several responses only if the client allows fragments.
  std::vector<Pieces> responses_;
  std::size_t bytes_ = 0;        // encoded size of `responses_.back()`
  kv::Revision first_kept_ = 0;  // revision of the first event in `responses_`
  kv::Revision last_kept_ = 0;   // revision of the last event in `responses_`
};

class WatchCall final : public Call, private AccountCopy::Reader, private WatchShedder::Stream {
 public:
  WatchCall(GroupClient& group, WatchHub& hub, Allowances allowances, std::shared_ptr<Answers> answers)
      : group_(group), hub_(hub), allowances_(std::move(allowances)), answers_(std::move(answers)) {
    arm_progress();
    hub_.accounts().add_reader(*this);
    allowances_.shedder->add(group_.loop(), *this);
  }
  ~WatchCall() override {
    allowances_.shedder->remove(*this);
    hub_.accounts().remove_reader(*this);
    group_.loop().cancel(progress_timer_);
    group_.loop().cancel(stall_timer_);
    for (const auto& [id, watch] : watches_) hub_.remove(watch->number);
  }

  void on_message(const google::protobuf::Message& request) override {
    node::Allowance::Share share = allowances_.requests.take(request_overhead + request.SpaceUsedLong());
    if (share == nullptr) {
      return answers_->finish(
          {Status::Code::unavailable, "too many requests for watches wait at this node; try again later"});
    }
    waiting_.push_back({static_cast<const pb::WatchRequest&>(request), std::move(share)});
    if (batch_.empty()) serve_waiting();
  }
  void abort(Answers& /*answers*/, const Status& why) override { finish(why); }
  void on_drained() override {
    outbox_.pass_on();
    if (batch_.empty()) serve_waiting();
    if (is_full() || !std::exchange(was_full_, false)) return;
    for (const auto& [id, watch] : watches_) hub_.resume(watch->number);
  }

  void send(pb::WatchResponse& response, kv::Revision revision) {
    send_merged();
    complete(response, revision);
    outbox_.send(response);
  }
  // Sends the events of one watch. If the stream has several watches, the events wait until the WatchHub has passed its
  // current batch of changes to all watches. The events of the stream's watches are then merged by revision.
  void send(EventOrder::Events events);
  [[nodiscard]] bool wants_single_revisions() const {
    return watches_.size() > 1 && order_.can_split() && hub_.has_much_memory();
  }
  // Returns false if the watch must pause.
  bool can_take_more() {
    was_full_ = was_full_ || is_full();
    return !is_full();
  }
  void finish(const Status& why) {
    for (const auto& [id, watch] : watches_) hub_.remove(watch->number);
    send_merged();
    answers_->finish(why);
  }
  // Removes the watch, but destroys it in a later task, because one of the watch's functions may be the caller.
  void end(std::int64_t id) {
    const auto found = watches_.find(id);
    const std::shared_ptr<OneWatch> watch = std::move(found->second);
    watches_.erase(found);
    group_.loop().post([watch] {});
  }

 private:
  struct QueuedRequest {
    pb::WatchRequest request;
    node::Allowance::Share share;
  };

  [[nodiscard]] std::size_t memory() const override {
    std::size_t bytes = streaming_call_bytes;
    for (const auto& [id, watch] : watches_) bytes += memory_of_watch(watch->keys());
    return bytes;
  }
  void shed(const Status& why) override {
    finish(why);
    watches_.clear();
  }
  void complete(pb::WatchResponse& response, kv::Revision revision) const {
    response.mutable_header()->set_revision(revision.value);
    group_.complete(*response.mutable_header());
  }
  [[nodiscard]] bool is_full() const {
    const std::size_t unread = outbox_.unread_bytes() + order_.bytes();
    return unread >= (hub_.is_short_of_memory() ? unread_bytes_few : unread_bytes_max());
  }
  [[nodiscard]] std::size_t unread_bytes_max() const {
    return unread_pages_max * std::max(hub_.page_bytes(), unread_bytes_few);
  }
  void send_now(EventOrder::Events events);
  void send_merged();
  void arm_stall_check();
  void serve_waiting();
  [[nodiscard]] bool only_cancels() const;
  void serve_batch();
  void read_revision();
  void identify(kv::Revision revision);
  [[nodiscard]] bool may_watch(const kv::KeyRange& keys) const;
  void on_accounts_changed() override;
  void serve_batch_at(kv::Revision revision);
  void serve(const pb::WatchRequest& request, kv::Revision revision);
  [[nodiscard]] Result<> check_roles(const kv::KeyRange& keys) const;
  void create(const pb::WatchCreateRequest& request, kv::Revision revision);
  void refuse(const std::string& why, kv::Revision revision);
  void cancel(std::int64_t id, kv::Revision revision);
  void ask_progress(kv::Revision revision);
  void send_progress(kv::Revision revision);
  void arm_progress();

  GroupClient& group_;
  WatchHub& hub_;
  const Allowances allowances_;
  const std::shared_ptr<Answers> answers_;
  Outbox outbox_{*answers_, hub_};
  EventOrder order_;
  WatchHub::Charge order_charge_{hub_};
  std::vector<QueuedRequest> waiting_;
  // The requests that are being served. They share one read of the store's current revision.
  std::vector<QueuedRequest> batch_;
  bool was_full_ = false;  // the outbox was full, so watches may have paused
  // The store's revision at the time of the newest progress request; nullopt if no progress request is pending.
  std::optional<kv::Revision> requested_;
  node::TimerId progress_timer_;
  node::TimerId stall_timer_;
  std::map<std::int64_t, std::shared_ptr<OneWatch>> watches_;
  // The etcd user who created the stream's watches; nullopt if authentication was off then.
  std::optional<Bytes> user_;
  kv::Revision compacted_ = 0;    // the store's compacted revision, as read for the requests in `batch_`
  std::optional<Status> denial_;  // if set, the create requests in `batch_` are refused with this status
  std::int64_t next_id_ = 0;
  node::Lifetime lifetime_;
};

// --- requests ---

// Starts to serve the queued requests, unless the client has too many unread answers. So a client that sends but never
// reads cannot pile up answers. Its requests pile up instead, until they hit their memory limit.
void WatchCall::serve_waiting() {
  batch_.clear();
  if (outbox_.waiting_bytes() >= unread_bytes_max()) return;
  batch_ = std::exchange(waiting_, {});
  if (!batch_.empty()) serve_batch();
}

bool WatchCall::only_cancels() const {
  return std::ranges::all_of(batch_, [](const QueuedRequest& waiting) { return waiting.request.has_cancel_request(); });
}

// Serves the requests in `batch_`. If they all cancel watches, they are served even while the group is unavailable.
void WatchCall::serve_batch() {
  if (only_cancels() && !group_.status().problem().empty()) {
    return group_.loop().post([this, life = lifetime_.watch()] {
      if (!life.is_over()) serve_batch_at(group_.reads().highest_revision());
    });
  }
  // Refreshes the member's status first, to learn whether the group was destroyed and created again. In that case the
  // WatchHub ends the watches of the old group before the new watches are added.
  group_.status().learn([this, life = lifetime_.watch()] {
    if (!life.is_over()) read_revision();
  });
}

void WatchCall::read_revision() {
  group_.read_start_of_watch([this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    if (!answer)
      return only_cancels() ? serve_batch_at(group_.reads().highest_revision()) : answers_->finish(answer.error());
    const auto* overview = std::get_if<kv::Overview>(&*answer);
    if (overview == nullptr) return answers_->finish({Status::Code::internal, "unexpected answer"});
    compacted_ = overview->compacted;
    identify(overview->revision);
  });
}

// Authenticates the client if `batch_` creates a watch, and then serves the batch. As in etcd, a watch continues after
// the client's token has expired. The watch ends when its user loses the permission for the keys.
void WatchCall::identify(kv::Revision revision) {
  const auto creates = [](const QueuedRequest& waiting) { return waiting.request.has_create_request(); };
  if (std::ranges::none_of(batch_, creates)) return serve_batch_at(revision);
  const kv::Needs needs{.rank = kv::Needs::Rank::current_user};
  group_.callers().admit(*answers_, needs, [this, life = lifetime_.watch(), revision](const auto& admitted) {
    if (life.is_over()) return;
    if (!admitted && !is_denial(admitted.error())) return answers_->finish(admitted.error());
    denial_ = admitted ? std::nullopt : std::optional(admitted.error());
    if (denial_) return serve_batch_at(revision);
    const bool is_needed = admitted->is_on || hub_.accounts().table().accounts().is_on;
    hub_.accounts().await(is_needed ? admitted->account_changes : 0,
                          [this, life, revision, caller = *admitted](const auto& known) {
                            if (life.is_over()) return;
                            if (!known) return answers_->finish(known.error());
                            if (!caller.is_on && hub_.accounts().table().accounts().is_on) return finish(needs_user);
                            if (caller.is_on) user_ = caller.user;
                            serve_batch_at(revision);
                          });
  });
}

bool WatchCall::may_watch(const kv::KeyRange& keys) const {
  return !hub_.accounts().table().accounts().is_on || (user_ && hub_.accounts().table().allows(*user_, {.keys = keys}));
}

void WatchCall::on_accounts_changed() {
  const auto is_lost = [this](const auto& one) { return !may_watch(one.second->keys()); };
  if (std::ranges::any_of(watches_, is_lost)) finish(user_ ? lost_right : needs_user);
}

void WatchCall::serve_batch_at(kv::Revision revision) {
  for (const QueuedRequest& waiting : batch_) {
    const pb::WatchRequest& request = waiting.request;
    const Result<> may = request.has_create_request() ? check_roles(keys_of(request.create_request())) : Result<>();
    // Any error but a denial ends the whole stream. Clients retry a stream, here or at another node, but treat the end
    // of a single watch as final.
    if (!may && may.error().code != Code::denied) return answers_->finish(status_of(may.error()));
    may ? serve(request, revision) : refuse(status_of(may.error()).text, revision);
  }
  serve_waiting();
}

void WatchCall::serve(const pb::WatchRequest& request, kv::Revision revision) {
  if (request.has_cancel_request()) return cancel(request.cancel_request().watch_id(), revision);
  if (request.has_progress_request()) return ask_progress(revision);
  if (request.has_create_request()) create(request.create_request(), revision);
}

// Checks that the client's zraft roles allow it to watch `keys`. For other reads the host checks the roles. It cannot
// do so for watches, because the WatchHub reads the changes once for all clients, in the name of this node.
Result<> WatchCall::check_roles(const kv::KeyRange& keys) const {
  if (answers_->client() == nullptr) return {};
  const kv::RevisionQuery reads = kv::ReadChanges{.keys = keys};
  return group_.callers().decide(*answers_, net::Query{.group = group_.options().name, .data = encode(reads)});
}

void WatchCall::create(const pb::WatchCreateRequest& request, kv::Revision revision) {
  const kv::KeyRange keys = keys_of(request);
  if (request.start_revision() < 0) return refuse(statuses::compacted.text, revision);
  if (denial_) return refuse(reason_of(*denial_), revision);
  if (!may_watch(keys)) return refuse(reason_of(status_of(kv::Denial::no_permission)), revision);
  if (!keys.end.empty() && keys.end != kv::no_end && keys.key >= keys.end) {
    return refuse("mvcc: watcher range is empty", revision);
  }
  if (request.watch_id() != 0 && watches_.contains(request.watch_id())) {
    return refuse("mvcc: duplicate watch ID provided on the WatchStream", revision);
  }
  const std::size_t bytes = memory_of_watch(keys);
  node::Allowance::Share share = allowances_.watches.take(bytes, watches_.size() * bytes);
  if (share == nullptr) return refuse("this node has too many watches; cancel some, or ask another node", revision);
  std::int64_t id = request.watch_id();
  if (id == 0) {
    while (watches_.contains(next_id_)) ++next_id_;
    id = next_id_++;
  }
  pb::WatchResponse response;
  response.set_watch_id(id);
  response.set_created(true);
  send(response, revision);
  const auto watch = std::make_shared<OneWatch>(*this, request, id);
  watch->share = std::move(share);
  watch->compacted_at_start = compacted_;
  watch->first = request.start_revision() == 0 ? revision + 1 : request.start_revision();
  watches_.emplace(id, watch);
  if (watch->first < compacted_) return watch->on_compacted(compacted_);
  watch->number = hub_.add({.keys = keys, .next = watch->first, .wants_previous = request.prev_kv()}, *watch);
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

// Progress requests that arrive while an earlier one is unanswered share one answer.
void WatchCall::ask_progress(kv::Revision revision) {
  if (!std::exchange(requested_, revision)) send_progress(revision);
}

// Answers a progress request, once all watches of the stream have reported every change up to `revision`.
void WatchCall::send_progress(kv::Revision revision) {
  kv::Revision reached = INT64_MAX;
  // Raises `revision` to the highest revision that any watch has reported, so that the client never moves backwards. A
  // watch that has read the history may be ahead of the others.
  for (const auto& [id, watch] : watches_) revision = std::max(revision, watch->last_reported);
  for (const auto& [id, watch] : watches_) {
    reached = std::min(reached, hub_.reached(watch->number));
    if (reached >= revision) continue;
    group_.loop().wake_at(group_.loop().now() + progress_pause, [this, life = lifetime_.watch(), revision] {
      if (!life.is_over()) send_progress(revision);
    });
    return;
  }
  const auto has_begun = [reached](const auto& one) { return one.second->has_begun(reached); };
  if (!watches_.empty() && std::ranges::all_of(watches_, has_begun)) {
    pb::WatchResponse response;
    response.set_watch_id(no_watch);
    send(response, reached);
    for (const auto& [id, watch] : watches_) watch->last_reported = reached;
  }
  if (const auto newest = std::exchange(requested_, std::nullopt); newest && *newest > reached) ask_progress(*newest);
}

void WatchCall::arm_progress() {
  progress_timer_ = group_.loop().wake_at(group_.loop().now() + allowances_.progress_interval, [this] {
    for (const auto& [id, watch] : watches_) {
      const kv::Revision reached = hub_.reached(watch->number);
      if (!watch->wants_progress || std::exchange(watch->has_reported, false)) continue;
      if (reached > 0 && !is_full()) watch->send_progress(reached);
    }
    arm_progress();
  });
}

void OneWatch::send_progress(kv::Revision reached) {
  if (!has_begun(reached)) return;
  last_reported = reached;
  pb::WatchResponse response;
  response.set_watch_id(id_);
  call_.send(response, reached);
}

// Called when this node stops. Sends a progress notification if the client risks resuming at a compacted revision on
// another node. That risk exists if the store has been compacted, and the client's revision is already gone or lies in
// the older half of the history. Otherwise sends nothing, because an unrequested notification may surprise a client.
void OneWatch::on_farewell(kv::Revision reached, kv::Revision compacted) {
  const kv::Revision next = std::max(first, last_reported + 1);
  if (compacted > 0 && next.value - compacted.value < (reached.value - compacted.value) / 2) send_progress(reached);
}

// --- events ---

void WatchCall::send(EventOrder::Events events) {
  if (order_.is_empty()) {
    if (watches_.size() == 1) return send_now(std::move(events));
    group_.loop().post([this, life = lifetime_.watch()] {
      if (life.is_over()) return;
      send_merged();
      if (was_full_) on_drained();
    });
  }
  order_charge_.add(events_overhead);
  order_.add(std::move(events));
}

void WatchCall::send_merged() {
  if (order_.is_empty()) return;
  order_charge_.clear();
  for (EventOrder::Events& events : order_.take()) send_now(std::move(events));
}

void WatchCall::send_now(EventOrder::Events events) {
  pb::WatchResponse response;
  response.set_watch_id(events.watch);
  complete(response, events.header);
  for (Pieces& each : events.responses) {
    response.set_fragment(&each != &events.responses.back());
    each.insert(each.begin(), outbox_.head_of(response, each.size()));
    outbox_.send(std::move(each));
  }
  if (stall_timer_ == node::TimerId{}) arm_stall_check();
}

// Checks every `stall_time` whether the client reads its events. If it reads nothing while the WatchHub is short of
// memory, ends the stream. The unread events hold memory that other clients' events need.
void WatchCall::arm_stall_check() {
  stall_timer_ = group_.loop().wake_at(group_.loop().now() + stall_time, [this] {
    stall_timer_ = {};
    if (outbox_.check_stalled() && hub_.is_short_of_memory()) {
      return finish({Status::Code::unavailable,
                     "this node is short of memory for events, and the client reads none; watch again and read"});
    }
    if (outbox_.unread_bytes() != 0) arm_stall_check();
  });
}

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

bool OneWatch::on_changes(const WatchHub::Part& part) {
  const auto revision_at = [&part](std::size_t at) { return part.page.changes[at].now.mod_revision; };
  for (WatchHub::Run run : part.runs) {
    while (run.begin < run.end) {
      std::size_t end = run.end;
      if (call_.wants_single_revisions()) {
        if (!responses_.empty() && last_kept_ != revision_at(run.begin)) pass_on(last_kept_);
        for (end = run.begin + 1; end < run.end && revision_at(end) == revision_at(run.begin);) ++end;
      }
      keep_wanted(part.page, {std::exchange(run.begin, end), end});
    }
  }
  if (part.is_unfinished) return true;
  if (!responses_.empty()) pass_on(call_.wants_single_revisions() ? last_kept_ : part.next - 1);
  return call_.can_take_more();
}

void OneWatch::pass_on(kv::Revision header) {
  last_reported = last_kept_;
  has_reported = true;
  call_.send({.watch = id_,
              .first = first_kept_,
              .header = header,
              .responses = std::exchange(responses_, {}),
              .wants_fragments = is_fragmented_});
}

void OneWatch::keep_wanted(const WatchHub::Page& page, WatchHub::Run run) {
  const bool is_of_compacted = page.changes[run.begin].now.mod_revision == compacted_at_start;
  if (!without_puts_ && !without_deletions_ && !is_fragmented_ && !is_of_compacted) return keep(page, run);
  for (std::size_t at = run.begin; at < run.end; ++at) {
    if (page.changes[at].is_deletion ? !without_deletions_ : !without_puts_) keep(page, {at, at + 1});
  }
}

// Appends the events of `run` to the last response in `responses_`. Starts a new response if there is none, or if the
// client allows fragments and the last response would exceed `fragment_bytes_max`.
void OneWatch::keep(const WatchHub::Page& page, WatchHub::Run run) {
  const bool has_previous = wants_previous_ && page.changes[run.begin].now.mod_revision != compacted_at_start;
  const auto events = EncodedEvents::of(page, has_previous);
  const BytesView bytes = events->bytes(run);
  last_kept_ = page.changes[run.end - 1].now.mod_revision;
  if (responses_.empty()) first_kept_ = page.changes[run.begin].now.mod_revision;
  if (responses_.empty() || (is_fragmented_ && bytes_ + bytes.size() > fragment_bytes_max)) {
    responses_.emplace_back();
    bytes_ = 0;
  }
  bytes_ += bytes.size();
  append_events(responses_.back(), {events, bytes});
}

void OneWatch::on_compacted(kv::Revision compacted) {
  pb::WatchResponse response;
  response.set_watch_id(id_);
  response.set_canceled(true);
  response.set_compact_revision(compacted.value);
  call_.send(response, 0);
  call_.end(id_);
}

// The whole stream ends, because clients take the end of a watch as final, and Go's client reports no error for it.
void OneWatch::on_failed(const Status& why) { call_.finish(why); }

}  // namespace

void add_watch_calls(Methods& methods, ServedGroups groups, WatchLimits limits) {
  const Allowances allowances{.watches = std::move(limits.watches),
                              .requests = std::move(limits.requests_bytes),
                              .progress_interval = limits.progress_interval};
  add_stream<pb::WatchRequest, pb::WatchResponse>(
      methods, "/etcdserverpb.Watch/Watch", [groups, allowances](auto answers) {
        ServedGroup& group = groups.of(*answers);
        return std::make_unique<WatchCall>(group.client, group.watches, allowances, std::move(answers));
      });
  methods.at("/etcdserverpb.Watch/Watch").own_memory = allowances.watches;
}

}  // namespace zraft::etcd
