// SPDX-License-Identifier: Apache-2.0
//
// See backup_job.h.
#include "zraft/backup/backup_job.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/base/versions.h"
#include "zraft/net/address.h"

namespace zraft::backup {
namespace {

constexpr Duration write_timeout = Duration::seconds(3600);  // for a member to write its snapshot
constexpr Duration silence_max = Duration::seconds(60);      // a host may be configured to send slowly
constexpr Duration look_pause = Duration::milliseconds(100);
constexpr Duration progress_pause = Duration::milliseconds(250);

bool can_deliver(const client::MemberStatus& member) {
  using enum net::MemberRole;
  return member.error.code == Code::ok && !member.status.is(removed, loading, stopped, damaged) &&
         net::parse_peer(member.peer).has_value();
}

Error no_leader(const std::string& group) {
  return {Code::not_leader,
          "no leader confirms that a member has all writes of " + group +
              "; see zraft health. To save all that one node has, stop it, and run there: " +
              client::shell_line(client::command_of({}, "backup", {group, "FILE"}, {"--data", "DIR"}))};
}

BackupJob::Custom with_file(BackupJob::Seams seams, const std::string& file, Random random) {
  return {seams.loop, seams.network, seams.worker,
          to_file(seams.files, file, file + ".tmp-" + std::to_string(random.next()))};
}

}  // namespace

BackupJob::BackupJob(Seams seams, BackupOptions options, Random random, MoveOnlyFunction<void(Result<Backup>)> done)
    : BackupJob(with_file(seams, options.file, random), options, random, std::move(done)) {}

BackupJob::BackupJob(Custom seams, BackupOptions options, Random random, MoveOnlyFunction<void(Result<Backup>)> done)
    : seams_(std::move(seams)),
      options_(std::move(options)),
      random_(random),
      done_(std::move(done)),
      client_(seams_.loop, seams_.network,
              {.hosts = options_.hosts, .group = options_.group, .name = "zraft backup", .origin = seams_.origin},
              random_.fork()),
      tasks_(seams_.worker),
      rate_(seams_.loop, options_.bytes_per_second) {
  look();
}

void BackupJob::look() {
  client::gather_status(seams_.loop, client_, options_.hosts, options_.group, seams_.loop.now() + options_.timeout,
                        [this](std::vector<client::MemberStatus> members) { choose(std::move(members)); });
}

void BackupJob::choose(std::vector<client::MemberStatus> members) {
  last_failure_ = {Code::not_found, "no running member of the group " + options_.group + " was found"};
  for (const client::MemberStatus& member : members) {
    if (member.error.code != Code::ok) last_failure_ = member.error;
  }
  if (const Result<> one = client::check_one_group(members); !one) return done_(fail(one));
  const std::vector<net::PeerStatus> statuses = client::statuses_in(members);
  const auto led = std::ranges::find_if(statuses, [](const net::PeerStatus& row) { return !row.leader.empty(); });
  rival_.clear();
  for (const net::PeerStatus& row : statuses) {
    const bool is_other = led != statuses.end() && row.group_id != led->group_id && !row.backend.empty();
    if (is_other && !client::is_needless(row, statuses)) rival_ = row.peer;
  }
  const bool is_any_loading = std::ranges::any_of(members, [](const client::MemberStatus& member) {
    return member.error.code == Code::loading || member.status.is(net::MemberRole::loading);
  });
  std::erase_if(members, [](const client::MemberStatus& member) { return !can_deliver(member); });
  const client::MemberStatus* const leader = client::leader_of(members);
  const raft::Index committed = leader == nullptr ? raft::Index{UINT64_MAX} : leader->status.commit;
  // An earlier node cannot ask the leader, so its status has to do.
  const std::size_t unled = std::erase_if(members, [committed](const client::MemberStatus& member) {
    const net::PeerStatus& status = member.status;
    return status.leader.empty() || (status.version_newest < versions::v13 && status.applied < committed);
  });
  lacks_leader_ = unled > 0 || is_any_loading;
  if (lacks_leader_) last_failure_ = no_leader(options_.group);
  // Of members that have applied the same, the leader comes last: it has other work to do.
  std::ranges::sort(members, {}, [](const client::MemberStatus& member) {
    return std::tuple(member.status.applied, !member.status.is(net::MemberRole::leader), member.peer);
  });
  members_ = std::move(members);
  ask_next();
}

void BackupJob::ask_next() {
  if (members_.empty() && lacks_leader_ && seams_.loop.now() + look_pause < deadline_) {
    progress_timer_ = seams_.loop.wake_at(seams_.loop.now() + look_pause, [this] { look(); });
    return;
  }
  if (members_.empty()) return done_(std::unexpected(last_failure_));
  member_ = std::move(members_.back());
  members_.pop_back();
  if (seams_.takes_existing) return fetch();
  if (options_.progress) options_.progress({.what = "waiting for a snapshot of " + member_.peer, .fetching = {}});
  is_awaiting_snapshot_ = true;
  client_.ask(net::parse_peer(member_.peer)->address, net::SaveSnapshot{.group = options_.group, .is_current = true},
              seams_.loop.now() + write_timeout, [this](const net::Reply& reply) {
                is_awaiting_snapshot_ = false;
                if (reply.error.code == Code::ok) return fetch();
                last_failure_ = {reply.error.code, member_.peer + ": " + reply.error.text};
                const Code code = reply.error.code;
                if (code == Code::not_leader || code == Code::timeout || code == Code::leader_changed) {
                  lacks_leader_ = true;
                  last_failure_ = no_leader(options_.group);
                }
                ask_next();
              });
}

void BackupJob::fetch() {
  writer_ = std::make_shared<BackupWriter>(seams_.open, options_.group);
  fetcher_ = std::make_unique<snapshots::SnapshotFetcher>(
      snapshots::SnapshotFetcher::Seams{
          .loop = seams_.loop, .network = seams_.network, .tasks = tasks_, .rate = &rate_},
      snapshots::SnapshotFetcher::Settings{.hello = net::hello_of_client("zraft backup", seams_.origin),
                                           .patience = silence_max,
                                           .tries_again = false},
      snapshots::SnapshotFetcher::Wanted{.group = member_.status.group_id,
                                         .self = {},
                                         .from = member_.status.self,
                                         .address = net::parse_peer(member_.peer)->address,
                                         .target = writer_,
                                         .backend = member_.status.backend},
      random_.fork(), nullptr, [this](const Result<storage::SnapshotManifest>& fetched) { on_fetched(fetched); });
  if (options_.progress) show_progress();
}

void BackupJob::on_fetched(const Result<storage::SnapshotManifest>& fetched) {
  seams_.loop.cancel(progress_timer_);
  fetcher_.reset();
  if (fetched) {
    Backup taken = summary_of(writer_->header(), options_.file, writer_->bytes(), member_.peer);
    taken.rival = rival_;
    return done_(std::move(taken));
  }
  // The fetcher's last task may still write to the file.
  tasks_.run([writer = writer_] { writer->discard(); },
             [this, why = fetched.error()] {
               if (writer_->has_failed()) return done_(std::unexpected(why));
               // A broken connection is an error `io`.
               const Code code = why.code == Code::io ? Code::all_failed : why.code;
               last_failure_ = {code, member_.peer + ": " + why.text};
               ask_next();
             });
}

void BackupJob::show_progress() {
  progress_timer_ = seams_.loop.wake_at(seams_.loop.now() + progress_pause, [this] {
    const auto progress = fetcher_->progress();
    options_.progress({.what = "fetching the snapshot",
                       .fetching = {{.peer = member_.peer,
                                     .progress = {.index = progress.position.index,
                                                  .bytes = progress.bytes,
                                                  .bytes_total = progress.bytes_total,
                                                  .bytes_per_second = progress.bytes_per_second}}}});
    show_progress();
  });
}

}  // namespace zraft::backup
