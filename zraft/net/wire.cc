// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes the handshake and the Raft messages. The format is in docs/wire_format.md. The type of a
// message is its position in raft::Body, from 1. Requests and replies are in wire_service.cc.
#include "zraft/net/wire.h"

#include <algorithm>
#include <functional>
#include <span>
#include <type_traits>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/raft/message_fields.h"

namespace zraft::net {
namespace {

constexpr std::size_t hello_name_max = 256;
constexpr std::size_t why_max = 1024;
constexpr std::size_t pieces_reserved_max = 16;  // records that were made together share a piece

struct PeerFields : raft::MessageFields {
  using MessageFields::list;
  static void list(Is<node::Room> auto& self, auto& fields) { fields(self.total, self.left); }
  static void list(Is<Beat> auto& self, auto& fields) {
    fields(self.run, self.number);
    fields.ending(self.room, [](const auto& room) { return room.has_value(); });
    if (!self.room) return;
    fields.endings(self.program_version, self.room->unaccounted, self.room->lost, self.leaders, self.room->claimed,
                   self.room->reserved);
  }
};

// Small records refer to the input. A large one is copied out of it, so that a store which keeps its value does not
// keep the whole frame. The errors of records are reported individually.
Result<> take_entries(Decoder& from, raft::GroupId group, const std::shared_ptr<const void>& owner,
                      std::vector<raft::Record>& to) {
  const std::size_t count = from.count(raft::record_header_size);
  to.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    raft::Record& record = to.emplace_back();
    if (Result<> read = record.read(owner, from.rest()); !read) return read;
    if (record.group() != group) return fail(Code::corrupt, "peer frame: a record belongs to another group");
    static_cast<void>(from.raw(record.size()));
    if (record.size() >= raft::record_large) record = record.alone();
  }
  return {};
}

void list_head(const PeerFrame& frame, auto& fields) {
  const raft::Message& message = frame.message;
  fields(frame.group, message.from, message.to, message.term, message.body);
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (append != nullptr) fields(static_cast<std::uint32_t>(append->entries.size()));
}

std::span<const raft::Record> entries_of(const PeerFrame& frame) {
  const auto* append = std::get_if<raft::Append>(&frame.message.body);
  return append == nullptr ? std::span<const raft::Record>() : append->entries;
}

BytesView bytes_to_send(const raft::Record& record, const PeerFrame& frame) {
  CHECK(record.group() == frame.group, "a record must belong to the group of its frame");
  return record.bytes();
}

// `owner`: of the bytes. Null: the records get a copy.
Result<PeerFrame> decode_peer_bytes(BytesView bytes, std::shared_ptr<const void> owner) {
  Decoder from(bytes);
  FieldReader<PeerFields> fields(from);
  PeerFrame frame;
  frame.received_bytes = bytes.size();
  raft::Message& message = frame.message;
  fields(frame.group, message.from, message.to, message.term);
  const std::uint8_t number = from.u8();
  if (from.failed()) return fail(Code::corrupt, "peer frame: shorter than its header");
  if (!fields.alternative(number, message.body)) {
    return fail(Code::corrupt, "peer frame: unknown message type " + std::to_string(number));
  }
  if (auto* append = std::get_if<raft::Append>(&message.body)) {
    if (owner == nullptr && !from.failed()) {
      auto copy = std::make_shared_for_overwrite<char[]>(from.left());
      from = Decoder({copy.get(), from.rest().copy(copy.get(), from.left())});
      owner = std::move(copy);
    }
    if (auto taken = take_entries(from, frame.group, owner, append->entries); !taken) return fail(taken);
  }
  if (!from.ok()) return fail(Code::corrupt, "peer frame: invalid length of the message");
  return frame;
}

// The name of a cluster in the 8 bytes that a hello has for it. No name contains the tilde.
std::string abbreviated(const std::string& cluster) {
  if (cluster.size() <= cluster_name_max) return cluster;
  constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._";
  std::string text = cluster.substr(0, 2) + "~";
  for (std::size_t rest = crc32c(cluster); text.size() < cluster_name_max; rest /= digits.size()) {
    text += digits[rest % digits.size()];
  }
  return text;
}

// Hosts before version 12 know the origin of a client by its name, and a hello is sent before their version is known.
const char* name_for(Origin origin) { return origin == Origin::node ? "etcd" : "http"; }

}  // namespace

Hello hello_of_client(std::string name, Origin origin, std::uint16_t version) {
  if (origin != Origin::outside) name = name_for(origin);
  return {.version = version, .name = std::move(name), .run = std::to_underlying(origin), .origin = origin};
}

Bytes encode(const Hello& hello) {
  Bytes out;
  Encoder to(out);
  to.u16(hello.version);
  to.u16(hello.version_oldest);
  to.u8(static_cast<std::uint8_t>(hello.role));
  Bytes cluster = abbreviated(hello.cluster);
  cluster.resize(cluster_name_max);
  to.raw(cluster);
  to.bytes(BytesView(hello.name).substr(0, hello_name_max));
  to.bytes(hello.address.size() > hello_name_max ? BytesView{} : BytesView(hello.address));
  to.u64(hello.run);
  to.bytes(hello.bulk_address.size() > hello_name_max ? BytesView{} : BytesView(hello.bulk_address));
  return out;
}

