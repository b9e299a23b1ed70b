// SPDX-License-Identifier: Apache-2.0
//
// See cluster_calls.h.
#include "zraft/etcd/calls/cluster_calls.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/admin/async_admin.h"
#include "zraft/base/checksum.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/calls/node_health.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

constexpr std::int64_t timeouts_for_transfer = 10;
constexpr Duration defragment_time = Duration::seconds(3600);
// How much a fully defragmented snapshot may exceed the store's data, because it also holds sessions and users.
constexpr std::uint64_t other_files_bytes = std::uint64_t{16} << 20;

const Status no_downgrade{Status::Code::failed_precondition, "etcdserver: no inflight downgrade job"};
const Status no_target_version{Status::Code::invalid_argument, "etcdserver: invalid downgrade target version"};

// The hash that etcd reports for an empty store. 0 would not do, because JSON omits a field that is 0.
constexpr std::uint32_t hash_of_no_keys = 1'084'519'789;
const kv::KeyRange hashed_keys{.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)};

// Returns the store's replicated alarms, plus any local alarm of this node's member. A local alarm is not replicated:
// the other members neither list it nor are affected by it.
std::vector<pb::AlarmMember> alarms_of(const GroupClient& group) {
  std::vector<pb::AlarmMember> alarms;
  const auto add_alarm = [&alarms](std::uint64_t member, pb::AlarmType type) {
    alarms.emplace_back().set_memberid(member);
    alarms.back().set_alarm(type);
  };
  for (const std::uint64_t member : group.reads().alarms()) add_alarm(member, pb::NOSPACE);
  const Health::Alarm own = alarm_of(group);
  if (own == Health::Alarm::corrupt) add_alarm(group.status().member_id(), pb::CORRUPT);
  if (own == Health::Alarm::no_space && alarms.empty()) add_alarm(group.status().member_id(), pb::NOSPACE);
  return alarms;
}

void send_status(const GroupClient& group, kv::Revision revision, const Reply<pb::StatusResponse>& reply) {
  const net::PeerStatus& member = group.status().member();
  pb::StatusResponse answer;
  group.complete(*answer.mutable_header());
  answer.mutable_header()->set_revision(revision.value);
  answer.set_version(etcd_version);
  answer.set_storageversion("3.6.0");
  answer.mutable_downgradeinfo();  // etcd always sends it
  for (const raft::Member& one : member.membership.members) {
    if (one.peer == member.leader) answer.set_leader(public_id_of(member.membership, one.id));
  }
  if (answer.leader() == 0) answer.add_errors("etcdserver: no leader");
  if (group.status().leader_problem().empty() && !group.status().problem().empty())
    answer.add_errors(group.status().problem());
  for (const pb::AlarmMember& alarm : alarms_of(group)) {
    answer.add_errors("memberID:" + std::to_string(alarm.memberid()) + " alarm:" + pb::AlarmType_Name(alarm.alarm()));
  }
  answer.set_raftindex(member.commit.value);
  answer.set_raftappliedindex(member.applied.value);
  answer.set_raftterm(group.status().term().value);
  const raft::Member* self = member.membership.find(member.self);
  answer.set_islearner(self == nullptr || member_of(member.membership, *self).is_learner);
  // The size is at least 1, because etcdctl divides by it.
  answer.set_dbsize(std::max<std::int64_t>(static_cast<std::int64_t>(member.data_bytes), 1));
  answer.set_dbsizeinuse(answer.dbsize());
  answer.set_dbsizequota(static_cast<std::int64_t>(member.quota_bytes));
  reply(answer);
}

// Serves the method Status. Reads the store's revision first, because that read waits until a newly started member is
// ready. Only then fetches the member's status.
void status(GroupClient& group, const pb::StatusRequest& /*request*/, const Reply<pb::StatusResponse>& reply) {
  group.read_here(nullptr, kv::ReadOverview{}, [&group, reply](auto read) {
    if (!read) return reply.refuse(read.error());
    const auto* overview = std::get_if<kv::Overview>(&*read);
    group.status().learn([&group, revision = overview == nullptr ? 0 : overview->revision, reply] {
      send_status(group, revision, reply);
    });
  });
}

