// SPDX-License-Identifier: Apache-2.0
//
// See health_report.h.
#include "cli/health_report.h"

#include <array>
#include <utility>

#include "cli/output.h"
#include "zraft/admin/json.h"
#include "zraft/base/printable.h"

namespace zraft::cli {
namespace {

client::Json list_of_spares(const std::vector<health::Spare>& spares) {
  client::Json list = client::Json::array();
  for (const health::Spare& spare : spares) {
    list.push_back(
        {{"spare", spare.peer}, {"state", name_of(spare.state)}, {"votes", spare.votes}, {"problem", spare.why}});
  }
  return list;
}

}  // namespace

std::string health_text(const std::vector<health::Problem>& problems, const std::vector<health::Spare>& spares) {
  std::string text = problems.empty() ? "healthy\n" : "";
  for (const health::Problem& problem : problems) {
    text += (problem.group.empty() ? "" : "group " + problem.group + ": ") + printable(problem.text, "\n") + "\n";
  }
  for (const health::Spare& spare : spares) {
    if (spare.state != health::Spare::State::paused) continue;
    text += "note: the spare " + printable(spare.peer) + " is paused until you run: zraft spares resume\n";
  }
  return text;
}

std::string health_json(const std::vector<health::Problem>& problems, const std::vector<std::string>& options,
                        const std::vector<health::Spare>& spares) {
  constexpr std::array actions{"decide", "wait", "start", "run", "run_stopped", "restart_with"};
  constexpr std::array stopped{"nothing", "writes", "everything"};
  client::Json list = client::Json::array();
  for (const health::Problem& problem : problems) {
    health::Advice advice = problem.advice;
    if (!advice.command.empty() && advice.command.front() == "zraft") {
      advice.command.insert(advice.command.begin() + 1, options.begin(), options.end());
    }
    list.push_back({{"group", problem.group},
                    {"text", problem.text},
                    {"action", actions.at(static_cast<std::size_t>(advice.action))},
                    {"node", advice.node},
                    {"command", advice.command},
                    {"stops", stopped.at(static_cast<std::size_t>(problem.stops))},
                    {"cause", name_of(problem.cause)}});
  }
  client::Json all{{"healthy", problems.empty()}, {"problems", std::move(list)}};
  if (!spares.empty()) all["spares"] = list_of_spares(spares);
  return client::line_of(all);
}

std::string spares_table(const std::vector<health::Spare>& spares) {
  if (spares.empty()) return "the nodes have no spares in their settings\n";
  std::vector<std::vector<std::string>> rows{{"SPARE", "STATE", "VOTES", "PROBLEM"}};
  for (const health::Spare& spare : spares) {
    rows.push_back({printable(spare.peer), name_of(spare.state), std::to_string(spare.votes), printable(spare.why)});
  }
  return table(rows);
}

std::string spares_json(const std::vector<health::Spare>& spares) {
  return client::line_of({{"spares", list_of_spares(spares)}});
}

}  // namespace zraft::cli
