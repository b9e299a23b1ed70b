// SPDX-License-Identifier: Apache-2.0
//
// See disk.h. This file implements the effects of writes, syncs, crashes and power failures on a disk. sim/files.cc
// implements the calls of the seam.
#include "sim/disk.h"

#include <algorithm>
#include <utility>

#include "sim/distributions.h"
#include "sim/mirror.h"
#include "zraft/base/check.h"

namespace zraft::sim {

namespace {

std::string parent_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string::npos ? "" : path.substr(0, slash);
}

const Disk::InodePtr& root() {
  static const Disk::InodePtr inode = [] {
    auto made = std::make_shared<Disk::Inode>();
    made->is_directory = true;
    return made;
  }();
  return inode;
}

bool is_below(const std::string& path, const std::string& directory) {
  return path.size() > directory.size() && path[directory.size()] == '/' && path.starts_with(directory);
}

// Updates `path` after its directory `from` was renamed to `to`.
void move_below(std::string& path, const std::string& from, const std::string& to) {
  if (is_below(path, from)) path = to + path.substr(from.size());
}

}  // namespace

Result<> Disk::begin_call(Process process, std::uint64_t fail_ppm, const std::string& what) {
  if (fuse_ > 0 && world_.is_alive(process) && --fuse_ == 0) std::exchange(burn_, {})();
  if (!world_.is_alive(process)) return fail(Code::io, what + ": the process has ended");
  if (random_.chance(fail_ppm)) {
    ++counts_.failures;
    return fail(Code::io, what + ": input/output error");
  }
  return {};
}

Result<> Disk::begin_value_read(Process process, const std::string& what) {
  CHECK(!settings().checks_value_reads || world_.is_on_worker(), "I67: a loop reads values from the disk");
  ++counts_.value_reads;
  if (failing_value_reads_ == 0) return begin_call(process, settings().fail_read_ppm, what);
  --failing_value_reads_;
  return begin_call(process, 1'000'000, what);
}

Result<> Disk::begin_open(Process process, std::uint64_t fail_ppm, const std::string& what) {
  if (Result<> begun = begin_call(process, fail_ppm, what); !begun) return begun;
  if (!is_out_of_descriptors_) return {};
  ++counts_.refused_opens;
  return fail(Code::busy, what + ": too many open files");
}

void Disk::wipe() {
  if (mirror_ != nullptr) mirror_->forget("");
  names_.clear();
  durable_names_.clear();
  foreign_.clear();
  changes_.clear();
  locks_.clear();
}

void Disk::exchange(Volume& other) {
  names_.swap(other.names);
  durable_names_.swap(other.durable_names);
  foreign_.swap(other.foreign);
  changes_.swap(other.changes);
  locks_.clear();
}

Disk::Volume Disk::image() const {
  Volume copy;
  for (const auto& [path, inode] : names_) copy.names[path] = std::make_shared<Inode>(*inode);
  copy.durable_names = copy.names;
  for (const auto& [path, inode] : foreign_) copy.foreign[path] = copy.names.at(path);
  return copy;
}

void Disk::set_fuse(std::uint64_t calls, Task burn) {
  fuse_ = calls;
  burn_ = std::move(burn);
}

void Disk::write(Inode& inode, std::uint64_t offset, BytesView bytes) {
  if (bytes.empty()) return;
  counts_.all_bytes += bytes.size();
  for (std::uint64_t sector = offset / sector_size; sector * sector_size < offset + bytes.size(); ++sector) {
    touch(inode, sector);
  }
  if (inode.seen.size() < offset) inode.seen.resize(offset);
  inode.seen.replace(offset, bytes.size(), bytes);  // also extends it
}

// To be called before a sector changes.
void Disk::touch(Inode& inode, std::uint64_t sector) {
  if (inode.dirty.empty() || inode.dirty.back() < sector) return inode.dirty.push_back(sector);
  const auto found = std::ranges::lower_bound(inode.dirty, sector);
  if (*found != sector) {
    inode.dirty.insert(found, sector);
  } else {
    inode.overwritten[sector].push_back(inode.seen.substr(sector * sector_size, sector_size));
  }
}

void Disk::Inode::clean_from(std::uint64_t sector) {
  dirty.erase(std::ranges::lower_bound(dirty, sector), dirty.end());
  overwritten.erase(overwritten.lower_bound(sector), overwritten.end());
}