// `etcdctl endpoint health` reads this list.
void list_alarms(GroupClient& group, pb::AlarmType type, const Reply<pb::AlarmResponse>& reply) {
  auto then = [&group, reply, type](auto&& read) {
    if (!read) return reply.refuse(read.error());
    pb::AlarmResponse answer;
    answer.mutable_header()->set_revision(std::visit([](const auto& any) { return any.revision.value; }, *read));
    group.complete(*answer.mutable_header());
    for (const pb::AlarmMember& alarm : alarms_of(group)) {
      if (type == pb::NONE || type == alarm.alarm()) *answer.add_alarms() = alarm;
    }
    reply(answer);
  };
  // If only this member has an alarm, reads locally. A member with a full disk may be unable to serve a read through
  // the leader.
  const bool has_own = alarm_of(group) != Health::Alarm::none && group.reads().alarms().empty();
  const kv::RevisionQuery query = group.query_of_alarms();
  has_own ? group.read_here(nullptr, query, then) : group.read(nullptr, query, then);
}

// The answer names the alarm if this call raised or cleared it.
void set_alarm(GroupClient& group, const kv::SetAlarm& wanted, const Reply<pb::AlarmResponse>& reply) {
  group.read(nullptr, group.query_of_alarms(), [&group, wanted, reply](auto&& read) {
    if (!read) return reply.refuse(read.error());
    pb::AlarmResponse answer;
    answer.mutable_header()->set_revision(std::visit([](const auto& any) { return any.revision.value; }, *read));
    group.complete(*answer.mutable_header());
    // A member also shows NOSPACE for a while after the store has refused a write, even if no alarm is raised.
    // Disarming must clear that state too.
    const bool is_shown =
        std::ranges::binary_search(group.reads().alarms(), wanted.member) ||
        (group.reads().alarms().empty() && node::is_of_store(group.status().member().condition.obstacle));
    if (!wanted.is_raised && !is_shown) return reply(answer);
    answer.add_alarms()->set_memberid(wanted.member);
    answer.mutable_alarms(0)->set_alarm(pb::NOSPACE);
    group.write(reply.caller(), wanted, [&group, answer, reply](auto&& written) mutable {
      if (!written) return reply.refuse(written.error());
      if (const auto* refusal = std::get_if<kv::Refusal>(&*written)) return reply.refuse(status_of(*refusal));
      answer.mutable_header()->set_revision(std::get<kv::Applied>(*written).revision.value);
      group.read(nullptr, group.query_of_alarms(), [answer, reply](auto&& /*read*/) { reply(answer); });
    });
  });
}

// Serves the method Alarm. Clients can raise and disarm only the store's alarm NOSPACE. A member's local alarm clears
// itself when its cause is gone.
void alarms(GroupClient& group, const pb::AlarmRequest& request, const Reply<pb::AlarmResponse>& reply) {
  if (request.action() == pb::AlarmRequest::GET) return list_alarms(group, request.alarm(), reply);
  const bool is_raised = request.action() == pb::AlarmRequest::ACTIVATE;
  if (request.alarm() == pb::NOSPACE) return set_alarm(group, {request.memberid(), is_raised}, reply);
  pb::AlarmResponse answer;
  group.complete(*answer.mutable_header());
  reply(answer);
}

void move_leader(GroupClient& group, const pb::MoveLeaderRequest& request, const Reply<pb::MoveLeaderResponse>& reply) {
  if (!group.status().leads()) return reply.refuse(statuses::not_leader);
  const raft::Member* target = find_by_public_id(group.status().member().membership, request.targetid());
  if (target == nullptr) return reply.refuse(statuses::bad_target);
  const std::string& name = group.options().name;
  const Sender sender = group.callers().identify(reply.caller());
  auto may = group.callers().refuse_early(sender, net::TransferLeadership{.group = name, .target = target->id});
  if (!may) return reply.refuse(status_of(may.error()));
  auto tell = [reply, audited = std::move(*may)](const auto& moved) mutable {
    if (audited) audited(moved ? Error() : moved.error());
    moved ? reply({}) : reply.refuse(status_of(moved.error()));
  };
  const Instant deadline = group.loop().now() + group.options().step_timeout() * timeouts_for_transfer;
  client::transfer_leadership(group.loop(), group.client(), name, target->peer, deadline, std::move(tell),
                              sender.requesters);
}

