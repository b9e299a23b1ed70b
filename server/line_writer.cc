// SPDX-License-Identifier: Apache-2.0
//
// See line_writer.h.
#include "server/line_writer.h"

#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "zraft/node/thread_name.h"

namespace zraft::server {
namespace {

constexpr std::chrono::seconds patience_at_the_end{1};

// Drops the rest of the text if the write fails.
void write_all(int descriptor, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(descriptor, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

}  // namespace

struct LineWriter::Shared {
  int descriptor = -1;
  std::function<std::string(std::size_t)> report_of;
  std::mutex mutex;  // guards all members below
  std::condition_variable changed;
  std::deque<std::string> lines;
  std::size_t bytes = 0;  // of the lines, including the one that is being written
  std::size_t dropped = 0;
  bool is_ending = false;
  bool has_ended = false;

  void run();
};

void LineWriter::Shared::run() {
  std::unique_lock lock(mutex);
  for (;;) {
    changed.wait(lock, [this] { return !lines.empty() || dropped > 0 || is_ending; });
    if (lines.empty() && dropped == 0) break;
    // The dropped lines are newer than all lines in the queue.
    if (lines.empty()) {
      lines.push_back(report_of(std::exchange(dropped, 0)));
      bytes += lines.front().size();
    }
    const std::string line = std::move(lines.front());
    lines.pop_front();
    lock.unlock();
    write_all(descriptor, line);
    lock.lock();
    bytes -= line.size();
  }
  has_ended = true;
  changed.notify_all();
}

LineWriter::LineWriter(int descriptor, std::function<std::string(std::size_t)> report_of)
    : shared_(std::make_shared<Shared>()) {
  shared_->descriptor = descriptor;
  shared_->report_of = std::move(report_of);
  std::thread([shared = shared_] {
    node::name_thread("output");
    shared->run();
  }).detach();
}

LineWriter::~LineWriter() {
  std::unique_lock lock(shared_->mutex);
  shared_->is_ending = true;
  shared_->changed.notify_all();
  shared_->changed.wait_for(lock, patience_at_the_end, [this] { return shared_->has_ended; });
}

void LineWriter::write(std::string line) {
  const std::lock_guard lock(shared_->mutex);
  // After a dropped line, all lines are dropped until the report is written. So every gap in the log is reported.
  if (shared_->dropped > 0 || shared_->bytes + line.size() > queue_bytes_max) {
    ++shared_->dropped;
    return;
  }
  shared_->bytes += line.size();
  shared_->lines.push_back(std::move(line));
  shared_->changed.notify_all();
}

}  // namespace zraft::server
