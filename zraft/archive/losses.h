// SPDX-License-Identifier: Apache-2.0
//
// Finds deleted or damaged objects that the archiver still relies on. Each loss needs a new full backup; otherwise
// future states could not be restored either. This check mostly lists objects: only verify() in catalog.h reads all.
#pragma once

#include <string>
#include <vector>

#include "zraft/archive/catalog.h"

namespace zraft::archive {

struct Loss {
  enum class Kind : std::uint8_t {
    backup,    // `full` is lost
    entries,   // entries after `full` are lost
    replaced,  // another archiver has pruned the backup in favour of `full`, which is later
    rival,     // nothing is lost yet, but the archive also gets another group with the name of the group of `full`
  };
  Kind kind = {};
  Full full;
  raft::Index last = {};     // index of the last lost entry
  raft::GroupId rival = {};  // the Span::id of the other group with the same name
  std::string text = {};
};

// Checks that the backups `fulls` exist, and that the volumes since `logs_since` have all their log objects. Also
// verifies the contents of backups older than `read_before`, and reports other running groups with the same names.
// Blocks. Errors: unsupported, and those of the store.
[[nodiscard]] Result<std::vector<Loss>> find_losses(ObjectStore& store, const std::vector<Full>& fulls, Date logs_since,
                                                    Date read_before);

}  // namespace zraft::archive
