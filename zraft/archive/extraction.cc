// SPDX-License-Identifier: Apache-2.0
//
// See extraction.h.
#include "zraft/archive/extraction.h"

#include <algorithm>
#include <format>
#include <optional>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/session/replay.h"

namespace zraft::archive {
namespace {

constexpr const char* base_file = "base";
constexpr const char* entries_file = "entries";
constexpr Duration date_error_max = Duration::seconds(1);

// Writes the snapshot file that holds the log entries to replay on top of the full backup (session/replay.h).
class EntriesFile {
 public:
  explicit EntriesFile(std::unique_ptr<storage::File> file) : file_(std::move(file)) {}

  Result<> add(const raft::Record& record) {
    if (about_.name.empty()) about_.name = session::entries_file_of(record.index());
    unwritten_ += record.bytes();
    return write(storage::snapshot_chunk_size);
  }
  Result<storage::SnapshotFile> finish() {
    return write(1).transform([this] { return about_; });
  }

 private:
  Result<> write(std::size_t bytes_min) {
    BytesView rest = unwritten_;
    while (rest.size() >= bytes_min) {
      const BytesView chunk = rest.substr(0, storage::snapshot_chunk_size);
      if (Result<> written = file_->write_now(about_.size, chunk); !written) return written;
      about_.chunks.push_back(crc32c(chunk));
      about_.size += chunk.size();
      rest.remove_prefix(chunk.size());
    }
    unwritten_.erase(0, unwritten_.size() - rest.size());
    return {};
  }

  const std::unique_ptr<storage::File> file_;
  storage::SnapshotFile about_;
  Bytes unwritten_;
};

class Extraction {
 public:
  Extraction(ObjectStore& store, const Wanted& wanted, const Found& found, storage::Files& scratch)
      : store_(store), wanted_(wanted), found_(found), scratch_(scratch) {}

  Result<Extracted> run(const Catalog& catalog, const Full& base, Purpose purpose) {
    result_.group = found_.chain;
    result_.base = base;
    result_.highest_revision = found_.highest_revision;
    Result<> done = open_base(purpose == Purpose::local_store || std::holds_alternative<Revision>(found_.end));
    if (done && purpose == Purpose::new_group) {
      auto file = scratch_.open(entries_file, storage::OpenMode::create);
      if (!file) return fail(file);
      entries_.emplace(std::move(*file));
    }
    if (done) done = read_entries(catalog);
    if (done && entries_) done = add_entries_to_source();
    if (done) done = find_highest_index();
    if (!done) return fail(done);
    if (purpose == Purpose::new_group) result_.store.reset();
    return std::move(result_);
  }

 private:
  Result<> open_base(bool needs_store) {
    const Full& base = result_.base;
    backup::BackupHeader header{
        .group = found_.chain.group,
        .manifest = {.group = base.group_id, .backend = found_.chain.backend, .meta = {}, .files = {}}};
    if (!base.name.empty()) {
      const Result<> copied = download(store_, full_path(base.name), scratch_, base_file);
      auto backup = copied ? backup::open_backup(scratch_, base_file) : fail(copied);
      const auto read = backup.transform([](const auto& reader) { return reader->header(); });
      if (Result<> intact = check_full(store_, base, read); !intact) return intact;
      header = *read;
      result_.source.files = backup::files_of(*backup);
      auto local = needs_store ? LocalStore::open(**backup, scratch_) : nullptr;
      if (!local) return fail(local);
      result_.store = std::move(*local);
    } else if (needs_store) {
      return fail(Code::unsupported, "the group " + header.group + " is no store for clients of etcd");
    }
    result_.source.summary = backup::summary_of(header, store_.place_of(""), base.bytes);
    result_.source.manifest = std::move(header.manifest);
    result_.last = result_.source.manifest.meta.last;
    return {};
  }

  // Computes Extracted::highest, so that the restored group reuses no archived index or revision. The group begins
  // above that index. A restore raises the store's revision by the number of indexes that it skips. So the result must
  // be high enough to lift the revision above all archived revisions too.
  Result<> find_highest_index() {
    const std::uint64_t last = result_.last.index.value;
    const auto revision = found_.chain.backend == counted_store ? revision_of(store_, result_.base) : last;
    if (!revision) return fail(revision);
    result_.highest = std::max(found_.highest, {last + std::max(found_.highest_revision, *revision) - *revision});
    return {};
  }

