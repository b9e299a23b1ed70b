// SPDX-License-Identifier: Apache-2.0
//
// The snapshots of one peer, in a separate directory. All functions block, so call them on the Worker. They keep no
// state between calls. Requires: functions that change the directory do not run at the same time.
//
//   <directory>/snap-<index>-<term>/     complete: `meta` and the files; never changed
//   <directory>/part-<index>-<term>/     being fetched: `meta`, and the received parts of the files; can be resumed
//   <directory>/tmp-<index>-<term>/      being written or removed; useless after a crash
//
// Entries with other names are never removed, and no removal follows a symbolic link.
//
// A snapshot gets its final name with one rename, after all its files were synced, read again and verified. To remove
// a snapshot, it is renamed first, durably, and then its files are deleted. So after a crash a snapshot is complete or
// does not exist, and an incomplete `snap-*` directory means that the disk damaged it.
//
// Pitfalls in test/pitfalls.md: P61, P63, W-58 to W-60, W-62.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/node/state_machine.h"
#include "zraft/storage/file.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::storage {

struct FoundSnapshots {
  std::vector<SnapshotManifest> complete;  // oldest first. Manifests and sizes are checked, contents are not
  std::vector<std::string> damaged;        // a message for each damaged snapshot; these are not changed
  // The snapshots that the disk damaged. Remove them when a newer snapshot exists.
  std::vector<raft::Position> worth_a_look;
  std::optional<SnapshotManifest> partial;  // the newest snapshot that was being fetched
  std::vector<std::string> worthless;       // names of useless directories; find_snapshots() has removed them
};

// Lists the snapshots without changing anything. A missing directory has none. Errors: io.
[[nodiscard]] Result<FoundSnapshots> look_for_snapshots(Files& files, const std::string& directory);

// Creates the directory if necessary, syncs it, and removes useless directories: tmp-*, and all part-* except the
// newest one with a valid manifest. Errors: io, no_space.
[[nodiscard]] Result<FoundSnapshots> find_snapshots(Files& files, const std::string& directory);

// True if the result is no longer needed. Called on the thread that does the work.
using Cancelled = std::function<bool()>;

struct PartChecks {
  // Shared parts of about this size are verified again. Each snapshot chooses other ones.
  std::uint64_t verified_bytes = std::uint64_t{32} << 20;
  std::function<void(const Error&)> on_damaged = nullptr;  // called for a part that is therefore written again
};

// Runs `task` to write a snapshot. Returns the manifest when the snapshot is complete and durable. If a snapshot of
// this position exists, it is verified: an intact one stays and is returned, a damaged one is replaced. After an error
// nothing remains. Requires: `task` does not throw. Once `is_cancelled` returns true, all calls of `task` fail. Errors:
// those of the task, bad_request (invalid file names), no_space, io, corrupt (the data read back differs from the data
// written), stopped or timeout (cancelled).
//
// `task` may share the parts of `earlier`, a complete snapshot in `directory` whose state led to the present one.
[[nodiscard]] Result<SnapshotManifest> write_snapshot(Files& files, const std::string& directory, raft::GroupId group,
                                                      const std::string& backend, const raft::SnapshotMeta& meta,
                                                      node::SnapshotTask task, const Cancelled& is_cancelled = nullptr,
                                                      const SnapshotManifest& earlier = {},
                                                      const PartChecks& checks = {});

// Reads and verifies the whole snapshot. Calls `go_on` after each chunk, with its size: it can pause, or cancel by
// returning false. Errors: corrupt (with file and offset), io, timeout (cancelled).
[[nodiscard]] Result<> verify_snapshot(Files& files, const std::string& directory, const SnapshotManifest& manifest,
                                       const std::function<bool(std::size_t)>& go_on = nullptr);

// Verifies one chunk. For an empty file, checks that it exists and is empty. Requires: the manifest has this file.
[[nodiscard]] Result<> verify_chunk(Files& files, const std::string& directory, const SnapshotManifest& manifest,
                                    std::size_t file, std::uint64_t chunk);

// Opens a snapshot to restore a state machine from it. Each chunk is verified when it is read; directory() verifies
// all of them first. Once `is_cancelled` returns true, both fail. Requires: `files` outlives the
// returned object. Errors: not_found, corrupt, io.
[[nodiscard]] Result<std::unique_ptr<node::SnapshotReader>> open_snapshot(Files& files, const std::string& directory,
                                                                          raft::Position position,
                                                                          Cancelled is_cancelled = nullptr);

