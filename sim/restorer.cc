// SPDX-License-Identifier: Apache-2.0
//
// See restorer.h.
#include "sim/restorer.h"

#include <utility>

#include "zraft/base/check.h"

namespace zraft::sim {

namespace {

constexpr const char* file = "group.bak";

}  // namespace

Restorer::Restorer(World& world, Fabric& fabric, HostId id, std::vector<std::string> hosts)
    : world_(world),
      fabric_(fabric),
      hosts_(std::move(hosts)),
      random_(world.fork()),
      process_(world.start(id, 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(id)),
      worker_(world, process_, Duration::milliseconds(1)),
      disk_(world, id, {}),
      files_(disk_, process_) {}

Restorer::~Restorer() {
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

void Restorer::take(const std::string& group, std::function<void(Result<backup::Backup>)> done) {
  backup_ = std::make_unique<backup::BackupJob>(
      backup::BackupJob::Seams{.loop = loop_, .network = network_, .worker = worker_, .files = files_},
      backup::BackupOptions{.hosts = hosts_, .group = group, .file = file}, random_.fork(), std::move(done));
}

void Restorer::restore(const std::string& group, std::vector<std::string> peers, Duration time_limit, std::uint64_t now,
                       std::function<void(Result<backup::Restoration>)> done) {
  auto opened = backup::open_backup(files_, file);
  CHECK(opened.has_value(), "the backup cannot be read");
  const backup::RestoreOptions options{.file = file, .group = group, .peers = std::move(peers), .timeout = time_limit};
  restoration_ = std::make_unique<backup::RestoreJob>(loop_, network_, options, std::move(*opened), now, random_.fork(),
                                                      std::move(done));
}

}  // namespace zraft::sim
