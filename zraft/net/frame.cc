// SPDX-License-Identifier: Apache-2.0
//
// Encodes frame headers, and extracts frames from a stream.
#include "zraft/net/frame.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/fields.h"

namespace zraft::net {
namespace {

constexpr std::uint16_t magic = 0x465a;
constexpr std::uint8_t version = 1;
constexpr std::size_t checksummed_header = 12;
static_assert(checksummed_header + sizeof(std::uint32_t) == frame_header_size);
// Memory allocated for a body at once. Enough for a chunk of a snapshot with its head. Longer bodies grow as they
// arrive.
constexpr std::size_t reserve_max = (std::size_t{1} << 20) + 64;

FrameHeader make_header(node::FrameKind kind, std::size_t size, std::uint32_t checksum) {
  CHECK(size <= std::numeric_limits<std::uint32_t>::max(), "the caller must limit the size of a frame");
  FrameHeader header;
  ByteCursor cursor{header.data()};
  FieldWriter<OwnFields, ByteCursor> fields(cursor);
  fields(magic, version, kind, static_cast<std::uint32_t>(size), checksum);
  fields(crc32c({header.data(), checksummed_header}));
  return header;
}

bool is_of_etcd(BytesView bytes) {
  constexpr std::array<BytesView, 5> requests{"GET /raft", "POST /raft", "GET /version", "GET /members",
                                              "GET /downgrade"};
  return std::ranges::any_of(requests, [bytes](BytesView request) { return bytes.starts_with(request); });
}

}  // namespace

FrameHeader frame_header(node::FrameKind kind, const Pieces& body) {
  std::uint32_t checksum = 0;
  for (const Piece& piece : body) checksum = crc32c(piece.bytes, checksum);
  return make_header(kind, size_of(body), checksum);
}

FrameHeader frame_header(node::FrameKind kind, BytesView head, const node::FilePart& part) {
  return make_header(kind, head.size() + part.length, crc32c_combine(crc32c(head), part.checksum, part.length));
}

Result<> FrameReader::read_header() {
  const BytesView bytes(header_.data(), header_.size());
  Decoder from(bytes);
  const std::uint16_t found_magic = from.u16();
  const std::uint8_t found_version = from.u8();
  const std::uint8_t kind = from.u8();
  body_size_ = from.u32();
  checksum_ = from.u32();
  if (is_tls()) return fail(Code::corrupt, "TLS, but TLS is off here; set tls_cert, tls_key and tls_ca");
  if (found_magic != magic && is_of_etcd(bytes)) return fail(Code::bad_request, "a request of etcd");
  if (found_magic != magic) return fail(Code::corrupt, "data that is not a zraft frame");
  if (from.u32() != crc32c(bytes.substr(0, checksummed_header))) {
    return fail(Code::corrupt, "a frame with an invalid header checksum");
  }
  if (found_version != version) {
    return fail(Code::unsupported, "frames of format version " + std::to_string(found_version) +
                                       "; this build supports version 1: run compatible builds");
  }
  if (kind < static_cast<std::uint8_t>(node::FrameKind::hello) ||
      kind > static_cast<std::uint8_t>(node::FrameKind::peers)) {
    return fail(Code::unsupported, "a frame of unknown kind " + std::to_string(kind));
  }
  if (body_size_ > body_max_) {
    return fail(Code::too_large, "a frame of " + std::to_string(body_size_) + " bytes; the limit is " +
                                     std::to_string(body_max_));
  }
  kind_ = static_cast<node::FrameKind>(kind);
  return {};
}

// A record of TLS 1.3 begins with its type, a handshake or an alert, and the version 3.
bool FrameReader::is_tls() const {
  return header_size_ > 1 && (header_[0] == 0x16 || header_[0] == 0x15) && header_[1] == 3;
}

Result<std::optional<Frame>> FrameReader::take(BytesView& input) {
  if (failed_) return std::unexpected(*failed_);
  if (header_size_ < frame_header_size) {
    const BytesView part = input.substr(0, frame_header_size - header_size_);
    std::ranges::copy(part, header_.begin() + static_cast<std::ptrdiff_t>(header_size_));
    header_size_ += part.size();
    input.remove_prefix(part.size());
    if (header_size_ < frame_header_size) return std::nullopt;
    if (auto read = read_header(); !read) {
      failed_ = read.error();
      return fail(read);
    }
    body_.reserve(std::min(body_size_, std::max(reserve_max, input.size())));
  }
  const BytesView part = input.substr(0, body_size_ - body_.size());
  if (body_.capacity() < body_.size() + part.size() && body_size_ / 4 <= body_.size()) {
    Bytes whole;  // further doubling could take twice the size of the body
    whole.reserve(body_size_);
    body_.swap(whole.append(body_));
  }
  body_.append(part);
  input.remove_prefix(part.size());
  if (body_.size() < body_size_) return std::nullopt;
  if (crc32c(body_) != checksum_) {
    failed_ = Error{Code::corrupt, "a frame with an invalid body checksum"};
    return std::unexpected(*failed_);
  }
  header_size_ = 0;
  return Frame{kind_, std::make_shared<const Bytes>(std::exchange(body_, {}))};
}

}  // namespace zraft::net
