// SPDX-License-Identifier: Apache-2.0
//
// See audit.h.
#include "zraft/host/access/audit.h"

#include <utility>

#include "zraft/roles/access.h"

namespace zraft::host {

bool AuditLog::includes(const node::Principal* client, const net::RequestBody& request) const {
  if (client == nullptr || wanted_ == Audit::none || !log_sink_) return false;
  return roles::is_administrative(request) || (wanted_ == Audit::writes && roles::is_write(request));
}

void AuditLog::add(const std::string& client, const std::string& from, const std::string& request,
                   const Error& outcome) {
  const bool is_done = outcome.code == Code::ok;
  log_sink_(LogLevel::info, "audit: " + client + " at " + from + ": " + request + ": " +
                                (is_done ? "done" : std::string(name_of(outcome.code)) + ", " + outcome.text));
}

void AuditLog::add_refusal(const std::string& from, const Error& why) {
  if (wanted_ == Audit::none || !log_sink_ || why.code != Code::denied) return;
  if (!refusals_.take(1)) {
    ++unreported_;
    return;
  }
  std::string text = "audit: refused a request from " + from + ": " + why.text;
  if (const std::uint64_t others = std::exchange(unreported_, 0); others > 0) {
    text += " (" + std::to_string(others) + " other refused requests were not logged)";
  }
  log_sink_(LogLevel::warning, text);
}

}  // namespace zraft::host