void Disk::write_async(InodePtr inode, Process process, std::uint64_t offset, Bytes bytes, bool is_durable,
                       MoveOnlyFunction<void(Result<>)> done) {
  ++counts_.writes;
  counts_.bytes += bytes.size();
  const Duration mean = settings_.latency_mean * settings_.slowness;
  Duration latency = draw_exponential(random_, is_durable ? mean : mean / 20);
  if (random_.chance(settings_.stall_ppm)) {
    ++counts_.stalls;
    latency = latency + draw_between(random_, {}, settings_.stall_max);
  }
  busy_until_ = std::max(busy_until_, world_.now() + latency);
  const std::uint64_t id = ++last_write_;
  const std::uint64_t detail = (offset << 24) ^ bytes.size();
  const bool is_busy = std::any_of(under_way_.begin(), under_way_.end(),
                                   [&](const auto& one) { return one.second.inode == inode; });
  CHECK(!is_busy, "two writes at once on a file");
  under_way_.emplace(id, UnderWay{std::move(inode), offset, std::move(bytes)});
  Task end = [this, process, id, is_durable, done = std::move(done)]() mutable {
    const Result<> begun = begin_call(process, settings_.fail_write_ppm, "write");
    if (!world_.is_alive(process)) return;  // the fuse ended the process; on_end handles the writes in progress
    if (begun) {
      done(finish(id, is_durable));
      return;
    }
    UnderWay failed = std::move(under_way_.at(id));
    under_way_.erase(id);
    failed.bytes.resize(draw_index(random_, failed.bytes.size() / sector_size + 1) * sector_size);
    write(*failed.inode, failed.offset, failed.bytes);
    done(begun);
  };
  world_.after(latency, process, EventKind::disk, detail, [this, process, end = std::move(end)]() mutable {
    gate_.pass(process, EventKind::disk, std::move(end));
  });
}

Result<> Disk::finish(std::uint64_t id, bool is_durable) {
  const UnderWay finished = std::move(under_way_.at(id));
  under_way_.erase(id);
  if (!has_room(*finished.inode, finished.offset + finished.bytes.size())) {
    return fail(Code::no_space, "write: no space left on device");
  }
  write(*finished.inode, finished.offset, finished.bytes);
  if (!is_durable || random_.chance(settings_.lie_ppm)) return {};
  if (random_.chance(settings_.fail_sync_ppm)) {
    ++counts_.failures;
    flush_badly(*finished.inode);
    return fail(Code::io, "sync: input/output error");
  }
  flush(*finished.inode);
  return {};
}

void Disk::keep_sectors(Inode& inode, std::uint64_t first, std::uint64_t count) {
  const std::uint64_t offset = first * sector_size;
  if (inode.seen.size() <= offset) return;
  const BytesView kept = BytesView(inode.seen).substr(offset, count * sector_size);
  if (inode.durable.size() < offset) inode.durable.resize(offset);
  inode.durable.replace(offset, kept.size(), kept);  // also extends it
  if (inode.was_durable.size() < first + count) inode.was_durable.resize(first + count);
  std::fill_n(inode.was_durable.begin() + static_cast<std::ptrdiff_t>(first), count, true);
}

void Disk::flush(Inode& inode) {
  const std::vector<std::uint64_t>& dirty = inode.dirty;
  for (std::size_t at = 0, count = 1; at < dirty.size(); at += std::exchange(count, 1)) {
    while (at + count < dirty.size() && dirty[at + count] == dirty[at] + count) ++count;
    keep_sectors(inode, dirty[at], count);
  }
  inode.clean_from(0);
  inode.durable.resize(inode.seen.size());
}

void Disk::sync(Inode& inode) {
  flush(inode);
  if (std::exchange(inode.is_stale, false)) inode.seen = inode.durable;
}

void Disk::flush_badly(Inode& inode) {
  for (const std::uint64_t sector : inode.dirty) {
    if (random_.chance(settings_.keep_ppm)) keep_sectors(inode, sector, 1);
  }
  inode.clean_from(0);
  inode.durable.resize(inode.seen.size());
  inode.is_stale = true;
}

void Disk::truncate(Inode& inode, std::uint64_t size) {
  if (size < inode.seen.size() && size % sector_size != 0) touch(inode, size / sector_size);
  inode.seen.resize(size);
  inode.clean_from((size + sector_size - 1) / sector_size);
  inode.is_stale = true;
}

void Disk::preallocate(Inode& inode, std::uint64_t size) {
  if (size <= inode.seen.size()) return;
  if (inode.durable.size() > inode.seen.size()) inode.durable.resize(inode.seen.size());
  inode.seen.resize(size);
  inode.durable.resize(size);
}

