// SPDX-License-Identifier: Apache-2.0
//
// See send_queue.h. A part is removed with its last byte, so the first part always has bytes left.
#include "zraft/net/send_queue.h"

#include <algorithm>
#include <utility>

#include "zraft/base/check.h"

namespace zraft::net {
namespace {

constexpr std::size_t buffer_min = 256;
constexpr std::size_t buffer_max = std::size_t{32} << 10;

}  // namespace

void SendQueue::copy(BytesView bytes, std::size_t following) {
  Bytes* buffer = parts_.empty() ? nullptr : std::get_if<Bytes>(&parts_.back());
  if (bytes.empty()) return;
  if (buffer == nullptr || buffer->size() + bytes.size() > buffer_max) {
    buffer = &std::get<Bytes>(parts_.emplace_back());
    buffer->reserve(std::clamp(bytes.size() + following, buffer_min, buffer_max));
  }
  buffer->append(bytes);
}

BytesView SendQueue::bytes_of(const Part& part) {
  if (const auto* piece = std::get_if<Piece>(&part)) return piece->bytes;
  const auto* buffer = std::get_if<Bytes>(&part);
  return buffer == nullptr ? BytesView() : *buffer;
}

void SendQueue::push(node::FrameKind kind, Pieces body) {
  const FrameHeader header = frame_header(kind, body);
  bytes_ += header.size() + size_of(body);
  std::size_t copied = 0;
  for (const Piece& piece : body) copied += piece.bytes.size() <= copied_max ? piece.bytes.size() : 0;
  copy({header.data(), header.size()}, copied);
  for (Piece& piece : body) {
    if (piece.bytes.size() <= copied_max) {
      copy(piece.bytes);
    } else {
      parts_.emplace_back(std::move(piece));
    }
  }
}

void SendQueue::push(Bytes bytes) {
  bytes_ += bytes.size();
  parts_.emplace_back(std::move(bytes));
}

void SendQueue::push_file(node::FrameKind kind, Bytes head, node::FilePart part) {
  CHECK(part.file != nullptr && part.length > 0 && part.length <= part.file->size() &&
            part.offset <= part.file->size() - part.length,
        "a part must lie within its file and must not be empty");
  const FrameHeader header = frame_header(kind, head, part);
  bytes_ += header.size() + head.size() + part.length;
  copy({header.data(), header.size()});
  copy(head);
  parts_.emplace_back(std::move(part));
}

std::size_t SendQueue::gather(std::span<BytesView> out) const {
  std::size_t filled = 0;
  for (const Part& part : parts_) {
    if (filled == out.size() || std::holds_alternative<node::FilePart>(part)) break;
    out[filled] = bytes_of(part).substr(filled == 0 ? offset_ : 0);
    ++filled;
  }
  return filled;
}

std::optional<SendQueue::FileBytes> SendQueue::next_file() const {
  const auto* file = parts_.empty() ? nullptr : std::get_if<node::FilePart>(&parts_.front());
  if (file == nullptr) return std::nullopt;
  return FileBytes{file->file.get(), file->offset + offset_, file->length - offset_};
}

void SendQueue::consume(std::size_t size) {
  CHECK(size <= bytes_, "more bytes were written than queued");
  bytes_ -= size;
  for (offset_ += size; !parts_.empty(); parts_.pop_front()) {
    const auto* file = std::get_if<node::FilePart>(&parts_.front());
    const std::size_t whole = file == nullptr ? bytes_of(parts_.front()).size() : file->length;
    if (offset_ < whole) return;
    offset_ -= whole;
  }
}

}  // namespace zraft::net
