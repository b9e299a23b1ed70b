// SPDX-License-Identifier: Apache-2.0
//
// Memberships: their laws, the steps of a change, and the encoding (docs/log_format.md).
#include "zraft/raft/types.h"

#include <algorithm>
#include <utility>

#include "zraft/base/fields.h"

namespace zraft::raft {
namespace {

constexpr std::size_t members_max = 1024;

Result<> check_ids(const std::vector<NodeId>& ids, const Membership& membership, const char* what) {
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (i > 0 && !(ids[i - 1] < ids[i])) {
      return fail(Code::bad_request, std::string("membership: ") + what + " are not sorted, or an id occurs twice");
    }
    if (membership.find(ids[i]) == nullptr) {
      return fail(Code::bad_request, std::string("membership: ") + what + " contain an id that is not a member");
    }
  }
  return {};
}

// A flag in the number of leaving voters: the list of removed members follows.
constexpr std::uint32_t removed_follow = std::uint32_t{1} << 31;
// Another one: then the note of the membership follows, and that of each member.
constexpr std::uint32_t notes_follow = std::uint32_t{1} << 30;

struct MembershipFields {
  static void list(Is<Member> auto& self, auto& fields) { fields(self.id, self.peer, self.priority); }
  static void list(Is<Membership> auto& self, auto& fields) {
    fields(self.members, self.voters, self.outgoing, self.promoting);
  }
};

}  // namespace

bool Membership::is_voter(NodeId id) const {
  return std::ranges::binary_search(voters, id) || std::ranges::binary_search(outgoing, id);
}

bool Membership::will_vote(NodeId id) const { return is_voter(id) || std::ranges::binary_search(promoting, id); }

const Member* Membership::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(members, id, {}, &Member::id);
  return at != members.end() && at->id == id ? &*at : nullptr;
}

Result<> Membership::valid() const {
  if (members.size() > members_max) return fail(Code::too_large, "membership: more than 1024 members");
  if (voters.empty()) return fail(Code::bad_request, "membership: there are no voters; name at least one");
  if (std::ranges::any_of(notes, [](const auto& note) { return note.second.size() > note_bytes_max; })) {
    return fail(Code::too_large, "membership: a note has more than " + std::to_string(note_bytes_max) + " bytes");
  }
  std::vector<std::string_view> peers;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (members[i].id.value == 0) return fail(Code::bad_request, "membership: a member has the id 0");
    if (i > 0 && !(members[i - 1].id < members[i].id)) {
      return fail(Code::bad_request, "membership: members are not sorted by id, or an id occurs twice");
    }
    peers.push_back(members[i].peer);
  }
  std::ranges::sort(peers);
  if (const auto twice = std::ranges::adjacent_find(peers); twice != peers.end()) {
    return fail(Code::bad_request, "membership: " + std::string(*twice) + " occurs twice");
  }
  if (auto ok = check_ids(voters, *this, "voters"); !ok) return ok;
  if (auto ok = check_ids(outgoing, *this, "outgoing voters"); !ok) return ok;
  if (auto ok = check_ids(promoting, *this, "learners to be promoted"); !ok) return ok;
  if (auto ok = check_ids(leaving, *this, "leaving voters"); !ok) return ok;
  if (std::ranges::any_of(promoting, [this](NodeId id) { return is_voter(id); })) {
    return fail(Code::bad_request, "membership: a learner to be promoted is a voter already");
  }
  for (const NodeId id : leaving) {
    if (!std::ranges::binary_search(outgoing, id) || std::ranges::binary_search(voters, id)) {
      return fail(Code::bad_request, "membership: a leaving member is not an outgoing voter");
    }
  }
  if (removed.size() > removed_max) return fail(Code::bad_request, "membership: too many removed members");
  if (std::ranges::any_of(removed, [this](NodeId id) { return find(id) != nullptr; })) {
    return fail(Code::bad_request, "membership: it contains a removed member, whose id cannot be reused");
  }
  if (std::ranges::none_of(voters, [this](NodeId id) { return find(id)->priority > 0; })) {
    return fail(Code::bad_request, "membership: no voter has a priority above 0, so none could lead");
  }
  return {};
}

