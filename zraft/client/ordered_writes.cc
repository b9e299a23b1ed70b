// SPDX-License-Identifier: Apache-2.0
//
// How an AsyncClient sends the ordered writes of a session (go-back-N). The group refuses an ordered write if it lacks
// the one before, so after one failure all later attempts fail too. The client waits until they have ended, and starts
// again at the oldest write. It sends that one alone, and one more at a time for each write that ends. So a group
// without a leader, or at a limit, does not get the whole window in each round.
#include <utility>
#include <vector>

#include "zraft/client/async_client.h"

namespace zraft::client {

// Takes back a request whose attempt has failed.
void AsyncClient::hold(std::uint64_t id, const Request& request, Duration pause) {
  Line& line = lines_.at(request.line);
  line.released.erase(id);
  line.held.insert(id);
  if (!line.resumes) {
    line.resumes = loop_.now() + pause;
    line.last_failure = request.last_failure;
    line.refusals = request.refusals;
  }
  if (line.released.empty()) release_soon();
}

void AsyncClient::leave_line(std::uint64_t id, const Request& request) {
  const auto found = lines_.find(request.line);
  if (found == lines_.end()) return;
  Line& line = found->second;
  line.held.erase(id);
  if (line.released.erase(id) > 0 && line.window < settings_.requests_max) ++line.window;
  if (!line.held.empty()) return release_soon();
  if (line.released.empty()) lines_.erase(found);
}

void AsyncClient::release_soon() {
  if (std::exchange(is_release_posted_, true)) return;
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) release_held();
  });
}

// The callback of a request that ends here may destroy this client.
void AsyncClient::release_held() {
  is_release_posted_ = false;
  std::vector<std::uint64_t> due;
  for (auto& [session, line] : lines_) {
    if (line.resumes) {
      if (!line.released.empty() || loop_.now() < *line.resumes) continue;
      line.resumes.reset();
      line.window = 1;
    }
    while (!line.held.empty() && line.released.size() < line.window) {
      due.push_back(*line.held.begin());
      line.released.insert(line.released.end(), line.held.extract(line.held.begin()));
    }
  }
  const auto life = lifetime_.watch();
  for (const std::uint64_t id : due) {
    if (!life.is_over()) attempt(id);
  }
}

}  // namespace zraft::client
