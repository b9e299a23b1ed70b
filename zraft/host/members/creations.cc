// SPDX-License-Identifier: Apache-2.0
//
// See creations.h.
#include "zraft/host/members/creations.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/base/codec.h"
#include "zraft/directories/member_files.h"
#include "zraft/host/members/member_parts.h"
#include "zraft/host/store/quota_manager.h"
#include "zraft/net/peer_name.h"
#include "zraft/snapshots/staged_snapshot.h"

namespace zraft::host {
namespace {

constexpr std::size_t group_name_bytes_max = 128;
constexpr std::size_t undone_max = 1'000;
// For this long after a member's creation was undone, a StartPeer for that member is refused as a delayed message.
// After that, a StartPeer is accepted again, because the group may have survived on the nodes that the undo missed.
constexpr Duration undo_memory = Duration::seconds(30);
// The highest index at which a restored log may start, so that an index never overflows.
constexpr raft::Index first_index_max{std::uint64_t{1} << 62};

// Returns the key of the member that a request or a catalogue entry names.
directories::PeerKey key_of(const auto& body) { return {body.group_id, body.self}; }

raft::Recovered first_state(const net::StartPeer& wanted) {
  if (wanted.membership.find(wanted.self) == nullptr) {
    // This member joins an existing group, and gets the log from the leader. The membership tells it whom to answer.
    raft::Recovered first;
    first.base.membership = wanted.membership;
    return first;
  }
  Bytes payload;
  raft::encode(wanted.membership, payload);
  raft::Recovered first;
  first.hard_state.term = {1};
  first.entries.push_back(raft::Record::make(wanted.group_id, {{1}, {1}}, raft::EntryType::membership, {}, payload));
  if (wanted.version == 0) return first;
  first.entries.push_back(raft::Record::make(wanted.group_id, {{1}, {2}}, raft::EntryType::version, {},
                                             raft::encode_version(wanted.version)));
  return first;
}

// Returns the first entries of a restored log, which close all sessions that the backup contains. The sessions' clients
// may have made writes that the backup lacks. Closing the sessions tells these clients of the restore, and releases
// their locks.
std::vector<raft::Record> end_of_sessions(raft::GroupId group, const raft::SnapshotMeta& base,
                                          const session::SessionTable& table) {
  std::vector<raft::Record> entries;
  raft::Position position = base.last;
  for (const auto& [session, state] : table.all()) {
    position.index = next(position.index);
    const Bytes payload = session::encode(session::Entry(session::Close{session}));
    entries.push_back(raft::Record::make(group, position, raft::EntryType::session, base.time, payload));
  }
  return entries;
}

// True if the member has nothing beyond its initial log, so that its creation may be undone. For a member that was
// restored from a snapshot, `began` is the last index of that initial log. The term of such a member is not checked,
// because its log would show any election: only this member can win the first one, and a winner appends an entry.
bool may_be_undone(const net::PeerStatus& member, std::optional<raft::Index> began) {
  const raft::Position first = began ? raft::Position{member.term, *began} : client::first_entries;
  return client::check_deletion(member, {}, first).has_value();
}

Result<> check_name(const std::string& group) {
  const auto is_allowed = [](char c) { return c > ' ' && c < 0x7f && c != '/' && c != '"' && c != '\\'; };
  const bool is_short = !group.empty() && group.size() <= group_name_bytes_max;
  if (is_short && std::ranges::all_of(group, is_allowed)) return {};
  return fail(Code::bad_request, "invalid group name \"" + group.substr(0, group_name_bytes_max) + "\": use 1 to 128 " +
                                     "visible ASCII characters except / \" \\");
}

}  // namespace

Result<> check_peer(const net::CheckPeer& wanted, const Options& options) {
  if (Result<> good = check_name(wanted.group); !good) return good;
  const auto parsed = net::parse_peer(wanted.peer);
  if (!parsed) return fail(parsed);
  if (parsed->name == options.name) return {};
  return fail(Code::bad_request, "the node at " + parsed->address + " is named " + options.name + ", not " +
                                     parsed->name + "; use " + options.name + "@" + parsed->address);
}

Result<> check_backend(const std::string& backend, const Backends& backends, const Options& options) {
  if (backends.contains(backend)) return {};
  std::string known;
  for (const auto& [name, factory] : backends) known += (known.empty() ? "" : ", ") + name;
  return fail(Code::bad_request, "node " + options.name + " has no backend \"" + backend + "\"; available: " + known);
}

Result<> Creations::check_new(const directories::CatalogueEntry& entry) {
  if (Result<> good = check_name(entry.group); !good) return good;
  if (const auto parsed = net::parse_peer(entry.peer); !parsed) return fail(parsed);
  if (Result<> good = check_backend(entry.backend, shard_.host.backends, shard_.options); !good) return good;
  // Members of one group must be on different machines, or one failure could stop the group. So this node refuses a
  // second member with the same node name, even at another address. Removed members do not count: they have no vote.
  const auto is_in_the_way = [&entry](const MemberRow& member) {
    const directories::CatalogueEntry& other = member.entry;
    if (key_of(other) == key_of(entry)) return true;
    if (other.group != entry.group) return false;
    const bool is_second = !member.is<members::Removed>() && net::name_in(other.peer) == net::name_in(entry.peer);
    return other.group_id != entry.group_id || other.peer == entry.peer || other.self == entry.self || is_second;
  };
  const MemberRow* obstacle = nullptr;
  for (const auto& [id, member] : table_.all()) {
    if (member.is<members::Ending>() || !is_in_the_way(member)) continue;
    if (obstacle == nullptr || member.is<members::Creating>()) obstacle = &member;
  }
  if (obstacle != nullptr && obstacle->is<members::Creating>()) {
    return fail(Code::busy, "node " + shard_.options.name + " is already starting a member of a group " + entry.group +
                                "; try again later");
  }
  if (obstacle != nullptr) {
    const directories::CatalogueEntry* const other = &obstacle->entry;
    const bool is_same_group = other->group_id == entry.group_id && other->peer != entry.peer;
    const std::string deletion = client::shell_line(client::deletion_of({}, other->group, entry.peer));
    const std::string removed = other->group_id == entry.group_id ? "first run: " + deletion : "see zraft health";
    const std::string advice = obstacle->is<members::Removed>() ? ", which was removed from it; " + removed
                               : is_same_group ? "; each member needs a node of its own"
                                               : "; choose another group name or other nodes, or see zraft health";
    return fail(Code::already_present, "node " + shard_.options.name + " already has " + other->peer +
                                           ", a member of a group " + entry.group + advice);
  }
  if (const auto& memory = shard_.options.memory; memory != nullptr && !memory->has_room_for_member()) {
    return fail(Code::too_large, "node " + shard_.options.name + " has no memory for more than its " +
                                     std::to_string(memory->members) +
                                     " groups: destroy some, delete data, or give the node more memory");
  }
  return {};
}

// If the member that `body` names is still being created, defers the request until the creation ends, and returns true.
bool Creations::waits_for_start(const auto& body, Answer& answer) {
  MemberRow* const member = table_.find(key_of(body));
  if (member == nullptr || !member->is<members::Creating>()) return false;
  member->waiting.emplace_back(
      [this, body, answer = std::move(answer)](const Error& /*of_start*/) mutable { on(body, std::move(answer)); });
  return true;
}

void Creations::on(const net::CheckPeer& body, Answer answer) {
  Result<> good = check_new({.group = body.group, .backend = body.backend, .peer = body.peer});
  // If the request has the wrong node name, that error takes precedence over `already_present`. The exception is a
  // request for a peer that the catalogue already lists.
  const bool is_here = std::ranges::count(table_.catalogue(), body.peer, &directories::CatalogueEntry::peer) != 0;
  const bool is_name_checked = good || (good.error().code == Code::already_present && !is_here);
  if (Result<> named = check_peer(body, shard_.options); is_name_checked && !named) good = std::move(named);
  net::Reply reply = reply_of(good);
  if (good && shard_.host.room != nullptr) {
    constexpr auto share = static_cast<std::int64_t>(kv::history_share);
    net::Data quota;
    Encoder(quota.data).i64(std::max<std::int64_t>(shard_.host.room->now().left / (share + 1) * share, 1));
    reply.body = std::move(quota);
  }
  answer(std::move(reply));
}

// Returns the catalogue entry for a StartPeer or RestorePeer. Returns no entry if the member runs already, which means
// that the request is a retry.
Result<std::optional<directories::CatalogueEntry>> Creations::entry_of(const auto& body) {
  if (body.group_id.value == 0 || body.self.value == 0) {
    return fail(Code::bad_request, "invalid request: the group id or the member id is zero");
  }
  if (Result<> good = body.membership.valid(); !good) return fail(good);
  // Refuses a membership that lists this member's id with another address, or its address with another id.
  const auto is_other = [&body](const raft::Member& member) {
    return (member.id == body.self) != (member.peer == body.peer);
  };
  if (std::ranges::any_of(body.membership.members, is_other)) {
    return fail(Code::bad_request, "invalid request: the membership has another id or address for this member");
  }
  const Group* const known = table_.running(key_of(body));
  if (known != nullptr && known->entry().group == body.group && known->entry().peer == body.peer) return std::nullopt;
  std::erase_if(undone_, [this](const auto& undone) { return shard_.loop.now() - undone.second > undo_memory; });
  if (std::ranges::count(undone_, key_of(body), &Undone::first) != 0) {
    return fail(Code::conflict, "the creation of the group " + body.group + " was undone; create it again");
  }
  const raft::GroupId log = directories::draw_log(shard_.random, shard_.directory_id, table_.catalogue());
  directories::CatalogueEntry entry{.group = body.group,
                                    .group_id = body.group_id,
                                    .backend = body.backend,
                                    .self = body.self,
                                    .peer = body.peer,
                                    .log = log,
                                    .file = directories::file_for_new_entry(table_.catalogue())};
  if (Result<> good = check_new(entry); !good) return fail(good);
  return entry;
}

// Two StartPeer requests for one member may overlap: one from the client that creates the group, and one from this node
// itself. The second request then waits for the first.
void Creations::on(const net::StartPeer& body, Answer answer) {
  if (body.is_incomplete)
    return answer(reply_of({Code::unsupported, "an empty disk never continues an earlier member"}));
  if (waits_for_start(body, answer)) return;
  const auto entry = entry_of(body);
  if (!entry) return answer(reply_of(entry.error()));
  if (!*entry) return answer(reply_of(Error{}));
  const auto supported = session::check_version(body.version, shard_.options.version);
  if (!supported) return answer(reply_of(supported));
  begin(**entry, body.membership, std::move(answer),
        [this, first = first_state(body)](MemberRow& member) mutable { start(member, std::move(first)); });
}

// Creates a member from a snapshot, which `fetch` downloads. The member enters the catalogue only after the download;
// until then just its group name is reserved. So after a crash, the next start removes the incomplete files.
void Creations::restore(const net::RestorePeer& body, Fetch fetch, Answer answer) {
  if (body.membership.find(body.self) == nullptr) {
    return answer(reply_of({Code::bad_request, "RestorePeer names a peer that is not a member of the group"}));
  }
  const auto entry = entry_of(body);
  if (!entry) return answer(reply_of(entry.error()));
  if (!*entry) return answer(reply_of(Error{}));
  auto then = [this, membership = body.membership, fetch = std::move(fetch)](MemberRow& member) mutable {
    const auto fetched = [this, &member, membership](const Result<storage::SnapshotManifest>& snapshot) {
      snapshot ? start_from(member, membership, snapshot->meta) : give_up(member, snapshot.error());
    };
    fetch(snapshots::snapshot_directory_of(member.entry.log), while_alive(shard_.lifetime, fetched));
  };
  begin(**entry, body.membership, std::move(answer), std::move(then));
}

// Adds the member to the table in the state Creating, and calls `then` to continue the creation. The steps of the
// creation may keep a reference to the MemberRow, because nothing else can take the member out of that state.
void Creations::begin(const directories::CatalogueEntry& entry, const raft::Membership& membership, Answer answer,
                      MoveOnlyFunction<void(MemberRow&)> then) {
  MemberRow& member = table_.add(entry);
  member.waiting.emplace_back([answer = std::move(answer)](const Error& how) mutable { answer(reply_of(how)); });
  // A group that is imported from etcd comes with a prepared snapshot, which is moved into the member's directory here.
  // Such a group is recognised by a note for the member id 0 in its membership.
  if (!membership.notes.contains({})) return then(member);
  const auto adopt = [&files = shard_.seams.snapshot_files, entry] {
    return snapshots::adopt_staged(files, entry.group, entry.group_id, snapshots::snapshot_directory_of(entry.log));
  };
  auto go_on = [this, &member, then = std::move(then)](const Result<>& adopted) mutable {
    adopted ? then(member) : give_up(member, adopted.error());
  };
  compute(shard_.seams.worker, shard_.lifetime, adopt, std::move(go_on));
}

void Creations::start_from(MemberRow& member, const raft::Membership& membership, const raft::SnapshotMeta& base) {
  if (base.last.index == raft::Index{} || first_index_max < base.last.index ||
      base.last.index < base.membership_index || base.membership != membership) {
    return give_up(member, {Code::bad_request, "the snapshot does not match the members of this group"});
  }
  raft::Recovered first;
  first.hard_state.term = base.last.term;
  first.base = base;
  member.restored_to = base.last.index;
  start(member, std::move(first));
}

void Creations::start(MemberRow& member, raft::Recovered first) {
  table_.prepare(member, std::move(first), [this](MemberRow& it, PreparedPeer prepared) {
    if (prepared.problem) return give_up(it, *prepared.problem);
    if (it.restored_to) {
      raft::Recovered& log = prepared.recovered;
      log.entries = end_of_sessions(it.entry.group_id, log.base, prepared.machine->table());
      it.restored_to = log.base.last.index + log.entries.size();
    }
    const raft::Recovered log = prepared.recovered;
    auto written = [this, &it, prepared = std::move(prepared)](const Result<>& how) mutable {
      how ? table_.list(it, std::move(prepared)) : table_.step(it, members::Failed{how.error()});
    };
    shard_.wal->start_group(it.entry.log, log.base, log.entries, log.hard_state,
                            while_alive(shard_.lifetime, std::move(written)));
  });
}

// Removes the member's files first, and only then frees the group name.
void Creations::give_up(MemberRow& member, const Error& why) {
  shard_.seams.worker.run(
      [files = files_of(shard_), entry = member.entry] { remove_peer(files, entry); },
      while_alive(shard_.lifetime, [this, &member, why] { table_.step(member, members::Failed{why}); }));
}

// A client may undo a creation when StartPeer takes too long. The undo must work in each case: StartPeer has finished,
// is in progress, or arrives later over another connection. Otherwise the group name would stay reserved.
void Creations::on(const net::UndoPeer& body, Answer answer) {
  if (waits_for_start(body, answer)) return;
  MemberRow* const member = table_.find(key_of(body));
  // The undo is allowed if the member is absent, is already ending, or runs and has only its initial log. In all other
  // states the member cannot report its log, so the undo is refused.
  const bool may_undo =
      member == nullptr || member->is<members::Ending>() ||
      (member->group != nullptr && may_be_undone(member->status(shard_.loop.now()), member->restored_to));
  if (!may_undo)
    return answer(reply_of({Code::conflict, "the group " + body.group + " may be in use and was not undone"}));
  if (undone_.size() == undone_max) undone_.erase(undone_.begin());
  undone_.emplace_back(key_of(body), shard_.loop.now());
  destroy(member, std::move(answer));
}

void Creations::on(const net::DestroyPeer& body, Answer answer) {
  if (waits_for_start(body, answer)) return;
  const Group* const member = table_.running(key_of(body));
  if (body.only_at && (member == nullptr || member->node().core().log().last().index != *body.only_at)) {
    return answer(reply_of({Code::conflict, "the member of " + body.group + " has changed, and was not destroyed"}));
  }
  destroy(table_.find(key_of(body)), std::move(answer));
}

// Succeeds if there is nothing to destroy.
void Creations::destroy(MemberRow* member, Answer answer) {
  if (member == nullptr) return answer(reply_of(Error{}));
  member->waiting.emplace_back([answer = std::move(answer)](const Error& how) mutable { answer(reply_of(how)); });
  table_.step(*member, members::Destroy{});
}

}  // namespace zraft::host
