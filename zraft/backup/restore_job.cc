// SPDX-License-Identifier: Apache-2.0
//
// See restore_job.h.
#include "zraft/backup/restore_job.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/async_admin.h"
#include "zraft/backup/backup_file.h"
#include "zraft/base/digest.h"
#include "zraft/net/address.h"

namespace zraft::backup {

// The log of the new group begins above every index that the former group can have reached, because indexes are also
// the versions of keys, the fencing tokens and the ids of sessions. A group that commits less than a million entries a
// second never reaches the microseconds since 1970, however often it was restored. If the clock is wrong, at least
// `indexes_skipped_min` are skipped. All these numbers fit into a double, as JavaScript needs, until 2255.
raft::Index beginning_after(raft::Index last, std::uint64_t now) {
  return {std::max(last.value + raft::indexes_skipped_min, now)};
}

namespace {

RestoreSource source_of_backup(const std::shared_ptr<const BackupReader>& backup, const std::string& file,
                               std::uint64_t now) {
  RestoreSource source{.summary = summary_of(backup->header(), file, backup->bytes()),
                       .manifest = backup->header().manifest,
                       .files = files_of(backup)};
  source.manifest.meta.last.index = beginning_after(source.manifest.meta.last.index, now);
  return source;
}

std::uint32_t digest_of(const storage::SnapshotManifest& manifest) {
  std::uint64_t hash = 0;
  for (const storage::SnapshotFile& file : manifest.files) {
    hash = mix(hash, file.size);
    for (const std::uint32_t chunk : file.chunks) hash = mix(hash, std::uint64_t{chunk});
  }
  return std::max<std::uint32_t>(static_cast<std::uint32_t>(hash >> 32U), 1);
}

}  // namespace

RestoreJob::RestoreJob(node::Loop& loop, node::Network& network, const RestoreOptions& options,
                       const std::shared_ptr<const BackupReader>& backup, std::uint64_t now, Random random,
                       MoveOnlyFunction<void(Result<Restoration>)> done)
    : RestoreJob(loop, network, options, source_of_backup(backup, options.file, now), random, std::move(done)) {}

RestoreJob::RestoreJob(node::Loop& loop, node::Network& network, RestoreOptions options, RestoreSource source,
                       Random random, MoveOnlyFunction<void(Result<Restoration>)> done)
    : loop_(loop),
      network_(network),
      options_(std::move(options)),
      source_(std::move(source)),
      done_(std::move(done)),
      client_(loop, network,
              {.hosts = {net::parse_peer(options_.peers.front())->address},
               .group = options_.group,
               .name = "zraft restore"},
              random.fork()),
      restoration_{.backup = source_.summary,
                   .group = options_.group,
                   .group_id = {},
                   .peers = {},
                   .digest = options_.digest != 0 ? options_.digest : digest_of(source_.manifest)} {
  for (const std::string& peer : options_.peers) restoration_.peers.push_back({.name = peer, .problem = {}});
  options_.is_dry_run ? check() : restore(random);
}

void RestoreJob::restore(Random random) {
  const client::NewGroup group{
      .name = options_.group, .peers = options_.peers, .backend = source_.manifest.backend};
  client::restore_group(
      loop_, client_, group, [this](const net::RestorePeer& first, auto sent) { upload(first, std::move(sent)); },
      options_.timeout, random,
      [this](const Result<>& restored) {
        if (!restored) return done_(fail(restored));
        done_(std::move(restoration_));
      },
      source_.manifest.meta.last.term, restoration_.digest);
}

void RestoreJob::check() {
  unanswered_ = restoration_.peers.size();
  for (Restoration::Peer& peer : restoration_.peers) {
    const net::CheckPeer body{options_.group, peer.name, source_.manifest.backend};
    client_.ask(net::parse_peer(peer.name)->address, body, loop_.now() + options_.timeout,
                [this, &peer](const net::Reply& reply) {
                  peer.problem = reply.error;
                  if (--unanswered_ == 0) on_checked();
                });
  }
}

void RestoreJob::on_checked() {
  std::vector<std::string> hosts;
  for (const Restoration::Peer& peer : restoration_.peers) hosts.push_back(net::parse_peer(peer.name)->address);
  if (const Result<> good = client::check_clusters(client_, hosts); !good) return done_(fail(good));
  done_(std::move(restoration_));
}

void RestoreJob::upload(const net::RestorePeer& first, MoveOnlyFunction<void(Result<>)> done) {
  restoration_.group_id = first.group_id;
  auto snapshot = snapshot_for(first, source_);
  upload_ = std::make_unique<SnapshotUpload>(loop_, network_,
                                             SnapshotUpload::Wanted{.peer = first,
                                                                    .snapshot = std::move(snapshot),
                                                                    .bytes_per_second = options_.bytes_per_second,
                                                                    .progress = options_.progress},
                                             [this, done = std::move(done)](Result<> sent) mutable {
                                               // Closes the connection, so that the host removes an unfinished state.
                                               upload_.reset();
                                               done(std::move(sent));
                                             });
}

}  // namespace zraft::backup