Membership membership_of(std::vector<Member> members) {
  Membership result;
  result.members = std::move(members);
  std::ranges::sort(result.members, {}, &Member::id);
  for (const Member& member : result.members) result.voters.push_back(member.id);
  return result;
}

namespace {

void note_removed(const Membership& from, Membership& to) {
  to.removed = from.removed;
  for (const Member& member : from.members) {
    if (to.find(member.id) == nullptr) to.removed.push_back(member.id);
  }
  if (to.removed.size() <= removed_max) return;
  const auto surplus = static_cast<std::ptrdiff_t>(to.removed.size() - removed_max);
  to.removed.erase(to.removed.begin(), to.removed.begin() + surplus);
}

}  // namespace

Membership single_step(const Membership& from, Membership to) {
  note_removed(from, to);
  return to;
}

Membership first_step(const Membership& from, Membership to) {
  if (from.voters == to.voters) return single_step(from, std::move(to));
  to.outgoing = from.voters;
  for (const NodeId id : from.voters) {
    if (to.find(id) != nullptr) continue;
    const Member& member = *from.find(id);
    to.members.insert(std::ranges::lower_bound(to.members, id, {}, &Member::id), member);
    to.leaving.push_back(id);
  }
  // An outgoing voter becomes a learner only when the joint membership ends, and is not promoted before.
  std::erase_if(to.promoting, [&](NodeId id) { return to.is_voter(id); });
  keep_notes(from, to);
  note_removed(from, to);
  return to;
}

Membership last_step(const Membership& joint) {
  Membership to = joint;
  std::erase_if(to.members, [&](const Member& member) { return std::ranges::binary_search(joint.leaving, member.id); });
  to.outgoing.clear();
  to.leaving.clear();
  keep_notes(joint, to);
  note_removed(joint, to);
  return to;
}

BytesView note_of(const Membership& membership, NodeId id) {
  const auto found = membership.notes.find(id);
  return found == membership.notes.end() ? BytesView() : BytesView(found->second);
}

void keep_notes(const Membership& present, Membership& wanted) {
  std::erase_if(wanted.notes, [](const auto& note) { return note.second.empty(); });
  wanted.notes.insert(present.notes.begin(), present.notes.end());
  std::erase_if(wanted.notes,
                [&wanted](const auto& note) { return note.first != NodeId{} && wanted.find(note.first) == nullptr; });
}

void encode(const Membership& membership, Bytes& out) {
  Encoder to(out);
  FieldWriter<MembershipFields> fields(to);
  fields(membership);
  const auto has_note = [&membership](NodeId id) { return !note_of(membership, id).empty(); };
  const bool has_notes = has_note({}) || std::ranges::any_of(membership.members, has_note, &Member::id);
  const std::uint32_t flags = (membership.removed.empty() ? 0 : removed_follow) | (has_notes ? notes_follow : 0);
  to.u32(static_cast<std::uint32_t>(membership.leaving.size()) | flags);
  for (const NodeId id : membership.leaving) to.u64(id.value);
  if (!membership.removed.empty()) fields(membership.removed);
  if (!has_notes) return;
  fields(note_of(membership, {}));
  for (const Member& member : membership.members) fields(note_of(membership, member.id));
}

Result<Membership> decode_membership(BytesView bytes) {
  Decoder from(bytes);
  FieldReader<MembershipFields> fields(from);
  Membership membership;
  fields(membership);
  const std::uint32_t leaving = from.u32();
  const bool has_removed = (leaving & removed_follow) != 0;
  for (std::uint32_t i = 0; i < (leaving & ~(removed_follow | notes_follow)) && !from.failed(); ++i) {
    membership.leaving.push_back({from.u64()});
  }
  if (has_removed) fields(membership.removed);
  const bool has_notes = (leaving & notes_follow) != 0;
  if (has_notes) {
    fields(membership.notes[{}]);
    for (const Member& member : membership.members) fields(membership.notes[member.id]);
    std::erase_if(membership.notes, [](const auto& note) { return note.second.empty(); });
  }
  if (!from.ok() || has_removed == membership.removed.empty() || has_notes == membership.notes.empty()) {
    return fail(Code::corrupt, "membership: invalid encoding");
  }
  if (auto ok = membership.valid(); !ok) return fail(Code::corrupt, ok.error().text);
  return membership;
}

}  // namespace zraft::raft
