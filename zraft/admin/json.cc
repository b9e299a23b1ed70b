// SPDX-License-Identifier: Apache-2.0
//
// See json.h.
#include "zraft/admin/json.h"

#include "zraft/admin/advice.h"
#include "zraft/base/base64.h"
#include "zraft/kv/revisions.h"

namespace zraft::client {
namespace {

bool is_utf8(const Bytes& bytes) {
  try {
    (void)Json(bytes).dump();
    return true;
  } catch (const Json::type_error&) {
    return false;
  }
}

// null: no transfer.
Json progress_json(const net::SnapshotProgress& progress) {
  if (progress.bytes_total == 0) return nullptr;
  const auto left = seconds_left(progress);
  return {{"index", progress.index.value},
          {"bytes", progress.bytes},
          {"bytes_total", progress.bytes_total},
          {"percent", percent_of(progress)},
          {"bytes_per_second", progress.bytes_per_second},
          {"seconds_left", left ? Json(*left) : Json(nullptr)}};
}

Json followers_json(const net::PeerStatus& leader) {
  Json list = Json::array();
  for (const net::FollowerStatus& follower : leader.followers) {
    const raft::Member* member = leader.membership.find(follower.id);
    list.push_back({{"peer", member == nullptr ? "" : member->peer},
                    {"id", std::to_string(follower.id.value)},
                    {"match", follower.match.value},
                    {"is_replicating", follower.is_replicating},
                    {"heard_ms", follower.heard_ms},
                    {"needs_snapshot", follower.needs_snapshot},
                    {"sending", progress_json(follower.sending)}});
  }
  return list;
}

Json condition_json(const node::Condition& condition) {
  Json json{{"can_read", condition.can_read},
            {"can_write", condition.can_write},
            {"obstacle", name_of(condition.obstacle)},
            {"why", condition.why},
            {"runs_out_next", name_of(condition.next)}};
  for (const node::Resource resource : node::resources) {
    const node::Level level = condition.level_of(resource);
    json[name_of(resource)] = level.limit == 0 ? Json() : Json{{"used", level.used}, {"limit", level.limit}};
  }
  return json;
}

}  // namespace

std::string line_of(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n"; }

void set(Json& json, const std::string& name, const Bytes& bytes) {
  if (is_utf8(bytes)) {
    json[name] = bytes;
  } else {
    json[name + "_base64"] = encode_base64(bytes);
  }
}

std::optional<Bytes> bytes_in(const Json& json, const std::string& name) {
  if (!json.is_object()) return std::nullopt;
  if (const auto text = json.find(name); text != json.end() && text->is_string()) return text->get<std::string>();
  const auto encoded = json.find(name + "_base64");
  if (encoded == json.end() || !encoded->is_string()) return std::nullopt;
  return decode_base64(encoded->get<std::string>());
}

void add_owner(Json& json, std::uint64_t owner) {
  if (kv::is_lease(owner)) {
    json["lease"] = std::to_string(kv::id_of_owner(owner));
  } else if (owner != 0) {
    json["owner"] = owner;
  }
}

Json json_of(const kv::KeyValue& item) {
  Json json;
  set(json, "key", item.key);
  set(json, "value", item.value);
  json["version"] = item.version;
  add_owner(json, item.owner);
  return json;
}

Json json_of(const MemberStatus& member) {
  Json json{{"peer", member.peer}};
  const net::PeerStatus& peer = member.status;
  if (member.error.code != Code::ok) {
    json.update(Json{{"role", member.role()}, {"problem", member.error.text}});
    return json;
  }
  json.update({{"group", peer.group},
               {"group_id", std::to_string(peer.group_id.value)},
               {"backend", peer.backend},
               {"host", member.host},
               {"version", member.version},
               {"group_version", peer.version},
               {"newest_group_version", peer.version_newest},
               {"program_version", peer.program_version},
               {"newest_program_version", peer.program_version_newest},
               {"role", peer.role},
               {"leader", peer.leader},
               {"term", peer.term.value},
               {"first", peer.first.value},
               {"last", peer.last.value},
               {"durable", peer.durable.value},
               {"commit", peer.commit.value},
               {"applied", peer.applied.value},
               {"log_bytes", peer.log_bytes},
               {"data_bytes", peer.data_bytes},
               {"history_bytes", peer.history_bytes},
               {"quota_bytes", peer.quota_bytes},
               {"snapshot", peer.snapshot.value},
               {"snapshot_bytes", peer.snapshot_bytes},
               {"is_saving", peer.is_saving},
               {"fetching", progress_json(peer.fetching)},
               {"followers", followers_json(peer)}});
  if (peer.is(net::MemberRole::leader)) json.update(Json{{"sessions", peer.sessions}, {"watches", peer.watches}});
  json["condition"] = condition_json(peer.condition);
  if (!peer.problem.empty()) json["problem"] = peer.problem;
  return json;
}

}  // namespace zraft::client