Disk::InodePtr Disk::find(const std::string& path) const {
  if (path.empty()) return root();
  const auto found = names_.find(path);
  return found == names_.end() ? nullptr : found->second;
}

std::vector<std::string> Disk::names_in(const std::string& directory) const {
  std::vector<std::string> names;
  for (const auto& [path, inode] : names_) {
    if (parent_of(path) == directory) names.push_back(path.substr(directory.empty() ? 0 : directory.size() + 1));
  }
  return names;
}

std::vector<std::string> Disk::paths() const {
  std::vector<std::string> all;
  for (const auto& [path, inode] : names_) all.push_back(path);
  return all;
}

// Syncs nothing, because that would make other names durable too.
void Disk::add_foreign(const std::string& path) {
  for (std::size_t end = 0; end < path.size();) {
    end = std::min(path.find('/', end + 1), path.size());
    const std::string name = path.substr(0, end);
    if (names_.contains(name)) continue;
    const auto inode = std::make_shared<Inode>();
    inode->is_directory = end < path.size();
    names_[name] = durable_names_[name] = inode;
    if (!inode->is_directory) foreign_.emplace(name, inode);
  }
}

bool Disk::holds_foreign(const std::string& path) const {
  return std::ranges::any_of(foreign_, [&](const auto& one) { return one.first == path || is_below(one.first, path); });
}

std::string Disk::harmed_foreign() const {
  for (const auto& [path, inode] : foreign_) {
    if (find(path) != inode || !inode->seen.empty()) return path;
  }
  return {};
}

void Disk::perform(const NameChange& change, Names& names) {
  if (!change.inode) {
    names.erase(change.path);
    return;
  }
  if (change.from && change.inode->is_directory) {
    std::vector<std::pair<std::string, InodePtr>> moved;
    const std::string prefix = *change.from + "/";
    for (auto at = names.lower_bound(prefix); at != names.end() && at->first.starts_with(prefix);) {
      moved.emplace_back(change.path + at->first.substr(change.from->size()), at->second);
      at = names.erase(at);
    }
    for (auto& [path, inode] : moved) names[path] = std::move(inode);
  }
  if (change.from) {
    const auto found = names.find(*change.from);
    if (found != names.end() && found->second == change.inode) names.erase(found);
  }
  names[change.path] = change.inode;
}

void Disk::link(const std::string& path, InodePtr inode) {
  changes_.push_back({path, std::move(inode), std::nullopt});
  perform(changes_.back(), names_);
}

void Disk::unlink(const std::string& path) {
  changes_.push_back({path, nullptr, std::nullopt});
  perform(changes_.back(), names_);
}

void Disk::rename(const std::string& from, const std::string& to) {
  if (from == to) return;
  InodePtr inode = find(from);
  inode->was_durable.clear();
  changes_.push_back({to, std::move(inode), from});
  perform(changes_.back(), names_);
}

// Makes the changes for which `is_kept` is true durable, and returns the others. A name moves with its directory. If
// the rename of a directory becomes durable and an earlier change inside it does not, or the other way round, the paths
// of the affected changes are adjusted.
template <class IsKept>
std::vector<Disk::NameChange> Disk::perform_durably(std::vector<NameChange> changes, IsKept is_kept) {
  std::vector<NameChange> left;
  for (NameChange& change : changes) {
    const bool is_directory = change.inode && change.inode->is_directory;
    if (!is_kept(change)) {
      left.push_back(std::move(change));
      continue;
    }
    for (auto earlier = left.rbegin(); earlier != left.rend(); ++earlier) {
      if (!earlier->from || !earlier->inode->is_directory) continue;
      move_below(change.path, earlier->path, *earlier->from);
      if (change.from) move_below(*change.from, earlier->path, *earlier->from);
    }
    perform(change, durable_names_);
    if (!change.inode) forget_below(change.path, left);
    if (!change.from || !is_directory) continue;
    for (NameChange& earlier : left) {
      move_below(earlier.path, *change.from, change.path);
      if (earlier.from) move_below(*earlier.from, *change.from, change.path);
    }
  }
  return left;
}

// Forgets everything in a directory that was removed durably. A file that was moved into it from elsewhere keeps its
// pending change, because its old name must still be removed.
void Disk::forget_below(const std::string& directory, std::vector<NameChange>& changes) {
  for (auto at = durable_names_.lower_bound(directory + "/");
       at != durable_names_.end() && is_below(at->first, directory);) {
    at = durable_names_.erase(at);
  }
  std::erase_if(changes, [&](const NameChange& change) {
    return is_below(change.path, directory) && (!change.from || is_below(*change.from, directory));
  });
}

