// SPDX-License-Identifier: Apache-2.0
//
// Writes a snapshot. Checksums are calculated from the data that the state machine provides. At the end all files are
// read back and verified before the snapshot gets its name. So errors of the disk are found while the log still has
// all entries (I46; W-60). A shared part was verified when it was written. Each snapshot verifies some shared parts
// again, so that a damaged one is not passed on for ever, even without the scrubber.
//
// Pauses between the chunks only spread the load: the group completes as many puts in all as without them.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/random.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/snapshot_files.h"
#include "zraft/storage/snapshot_paths.h"
#include "zraft/storage/snapshot_store.h"

namespace zraft::storage {
namespace {

Result<> stopped() { return fail(Code::stopped, "this member stops, and needs no further snapshot"); }

// Directory for libraries that write their own files. The name starts with a dot, so no file of a snapshot can have it.
constexpr const char* library_directory = ".files";

// The parts of a complete snapshot, which the next one may share.
struct EarlierParts {
  std::string path;
  std::vector<SnapshotFile> files;  // sorted by name
  std::set<std::string> doubted;    // are verified before they are shared
  std::function<void(const Error&)> on_damaged;
};

EarlierParts parts_of(const std::string& directory, const SnapshotManifest& earlier, const PartChecks& checks) {
  EarlierParts parts;
  parts.on_damaged = checks.on_damaged;
  parts.path = join(directory, snapshot_name(complete_prefix, earlier.meta.last));
  std::ranges::copy_if(earlier.files, std::back_inserter(parts.files), is_shareable);
  if (parts.files.empty()) return parts;
  std::size_t at = Random(earlier.meta.last.index.value).below(parts.files.size());
  for (std::uint64_t bytes = 0; bytes < checks.verified_bytes && parts.doubted.size() < parts.files.size(); ++at) {
    const SnapshotFile& file = parts.files[at % parts.files.size()];
    parts.doubted.insert(file.name);
    bytes += file.size;
  }
  return parts;
}

// The parts that the task wants to read when the snapshot is complete, by name.
using WantedParts = std::map<std::string, node::SnapshotWriter::PartOpened>;

class Writer final : public node::SnapshotWriter {
 public:
  Writer(Files& files, std::string path, const Cancelled& is_cancelled, EarlierParts earlier, WantedParts& wanted)
      : files_(files),
        path_(std::move(path)),
        is_cancelled_(is_cancelled),
        earlier_(std::move(earlier)),
        wanted_(wanted) {}

  Result<> begin(const std::string& name) override {
    return keep([&]() -> Result<> {
      if (!is_snapshot_path(name)) return invalid_name(name);
      const auto stored = name_for(name);
      return stored ? begin_file(*stored) : fail(stored);
    });
  }
  Result<> append(BytesView bytes) override {
    return keep([&] { return append_to_file(bytes); });
  }
  Result<std::string> directory() override {
    const std::string path = join(path_, library_directory);
    auto known = files_.system_path(path);
    if (!known) return known;  // the state machine can use begin() and append() instead
    has_library_ = true;
    if (auto made = keep([&] { return files_.make_directory(path); }); !made) return fail(made);
    return known;
  }

  [[nodiscard]] std::vector<node::SnapshotPart> earlier_parts() const override {
    std::vector<node::SnapshotPart> parts;
    for (const SnapshotFile& file : earlier_.files) parts.push_back({.name = file.name, .size = file.size});
    return parts;
  }
  bool share(const std::string& name) override {
    const auto file = std::ranges::lower_bound(earlier_.files, name, {}, &SnapshotFile::name);
    if (file == earlier_.files.end() || file->name != name) return false;
    const std::string from = join(earlier_.path, name);
    const auto go_on = [this](std::size_t) { return !is_cancelled_ || !is_cancelled_(); };
    const Result<> intact = earlier_.doubted.contains(name)
                                ? verify_file(files_, earlier_.path, *file, go_on, Reading::once)
                                : check_size(from, file->size);
    if (!intact && intact.error().code == Code::corrupt && earlier_.on_damaged) earlier_.on_damaged(intact.error());
    if (!intact || !files_.link(from, join(path_, name))) return false;
    done_.push_back(*file);
    shared_.insert(name);
    return true;
  }

