// SPDX-License-Identifier: Apache-2.0
//
// Each function converts its arguments, calls Node or LocalMember, and converts the result.
#include "zraft/c/zraft_c_node.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <span>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/c/node_machine.h"
#include "zraft/c/node_options.h"
#include "zraft/c/node_outcome.h"

using namespace zraft;
using c::duration_of;
using c::give;
using c::is_callback;
using c::without_exceptions;
using host::LocalMember;

struct zraft_node {
  using Started = Result<std::unique_ptr<host::EmbeddedHost>>;
  std::shared_future<Started> started;
  // The number of threads that are running a request or its callback. The threads share ownership of the counter,
  // because a callback may free the node.
  const std::shared_ptr<std::atomic<int>> threads = std::make_shared<std::atomic<int>>(0);
  const ::pid_t process = ::getpid();
  // True once the log callback (on_log) has called zraft_node_stop(). That can happen while the node is still starting.
  std::atomic<bool> is_told_to_stop = false;
};
struct zraft_member {
  std::unique_ptr<LocalMember> handle;
};

static_assert(ZRAFT_NOT_LEADER == static_cast<int>(Code::not_leader));
static_assert(ZRAFT_WRONG_OWNER == static_cast<int>(Code::wrong_owner));
static_assert(ZRAFT_ERROR == static_cast<int>(LogLevel::error));
static_assert(ZRAFT_MEMBER_STOPPED == static_cast<int>(host::GroupView::State::stopped));

namespace {

// --- nodes ---

thread_local const zraft_node* node_of_thread = nullptr;
thread_local bool is_in_on_log = false;

// Runs `work`, which calls a blocking function of Node. If `outcome` is a callback, `work` runs on a new thread.
template <class Work>
zraft_code run(const zraft_node& node, zraft_outcome* outcome, Work work) noexcept {
  if (!is_callback(outcome) || node.process != ::getpid()) return give(outcome, work());
  const auto count_out = [threads = node.threads] {
    --*threads;
    threads->notify_all();
  };
  ++*node.threads;
  try {
    std::thread([own = &node, outcome, work = std::move(work), count_out]() mutable {
      node_of_thread = own;
      give(outcome, work());
      count_out();
    }).detach();
    return ZRAFT_OK;
  } catch (const std::system_error& error) {
    count_out();
    return give<void>(outcome, fail(Code::io, std::string("cannot start a thread: ") + error.what()));
  }
}

Result<host::EmbeddedHost*> host_of(const zraft_node& node) {
  if (node.process != ::getpid()) return fail(Code::stopped, "this process was forked from the one that runs the node");
  if (node.started.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    return fail(Code::loading, "the node is starting: wait until its start has ended");
  }
  if (!node.started.get()) return fail(node.started.get());
  return node.started.get()->get();
}

template <class Work>
zraft_code ask_node(const zraft_node* node, zraft_outcome* outcome, Work work) {
  return run(*node, outcome, [node, work]() -> decltype(work(std::declval<host::EmbeddedHost&>())) {
    const Result<host::EmbeddedHost*> host = host_of(*node);
    if (!host) return fail(host);
    return work(**host);
  });
}

// Sets zraft_node::started: to the result of the start, or to an error if the thread that starts the node never runs.
class Start {
 public:
  explicit Start(zraft_node& node) { node.started = promise_->get_future(); }
  Start(Start&&) = default;
  ~Start() {
    if (promise_ != nullptr) promise_->set_value(fail(Code::io, "the node has not started: no thread was available"));
  }
  Result<> end(zraft_node::Started started) {
    const Result<> how = started ? Result<>() : fail(started);
    std::exchange(promise_, nullptr)->set_value(std::move(started));
    return how;
  }

