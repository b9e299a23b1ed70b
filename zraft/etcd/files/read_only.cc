// SPDX-License-Identifier: Apache-2.0
//
// See read_only.h.
#include "zraft/etcd/files/read_only.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <system_error>

namespace zraft::etcd {
namespace {

std::unexpected<Error> cannot_read(const std::string& path) {
  const int why = errno;
  const std::string advice = why == EACCES ? "; run zraft as the user of etcd" : "";
  return fail(why == ENOENT ? Code::not_found : Code::io,
              "cannot read " + path + ": " + std::generic_category().message(why) + advice);
}

// Opens the file for reading without updating its access time. Only the file's owner may use O_NOATIME, so for other
// users the open is repeated without that flag. O_NONBLOCK avoids a hang if the path is a pipe.
int open_untouched(const std::string& path, int flags) {
  flags |= O_RDONLY | O_CLOEXEC | O_NONBLOCK;
  const int descriptor = ::open(path.c_str(), flags | O_NOATIME);
  return descriptor < 0 && errno == EPERM ? ::open(path.c_str(), flags) : descriptor;
}

class OpenFile {
 public:
  OpenFile(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  ~OpenFile() { ::close(descriptor_); }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;

  [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const {
    Bytes bytes(length, '\0');
    for (std::size_t done = 0; done < length;) {
      const ssize_t got = ::pread(descriptor_, bytes.data() + done, length - done, static_cast<off_t>(offset + done));
      if (got == 0) return fail(Code::io, path_ + " has become shorter while it was read; try again");
      if (got < 0 && errno != EINTR) return cannot_read(path_);
      done += static_cast<std::size_t>(std::max<ssize_t>(got, 0));
    }
    return bytes;
  }

 private:
  const int descriptor_;
  const std::string path_;
};

Result<Input> open_input(const std::string& path, bool locks) {
  const int descriptor = open_untouched(path, 0);
  if (descriptor < 0) return cannot_read(path);
  const auto file = std::make_shared<const OpenFile>(descriptor, path);
  if (locks && ::flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return fail(Code::busy, "etcd has " + path + " open; stop etcd first");
  }
  struct stat about{};
  if (::fstat(descriptor, &about) != 0) return cannot_read(path);
  return Input{.name = path,
               .size = static_cast<std::uint64_t>(about.st_size),
               .read = [file](std::uint64_t offset, std::size_t length) { return file->read(offset, length); }};
}

}  // namespace

Result<Input> open_read_only(const std::string& path) { return open_input(path, /*locks=*/true); }

Result<Input> open_beside_etcd(const std::string& path) { return open_input(path, /*locks=*/false); }

Result<std::vector<std::string>> names_in(const std::string& folder, const std::string& suffix) {
  std::vector<std::string> names;
  const int descriptor = open_untouched(folder, O_DIRECTORY);
  if (descriptor < 0 && (errno == ENOENT || errno == ENOTDIR)) return names;
  if (descriptor < 0) return cannot_read(folder);
  const std::unique_ptr<DIR, decltype([](DIR* open) { ::closedir(open); })> list(::fdopendir(descriptor));
  if (list == nullptr) {
    auto error = cannot_read(folder);
    ::close(descriptor);
    return error;
  }
  while (true) {
    errno = 0;
    const dirent* entry = ::readdir(list.get());  // NOLINT(concurrency-mt-unsafe): no other thread has this list
    if (entry == nullptr) break;
    if (std::string name = entry->d_name; name.ends_with(suffix)) names.push_back(std::move(name));
  }
  if (errno != 0) return cannot_read(folder);
  std::ranges::sort(names);
  return names;
}

}  // namespace zraft::etcd
