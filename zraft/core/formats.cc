// SPDX-License-Identifier: Apache-2.0
//
// See formats.h. zraft::Code and zraft::Error are spelled out, because raft.h has other types with these names.
#include "zraft/core/formats.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/raft/message_fields.h"

namespace zraft::core {
namespace {

constexpr BytesView message_magic = "ZM";
constexpr BytesView write_magic = "ZW";
constexpr std::size_t write_header_size = 44;
// The limit for decoded numbers, so that no arithmetic overflows.
constexpr std::uint64_t number_max = std::uint64_t{1} << 62;

struct Fields : raft::MessageFields {
  using MessageFields::list;
  static void list(Is<RepeatedFields> auto& self, auto& fields) {
    auto& hard = self.hard_state;
    fields(self.group, self.self, self.origin, hard.term, hard.vote, hard.is_incomplete, self.promise);
  }
  static void list(const Snapshot& self, auto& fields) {
    Bytes membership;
    if (self.meta.last.index != raft::Index{}) encode(self.meta.membership, membership);
    fields(self.meta.last, self.meta.membership_index, self.meta.time, membership, self.state);
  }
  static void list(Snapshot& self, auto& fields) {
    raft::SnapshotMeta& meta = self.meta;
    BytesView bytes;
    fields(meta.last, meta.membership_index, meta.time, bytes, self.state);
    if (meta.last.index == raft::Index{}) return fields.check(meta == raft::SnapshotMeta{});
    Result<raft::Membership> membership = raft::decode_membership(bytes);
    fields.check(membership && meta.membership_index <= meta.last.index && meta.last.index.value < number_max &&
                 static_cast<std::uint64_t>(meta.time.ns) < number_max);
    if (membership) meta.membership = std::move(*membership);
  }
};

std::unexpected<zraft::Error> corrupt(std::string text) { return fail(zraft::Code::corrupt, std::move(text)); }
std::unexpected<zraft::Error> too_new(const std::string& what, std::uint8_t found) {
  return fail(zraft::Code::unsupported, what + " has the format " + std::to_string(found) + ": run a later release");
}

bool is_known(std::uint8_t format) { return first_format <= format && format <= newest_format; }

std::uint8_t format_for(std::span<const raft::Record> entries) {
  return std::ranges::all_of(entries, [](const raft::Record& one) { return one.count() == 1; }) ? first_format
                                                                                                : batch_format;
}

// Appends the encoded records to `out`. Records that are adjacent in one buffer are copied in one piece.
void append_entries(std::span<const raft::Record> entries, Bytes& out) {
  std::size_t size = out.size();
  for (const raft::Record& record : entries) size += record.size();
  out.reserve(size);
  for (std::size_t at = 0; at < entries.size();) {
    const raft::Record& first = entries[at++];
    BytesView bytes = first.bytes();
    while (at < entries.size() && entries[at].owner() == first.owner() && extend(bytes, entries[at].bytes())) ++at;
    out.append(bytes);
  }
}

// Decodes records and appends them to `to`. They share one copy of `bytes`. Returns false if a record is invalid.
bool take_entries(BytesView bytes, raft::GroupId group, std::vector<raft::Record>& to) {
  if (bytes.empty()) return true;
  const Piece copy = piece_of(Bytes(bytes));
  for (BytesView rest = copy.bytes; !rest.empty(); rest.remove_prefix(to.back().size())) {
    raft::Record& record = to.emplace_back();
    if (!record.read(copy.owner, rest) || record.group() != group) return false;
    if (static_cast<std::uint64_t>(record.time().ns) >= number_max) return false;
    if (record.count() > 1 && !record.batch().head.empty()) return false;
  }
  return true;
}

struct Header {
  std::uint8_t format = 0;
  bool begins_anew = false;
  std::uint64_t life = 0, number = 0, stored = 0, length = 0;
  std::uint32_t checksum = 0;  // the checksum of the body that follows this header

