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

// One row for each range of moments that can be restored, and one for each gap.
[[nodiscard]] std::string archive_table(const std::vector<archive::History>& histories);
[[nodiscard]] Outcome inspect_archive(const Command& command, const std::string& place, bool is_quick);

// The moment that a restore asks for, in temporary files.
class ArchivedMoment {
 public:
  // Prints to stderr how it has understood the request. Errors: those of archive::extract().
  [[nodiscard]] static Result<std::unique_ptr<ArchivedMoment>> extract(const Command& command, const Restore& restore);

  [[nodiscard]] const archive::Extracted& extracted() const { return extracted_; }
  // Errors: those of backup::restore_backup().
  [[nodiscard]] Result<backup::Restoration> restore(backup::RestoreOptions options) const;
  // Adds what the moment is to the output of the command.
  void describe_in(Outcome& outcome, Format format) const;

 private:
  TemporaryDirectory directory_;
  Folder scratch_;
  archive::Extracted extracted_;
  std::uint32_t digest_ = 0;  // see backup::Restoration::has_made()
};

// Writes the store of a backup, or of a moment of an archive, as a file for `etcdutl snapshot restore`.
[[nodiscard]] Outcome write_etcd_snapshot(const Command& command, const Restore& restore, bool is_from_archive);

}  // namespace zraft::cli
