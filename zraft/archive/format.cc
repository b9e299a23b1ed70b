// SPDX-License-Identifier: Apache-2.0
//
// See format.h.
#include "zraft/archive/format.h"

#include <zstd.h>

#include <algorithm>
#include <charconv>
#include <format>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/fields.h"

namespace zraft::archive {
namespace {

constexpr BytesView index_magic = "zraftari";
constexpr BytesView log_magic = "zraftarl";
constexpr std::uint32_t format_version = 1;
constexpr int compression_level = 1;
constexpr std::size_t volume_name_size = stamp_size + 9;
constexpr std::size_t number_digits = 6;
constexpr std::size_t index_digits = 19;
constexpr std::size_t id_digits = 20;

Bytes pack(BytesView magic, BytesView body) {
  CHECK(body.size() <= object_bytes_max, "the writer cuts its objects");
  Bytes out(magic);
  Encoder(out).u32(format_version);
  Encoder(out).u32(static_cast<std::uint32_t>(body.size()));
  const std::size_t head_size = out.size();
  out.resize_and_overwrite(head_size + ZSTD_compressBound(body.size()) + 4, [&](char* memory, std::size_t room) {
    const std::size_t size =
        ZSTD_compress(memory + head_size, room - head_size, body.data(), body.size(), compression_level);
    CHECK(ZSTD_isError(size) == 0, "zstd had enough space");
    return head_size + size;
  });
  Encoder(out).u32(crc32c(out));
  return out;
}

template <class Object>
Result<Object> unpack(BytesView magic, BytesView bytes, const std::string& name) {
  const BytesView covered = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(std::uint32_t)));
  Decoder from(covered);
  const bool has_magic = from.raw(magic.size()) == magic;
  const std::uint32_t version = from.u32();
  const std::size_t size = from.u32();
  if (!has_magic || from.failed() || Decoder(bytes.substr(covered.size())).u32() != crc32c(covered)) {
    return fail(Code::corrupt, "it is cut or altered: its checksum is wrong");
  }
  if (version != format_version) {
    return fail(Code::unsupported, std::format("it has the format version {}; run a newer zraft", version));
  }
  const BytesView frame = from.rest();
  Bytes body(std::min(size, object_bytes_max), '\0');
  Object object;
  if (ZSTD_decompress(body.data(), body.size(), frame.data(), frame.size()) != size ||
      !decode_fields<OwnFields>(body, object)) {
    return fail(Code::corrupt, "its content is invalid");
  }
  if (object.name != name) return fail(Code::corrupt, "it is a copy of another object");
  return object;
}

std::optional<std::uint64_t> number_in_name(std::string_view digits) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), number);
  return error == std::errc() && end == digits.end() ? std::optional(number) : std::nullopt;
}

// Requires: the spans are of one group, and touch or overlap.
Span joined(Span a, Span b) {
  if (std::tie(b.last, b.until, b.ended) < std::tie(a.last, a.until, a.ended)) std::swap(a, b);
  b.after = std::min(a.after, b.after);
  b.unbroken_after = std::min(a.unbroken_after, b.unbroken_after);
  // `a.until` claims that no entry after `a.last` was committed before that date. If `b` has such entries with an
  // earlier date, then `a` describes another log, and its `until` is ignored.
  const bool agrees = a.last == b.last || b.last_write == Date{} || a.until <= b.last_write + clock_error_max;
  if (agrees) b.until = std::max(a.until, b.until);
  b.last_write = std::max(a.last_write, b.last_write);
  return b;
}

}  // namespace

void Volume::add(Span span) {
  auto at = std::ranges::lower_bound(spans, std::pair(span.id, span.after), {},
                                     [](const Span& one) { return std::pair(one.id, one.last); });
  if (at == spans.end() || at->id != span.id || span.last < at->after) {
    spans.insert(at, std::move(span));
    return;
  }
  *at = joined(std::move(*at), std::move(span));
  while (at + 1 != spans.end() && at[1].id == at->id && at[1].after <= at->last) {
    *at = joined(std::move(*at), std::move(at[1]));
    at = spans.erase(at + 1) - 1;
  }
}

