// SPDX-License-Identifier: Apache-2.0
//
// Looks for objects that an archiver relies on, and that someone has deleted or damaged. Each loss needs a new full
// backup, or the moments from now on could not be restored either. Only verify() in catalog.h reads every object.
#pragma once

#include <string>
#include <vector>

#include "zraft/archive/catalog.h"

namespace zraft::archive {

struct Loss {
  enum class Kind : std::uint8_t { backup, entries, replaced };
  Kind kind = {};         // replaced: another archiver has pruned the backup, because it has a later one
  Full full;              // the backup, the one that the entries follow, or the later one
  raft::Index last = {};  // of the lost entries
  std::string text = {};
};

// Lists `fulls`, and the log objects of the volumes since `logs_since`. Reads the backups from before `read_before`.
// Blocks. Errors: unsupported, and those of the store.
[[nodiscard]] Result<std::vector<Loss>> find_losses(ObjectStore& store, const std::vector<Full>& fulls, Date logs_since,
                                                    Date read_before);

}  // namespace zraft::archive
