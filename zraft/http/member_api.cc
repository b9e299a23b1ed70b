// SPDX-License-Identifier: Apache-2.0
//
// See member_api.h.
#include "zraft/http/member_api.h"

#include <utility>
#include <vector>

#include "zraft/http/api.h"
#include "zraft/http/json_body.h"

namespace zraft::http {
namespace {

// New members must fetch the state. If that takes longer, the change continues, and the same request can be repeated.
constexpr Duration change_timeout = Duration::seconds(60);

// Returns false if the field exists and is no list of texts.
bool read(const Json& json, const char* name, std::vector<std::string>& peers) {
  const auto found = json.find(name);
  if (found == json.end()) return true;
  if (!found->is_array()) return false;
  for (const Json& peer : *found) {
    if (!peer.is_string()) return false;
    peers.push_back(peer.get<std::string>());
  }
  return true;
}

bool read(const Json& json, const char* name, bool& flag) {
  const auto found = json.find(name);
  flag = found != json.end() && *found == true;
  return found == json.end() || found->is_boolean();
}

}  // namespace

void MemberApi::add_to(HttpServer& server) {
  using Handler = void (*)(const CallPtr&, GroupRequests&, const Json&);
  // `Body`: the type of the request to the group. The roles of the client must allow it.
  const auto with = [this]<class Body>(Handler handler, Body /*kind*/, std::vector<std::string_view> fields) {
    return [this, handler, fields = std::move(fields)](const CallPtr& call) {
      const Request& request = call->request();
      // A browser does not send this type to another site without asking the site first.
      if (!request.type.starts_with("application/json")) {
        return call->refuse({Code::bad_request, "the request needs the header \"Content-Type: application/json\""});
      }
      const Result<Json> wanted = request.body.size() > 65'536 ? Json() : parse(request.body);
      if (!wanted) return call->refuse(wanted.error());
      if (!wanted->is_object()) return call->refuse({Code::bad_request, "the body must be a short JSON object"});
      if (const Result<> known = check_fields(*wanted, fields); !known) return call->refuse(known.error());
      const std::string& group = request.name;
      if (request.has_param("group") && group_in(request) != group) {
        return call->refuse({Code::bad_request, "the path and the parameter name different groups"});
      }
      Body body;
      body.group = group;
      groups_.open(call, group, std::move(body),
                   [call, handler, wanted](GroupRequests& found, net::RequestBody&) { handler(call, found, *wanted); });
    };
  };
  server.add(
      {"POST",
       "/v1/groups/NAME/members",
       {"group"},
       with(&MemberApi::change, net::ChangeMembers(), {"add", "learners", "remove", "if_needed", "force", "dry_run"})});
  server.add(
      {"POST", "/v1/groups/NAME/leader", {"group"}, with(&MemberApi::transfer, net::TransferLeadership(), {"to"})});
}

void MemberApi::change(const CallPtr& call, GroupRequests& group, const Json& wanted) {
  client::MemberChange change{
      .group = call->request().name, .voters = {}, .learners = {}, .gone = {}, .priorities = {}, .only_if = {}};
  const bool is_valid = read(wanted, "add", change.voters) && read(wanted, "learners", change.learners) &&
                        read(wanted, "remove", change.gone);
  if (!is_valid || change.voters.size() + change.learners.size() + change.gone.size() == 0) {
    return call->refuse({Code::bad_request, "\"add\", \"learners\" and \"remove\" are lists of NAME@HOST:PORT"});
  }
  if (!read(wanted, "if_needed", change.is_only_if_needed) || !read(wanted, "force", change.is_forced) ||
      !read(wanted, "dry_run", change.is_dry_run)) {
    return call->refuse({Code::bad_request, R"("if_needed", "force" and "dry_run" are true or false)"});
  }
  change.keeps_kinds = change.is_only_if_needed && (change.voters.empty() || change.gone.size() == 1);
  client::change_members(
      group.loop(), group.client(), std::move(change), group.loop().now() + change_timeout, group.fork_random(),
      nullptr,
      [call](const Result<>& changed) { changed ? call->answer(Json{{"done", true}}) : call->refuse(changed.error()); },
      call->requesters());
}

void MemberApi::transfer(const CallPtr& call, GroupRequests& group, const Json& wanted) {
  std::string to;
  if (const auto found = wanted.find("to"); found != wanted.end()) {
    if (found->is_string()) to = found->get<std::string>();
    if (to.empty()) return call->refuse({Code::bad_request, "\"to\" must be NAME@HOST:PORT, or be left out"});
  }
  client::transfer_leadership(
      group.loop(), group.client(), call->request().name, std::move(to), group.deadline(),
      [call](const Result<std::string>& leader) {
        leader ? call->answer(Json{{"leader", *leader}}) : call->refuse(leader.error());
      },
      call->requesters());
}

}  // namespace zraft::http
