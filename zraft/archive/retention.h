// SPDX-License-Identifier: Apache-2.0
//
// Decides which objects are needed to restore every state from a cutoff date on. Pruning removes the rest, and readers
// ignore it, so both must use this class. The rules:
//
// 1. The *base* of a group is its latest backup up to the cutoff, in the order of Full::is_before(). Earlier backups,
//    and the entries up to the base, are not needed.
// 2. So the newest state of a group stays for ever. But if the group ended before the cutoff, nothing of it is needed.
// 3. A volume is not needed if it ended before the cutoff, and has no needed entry. Two kinds stay anyway: the last
//    volume that lists a base, and the volume that records a group's end while another kept volume lists that group.
//
// Removing unneeded volumes does not change which objects are needed, so readers can run during pruning.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/format.h"

namespace zraft::archive {

class Retention {
 public:
  // `volumes` is sorted by name. Those that began more than volume_time_max after the cutoff may be left out, unless
  // their date is in the future: these were written before the clock was set back.
  Retention(const std::vector<Volume>& volumes, Date cutoff);

  [[nodiscard]] bool keeps(const Volume& volume) const { return !unneeded_.contains(volume.name); }
  [[nodiscard]] bool keeps(const Full& full) const;
  [[nodiscard]] bool keeps(const Span& span) const;
  // Returns the group's latest backup up to the cutoff, or null if it has none.
  [[nodiscard]] const Full* base_of(raft::GroupId id) const;

 private:
  [[nodiscard]] bool has_needed_entries(const Volume& volume) const;

  const Date cutoff_;
  std::map<raft::GroupId, Full> bases_;
  std::set<raft::GroupId> expired_;
  std::set<std::string> unneeded_;
};

}  // namespace zraft::archive
