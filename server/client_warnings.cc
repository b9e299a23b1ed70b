// SPDX-License-Identifier: Apache-2.0
//
// See client_warnings.h. Late patch releases of etcd 3.4 to 3.6 have some of the checks of 3.7, so the texts say "may".
#include "server/client_warnings.h"

namespace zraft::server {

std::vector<std::string> warnings_for_clients(int minor_version, bool has_logins, const etcd::AuthSettings& auth) {
  if (minor_version >= 7) return {};
  std::vector<std::string> warnings;
  const auto warn = [&warnings](bool is_due, const char* text) {
    if (is_due) warnings.emplace_back(text);
  };
  warn(has_logins && !auth.has_open_status,
       "the list of members, the status and the alarms will need a login, which this etcd may not ask for. Patroni up "
       "to 4.1.0 then loses its primary. Unless all clients log in first, give zraft the variable "
       "ZRAFT_ETCD_OPEN_CALLS=status");
  warn(has_logins && !auth.has_open_leases,
       "leases will need a valid login, also to renew them. If a client keeps a lease with an expired token or without "
       "one, or lists those of others, add leases to ZRAFT_ETCD_OPEN_CALLS");
  warn(has_logins && !auth.has_open_compaction,
       "a compaction will need the role root. Grant it to the users that compact, such as the API server of "
       "Kubernetes, or add compaction to ZRAFT_ETCD_OPEN_CALLS");
  warn(has_logins,
       "rights will be checked also for nested transactions, for the lease and prev_kv of a put in a transaction, for "
       "all keys of a watch without an end, and under the alarm NOSPACE. Revoking a lease will need a login, and "
       "changing an alarm or the leader the role root. Grant each user what it uses");
  warn(true,
       "under the alarm NOSPACE, a put in a nested transaction will fail like any other. Free space, and run etcdctl "
       "alarm disarm");
  warn(minor_version <= 5,
       "a peer URL will no longer serve clients of gRPC. If a client has one as its endpoint, such as the port 2380, "
       "give it a client URL");
  warn(minor_version <= 4,
       "in JSON, errors with the code 9 will have the HTTP status 400 instead of 412, so clients must read the code. "
       "A permission for a range without keys will be refused, so remove such grants from scripts");
  return warnings;
}

}  // namespace zraft::server
