// SPDX-License-Identifier: Apache-2.0
//
// See write_queue.h.
#include "zraft/node/write_queue.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "zraft/node/refusals.h"

namespace zraft::node {
namespace {

constexpr std::size_t allowance_min = 4;
// Each applied command raises `allowance_`, the limit for unapplied entries, by at most this number.
constexpr std::size_t allowance_growth = 4;
// Callers share the queue by the cost of their writes, measured in bytes. A command's time in the state machine is
// converted to bytes at this rate, so 1 ms costs as much as 100 KB.
constexpr std::int64_t nanoseconds_for_byte = 10;
constexpr std::int64_t command_cost_min = 64;
// If command_cost() rises by more than this factor, sweep() sorts the waiting writes again.
constexpr std::uint64_t cost_rise_max = 4;
// Writes of this total size may wait even if other groups have used up the memory for waiting writes.
constexpr std::size_t waiting_bytes_least = std::size_t{64} << 10;
constexpr Duration waiting_sweep_interval = Duration::milliseconds(20);
constexpr const char* too_late =
    "the leader cannot apply the earlier writes in time, and nothing was written: send less";
constexpr const char* has_ended = "the leader was stopped or removed, and nothing was written: try again";
constexpr const char* too_many =
    "too many writes wait for the leader (requests_max, uncommitted_bytes_max), and nothing was written: send less";

// True if even `allowance_min` commands, the lowest limit for unapplied entries, take longer than `unapplied_time_max`.
// Even a write that fits the limit may then miss its deadline. `cost` is the time to apply one command.
bool is_slow(Duration cost) { return unapplied_time_max < cost * static_cast<std::int64_t>(allowance_min); }

}  // namespace

// The entries of one propose_all() may enter the log in several parts. This class combines the replies to the parts
// into one reply. The results of a refused part have the index 0.
class WriteQueue::Parts {
 public:
  Parts(std::size_t count, Done done) : each_(count), missing_(count), done_(std::move(done)) {}

  void on_reply(std::size_t from, std::size_t count, Reply reply) {
    if (done_ == nullptr) return;
    if (reply.early_from) {
      *reply.early_from += from;
      done_(std::move(reply));
      return;
    }
    missing_ -= count;
    const bool has_results = reply.each && !reply.each->empty();
    if (has_results) {
      std::ranges::copy(*reply.each, each_.begin() + static_cast<std::ptrdiff_t>(from));
      term_ = reply.term;
    }
    const bool is_unknown = reply.error.code == Code::timeout_unknown_outcome;
    if (missing_ > 0 && !is_unknown) {
      reply.early_from = from;
      if (has_results) done_(std::move(reply));
      return;
    }
    if (term_ != raft::Term{} && !is_unknown) {
      reply = {.term = term_, .each = std::move(each_), .is_machine_busy = reply.is_machine_busy};
    }
    std::exchange(done_, nullptr)(std::move(reply));
  }

 private:
  std::vector<Settled> each_;
  std::size_t missing_;
  raft::Term term_;  // the term in the last reply that had results; 0 if there was none yet
  Done done_;        // null once the request has ended
};

WriteQueue::~WriteQueue() {
  loop_.cancel(timer_);
  for (Waiting& write : waiting_.take_all()) refuse(std::move(write), has_ended);
}

void WriteQueue::propose(const Flow& flow, raft::EntryType type, Bytes data, Instant deadline, Done done, Piece command,
                         Binding binding) {
  const std::size_t bytes = data.size() + command.bytes.size();
  if (waiting_.empty() && room_for(bytes) > 0 && !is_slow(lasting_cost_)) {
    note_next_entries(1, bytes);
    node_.propose(type, std::move(data), deadline, std::move(done), std::move(command), std::move(binding));
    return;
  }
  keep({.flow = flow,
        .type = type,
        .data = std::move(data),
        .deadline = deadline,
        .done = std::move(done),
        .command = std::move(command),
        .binding = std::move(binding)});
}

void WriteQueue::propose_all(const Flow& flow, raft::EntryType type, raft::Batch batch, Instant deadline, Done done) {
  if (batch.size() == 0 || (waiting_.empty() && room_for(batch.bytes()) >= batch.size() && !is_slow(lasting_cost_))) {
    note_next_entries(batch.size(), batch.bytes());
    node_.propose_all(type, std::move(batch), deadline, std::move(done));
    return;
  }
  keep({.flow = flow, .type = type, .deadline = deadline, .done = std::move(done), .batch = std::move(batch)});
}

// Adjusts `allowance_`, the limit for unapplied entries, to the state machine's speed. The limit is at least twice the
// size of the last batch. Otherwise a machine with a slow commit() would never get larger batches.
void WriteQueue::on_applied(std::size_t commands, Duration took) {
  forget_applied();
  if (commands > 0) {
    window_.on_ended(loop_.turn_time(), round_trip_.time() + node_.shortest_write());
    const Duration before = std::exchange(cost_, took / static_cast<std::int64_t>(commands));
    lasting_cost_ = std::min(before, cost_);
    const auto in_time = static_cast<std::size_t>(unapplied_time_max.ns / std::max<std::int64_t>(cost_.ns, 1));
    allowance_ = std::max({std::min(in_time, allowance_ + (commands * allowance_growth)), 2 * commands, allowance_min});
  }
  if (waiting_.empty() || std::exchange(is_release_posted_, true)) return;
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_release_posted_ = false;
    release();
  });
}