Volume Volume::ends_of_groups() const {
  std::map<raft::GroupId, Span> newest;
  for (const Span& span : spans) newest[span.id] = span;
  std::map<raft::GroupId, Full> bases;
  for (const Full& full : fulls) {
    const auto span = newest.find(full.id);
    if (span == newest.end() || span->second.has_ended() || full.index < span->second.unbroken_after) continue;
    Full& base = bases.try_emplace(full.id, full).first->second;
    if (base.is_before(full)) base = full;
  }
  Volume result;
  for (auto& [id, span] : newest) {
    span.after = span.last;
    if (!span.has_ended()) result.spans.push_back(std::move(span));
  }
  for (auto& [id, full] : bases) result.fulls.push_back(std::move(full));
  return result;
}

Bytes encode(const Volume& volume) { return pack(index_magic, encode_fields<OwnFields>(volume)); }

Result<Volume> decode_volume(BytesView bytes, const std::string& name) {
  Result<Volume> volume = unpack<Volume>(index_magic, bytes, name);
  if (!volume) return volume;
  const auto is_misplaced = [](const Span& a, const Span& b) {
    return std::pair(b.id, b.after) <= std::pair(a.id, a.last);
  };
  const bool is_valid =
      std::ranges::adjacent_find(volume->spans, is_misplaced) == volume->spans.end() && volume->objects < 1'000'000;
  return is_valid ? std::move(volume) : fail(Code::corrupt, "its content is invalid");
}

Bytes encode(const LogObject& object) { return pack(log_magic, encode_fields<OwnFields>(object)); }

Result<LogObject> decode_log_object(BytesView bytes, const std::string& name) {
  return unpack<LogObject>(log_magic, bytes, name);
}

Result<std::vector<raft::Record>> parse_records(Bytes records, raft::GroupId id, raft::Index after) {
  const auto owner = std::make_shared<const Bytes>(std::move(records));
  std::vector<raft::Record> parsed;
  for (BytesView rest = *owner; !rest.empty();) {
    Result<raft::Record> record = raft::Record::parse(owner, rest);
    if (!record) return fail(record);
    if (record->group() != id || record->index() != next(after)) {
      return fail(Code::corrupt, std::format("the entry {} is not in its place", after.value + 1));
    }
    after = record->last().index;
    rest.remove_prefix(record->size());
    parsed.push_back(std::move(*record));
  }
  return parsed;
}

// --- names ---

std::string new_volume_name(Date now, std::uint32_t random) { return std::format("{}-{:08x}", stamp_of(now), random); }

std::optional<Date> start_of_volume(const std::string& name) {
  return name.size() == volume_name_size ? parse_stamp(name.substr(0, stamp_size)) : std::nullopt;
}

std::string index_path(const std::string& volume) { return std::format("{}/{}", index_folder, volume); }

std::string log_path(const std::string& volume) { return std::format("{}/{}", log_folder, volume); }

std::string log_path(const std::string& volume, std::uint32_t number) {
  return std::format("{}/{:0{}}", log_path(volume), number, number_digits);
}

std::optional<std::uint32_t> number_of_log_object(const std::string& name) {
  const auto number = name.size() == number_digits ? number_in_name(name) : std::nullopt;
  return number.transform([](std::uint64_t any) { return static_cast<std::uint32_t>(any); });
}

std::string full_path(const std::string& name) { return std::format("{}/{}", full_folder, name); }

std::string new_full_name(const Full& full, std::uint32_t random, std::string group) {
  const auto is_special = [](char c) {
    return c != '-' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z');
  };
  std::ranges::replace_if(group, is_special, '_');
  return std::format("{}-{:0{}}-{:0{}}-{:08x}-{}.bak", stamp_of(full.date), full.id.value, id_digits, full.index.value,
                     index_digits, random, group);
}

std::optional<Full> parse_full_name(const std::string& name) {
  constexpr std::size_t id_at = stamp_size + 1;
  constexpr std::size_t index_at = id_at + id_digits + 1;
  if (name.size() < index_at + index_digits || !name.ends_with(".bak")) return std::nullopt;
  const auto date = parse_stamp(name.substr(0, stamp_size));
  const auto id = number_in_name(name.substr(id_at, id_digits));
  const auto index = number_in_name(name.substr(index_at, index_digits));
  if (!date || !id || !index) return std::nullopt;
  return Full{.id = {*id}, .index = {*index}, .date = *date, .name = name};
}

}  // namespace zraft::archive