 private:
  std::unique_ptr<std::promise<zraft_node::Started>> promise_ = std::make_unique<std::promise<zraft_node::Started>>();
};

// --- members ---

// An argument that converts to a copy of the caller's bytes. The conversion happens inside the noexcept function ask(),
// so a std::bad_alloc cannot reach a caller in C.
struct Copied {
  BytesView bytes;
  operator Bytes() const { return Bytes(bytes); }
};

// Proposes the commands and waits for their outcomes. Uses futures, because callbacks run in call order. A callback
// would get an error only after all earlier proposals on `handle` had ended, including those of other threads.
Result<c::Items> wait_for_many(LocalMember& handle, std::span<const zraft_bytes> commands, Duration timeout) {
  if (const Result<> may = handle.may_block(); !may) return fail(may);
  std::vector<std::future<Result<host::Proposed>>> begun;
  begun.reserve(commands.size());
  for (const zraft_bytes command : commands)
    begun.push_back(handle.begin_propose(Bytes(c::bytes_from_c(command)), timeout));
  c::Items items(begun.size());
  for (std::size_t at = 0; at < begun.size(); ++at) give(&items[at], begun[at].get());
  return items;
}

// Makes a request to the member, and blocks unless `outcome` is a callback. The type of `request` selects the overload
// of LocalMember that takes a callback.
template <class... Parameters, class... Arguments>
zraft_code ask(zraft_member* member, zraft_outcome* outcome, void (LocalMember::*request)(Parameters...),
               Arguments&&... arguments) noexcept {
  LocalMember& handle = *member->handle;
  if (!is_callback(outcome)) return give(outcome, handle.wait_for(request, std::forward<Arguments>(arguments)...));
  (handle.*request)(std::forward<Arguments>(arguments)...,
                    [outcome](auto result) { give(outcome, std::move(result)); });
  return ZRAFT_OK;
}

template <class... Parameters, class Read>
zraft_code ask_with(zraft_member* member, zraft_outcome* outcome, void (LocalMember::*request)(Parameters...),
                    Read read, const char* const* options, std::int64_t timeout_ms) noexcept {
  auto wanted = read(options);
  if (!wanted) return give<void>(outcome, fail(wanted));
  return ask(member, outcome, request, std::move(*wanted), duration_of(timeout_ms));
}

// A zraft_view that owns the data to which its pointers point.
struct WholeView : zraft_view {
  explicit WholeView(host::GroupView given) : zraft_view(), source(std::move(given)), why{.error = source.failure} {
    for (const host::GroupView::Member& one : source.members) {
      peers.push_back({one.peer.c_str(), one.note.c_str(), one.is_voter, one.is_lagging});
    }
    for (const zraft_peer& peer : peers) pointers.push_back(&peer);
    pointers.push_back(nullptr);
    static_cast<zraft_view&>(*this) = {.state = static_cast<zraft_state>(source.state),
                                       .leads = source.leads,
                                       .term = source.term.value,
                                       .group_id = source.group_id.value,
                                       .program_version = source.program_version,
                                       .leader = source.leader.c_str(),
                                       .self = source.self.c_str(),
                                       .members = pointers.data(),
                                       .failure = source.state == host::GroupView::State::failed ? &why : nullptr};
  }
  WholeView(const WholeView&) = delete;

  const host::GroupView source;
  const zraft_outcome why;
  std::vector<zraft_peer> peers;
  std::vector<const zraft_peer*> pointers;
};

}  // namespace

zraft_node* zraft_node_start(const char* const* options, const zraft_backend* const* backends, zraft_on_log on_log,
                             void* user, zraft_outcome* outcome) {
  return without_exceptions([&] {
    auto node = std::make_unique<zraft_node>();
    LogSink sink;
    if (on_log != nullptr) {
      sink = [on_log, user](LogLevel level, std::string_view text) {
        const bool was_in_on_log = std::exchange(is_in_on_log, true);
        on_log(user, static_cast<zraft_level>(level), std::string(text).c_str());
        is_in_on_log = was_in_on_log;
      };
    }
    auto work = [start = Start(*node), wanted = c::node_options_of(options), kinds = c::backends_of(backends),
                 sink]() mutable {
      if (!wanted) return start.end(fail(wanted));
      if (!kinds) return start.end(fail(kinds));
      return start.end(host::EmbeddedHost::start(std::move(*wanted), std::move(*kinds), sink));
    };
    return run(*node, outcome, std::move(work)) == ZRAFT_OK ? node.release() : nullptr;
  });
}

const char* zraft_node_address(const zraft_node* node) {
  const auto host = without_exceptions([node] { return host_of(*node); });
  return host ? (*host)->address().c_str() : "";
}

zraft_code zraft_node_metrics(zraft_node* node, zraft_outcome* outcome) {
  return ask_node(node, outcome, [](host::EmbeddedHost& host) { return host.metrics(); });
}

zraft_code zraft_node_wait(zraft_node* node, zraft_outcome* outcome) {
  return ask_node(node, outcome, [node](host::EmbeddedHost& host) {
    if (node->is_told_to_stop) host.stop();
    return host.wait();
  });
}

zraft_code zraft_node_drain(zraft_node* node, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask_node(node, outcome, [=](host::EmbeddedHost& host) { return host.drain(duration_of(timeout_ms)); });
}

zraft_code zraft_node_stop(zraft_node* node, zraft_outcome* outcome) {
  return run(*node, outcome, [node, has_own_thread = is_callback(outcome)]() -> Result<> {
    if (has_own_thread && node->process == ::getpid()) node->started.wait();
    if (is_in_on_log) node->is_told_to_stop = true;
    const Result<host::EmbeddedHost*> host = host_of(*node);
    if (host) (*host)->stop();
    if (!host && host.error().code == Code::loading && !is_in_on_log) return fail(host);
    return {};
  });
}

