// SPDX-License-Identifier: Apache-2.0
//
// See probes.h.
#include "zraft/etcd/transport/probes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "zraft/etcd/messages/json_format.h"

namespace zraft::etcd {
namespace {

struct ProbeCheck {
  std::string name;
  std::string problem;
};

bool is_excluded(const http::Request& request, const std::string& name) {
  const auto [begin, end] = request.params.equal_range("exclude");
  return std::any_of(begin, end, [&name](const auto& parameter) { return parameter.second == name; });
}

http::Response text_page(int status, std::string text) {
  return {.status = status, .content = {.body = std::move(text), .type = "text/plain; charset=utf-8"}};
}

std::string reason_for_health(const http::Request& request, const Health& health) {
  const bool has_alarm = health.alarm != Health::Alarm::none;
  const std::string alarm = health.alarm == Health::Alarm::no_space ? "NOSPACE" : "CORRUPT";
  const std::string& why = health.alarm_reason.empty() ? health.member : health.alarm_reason;
  if (has_alarm && !is_excluded(request, alarm)) return "ALARM " + alarm + (why.empty() ? "" : ": " + why);
  if (request.get_param_value("serializable") == "true") return {};
  return has_alarm ? health.leader : health.problem();
}

http::Response health_page(const http::Request& request, const Health& health) {
  const std::string reason = reason_for_health(request, health);
  const std::string is_healthy = reason.empty() ? "true" : "false";
  return {.status = reason.empty() ? 200 : 503,
          .content = {.body = R"({"health":")" + is_healthy + R"(","reason":)" + quote_json(reason) + "}"}};
}

std::vector<ProbeCheck> checks_of_readiness(const Health& health) {
  const bool is_corrupt = health.alarm == Health::Alarm::corrupt;
  return {{"data_corruption", is_corrupt ? health.member : ""},
          {"serializable_read", health.local_reads},
          {"linearizable_read", health.leader},
          {"non_learner", health.is_learner ? "not supported for learner" : ""},
          {"member", is_corrupt ? "" : health.member}};
}

// The path `root` runs all checks that are not excluded, and the path `root`/NAME runs only the check NAME.
std::optional<http::Response> checks_page(const http::Request& request, const std::string& root,
                                          std::vector<ProbeCheck> checks) {
  const bool is_root = request.path == root;
  std::erase_if(checks, [&](const ProbeCheck& check) {
    if (!is_root) return request.path != root + "/" + check.name;
    // The check named "member" does not exist in etcd, so the page lists it only when it fails.
    return is_excluded(request, check.name) || (check.name == "member" && check.problem.empty());
  });
  if (!is_root && checks.empty()) return std::nullopt;
  std::string lines;
  bool has_failed = false;
  for (const auto& [name, problem] : checks) {
    lines += problem.empty() ? "[+]" + name + " ok\n" : "[-]" + name + " failed: " + problem + "\n";
    has_failed = has_failed || !problem.empty();
  }
  if (has_failed) return text_page(503, lines + "\n");
  return text_page(200, (request.has_param("verbose") ? lines : "") + "ok\n");
}

}  // namespace

std::optional<http::Response> answer_probe(const http::Request& request, const Health& health) {
  if (request.path == "/health") return health_page(request, health);
  if (auto page = checks_page(request, "/livez", {{"serializable_read", ""}})) return page;
  return checks_page(request, "/readyz", checks_of_readiness(health));
}

bool relies_on_leader(const http::Request& request, Health health) {
  const auto is_good = [&] { return answer_probe(request, health).value_or(http::Response{}).status == 200; };
  if (!is_good()) return false;
  health.leader = "lost";
  return !is_good();
}

}  // namespace zraft::etcd