  static void list(auto& self, auto& fields) {
    fields(self.format, self.begins_anew, self.life, self.number, self.stored, self.length, self.checksum);
  }
};

std::optional<Header> header_at(BytesView bytes) {
  Header header;
  std::uint32_t checksum = 0;
  const bool is_there =
      bytes.starts_with(write_magic) &&
      decode_fields<OwnFields>(bytes.substr(0, write_header_size).substr(write_magic.size()), header, checksum) &&
      crc32c(bytes.substr(0, write_header_size - sizeof checksum)) == checksum && header.number < number_max;
  return is_there ? std::optional(header) : std::nullopt;
}

// The writes and headers that were found in the stored files.
struct Survey {
  std::map<std::uint64_t, std::pair<Header, BytesView>> whole;  // the complete writes with their bodies, by number
  // The headers that were found by reading each file from its start, including those whose body is damaged.
  std::vector<Header> headers;
  // The headers that a search found behind damaged bytes. Such a match may be just a part of a command.
  std::vector<Header> strays;
};

Result<> add_file(BytesView file, Survey& survey) {
  while (const std::optional<Header> header = header_at(file)) {
    if (!is_known(header->format)) return too_new("a write", header->format);
    survey.headers.push_back(*header);
    file.remove_prefix(write_header_size);
    const BytesView body = file.substr(0, header->length);
    if (body.size() != header->length || crc32c(body) != header->checksum) break;
    const bool is_other = !survey.whole.empty() && survey.whole.begin()->second.first.life != header->life;
    if (is_other || survey.whole.try_emplace(header->number, *header, body).first->second.second != body) {
      return fail(zraft::Code::wrong_owner,
                  "the writes of two members are mixed: give each member its own storage, "
                  "and empty it before join()");
    }
    file.remove_prefix(body.size());
  }
  for (std::size_t at = 0; (at = file.find(write_magic, at)) != BytesView::npos; ++at) {
    if (const std::optional<Header> header = header_at(file.substr(at))) survey.strays.push_back(*header);
  }
  return {};
}

// True if the file holds only the remains of a member's very first write, torn by a crash. Losing that write is safe,
// because the member has promised nothing yet. A damaged later write must not pass for the first, so the header or the
// start of the body must still identify the write as the first.
bool is_first_write(BytesView file) {
  if (file.find_last_not_of('\0') + 1 < write_header_size) return true;
  Header header;
  Decoder start(file.substr(write_magic.size()));
  FieldReader<OwnFields>{start}(header);
  if (header.number == 1 && header.stored == 0) return true;
  RepeatedFields repeated;
  Decoder body(file.substr(write_header_size));
  FieldReader<Fields>{body}(repeated);
  const bool is_new = repeated.hard_state == first_hard_state(/*joins=*/repeated.origin == 0);
  return !header_at(file) && !body.failed() && is_new;
}

bool replay(const Header& header, BytesView body, Stored& to) {
  Decoder from(body);
  FieldReader<Fields> fields(from);
  const raft::GroupId group = to.repeated.group;
  to.repeated = {.life = header.life, .number = header.number};
  fields(to.repeated);
  if (header.begins_anew) fields(to.snapshot);
  std::vector<raft::Record> entries;
  if (from.failed() || (!header.begins_anew && to.repeated.group != group)) return false;
  if (!take_entries(from.rest(), to.repeated.group, entries)) return false;
  const raft::Position base = to.snapshot.meta.last;
  for (raft::Record& record : entries) {
    if (record.index() <= base.index || record.index() - base.index > count_entries(to.entries) + 1) return false;
    raft::erase_entries_from(to.entries, record.index());
    if (record.term() < (to.entries.empty() ? base.term : to.entries.back().term())) return false;
    if (record.type() == raft::EntryType::membership && !raft::decode_membership(record.payload())) return false;
    to.entries.push_back(std::move(record));
  }
  const raft::Term term = to.repeated.hard_state.term;
  return term.value < number_max && (to.entries.empty() ? base.term : to.entries.back().term()) <= term;
}

}  // namespace

// --- messages ---

Bytes encode(const Envelope& envelope) {
  const raft::Message& message = envelope.message;
  const auto* const append = std::get_if<raft::Append>(&message.body);
  const Bytes head = encode_listed<Fields>([&](auto fields) {
    fields(envelope.newest_readable, envelope.group, envelope.origin, envelope.address, message.from, message.to,
           message.term);
    if (std::holds_alternative<raft::OfferSnapshot>(message.body)) {
      fields(true, envelope.snapshot);
    } else {
      fields(false, static_cast<std::uint32_t>(append == nullptr ? 0 : append->entries.size()), message.body);
    }
  });
  Bytes bytes(message_magic);
  Encoder to(bytes);
  FieldWriter<Fields>{to}(append == nullptr ? first_format : format_for(append->entries), head);
  to.u32(crc32c(bytes));
  if (append != nullptr) append_entries(append->entries, bytes);
  return bytes;
}

Result<Envelope> decode_envelope(BytesView bytes) {
  const auto damaged = [] { return corrupt("the message is damaged: pass each Message::bytes whole and alone"); };
  Decoder outer(bytes);
  const bool has_magic = outer.raw(message_magic.size()) == message_magic;
  const std::uint8_t found = outer.u8();
  const BytesView head = outer.bytes();
  const std::uint32_t checksum = crc32c(bytes.substr(0, bytes.size() - outer.left()));
  if (!has_magic || outer.u32() != checksum || outer.failed()) return damaged();
  if (!is_known(found)) return too_new("the message", found);
  Envelope envelope;
  raft::Message& message = envelope.message;
  Decoder from(head);
  FieldReader<Fields> fields(from);
  fields(envelope.newest_readable, envelope.group, envelope.origin, envelope.address, message.from, message.to,
         message.term);
  std::uint32_t count = 0;
  if (from.boolean()) {
    fields(envelope.snapshot);
    fields.check(envelope.snapshot.meta.last.term <= message.term);
    message.body = raft::OfferSnapshot{envelope.snapshot.meta.last};
  } else {
    fields(count, message.body);
    fields.check(!std::holds_alternative<raft::OfferSnapshot>(message.body));
  }
  auto* const append = std::get_if<raft::Append>(&message.body);
  if (!from.ok() || count > outer.left() / raft::record_header_size) return damaged();
  if (append == nullptr) return outer.ok() ? Result<Envelope>(std::move(envelope)) : damaged();
  append->entries.reserve(count);
  if (!take_entries(outer.rest(), envelope.group, append->entries) || append->entries.size() != count) return damaged();
  return envelope;
}

// --- writes ---

Bytes encode_write(const RepeatedFields& repeated, const Snapshot* snapshot, std::span<const raft::Record> entries) {
  Bytes bytes(write_header_size, '\0');
  Encoder to(bytes);
  FieldWriter<Fields> fields(to);
  fields(repeated);
  if (snapshot != nullptr) fields(*snapshot);
  append_entries(entries, bytes);
  const BytesView body = BytesView(bytes).substr(write_header_size);
  ByteCursor cursor{bytes.data()};
  FieldWriter<OwnFields, ByteCursor> header(cursor);
  header.rest(write_magic);
  header(Header{format_for(entries), snapshot != nullptr, repeated.life, repeated.number, repeated.stored, body.size(),
                crc32c(body)});
  header(crc32c({bytes.data(), cursor.next}));
  return bytes;
}

// Replays the stored writes, from the newest complete write that has a snapshot up to the first missing write. Later
// writes are ignored, because the member has promised nothing that depends on them. Fails with `corrupt` if a header
// shows that the missing write had been reported as stored.
Result<Stored> decode_writes(const std::vector<Bytes>& files) {
  const std::string advice = ". Restore the missing bytes, or delete all writes of this member and call join()";
  Survey survey;
  for (const Bytes& file : files) {
    if (const Result<> added = add_file(file, survey); !added) return fail(added);
  }
  const auto start = std::ranges::find_if(survey.whole.rbegin(), survey.whole.rend(),
                                          [](const auto& write) { return write.second.first.begins_anew; });
  if (start == survey.whole.rend()) {
    const auto is_first = [](const Header& header) { return header.number == 1; };
    if (std::ranges::all_of(files, is_first_write) && std::ranges::all_of(survey.headers, is_first) &&
        std::ranges::all_of(survey.strays, is_first)) {
      return fail(zraft::Code::not_found, "nothing is stored: call create() for a new group, or else join()");
    }
    return corrupt("no write that begins anew is whole; earlier ones may be deleted only when it is durable" + advice +
                   ", or create() if no write of this new member was ever reported as stored");
  }
  Stored stored;
  std::uint64_t last = start->first - 1;
  for (auto at = std::prev(start.base()); at != survey.whole.end() && at->first == last + 1; ++at, ++last) {
    if (!replay(at->second.first, at->second.second, stored)) {
      return corrupt("the write " + std::to_string(at->first) + " is invalid" + advice);
    }
  }
  for (const Header& stray : survey.strays) {
    if (stray.life != stored.repeated.life) continue;
    if (stray.begins_anew && last < stray.number) {
      return corrupt("the write " + std::to_string(stray.number) +
                     " follows damaged bytes: begin a new file for each " + "write that begins anew" + advice);
    }
    survey.headers.push_back(stray);
  }
  for (const Header& header : survey.headers) {
    if (header.life != stored.repeated.life) continue;
    stored.repeated.number = std::max(stored.repeated.number, header.number);
    if (header.stored <= last) continue;
    return corrupt("the write " + std::to_string(last + 1) + " was reported as stored, but is missing or damaged" +
                   advice);
  }
  return stored;
}

}  // namespace zraft::core
