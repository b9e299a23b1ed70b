// SPDX-License-Identifier: Apache-2.0
//
// A FUSE file system that shows the directory BACKING at MOUNT, and makes each sync take SYNC_MS longer. It prints a
// line when it is mounted, and unmounts when its standard input ends. bench/slow_disk.py builds and runs it.
//
//   slow_disk BACKING MOUNT SYNC_MS
//
// The kernel caches pages, names and attributes, and handles locks, so mostly syncs reach this program. Syncs of
// different files overlap, and so do asynchronous direct writes to one file. Two limits come from the kernel: writes to
// a file wait during its fsync, and a blocking direct write arrives in pieces of 1 MiB, each of which is delayed.
#include <dirent.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace {

using Request = fuse_req_t;
using Node = fuse_ino_t;  // an O_PATH descriptor of the backing file, except for the root
using File = fuse_file_info;

constexpr double cache_seconds = 3600;  // nobody else changes the backing directory
constexpr unsigned max_requests = 512;  // concurrent requests; each needs a thread while it sleeps
constexpr std::uint64_t direct_bit = std::uint64_t{1} << 32;  // marks O_DIRECT in a file handle, above the descriptor

struct Known {
  int fd = -1;
  std::uint64_t lookups = 0;
};

int root = -1;
std::chrono::duration<double, std::milli> delay;
std::mutex mutex;
std::map<ino_t, Known> known;  // by backing inode, so that hard links are one node

int fd_of(Node node) { return node == FUSE_ROOT_ID ? root : static_cast<int>(node); }
int fd_of(const File* file) { return static_cast<int>(file->fh & ~direct_bit); }
std::string path_of(Node node) { return "/proc/self/fd/" + std::to_string(fd_of(node)); }
void reply(Request request, long result) { fuse_reply_err(request, result < 0 ? errno : 0); }

bool find(Node parent, const char* name, fuse_entry_param& entry) {
  const int fd = openat(fd_of(parent), name, O_PATH | O_NOFOLLOW);
  if (fd < 0) return false;
  fstat(fd, &entry.attr);
  const std::lock_guard lock(mutex);
  Known& node = known[entry.attr.st_ino];
  if (node.lookups++ == 0) node.fd = fd;
  if (node.fd != fd) close(fd);
  entry.ino = static_cast<Node>(node.fd);
  entry.attr_timeout = entry.entry_timeout = cache_seconds;
  return true;
}

// Answers a request that looks up or creates `name`. `result` is the return value of the system call.
void reply_entry(Request request, int result, Node parent, const char* name) {
  fuse_entry_param entry{};
  if (result < 0 || !find(parent, name, entry)) return reply(request, -1);
  fuse_reply_entry(request, &entry);
}

void forget(Request request, Node node, std::uint64_t lookups) {
  struct stat about{};
  if (node != FUSE_ROOT_ID && fstat(fd_of(node), &about) == 0) {
    std::unique_lock lock(mutex);
    known[about.st_ino].lookups -= lookups;
    if (known[about.st_ino].lookups == 0) {
      known.erase(about.st_ino);
      lock.unlock();  // closing a removed file can take long
      close(fd_of(node));
    }
  }
  fuse_reply_none(request);
}

void get_attributes(Request request, Node node, File*) {
  struct stat about{};
  if (fstat(fd_of(node), &about) < 0) return reply(request, -1);
  fuse_reply_attr(request, &about, cache_seconds);
}

// Changes only the mode and the size. Times stay in the kernel's cache: storing them would give each sync more to
// write.
void set_attributes(Request request, Node node, struct stat* to, int which, File* file) {
  const std::string path = path_of(node);
  if ((which & FUSE_SET_ATTR_MODE) != 0 && chmod(path.c_str(), to->st_mode) < 0) return reply(request, -1);
  if ((which & FUSE_SET_ATTR_SIZE) != 0 && truncate(path.c_str(), to->st_size) < 0) return reply(request, -1);
  get_attributes(request, node, file);
}

// Drops O_APPEND, because the kernel finds the end of the file itself. Opens writable files for reading too, because
// the kernel reads to fill a partly written page.
bool open_file(int directory, const char* name, mode_t mode, File* file) {
  const int access = (file->flags & O_ACCMODE) == O_RDONLY ? O_RDONLY : O_RDWR;
  const int fd = openat(directory, name, access | (file->flags & (O_CREAT | O_EXCL | O_TRUNC)), mode);
  if (fd < 0) return false;
  const bool is_direct = (file->flags & O_DIRECT) != 0;
  file->fh = static_cast<std::uint64_t>(fd) | (is_direct ? direct_bit : 0);
  file->direct_io = is_direct;
  file->keep_cache = 1;
  return true;
}

void open_node(Request request, Node node, File* file) {
  if (!open_file(AT_FDCWD, path_of(node).c_str(), 0, file)) return reply(request, -1);
  fuse_reply_open(request, file);
}

void create(Request request, Node parent, const char* name, mode_t mode, File* file) {
  fuse_entry_param entry{};
  if (!open_file(fd_of(parent), name, mode, file)) return reply(request, -1);
  if (find(parent, name, entry)) return (void)fuse_reply_create(request, &entry, file);
  reply(request, -1);
  close(fd_of(file));
}

void read_file(Request request, Node, std::size_t size, off_t offset, File* file) {
  std::vector<char> bytes(size);
  const ssize_t count = pread(fd_of(file), bytes.data(), size, offset);
  if (count < 0) return reply(request, -1);
  fuse_reply_buf(request, bytes.data(), static_cast<std::size_t>(count));
}

