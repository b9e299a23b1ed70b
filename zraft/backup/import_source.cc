// SPDX-License-Identifier: Apache-2.0
//
// Implements stage() and source_of() of import.h. A snapshot task pushes its bytes, but a SnapshotSender pulls them. So
// for source_of() the task runs on its own thread, and blocks until the sender has taken the previous chunk.
#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/backup/import.h"
#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/net/event_loop.h"
#include "zraft/session/session_machine.h"
#include "zraft/snapshots/staged_snapshot.h"
#include "zraft/storage/real_files.h"

namespace zraft::backup {
namespace {

// Cuts the files of a snapshot into chunks, and records their sizes and checksums for the manifest.
class ChunkCutter final : public node::SnapshotWriter {
 public:
  // `take` gets each chunk. `begun`, which may be null, gets the name of each file before its chunks.
  using Take = std::function<Result<>(BytesView chunk)>;
  using Begun = std::function<Result<>(const std::string& file)>;
  explicit ChunkCutter(Take take, Begun begun = nullptr) : take_(std::move(take)), begun_(std::move(begun)) {}

  Result<std::vector<storage::SnapshotFile>> run(node::SnapshotTask task) {
    session::SessionTable sessions(false);
    sessions.set_version(versions::newest);
    Result<> written = task(*this);
    task = nullptr;
    if (written) written = begin(session::sessions_file);
    if (written) written = append(sessions.encode());
    if (written) written = cut();
    if (!written) return fail(written);
    return std::move(files_);
  }

  Result<> begin(const std::string& file) override {
    Result<> taken = cut();
    files_.push_back({.name = file, .size = 0, .chunks = {}});
    return taken && begun_ ? begun_(file) : taken;
  }
  Result<> append(BytesView bytes) override {
    while (!bytes.empty()) {
      const BytesView part = bytes.substr(0, storage::snapshot_chunk_size - chunk_.size());
      chunk_ += part;
      bytes.remove_prefix(part.size());
      if (chunk_.size() < storage::snapshot_chunk_size) break;
      if (Result<> taken = cut(); !taken) return taken;
    }
    return {};
  }
  Result<std::string> directory() override { return fail(Code::unsupported, "an import has no directory"); }

 private:
  Result<> cut() {
    if (chunk_.empty()) return {};
    files_.back().size += chunk_.size();
    files_.back().chunks.push_back(crc32c(chunk_));
    Result<> taken = take_(chunk_);
    chunk_.clear();
    return taken;
  }

  const Take take_;
  const Begun begun_;
  std::vector<storage::SnapshotFile> files_;
  Bytes chunk_;
};

class ChunkStream {
 public:
  explicit ChunkStream(node::SnapshotTask task)
      : thread_([this, task = std::move(task)]() mutable {
          static_cast<void>(ChunkCutter([this](BytesView chunk) { return offer(Bytes(chunk)); }).run(std::move(task)));
          close();
        }) {}
  ~ChunkStream() {
    close();
    thread_.join();
  }
  ChunkStream(const ChunkStream&) = delete;
  ChunkStream& operator=(const ChunkStream&) = delete;

  // `number`: the index of the chunk, counted over all files.
  Result<Bytes> take(std::uint64_t number) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return offered_ || is_closed_; });
    if (!offered_ || number != taken_) return fail(Code::io, "the transfer of the state was disturbed; try again");
    Bytes chunk = std::move(*offered_);
    offered_.reset();
    ++taken_;
    changed_.notify_all();
    return chunk;
  }

 private:
  Result<> offer(Bytes chunk) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !offered_ || is_closed_; });
    if (is_closed_) return fail(Code::stopped, "the import has ended");
    offered_ = std::move(chunk);
    changed_.notify_all();
    return {};
  }
  void close() {
    const std::scoped_lock lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Bytes> offered_;
  std::uint64_t taken_ = 0;
  bool is_closed_ = false;
  std::thread thread_;  // declared last, because the thread uses the other members
};

// A file whose chunks come from a ChunkStream. read() ignores the length, because a SnapshotSender reads whole chunks.
class StreamedFile final : public node::SendableFile {
 public:
  StreamedFile(std::shared_ptr<ChunkStream> stream, std::uint64_t first_chunk, std::uint64_t size)
      : stream_(std::move(stream)), first_chunk_(first_chunk), size_(size) {}
  [[nodiscard]] std::uint64_t size() const override { return size_; }
  Result<Bytes> read(std::uint64_t offset, std::size_t /*length*/) override {
    return stream_->take(first_chunk_ + offset / storage::snapshot_chunk_size);
  }

 private:
  const std::shared_ptr<ChunkStream> stream_;
  const std::uint64_t first_chunk_;
  const std::uint64_t size_;
};

