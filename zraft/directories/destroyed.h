// SPDX-License-Identifier: Apache-2.0
//
// Records the members that an operator has destroyed on this node, by group name. With these records, a node can
// distinguish a member that was deleted on purpose from one that it has lost (host/forming/forming.h). The records are
// spread over the files of the folder `zraft.destroyed`, so that a change rewrites only a few records.
// Layout: docs/log_format.md, "Destroyed members".
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "zraft/directories/catalogue.h"

namespace zraft::directories {

class Destroyed {
 public:
  static constexpr std::size_t file_count = 64;
  static constexpr std::size_t entries_in_file = 1'024;  // the most entries in one file; a full file drops its oldest

  // Reads the records; blocks. A damaged file counts as empty, and adds a line for the log to `story`. Errors: io.
  [[nodiscard]] static Result<Destroyed> read(storage::Files& files, std::vector<std::string>& story);

  [[nodiscard]] std::optional<PeerKey> find(const std::string& group) const;
  [[nodiscard]] bool is_recent(const std::string& group) const;  // true if the group's entry was set after read()

  // The new content of one file.
  struct Change {
    std::string path = {};
    Bytes bytes = {};
    [[nodiscard]] Result<> write(storage::Files& files) const;  // blocks
  };
  // Records `member` as destroyed, or forgets the group if `member` is nullopt. Returns the file to write. The caller
  // must write the changes in the order of the calls.
  [[nodiscard]] Change set(const std::string& group, std::optional<PeerKey> member);

 private:
  struct Entry {
    std::string group = {};
    raft::GroupId group_id = {};
    raft::NodeId self = {};
    bool is_recent = false;
    static void list(auto& entry, auto& fields) { fields(entry.group, entry.group_id, entry.self); }
  };

  std::array<std::vector<Entry>, file_count> files_;  // the entries of each file, oldest first
};

}  // namespace zraft::directories
