// SPDX-License-Identifier: Apache-2.0
//
// See agenda.h.
#include "zraft/core/agenda.h"

#include <algorithm>
#include <span>
#include <utility>

namespace zraft::core {

void Agenda::await_entries(Request first, raft::Position position, std::size_t count) {
  proposals_.push_back({first, position, count});
}

void Agenda::await_index(Request read, raft::Index index) { reads_.emplace_hint(reads_.end(), index, read); }

void Agenda::refuse(Request first, std::size_t count, Code code, std::string why) {
  if (count == 0) return;
  const std::string_view text = memory().texts.emplace_back(std::move(why));
  for (Request request = first; request < first + count; ++request) {
    tasks_.push_back(
        {.kind = Task::Kind::failed, .code = code, .request = request, .index = applied_.value, .data = text});
  }
}

// Adds the tasks for committed records. A pending proposal fails only when an entry of a later term is committed,
// because only then can the proposal never be committed. Being dropped from this log is not enough: the proposal may
// still be committed from another member's log.
void Agenda::apply(std::vector<raft::Record> records) {
  if (records.empty()) return;
  tasks_.reserve(tasks_.size() + raft::count_entries(records));
  for (const raft::Record& record : records) {
    for (; !proposals_.empty() && proposals_.front().position.term < record.term(); proposals_.pop_front()) {
      refuse(proposals_.front().first, proposals_.front().count, Code::not_leader,
             "a later leader has dropped the command, so it is never applied: propose it there");
    }
    applied_ = record.last().index;
    if (record.type() == raft::EntryType::command) add_commands(record);
  }
  memory().records.push_back(std::move(records));
}

void Agenda::add_commands(const raft::Record& record) {
  Task task{.index = record.index().value, .term = record.term().value, .data = record.payload()};
  if (record.count() == 1) {
    tasks_.push_back(task);
  } else {
    const raft::Batch batch = record.batch();
    for (const BytesView command : batch.commands) {
      task.data = command;
      tasks_.push_back(task);
      ++task.index;
    }
  }
  const auto tasks = std::span(tasks_).last(record.count());
  while (!proposals_.empty() && record.position() <= proposals_.front().position &&
         proposals_.front().position <= record.last()) {
    auto [request, position, count] = proposals_.front();
    count = std::min<std::size_t>(count, record.last().index - position.index + 1);
    for (Task& own : tasks.subspan(position.index - record.index(), count)) own.request = request++;
    pass_proposals(count);
  }
}

void Agenda::restore(raft::Position last, std::string state) {
  tasks_.push_back({.kind = Task::Kind::restore,
                    .index = last.index.value,
                    .term = last.term.value,
                    .data = memory().texts.emplace_back(std::move(state))});
  applied_ = last.index;
  while (!proposals_.empty() && proposals_.front().position <= last) {
    const auto [first, position, count] = proposals_.front();
    const std::size_t covered = position.term < last.term ? count : std::min(count, last.index - position.index + 1);
    refuse(first, covered, Code::unknown_outcome, "a snapshot has replaced the entry: the command may be applied");
    pass_proposals(covered);
  }
}

void Agenda::end_after_removal() {
  for (const Proposals& some : std::exchange(proposals_, {})) {
    refuse(some.first, some.count, Code::unknown_outcome, "this member was removed: the command may be applied");
  }
  for (const auto& [index, read] : std::exchange(reads_, {})) {
    refuse(read, 1, Code::not_leader, "this member was removed: read at another one");
  }
}

void Agenda::give_to(Output& output) {
  for (; !reads_.empty() && reads_.begin()->first <= applied_; reads_.erase(reads_.begin())) {
    tasks_.push_back({.kind = Task::Kind::read, .request = reads_.begin()->second, .index = applied_.value});
  }
  output.tasks = std::exchange(tasks_, {});
  output.memory = std::exchange(memory_, nullptr);
}

Agenda::Memory& Agenda::memory() {
  if (memory_ == nullptr) memory_ = std::make_shared<Memory>();
  return *memory_;
}

void Agenda::pass_proposals(std::size_t count) {
  Proposals& oldest = proposals_.front();
  oldest.first += count;
  oldest.position.index.value += count;
  oldest.count -= count;
  if (oldest.count == 0) proposals_.pop_front();
}

}  // namespace zraft::core
