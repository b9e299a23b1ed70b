// SPDX-License-Identifier: Apache-2.0
//
// The commands that read an archive: `zraft backup inspect ARCHIVE` and `zraft restore ARCHIVE`.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/places.h"
#include "cli/temporary_files.h"
#include "zraft/archive/extraction.h"

namespace zraft::cli {

// Returns a table with one row for each restorable time range of a group, and one for each gap between them.
[[nodiscard]] std::string archive_table(const std::vector<archive::History>& histories);
[[nodiscard]] Outcome inspect_archive(const Command& command, const std::string& place, bool is_quick);

// The state of a group at the point in time that a restore requests, extracted from an archive into temporary files.
class ArchivedMoment {
 public:
  // Extracts the requested state from the archive. Prints any warnings to stderr, and also the date as parsed from
  // --at. Errors: those of archive::extract().
  [[nodiscard]] static Result<std::unique_ptr<ArchivedMoment>> extract(const Command& command, const Restore& restore);

  [[nodiscard]] const archive::Extracted& extracted() const { return extracted_; }
  // Errors: those of backup::restore_backup().
  [[nodiscard]] Result<backup::Restoration> restore(backup::RestoreOptions options) const;
  // Adds the group, the log index and the dates of the extracted state to the output of the command.
  void describe_in(Outcome& outcome, Format format) const;

 private:
  TemporaryDirectory directory_;
  Folder scratch_;
  archive::Extracted extracted_;
  // A hash of the restore request, by which a repeated restore recognizes the group that it has already created.
  std::uint32_t digest_ = 0;
};

// Writes the key-value store of a backup, or of a point in time in an archive, as a file for `etcdutl snapshot
// restore`.
[[nodiscard]] Outcome write_etcd_snapshot(const Command& command, const Restore& restore, bool is_from_archive);

}  // namespace zraft::cli