  void open_part_later(const std::string& part, PartOpened opened) override { wanted_[part] = std::move(opened); }

  [[nodiscard]] std::uint64_t free_disk_space() override {
    const auto space = files_.space();
    return space ? space->free : UINT64_MAX;
  }

  [[nodiscard]] bool has_shared(const std::string& name) const { return shared_.contains(name); }
  [[nodiscard]] const std::optional<Error>& failed() const { return failed_; }
  // Returns all files, sorted. They are durable, except for their names.
  Result<std::vector<SnapshotFile>> finish() {
    auto ended = keep([&] { return end_file(); });
    if (ended && has_library_) ended = keep([&] { return resolve_links(join(path_, library_directory)); });
    if (ended && has_library_) ended = keep([&] { return adopt_folder(""); });
    if (ended && !paths_.empty()) ended = keep([&] { return write_paths(); });
    if (!ended) return fail(ended);
    std::ranges::sort(done_, {}, &SnapshotFile::name);
    return std::move(done_);
  }

 private:
  // After the first error all calls return this error, even if the state machine ignores it.
  template <class Call>
  Result<> keep(Call call) {
    if (failed_) return std::unexpected(*failed_);
    Result<> outcome = is_cancelled_ && is_cancelled_() ? stopped() : call();
    if (!outcome) failed_ = outcome.error();
    return outcome;
  }

  static Result<> invalid_name(const std::string& name) {
    return fail(Code::bad_request,
                "invalid name of a snapshot file: `" + name +
                    "`; use 1 to 64 characters of a-z A-Z 0-9 . _ -, without a dot at the start, and not `meta`");
  }

  // Returns the name under which the file with this path is stored.
  Result<std::string> name_for(const std::string& path) {
    if (path == paths_file || path.starts_with(renamed_prefix) || !is_inner_path(path)) {
      return fail(Code::bad_request, "the path `" + path + "` in a snapshot is reserved or too long; use another one");
    }
    const auto inside = taken_.lower_bound(path + "/");
    bool is_taken = shared_.contains(path) || (inside != taken_.end() && inside->starts_with(path + "/"));
    for (std::size_t slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1)) {
      is_taken = is_taken || taken_.contains(path.substr(0, slash));
    }
    if (is_taken || !taken_.insert(path).second) {
      return fail(Code::bad_request, "the snapshot has a file named `" + path + "` already; use another name");
    }
    if (is_snapshot_file_name(path)) return path;
    paths_.push_back(path);
    return renamed_file(paths_.size() - 1);
  }

  Result<> write_paths() {
    if (auto begun = begin_file(paths_file); !begun) return begun;
    if (auto written = append_to_file(encode_paths(paths_)); !written) return written;
    return end_file();
  }

  Result<> begin_file(const std::string& name) {
    if (auto ended = end_file(); !ended) return ended;
    auto file = files_.open(join(path_, name), OpenMode::create);
    if (!file) return fail(file);
    file_ = std::move(*file);
    present_ = {.name = name, .size = 0, .chunks = {}};
    return {};
  }

  Result<> append_to_file(BytesView bytes) {
    if (!file_) return fail(Code::bad_request, "append() without a file: call begin() first");
    while (!bytes.empty()) {
      if (buffer_.empty() && bytes.size() >= snapshot_chunk_size) {  // avoids a copy
        if (auto written = write_chunk(bytes.substr(0, snapshot_chunk_size)); !written) return written;
        bytes.remove_prefix(snapshot_chunk_size);
        continue;
      }
      const std::size_t taken = std::min<std::size_t>(bytes.size(), snapshot_chunk_size - buffer_.size());
      buffer_.append(bytes.substr(0, taken));
      bytes.remove_prefix(taken);
      if (buffer_.size() < snapshot_chunk_size) continue;
      if (auto written = write_chunk(buffer_); !written) return written;
      buffer_.clear();
    }
    return {};
  }