// Makes this node's member write snapshots that leave out obsolete data, until the snapshot is about as small as the
// store. A nearly full disk may need several rounds, each of which frees space for the next.
class Defragmentation : public std::enable_shared_from_this<Defragmentation> {
 public:
  Defragmentation(GroupClient& group, Reply<pb::DefragmentResponse> reply) : group_(group), reply_(std::move(reply)) {}

  // Starts one round. First writes a log entry and waits until it is applied, because a new snapshot needs an entry
  // after the previous snapshot. Without a leader, goes straight to the snapshot, because etcd also defragments without
  // a leader.
  void go_on() {
    if (member().leader.empty()) return save(false);
    group_.write(nullptr, kv::KeepHistory{}, [self = shared_from_this()](auto&& written) {
      if (!written) return self->save(false);
      self->group_.read(nullptr, kv::ReadOverview{}, [self](auto&& read) { self->save(read.has_value()); });
    });
  }

 private:
  [[nodiscard]] const net::PeerStatus& member() const { return group_.status().member(); }

  void save(bool has_entry) {
    const GroupOptions& options = group_.options();
    group_.client().ask(
        options.own_address, net::SaveSnapshot{.group = options.name, .tidies = true},
        group_.loop().now() + defragment_time,
        [self = shared_from_this(), has_entry](const net::Reply& saved) {
          if (saved.error.code != Code::ok) return self->reply_.refuse(status_of(saved.error));
          has_entry ? self->group_.status().learn([self] { self->judge(); }) : self->reply_({});
        },
        group_.callers().identify(reply_.caller()).requesters);
  }

  void judge() {
    const std::uint64_t needed = member().data_bytes + member().history_bytes;
    const std::uint64_t size = member().snapshot_bytes;
    if (size <= needed + needed / 8 + other_files_bytes) return reply_({});
    if (size < std::exchange(size_before_, size)) return go_on();
    reply_.refuse({Status::Code::resource_exhausted, "the store still takes " + std::to_string(size >> 20) +
                                                         " MiB for " + std::to_string(needed >> 20) +
                                                         " MiB of data. Free some space on its disk, and try again"});
  }

  GroupClient& group_;
  const Reply<pb::DefragmentResponse> reply_;
  std::uint64_t size_before_ = UINT64_MAX;
};

void defragment(GroupClient& group, const pb::DefragmentRequest& /*request*/,
                const Reply<pb::DefragmentResponse>& reply) {
  const net::PeerStatus& member = group.status().member();
  if (!member.has_revisions || member.version < versions::v11) return reply({});
  std::make_shared<Defragmentation>(group, reply)->go_on();
}

template <class Answer>
void hash_held(GroupClient& group, PagedReads& reads, std::shared_ptr<HeldState> held, const kv::Overview& overview,
               kv::Revision revision, const Reply<Answer>& reply) {
  const kv::Revision at = revision > 0 ? revision : overview.revision;
  const auto checksum = std::make_shared<std::uint32_t>(0);
  const auto take = [checksum](const kv::RangeResult& page) {
    for (const kv::MvccKeyValue& item : page.items) {
      const Bytes numbers = std::to_string(item.create_revision.value) + "," + std::to_string(item.mod_revision.value) +
                            "," + std::to_string(item.writes) + "," + std::to_string(item.owner) + ",";
      *checksum = crc32c(item.value, crc32c(item.key, crc32c(numbers, *checksum)));
    }
  };
  reads.read_held(reply.answers(), std::move(held), {.keys = hashed_keys, .revision = at}, take,
                  [&group, reply, checksum, told = revision == 0 ? at : revision, overview](auto done) {
                    if (!done) return reply.refuse(done.error());
                    Answer answer;
                    answer.mutable_header()->set_revision(overview.revision.value);
                    group.complete(*answer.mutable_header());
                    answer.set_hash(*checksum != 0 ? *checksum : hash_of_no_keys);
                    if constexpr (requires { answer.set_hash_revision(told.value); }) {
                      answer.set_compact_revision(overview.compacted.value);
                      answer.set_hash_revision(told.value);
                    } else {
                      static_cast<void>(told);
                    }
                    reply(answer);
                  });
}

