// SPDX-License-Identifier: Apache-2.0
//
// Copies the files of a closed RocksDB database into and out of snapshots, with hard links where possible. Paths are
// those of the operating system. Errors of all calls: io, no_space.
#pragma once

#include <cstdint>
#include <filesystem>
#include <system_error>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/node/state_machine.h"
#include "zraft/raft/types.h"

namespace zraft::machines {

[[nodiscard]] Result<> checked(const std::error_code& error, const std::filesystem::path& path);

// Succeeds if the directory does not exist.
[[nodiscard]] Result<> remove_tree(const std::filesystem::path& path);
[[nodiscard]] Result<> move_directory(const std::filesystem::path& from, const std::filesystem::path& to);
[[nodiscard]] Result<> sync_directory(const std::filesystem::path& path);

// Besides the files of RocksDB, a snapshot contains the file `applied`. It is needed because RocksDB opens a
// database with a truncated MANIFEST as an older state without an error. Little-endian:
//
//   "zraft-rk", u16 format (1), u64 index of the last command that was applied, u32 CRC32C of all before it
inline constexpr const char* applied_file_name = "applied";
inline constexpr std::uint16_t applied_file_version = 1;

[[nodiscard]] Bytes encode_applied_file(raft::Index applied);
// Errors: corrupt, unsupported.
[[nodiscard]] Result<raft::Index> decode_applied_file(BytesView bytes);

// Adds the files of a checkpoint to a snapshot. Requires: nothing writes to them any more. Errors: those of the writer.
[[nodiscard]] Result<> hand_over(const std::filesystem::path& checkpoint, raft::Index applied,
                                 node::SnapshotWriter& writer);
// Creates the directory `to` with the RocksDB files of a snapshot, durable and ready to open. Returns the index of
// the last entry applied in it. Requires: `to` does not exist. Errors: corrupt or unsupported (not a snapshot of
// this backend), and those of the reader.
[[nodiscard]] Result<raft::Index> take_over(node::SnapshotReader& reader, const std::filesystem::path& to);

}  // namespace zraft::machines
