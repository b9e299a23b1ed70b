// SPDX-License-Identifier: Apache-2.0
//
// Adds the files of the session layer to the snapshot of a state machine, reads them, and hides them from the machine.
#pragma once

#include <string>
#include <vector>

#include "zraft/node/state_machine.h"

namespace zraft::session {

constexpr const char* sessions_file = "zraft.sessions";

// A snapshot may include log entries to apply after its state is restored (replay.h). Their files have this prefix.
constexpr BytesView entries_file_prefix = "zraft.entries-";
[[nodiscard]] inline bool is_entries_file(const std::string& name) { return name.starts_with(entries_file_prefix); }

// Returns a task that runs `task`, and then writes one more file.
[[nodiscard]] node::SnapshotTask with_file(node::SnapshotTask task, const char* name, Bytes content);

// Reads a whole file of the snapshot. Errors: not_found, corrupt, io.
[[nodiscard]] Result<Bytes> read_file(node::SnapshotReader& reader, const std::string& name);

// A view of a snapshot whose files() lists only the files that the state machine has written.
class MachineFiles final : public node::SnapshotReader {
 public:
  explicit MachineFiles(node::SnapshotReader& all) : all_(all) {}

  [[nodiscard]] std::vector<std::string> files() const override;
  Result<std::uint64_t> size(const std::string& file) override { return all_.size(file); }
  Result<Bytes> read(const std::string& file, std::uint64_t offset, std::size_t length) override {
    return all_.read(file, offset, length);
  }
  Result<std::string> directory() override { return all_.directory(); }
  Result<std::shared_ptr<const node::OpenPart>> open_part(const std::string& part) override {
    return all_.open_part(part);
  }
  void in_parallel(std::size_t count, const Job& job) override;

 private:
  node::SnapshotReader& all_;
};

}  // namespace zraft::session