void zraft_node_free(zraft_node* node) {
  if (node == nullptr || node->process != ::getpid()) return;
  node->started.wait();
  zraft_node_stop(node, nullptr);
  const int own = node_of_thread == node ? 1 : 0;
  // Forget the pointer, because a later node may be allocated at the same address.
  if (own == 1) node_of_thread = nullptr;
  for (int left = *node->threads; left > own; left = *node->threads) node->threads->wait(left);
  delete node;
}

zraft_member* zraft_node_member(zraft_node* node, const char* group, zraft_on_view on_view, void* user,
                                zraft_outcome* outcome) {
  return without_exceptions([&] {
    host::MemberCallbacks callbacks;
    if (on_view != nullptr) {
      callbacks.on_change = [on_view, user](const host::GroupView& view) {
        const WholeView whole(view);
        on_view(user, &whole);
      };
    }
    const Result<host::EmbeddedHost*> host = host_of(*node);
    auto handle = host ? (*host)->member(group, std::move(callbacks)) : fail(host);
    give(outcome, handle ? Result<>() : fail(handle));
    return handle ? new zraft_member{std::move(*handle)} : nullptr;
  });
}

void zraft_member_free(zraft_member* member) { delete member; }

zraft_view* zraft_member_view(const zraft_member* member) {
  return without_exceptions([member] { return new WholeView(member->handle->view()); });
}
void zraft_view_free(zraft_view* view) { delete static_cast<WholeView*>(view); }

void zraft_member_wait_for_room(zraft_member* member) { member->handle->wait_for_room(); }

zraft_code zraft_member_ensure_group(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                     zraft_outcome* outcome) {
  return ask_with(member, outcome, &LocalMember::ensure_group, c::new_group_of, options, timeout_ms);
}

zraft_code zraft_member_propose(zraft_member* member, zraft_bytes command, int64_t timeout_ms, zraft_outcome* outcome) {
  const auto wait = [&] {
    return give(outcome, member->handle->propose(Copied{c::bytes_from_c(command)}, duration_of(timeout_ms)));
  };
  if (!is_callback(outcome)) return without_exceptions(wait);
  return ask(member, outcome, &LocalMember::propose, Copied{c::bytes_from_c(command)}, duration_of(timeout_ms));
}

zraft_code zraft_member_propose_many(zraft_member* member, const zraft_bytes* commands, size_t count,
                                     int64_t timeout_ms, zraft_outcome* outcome) {
  return without_exceptions([&] {
    LocalMember& handle = *member->handle;
    if (!is_callback(outcome)) return give(outcome, wait_for_many(handle, {commands, count}, duration_of(timeout_ms)));
    return c::propose_many(commands, count, outcome, {}, [&](Bytes&& command, auto done) {
      handle.propose(std::move(command), duration_of(timeout_ms), std::move(done));
    });
  });
}

zraft_code zraft_member_propose_in_term(zraft_member* member, uint64_t term, uint64_t group_id, zraft_bytes command,
                                        int64_t timeout_ms, zraft_outcome* outcome) {
  const host::GroupView seen{.term = {term}, .group_id = {group_id}};
  const auto wait = [&] {
    return give(outcome, member->handle->propose_in_term(seen, Copied{c::bytes_from_c(command)}, nullptr,
                                                         duration_of(timeout_ms)));
  };
  if (!is_callback(outcome)) return without_exceptions(wait);
  return ask(member, outcome, &LocalMember::propose_in_term, seen, Copied{c::bytes_from_c(command)}, nullptr,
             duration_of(timeout_ms));
}

zraft_code zraft_member_query(zraft_member* member, zraft_bytes query, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::query, Copied{c::bytes_from_c(query)}, duration_of(timeout_ms));
}

zraft_code zraft_member_read_barrier(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::read_barrier, duration_of(timeout_ms));
}

zraft_code zraft_member_change_members(zraft_member* member, const char* const* options, int64_t timeout_ms,
                                       zraft_outcome* outcome) {
  return ask_with(member, outcome, &LocalMember::change_members, c::member_change_of, options, timeout_ms);
}

zraft_code zraft_member_transfer_leadership(zraft_member* member, const char* peer, int64_t timeout_ms,
                                            zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::transfer_leadership, Copied{peer}, duration_of(timeout_ms));
}

zraft_code zraft_member_destroy(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::destroy_member, duration_of(timeout_ms));
}

zraft_code zraft_member_take_snapshot(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::take_snapshot, duration_of(timeout_ms));
}

zraft_code zraft_member_upgrade(zraft_member* member, int64_t timeout_ms, zraft_outcome* outcome) {
  return ask(member, outcome, &LocalMember::upgrade, duration_of(timeout_ms));
}
