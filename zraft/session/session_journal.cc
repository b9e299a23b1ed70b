// SPDX-License-Identifier: Apache-2.0
//
// See session_journal.h.
#include "zraft/session/session_journal.h"

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::session {
namespace {

constexpr std::size_t journal_block = 4096;

std::size_t padding_after(std::size_t length) {
  return (journal_block - ((sizeof(std::uint64_t) + length) % journal_block)) % journal_block;
}

BytesView take_piece(Decoder& from) {
  const BytesView piece = from.raw(from.u64());
  from.raw(padding_after(piece.size()));
  return piece;
}

}  // namespace

Result<SessionTable> read_journal(const JournalFiles& files, const JournalEnd& end) {
  const Result<Bytes> bytes = files.read == nullptr ? fail(Code::not_found, "") : files.read(end.file, end.size);
  if (!bytes && bytes.error().code == Code::busy) return fail(bytes);
  if (!bytes || bytes->size() != end.size || crc32c(*bytes) != end.checksum) {
    return fail(Code::corrupt, "the file of its sessions is missing, damaged, or of another time than its state");
  }
  Decoder from(*bytes);
  Result<SessionTable> table = SessionTable::decode(take_piece(from), false);
  while (table && !from.failed() && from.left() > 0) {
    if (const Result<> applied = table->apply_changes(take_piece(from)); !applied) return fail(applied);
  }
  return table;
}

Result<JournalEnd> append_to_journal(const JournalFiles& files, JournalEnd end, BytesView piece, raft::Index index) {
  Bytes bytes;
  Encoder(bytes).u64(piece.size());
  bytes.append(piece).append(padding_after(piece.size()), '\0');
  if (const Result<> written = files.write(end.file, end.size, bytes); !written) return fail(written);
  end.size += bytes.size();
  end.checksum = crc32c(bytes, end.checksum);
  end.index = index;
  return end;
}

}  // namespace zraft::session
