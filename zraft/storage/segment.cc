// SPDX-License-Identifier: Apache-2.0
//
// Creates segment files and parses their names.
#include "zraft/storage/segment.h"

#include <charconv>
#include <utility>

#include "zraft/storage/directory.h"
#include "zraft/storage/wal_format.h"

namespace zraft::storage {
namespace {

constexpr std::string_view segment_prefix = "wal-";
constexpr std::string_view spare_prefix = "spare-";
constexpr const char* temporary_name = "segment.tmp";

std::optional<std::uint64_t> parse(std::string_view prefix, std::string_view name) {
  if (!name.starts_with(prefix)) return std::nullopt;
  name.remove_prefix(prefix.size());
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number, 16);
  if (error != std::errc{} || name != hex(number) || number == 0) return std::nullopt;
  return number;
}

Result<> remove_if_there(Files& files, const std::string& path) {
  auto there = files.exists(path);
  if (!there) return fail(there);
  return *there ? files.remove(path) : Result<>{};
}

// A spare can have another size, if the setting has changed since. Its header would then contain a wrong size, and the
// next start would refuse it.
Result<bool> has_size(Files& files, const std::string& path, std::uint64_t size) {
  auto file = files.open(path, OpenMode::read);
  if (!file) return fail(file);
  auto found = (*file)->size();
  if (!found) return fail(found);
  return *found == size;
}

Result<Segment> fill(Files& files, const std::string& path, const SegmentHeader& header, bool is_new) {
  auto file = files.open(path, is_new ? OpenMode::create : OpenMode::read_write);
  if (!file) return fail(file);
  if (is_new) {
    if (auto allocated = (*file)->preallocate(header.size); !allocated) return fail(allocated);
  }
  if (auto written = (*file)->write_now(0, encode_segment_header(header)); !written) return fail(written);
  if (auto synced = (*file)->sync(); !synced) return fail(synced);
  return Segment{header.segment, header.size, std::move(*file)};
}

}  // namespace

std::string segment_name(std::uint64_t number) { return std::string(segment_prefix) + hex(number); }
std::string spare_name(std::uint64_t number) { return std::string(spare_prefix) + hex(number); }
std::optional<std::uint64_t> parse_segment_name(std::string_view name) { return parse(segment_prefix, name); }
std::optional<std::uint64_t> parse_spare_name(std::string_view name) { return parse(spare_prefix, name); }

Result<Segment> make_segment(Files& files, const std::string& directory, std::uint64_t directory_id,
                             std::uint64_t number, std::uint64_t size, const std::optional<std::string>& spare) {
  const std::string temporary = join(directory, temporary_name);
  if (auto removed = remove_if_there(files, temporary); !removed) return fail(removed);
  // A spare is renamed only once. If a power failure kept only the second of two renames, the file would be a segment
  // and still a spare, and be overwritten while it is in use.
  std::string path = spare ? join(directory, *spare) : temporary;
  if (spare && !has_size(files, path, size).value_or(false)) {
    if (auto removed = files.remove(std::exchange(path, temporary)); !removed) return fail(removed);
  }
  auto segment = fill(files, path, {.directory = directory_id, .segment = number, .size = size}, path == temporary);
  if (!segment) {
    // Removes the incomplete file, so that it does not fill the disk. Otherwise the next attempt or start finds it.
    (void)remove_if_there(files, path);
    return segment;
  }
  if (auto named = files.rename(path, join(directory, segment_name(number))); !named) return fail(named);
  if (auto synced = files.sync_directory(directory); !synced) return fail(synced);
  return segment;
}

}  // namespace zraft::storage