Result<Hello> decode_hello(BytesView bytes) {
  Decoder from(bytes);
  Hello hello;
  hello.version = from.u16();
  hello.version_oldest = from.u16();
  const std::uint8_t role = from.u8();
  hello.cluster = from.raw(cluster_name_max);
  hello.cluster.resize(hello.cluster.find_last_not_of('\0') + 1);
  hello.name = from.bytes();
  hello.address = from.bytes();
  hello.run = from.u64();
  hello.bulk_address = from.bytes();
  if (!from.ok()) return fail(Code::corrupt, "hello: invalid format");
  if (hello.version_oldest == 0 || hello.version < hello.version_oldest) {
    return fail(Code::corrupt, "hello: invalid range of versions");
  }
  if (role != static_cast<std::uint8_t>(Hello::Role::host) && role != static_cast<std::uint8_t>(Hello::Role::client)) {
    return fail(Code::corrupt, "hello: unknown role " + std::to_string(role));
  }
  if (hello.name.size() > hello_name_max) return fail(Code::corrupt, "hello: the name is longer than 256 bytes");
  if (hello.address.size() > hello_name_max || hello.bulk_address.size() > hello_name_max) {
    return fail(Code::corrupt, "hello: an address is longer than 256 bytes");
  }
  hello.role = static_cast<Hello::Role>(role);
  if (hello.role == Hello::Role::host) return hello;
  for (const Origin inside : {Origin::front_end, Origin::node}) {
    const bool is_told = hello.version >= versions::v12;
    if (is_told ? hello.run == std::to_underlying(inside) : hello.name == name_for(inside)) hello.origin = inside;
  }
  return hello;
}

Bytes encode(const TurnedAway& turned_away) {
  return encode_fields<PeerFields>(turned_away.group, turned_away.from, turned_away.to,
                                   BytesView(turned_away.why).substr(0, why_max));
}

Result<TurnedAway> decode_turned_away(BytesView bytes) {
  TurnedAway turned_away;
  if (!decode_fields<PeerFields>(bytes, turned_away.group, turned_away.from, turned_away.to, turned_away.why)) {
    return fail(Code::corrupt, "turned_away: invalid format");
  }
  if (turned_away.why.size() > why_max) return fail(Code::corrupt, "turned_away: the reason is longer than 1024 bytes");
  turned_away.was_continued = turned_away.why.starts_with(group_was_continued);
  return turned_away;
}

Bytes encode(const Beat& beat) { return encode_fields<PeerFields>(beat); }

Result<Beat> decode_beat(BytesView bytes) {
  Beat beat;
  if (!decode_fields<PeerFields>(bytes, beat)) return fail(Code::corrupt, "beat: invalid format");
  return beat;
}

Result<std::uint16_t> agree(const Hello& ours, const Hello& theirs) {
  if (!ours.cluster.empty() && !theirs.cluster.empty() && abbreviated(ours.cluster) != abbreviated(theirs.cluster)) {
    return fail(Code::wrong_owner, "it belongs to the cluster " + theirs.cluster + ", and this node to the cluster " +
                                       ours.cluster + "; correct the address, or the setting cluster of one node");
  }
  const std::uint16_t version = std::min(ours.version, theirs.version);
  if (versions::is_unreleased(version)) {
    return fail(Code::unsupported, "the other side is a build between two releases, with the wire version " +
                                       std::to_string(version) + "; run a released build there");
  }
  if (version >= ours.version_oldest && version >= theirs.version_oldest) return version;
  const auto range = [](const Hello& hello) {
    return std::to_string(hello.version_oldest) + " to " + std::to_string(hello.version);
  };
  return fail(Code::unsupported, "no common wire version: this side supports " + range(ours) + ", the other side " +
                                     range(theirs) + "; run compatible builds");
}

Result<> check_identity(const Hello& theirs, const node::Principal* principal) {
  if (principal == nullptr || theirs.role != Hello::Role::host) return {};
  if (principal->may_be_host && principal->has(theirs.name)) return {};
  const bool is_for_host = principal->may_be_host && !principal->names.empty();
  return fail(Code::wrong_owner, "its name is " + theirs.name + ", but its certificate is " +
                                     (is_for_host ? "for " + text_of(*principal) : "only for clients") +
                                     "; use a certificate for the node " + theirs.name);
}

Pieces encode(const PeerFrame& frame) {
  const std::span<const raft::Record> entries = entries_of(frame);
  Pieces pieces;
  pieces.reserve(1 + std::min(entries.size(), pieces_reserved_max));
  pieces.push_back(piece_of(encode_listed<PeerFields>([&](auto fields) { list_head(frame, fields); })));
  for (const raft::Record& record : entries) append_to(pieces, record.owner(), bytes_to_send(record, frame));
  return pieces;
}

Result<PeerFrame> decode_peer_frame(const SharedBytes& bytes) { return decode_peer_bytes(*bytes, bytes); }

std::size_t encoded_size(const PeerFrame& frame) {
  ByteCounter counter;
  FieldWriter<PeerFields, ByteCounter> fields(counter);
  list_head(frame, fields);
  for (const raft::Record& record : entries_of(frame)) counter.size += record.size();
  return counter.size;
}

void append_message(Bytes& body, const PeerFrame& frame, std::size_t size) {
  const std::size_t before = body.size();
  const std::size_t after = before + sizeof(std::uint32_t) + size;
  body.resize_and_overwrite(after, [&](char* memory, std::size_t /*room*/) {
    ByteCursor cursor{memory + before};
    FieldWriter<PeerFields, ByteCursor> fields(cursor);
    fields(static_cast<std::uint32_t>(size));
    list_head(frame, fields);
    for (const raft::Record& record : entries_of(frame)) cursor.raw(bytes_to_send(record, frame));
    return after;
  });
}

BytesView take_message(BytesView& body) {
  Decoder from(body);
  const BytesView message = from.bytes();
  body = from.rest();
  return message;
}

Result<PeerFrame> decode_message(BytesView bytes) { return decode_peer_bytes(bytes, nullptr); }

}  // namespace zraft::net