  Result<> write_chunk(BytesView chunk) {
    present_.chunks.push_back(crc32c(chunk));
    const std::uint64_t offset = std::exchange(present_.size, present_.size + chunk.size());
    return write_chunk_now(*file_, offset, chunk);
  }

  Result<> end_file() {
    if (!file_) return {};
    if (!buffer_.empty()) {
      if (auto written = write_chunk(buffer_); !written) return written;
      buffer_.clear();
    }
    if (auto synced = file_->sync(); !synced) return synced;
    file_.reset();
    done_.push_back(std::exchange(present_, {}));
    return {};
  }

  // Leaves only files and folders at `path` and below. A link to a file becomes a copy, because its target may change.
  // The files of a linked folder are not ours to move, and opening a pipe would block for ever.
  Result<> resolve_links(const std::string& path) {
    const auto type = files_.type_of(path);
    if (!type) return fail(type);
    if (type->kind == FileType::Kind::file) return type->is_link ? replace_by_copy(path) : Result<>();
    if (!type->is_real_directory()) {
      return fail(Code::bad_request, path + (type->is_link ? " is a symbolic link, but not to a file"
                                                           : " is neither a file nor a folder") +
                                         ": a snapshot may contain only files and folders; copy or omit it");
    }
    const auto names = files_.list(path);
    if (!names) return fail(names);
    for (const std::string& name : *names) {
      if (auto resolved = resolve_links(join(path, name)); !resolved) return resolved;
    }
    return {};
  }

  Result<> replace_by_copy(const std::string& link) {
    const std::string temporary = join(path_, ".copy");
    const auto from = files_.open(link, OpenMode::read);
    if (!from) return fail(from);
    const auto to = files_.open(temporary, OpenMode::create);
    if (!to) return fail(to);
    for (std::uint64_t offset = 0;; offset += snapshot_chunk_size) {
      if (is_cancelled_ && is_cancelled_()) return stopped();
      const auto bytes = (*from)->read(offset, snapshot_chunk_size);
      if (!bytes) return fail(bytes);
      if (auto written = write_chunk_now(**to, offset, *bytes); !written) return written;
      if (bytes->size() < snapshot_chunk_size) return files_.rename(temporary, link);
    }
  }

  // Moves the files of a folder of the library into the snapshot. `folder` is empty, or ends with "/".
  Result<> adopt_folder(const std::string& folder) {
    const std::string from = join(path_, library_directory) + (folder.empty() ? "" : "/" + folder);
    const std::string itself = from.ends_with('/') ? from.substr(0, from.size() - 1) : from;
    auto names = files_.list(itself);
    if (!names) return fail(names);
    if (names->empty() && !folder.empty()) {
      if (auto listed = name_for(folder); !listed) return fail(listed);
    }
    for (const std::string& name : *names) {
      const std::string path = join(itself, name);
      const auto type = files_.type_of(path);
      if (!type) return fail(type);
      auto adopted = type->is_real_directory() ? adopt_folder(folder + name + "/") : adopt_file(path, folder + name);
      if (!adopted) return adopted;
    }
    return files_.remove(itself);
  }

  Result<> adopt_file(const std::string& from, const std::string& path) {
    const auto name = name_for(path);
    if (!name) return fail(name);
    if (auto adopted = adopt(from, *name); !adopted) return adopted;
    return files_.rename(from, join(path_, *name));
  }

  Result<> adopt(const std::string& path, const std::string& name) {
    auto file = files_.open(path, OpenMode::read);
    if (!file) return fail(file);
    auto size = (*file)->size();
    if (!size) return fail(size);
    SnapshotFile about{.name = name, .size = *size, .chunks = {}};
    for (std::uint64_t chunk = 0; chunk < chunk_count(*size); ++chunk) {
      auto bytes = (*file)->read(chunk * snapshot_chunk_size, chunk_length(*size, chunk));
      if (!bytes) return fail(bytes);
      about.chunks.push_back(crc32c(*bytes));
    }
    done_.push_back(std::move(about));
    return (*file)->sync();
  }

  Result<> check_size(const std::string& path, std::uint64_t size) {
    const auto opened = open_file_of_snapshot(files_, path, size);
    return opened ? Result<>() : fail(opened);
  }

