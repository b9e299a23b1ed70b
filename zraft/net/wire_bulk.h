// SPDX-License-Identifier: Apache-2.0
//
// The messages that transfer a snapshot: frames of the kind `bulk`, over a separate link after the usual hellos. The
// receiver requests each chunk, several in advance. So it can resume an interrupted transfer, also from another
// member that has the same bytes. The format is in docs/wire_format.md. Decoders accept any input.
//
//   receiver                          sender
//   FetchSnapshot  ----------------->
//                  <----------------- SnapshotOffered: the manifest, or an error
//   WantChunk ...  ----------------->
//                  <----------------- SnapshotChunk, followed by the bytes of the file
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/raft/types.h"

namespace zraft::net {

struct WantChunk {
  std::uint32_t file = 0;  // index in the manifest
  std::uint64_t chunk = 0;
  friend bool operator==(const WantChunk&, const WantChunk&) = default;
};
struct FetchSnapshot {
  raft::GroupId group;
  raft::NodeId from;  // the member that has the snapshot
  raft::NodeId to;    // the member that requests it; 0: a client
  // The snapshot of an interrupted transfer, to continue it. If the sender does not have it, it offers its newest one.
  // With the term 0: the receiver can only use a snapshot that reaches this index.
  std::optional<raft::Position> partial;
  // A chunk of that snapshot that arrived damaged. The sender reads it again before it offers the snapshot once more.
  std::optional<WantChunk> damaged = {};
};
struct SnapshotOffered {
  Error error;     // code ok, or why there is no snapshot: not_found, loading, busy, ...
  Bytes manifest;  // encoded (storage/snapshot_format.h)
};
struct SnapshotChunk {
  std::uint32_t file = 0;
  std::uint64_t chunk = 0;
  BytesView data;  // in a received frame: the bytes after the head, never empty. Not encoded by encode()
};

using BulkMessage = std::variant<FetchSnapshot, SnapshotOffered, WantChunk, SnapshotChunk>;

// Of a SnapshotChunk, encodes only the head. The data is sent after it (node::Link::send_file).
[[nodiscard]] Bytes encode(const BulkMessage& message);
// `data` refers to `bytes`. Errors: corrupt.
[[nodiscard]] Result<BulkMessage> decode_bulk(BytesView bytes);

}  // namespace zraft::net
