// SPDX-License-Identifier: Apache-2.0
//
// The audit log: log lines that say which client requested what, and the outcome. Only clients with a certificate have
// names, so there is no audit log without TLS. At most ten refused requests are logged in a second, so that a client
// cannot fill the log.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/host/options.h"
#include "zraft/net/wire.h"
#include "zraft/node/network.h"
#include "zraft/snapshots/rate_limiter.h"

namespace zraft::host {

// Takes the outcome of a request, for the audit log. Null: the log does not include this request.
using Audited = MoveOnlyFunction<void(const Error& outcome)>;

class AuditLog {
 public:
  // `log_sink` must outlive this object.
  AuditLog(node::Loop& loop, Audit wanted, const LogSink& log_sink)
      : wanted_(wanted), log_sink_(log_sink), refusals_(loop, refusals_per_second) {}

  // Whether the outcome of this request is logged.
  [[nodiscard]] bool includes(const node::Principal* client, const net::RequestBody& request) const;
  // `request`: see describe() in access.h. `from`: the address of the client.
  void add(const std::string& client, const std::string& from, const std::string& request, const Error& outcome);
  // The same for a request that was refused because of the roles of the client.
  void add_refusal(const std::string& from, const Error& why);

 private:
  static constexpr std::uint64_t refusals_per_second = 10;

  const Audit wanted_;
  const LogSink& log_sink_;
  snapshots::RateLimiter refusals_;
  std::uint64_t unreported_ = 0;
};

}  // namespace zraft::host