  [[nodiscard]] bool has_arrived() const {
    if (const auto* index = std::get_if<raft::Index>(&found_.end)) return *index <= result_.last.index;
    if (const auto* revision = std::get_if<Revision>(&found_.end)) {
      return revision->value <= result_.store->counted_revision();
    }
    return is_past_date_ || found_.chain.last <= result_.last.index;
  }

  // Reads the entries from the full backup up to the state to restore. The volumes of several archivers may overlap, so
  // each step picks a volume that has the next entry.
  Result<> read_entries(const Catalog& catalog) {
    std::vector<const Volume*> unread;
    for (const Volume& volume : catalog.volumes) unread.push_back(&volume);
    const auto has_next = [this](const Volume* volume) {
      return std::ranges::any_of(volume->spans, [this](const Span& span) {
        return span.id == found_.chain.id && span.after <= result_.last.index && result_.last.index < span.last;
      });
    };
    while (!has_arrived()) {
      const auto volume = std::ranges::find_if(unread, has_next);
      if (volume == unread.end()) break;
      const raft::Index before = result_.last.index;
      if (Result<> read = read_volume(**volume); !read) return read;
      const Volume* const done = *volume;
      unread.erase(volume);
      // The volume may have more entries behind a damaged object. Read it again after another volume has filled the
      // gap.
      if (result_.last.index != before && has_next(done)) unread.push_back(done);
      if (result_.last.index != before) std::ranges::copy(std::exchange(stuck_, {}), std::back_inserter(unread));
      if (result_.last.index == before) stuck_.push_back(done);
    }
    const auto* const revision = std::get_if<Revision>(&found_.end);
    if (has_arrived() && (revision == nullptr || revision->value == result_.store->counted_revision())) return {};
    if (revision != nullptr && (has_arrived() || result_.last.index == found_.chain.last)) {
      return fail(Code::not_found, std::format("the archive does not have {} at revision {}; the nearest is {}",
                                               found_.chain.group, revision->value, result_.store->counted_revision()));
    }
    return fail(Code::corrupt, std::format("{}, so the entry {} of {} cannot be read. Nothing was done. The last state "
                                           "before it has --index {}",
                                           damage_.empty() ? "an object is missing" : damage_,
                                           result_.last.index.value + 1, found_.chain.group, result_.last.index.value));
  }

  Result<> read_volume(const Volume& volume) {
    Result<> taken;
    const Result<> read =
        read_objects(store_, volume.name, 1, volume.objects, [&](const std::string& path, Result<LogObject> object) {
          if (!object && damage_.empty()) damage_ = object.error().text;
          if (!object) return true;
          for (Piece& piece : object->pieces) {
            if (piece.span.id != found_.chain.id || has_arrived()) continue;
            // If no needed entry is missing before this piece, any damage so far is harmless.
            if (piece.span.after <= result_.last.index) damage_.clear();
            if (result_.last.index < piece.span.after || piece.span.last <= result_.last.index) continue;
            taken = take(std::move(piece), path);
            if (!taken) return false;
          }
          return !has_arrived();
        });
    return read ? taken : read;
  }

  Result<> take(Piece piece, const std::string& path) {
    const auto records = parse_records(std::move(piece.records), piece.span.group_id, piece.span.after);
    if (!records) return fail(records.error().code, store_.place_of(path) + " is damaged: " + records.error().text);
    const auto last = raft::find_entry(*records, result_.last.index);
    const Fingerprint before =
        piece.span.after == result_.last.index || last == records->end() ? piece.before : Fingerprint::of(*last);
    if (before.contradicts({.term = result_.last.term, .time = result_.source.manifest.meta.time})) {
      return fail(Code::corrupt, std::format("{} continues another log of {}, which has the same id. Nothing was done. "
                                             "The last state before it has --index {}",
                                             store_.place_of(path), found_.chain.group, result_.last.index.value));
    }
    for (const raft::Record& record : *records) {
      while (result_.last.index < record.last().index && !has_arrived()) {
        const Result<std::uint64_t> count = entries_wanted(record, piece.epoch);
        if (!count || *count == 0) return count.transform([](std::uint64_t /*none*/) {});
        const raft::Index first = next(result_.last.index);
        const raft::Record part = record.part(first, first + (std::min(*count, record.last().index - first + 1) - 1));
        Result<> added = entries_ ? entries_->add(part) : Result<>();
        if (added && result_.store != nullptr) added = result_.store->apply(part);
        if (!added) return added;
        result_.last = part.last();
        result_.written = piece.epoch.latest_at(part.time());
        result_.source.manifest.meta.time = part.time();
      }
    }
    return {};
  }