// Records that the next `count` log indexes will hold entries from this queue. Only such entries count towards the
// limit for unapplied entries. The indexes count even if the node refuses these entries and appends others instead.
void WriteQueue::note_next_entries(std::size_t count, std::size_t bytes) {
  window_.on_sent(bytes);
  const raft::Index end = node_.runner().applied() + node_.unapplied();
  if (runs_.empty() || runs_.back().last < end) runs_.push_back({.after = end, .last = end});
  raft::Index& last = runs_.back().last;
  if (end + count <= last) return;
  in_runs_ += end + count - last;
  last = end + count;
}

void WriteQueue::forget_applied() {
  const raft::Index applied = node_.runner().applied();
  for (; !runs_.empty() && runs_.front().after < applied; runs_.pop_front()) {
    Run& first = runs_.front();
    in_runs_ -= std::min(applied, first.last) - first.after;
    first.after = applied;
    if (applied < first.last) return;
  }
}

// There is no limit if the member does not lead, because the node then refuses all writes itself.
std::size_t WriteQueue::room_for(std::size_t bytes) const {
  if (!node_.core().is_leader() || node_.stopped()) return SIZE_MAX;
  const bool is_large = bytes > ByteWindow::small_write_bytes;
  if ((is_large && node_.saver().is_ahead_of_snapshot()) || !fits(bytes)) return 0;
  return allowance_ - std::min(allowance_, unapplied());
}

// Estimates, with a margin, when an entry that enters the log now will be answered. The estimate is capped unless the
// last two batches were both slow. Otherwise one slow batch would make the queue refuse even writes with long timeouts.
// If all entries are applied, returns the current time, so that the next write is admitted and `cost_` is measured
// anew.
Instant WriteQueue::earliest_answer() const {
  if (unapplied() == 0) return loop_.now();
  const auto wait = [this](Duration cost) { return cost * static_cast<std::int64_t>(unapplied() + 1) * 3 / 2; };
  return loop_.now() + std::max(std::min(wait(cost_), unapplied_time_max * 2), wait(lasting_cost_));
}

// True if the write should be refused because its deadline is not after `earliest`, the estimated time of its answer.
// False if one of its entries must be applied even after the deadline (Machine::outlives_deadline).
bool WriteQueue::is_too_late(Waiting& write, Instant earliest) const {
  if (write.outlives_deadline || earliest < write.deadline) return false;
  const Machine& machine = node_.runner().machine();
  const auto outlives_deadline = [&](BytesView command) {
    const auto [data, rest] = parts_of(write.batch, command);
    return machine.outlives_deadline(write.type, data, rest);
  };
  write.outlives_deadline = write.batch.size() == 0
                                ? machine.outlives_deadline(write.type, write.data, write.command.bytes)
                                : std::ranges::any_of(write.batch.commands, outlives_deadline);
  return !write.outlives_deadline;
}

// One write may always wait, whatever its size.
bool WriteQueue::is_overfull() const {
  if (waiting_.size() < 2) return false;
  const std::size_t bytes = waiting_.bytes() - waiting_.back().bytes;
  return waiting_.size() > node_.requests_max() || bytes >= node_.core().config().uncommitted_bytes_max ||
         (memory_ != nullptr && bytes > waiting_bytes_least && memory_->used() > memory_->size());
}

void WriteQueue::keep(Waiting write) {
  if (is_too_late(write, earliest_answer())) return refuse(std::move(write), too_late);
  enqueue(std::move(write));
  release();
  refuse_excess();
  arm();
}

