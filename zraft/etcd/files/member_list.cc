// SPDX-License-Identifier: Apache-2.0
//
// See member_list.h. The v2 store is a tree in JSON, whose values are JSON again:
//
//   /0/members/ID/raftAttributes   {"peerURLs": [...], "isLearner": true}
//   /0/members/ID/attributes       {"name": "...", "clientURLs": [...]}
//   /0/removed_members/ID
//   /1/...                         the keys of clients
//
// The database and the WAL store a member as one JSON object: "id" and the fields of both kinds of attributes.
#include "zraft/etcd/files/member_list.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "zraft/base/checksum.h"

namespace zraft::etcd {
namespace {

using Document = nlohmann::json;

Document document_of(BytesView text) { return Document::parse(text, nullptr, false); }

// Returns the field, or a JSON null if the object has no such field.
const Document& field_of(const Document& object, const char* name) {
  static const Document none;
  const auto found = object.find(name);
  return found == object.end() ? none : *found;
}

const Document& children_of(const Document& node) {
  static const Document none = Document::object();
  const Document& children = field_of(node, "Children");
  return children.is_object() ? children : none;
}

const Document& child_of(const Document& node, const char* name) { return field_of(children_of(node), name); }

std::string string_in(const Document& value) { return value.is_string() ? value.get<std::string>() : ""; }

bool is_set(const Document& value) { return value.is_boolean() && value.get<bool>(); }

std::vector<std::string> strings_in(const Document& list) {
  std::vector<std::string> texts;
  for (const Document& each : list) texts.push_back(string_in(each));
  return texts;
}

void take_attributes(Member& member, const Document& from) {
  member.name = string_in(field_of(from, "name"));
  member.client_urls = strings_in(field_of(from, "clientURLs"));
}

Member member_in(const Document& from) {
  const Document& id = field_of(from, "id");
  Member member{.id = id.is_number_unsigned() ? id.get<std::uint64_t>() : 0,
                .peer_urls = strings_in(field_of(from, "peerURLs")),
                .is_learner = is_set(field_of(from, "isLearner"))};
  take_attributes(member, from);
  return member;
}

// Returns 0 for an invalid id.
std::uint64_t id_in(BytesView hexadecimal) {
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(hexadecimal.data(), hexadecimal.data() + hexadecimal.size(), id, 16);
  return error == std::errc() && end == hexadecimal.data() + hexadecimal.size() ? id : 0;
}

Document value_below(const Document& node, const char* name) {
  return document_of(string_in(field_of(child_of(node, name), "Value")));
}

}  // namespace

Result<MemberList> MemberList::of_snap_file(const Input& file) {
  const Result<Bytes> bytes = file.read(0, file.size);
  if (!bytes) return fail(bytes);
  etcdfiles::SnapFile sealed;
  etcdfiles::Snap snap;
  if (!sealed.ParseFromString(*bytes) || crc32c(sealed.data()) != sealed.crc() ||
      !snap.ParseFromString(sealed.data())) {
    return damaged(file.name, "its checksum is wrong");
  }
  const Document store = document_of(snap.v2_store());
  const Document& root = field_of(store, "Root");
  MemberList list;
  list.has_v2_keys_ = !children_of(child_of(root, "1")).empty();
  for (const auto& [id, node] : children_of(child_of(child_of(root, "0"), "members")).items()) {
    Member member = member_in(value_below(node, "raftAttributes"));
    member.id = id_in(id);
    take_attributes(member, value_below(node, "attributes"));
    // Updating a learner's URLs clears its learner flag in the v2 store, although the member stays a learner.
    const auto& learners = snap.metadata().configuration().learners();
    member.is_learner = member.is_learner || std::ranges::find(learners, member.id) != learners.end();
    if (member.id == 0) return damaged(file.name, "a member has no id");
    list.members_.emplace(member.id, member);
  }
  for (const auto& removed : children_of(child_of(child_of(root, "0"), "removed_members")).items()) {
    if (!list.add_removed(removed.key())) return damaged(file.name, "a removed member has no id");
  }
  return list;
}

bool MemberList::add_stored(BytesView json) {
  const Member member = member_in(document_of(json));
  return member.id != 0 && members_.emplace(member.id, member).second;
}

bool MemberList::add_removed(BytesView hexadecimal_id) { return *removed_.insert(id_in(hexadecimal_id)).first != 0; }

bool MemberList::has_url_of(const Member& other) const {
  return std::ranges::any_of(members_, [&other](const auto& one) {
    const std::vector<std::string>& urls = one.second.peer_urls;
    return one.first != other.id && std::ranges::find_first_of(urls, other.peer_urls) != urls.end();
  });
}

bool MemberList::apply(const etcdfiles::MemberChange& change, const MemberList& in_database, std::size_t learners_max) {
  using Change = etcdfiles::MemberChange;
  const std::uint64_t id = change.member();
  if (!Change::Type_IsValid(change.type())) return false;
  if (removed_.contains(id)) return true;
  if (change.type() == Change::REMOVE) {
    if (members_.erase(id) != 0) removed_.insert(id);
    return true;
  }
  const Document json = document_of(change.json());
  const Member wanted = member_in(json);
  if (wanted.id != id || id == 0) return false;
  const auto known = members_.find(id);
  if (change.type() == Change::UPDATE) {
    if (known != members_.end() && !has_url_of(wanted)) known->second.peer_urls = wanted.peer_urls;
  } else if (is_set(field_of(json, "isPromote"))) {
    if (known != members_.end()) known->second.is_learner = false;
  } else if (known == members_.end() && !has_url_of(wanted)) {
    const auto learners = std::ranges::count_if(members_, [](const auto& one) { return one.second.is_learner; });
    const bool has_room = !wanted.is_learner || std::cmp_less(learners, learners_max);
    if (has_room || in_database.members_.contains(id) || in_database.removed_.contains(id))
      members_.emplace(id, wanted);
  }
  return true;
}

void MemberList::apply(const etcdfiles::Publication& publication) {
  const auto known = members_.find(publication.member());
  if (known == members_.end()) return;
  const auto& urls = publication.attributes().client_urls();
  known->second.name = publication.attributes().name();
  known->second.client_urls.assign(urls.begin(), urls.end());
}

void MemberList::apply(const etcdfiles::V2Request& request) {
  constexpr BytesView before_id = "/0/members/";
  constexpr BytesView after_id = "/attributes";
  BytesView path = request.path();
  if (request.method() != "PUT" && request.method() != "POST") return;
  has_v2_keys_ = has_v2_keys_ || path.starts_with("/1/");
  if (!path.starts_with(before_id)) return;
  path.remove_prefix(before_id.size());
  if (!path.ends_with(after_id)) return;
  path.remove_suffix(after_id.size());
  const auto known = members_.find(id_in(path));
  if (known != members_.end()) take_attributes(known->second, document_of(request.value()));
}

void MemberList::add_names_from(const MemberList& in_database) {
  for (auto& [id, member] : members_) {
    const auto stored = in_database.members_.find(id);
    if (member.name.empty() && stored != in_database.members_.end()) member.name = stored->second.name;
  }
}

std::vector<Member> MemberList::all() const {
  std::vector<Member> list;
  list.reserve(members_.size());
  for (const auto& [id, member] : members_) list.push_back(member);
  return list;
}

}  // namespace zraft::etcd