// A file to send that holds no descriptor. Each call opens it, and fails if it was moved or removed.
class ClosedFile final : public node::SendableFile {
 public:
  ClosedFile(std::shared_ptr<Files> files, std::string path, std::uint64_t size)
      : files_(std::move(files)), path_(std::move(path)), size_(size) {}

  [[nodiscard]] std::uint64_t size() const override { return size_; }
  Result<Bytes> read(std::uint64_t offset, std::size_t length) override;
  [[nodiscard]] Result<std::shared_ptr<node::SendableFile>> open() const;

 private:
  const std::shared_ptr<Files> files_;
  const std::string path_;
  const std::uint64_t size_;
};

// A snapshot can have more files than a process may open.
constexpr std::size_t files_kept_open_max = 16;

// Returns the files of the snapshot in the folder `path` for sending, in the order of the manifest. Up to
// `files_kept_open_max` are open, and stay readable when they are moved or removed; parts are the last to get such a
// place. Each other file is a ClosedFile. Errors: corrupt (a file is missing or has another size), io.
[[nodiscard]] Result<std::vector<std::shared_ptr<node::SendableFile>>> open_folder_to_send(
    const std::shared_ptr<Files>& files, const std::string& path, const SnapshotManifest& manifest);
// The same for a complete snapshot. Requires: `files` exists as long as the result is read.
[[nodiscard]] Result<std::vector<std::shared_ptr<node::SendableFile>>> open_snapshot_to_send(
    Files& files, const std::string& directory, const SnapshotManifest& manifest);

// Copies a complete snapshot from the directory `from` to the directory `to`, for another group. Uses hard links if
// the file system supports them. The copy is verified and durable when this returns. After an error there is no copy.
// `from` is never changed. Requires: `to` has no snapshot of this position. Errors: corrupt (with file and offset),
// no_space, io.
[[nodiscard]] Result<> copy_snapshot(Files& files, const std::string& from, SnapshotManifest manifest,
                                     const std::string& to, raft::GroupId new_group);

// Succeeds if the snapshot does not exist. Files that are open stay readable.
[[nodiscard]] Result<> remove_snapshot(Files& files, const std::string& directory, raft::Position position);
// Removes what a failed removal or write has left of the snapshots up to this index.
[[nodiscard]] Result<> remove_temporary_snapshots(Files& files, const std::string& directory, raft::Index up_to);
// Removes all snapshots, and the directory unless it has other entries.
[[nodiscard]] Result<> remove_all_snapshots(Files& files, const std::string& directory);

// A snapshot that is being fetched. Chunks can arrive in any order. Each directory has at most one: begin() removes
// the parts of all others.
class IncomingSnapshot {
 public:
  struct Chunk {
    std::size_t file = 0;  // index in the manifest
    std::uint64_t number = 0;
    friend auto operator<=>(const Chunk&, const Chunk&) = default;
  };

  // Resumes an interrupted transfer if the same manifest was used. Otherwise links the parts that other snapshots in
  // the directory have too, also damaged and partial ones. Verifies the chunks that exist. put() repairs a linked part
  // in all snapshots that share it. The parts of the complete snapshot `trusted` are not read.
  [[nodiscard]] static Result<IncomingSnapshot> begin(Files& files, const std::string& directory,
                                                      SnapshotManifest manifest,
                                                      std::optional<raft::Position> trusted = {});

  [[nodiscard]] const SnapshotManifest& manifest() const;
  [[nodiscard]] std::vector<Chunk> missing() const;  // sorted by file
  // Writes a chunk. Errors: corrupt (wrong length or checksum; nothing was written), bad_request (no such chunk),
  // no_space, io.
  [[nodiscard]] Result<> put(Chunk chunk, BytesView bytes);
  // Makes the snapshot durable, verifies it again, and gives it its final name. Afterwards, only stayed() is allowed.
  // If a snapshot of this position exists, an intact one stays and a damaged one is replaced. Requires: no chunk is
  // missing. Errors: corrupt: the invalid chunks are missing again, fetch them; io, no_space: call begin() again.
  [[nodiscard]] Result<> finish();
  // After finish(): the manifest of the intact snapshot that has stayed, which may have other parts. Empty: none has.
  [[nodiscard]] const std::optional<SnapshotManifest>& stayed() const;

  IncomingSnapshot(IncomingSnapshot&&) noexcept;
  IncomingSnapshot& operator=(IncomingSnapshot&&) noexcept;
  ~IncomingSnapshot();

 private:
  struct State;
  explicit IncomingSnapshot(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace zraft::storage
