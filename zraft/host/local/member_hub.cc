// SPDX-License-Identifier: Apache-2.0
//
// See member_hub.h.
#include "zraft/host/local/member_hub.h"

#include <algorithm>
#include <ranges>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/client/blocking.h"
#include "zraft/host/host.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tcp_network.h"
#include "zraft/net/worker_pool.h"

namespace zraft::host {
namespace {

thread_local const MemberHub* hub_of_thread = nullptr;  // the hub whose callbacks this thread runs
thread_local const MemberHub* adopted_by = nullptr;
thread_local bool is_loop_of_shard = false;

}  // namespace

void run_detached(std::function<void()> task) {
  try {
    std::thread(std::move(task)).detach();
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the callers only leak
  }
}

// The order of the fields matters, because they are destroyed from the last to the first.
struct MemberHub::Threads {
  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<net::TcpNetwork> network;
  std::unique_ptr<net::WorkerPool> pool;
  std::optional<net::LoopThread> thread;
};

// A callback may drop the last reference to the hub. A new thread then deletes the hub, because the callback's thread
// cannot join itself.
std::shared_ptr<MemberHub> MemberHub::make(std::optional<Seams> seams) {
  return {new MemberHub(seams.value_or(Seams{})),
          [](MemberHub* hub) { hub->is_callback_thread() ? run_detached([hub] { delete hub; }) : delete hub; }};
}

MemberHub::MemberHub(const Seams& seams) : seams_(seams) {}
MemberHub::~MemberHub() = default;

void MemberHub::adopt_thread(bool runs_shard) const {
  adopted_by = this;
  is_loop_of_shard = runs_shard;
}

bool MemberHub::is_callback_thread() const { return hub_of_thread == this; }
bool MemberHub::is_shard_thread() const { return adopted_by == this && is_loop_of_shard; }
bool MemberHub::is_own_thread() const { return is_callback_thread() || adopted_by == this; }
bool MemberHub::is_in_child() const { return threads_ != nullptr && threads_->loop->is_in_child(); }
Error MemberHub::forked() { return {Code::stopped, "this process was forked from the one that runs the node"}; }

Random MemberHub::fork_random() {
  const std::lock_guard lock(drawing_);
  return node_.random.fork();
}

// Requires: the mutex is held.
Result<> MemberHub::start_threads() {
  if (seams_.loop != nullptr) return {};
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  auto made = std::make_unique<Threads>(std::move(*loop));
  made->network = std::make_unique<net::TcpNetwork>(*made->loop, *node_.network);
  auto pool = net::WorkerPool::start(
      *made->loop, 1,
      {.threads_max = pool_threads_max, .on_start = [this] { hub_of_thread = this; }, .job = "callback"});
  if (!pool) return fail(pool);
  made->pool = std::move(*pool);
  auto thread = net::LoopThread::start(*made->loop, "handles");
  if (!thread) return fail(thread);
  made->thread.emplace(std::move(*thread));
  threads_ = std::move(made);
  seams_ = {.loop = threads_->loop.get(), .network = threads_->network.get(), .pool = threads_->pool.get()};
  // Marks the loop's thread as one of the node's own. It runs the program's log sink, which must not block on the node.
  seams_.loop->post(node_.adopt_thread);
  return {};
}

Result<> MemberHub::add(const std::string& group, const std::function<std::shared_ptr<Handle>()>& make) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return fail(Code::stopped, "the node has stopped");
  if (Result<> started = start_threads(); !started) return started;
  Group& here = groups_[group];
  Handle& handle = *here.handles.emplace(++last_handle_, make()).first->second;
  handle.number_ = last_handle_;
  handle.on_view(here.view);
  if (is_draining_) handle.refuse_proposals();
  return {};
}

void MemberHub::remove(const std::string& group, const Handle* handle) {
  const std::lock_guard lock(mutex_);
  groups_[group].handles.erase(handle->number_);
  forget_if_empty(group);
}

// Requires: the mutex is held.
void MemberHub::forget_if_empty(const std::string& group) {
  const auto& [view, handles] = groups_[group];
  const bool is_here = view->state != GroupView::State::absent && view->state != GroupView::State::destroyed;
  if (handles.empty() && !is_here) groups_.erase(group);
}

// Requires: the mutex is held.
std::vector<std::shared_ptr<MemberHub::Handle>> MemberHub::all_handles() const {
  std::vector<std::shared_ptr<Handle>> handles;
  for (const auto& [name, group] : groups_) {
    std::ranges::copy(std::views::values(group.handles), std::back_inserter(handles));
  }
  return handles;
}

// Stores the group's new view (its state as the program sees it), and passes it to the group's LocalMembers. While the
// member is not running, the view keeps the last known program_version.
void MemberHub::on_view(const std::string& group, GroupView view) {
  const std::lock_guard lock(mutex_);
  auto& [last, handles] = groups_[group];
  if (view.state != GroupView::State::runs && view.group_id == last->group_id) {
    view.program_version = std::max(view.program_version, last->program_version);
  }
  if (view == *last) return;
  last = std::make_shared<const GroupView>(std::move(view));
  for (const auto& [number, handle] : handles) handle->on_view(last);
  forget_if_empty(group);
}

std::size_t MemberHub::drain(Deadline deadline) {
  std::unique_lock lock(mutex_);
  is_draining_ = true;
  const std::vector<std::shared_ptr<Handle>> handles = all_handles();
  for (const auto& handle : handles) handle->refuse_proposals();
  lock.unlock();
  std::size_t left = 0;
  for (const auto& handle : handles) left += handle->await_proposals(deadline);
  return left;
}

bool MemberHub::hears_failures() {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(all_handles(), &Handle::hears_failures);
}

void MemberHub::stop() {
  std::vector<std::shared_ptr<Handle>> handles;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(is_stopped_, true) || threads_ == nullptr) return;
    handles = all_handles();
  }
  for (const auto& handle : handles) handle->close("the node has stopped");
  // close() has posted cleanup tasks to the loops of the shards and of the hub. To wait for these tasks, posts one more
  // task to each loop, and waits until it has run.
  for (std::size_t shard = 0; shard < port().facts().shards.size(); ++shard) {
    client::Awaited<bool> done;
    if (port().post(shard, [&done](Host&) { done.give(true); })) static_cast<void>(done.wait());
  }
  client::Awaited<bool> done;
  loop().post([this, &done] {
    threads_->network.reset();
    done.give(true);
  });
  static_cast<void>(done.wait());
  for (const auto& handle : handles) handle->wait_for_callbacks();
  const std::lock_guard lock(speaking_);
  node_.log_sink = nullptr;
}

void MemberHub::complain(const std::string& text) {
  const std::lock_guard lock(speaking_);
  if (node_.log_sink) node_.log_sink(LogLevel::error, text);
}

}  // namespace zraft::host
