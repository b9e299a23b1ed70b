// SPDX-License-Identifier: Apache-2.0
//
// Decides what the moments from a cutoff on need. Pruning removes the rest, and readers ignore it, so both must ask
// this class. The rules:
//
// 1. The *base* of a group is its greatest backup up to the cutoff. Lesser backups and the entries up to it can go.
// 2. So the newest state of a group stays for ever, unless its end was seen before the cutoff. Then all of it goes.
// 3. A volume can go if it had ended at the cutoff, and has no needed entry. The last volume that names a base stays,
//    and so does one that tells of the end of a group that an earlier volume still has.
//
// The result depends only on the volumes that began before the cutoff, and stays the same while pruning removes some.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/archive/format.h"

namespace zraft::archive {

class Retention {
 public:
  // `volumes` is sorted by name. Those that began after the cutoff may be left out.
  Retention(const std::vector<Volume>& volumes, Date cutoff);

  [[nodiscard]] bool keeps(const Volume& volume) const { return !unneeded_.contains(volume.name); }
  [[nodiscard]] bool keeps(const Full& full) const;
  [[nodiscard]] bool keeps(const Span& span) const;
  [[nodiscard]] const Full* base_of(raft::GroupId id) const;  // null: the group has none

 private:
  [[nodiscard]] bool has_needed_entries(const Volume& volume) const;

  const Date cutoff_;
  std::map<raft::GroupId, Full> bases_;
  std::set<raft::GroupId> expired_;
  std::set<std::string> unneeded_;
};

}  // namespace zraft::archive