void Disk::sync_names(const std::string& directory) {
  changes_ = perform_durably(std::exchange(changes_, {}), [&](const NameChange& change) {
    return parent_of(change.path) == directory || (change.from && parent_of(*change.from) == directory);
  });
}

bool Disk::take_lock(const std::string& path, Process process) {
  const auto [held, is_new] = locks_.try_emplace(path, process);
  return is_new || held->second == process;
}

void Disk::on_end(Ending ending) {
  if (mirror_ != nullptr) mirror_->on_end_of_process();
  fuse_ = 0;
  burn_ = {};
  locks_.clear();
  for (auto& [id, one] : std::exchange(under_way_, {})) {
    // A kill cuts a write off at a sector boundary. A power failure can leave any subset of its sectors.
    const std::size_t sectors = one.bytes.size() / sector_size;
    if (ending == Ending::killed) one.bytes.resize(draw_index(random_, sectors + 1) * sector_size);
    if (!is_full_) write(*one.inode, one.offset, one.bytes);
  }
  if (ending == Ending::killed) return;
  lose_power_of_names();
  std::vector<InodePtr> done;  // a file may have two names after half of a rename
  for (const auto& [path, inode] : names_) {
    if (std::find(done.begin(), done.end(), inode) != done.end()) continue;
    lose_power_of(*inode);
    done.push_back(inode);
  }
}

void Disk::lose_power_of(Inode& inode) {
  if (!inode.dirty.empty()) ++counts_.torn;
  Bytes left = inode.durable;
  if (left.size() != inode.seen.size() && random_.chance(settings_.keep_ppm)) left.resize(inode.seen.size());
  for (const std::uint64_t sector : inode.dirty) {
    const std::uint64_t offset = sector * sector_size;
    if (left.size() <= offset) continue;
    std::vector<Bytes>& contents = inode.overwritten[sector];
    contents.push_back(inode.seen.substr(offset, sector_size));
    const std::uint64_t room = std::min<std::uint64_t>(sector_size, left.size() - offset);
    const bool was_durable = sector < inode.was_durable.size() && inode.was_durable[sector];
    if (random_.chance(settings_.keep_ppm)) {
      ++counts_.kept_sectors;
      const BytesView kept = BytesView(contents[draw_index(random_, contents.size())]).substr(0, room);
      left.replace(offset, kept.size(), kept);
    } else {
      ++counts_.lost_sectors;
      if (!was_durable && random_.chance(settings_.zero_ppm)) left.replace(offset, room, room, '\0');
    }
  }
  inode.clean_from(0);
  inode.durable = std::move(left);
  inode.seen = inode.durable;
  inode.is_stale = false;
}

void Disk::lose_power_of_names() {
  const std::size_t first_lost = draw_index(random_, changes_.size() + 1);
  std::size_t number = 0;
  const auto lost = perform_durably(std::exchange(changes_, {}), [&](const NameChange&) {
    return settings_.is_journaled ? number++ < first_lost : random_.chance(settings_.keep_ppm);
  });
  counts_.lost_names += lost.size();
  names_ = durable_names_;
  // Files in a lost directory are lost too. A parent sorts before its children.
  for (auto at = names_.begin(); at != names_.end();) {
    const InodePtr parent = find(parent_of(at->first));
    at = parent && parent->is_directory ? std::next(at) : names_.erase(at);
  }
  durable_names_ = names_;
}

void Disk::flip(const std::string& path, std::uint64_t offset, unsigned bit) {
  const InodePtr inode = find(path);
  CHECK(inode && offset < inode->seen.size(), "there is no byte to damage");
  const auto mask = static_cast<char>(1U << bit);
  inode->unflipped.emplace(offset, inode->seen[offset]);
  inode->seen[offset] = static_cast<char>(inode->seen[offset] ^ mask);
  if (offset < inode->durable.size()) inode->durable[offset] = static_cast<char>(inode->durable[offset] ^ mask);
}

void Disk::forget_from(const std::string& path, std::uint64_t offset) {
  const InodePtr inode = find(path);
  CHECK(inode != nullptr, "there is no file to damage");
  const auto clear = [offset](Bytes& bytes) {
    if (offset < bytes.size()) std::fill(bytes.begin() + static_cast<std::ptrdiff_t>(offset), bytes.end(), '\0');
  };
  clear(inode->seen);
  clear(inode->durable);
  inode->clean_from(offset / sector_size);
}

}  // namespace zraft::sim
