// SPDX-License-Identifier: Apache-2.0
//
// Calls of the operating system. Error messages contain the name of the file and the text of the system.
#include "zraft/storage/real_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <future>
#include <thread>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/move_only_function.h"
#include "zraft/storage/async_io.h"

namespace zraft::storage {

// A buffer for direct writes that no write uses now. A new one would cost a page fault for each of its pages.
struct SpareBuffer {
  ~SpareBuffer() { std::free(bytes); }
  SpareBuffer() = default;
  SpareBuffer(const SpareBuffer&) = delete;
  SpareBuffer& operator=(const SpareBuffer&) = delete;
  char* bytes = nullptr;
  std::size_t size = 0;
};

namespace {

constexpr std::size_t direct_alignment = 4096;
constexpr unsigned dio_align = 0x2000;  // STATX_DIOALIGN, which older headers lack
constexpr std::size_t spare_buffer_max = std::size_t{8} << 20;
constexpr std::size_t direct_chunk = std::size_t{1} << 20;  // of blocking writes past the page cache
constexpr std::size_t small_chunk = direct_chunk / 4;       // this and the next three: see preallocate()
constexpr std::size_t least_chunk = small_chunk / 4;
constexpr std::uint64_t zeros_for_each_byte = 8;
constexpr std::chrono::milliseconds quick_sync{3};
constexpr std::size_t read_piece = std::size_t{256} << 10;
constexpr std::size_t parallel_threads_max = 4;

template <std::size_t size>
struct alignas(direct_alignment) Aligned {
  char bytes[size];
};

bool is_aligned(std::uint64_t offset, std::uint64_t size) {
  return offset % direct_alignment == 0 && size % direct_alignment == 0;
}

std::unexpected<Error> failed(const std::string& what) { return std::unexpected(system_error(what, errno)); }

std::unexpected<Error> failed_to_write(const std::string& what, int number) {
  Error error = system_error(what, number);
  if (number == EROFS) error.text += "; mount the volume for writing, or choose another directory";
  if (number == EACCES) error.text += "; let the user " + std::to_string(::geteuid()) + " write to this directory";
  return std::unexpected(std::move(error));
}

// Whether the file system takes direct I/O in units of direct_alignment. Before Linux 6.1, and on some file systems, it
// does not tell; it then needs no larger units than its blocks.
bool takes_direct(int fd) {
  struct statx about {};
  if (::statx(fd, "", AT_EMPTY_PATH, dio_align, &about) != 0) return false;
  const auto fits = [](std::uint32_t unit) { return unit != 0 && direct_alignment % unit == 0; };
#ifdef STATX_DIOALIGN
  if ((about.stx_mask & dio_align) != 0) return fits(about.stx_dio_offset_align) && fits(about.stx_dio_mem_align);
#endif
  return fits(about.stx_blksize);
}

// Repeats the call while it is interrupted by signals.
template <class Call>
auto uninterrupted(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

// Like open(2), but never returns a descriptor from 0 to 2. A program that has closed its stderr may still print to it,
// and would overwrite the file.
int open_file(const std::string& path, int flags) {
  const int opened = uninterrupted([&] { return ::open(path.c_str(), flags | O_CLOEXEC, 0600); });
  if (opened < 0 || opened > STDERR_FILENO) return opened;
  const int moved = ::fcntl(opened, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int cause = errno;
  ::close(opened);
  errno = cause;
  return moved;
}

Result<> write_all(int fd, const std::string& path, std::uint64_t offset, BytesView bytes) {
  while (!bytes.empty()) {
    const ssize_t written =
        uninterrupted([&] { return ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (written < 0) return failed(path + ": write");
    if (written == 0) return fail(Code::io, path + ": write: nothing was written");
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  return {};
}

// Disables read-ahead. Scenario:
// 1. A snapshot of 1 GiB is read again to verify it.
// 2. The system reads 8 MiB ahead at a time, and disks serve reads first.
// 3. A durable write of 4 KiB to the log waits half a second for these reads.
//
// With small reads and without read-ahead it waits 30 ms, and reading is not slower (virtual disk with 8 MiB
// read-ahead, ext4).
void read_no_more_than_asked(int fd) { (void)::posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); }

// Returns fewer bytes than requested only at the end of the file.
Result<Bytes> read_all(int fd, const std::string& path, std::uint64_t offset, std::size_t length) {
  Bytes bytes(length, '\0');
  std::size_t got = 0;
  while (got < length) {
    const std::size_t piece = std::min(length - got, read_piece);
    const ssize_t n = uninterrupted(
        [&] { return ::pread(fd, bytes.data() + got, piece, static_cast<off_t>(offset + got)); });
    if (n < 0) return failed(path + ": read");
    if (n == 0) break;
    got += static_cast<std::size_t>(n);
  }
  bytes.resize(got);
  return bytes;
}

// `logged`: the bytes that the log has written during the last chunk of zeros. None: it is idle, or waits for the file.
std::uint64_t chunk_after(std::uint64_t last, std::uint64_t logged) {
  const std::uint64_t wanted = logged == 0 ? 2 * last : zeros_for_each_byte * logged;
  return std::clamp<std::uint64_t>(wanted - wanted % direct_alignment, least_chunk, small_chunk);
}

class RealFile final : public File {
 public:
  RealFile(AsyncIo& io, std::shared_ptr<SpareBuffer> spare, std::atomic<std::uint64_t>& written, std::string path,
           int fd)
      : io_(io),
        spare_(std::move(spare)),
        written_(written),
        path_(std::move(path)),
        file_(std::make_shared<Descriptor>(fd, path_)) {}

  void write(std::uint64_t offset, Pieces pieces, bool durable, MoveOnlyFunction<void(Result<>)> done) override {
    auto transfer = std::make_unique<Transfer>();
    transfer->file = file_;
    transfer->offset = offset;
    transfer->done = std::move(done);
    // RWF_DSYNC covers only its own data. If earlier writes are still in the cache, the whole file must be synced.
    if (durable) transfer->sync = is_dirty_ || pieces.empty() ? Transfer::Sync::file : Transfer::Sync::this_write;
    is_dirty_ = !durable;
    const std::size_t size = size_of(pieces);
    written_.fetch_add(size, std::memory_order_relaxed);
    if (size > 0 && is_aligned(offset, size) && use_direct()) {
      transfer->file = direct_;
      gather(pieces, size, *transfer);
    } else if (size > 0) {
      refer(std::move(pieces), *transfer);
    }
    io_.start(std::move(transfer));
  }

  Result<Bytes> read(std::uint64_t offset, std::size_t length) override {
    return read_all(file_->get(), path_, offset, length);
  }

  void announce(std::uint64_t offset, std::size_t length) override {
    (void)::posix_fadvise(file_->get(), static_cast<off_t>(offset), static_cast<off_t>(length), POSIX_FADV_WILLNEED);
  }

  Result<Bytes> read_once(std::uint64_t offset, std::size_t length) override {
    const Descriptor direct(is_aligned(offset, length) ? open_direct() : -1);
    if (direct.get() < 0) return read(offset, length);
    const auto piece = std::make_unique_for_overwrite<Aligned<read_piece>>();
    Bytes bytes;
    bytes.reserve(length);
    while (bytes.size() < length && is_aligned(offset, bytes.size())) {  // only the end of the file is not aligned
      const ssize_t got = uninterrupted([&] {
        return ::pread(direct.get(), piece->bytes, std::min(length - bytes.size(), read_piece),
                       static_cast<off_t>(offset + bytes.size()));
      });
      if (got < 0) return failed(path_ + ": read");
      if (got == 0) break;
      bytes.append(piece->bytes, static_cast<std::size_t>(got));
    }
    return bytes;
  }

  Result<std::uint64_t> size() override {
    struct stat about {};
    if (::fstat(file_->get(), &about) != 0) return failed(path_ + ": stat");
    return static_cast<std::uint64_t>(about.st_size);
  }

  [[nodiscard]] bool has_name() const override {
    struct stat about {};
    return ::fstat(file_->get(), &about) != 0 || about.st_nlink > 0;
  }

  // A chunk of a snapshot bypasses the page cache, from which the next sync() would drop it anyway.
  Result<> write_now(std::uint64_t offset, BytesView bytes) override {
    is_dirty_ = true;
    const Descriptor direct(bytes.size() == direct_chunk && is_aligned(offset, bytes.size()) ? open_direct() : -1);
    if (direct.get() < 0) return write_all(file_->get(), path_, offset, bytes);
    const auto copy = std::make_unique_for_overwrite<Aligned<direct_chunk>>();
    return write_all(direct.get(), path_, offset, {copy->bytes, bytes.copy(copy->bytes, direct_chunk)});
  }

  Result<> preallocate(std::uint64_t size) override {
    auto present = this->size();
    if (!present) return fail(present);
    // If the file system cannot reserve space, writing the zeros below allocates it.
    const bool is_reserved =
        uninterrupted([&] { return ::fallocate(file_->get(), 0, 0, static_cast<off_t>(size)); }) == 0;
    if (!is_reserved && errno != EOPNOTSUPP) return failed(path_ + ": allocate");
    // Writes zeros, because the first write to a block that is only reserved needs a journal entry: a durable write of
    // 4 KiB took 5 ms there, and 0.2 ms on blocks with zeros (ext4). Each chunk is synced before the next, because the
    // log's writes wait behind it: their p99 is 1.5 ms beside the least chunks, 3 ms beside small ones, and 9 ms beside
    // large ones. So chunks are only as large as it takes to stay ahead of the log; large, if syncs are slow.
    // The zeros bypass the page cache, because nobody reads them, and its new pages cost processor time.
    // If the log grows faster than the zeros are written, the rest of the file gets none, so that the log need not wait
    // for this file. Its writes are large then, and the journal adds little to their time.
    const Descriptor direct(is_aligned(*present, size) ? open_direct() : -1);
    const int fd = direct.get() >= 0 ? direct.get() : file_->get();
    static Aligned<direct_chunk> zeros;  // never written, so it needs no memory
    bool has_quick_syncs = false;
    const std::uint64_t written_at_start = written_;
    for (std::uint64_t at = *present, wanted = least_chunk; at < size;) {
      if (is_reserved && written_ - written_at_start > at + direct_chunk) break;
      const auto chunk = static_cast<std::size_t>(std::min(wanted, size - at));
      const std::uint64_t written_before = written_;
      if (auto ok = write_all(fd, path_, at, {zeros.bytes, chunk}); !ok) return ok;
      const auto begun = std::chrono::steady_clock::now();
      if (uninterrupted([&] { return ::fdatasync(file_->get()); }) != 0) return failed(path_ + ": fdatasync");
      has_quick_syncs |= std::chrono::steady_clock::now() - begun <= quick_sync;
      at += chunk;
      wanted = has_quick_syncs ? chunk_after(chunk, written_ - written_before) : direct_chunk;
    }
    if (uninterrupted([&] { return ::fsync(file_->get()); }) != 0) return failed(path_ + ": fsync");
    return {};
  }

  Result<> sync() override {
    if (uninterrupted([&] { return ::fdatasync(file_->get()); }) != 0) return failed(path_ + ": fdatasync");
    is_dirty_ = false;
    // After a failed sync of another process, the cache may contain clean pages that are not on disk, so ask the
    // kernel to drop them. This is only advice; errors can be ignored.
    (void)::posix_fadvise(file_->get(), 0, 0, POSIX_FADV_DONTNEED);
    return {};
  }

  Result<> truncate(std::uint64_t size) override {
    if (uninterrupted([&] { return ::ftruncate(file_->get(), static_cast<off_t>(size)); }) != 0) {
      return failed(path_ + ": truncate");
    }
    return {};
  }

 private:
  // Opens another descriptor of the file with O_DIRECT, if this is faster and the file system supports it. Otherwise
  // returns -1.
  [[nodiscard]] int open_direct() const {
    if (!io_.wants_direct() || !takes_direct(file_->get())) return -1;
    const std::string self = "/proc/self/fd/" + std::to_string(file_->get());
    const int access = ::fcntl(file_->get(), F_GETFL) & O_ACCMODE;
    return open_file(self, access | O_DIRECT);
  }

  bool use_direct() {
    if (is_direct_refused_) return false;
    if (direct_) return true;
    const int fd = open_direct();
    if (fd < 0) {
      is_direct_refused_ = true;
      return false;
    }
    direct_ = std::make_shared<Descriptor>(fd, path_);
    // Recovery has read the file into the cache. io_uring would leave each write over such pages to another thread.
    (void)::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    // This lock prevents a late write. Scenario:
    // 1. The process is killed while the disk hangs in a write.
    // 2. The kernel ends the process and releases its other locks, but the write is still in progress.
    // 3. The next process reads the file and continues to write at the same place.
    // 4. The old write overwrites the new one.
    //
    // The kernel keeps this descriptor, and so the lock, until the write has ended; open() checks the lock. Writes of
    // a thread do not need it, because a process does not end before its threads.
    (void)::flock(fd, LOCK_SH);
    return true;
  }

  // O_DIRECT needs aligned memory, so the data is copied once. The buffer becomes the spare one when the write ends.
  void gather(const Pieces& pieces, std::size_t size, Transfer& transfer) {
    char* buffer = std::exchange(spare_->bytes, nullptr);
    std::size_t capacity = spare_->size;
    if (buffer == nullptr || capacity < size) {
      std::free(buffer);
      capacity = std::bit_ceil(std::max(size, std::size_t{64} << 10));
      buffer = static_cast<char*>(std::aligned_alloc(direct_alignment, capacity));
      CHECK(buffer != nullptr, "out of memory");
    }
    char* at = buffer;
    for (const Piece& piece : pieces) {
      std::memcpy(at, piece.bytes.data(), piece.bytes.size());
      at += piece.bytes.size();
    }
    transfer.parts = {{.iov_base = buffer, .iov_len = size}};
    transfer.memory = std::shared_ptr<char>(buffer, [spare = spare_, capacity](char* bytes) {
      const bool is_kept = capacity <= spare_buffer_max && (spare->bytes == nullptr || spare->size < capacity);
      if (is_kept) spare->size = capacity;
      std::free(is_kept ? std::exchange(spare->bytes, bytes) : bytes);
    });
  }

  static void refer(Pieces pieces, Transfer& transfer) {
    transfer.parts.reserve(pieces.size());
    for (const Piece& piece : pieces) {
      if (piece.bytes.empty()) continue;
      transfer.parts.push_back({.iov_base = const_cast<char*>(piece.bytes.data()), .iov_len = piece.bytes.size()});
    }
    transfer.memory = std::make_shared<const Pieces>(std::move(pieces));
  }

  AsyncIo& io_;
  const std::shared_ptr<SpareBuffer> spare_;  // of all files
  std::atomic<std::uint64_t>& written_;       // the same
  const std::string path_;
  const std::shared_ptr<Descriptor> file_;
  std::shared_ptr<Descriptor> direct_;
  bool is_direct_refused_ = false;
  bool is_dirty_ = false;
};

class RealSendableFile final : public node::SendableFile {
 public:
  RealSendableFile(std::string path, int fd) : path_(std::move(path)), file_(fd) {}

  Result<> look() {
    struct stat about {};
    if (::fstat(file_.get(), &about) != 0) return failed(path_ + ": stat");
    size_ = static_cast<std::uint64_t>(about.st_size);
    return {};
  }
  [[nodiscard]] std::uint64_t size() const override { return size_; }
  Result<Bytes> read(std::uint64_t offset, std::size_t length) override {
    return read_all(file_.get(), path_, offset, length);
  }
  [[nodiscard]] int descriptor() const override { return file_.get(); }

 private:
  const std::string path_;
  const Descriptor file_;
  std::uint64_t size_ = 0;
};

Result<> sync_names_in(const std::string& directory) {
  const Descriptor fd(uninterrupted([&] { return ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (fd.get() < 0) return failed(directory + ": open");
  if (uninterrupted([&] { return ::fsync(fd.get()); }) != 0) return failed(directory + ": fsync");
  return {};
}

// Creates the directory and its missing parents. Each new name is durable.
Result<> make_directories(const std::filesystem::path& path) {
  std::error_code error;
  if (path.empty() || std::filesystem::is_directory(path, error)) return {};
  const std::filesystem::path parent = path.parent_path();
  if (auto made = make_directories(parent); !made) return made;
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return failed_to_write(path.string() + ": mkdir", errno);
  return sync_names_in(parent.empty() ? "." : parent.string());
}

Result<std::unique_ptr<AsyncIo>> choose(node::Loop& loop, RealFiles::Method method, std::string& name) {
  name = "a thread with pwritev";
  if (method == RealFiles::Method::thread) return make_thread_io(loop);
  auto ring = make_ring_io(loop);
  if (ring) {
    name = "io_uring";
    return ring;
  }
  if (method == RealFiles::Method::io_uring) return ring;
  name += " (" + ring.error().text + ")";
  return make_thread_io(loop);
}

}  // namespace

RealFiles::RealFiles(std::string root, std::unique_ptr<AsyncIo> io, std::string method)
    : root_(std::move(root)),
      spare_(std::make_shared<SpareBuffer>()),
      io_(std::move(io)),
      method_(std::move(method)) {}

RealFiles::~RealFiles() {
  io_.reset();
  for (const int fd : locks_) ::close(fd);
}

Result<std::unique_ptr<RealFiles>> RealFiles::make(node::Loop& loop, const std::string& root, Method method) {
  if (auto made = make_directories(root); !made) return fail(made);
  return look_at(loop, root, method);
}

Result<std::unique_ptr<RealFiles>> RealFiles::look_at(node::Loop& loop, const std::string& root, Method method) {
  std::string name;
  auto io = choose(loop, method, name);
  if (!io) return fail(io);
  return std::unique_ptr<RealFiles>(new RealFiles(root, std::move(*io), std::move(name)));
}

std::string RealFiles::full(const std::string& path) const { return root_ + "/" + path; }

Result<std::unique_ptr<File>> RealFiles::open(const std::string& path, OpenMode mode) {
  int flags = O_CLOEXEC;
  switch (mode) {
    case OpenMode::read: flags |= O_RDONLY; break;
    case OpenMode::read_write: flags |= O_RDWR; break;
    case OpenMode::create: flags |= O_RDWR | O_CREAT | O_EXCL; break;
  }
  const std::string name = full(path);
  const int fd = open_file(name, flags);
  if (fd < 0) return failed(name + ": open");
  read_no_more_than_asked(fd);
  auto file = std::make_unique<RealFile>(*io_, spare_, written_, name, fd);
  if (mode != OpenMode::read_write) return file;
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return fail(Code::busy, name + " is still being written by the kernel for a process that has ended: try again");
  }
  (void)::flock(fd, LOCK_UN);
  return file;
}

Result<std::vector<std::string>> RealFiles::list(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(full(directory), error), end; !error && at != end; at.increment(error)) {
    names.push_back(at->path().filename().string());
  }
  if (error) return fail(Code::io, full(directory) + ": list: " + error.message());
  std::ranges::sort(names);
  return names;
}

Result<bool> RealFiles::exists(const std::string& path) {
  struct stat about {};
  if (::stat(full(path).c_str(), &about) == 0) return true;
  if (errno == ENOENT) return false;
  return failed(full(path) + ": stat");
}

Result<FileType> RealFiles::type_of(const std::string& path) {
  using Kind = FileType::Kind;
  struct stat about {};
  if (::lstat(full(path).c_str(), &about) != 0) {
    if (errno == ENOENT || errno == ENOTDIR) return FileType{};
    return failed(full(path) + ": stat");
  }
  const bool is_link = S_ISLNK(about.st_mode);
  if (is_link && ::stat(full(path).c_str(), &about) != 0) return FileType{.kind = Kind::missing, .is_link = true};
  const Kind kind = S_ISDIR(about.st_mode) ? Kind::directory : S_ISREG(about.st_mode) ? Kind::file : Kind::other;
  return FileType{.kind = kind, .is_link = is_link};
}

Result<std::uint64_t> RealFiles::size_of(const std::string& path) {
  struct stat about {};
  if (::stat(full(path).c_str(), &about) != 0) return failed(full(path) + ": stat");
  return static_cast<std::uint64_t>(about.st_size);
}

Result<> RealFiles::rename(const std::string& from, const std::string& to) {
  if (::rename(full(from).c_str(), full(to).c_str()) != 0) return failed(full(from) + ": rename to " + full(to));
  return {};
}

Result<> RealFiles::remove(const std::string& path) {
  if (std::remove(full(path).c_str()) != 0) return failed(full(path) + ": remove");  // works for files and directories
  return {};
}

Result<> RealFiles::make_directory(const std::string& path) { return make_directories(full(path)); }

Result<> RealFiles::sync_directory(const std::string& directory) { return sync_names_in(full(directory)); }

Result<> RealFiles::link(const std::string& from, const std::string& to) {
  if (::link(full(from).c_str(), full(to).c_str()) == 0) return {};
  if (errno == EEXIST) return fail(Code::already_present, full(to) + " already exists");
  const int number = errno;
  // Linux refuses a second name for a symbolic link that another user has made. A copy of the link is as good.
  std::error_code not_copied;
  if (number == EPERM) std::filesystem::copy_symlink(full(from), full(to), not_copied);
  if (number == EPERM && !not_copied) return {};
  return std::unexpected(system_error(full(from) + ": link to " + full(to), number));
}

Result<std::shared_ptr<node::SendableFile>> RealFiles::open_to_send(const std::string& path) {
  const std::string name = full(path);
  const int fd = uninterrupted([&] { return ::open(name.c_str(), O_RDONLY | O_CLOEXEC); });
  if (fd < 0) return failed(name + ": open");
  read_no_more_than_asked(fd);
  auto file = std::make_shared<RealSendableFile>(name, fd);
  if (auto looked = file->look(); !looked) return fail(looked);
  return file;
}

// Absolute, because the receiver may have another working directory.
Result<std::string> RealFiles::system_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(full(path), error);
  if (error) return fail(Code::io, full(path) + ": " + error.message());
  return absolute.lexically_normal().string();
}

Result<Space> RealFiles::space() {
  struct statvfs about {};
  if (::statvfs(root_.c_str(), &about) != 0) return failed(root_ + ": statvfs");
  if (about.f_blocks == 0) return fail(Code::unsupported, root_ + ": the file system does not report its size");
  return Space{.total = std::uint64_t{about.f_blocks} * about.f_frsize,
               .free = std::uint64_t{about.f_bavail} * about.f_frsize};
}

namespace {

bool is_open_in_this_process(const std::string& path) {
  std::error_code error;
  std::filesystem::directory_iterator open("/proc/self/fd", error);
  for (; !error && open != std::filesystem::directory_iterator(); open.increment(error)) {
    std::error_code closed;
    if (std::filesystem::equivalent(open->path(), path, closed)) return true;
  }
  return false;
}

}  // namespace

Result<> RealFiles::lock(const std::string& path) {
  const std::string name = full(path);
  int fd = open_file(name, O_RDWR | O_CREAT);
  // Programs that only read need the lock too, to know that nobody writes elsewhere.
  if (const int cause = errno; fd < 0 && (cause == EROFS || cause == EACCES)) {
    fd = uninterrupted([&] { return ::open(name.c_str(), O_RDONLY | O_CLOEXEC); });
    if (fd < 0) return failed_to_write(name + ": open", cause);
  }
  if (fd < 0) return failed(name + ": open");
  if (uninterrupted([&] { return ::flock(fd, LOCK_EX | LOCK_NB); }) != 0) {
    const int number = errno;
    ::close(fd);
    if (number == EWOULDBLOCK && is_open_in_this_process(name)) {
      return fail(Code::busy, name + " is held by a node of this process, or of the one from which it was forked: stop "
                                     "that node, or choose another directory");
    }
    if (number == EWOULDBLOCK) {
      return fail(Code::busy, name + " is held by another process: stop that process, or choose another directory");
    }
    return std::unexpected(system_error(name + ": lock", number));
  }
  locks_.push_back(fd);
  return {};
}

// If no thread can be started, a helper runs in get(). An exception of a job reaches the caller there too.
void RealFiles::in_parallel(std::size_t count, const std::function<void(std::size_t)>& job) {
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    for (std::size_t number = next++; number < count; number = next++) job(number);
  };
  const std::size_t threads = std::min({count, parallel_threads_max, std::size_t{std::thread::hardware_concurrency()}});
  std::vector<std::future<void>> helpers;
  for (std::size_t started = 1; started < threads; ++started) {
    helpers.push_back(std::async(std::launch::async | std::launch::deferred, work));
  }
  work();
  for (std::future<void>& helper : helpers) helper.get();
}

}  // namespace zraft::storage
