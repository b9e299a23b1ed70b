// SPDX-License-Identifier: Apache-2.0
//
// See log_bound.h.
#include "sim/log_bound.h"

#include <algorithm>

#include "zraft/storage/directory.h"
#include "zraft/storage/segment.h"

namespace zraft::sim {
namespace {

constexpr Duration log_check_interval = Duration::milliseconds(100);
// The number of segments that any log may have beyond its size limit. This slack is needed because the next segment is
// created in advance, and because old segments are freed and removed with a delay.
constexpr std::uint64_t spare_segments = 6;
// A log may exceed its size limit by this multiple of the size of the entries that members still need. A host rewrites
// such entries only when that frees twice their size in old segments, and the rewritten entries take space too.
constexpr std::uint64_t segments_for_one_of_entries = 4;
constexpr std::uint64_t overdue_segments_max = 8;
// A log may stay over its limit for this long, because the tasks that remove its files take time.
constexpr Duration overdue_time_max = Duration::milliseconds(500);

}  // namespace

std::vector<std::string> LogBound::look(const World& world, const std::vector<std::unique_ptr<SimHost>>& hosts) {
  std::vector<std::string> broken;
  if (bytes_max_ == 0 || world.now() < next_) return broken;
  next_ = world.now() + log_check_interval;
  for (const auto& host : hosts) {
    if (!host->is_loaded() || host->has_died() || host->keeps_segments()) continue;
    for (std::size_t shard = 0; shard < host->host()->shards().size(); ++shard) {
      const std::string what = look(world.now(), *host, shard);
      if (!what.empty()) broken.push_back("bounded log: " + world.name_of(host->id()) + " " + what);
    }
  }
  return broken;
}

std::string LogBound::look(Instant now, SimHost& host, std::size_t shard) {
  const std::string root = directories::directory_of_shard(shard);
  const std::string folder = (root.empty() ? "" : root + "/") + storage::log_directory + "/";
  Overdue log{.since = now, .oldest = UINT64_MAX};
  for (const std::string& path : host.disk().paths()) {
    const auto number =
        path.starts_with(folder) ? storage::parse_segment_name(path.substr(folder.size())) : std::nullopt;
    log.oldest = std::min(log.oldest, number.value_or(UINT64_MAX));
    log.newest = std::max(log.newest, number.value_or(0));
  }
  const host::Shard& its = *host.host()->shards()[shard];
  const std::uint64_t allowed =
      spare_segments + ((bytes_max_ + (segments_for_one_of_entries * its.entry_bytes())) / segment_size_);
  // A damaged log is exempt: a member that has lost entries keeps the damaged files, which may be their only copy.
  const bool has_damage = std::ranges::any_of(its.members().all(), [](const auto& row) {
    return row.second.damage() != nullptr && row.second.damage()->code == Code::corrupt;
  });
  const std::pair key(host.process(), shard);
  if (log.newest < log.oldest || log.newest - log.oldest <= allowed || has_damage) {
    overdue_.erase(key);
    return {};
  }
  Overdue& first = overdue_[key];
  if (first.oldest != log.oldest) first = log;
  if (log.newest - first.newest <= overdue_segments_max || now - first.since <= overdue_time_max) return {};
  return "keeps the segments " + std::to_string(log.oldest) + " to " + std::to_string(log.newest) + " in " + folder +
         " for " + std::to_string(its.entry_bytes()) + " bytes of entries";
}

}  // namespace zraft::sim
