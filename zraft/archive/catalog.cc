// SPDX-License-Identifier: Apache-2.0
//
// See catalog.h. An archiver may write and prune while these functions read.
#include "zraft/archive/catalog.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "zraft/archive/retention.h"

namespace zraft::archive {
namespace {

constexpr std::size_t objects_at_once_max = 32;
constexpr std::uint64_t bytes_at_once = std::uint64_t{32} << 20;
constexpr int reading_attempts = 3;

bool is_damage(const Error& error) { return error.code == Code::corrupt || error.code == Code::not_found; }

// Returns the error with the object's location in its text. Turns not_found into corrupt.
Error about(const ObjectStore& store, const std::string& path, const Error& why) {
  if (why.code == Code::not_found) return {Code::corrupt, store.place_of(path) + " is missing"};
  if (why.code == Code::corrupt) return {Code::corrupt, store.place_of(path) + " is damaged: " + why.text};
  return why.code == Code::unsupported ? Error{why.code, store.place_of(path) + ": " + why.text} : why;
}

Result<Volume> read_index(ObjectStore& store, const std::string& name) {
  const Result<Bytes> bytes = store.get(index_path(name), 0, object_bytes_max);
  Result<Volume> volume = bytes ? decode_volume(*bytes, name) : fail(bytes);
  if (!volume) return std::unexpected(about(store, index_path(name), volume.error()));
  return volume;
}

Result<> add_unindexed_objects(ObjectStore& store, Volume& volume, std::vector<Damage>& damage) {
  const auto listed = store.list(log_path(volume.name));
  if (!listed) return fail(listed);
  const std::uint32_t indexed = volume.objects;
  for (const ObjectStore::Listed& one : *listed) {
    volume.objects = std::max(volume.objects, number_of_log_object(one.name).value_or(0));
  }
  return read_objects(store, volume.name, indexed + 1, volume.objects,
                      [&](const std::string& path, Result<LogObject> object) {
                        if (!object)
                          damage.push_back({.path = path, .text = object.error().text, .hides_until = volume.ends});
                        if (!object) return true;
                        for (Piece& piece : object->pieces) volume.add(std::move(piece.span));
                        return true;
                      });
}

Date kept_from(const Catalog& catalog) {
  Date date;
  for (const Volume& volume : catalog.volumes) date = std::max(date, volume.kept_from);
  return date;
}

// Lists the volumes that have an index or log objects. An index is written before its log objects and removed after
// them, so log objects without an index mean that the index is lost.
Result<std::vector<std::string>> list_all_volumes(ObjectStore& store) {
  const auto folders = store.list(log_folder);
  auto names = folders ? list_volumes(store) : fail(folders);
  if (!names) return names;
  std::set<std::string> all(names->begin(), names->end());
  for (const ObjectStore::Listed& folder : *folders) {
    if (!folder.is_folder || !start_of_volume(folder.name) || all.contains(folder.name)) continue;
    const auto objects = store.list(log_path(folder.name));  // some servers list empty folders
    if (!objects) return fail(objects);
    if (!objects->empty()) all.insert(folder.name);
  }
  return std::vector(all.begin(), all.end());
}

Result<Catalog> read_kept_volumes(ObjectStore& store, const std::vector<std::string>& names) {
  Result<Catalog> catalog = read_volumes(store, names);
  if (!catalog) return catalog;
  const Date cutoff = kept_from(*catalog);
  for (const Volume& volume : catalog->volumes) {
    const Date start = start_of_volume(volume.previous).value_or(Date{});
    if (start <= cutoff || std::ranges::binary_search(names, volume.previous)) continue;
    const std::string path = index_path(volume.previous);
    catalog->damage.push_back({.path = path,
                               .text = about(store, path, {.code = Code::not_found}).text,
                               .hides_until = start + volume_time_max});
  }
  // If a volume's index object is lost, its entries are older than the start of the next volume, because the next
  // volume continued where the lost one ended. Lower `hides_until` to that start.
  for (Damage& damage : catalog->damage) {
    for (const Volume& next : catalog->volumes) {
      if (damage.path != index_path(next.previous)) continue;
      damage.hides_until = std::min(damage.hides_until, start_of_volume(next.name).value_or(damage.hides_until));
    }
  }
  const Retention retention(catalog->volumes, cutoff);
  std::erase_if(catalog->volumes, [&](const Volume& volume) { return !retention.keeps(volume); });
  for (Volume& volume : catalog->volumes) {
    std::erase_if(volume.fulls, [&](const Full& full) { return !retention.keeps(full); });
    std::erase_if(volume.spans, [&](const Span& span) { return !retention.keeps(span); });
  }
  return catalog;
}

// Replaces the spans of a volume with those of its intact objects.
Result<> verify_volume(ObjectStore& store, Volume& volume, std::vector<Damage>& damage,
                       const std::function<void()>& on_read) {
  std::map<raft::GroupId, raft::Index> first_kept;
  for (Span span : std::exchange(volume.spans, {})) {
    first_kept.try_emplace(span.id, span.after);
    span.after = span.last;
    volume.add(std::move(span));
  }
  return read_objects(store, volume.name, 1, volume.objects, [&](const std::string& path, Result<LogObject> object) {
    on_read();
    if (!object) damage.push_back({.path = path, .text = object.error().text});
    if (!object) return true;
    for (Piece& piece : object->pieces) {
      const auto records = parse_records(std::move(piece.records), piece.span.group_id, piece.span.after);
      if (!records || raft::count_entries(*records) != piece.span.last - piece.span.after) {
        const Error why{.code = Code::corrupt, .text = records ? "entries are missing" : records.error().text};
        damage.push_back({.path = path, .text = about(store, path, why).text});
      } else if (first_kept.contains(piece.span.id) && first_kept[piece.span.id] <= piece.span.after) {
        volume.add(std::move(piece.span));
      }
    }
    return true;
  });
}

Result<Catalog> verify_once(ObjectStore& store, Catalog catalog, const std::function<void()>& on_read) {
  std::map<std::string, bool> is_intact;
  for (Volume& volume : catalog.volumes) {
    if (Result<> read = verify_volume(store, volume, catalog.damage, on_read); !read) return fail(read);
    for (const Full& full : volume.fulls) {
      if (is_intact.contains(full.name)) continue;
      const Result<> verified = verify_full(store, full);
      if (!verified && !is_damage(verified.error())) return fail(verified);
      if (!verified) catalog.damage.push_back({.path = full_path(full.name), .text = verified.error().text});
      is_intact[full.name] = verified.has_value();
      on_read();
    }
    std::erase_if(volume.fulls, [&](const Full& full) { return !is_intact[full.name]; });
  }
  std::set<std::string> told;
  std::erase_if(catalog.damage, [&told](const Damage& one) { return !told.insert(one.text).second; });
  return catalog;
}

}  // namespace

std::vector<History> Catalog::histories() const {
  Volume all;
  for (const Volume& volume : volumes) {
    for (const Span& span : volume.spans) all.add(span);
    std::ranges::copy(volume.fulls, std::back_inserter(all.fulls));
  }
  std::map<raft::GroupId, History> by_id;
  for (Span& span : all.spans) by_id[span.id].chains.push_back({.span = std::move(span), .fulls = {}});
  std::ranges::sort(all.fulls, &Full::is_before);
  for (const Full& full : all.fulls) {
    if (!by_id.contains(full.id)) continue;
    std::vector<Chain>& chains = by_id[full.id].chains;
    auto chain = std::ranges::lower_bound(chains, full.index, {}, [](const Chain& one) { return one.span.last; });
    // If no archived range of entries includes the index of this backup, add a chain that has only the backup.
    if (chain == chains.end() || full.index < chain->span.after) {
      Span alone{.id = full.id,
                 .group_id = full.group_id,
                 .group = chains.back().span.group,
                 .backend = chains.back().span.backend};
      alone.after = alone.last = full.index;
      if (chain != chains.begin()) alone.until = std::prev(chain)->span.until;
      if (chain == chains.end()) alone.ended = chains.back().span.ended;
      chain = chains.insert(chain, {.span = std::move(alone), .fulls = {}});
    }
    if (chain->span.last == raft::Index{}) continue;
    if (chain->fulls.empty() || chain->fulls.back().is_before(full)) chain->fulls.push_back(full);
  }
  std::vector<History> result;
  result.reserve(by_id.size());
  for (auto& [id, history] : by_id) result.push_back(std::move(history));
  std::ranges::sort(result, {}, [](const History& one) {
    const Chain& chain = one.chains.back();
    const Date seen = chain.fulls.empty() ? chain.span.until : std::max(chain.span.until, chain.fulls.back().date);
    return std::tuple(chain.span.group, chain.span.has_ended() ? std::min(seen, chain.span.ended) : seen,
                      chain.span.id);
  });
  return result;
}

Result<std::vector<std::string>> list_volumes(ObjectStore& store) {
  const auto listed = store.list(index_folder);
  if (!listed) return fail(listed);
  std::vector<std::string> names;
  for (const ObjectStore::Listed& one : *listed) {
    if (!one.is_folder && start_of_volume(one.name)) names.push_back(one.name);
  }
  return names;
}

Result<Catalog> read_volumes(ObjectStore& store, const std::vector<std::string>& names) {
  std::vector<Result<Volume>> indexes(names.size());
  store.in_parallel(names.size(), [&](std::size_t at) { indexes[at] = read_index(store, names[at]); });
  Catalog catalog;
  for (std::size_t at = 0; at < names.size(); ++at) {
    if (!indexes[at] && !is_damage(indexes[at].error())) return fail(indexes[at]);
    if (!indexes[at]) {
      const Date ends = start_of_volume(names[at]).value_or(Date{}) + volume_time_max;
      catalog.damage.push_back({.path = index_path(names[at]), .text = indexes[at].error().text, .hides_until = ends});
      indexes[at] = Volume{.name = names[at], .ends = ends};
    }
    Volume& volume = catalog.volumes.emplace_back(std::move(*indexes[at]));
    const Result<> added = volume.is_closed ? Result<>() : add_unindexed_objects(store, volume, catalog.damage);
    if (!added) return fail(added);
  }
  return catalog;
}

Result<> visit_volumes(ObjectStore& store, const std::vector<std::string>& names,
                       const std::function<Result<>(const Volume&)>& visit) {
  for (auto first = names.begin(), end = first; first != names.end(); first = end) {
    std::ranges::advance(end, objects_at_once_max, names.end());
    const Result<Catalog> read = read_volumes(store, {first, end});
    if (!read) return fail(read);
    for (const Volume& volume : read->volumes) {
      if (Result<> visited = visit(volume); !visited) return visited;
    }
  }
  return {};
}

// Reads again if it finds damage, because an object that seems missing may have been pruned during the read.
Result<Catalog> read_catalog(ObjectStore& store) {
  std::vector<std::string> texts_before;
  for (int attempt = 1;; ++attempt) {
    const auto names = list_all_volumes(store);
    if (!names) return fail(names);
    if (names->empty()) return fail(Code::not_found, store.place_of("") + " has no archive of a continuous backup");
    Result<Catalog> catalog = read_kept_volumes(store, *names);
    if (!catalog || attempt == reading_attempts) return catalog;
    std::vector<std::string> texts;
    for (const Damage& one : catalog->damage) texts.push_back(one.text);
    if (std::exchange(texts_before, texts) == texts || texts.empty()) return catalog;
  }
}

Result<> read_objects(ObjectStore& store, const std::string& volume, std::uint32_t first, std::uint32_t last,
                      const TakeObject& take) {
  for (std::size_t count = 1; first <= last;) {
    std::vector<Result<Bytes>> read(std::min<std::size_t>(count, last - first + 1));
    store.in_parallel(read.size(), [&](std::size_t at) {
      read[at] = store.get(log_path(volume, first + static_cast<std::uint32_t>(at)), 0, object_bytes_max);
    });
    std::uint64_t largest = 1;
    for (Result<Bytes>& bytes : read) {
      const std::string path = log_path(volume, first++);
      largest = std::max<std::uint64_t>(largest, bytes ? bytes->size() : 0);
      Result<LogObject> object = bytes ? decode_log_object(*std::exchange(bytes, {}), path) : fail(bytes);
      if (!object) object.error() = about(store, path, object.error());
      if (!object && !is_damage(object.error())) return fail(object);
      if (!take(path, std::move(object))) return {};
    }
    count = std::clamp<std::size_t>(bytes_at_once / largest, 1, std::min(count * 2, objects_at_once_max));
  }
  return {};
}

Result<> check_full(ObjectStore& store, const Full& full, const Result<backup::BackupHeader>& header) {
  if (header && header->manifest.group == full.group_id && header->manifest.meta.last.index == full.index) return {};
  const Error why = header ? Error{.code = Code::corrupt, .text = "it is another backup"} : header.error();
  return std::unexpected(about(store, full_path(full.name), why));
}

Result<> verify_full(ObjectStore& store, const Full& full) {
  if (full.name.empty()) return {};
  const auto backup = backup::BackupReader::open(reader_of(store, full_path(full.name)));
  return check_full(store, full, backup.transform([](const auto& reader) { return reader.header(); }));
}

// An archiver may prune objects during the long verification. So a damaged or missing object is reported only if the
// archive still needs it afterwards.
Result<Catalog> verify(ObjectStore& store, Catalog catalog, const std::function<void()>& on_read) {
  Result<Catalog> verified = verify_once(store, std::move(catalog), on_read);
  if (!verified || verified->damage.empty()) return verified;
  const Result<Catalog> now = read_catalog(store);
  if (!now) return fail(now);
  std::set<std::string> pruned;
  for (const Volume& volume : verified->volumes) pruned.insert(volume.name);
  std::set<std::string> kept_fulls;
  for (const Volume& volume : now->volumes) {
    pruned.erase(volume.name);
    for (const Full& full : volume.fulls) kept_fulls.insert(full_path(full.name));
  }
  std::erase_if(verified->damage, [&](const Damage& one) {
    if (one.path.starts_with(full_folder)) return !kept_fulls.contains(one.path);
    return std::ranges::any_of(pruned, [&one](const std::string& volume) { return one.path.contains(volume); });
  });
  return verified;
}

}  // namespace zraft::archive
