// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes etcd's YAML settings file. The text of each reported problem must begin with the path of the file and a colon.
#include <sys/mman.h>
#include <unistd.h>

#include "fuzz/fuzzer.h"
#include "server/etcd_flags/yaml_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace zraft;
  static const int file = ::memfd_create("settings", MFD_CLOEXEC);
  const auto length = static_cast<ssize_t>(size);
  CHECK(::ftruncate(file, length) == 0 && ::pwrite(file, data, size, 0) == length, "memory takes everything");
  const std::string path = "/proc/self/fd/" + std::to_string(file);
  server::CommandLine asked;
  CHECK(server::etcd_flags::read_yaml_file(path, asked).is_from_file, "the file can be read");
  for (const std::string& problem : asked.problems) CHECK(problem.starts_with(path + ":"), problem);
  return 0;
}
