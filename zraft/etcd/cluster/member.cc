// SPDX-License-Identifier: Apache-2.0
//
// See member.h.
#include "zraft/etcd/cluster/member.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "zraft/base/printable.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/net/address.h"
#include "zraft/net/url.h"

namespace zraft::etcd {

Result<std::string> address_of_url(std::string_view url) {
  const auto parsed = net::parse_url(url);
  const auto address = net::parse_address(parsed ? parsed->address : "");
  if (address && address->port != 0) return net::to_text(*address);
  return fail(Code::bad_request,
              "invalid peer URL \"" + printable(url) + "\": use http://HOST:PORT or https://HOST:PORT");
}

Result<std::string> address_of_urls(const std::vector<std::string>& urls) {
  for (const std::string& url : urls) {
    if (auto address = address_of_url(url); !address) return address;
  }
  return address_of_url(urls.empty() ? "" : urls.front());
}

std::string address_of(const raft::Member& member) {
  const std::string text = member.peer.substr(member.peer.find('@') + 1);
  const auto address = net::parse_address(text);
  return address ? net::to_text(*address) : text;
}

Member member_of(const raft::Membership& membership, const raft::Member& member, std::string_view scheme) {
  MemberNote note = member_note_of(membership, member);
  // The stored peer URLs may be outdated, because `zraft replace` changes a member's address but not its MemberNote.
  if (address_of_urls(note.peer_urls).value_or("") != address_of(member)) {
    note.peer_urls = {net::to_text(net::Url{.address = address_of(member), .has_tls = scheme == "https://"})};
  }
  const bool will_vote = note.awaits_vote || std::ranges::binary_search(membership.promoting, member.id);
  return {.id = note.id != 0 ? note.id : member.id.value,
          .name = std::move(note.name),
          .peer_urls = std::move(note.peer_urls),
          .client_urls = std::move(note.client_urls),
          .is_learner = !membership.is_voter(member.id) && !will_vote};
}

std::vector<Member> members_of(const raft::Membership& membership, std::string_view scheme) {
  std::vector<Member> members;
  for (const raft::Member& member : membership.members) {
    if (std::ranges::binary_search(membership.leaving, member.id)) continue;
    members.push_back(member_of(membership, member, scheme));
  }
  std::ranges::sort(members, {}, &Member::id);
  return members;
}

Result<> put_member(raft::Membership& membership, const Member& member, std::string_view node, bool awaits_vote) {
  const auto address = address_of_urls(member.peer_urls);
  if (!address) return fail(address);
  const raft::Member* const present = find_by_public_id(membership, member.id);
  Bytes note = encode(MemberNote{.name = member.name,
                                 .peer_urls = member.peer_urls,
                                 .client_urls = member.client_urls,
                                 .awaits_vote = awaits_vote,
                                 .id = present == nullptr ? 0 : member_note_of(membership, *present).id});
  if (note.size() > raft::note_bytes_max) {
    return fail(Code::bad_request, "the name and the URLs of a member may have " +
                                       std::to_string(raft::note_bytes_max) + " bytes: use fewer or shorter ones");
  }
  if (node.empty()) node = net::is_name(member.name) ? std::string_view(member.name) : "unnamed";
  const raft::NodeId id = present == nullptr ? raft::NodeId{member.id} : present->id;
  auto place = std::ranges::lower_bound(membership.members, id, {}, &raft::Member::id);
  if (membership.find(id) == nullptr) place = membership.members.insert(place, {.id = id, .peer = {}});
  place->peer = std::string(node) + "@" + *address;
  membership.notes[id] = std::move(note);
  return {};
}

std::string text_of_id(std::uint64_t id) {
  std::array<char, 16> digits{};
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), id, 16).ptr};
}

}  // namespace zraft::etcd