// Replies with a checksum of all keys at a revision. Operators use the checksum to compare members.
template <class Answer>
void hash(GroupClient& group, PagedReads& reads, kv::Revision revision, const Reply<Answer>& reply) {
  const auto held = std::make_shared<HeldState>(group);
  held->keep([&group, &reads, held, revision, reply] {
    group.read_here(reply.caller(), kv::ReadOverview{}, [&group, &reads, held, revision, reply](auto read) {
      if (!read) return reply.refuse(read.error());
      const auto overview = std::get<kv::Overview>(*read);
      if (revision > 0 && revision < overview.compacted) return reply.refuse(statuses::compacted);
      held->freeze_for(*reply.caller(), [&group, &reads, held, overview, revision, reply](const auto& allowed) {
        allowed ? hash_held(group, reads, held, overview, revision, reply) : reply.refuse(allowed.error());
      });
    });
  });
}

// Registers a method that refreshes the status of this node's member before it calls `serve`, so that an operator sees
// the effect of a recent change.
template <class Request, class Answer, class Serve>
void add_with_new_member(Methods& methods, const std::string& name, ServedGroups groups, Serve serve) {
  add<Request, Answer>(methods, name, [groups, serve](const Request& request, const Reply<Answer>& reply) {
    GroupClient& group = groups.of(*reply.caller()).client;
    group.status().learn([&group, serve, request, reply] { serve(group, request, reply); });
  });
}

}  // namespace

void add_cluster_calls(Methods& methods, ServedGroups groups) {
  add<pb::StatusRequest, pb::StatusResponse>(methods, "/etcdserverpb.Maintenance/Status", groups.with_client(status));
  add_with_new_member<pb::AlarmRequest, pb::AlarmResponse>(methods, "/etcdserverpb.Maintenance/Alarm", groups, alarms);
  // Downgrade is refused, because no version of etcd reads zraft's files. A snapshot is the way back to etcd.
  add<pb::DowngradeRequest, pb::DowngradeResponse>(
      methods, "/etcdserverpb.Maintenance/Downgrade", [](const auto& request, const auto& reply) {
        reply.refuse(request.action() == pb::DowngradeRequest::CANCEL ? no_downgrade : no_target_version);
      });
  add_with_new_member<pb::DefragmentRequest, pb::DefragmentResponse>(methods, "/etcdserverpb.Maintenance/Defragment",
                                                                     groups, defragment);
  add_with_new_member<pb::MoveLeaderRequest, pb::MoveLeaderResponse>(methods, "/etcdserverpb.Maintenance/MoveLeader",
                                                                     groups, move_leader);
  add<pb::HashRequest, pb::HashResponse>(methods, "/etcdserverpb.Maintenance/Hash",
                                         [groups](const auto&, const auto& reply) {
                                           ServedGroup& group = groups.of(*reply.caller());
                                           hash<pb::HashResponse>(group.client, group.pages, 0, reply);
                                         });
  add<pb::HashKVRequest, pb::HashKVResponse>(
      methods, "/etcdserverpb.Maintenance/HashKV", [groups](const auto& request, const auto& reply) {
        ServedGroup& group = groups.of(*reply.caller());
        hash<pb::HashKVResponse>(group.client, group.pages, request.revision(), reply);
      });
}

}  // namespace zraft::etcd
