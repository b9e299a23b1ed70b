// SPDX-License-Identifier: Apache-2.0
//
// See mirror.h.
#include "sim/mirror.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <memory>
#include <vector>

#include "sim/disk.h"

namespace zraft::sim {
namespace {

// Returns the entries of a real directory, or none if it does not exist. They are sorted, so that the order of the file
// system does not affect the trace.
std::vector<std::filesystem::path> real_entries_of(const std::filesystem::path& directory) {
  std::error_code missing;
  std::vector<std::filesystem::path> entries(std::filesystem::directory_iterator(directory, missing), {});
  std::ranges::sort(entries);
  return entries;
}

}  // namespace

Result<std::string> Mirror::lend(const Disk& disk, const std::string& directory) {
  const std::filesystem::path twin = root_ / directory;
  std::error_code error;
  std::filesystem::create_directories(twin, error);
  if (error) return fail(Code::io, "cannot create " + twin.string() + ": " + error.message());
  if (is_of_machine(directory)) return twin.string();
  for (const std::string& name : disk.names_in(directory)) {
    const Disk::InodePtr inode = disk.find(directory + "/" + name);
    if (inode->is_directory) {
      if (auto lent = lend(disk, directory + "/" + name); !lent) return lent;
    } else if (!std::filesystem::exists(twin / name, error)) {
      // Never overwrite an existing real file, because a state machine may have linked to it.
      std::ofstream file(twin / name, std::ios::binary);
      if (!(file << inode->seen << std::flush)) return fail(Code::io, "cannot write " + (twin / name).string());
    }
  }
  return twin.string();
}

Result<> Mirror::take_back(Disk& disk, const std::string& directory) {
  for (const std::filesystem::path& entry : real_entries_of(root_ / directory)) {
    const std::string path = (std::filesystem::path(directory) / entry.filename()).string();
    if (disk.find(path) != nullptr) continue;
    auto inode = std::make_shared<Disk::Inode>();
    std::error_code error;
    // In a snapshot's directory, a symbolic link to a regular file counts as a copy of that file.
    inode->is_link = std::filesystem::is_symlink(entry, error) &&
                     (is_of_machine(directory) || !std::filesystem::is_regular_file(entry, error));
    inode->is_directory = !inode->is_link && std::filesystem::is_directory(entry, error);
    if (!inode->is_directory && !inode->is_link && !is_of_machine(directory)) {
      std::ifstream file(entry, std::ios::binary);
      if (!file) return fail(Code::io, "cannot read " + entry.string());
      disk.write(*inode, 0, Bytes(std::istreambuf_iterator<char>(file), {}));
    }
    disk.link(path, std::move(inode));
  }
  return {};
}

void Mirror::forget(const std::string& path) {
  std::error_code ignored;
  std::filesystem::remove_all(root_ / path, ignored);
}

void Mirror::on_end_of_process() {
  for (const std::filesystem::path& entry : real_entries_of(root_)) {
    if (entry.filename() != machines_) forget(entry.filename());
  }
}

}  // namespace zraft::sim
