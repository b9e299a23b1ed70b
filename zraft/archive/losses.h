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
  };
  Kind kind = {};
  Full full;
  raft::Index last = {};  // index of the last lost entry
  std::string text = {};
};

struct Findings {
  std::vector<Loss> losses;
  std::vector<Span> ends;  // the newest span of each history that has not ended, from all archivers
  // The spans in `ends` that ran at the same time as another group with the same name and a backup in `fulls`.
  std::vector<Span> concurrent;
};

// Checks that the backups `fulls` exist, and that the volumes since `logs_since` have all their log objects. Also
// verifies the contents of backups older than `read_before`. Blocks. Errors: unsupported, and those of the store.
[[nodiscard]] Result<Findings> find_losses(ObjectStore& store, const std::vector<Full>& fulls, Date logs_since,
                                           Date read_before);

}  // namespace zraft::archive