  Files& files_;
  const std::string path_;
  const Cancelled& is_cancelled_;
  const EarlierParts earlier_;
  WantedParts& wanted_;
  std::set<std::string> shared_;
  std::set<std::string> taken_;     // the paths of all other files
  std::vector<std::string> paths_;  // see snapshot_paths.h
  std::vector<SnapshotFile> done_;
  std::unique_ptr<File> file_;  // the current file
  SnapshotFile present_;
  Bytes buffer_;  // less than a chunk
  bool has_library_ = false;
  std::optional<Error> failed_;
};

Result<SnapshotManifest> write_into(Files& files, const std::string& path, SnapshotManifest manifest,
                                    node::SnapshotTask task, const Cancelled& is_cancelled, EarlierParts earlier,
                                    WantedParts& wanted) {
  if (auto made = files.make_directory(path); !made) return fail(made);
  Writer writer(files, path, is_cancelled, std::move(earlier), wanted);
  const auto ran = task(writer);
  if (writer.failed()) return std::unexpected(*writer.failed());  // even if the task ignored the error
  if (!ran) return fail(ran);
  auto written = writer.finish();
  if (!written) return fail(written);
  manifest.files = std::move(*written);
  if (auto done = write_manifest(files, path, manifest); !done) return fail(done);
  if (auto synced = files.sync_directory(path); !synced) return fail(synced);
  auto again = read_manifest(files, path, manifest.meta.last);
  if (!again) return fail(again);
  if (*again != manifest) return fail(Code::corrupt, path + ": the manifest on disk differs from the one written");
  const auto go_on = [&is_cancelled](std::size_t) { return !is_cancelled || !is_cancelled(); };
  for (const SnapshotFile& file : manifest.files) {
    if (writer.has_shared(file.name)) continue;
    if (auto right = verify_file(files, path, file, go_on, Reading::once); !right) return fail(right);
  }
  return manifest;
}

void open_wanted(Files& files, const std::string& path, const SnapshotManifest& manifest, WantedParts wanted) {
  for (const SnapshotFile& file : manifest.files) {
    auto part = wanted.extract(file.name);
    if (part.empty()) continue;
    if (auto opened = open_part_of_snapshot(files, join(path, file.name), file.size)) part.mapped()(std::move(*opened));
  }
}

}  // namespace

Result<SnapshotManifest> write_snapshot(Files& files, const std::string& directory, raft::GroupId group,
                                        const std::string& backend, const raft::SnapshotMeta& meta,
                                        node::SnapshotTask task, const Cancelled& is_cancelled,
                                        const SnapshotManifest& earlier, const PartChecks& checks) {
  if (auto made = files.make_directory(directory); !made) return fail(made);
  const std::string complete = join(directory, snapshot_name(complete_prefix, meta.last));
  auto present = files.exists(complete);
  if (!present) return fail(present);
  if (*present) {
    auto there = read_complete(files, complete, meta.last);
    if (!there && there.error().code != Code::corrupt) return there;
    if (there && verify_files(files, complete, *there, nullptr)) {
      // The process that renamed it may have ended before it synced the directory.
      if (auto synced = files.sync_directory(directory); !synced) return fail(synced);
      return there;
    }
  }
  const std::string path = join(directory, snapshot_name(temporary_prefix, meta.last));
  if (auto removed = remove_tree(files, path); !removed) return fail(removed);
  const SnapshotManifest about{.group = group, .backend = backend, .meta = meta, .files = {}};
  WantedParts wanted;
  auto manifest =
      write_into(files, path, about, std::move(task), is_cancelled, parts_of(directory, earlier, checks), wanted);
  if (manifest) {
    std::optional<SnapshotManifest> stayed;  // a snapshot that could not be read above may prove intact
    auto named = give_name(files, directory, path, meta.last, &stayed);
    if (named && stayed.value_or(*manifest) == *manifest) open_wanted(files, complete, *manifest, std::move(wanted));
    if (named) return stayed.value_or(*manifest);
    manifest = fail(named);
  }
  (void)remove_tree(files, path);
  return manifest;
}

}  // namespace zraft::storage
