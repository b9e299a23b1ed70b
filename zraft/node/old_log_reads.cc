// SPDX-License-Identifier: Apache-2.0
//
// See old_log_reads.h.
#include "zraft/node/old_log_reads.h"

#include <utility>

namespace zraft::node {
namespace {

constexpr Duration unused_reader_time = Duration::seconds(30);

}  // namespace

void OldLogReads::read(raft::NodeId member, const OldLogReader::Wanted& wanted) {
  Reading& reading = readings_[member];
  if (reading.reader == nullptr) reading.reader = log_.open_old_log();
  if (!std::exchange(reading.wanted, wanted)) run(member);
  close_unused_later();
}

void OldLogReads::run(raft::NodeId member) {
  const Reading& reading = readings_.at(member);
  const OldLogReader::Wanted wanted = reading.wanted.value_or(OldLogReader::Wanted{});
  auto found = std::make_shared<Result<std::optional<OldLogReader::Found>>>();
  worker_.run([reader = reading.reader, wanted, found] { *found = reader->read(wanted); },
              [this, life = lifetime_.watch(), member, bound = wanted.bound, found] {
                if (!life.is_over()) end(member, bound, std::move(*found));
              });
}

void OldLogReads::end(raft::NodeId member, raft::Position bound, Result<std::optional<OldLogReader::Found>> found) {
  Reading& reading = readings_.at(member);
  if (!found) reading.reader = log_.open_old_log();
  // A reader that has succeeded before continues from its last position in the log. That position may have been deleted
  // although the wanted entries still exist. So if such a reader fails, the read is repeated once with a new reader.
  if (!found && std::exchange(reading.has_succeeded, false)) return run(member);
  if ((found && !*found) || (reading.wanted && reading.wanted->bound != bound)) return run(member);
  reading.wanted.reset();
  reading.used = loop_.now();
  raft::OldEntries answer{.member = member, .asked = bound.index, .previous = std::nullopt};
  const bool had_succeeded = std::exchange(reading.has_succeeded, found.has_value());
  if (!found) return done_(std::move(answer), found.error());
  if (std::optional<OldLogReader::Found>& read = *found) {
    answer.previous = read->previous;
    answer.entries = std::move(read->entries);
  }
  done_(std::move(answer), had_succeeded ? std::nullopt : std::optional(Error{}));
}

void OldLogReads::close_unused_later() {
  if (readings_.empty() || std::exchange(has_timer_, true)) return;
  loop_.wake_at(loop_.now() + unused_reader_time, [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    has_timer_ = false;
    std::erase_if(readings_, [this](const auto& one) {
      return !one.second.wanted && one.second.used + unused_reader_time <= loop_.now();
    });
    close_unused_later();
  });
}

}  // namespace zraft::node
