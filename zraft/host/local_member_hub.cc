// SPDX-License-Identifier: Apache-2.0
//
// See local_member_hub.h.
#include "zraft/host/local_member_hub.h"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/client/blocking.h"

namespace zraft::host {
namespace {

thread_local const MemberHub* hub_of_thread = nullptr;  // whose callbacks this thread runs
thread_local const MemberHub* adopted_by = nullptr;

}  // namespace

void run_detached(std::function<void()> task) {
  try {
    std::thread(std::move(task)).detach();
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the callers only leak
  }
}

// A callback may destroy the last owner, and its thread cannot join itself.
std::shared_ptr<MemberHub> MemberHub::make() {
  return {new MemberHub,
          [](MemberHub* hub) { hub->is_callback_thread() ? run_detached([hub] { delete hub; }) : delete hub; }};
}

MemberHub::~MemberHub() {
  thread_.reset();
  pool_.reset();
}

bool MemberHub::is_callback_thread() const { return hub_of_thread == this; }
void MemberHub::adopt_thread() const { adopted_by = this; }
bool MemberHub::is_own_thread() const { return is_callback_thread() || adopted_by == this; }

// Requires: the mutex is held.
Result<> MemberHub::start_threads() {
  if (thread_) return {};
  pool_.reset();  // of an attempt that has failed
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  loop_ = std::move(*loop);
  auto pool = net::WorkerPool::start(
      *loop_, 1, {.threads_max = pool_threads_max, .on_start = [this] { hub_of_thread = this; }, .job = "callback"});
  if (!pool) return fail(pool);
  pool_ = std::move(*pool);
  auto thread = net::LoopThread::start(*loop_, "handles");
  if (!thread) return fail(thread);
  thread_.emplace(std::move(*thread));
  loop_->post([this] {
    door_.adopt_thread();  // it calls the log sink
    network_ = std::make_unique<net::TcpNetwork>(*loop_, door_.network);
    links_ = std::make_unique<MemberLinks>(*loop_, *network_, door_.hello, door_.submit);
  });
  return {};
}

Result<> MemberHub::add(const std::string& group, const std::function<std::shared_ptr<Handle>()>& make) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return fail(Code::stopped, "the node has stopped");
  if (Result<> started = start_threads(); !started) return started;
  Group& here = groups_[group];
  here.handles.push_back(make());
  here.handles.back()->on_view(here.view);
  if (is_draining_) here.handles.back()->refuse_proposals();
  return {};
}

void MemberHub::remove(const std::string& group, const Handle* handle) {
  const std::lock_guard lock(mutex_);
  std::erase_if(groups_[group].handles, [handle](const auto& one) { return one.get() == handle; });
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
  for (const auto& [name, group] : groups_) handles.insert(handles.end(), group.handles.begin(), group.handles.end());
  return handles;
}

// A member that does not run has no version of its own.
void MemberHub::on_view(const std::string& group, GroupView view) {
  const std::lock_guard lock(mutex_);
  auto& [last, handles] = groups_[group];
  if (view.state != GroupView::State::runs && view.group_id == last->group_id) {
    view.program_version = std::max(view.program_version, last->program_version);
  }
  if (view == *last) return;
  last = std::make_shared<const GroupView>(std::move(view));
  for (const auto& handle : handles) handle->on_view(last);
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
  return std::ranges::any_of(
      groups_, [](const auto& group) { return std::ranges::any_of(group.second.handles, &Handle::hears_failures); });
}

void MemberHub::stop() {
  std::vector<std::shared_ptr<Handle>> handles;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(is_stopped_, true) || !thread_) return;
    handles = all_handles();
  }
  for (const auto& handle : handles) handle->close("the node has stopped");
  run_on_loop([this] {
    links_.reset();
    network_.reset();
  });
  for (const auto& handle : handles) handle->wait_for_callbacks();
  const std::lock_guard lock(speaking_);
  door_.log_sink = nullptr;
}

void MemberHub::run_on_loop(const std::function<void()>& task) {
  client::Awaited<bool> done;
  loop_->post([&] {
    task();
    done.give(true);
  });
  static_cast<void>(done.wait());
}

void MemberHub::complain(const std::string& text) {
  const std::lock_guard lock(speaking_);
  if (door_.log_sink) door_.log_sink(LogLevel::error, text);
}

}  // namespace zraft::host
