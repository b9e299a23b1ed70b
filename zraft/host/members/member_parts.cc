// SPDX-License-Identifier: Apache-2.0
//
// See member_parts.h.
#include "zraft/host/members/member_parts.h"

#include "zraft/net/frame.h"
#include "zraft/node/guarded.h"

namespace zraft::host {
namespace {

// The largest command that fits into a message to another member. A longer command could never be committed.
constexpr std::size_t sendable_bytes_max = net::frame_body_max - (std::size_t{64} << 10);

// Makes sure that a snapshot is due before the log is full, by lowering the snapshot threshold and the retained bytes.
// Otherwise a full log would refuse commands for ever, because only a snapshot frees it.
void fit_snapshots_to_log(node::Node::Options& options) {
  raft::Config& core = options.core;
  std::uint64_t& due_after = options.snapshots.bytes;
  const std::uint64_t other_bytes = std::min(core.log_bytes_retained, core.log_bytes_max) + core.command_bytes_max;
  if (due_after == 0 || (other_bytes <= core.log_bytes_max && due_after <= core.log_bytes_max - other_bytes)) return;
  due_after = std::min<std::uint64_t>(due_after, core.log_bytes_max / 2);
  core.log_bytes_retained = std::min(core.log_bytes_retained, core.log_bytes_max / 8);
}

node::Node::Options node_options(const ShardContext& shard, const directories::CatalogueEntry& entry) {
  const Options& settings = shard.options;
  node::Node::Options options;
  options.sync_mode = settings.sync_mode;
  options.snapshot_overhead = shard.seams.snapshot_overhead;
  options.core.group = entry.group_id;
  options.core.self = entry.self;
  options.core.election_timeout = settings.election_timeout;
  options.core.heartbeat_interval = settings.heartbeat_interval;
  options.core.command_bytes_max = std::min(settings.command_bytes_max, sendable_bytes_max);
  options.core.uncommitted_bytes_max = settings.uncommitted_bytes_max;
  options.core.log_bytes_max = settings.log_bytes_max;
  options.core.log_bytes_retained = settings.log_bytes_retained;
  options.snapshots = settings.snapshots;
  options.machine_patience = settings.machine_patience;
  fit_snapshots_to_log(options);
  options.core.replication = settings.replication;
  options.core.quiesce_after = std::max(settings.quiesce_after, Duration{});
  // The seed must differ between members, so that they draw different timeouts even on hosts with the same seed. It
  // must also change when a member restarts. Otherwise the member would reuse the random ids of its ReadIndex requests,
  // and could accept a late answer to an old request (P37 in test/pitfalls.md).
  options.core.seed = settings.seed + shard.members_ended;
  for (const std::uint64_t mixed_in : {entry.self.value, entry.group_id.value}) {
    options.core.seed = Random(Random(options.core.seed).next() + mixed_in).next();
  }
  options.core.lease_reads = settings.lease_reads;
  options.core.promised_until = shard.promised_until;
  options.core.check_laws = settings.check_laws;
  return options;
}

}  // namespace

std::unique_ptr<snapshots::PeerSnapshots> snapshots_of(ShardContext& shard, const directories::CatalogueEntry& entry,
                                                       snapshots::PeerSnapshots::Found found) {
  const Options& settings = shard.options;
  const auto tell = [&shard, entry](LogLevel level, std::string_view line) {
    shard.say(level, entry, ": " + std::string(line));
  };
  return std::make_unique<snapshots::PeerSnapshots>(
      snapshots::PeerSnapshots::Seams{.loop = shard.seams.loop,
                                      .network = shard.seams.network,
                                      .worker = shard.seams.snapshot_worker,
                                      .files = shard.seams.snapshot_files,
                                      .scrub_rate = settings.scrub_rate == 0 ? nullptr : &shard.scrub_rate},
      snapshots::PeerSnapshots::Settings{.hello = &shard.hello,
                                         .backups = settings.snapshot_backups,
                                         .backup_age = settings.snapshot_backup_age,
                                         .patience = settings.election_timeout * 3,
                                         .may_have_own_disk = &shard.seams.snapshot_files != &shard.seams.log_files},
      snapshots::PeerSnapshots::Peer{.group = entry.group_id,
                                     .self = entry.self,
                                     .backend = entry.backend,
                                     .directory = snapshots::snapshot_directory_of(entry.log)},
      std::move(found), shard.random.fork(), tell);
}

std::unique_ptr<Group> start_group(ShardContext& shard, const directories::CatalogueEntry& entry, PreparedPeer prepared,
                                   Group::Callbacks callbacks, std::function<Group*()> find) {
  for (const std::string& line : prepared.story) shard.say(LogLevel::warning, entry, ": " + line);
  const auto from_here = [&hello = shard.hello, find = std::move(find)](raft::Message message) {
    if (Group* const member = find()) deliver(*member, std::move(message), hello.address, hello.bulk_address);
  };
  const KeyFinder keys = prepared.machine->machine().key_finder();
  shard.events.member_runs(entry.group, keys);
  const bool can_sync = prepared.machine->can_sync();
  snapshots::PeerSnapshots::Found found{.complete = std::move(prepared.snapshots),
                                        .damaged = std::move(prepared.damaged),
                                        .index_min = can_sync ? prepared.recovered.base.last.index : raft::Index{},
                                        .can_sync = can_sync};
  Group::Parts parts{.machine = std::move(prepared.machine),
                     .snapshots = snapshots_of(shard, entry, std::move(found)),
                     .transport = shard.mesh->transport_for(entry.group_id, entry.self, from_here),
                     .log = shard.wal->log_of(entry.log),
                     .keys = keys};
  node::Node::Options options = node_options(shard, entry);
  options.half_fetched = prepared.half_fetched;
  return std::make_unique<Group>(shard, entry, std::move(parts), options, std::move(prepared.recovered),
                                 std::move(callbacks));
}

// For a snapshot offer, first records where to fetch the snapshot. Without a `bulk_address`, the sender's address in
// the membership is preferred to `address`, which may be unreachable or missing from the sender's certificate.
void deliver(Group& member, raft::Message message, const std::string& address, const std::string& bulk_address) {
  if (std::holds_alternative<raft::OfferSnapshot>(message.body)) {
    std::string source = bulk_address;
    if (source.empty()) {
      const auto named = net::parse_peer(member.peer_of(message.from));
      source = named && member.transport().reached_since(message.from) ? named->address : address;
    }
    if (!source.empty()) member.snapshots().learn(message.from, source);
  }
  member.receive(std::move(message));
}

void tell_program(const ShardContext& shard, const MemberEvent& event) {
  const auto call = [&](const char* name, const std::function<void()>& callback) {
    const Instant begun = shard.loop.now();
    const Result<> returned = node::guarded([&] { return callback(), Result<>(); }, name);
    const Duration took = shard.loop.now() - begun;
    if (!returned) shard.host.say(LogLevel::error, "group " + event.group + ": " + returned.error().text);
    if (took < shard.options.election_timeout / 2) return;
    shard.host.say(LogLevel::error, "group " + event.group + ": " + name + " has blocked the loop of all groups for " +
                                        std::to_string(took.to_milliseconds()) + " ms; do its work on another thread");
  };
  if (shard.options.on_member) call("on_member", [&] { shard.options.on_member(event); });
  const bool leads = event.what == MemberEvent::What::leadership_start;
  if (shard.options.on_leadership && (leads || event.what == MemberEvent::What::leadership_end)) {
    call("on_leadership", [&] { shard.options.on_leadership(event.group, leads); });
  }
}

}  // namespace zraft::host
