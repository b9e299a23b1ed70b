// SPDX-License-Identifier: Apache-2.0
//
// Implements source_of() of import.h. A snapshot task pushes its bytes, but a SnapshotSender pulls them. So the task
// runs on its own thread, and blocks until the sender has taken the previous chunk.
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "zraft/backup/import.h"
#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/session/session_machine.h"

namespace zraft::backup {
namespace {

// Cuts the files of a snapshot into chunks, and records their sizes and checksums for the manifest.
class ChunkCutter final : public node::SnapshotWriter {
 public:
  explicit ChunkCutter(std::function<Result<>(Bytes)> take) : take_(std::move(take)) {}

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
    return taken;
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
    return take_(std::exchange(chunk_, {}));
  }

  const std::function<Result<>(Bytes)> take_;
  std::vector<storage::SnapshotFile> files_;
  Bytes chunk_;
};

class ChunkStream {
 public:
  explicit ChunkStream(node::SnapshotTask task)
      : thread_([this, task = std::move(task)]() mutable {
          static_cast<void>(ChunkCutter([this](Bytes chunk) { return offer(std::move(chunk)); }).run(std::move(task)));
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

}  // namespace

Result<RestoreSource> source_of(ImportedState state) {
  auto files = ChunkCutter([](const Bytes&) { return Result<>(); }).run(std::move(state.write));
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
  std::shared_ptr<ChunkStream> stream;
  try {
    stream = std::make_shared<ChunkStream>(std::move(state.write_again));
  } catch (const std::system_error& error) {
    return fail(Code::io, std::string("cannot start a thread: ") + error.what() + "; raise the limit of processes");
  }
  std::uint64_t chunks = 0;
  for (const storage::SnapshotFile& file : source.manifest.files) {
    source.files.push_back(std::make_shared<StreamedFile>(stream, chunks, file.size));
    chunks += file.chunks.size();
  }
  return source;
}

}  // namespace zraft::backup