  // Returns how many of the next entries certainly belong to the state to restore.
  Result<std::uint64_t> entries_wanted(const raft::Record& record, const Epoch& epoch) {
    if (const auto* index = std::get_if<raft::Index>(&found_.end)) return *index - result_.last.index;
    if (const auto* revision = std::get_if<Revision>(&found_.end)) {
      return revision->value - result_.store->counted_revision();
    }
    const Date date = std::get<Date>(found_.end);
    if (epoch.latest_at(record.time()) <= date) return record.count();
    is_past_date_ = true;
    if (date - date_error_max <= epoch.earliest_at(record.time())) return 0;
    return fail(Code::conflict,
                std::format("the archive cannot tell whether the entry {} came before that time, because the archiver "
                            "did not see its leader. It came before {}. Choose that time, or --index {} for the state "
                            "without it",
                            result_.last.index.value + 1, wanted_.text_of(rounded_up(epoch.latest_at(record.time()))),
                            result_.last.index.value));
  }

  Result<> add_entries_to_source() {
    backup::RestoreSource& source = result_.source;
    source.manifest.meta.last = result_.last;
    source.summary.term = result_.last.term;
    source.summary.index = result_.last.index;
    source.summary.time = source.manifest.meta.time;
    const Result<storage::SnapshotFile> about = entries_->finish();
    if (!about) return fail(about);
    if (about->size == 0) {
      return source.files.empty() ? fail(Code::not_found, "the group had no entries yet at that moment") : Result<>();
    }
    auto file = scratch_.open_to_send(entries_file);
    if (!file) return fail(file);
    const auto place = std::ranges::lower_bound(source.manifest.files, about->name, {}, &storage::SnapshotFile::name);
    source.files.insert(source.files.begin() + (place - source.manifest.files.begin()), std::move(*file));
    source.manifest.files.insert(place, *about);
    return {};
  }

  ObjectStore& store_;
  const Wanted& wanted_;
  const Found& found_;
  storage::Files& scratch_;
  Extracted result_;
  std::optional<EntriesFile> entries_;
  bool is_past_date_ = false;
  std::vector<const Volume*> stuck_;  // volumes that failed to supply the next entry
  std::string damage_;                // error of the first damaged object since the last entry that was read
};

}  // namespace

Result<Extracted> extract(ObjectStore& store, const Wanted& wanted, Purpose purpose, storage::Files& scratch) {
  const Result<Catalog> catalog = read_catalog(store);
  const Result<Found> found = catalog ? find_moment(store, *catalog, wanted) : fail(catalog);
  if (!found) return fail(found);
  std::vector<std::string> notes = found->notes;
  std::optional<Error> first_error;
  for (const Full& base : found->bases) {
    for (const char* file : {base_file, entries_file}) static_cast<void>(scratch.remove(file));
    Result<Extracted> extracted = Extraction(store, wanted, *found, scratch).run(*catalog, base, purpose);
    if (extracted) {
      extracted->notes = std::move(notes);
      if (std::holds_alternative<Newest>(wanted.moment)) extracted->current_until = found->chain.until;
      return extracted;
    }
    if (!first_error) first_error = extracted.error();
    // Try an earlier backup only if this backup is damaged. If log entries are damaged, an earlier backup needs them
    // too.
    if (extracted.error().code != Code::corrupt || !extracted.error().text.contains(full_path(base.name))) break;
    notes.push_back(extracted.error().text + "; an earlier backup and the log give the same state");
  }
  return std::unexpected(first_error.value_or(Error{}));
}

backup::RestoreSource source_of(const Extracted& extracted, Date now) {
  backup::RestoreSource source = extracted.source;
  const auto microseconds = static_cast<std::uint64_t>(std::max<std::int64_t>((now - Date{}).to_microseconds(), 0));
  source.manifest.meta.last.index = backup::beginning_after(extracted.highest, microseconds);
  return source;
}

}  // namespace zraft::archive
