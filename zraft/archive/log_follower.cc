// SPDX-License-Identifier: Apache-2.0
//
// See log_follower.h.
#include "zraft/archive/log_follower.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <span>
#include <utility>

#include "zraft/base/digest.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/quorum.h"

namespace zraft::archive {
namespace {

using enum net::MemberRole;

// The size limit of a read adapts to the group's traffic, because each read reserves its whole limit from
// bytes_in_flight_max. Quiet groups get small limits, so many of their reads can run at once.
constexpr std::uint32_t read_bytes_min = 32U << 10U;
constexpr std::uint32_t read_bytes_max = 4U << 20U;
constexpr std::size_t bytes_in_flight_max = std::size_t{12} << 20;
constexpr Duration status_timeout = Duration::seconds(10);
constexpr Duration read_timeout = Duration::seconds(120);  // the link may be slow
// If a read takes longer than this, and source_of() now prefers another member, that member is asked too.
constexpr Duration slow_read_time = Duration::milliseconds(500);
constexpr Duration pause_after_refusals = Duration::milliseconds(250);
// In one round, the archiver asks the members for the next entry. It accepts a gap in the archived log only after this
// many rounds have found the entry compacted, because a member that still has the entry may answer meanwhile.
constexpr int rounds_before_gap = 3;
constexpr Duration pause_for_each_row = Duration::microseconds(500);
constexpr Duration give_up_after = Duration::seconds(86'400);
constexpr int histories_max = 10'000;  // bounds the search for the earlier Span::id values of one group
constexpr Duration inquiry_pause = Duration::seconds(2);
// A group's witness is a member that is known to have the entries read so far. If the witness is silent for longer than
// this, its log may have been replaced, so the archiver verifies that log again.
constexpr Duration witness_silence_max = Duration::seconds(5);

// Returns the id of the history that follows the history `id`. It is deterministic, so two archivers choose the same
// id.
raft::GroupId history_after(raft::GroupId id) { return {mix(id.value, 1) | 1U}; }

bool knows_log(const FollowedGroup::Member& member) {
  return member.role == leader || member.role == follower || member.role == candidate;
}

raft::Index highest_commit(const FollowedGroup& group) {
  raft::Index commit;
  for (const auto& [id, member] : group.members) commit = std::max(commit, member.commit);
  return commit;
}

// Returns the latest date at which the logs of a quorum were seen to end before the index `end`.
Date ended_before(const FollowedGroup& group, raft::Index end) {
  return raft::quorum_value(group.membership, [&](raft::NodeId id) {
    const auto found = group.members.find(id);
    const bool counts = found != group.members.end() && knows_log(found->second) && found->second.last < end;
    return counts ? found->second.asked : Date{};
  });
}

// Returns true if the group's log was rolled back: a leader and a quorum do not have an entry that was read as
// committed.
bool is_set_back(const FollowedGroup& group) {
  const auto leads_without_it = [&group](const FollowedGroup::Member& member) {
    return member.role == leader && member.commit != raft::Index{} && member.last < group.span.last;
  };
  return highest_commit(group) < group.span.last && group.reached < ended_before(group, group.span.last) &&
         std::ranges::any_of(group.members | std::views::values, leads_without_it);
}

// Returns the member to read from, or members.end(). Prefers the leader, because only a leader reports the cluster
// time.
auto source_of(const FollowedGroup& group) {
  const raft::Index wanted = group.witness == raft::NodeId{} ? group.span.last : next(group.span.last);
  const auto has_more = [wanted](const auto& member) { return std::max(wanted, {1}) <= member.second.commit; };
  if (std::ranges::none_of(group.members, has_more)) return group.members.end();
  const auto merit = [&](const auto& member) {
    const bool leads = member.second.role == leader;
    return std::tuple(!group.refusals.contains(member.first) && (leads || has_more(member)), leads,
                      member.second.commit);
  };
  const auto best = std::ranges::max_element(group.members, {}, merit);
  return std::get<0>(merit(*best)) ? best : group.members.end();
}

}  // namespace

LogFollower::LogFollower(const Seams& seams, Settings settings, const Volume& past, VolumeWriter& writer, Random random)
    : seams_(seams),
      settings_(std::move(settings)),
      writer_(writer),
      client_(seams.loop, seams.network,
              {.hosts = settings_.hosts, .group = "", .name = "zraft backup", .origin = settings_.origin}, random) {
  for (const Span& span : writer.volume().spans) {
    FollowedGroup& group = groups_[span.id] = {.span = span, .has_begun = true, .seen = span.until};
    if (span.term != raft::Term{}) group.epochs.add(span.term, span.epoch);
  }
  for (const Span& span : past.spans) {
    if (!groups_.contains(span.id)) ended_.insert(span.id);
    if (span.has_wrong_dates()) with_wrong_dates_.insert(span.id);
    // Mark the group's earlier histories as ended too. `past` may not list them, because they may have been pruned.
    raft::GroupId earlier = span.group_id;
    for (int count = 0; count < histories_max && earlier != span.id; ++count)
      ended_.insert(std::exchange(earlier, history_after(earlier)));
  }
  for (const std::string& host : settings_.hosts) learn_node(host);
}

raft::GroupId LogFollower::history_of(raft::GroupId group_id) const {
  while (ended_.contains(group_id)) group_id = history_after(group_id);
  return group_id;
}

bool LogFollower::owns(raft::GroupId id) const {
  const auto found = groups_.find(id);
  return (found != groups_.end() && !found->second.members.empty()) || with_wrong_dates_.contains(id);
}

std::map<std::string, std::string> LogFollower::silent_nodes() const {
  auto silent = nodes_;
  std::erase_if(silent, [](const auto& node) { return node.second.empty(); });
  return silent;
}

// --- the status of the nodes ---

// NOLINTBEGIN(misc-no-recursion): through later tasks
void LogFollower::learn_node(const std::string& address) {
  if (nodes_.try_emplace(address).second) poll(address);
}

void LogFollower::poll(const std::string& address) {
  client_.ask(
      address, net::GetStatus{}, seams_.loop.now() + status_timeout,
      [this, address, asked = seams_.calendar()](const net::Reply& reply) { on_status(address, asked, reply); });
}

std::string LogFollower::problem_of(const std::string& address, const net::Reply& reply) {
  if (reply.error.code != Code::ok) return reply.error.text;
  const std::string& cluster = client_.cluster_of(address);
  if (writer_.volume().cluster.empty()) writer_.set_cluster(cluster);
  if (cluster.empty() || cluster == writer_.volume().cluster) return "";
  return address + " has another setting `cluster` than the nodes of this archive; give it an archive of its own";
}

void LogFollower::on_status(const std::string& address, Date asked, const net::Reply& reply) {
  const Date now = seams_.calendar();
  asked = std::min(asked, now);
  nodes_[address] = problem_of(address, reply);
  const auto* const status = nodes_[address].empty() ? std::get_if<net::Status>(&reply.body) : nullptr;
  if (status != nullptr) heard_at_ = seams_.loop.now();
  std::vector<std::pair<raft::GroupId, raft::Index>> with_later_dates;
  for (auto& [id, group] : groups_) {
    if (group.span.has_dates_after(now)) with_later_dates.emplace_back(id, group.span.last);
    std::erase_if(group.members, [&](const auto& member) {
      const bool is_asked = member.second.address == address;
      if (is_asked && member.first == group.witness && witness_silence_max < now - member.second.asked)
        group.witness = {};
      return is_asked || now < member.second.asked;
    });
  }
  for (const auto& [id, last] : with_later_dates) {
    begin_next_history(id, last, "the archive has times that are after this machine's clock");
  }
  const std::size_t rows = status == nullptr ? 0 : status->peers.size();
  for (std::size_t row = 0; row < rows; ++row) take_row(address, asked, status->peers[row]);
  bool is_named = std::ranges::contains(settings_.hosts, address) || rows != 0;
  for (auto at = groups_.begin(); at != groups_.end();) {
    FollowedGroup& group = (at++)->second;
    is_named = is_named || std::ranges::any_of(group.membership.members, [&address](const raft::Member& member) {
                 return net::address_in(member.peer) == address;
               });
    const auto witness = group.members.find(group.witness);
    if (witness == group.members.end() || witness->second.commit < group.span.last) group.witness = {};
    if (!group.members.empty()) {
      advance(group);
    } else if (status != nullptr) {
      check_for_end(group, address);
    }
  }
  read_more();
  if (!is_named) {
    nodes_.erase(address);
    return;
  }
  const Duration for_rows = pause_for_each_row * static_cast<std::int64_t>(rows);
  const Duration pause = std::clamp(for_rows, settings_.poll_pause, settings_.poll_pause * 2);
  run_after(seams_, lifetime_, pause, [this, address] { poll(address); });
}

void LogFollower::take_row(const std::string& address, Date asked, const net::PeerStatus& row) {
  if (!row.is(leader, follower, learner, candidate, incomplete, loading, stopped, damaged)) return;
  const raft::GroupId id = history_of(row.group_id);
  auto known = groups_.find(id);
  if (known == groups_.end()) {
    const Span span{.id = id, .group_id = row.group_id, .group = row.group, .backend = row.backend};
    known = groups_.emplace(id, FollowedGroup{.span = span}).first;
  }
  FollowedGroup& group = known->second;
  group.seen = asked;
  group.is_given_up = false;
  group.members[row.self] = {.address = address,
                             .role = row.state.value_or(loading),
                             .first = row.first,
                             .commit = row.commit,
                             .last = row.last,
                             .snapshot = row.snapshot,
                             .asked = asked};
  if (!row.membership.members.empty() && (row.is(leader) || group.membership_index <= row.membership_index) &&
      group.membership != row.membership) {
    group.membership = row.membership;
    group.membership_index = row.membership_index;
    for (const raft::Member& member : row.membership.members) learn_node(net::address_in(member.peer));
  }
  if (!group.has_begun && !row.leader.empty() && row.commit != raft::Index{}) begin_at(group, row.commit);
}

// Called when no node reports a member of the group. Marks the group's history as ended only if the group was destroyed
// or replaced. If the nodes are merely down or have lost their disks, the group's archive must not expire.
void LogFollower::check_for_end(FollowedGroup& group, const std::string& address) {
  const Date now = seams_.calendar();
  const raft::GroupId id = group.span.id;
  if (!group.has_begun) {
    groups_.erase(id);
    return;
  }
  if (now < group.next_inquiry) return;
  group.next_inquiry = now + inquiry_pause;
  const Date seen = std::max(group.seen, group.span.until);
  const auto replaces = [&](const FollowedGroup& other) {
    return other.span.group == group.span.group && seen + inquiry_pause < other.span.until;
  };
  if (std::ranges::any_of(groups_ | std::views::values, replaces)) return end(id, "another group has its name now");
  const auto is_current = [&](const FollowedGroup& other) { return now - inquiry_pause < other.span.until; };
  if (group.is_given_up) return;
  if (group.seen + give_up_after < now && std::ranges::any_of(groups_ | std::views::values, is_current)) {
    seams_.log(LogLevel::warning, std::format("group {}: none of its members has answered since {}. Its newest state "
                                              "stays in the archive",
                                              group.span.group, utc_text_of(group.seen)));
    group.is_given_up = true;
    return;
  }
  const auto take = [this, id, group_id = group.span.group_id](const net::Reply& reply) {
    const bool is_destroyed = reply.error.code == Code::not_found &&
                              net::destroyed_in(reply) == net::Destroyed::group &&
                              std::get<net::Data>(reply.body).index.value == group_id.value;
    const auto found = groups_.find(id);
    if (is_destroyed && found != groups_.end() && found->second.members.empty()) end(id, "it was destroyed");
  };
  for (const auto& [node, problem] : nodes_) {
    if (problem.empty() || node == address) {
      client_.ask(node, net::GetStatus{group.span.group}, seams_.loop.now() + status_timeout, take);
    }
  }
}

void LogFollower::end(raft::GroupId id, const std::string& why) {
  Span span = std::move(groups_.extract(id).mapped().span);
  seams_.log(LogLevel::info, std::format("group {} with the id {} has ended: {}", span.group, id.value, why));
  span.ended = seams_.calendar();
  ended_.insert(id);
  if (span.has_wrong_dates()) with_wrong_dates_.insert(id);
  writer_.note(std::move(span), true);
}

void LogFollower::begin_next_history(raft::GroupId id, raft::Index index, const std::string& why) {
  const Span before = groups_.at(id).span;
  const std::uint64_t gaps = groups_.at(id).gaps + 1;
  end(id, why);
  const Span span{
      .id = history_of(before.group_id), .group_id = before.group_id, .group = before.group, .backend = before.backend};
  seams_.log(LogLevel::error, std::format("group {}: {}, so the archive begins a new history, with the id {}",
                                          span.group, why, span.id.value));
  const auto [group, is_new] =
      groups_.try_emplace(span.id, FollowedGroup{.span = span, .seen = seams_.calendar(), .gaps = gaps});
  if (is_new) begin_at(group->second, index);
}

// --- reading ---

void LogFollower::begin_at(FollowedGroup& group, raft::Index index) {
  group.has_begun = true;
  group.span.after = group.span.last = group.span.unbroken_after = index;
  group.span.fingerprint = {};
  group.span.until = {};
  group.reached = seams_.calendar();
  group.witness = {};
  writer_.note(group.span, true);
}

bool LogFollower::rewind(raft::GroupId id, raft::Index after) {
  const auto found = groups_.find(id);
  if (found == groups_.end() || found->second.is_busy) return false;
  if (after < found->second.span.unbroken_after) begin_at(found->second, after);
  return true;
}

bool LogFollower::note_loss(raft::GroupId id, raft::Index last) {
  const auto found = groups_.find(id);
  if (found == groups_.end() || found->second.span.last < last) return false;
  found->second.span.unbroken_after = found->second.span.last;
  return true;
}

void LogFollower::note_archived(raft::GroupId id, raft::Index last) {
  const auto found = groups_.find(id);
  // Do not raise `archived` before the log has been read up to that index, so that advance() can detect a shorter log.
  if (found == groups_.end() || found->second.span.last < found->second.archived) return;
  found->second.archived = last;
  found->second.archived_at = seams_.calendar();
}

void LogFollower::advance(FollowedGroup& group) {
  if (!group.has_begun || group.membership.voters.empty()) return;
  if (is_set_back(group)) return begin_next_history(group.span.id, highest_commit(group), "its log was set back");
  if (group.span.last < group.archived && group.archived_at + clock_error_max < group.span.until) {
    return begin_next_history(group.span.id, highest_commit(group), "the archive has entries that its log lacks");
  }
  const Date confirmed = group.witness == raft::NodeId{} ? Date{} : ended_before(group, next(group.span.last));
  if (group.span.until < confirmed) {
    group.span.until = confirmed;
    writer_.note(group.span, false);
  }
  const auto source = source_of(group);
  if (source == group.members.end()) return;
  const bool is_late = group.asked != raft::NodeId{} && group.asked_at + slow_read_time < seams_.loop.now();
  if (group.is_busy && (!is_late || source->first == group.asked)) return;
  group.is_busy = true;
  group.asked = {};
  waiting_.push_back(group.span.id);
}

void LogFollower::read_more() {
  const auto bytes_expected = [this] {
    std::size_t sum = 0;
    for (const auto& [address, problem] : nodes_) sum += problem.empty() ? bytes_in_flight_[address] : 0;
    return sum;
  };
  while (!waiting_.empty() && writer_.has_room() && bytes_expected() < bytes_in_flight_max) {
    const auto found = groups_.find(waiting_.front());
    waiting_.pop_front();
    if (found != groups_.end()) read(found->second);
  }
}

void LogFollower::read(FollowedGroup& group) {
  const auto source = source_of(group);
  if (source == group.members.end()) return end_round(group);
  const auto& [self, member] = *source;
  const raft::Index last = group.span.last;
  // Read the last entry again, to verify that this member has the same log. The witness is already verified. Also skip
  // this check for an idle group whose last entry is only on disk, because a node with many idle groups would have to
  // search its old segments once for each group.
  const bool is_idle_on_disk = last < member.first && last == member.commit;
  const bool compares = self != group.witness && last != raft::Index{} && !is_idle_on_disk;
  const net::ReadLog wanted{.group = group.span.group,
                            .group_id = group.span.group_id,
                            .after = compares ? last - 1 : last,
                            .bytes_max = std::max(group.read_bytes, read_bytes_min)};
  bytes_in_flight_[member.address] += wanted.bytes_max;
  group.asked = self;
  group.asked_at = seams_.loop.now();
  auto take = [this, wanted, id = group.span.id, last, from = self, address = member.address,
               sent = seams_.calendar()](net::Reply reply) {
    bytes_in_flight_[address] -= wanted.bytes_max;
    const auto found = groups_.find(id);
    const bool is_of_use = found != groups_.end() && found->second.span.last == last &&
                           (found->second.asked == from || reply.error.code == Code::ok);
    if (is_of_use) {
      found->second.asked = {};
      on_read(found->second, from, wanted, std::move(reply), std::min(sent, seams_.calendar()));
    }
    read_more();
  };
  client_.ask(member.address, wanted, seams_.loop.now() + read_timeout, std::move(take));
}

void LogFollower::on_read(FollowedGroup& group, raft::NodeId from, const net::ReadLog& wanted, net::Reply reply,
                          Date sent) {
  const raft::Index before = group.span.last;
  auto* data = reply.error.code == Code::ok ? std::get_if<net::Data>(&reply.body) : nullptr;
  if (data != nullptr && group.members.contains(from)) group.members[from].commit = data->index;
  const bool shows_same_end =
      data != nullptr && from != group.witness && wanted.after == before && data->index == before;
  if (data != nullptr && data->data.empty() && !shows_same_end) {
    reply.error = {Code::not_leader, "a member lacks entries that another one has committed"};
    data = nullptr;
  }
  const Result<> taken =
      data == nullptr ? std::unexpected(reply.error) : take_entries(group, wanted.after, std::move(*data), sent);
  const Code code = taken ? Code::ok : taken.error().code;
  if (taken) {
    group.witness = from;
    group.problem.clear();
  } else if (code == Code::too_large && wanted.bytes_max < read_bytes_max) {
    group.read_bytes = read_bytes_max;
  } else if (code == Code::compacted && wanted.after < group.span.last) {
    // The member has compacted the entry that was requested for comparison. Assume that it has the same log.
    group.witness = from;
  } else {
    group.refusals[from] = code;
    group.problem = taken.error().text;
    group.read_bytes /= 2;
  }
  if (group.span.last == before) return waiting_.push_back(group.span.id);
  group.refusals.clear();
  group.rounds_without_entries = 0;
  group.is_busy = false;
  advance(group);
}

Result<> LogFollower::take_entries(FollowedGroup& group, raft::Index after, net::Data read, Date sent) {
  const Date received = seams_.calendar();
  const std::size_t size = read.data.size();
  auto records = parse_records(std::move(read.data), group.span.group_id, after);
  if (!records) return fail(records);
  if (after < group.span.last) {
    const Fingerprint found = Fingerprint::of(records->front());
    if (found.contradicts(group.span.fingerprint)) return fail(Code::conflict, "a member has another log");
    group.span.fingerprint = found;
    raft::erase_entries_up_to(*records, group.span.last);
  }
  const Duration elapsed = Duration::nanoseconds(read.time.ns);
  const Epoch seen{.earliest = sent - elapsed, .latest = received - elapsed};
  if (read.time != ClusterTime{}) group.epochs.add(read.term, seen);
  for (auto first = records->begin(); first != records->end();) {
    const auto end = std::ranges::find_if(first, records->end(),
                                          [first](const raft::Record& one) { return one.term() != first->term(); });
    const std::span<const raft::Record> of_term(first, end);
    Piece piece{.span = {},
                .before = std::exchange(group.span.fingerprint, Fingerprint::of(of_term.back())),
                .epoch = group.epochs.of(of_term, group.span, received),
                .records = {}};
    if (first == records->begin() && end == records->end()) piece.records.reserve(size);
    for (const raft::Record& record : of_term) piece.records += record.bytes();
    group.reached = received;
    Span& span = group.span;
    span.after = std::exchange(span.last, of_term.back().last().index);
    span.until = std::max(span.until, piece.epoch.earliest_at(of_term.back().time()));
    span.last_write = piece.epoch.latest_at(of_term.back().time());
    group.epochs.pass_to(span);
    piece.span = span;
    writer_.add(std::move(piece));
    first = end;
  }
  if (read.time != ClusterTime{} && read.index <= group.span.last) group.epochs.narrow(read.term, seen);
  group.epochs.pass_to(group.span);
  const std::size_t next_size =
      group.span.last < read.index ? std::size_t{8} * std::max(group.read_bytes, read_bytes_min) : 2 * size;
  group.read_bytes = static_cast<std::uint32_t>(std::min<std::size_t>(next_size, read_bytes_max));
  group.bytes_read += size;
  return {};
}

// Called when no reachable member has delivered the next entry. Normally asks the members again after a pause. If a
// member's log contradicts the archive, archives the group's log from here on under a new id. If the members have
// reported the entry as compacted several times in a row, skips to the commit index, which leaves a gap in the archive.
void LogFollower::end_round(FollowedGroup& group) {
  const auto codes = std::exchange(group.refusals, {}) | std::views::values;
  const bool is_gone = std::ranges::contains(codes, Code::compacted) && !std::ranges::contains(codes, Code::busy);
  group.rounds_without_entries = is_gone ? group.rounds_without_entries + 1 : 0;
  const raft::Index commit = highest_commit(group);
  if (std::ranges::contains(codes, Code::conflict))
    return begin_next_history(group.span.id, commit, "its log was set back");
  if (group.rounds_without_entries >= rounds_before_gap && group.span.last < commit) {
    seams_.log(LogLevel::warning,
               std::format("group {}: the nodes no longer have the entry {}, so the archive gets a gap from there to "
                           "the next full backup",
                           group.span.group, group.span.last.value + 1));
    ++group.gaps;
    group.rounds_without_entries = 0;
    group.problem.clear();
    begin_at(group, commit);
  }
  run_after(seams_, lifetime_, pause_after_refusals, [this, id = group.span.id] {
    const auto found = groups_.find(id);
    if (found == groups_.end()) return;
    found->second.is_busy = false;
    advance(found->second);
    read_more();
  });
}
// NOLINTEND(misc-no-recursion)

}  // namespace zraft::archive
