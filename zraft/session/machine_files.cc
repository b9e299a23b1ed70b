// SPDX-License-Identifier: Apache-2.0
//
// See machine_files.h.
#include "zraft/session/machine_files.h"

#include <utility>

#include "zraft/node/snapshots.h"

namespace zraft::session {

node::SnapshotTask with_file(node::SnapshotTask task, const char* name, Bytes content) {
  return [task = std::move(task), name, content = std::move(content)](node::SnapshotWriter& writer) mutable {
    if (Result<> written = task(writer); !written) return written;
    if (Result<> begun = writer.begin(name); !begun) return begun;
    return writer.append(content);
  };
}

Result<Bytes> read_file(node::SnapshotReader& reader, const std::string& name) {
  const auto size = reader.size(name);
  if (!size) return fail(size);
  return reader.read(name, 0, *size);
}

std::vector<std::string> MachineFiles::files() const {
  std::vector<std::string> names = all_.files();
  std::erase(names, sessions_file);
  std::erase(names, node::bookmark_file);
  std::erase_if(names, is_entries_file);
  return names;
}

void MachineFiles::in_parallel(std::size_t count, const Job& job) {
  all_.in_parallel(count, [&job](std::size_t number, node::SnapshotReader& own) {
    MachineFiles rest(own);
    job(number, rest);
  });
}

}  // namespace zraft::session
