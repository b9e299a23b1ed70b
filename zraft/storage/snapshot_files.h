// SPDX-License-Identifier: Apache-2.0
//
// Functions shared by the parts of the snapshot store (see snapshot_store.h for the directory): names, reading with
// checksums, and renaming a finished snapshot.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "zraft/node/state_machine.h"
#include "zraft/storage/file.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::storage {

constexpr const char* complete_prefix = "snap-";
constexpr const char* partial_prefix = "part-";
constexpr const char* temporary_prefix = "tmp-";

// "<prefix><index>-<term>"
[[nodiscard]] std::string snapshot_name(const std::string& prefix, raft::Position position);
// Returns nothing for names that snapshot_name() does not produce.
[[nodiscard]] std::optional<raft::Position> parse_snapshot_name(const std::string& prefix, const std::string& name);

// Variants of these names. `tree_prefix`: the files for SnapshotReader::directory(). `damaged_prefix`: a snapshot that
// a new one replaces. `replaced_suffix`: a partial snapshot whose parts another one takes over.
constexpr const char* tree_prefix = "tmp-tree-";
constexpr const char* damaged_prefix = "tmp-damaged-";
constexpr const char* replaced_suffix = "-replaced";
// These are true only for the exact names that zraft gives. Similar names, as of an operator's copy, are not ours.
[[nodiscard]] bool is_temporary_name(const std::string& name);
[[nodiscard]] bool is_partial_name(const std::string& name);

// Whether later snapshots may share the file (node::snapshot_part_prefix).
[[nodiscard]] bool is_shareable(const SnapshotFile& file);

// Reads the manifest in the directory `path` and checks that it belongs to this position. Errors: corrupt (also if it
// is missing), unsupported, io.
[[nodiscard]] Result<SnapshotManifest> read_manifest(Files& files, const std::string& path, raft::Position position);
// Also checks that every file exists and has the right size, but not the content.
[[nodiscard]] Result<SnapshotManifest> read_complete(Files& files, const std::string& path, raft::Position position);
// Makes the manifest durable, except for its name. Requires: it does not exist. Errors: too_large, no_space, io.
[[nodiscard]] Result<> write_manifest(Files& files, const std::string& path, const SnapshotManifest& manifest);

// Opens a file of a snapshot. Errors: corrupt (it is missing or has another size), io.
[[nodiscard]] Result<std::unique_ptr<File>> open_file_of_snapshot(Files& files, const std::string& path,
                                                                  std::uint64_t size);
// The same for a state machine that reads the file while it runs.
[[nodiscard]] Result<std::shared_ptr<const node::OpenPart>> open_part_of_snapshot(Files& files, const std::string& path,
                                                                                  std::uint64_t size);

// Whether the data is read again soon, so that the system's cache should keep it.
enum class Reading : std::uint8_t { again, once };
// Reads a chunk and checks it. Requires: the chunk exists. Errors: corrupt, with file and offset; io.
[[nodiscard]] Result<Bytes> read_chunk(File& from, const std::string& path, const SnapshotFile& file,
                                       std::uint64_t chunk, Reading reading = Reading::again);
// Syncs each chunk before the next one. A single long flush at the end could delay the log, if it is on the same disk,
// for longer than an election timeout. While three snapshots were written this way, a durable write of 4 KiB took 27
// ms at p99. With four chunks per sync it took 58 ms, and the snapshots were not faster.
[[nodiscard]] Result<> write_chunk_now(File& to, std::uint64_t offset, BytesView chunk);
[[nodiscard]] Result<> verify_file(Files& files, const std::string& path, const SnapshotFile& file,
                                   const std::function<bool(std::size_t)>& go_on, Reading reading);
[[nodiscard]] Result<> verify_files(Files& files, const std::string& path, const SnapshotManifest& manifest,
                                    const std::function<bool(std::size_t)>& go_on, Reading reading = Reading::again);

// Copies a file of a snapshot, and verifies what it reads. The copy is durable, except for its name.
[[nodiscard]] Result<> copy_file_of_snapshot(Files& files, const std::string& from, const std::string& to,
                                             const SnapshotFile& about);

// Removes a file, or a directory with its content. Of a symbolic link, removes only the link. Succeeds if the path does
// not exist.
[[nodiscard]] Result<> remove_tree(Files& files, const std::string& path);
// Removes the entries of `directory` that `is_own` accepts, and then the directory, unless it has others. If
// `directory` is a symbolic link, removes only the link. Does nothing if it is a file, or does not exist.
[[nodiscard]] Result<> remove_own(Files& files, const std::string& directory, bool (*is_own)(const std::string& name));
// Whether the name is that of a complete, partial or temporary snapshot, or of a removed file on NFS or FUSE.
[[nodiscard]] bool is_name_of_snapshots(const std::string& name);
[[nodiscard]] bool is_hidden_name(const std::string& name);  // only the latter

// Renames the durable and verified directory `from` to the name of a complete snapshot, durably. If an intact snapshot
// with this name exists, it stays and `from` is removed; a damaged one is replaced. After an error, the directory is
// named `from` again if possible. `stayed`, unless it is null, receives the manifest of a snapshot that stays.
[[nodiscard]] Result<> give_name(Files& files, const std::string& directory, const std::string& from,
                                 raft::Position position, std::optional<SnapshotManifest>* stayed = nullptr);

}  // namespace zraft::storage