int slow_sync(int only_data, const File* file) {
  std::this_thread::sleep_for(delay);
  return only_data != 0 ? fdatasync(fd_of(file)) : fsync(fd_of(file));
}

// Delays only direct durable writes. After a durable write through its cache, the kernel requests a sync, which is
// delayed. With direct_io it requests none, and only sets O_DSYNC in the write. So both kinds are delayed once.
void write_file(Request request, Node, const char* bytes, std::size_t size, off_t offset, File* file) {
  const ssize_t count = pwrite(fd_of(file), bytes, size, offset);
  const bool is_durable = (file->fh & direct_bit) != 0 && (file->flags & O_DSYNC) != 0;
  if (count < 0 || (is_durable && slow_sync(1, file) < 0)) return reply(request, -1);
  fuse_reply_write(request, static_cast<std::size_t>(count));
}

void read_directory(Request request, Node, std::size_t size, off_t offset, File* file) {
  std::vector<char> in(size), out(size);
  const ssize_t count = lseek(fd_of(file), offset, SEEK_SET) < 0 ? -1 : getdents64(fd_of(file), in.data(), size);
  if (count < 0) return reply(request, -1);
  std::size_t used = 0;
  for (ssize_t at = 0; at < count;) {
    const auto* entry = reinterpret_cast<const dirent64*>(in.data() + at);
    struct stat about{};
    about.st_ino = entry->d_ino;
    about.st_mode = DTTOIF(entry->d_type);
    const auto need = fuse_add_direntry(request, out.data() + used, size - used, entry->d_name, &about, entry->d_off);
    if (need > size - used) break;
    used += need;
    at += entry->d_reclen;
  }
  fuse_reply_buf(request, out.data(), used);
}

fuse_lowlevel_ops operations() {
  fuse_lowlevel_ops ops{};
  ops.init = [](void*, fuse_conn_info* connection) {
    connection->want |= FUSE_CAP_WRITEBACK_CACHE;
    connection->max_background = connection->congestion_threshold = max_requests;
  };
  ops.lookup = [](Request r, Node parent, const char* name) { reply_entry(r, 0, parent, name); };
  ops.forget = forget;
  ops.getattr = get_attributes;
  ops.setattr = set_attributes;
  ops.mkdir = [](Request r, Node parent, const char* name, mode_t mode) {
    reply_entry(r, mkdirat(fd_of(parent), name, mode), parent, name);
  };
  ops.link = [](Request r, Node node, Node parent, const char* name) {
    reply_entry(r, linkat(AT_FDCWD, path_of(node).c_str(), fd_of(parent), name, AT_SYMLINK_FOLLOW), parent, name);
  };
  ops.unlink = [](Request r, Node parent, const char* name) { reply(r, unlinkat(fd_of(parent), name, 0)); };
  ops.rmdir = [](Request r, Node parent, const char* name) { reply(r, unlinkat(fd_of(parent), name, AT_REMOVEDIR)); };
  ops.rename = [](Request r, Node parent, const char* name, Node new_parent, const char* new_name, unsigned flags) {
    reply(r, renameat2(fd_of(parent), name, fd_of(new_parent), new_name, flags));
  };
  ops.create = create;
  ops.open = ops.opendir = open_node;
  ops.release = ops.releasedir = [](Request r, Node, File* file) { reply(r, close(fd_of(file))); };
  ops.read = read_file;
  ops.readdir = read_directory;
  ops.write = write_file;
  ops.fsync = ops.fsyncdir = [](Request r, Node, int only_data, File* file) { reply(r, slow_sync(only_data, file)); };
  ops.fallocate = [](Request r, Node, int mode, off_t offset, off_t size, File* file) {
    reply(r, fallocate(fd_of(file), mode, offset, size));
  };
  ops.statfs = [](Request r, Node) {
    struct statvfs about{};
    if (fstatvfs(root, &about) < 0) return reply(r, -1);
    fuse_reply_statfs(r, &about);
  };
  return ops;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fputs("usage: slow_disk BACKING MOUNT SYNC_MS\n", stderr);
    return 1;
  }
  root = open(argv[1], O_PATH | O_DIRECTORY);
  if (root < 0) {
    std::perror(argv[1]);
    return 1;
  }
  delay = decltype(delay)(std::atof(argv[3]));
  umask(0);  // the kernel has already applied the caller's umask
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  // Use real-time priority, because a real disk does not wait for a free processor. Only root gets this priority. The
  // policy must be round robin: in rmdir, the kernel may spin until another thread has run.
  const sched_param priority{.sched_priority = 1};
  sched_setscheduler(0, SCHED_RR, &priority);

  fuse_args arguments = FUSE_ARGS_INIT(1, argv);
  const fuse_lowlevel_ops ops = operations();
  fuse_session* session = fuse_session_new(&arguments, &ops, sizeof ops, nullptr);
  if (session == nullptr || fuse_session_mount(session, argv[2]) != 0) return 1;
  fuse_loop_config* config = fuse_loop_cfg_create();
  fuse_loop_cfg_set_max_threads(config, max_requests);
  std::thread([=] { fuse_session_loop_mt(session, config); }).detach();
  std::puts("mounted");
  std::fflush(stdout);
  while (std::getchar() != EOF) {
  }
  fuse_set_log_func([](fuse_log_level, const char*, va_list) {});  // the loop would complain of the closed device
  fuse_session_unmount(session);
  std::_Exit(0);
}
