// SPDX-License-Identifier: Apache-2.0
//
// How an AsyncClient sends the ordered writes of a session (go-back-N). The group refuses an ordered write if it lacks
// the one before, so after one failure all later attempts fail too. The client waits until they have ended, and starts
// again at the oldest write. It sends that one alone, and one more at a time for each write that ends. So a group
// without a leader, or at a limit, does not get the whole window in each round. The line pauses only if no write has
// ended in the last round: otherwise the failure may just follow from that of an earlier write.
//
// After a refused command the line sends all writes again. So one round finds all commands that the leader refuses, and
// the next one skips them. Otherwise each would cost a round of its own.
//
// Other writes take this way too while their session is full. Its room returns only when the oldest write ends, so
// retries in a random order would fill it with later ones.
#include <utility>
#include <vector>

#include "zraft/client/async_client.h"

namespace zraft::client {

// For a new request. Returns false if it does not wait for its turn.
bool AsyncClient::joins_line(std::uint64_t id, Request& request) {
  const auto note = [&request](const auto* write) {
    if (write == nullptr) return;
    request.is_ordered = write->is_ordered;
    request.session = write->session;
    request.sequence = write->sequence;
  };
  note(std::get_if<net::SessionWrite>(&request.body));
  note(std::get_if<net::SessionWrites>(&request.body));
  if (!request.is_ordered && !lines_.contains(request.session)) return false;
  request.line = request.session;
  lines_[request.line].held.emplace(request.sequence, id);
  release_soon();
  return true;
}

// Takes back a request whose attempt has failed. Returns false if it is retried by itself.
bool AsyncClient::hold(std::uint64_t id, Request& request, Duration pause) {
  if (request.session == node::SessionId{}) return false;
  if (std::exchange(request.cause, {}) != node::Cause::session_is_full && !request.is_ordered) {
    leave_line(id, request, std::nullopt);
    request.line = {};
    return false;
  }
  request.line = request.session;
  Line& line = lines_[request.line];
  line.released.erase(id);
  line.held.emplace(request.sequence, id);
  if (!line.resumes) {
    line.resumes = loop_.now() + pause;
    line.last_failure = request.last_failure;
    line.refusals = request.refusals;
  }
  if (line.released.empty()) release_soon();
  return true;
}

void AsyncClient::leave_line(std::uint64_t id, const Request& request, std::optional<Code> answer) {
  const auto found = lines_.find(request.line);
  if (found == lines_.end()) return;
  Line& line = found->second;
  line.has_moved = true;
  line.has_refusal |= answer && answer != Code::ok && !is_of_time(*answer);
  if (answer == Code::ok && !line.resumes) line.last_failure = {};
  line.held.erase({request.sequence, id});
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
      if (!line.released.empty() || (!line.has_moved && loop_.now() < *line.resumes)) continue;
      line.resumes.reset();
      line.has_moved = false;
      line.window = std::exchange(line.has_refusal, false) ? SIZE_MAX : 1;
    }
    while (!line.held.empty() && line.released.size() < line.window) {
      due.push_back(line.held.begin()->second);
      line.held.erase(line.held.begin());
      line.released.insert(line.released.end(), due.back());
    }
  }
  const auto life = lifetime_.watch();
  for (const std::uint64_t id : due) {
    if (!life.is_over()) attempt(id);
  }
}

}  // namespace zraft::client
