// SPDX-License-Identifier: Apache-2.0
//
// See destroyed.h. A file has a magic, the entries, and a CRC32C of everything before it.
#include "zraft/directories/destroyed.h"

#include <algorithm>

#include "zraft/base/checksum.h"
#include "zraft/base/fields.h"
#include "zraft/storage/directory.h"

namespace zraft::directories {
namespace {

constexpr const char* destroyed_folder = "zraft.destroyed";
constexpr std::uint32_t destroyed_magic = 0x3144525a;  // "ZRD1"
constexpr std::size_t destroyed_bytes_max = std::size_t{1} << 20;

std::size_t file_of_group(const std::string& group) { return crc32c(group) % Destroyed::file_count; }

std::string path_of_destroyed(std::size_t file) {
  return storage::join(destroyed_folder, "members-" + std::to_string(file));
}

Bytes sealed(const auto& entries) {
  Bytes out = encode_fields<OwnFields>(destroyed_magic, entries);
  Encoder(out).u32(crc32c(out));
  return out;
}

}  // namespace

Result<Destroyed> Destroyed::read(storage::Files& files, std::vector<std::string>& story) {
  Destroyed all;
  const Result<bool> is_there = files.exists(destroyed_folder);
  if (!is_there) return fail(is_there);
  for (std::size_t file = 0; *is_there && file < file_count; ++file) {
    const Result<Bytes> bytes = storage::read_file(files, path_of_destroyed(file), destroyed_bytes_max);
    if (!bytes && bytes.error().code == Code::not_found) continue;
    if (!bytes && bytes.error().code != Code::too_large) return fail(bytes);
    const BytesView content = bytes ? BytesView(*bytes) : BytesView();
    Decoder from(content);
    std::uint32_t found = 0;
    FieldReader<OwnFields>{from}(found, all.files_.at(file));
    if (sealed(all.files_.at(file)) == content) continue;
    all.files_.at(file).clear();
    story.push_back("the file `" + path_of_destroyed(file) +
                    "` is damaged, so this node may form or join a group again that was destroyed here");
  }
  return all;
}

std::optional<PeerKey> Destroyed::find(const std::string& group) const {
  const std::vector<Entry>& entries = files_.at(file_of_group(group));
  const auto found = std::ranges::find(entries, group, &Entry::group);
  return found == entries.end() ? std::nullopt : std::optional(PeerKey{found->group_id, found->self});
}

bool Destroyed::is_recent(const std::string& group) const {
  return std::ranges::any_of(files_.at(file_of_group(group)),
                             [&group](const Entry& entry) { return entry.is_recent && entry.group == group; });
}

Destroyed::Change Destroyed::set(const std::string& group, std::optional<PeerKey> member) {
  std::vector<Entry>& entries = files_.at(file_of_group(group));
  std::erase_if(entries, [&group](const Entry& entry) { return entry.group == group; });
  if (member) entries.push_back({group, member->first, member->second, /*is_recent=*/true});
  if (entries.size() > entries_in_file) entries.erase(entries.begin());
  return {.path = path_of_destroyed(file_of_group(group)), .bytes = sealed(entries)};
}

Result<> Destroyed::Change::write(storage::Files& files) const {
  if (Result<> made = files.make_directory(destroyed_folder); !made) return made;
  return storage::replace_file(files, path, bytes);
}

}  // namespace zraft::directories