// Runs `state.write` through `cutter`. Returns a source with the manifest and the summary, but without `files`.
Result<RestoreSource> describe(ImportedState& state, ChunkCutter cutter) {
  auto files = cutter.run(std::move(state.write));
  if (!files) return fail(files);
  RestoreSource source;
  source.manifest.backend = state.backend;
  source.manifest.meta.last = {state.term, state.index};
  source.manifest.files = std::move(*files);
  source.summary = {.group = "etcd",
                    .backend = state.backend,
                    .term = state.term,
                    .index = state.index,
                    .state_files = source.manifest.files.size(),
                    .state_bytes = source.manifest.bytes()};
  return source;
}

// Writes files into a folder, and syncs each file in the background while the next one is written. This overlaps the
// disk with the CPU, and keeps few pages dirty.
class FolderWriter {
 public:
  FolderWriter(storage::Files& files, std::string folder) : files_(files), folder_(std::move(folder)) {}

  Result<> begin(const std::string& name) {
    if (Result<> synced = begin_sync(); !synced) return synced;
    auto created = files_.open(storage::join(folder_, name), storage::OpenMode::create);
    if (!created) return fail(created);
    file_ = std::move(*created);
    offset_ = 0;
    return {};
  }
  Result<> append(BytesView bytes) { return file_->write_now(std::exchange(offset_, offset_ + bytes.size()), bytes); }
  Result<> end() {
    const Result<> synced = begin_sync();
    return synced ? await_sync() : synced;
  }

 private:
  Result<> await_sync() { return sync_.valid() ? sync_.get() : Result<>(); }
  Result<> begin_sync() {
    Result<> synced = await_sync();
    if (synced && file_ != nullptr) sync_ = std::async([file = std::move(file_)] { return file->sync(); });
    return synced;
  }

  storage::Files& files_;
  const std::string folder_;
  std::shared_ptr<storage::File> file_;
  std::uint64_t offset_ = 0;
  std::future<Result<>> sync_;  // the running sync of the previous file
};

// Opens a directory. The result also owns the event loop that RealFiles needs.
Result<std::shared_ptr<storage::Files>> files_in(const std::string& directory) {
  struct Owner {
    std::unique_ptr<net::EventLoop> loop;
    std::unique_ptr<storage::RealFiles> files;
  };
  auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  auto files = storage::RealFiles::look_at(**loop, directory);
  if (!files) return fail(files);
  const auto owner = std::make_shared<Owner>(Owner{.loop = std::move(*loop), .files = std::move(*files)});
  return std::shared_ptr<storage::Files>(owner, owner->files.get());
}

Result<RestoreSource> write_staged(ImportedState state, const std::shared_ptr<storage::Files>& shared,
                                   const std::string& folder) {
  storage::Files& files = *shared;
  if (const Result<> made = files.make_directory(folder); !made) return fail(made);
  FolderWriter writer(files, folder);
  Result<RestoreSource> source =
      describe(state, ChunkCutter([&writer](BytesView chunk) { return writer.append(chunk); },
                                  [&writer](const std::string& name) { return writer.begin(name); }));
  if (!source) return source;
  if (const Result<> ended = writer.end(); !ended) return fail(ended);
  if (const Result<> written = storage::write_manifest(files, folder, source->manifest); !written) return fail(written);
  auto opened = storage::open_folder_to_send(shared, folder, source->manifest);
  if (!opened) return fail(opened);
  source->files = std::move(*opened);
  return source;
}

}  // namespace

Result<RestoreSource> stage(ImportedState state, const std::string& directory, const std::string& group) {
  remove_staged(directory, group);
  const auto files = files_in(directory);
  if (!files) return fail(files);
  state.write_again = nullptr;
  const std::string folder = snapshots::staged_folder_of(group, {state.term, state.index});
  Result<RestoreSource> source = write_staged(std::move(state), *files, folder);
  if (!source) remove_staged(directory, group);
  return source;
}

// Ignores errors, because the host removes any leftovers at its next start.
void remove_staged(const std::string& directory, const std::string& group) {
  const auto files = files_in(directory);
  if (files) static_cast<void>(snapshots::remove_staged(**files, snapshots::staged_directory_of(group)));
}

Result<RestoreSource> source_of(ImportedState state) {
  Result<RestoreSource> source = describe(state, ChunkCutter([](BytesView) { return Result<>(); }));
  if (!source) return source;
  std::shared_ptr<ChunkStream> stream;
  try {
    stream = std::make_shared<ChunkStream>(std::move(state.write_again));
  } catch (const std::system_error& error) {
    return fail(Code::io, std::string("cannot start a thread: ") + error.what() + "; raise the limit of processes");
  }
  std::uint64_t chunks = 0;
  for (const storage::SnapshotFile& file : source->manifest.files) {
    source->files.push_back(std::make_shared<StreamedFile>(stream, chunks, file.size));
    chunks += file.chunks.size();
  }
  return source;
}

}  // namespace zraft::backup