std::uint64_t WriteQueue::command_cost() const {
  return static_cast<std::uint64_t>(std::max(lasting_cost_.ns / nanoseconds_for_byte, command_cost_min));
}

void WriteQueue::enqueue(Waiting write) {
  const Flow flow = write.flow;
  const std::size_t bytes = write.bytes;
  const std::uint64_t of_machine = command_cost() * std::max<std::size_t>(write.batch.size(), 1);
  lowest_command_cost_ = waiting_.empty() ? command_cost() : std::min(lowest_command_cost_, command_cost());
  flow == after_all ? waiting_.push_last(flow, bytes, std::move(write))
                    : waiting_.push(flow, bytes, std::move(write), of_machine);
}

// Refuses writes from the back of the queue while the queue is too full. The back holds the newest write of the caller
// with the longest backlog. A write of the flow `after_all` stays: it is at the back only to keep its order.
void WriteQueue::refuse_excess() {
  std::vector<Waiting> spared;
  for (; is_overfull(); count_memory()) {
    Waiting write = waiting_.pop_back();
    write.flow == after_all ? spared.push_back(std::move(write)) : refuse(std::move(write), too_many);
  }
  for (Waiting& write : spared | std::views::reverse) enqueue(std::move(write));
}

void WriteQueue::count_memory() {
  if (memory_ == nullptr || waiting_.empty()) return charge_.reset();
  if (charge_ == nullptr) charge_ = std::make_unique<Allowance::Charge>(*memory_);
  charge_->set(waiting_.bytes());
}

void WriteQueue::refuse(Waiting write, const char* why) {
  loop_.post([write = std::move(write), why]() mutable {
    if (write.parts == nullptr) {
      write.done(refusal(Code::busy, why));
    } else {
      write.parts->on_reply(write.proposed, write.batch.size(), refusal(Code::busy, why));
    }
  });
}

// Moves waiting writes into the log while the limits allow it. If only some entries of a request fit, the rest keeps
// its place in the queue. Writes of other callers may then enter the log between the parts.
void WriteQueue::release() {
  while (!waiting_.empty()) {
    Waiting& first = waiting_.front();
    const std::size_t room = room_for(first.bytes);
    if (room == 0) {
      if (!fits(first.bytes)) round_trip_.measure();
      break;
    }
    if (is_too_late(first, earliest_answer())) {
      refuse(waiting_.pop_front(), too_late);
    } else if (pass_on(first, room)) {
      waiting_.pop_front();
    } else {
      break;
    }
  }
  count_memory();
}

bool WriteQueue::pass_on(Waiting& write, std::size_t count_max) {
  const std::size_t count = std::clamp<std::size_t>(write.batch.size(), 1, count_max);
  if (write.batch.size() == 0) {
    note_next_entries(1, write.bytes);
    node_.propose(write.type, std::move(write.data), write.deadline, std::move(write.done), std::move(write.command),
                  std::move(write.binding));
    return true;
  }
  if (write.parts == nullptr && count < write.batch.size()) {
    write.parts = std::make_shared<Parts>(write.batch.size(), std::move(write.done));
  }
  if (write.parts != nullptr) {
    write.done = [parts = write.parts, from = write.proposed, count](Reply reply) {
      parts->on_reply(from, count, std::move(reply));
    };
  }
  write.proposed += count;
  raft::Batch part = write.batch.take(count);
  note_next_entries(count, part.bytes());
  node_.propose_all(write.type, std::move(part), write.deadline, std::move(write.done));
  return write.batch.size() == 0;
}

void WriteQueue::arm() {
  if (waiting_.empty() || timer_ != TimerId{}) return;
  timer_ = loop_.wake_at(loop_.now() + waiting_sweep_interval, [this] {
    timer_ = {};
    sweep();
    // Releasing writes in on_applied() is not enough. Room also appears as time passes, when the node refuses writes,
    // and when the node stops leading.
    release();
    arm();
  });
}

void WriteQueue::sweep() {
  const Instant earliest = earliest_answer();
  const auto is_late = [&](Waiting& write) { return is_too_late(write, earliest); };
  for (Waiting& write : waiting_.take_if(is_late)) refuse(std::move(write), too_late);
  // The queue orders writes by the cost that they had when they were queued. If commands have become much slower since,
  // queue the writes again at the current cost. Otherwise they would stay ahead of all later writes.
  if (command_cost() <= lowest_command_cost_ * cost_rise_max) return;
  for (Waiting& write : waiting_.take_all()) enqueue(std::move(write));
}

}  // namespace zraft::node
