// SPDX-License-Identifier: Apache-2.0
//
// See creations.h.
#include "zraft/host/creations.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "zraft/base/codec.h"
#include "zraft/client/copy_gate.h"
#include "zraft/directories/member_files.h"
#include "zraft/net/peer_name.h"
#include "zraft/snapshots/staged_snapshot.h"

namespace zraft::host {
namespace {

constexpr std::size_t group_name_bytes_max = 128;
constexpr Duration doubt_pause = Duration::milliseconds(200);
constexpr std::size_t undone_max = 1'000;
// A later StartPeer is no request of the creation that was undone. It comes from a node that completes the group,
// because the undo has not reached all members.
constexpr Duration undo_memory = Duration::seconds(30);
// The highest index at which a restored log may start, so that an index never overflows.
constexpr raft::Index first_index_max{std::uint64_t{1} << 62};

// Returns the key of the member that a StartPeer, UndoPeer or DestroyPeer names.
directories::PeerKey key_of(const auto& body) { return {body.group_id, body.self}; }
directories::PeerKey key_of_entry(const directories::CatalogueEntry& entry) { return {entry.group_id, entry.self}; }

raft::Recovered first_state(const net::StartPeer& wanted) {
  if (wanted.membership.find(wanted.self) == nullptr) {
    // This member joins an existing group, and gets the log from the leader. The membership tells it whom to answer.
    raft::Recovered first;
    first.base.membership = wanted.membership;
    first.hard_state.is_incomplete = wanted.is_incomplete;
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

// A backup contains the sessions of the former group's clients, which may have written more since. The restored log
// begins by closing these sessions, so that the clients learn of the restore and their locks are released.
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

// `began`: the end of the first log of a member that was restored. Only that member can become the first leader, and
// its log then grows, so its term does not matter.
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

Result<> Shard::Creations::check_new(const directories::CatalogueEntry& entry) const {
  if (Result<> good = check_name(entry.group); !good) return good;
  if (const auto parsed = net::parse_peer(entry.peer); !parsed) return fail(parsed);
  if (Result<> good = check_backend(entry.backend, shard_.around_.backends, shard_.options_); !good) return good;
  // Members of one group must be on different machines, or one failure could stop the group. So this node refuses a
  // second member with the same node name, even at another address. Removed members do not count: they have no vote.
  const auto is_in_the_way = [&entry](const directories::CatalogueEntry& other) {
    if (key_of_entry(other) == key_of_entry(entry)) return true;
    if (other.group != entry.group) return false;
    const bool is_second = !other.is_removed && net::name_in(other.peer) == net::name_in(entry.peer);
    return other.group_id != entry.group_id || other.peer == entry.peer || other.self == entry.self || is_second;
  };
  if (std::ranges::any_of(starting_, is_in_the_way)) {
    return fail(Code::busy, "node " + shard_.options_.name + " is already starting a member of a group " + entry.group +
                                "; try again later");
  }
  if (const auto other = std::ranges::find_if(shard_.catalogue_, is_in_the_way); other != shard_.catalogue_.end()) {
    const bool is_same_group = other->group_id == entry.group_id && other->peer != entry.peer;
    const std::string advice = other->is_removed ? ", which was removed from it; destroy it first"
                               : is_same_group   ? "; each member needs a node of its own"
                                                 : "; choose another group name or other nodes, or destroy this member "
                                                   "if its group was given up";
    return fail(Code::already_present, "node " + shard_.options_.name + " already has " + other->peer +
                                           ", a member of a group " + entry.group + advice);
  }
  if (const auto& memory = shard_.options_.memory; memory != nullptr && !memory->has_room_for_member()) {
    return fail(Code::too_large, "node " + shard_.options_.name + " has no memory for more than its " +
                                     std::to_string(memory->members) +
                                     " groups: destroy some, delete data, or give the node more memory");
  }
  return {};
}

// If the member of the request is being started, serves the request afterwards, and returns true.
bool Shard::Creations::waits_for_start(auto& body, Answer& answer) {
  if (std::ranges::find(starting_, key_of(body), key_of_entry) == starting_.end()) return false;
  after_start_.emplace_back(
      [this, body = std::move(body), answer = std::move(answer)]() mutable { on(std::move(body), std::move(answer)); });
  return true;
}

void Shard::Creations::on(net::CheckPeer&& body, Answer answer) {
  directories::CatalogueEntry entry;
  entry.group = body.group;
  entry.backend = body.backend;
  entry.peer = body.peer;
  Result<> good = check_new(entry);
  // The node name is checked even if the group already has another member on this node.
  const bool is_here =
      std::ranges::find(shard_.catalogue_, body.peer, &directories::CatalogueEntry::peer) != shard_.catalogue_.end();
  const bool is_name_checked = good || (good.error().code == Code::already_present && !is_here);
  if (Result<> named = check_peer(body, shard_.options_); is_name_checked && !named) good = std::move(named);
  net::Reply reply = reply_of(good);
  if (good && shard_.around_.room != nullptr) {
    constexpr auto share = static_cast<std::int64_t>(kv::history_share);
    net::Data quota;
    Encoder(quota.data).i64(std::max<std::int64_t>(shard_.around_.room->now().left / (share + 1) * share, 1));
    reply.body = std::move(quota);
  }
  answer(std::move(reply));
}

// Returns the catalogue entry for a StartPeer or RestorePeer. Returns no entry if the member runs already, which means
// that the request is a retry.
Result<std::optional<directories::CatalogueEntry>> Shard::Creations::entry_of(const auto& body) {
  if (body.group_id.value == 0 || body.self.value == 0) {
    return fail(Code::bad_request, "invalid request: the group id or the member id is zero");
  }
  if (Result<> good = body.membership.valid(); !good) return fail(good);
  // In the membership, both the id and the address must match this member, or neither if it joins later.
  const auto is_other = [&body](const raft::Member& member) {
    return (member.id == body.self) != (member.peer == body.peer);
  };
  if (std::ranges::any_of(body.membership.members, is_other)) {
    return fail(Code::bad_request, "invalid request: the membership has another id or address for this member");
  }
  if (const auto found = shard_.peers_.find(key_of(body)); found != shard_.peers_.end()) {
    const directories::CatalogueEntry& known = found->second->entry();
    if (known.group == body.group && known.peer == body.peer) return std::nullopt;
  }
  // A member that joins a group with a leader is no late request of its creation.
  bool is_late = true;
  if constexpr (requires { body.is_incomplete; }) is_late = !body.is_incomplete;
  std::erase_if(undone_, [this](const auto& undone) { return shard_.loop().now() - undone.second > undo_memory; });
  if (is_late && std::ranges::count(undone_, key_of(body), &Undone::first) != 0) {
    return fail(Code::conflict, "the creation of the group " + body.group + " was undone; create it again");
  }
  const raft::GroupId log = directories::draw_log(shard_.random_, shard_.directory_id_, shard_.catalogue_);
  directories::CatalogueEntry entry{.group = body.group,
                                    .group_id = body.group_id,
                                    .backend = body.backend,
                                    .self = body.self,
                                    .peer = body.peer,
                                    .log = log,
                                    .file = directories::file_for_new_entry(shard_.catalogue_)};
  if (Result<> good = check_new(entry); !good) return fail(good);
  return entry;
}

// The creator of a group and the node itself may start the same member at the same time.
void Shard::Creations::on(net::StartPeer&& body, Answer answer) {
  // The group lists this member already. If its address has led to another node, two would run it.
  const Result<> is_named = check_peer({body.group, body.peer, body.backend}, shard_.options_);
  if (body.is_incomplete && !is_named) return answer(reply_of(is_named));
  if (waits_for_start(body, answer)) return;
  const auto entry = entry_of(body);
  if (!entry) return answer(reply_of(entry.error()));
  if (!*entry) return answer(reply_of(Error{}));
  const auto supported = session::check_version(body.version, shard_.options_.version);
  if (!supported) return answer(reply_of(supported));
  if (body.is_incomplete && body.membership.find(body.self) != nullptr) {
    return answer(reply_of({Code::bad_request, "invalid request: a first member cannot have lost entries"}));
  }
  starting_.push_back(**entry);
  adopt_staged(**entry, body.membership, std::move(answer),
               [this, entry = **entry, first = first_state(body)](Answer later) mutable {
                 begin_start(entry, std::move(first), std::move(later));
               });
}

// Only the import of a cluster of etcd stages a snapshot. Such a group has a note that belongs to no member.
void Shard::Creations::adopt_staged(const directories::CatalogueEntry& entry, const raft::Membership& membership,
                                    Answer answer, MoveOnlyFunction<void(Answer)> then) {
  if (!membership.notes.contains({})) return then(std::move(answer));
  const auto adopted = std::make_shared<Result<>>();
  shard_.seams_.worker.run(
      [&files = shard_.seams_.snapshot_files, entry, adopted] {
        const std::string directory = snapshots::snapshot_directory_of(entry.log);
        *adopted = snapshots::adopt_staged(files, entry.group, entry.group_id, directory);
      },
      [this, life = lifetime_.watch(), entry, adopted, answer = std::move(answer), then = std::move(then)]() mutable {
        if (life.is_over()) return;
        *adopted ? then(std::move(answer)) : give_up_start(entry, adopted->error(), std::move(answer));
      });
}

void Shard::Creations::on(net::RestorePeer&&, Answer answer) {
  answer(reply_of({Code::bad_request, "RestorePeer must be sent over the connection that supplies the snapshot"}));
}

void Shard::Creations::on(net::EnsureGroup&&, Answer answer) {
  answer(reply_of({Code::bad_request, "EnsureGroup is served by the host, not by a shard"}));
}

// While the snapshot is fetched, only the group name is reserved. A crash leaves files without an owner, which the next
// start removes.
void Shard::Creations::restore(const net::RestorePeer& body, Fetch fetch, Answer answer) {
  if (body.membership.find(body.self) == nullptr) {
    return answer(reply_of({Code::bad_request, "RestorePeer names a peer that is not a member of the group"}));
  }
  const auto known = entry_of(body);
  if (!known) return answer(reply_of(known.error()));
  if (!*known) return answer(reply_of(Error{}));
  const directories::CatalogueEntry entry = **known;
  starting_.push_back(entry);
  adopt_staged(entry, body.membership, std::move(answer),
               [this, entry, membership = body.membership, fetch = std::move(fetch)](Answer later) mutable {
                 fetch_first(entry, membership, std::move(fetch), std::move(later));
               });
}

void Shard::Creations::fetch_first(const directories::CatalogueEntry& entry, const raft::Membership& membership,
                                   Fetch fetch, Answer answer) {
  fetch(snapshots::snapshot_directory_of(entry.log),
        [this, life = lifetime_.watch(), entry, membership,
         answer = std::move(answer)](Result<storage::SnapshotManifest> fetched) mutable {
          if (life.is_over()) return;
          if (!fetched) return give_up_start(entry, fetched.error(), std::move(answer));
          const raft::SnapshotMeta& base = fetched->meta;
          if (base.last.index == raft::Index{} || first_index_max < base.last.index ||
              base.last.index < base.membership_index || base.membership != membership) {
            return give_up_start(entry, {Code::bad_request, "the snapshot does not match the members of this group"},
                                 std::move(answer));
          }
          raft::Recovered first;
          first.hard_state.term = base.last.term;
          first.base = base;
          restored_[key_of_entry(entry)] = base.last.index;
          begin_start(entry, std::move(first), std::move(answer));
        });
}

void Shard::Creations::begin_start(const directories::CatalogueEntry& entry, raft::Recovered first, Answer answer) {
  shard_.prepare(entry, std::move(first), [this, entry, answer = std::move(answer)](PreparedPeer prepared) mutable {
    if (prepared.problem) return give_up_start(entry, *prepared.problem, std::move(answer));
    if (const auto restored = restored_.find(key_of_entry(entry)); restored != restored_.end()) {
      raft::Recovered& log = prepared.recovered;
      log.entries = end_of_sessions(entry.group_id, log.base, prepared.machine->table());
      if (!log.entries.empty()) restored->second = log.entries.back().index();
    }
    start(entry, std::move(prepared), std::move(answer));
  });
}

// Removes the member's files first, and only then frees the group name.
void Shard::Creations::give_up_start(const directories::CatalogueEntry& entry, Error why, Answer answer) {
  const PeerFiles files{.data = shard_.seams_.files, .snapshots = shard_.seams_.snapshot_files};
  shard_.seams_.worker.run(
      [files, entry] { remove_peer(files, entry); },
      [this, life = lifetime_.watch(), entry, why = std::move(why), answer = std::move(answer)]() mutable {
        if (life.is_over()) return;
        restored_.erase(key_of_entry(entry));
        answer(reply_of(std::move(why)));
        end_start(entry);
      });
}

void Shard::Creations::start(const directories::CatalogueEntry& entry, PreparedPeer prepared, Answer answer) {
  const raft::Recovered first = prepared.recovered;
  shard_.wal_->start_group(entry.log, first.base, first.entries, first.hard_state,
                           [this, life = lifetime_.watch(), entry, prepared = std::move(prepared),
                            answer = std::move(answer)](const Result<>& written) mutable {
                             if (life.is_over()) return;
                             if (written) return enter_in_catalogue(entry, std::move(prepared), std::move(answer));
                             answer(reply_of(written));
                             end_start(entry);
                           });
}

void Shard::Creations::enter_in_catalogue(const directories::CatalogueEntry& entry, PreparedPeer prepared,
                                          Answer answer) {
  shard_.catalogue_.push_back(entry);
  shard_.catalogue_saver_->save(
      entry.file, [this, entry, prepared = std::move(prepared), answer = std::move(answer)](Result<> saved) mutable {
        if (saved) {
          shard_.say(LogLevel::info, "group " + entry.group + ": " + entry.peer + " was created");
          shard_.run_peer(entry, std::move(prepared));
        } else {
          std::erase(shard_.catalogue_, entry);
          doubtful_.push_back(entry);
          settle_later(entry, {});
        }
        answer(reply_of(saved));
        end_start(entry);
      });
}

void Shard::Creations::add_ids(const std::string& group, std::set<raft::GroupId>& to) const {
  for (const directories::Catalogue* some : {&starting_, &doubtful_}) {
    for (const directories::CatalogueEntry& entry : *some) {
      if (entry.group == group) to.insert(entry.group_id);
    }
  }
}

void Shard::Creations::end_start(const directories::CatalogueEntry& entry) {
  std::erase(starting_, entry);
  for (node::Task& request : std::exchange(after_start_, {})) request();
}

// A client may undo a creation when StartPeer takes too long. The undo must work in each case: StartPeer has finished,
// is in progress, or arrives later over another connection. Otherwise the group name would stay reserved.
void Shard::Creations::on(net::UndoPeer&& body, Answer answer) {
  const directories::PeerKey key = key_of(body);
  if (waits_for_start(body, answer)) return;
  const auto restored = restored_.find(key);
  const auto began = restored == restored_.end() ? std::nullopt : std::optional(restored->second);
  const Group* const member = shard_.find(key);
  // A member that does not run cannot show what it has.
  const bool is_listed = std::ranges::find(shard_.catalogue_, key, key_of_entry) != shard_.catalogue_.end();
  if (member == nullptr ? is_listed : !may_be_undone(member->status(shard_.seams_.loop.now()), began)) {
    return answer(reply_of({Code::conflict, "the group " + body.group + " may be in use and was not undone"}));
  }
  if (undone_.size() == undone_max) undone_.erase(undone_.begin());
  undone_.emplace_back(key, shard_.loop().now());
  destroy(key, std::move(answer));
}

void Shard::Creations::on(net::DestroyPeer&& body, Answer answer) {
  if (waits_for_start(body, answer)) return;
  const Group* const member = shard_.find(key_of(body));
  if (body.only_at && (member == nullptr || member->node().core().log().last().index != *body.only_at)) {
    return answer(reply_of({Code::conflict, "the member of " + body.group + " has changed, and was not destroyed"}));
  }
  destroy(key_of(body), std::move(answer));
}

// Succeeds if there is nothing to destroy.
void Shard::Creations::destroy(directories::PeerKey key, Answer answer) {
  const auto known = std::ranges::find(shard_.catalogue_, key, key_of_entry);
  const auto doubtful = std::ranges::find(doubtful_, key, key_of_entry);
  if (known == shard_.catalogue_.end() && doubtful == doubtful_.end()) return answer(reply_of(Error{}));
  const directories::CatalogueEntry entry = known == shard_.catalogue_.end() ? *doubtful : *known;
  EndedPeer ended = shard_.end_peer(key);
  if (auto tasks = shard_.quarantine_.remove(key)) ended.tasks = std::move(tasks);
  restored_.erase(key);
  if (entry.is_removed) shard_.left_.erase(entry.group);
  std::erase(shard_.catalogue_, entry);
  const bool has_successor = entry.is_removed && shard_.has(entry.group);
  if (!has_successor) shard_.tell_view(entry, {.state = GroupView::State::destroyed});
  // Remove the group from the catalogue first and from the log second. With the other order, a crash in between would
  // leave a catalogue that names a group without a log, and the next start would fail.
  shard_.catalogue_saver_->save(
      entry.file, [this, entry, ended = std::move(ended), answer = std::move(answer)](Result<> saved) mutable {
        if (saved) {
          shard_.say(LogLevel::info, "group " + entry.group + ": " + entry.peer + " and its data were destroyed");
          remove_unlisted(entry, std::move(ended));
        } else if (std::ranges::find(doubtful_, entry) == doubtful_.end()) {
          doubtful_.push_back(entry);
          settle_later(entry, std::move(ended));
        }
        answer(reply_of(saved));
      });
}

// After a failed save, the catalogue on disk may be the old or the new one. So the log keeps the member until a save
// without it succeeds, or the next start decides.
void Shard::Creations::settle_later(const directories::CatalogueEntry& entry, EndedPeer ended) {
  const auto saved = [this, entry, ended = std::move(ended)](const Result<>& how) {
    how ? remove_unlisted(entry, ended) : settle_later(entry, ended);
  };
  node::Loop& loop = shard_.seams_.loop;
  loop.wake_at(loop.now() + doubt_pause, [this, life = lifetime_.watch(), entry, saved] {
    if (!life.is_over() && std::ranges::count(doubtful_, entry) != 0) shard_.catalogue_saver_->save(entry.file, saved);
  });
}

void Shard::Creations::remove_unlisted(const directories::CatalogueEntry& entry, EndedPeer ended) {
  std::erase(doubtful_, entry);
  // Clears the roles only with the last member of their group here: a removed member may have a successor.
  if (entry.group == roles::roles_group && !shard_.has(entry.group)) {
    shard_.around_.roles_read({.group = entry.group_id});
  }
  shard_.wal_->end_group(entry.log, [](const Result<>&) {});
  shard_.remove_files(entry, std::move(ended));
}

}  // namespace zraft::host
