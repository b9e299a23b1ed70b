// SPDX-License-Identifier: Apache-2.0
//
// The hosts that a client knows: those from its settings, and the members of the group that it has learned. Also the
// current leader. Terms prevent that outdated information replaces newer information.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "zraft/net/wire.h"

namespace zraft::client {

class Hosts {
 public:
  // Requires: `given` is not empty.
  Hosts(std::vector<std::string> given, std::size_t first, bool learns = true);

  [[nodiscard]] const std::vector<std::string>& all() const { return all_; }
  // Returns the hosts in turn.
  const std::string& next();

  [[nodiscard]] const std::string& leader() const { return leader_; }  // its address; empty: unknown
  [[nodiscard]] const std::string& leader_name() const { return leader_name_; }  // of its node, from the last take()
  void set_leader(const std::string& host) { leader_ = host; }
  void forget_leader(const std::string& host);  // does nothing if another host leads
  // `host` does not lead, and names `peer` as the leader ("name@host:port"; empty: unknown). This may be outdated.
  void follow(const std::string& host, const std::string& peer);
  // Takes the leader and the members from the status of a host. Returns false, and changes nothing, if it names no
  // leader or a leader of a later term is known.
  bool take(const net::Status& status);
  void learn(const std::string& address);  // until the next take()

 private:
  const std::vector<std::string> given_;
  const bool learns_;
  std::vector<std::string> all_;
  std::size_t next_ = 0;
  std::string leader_;
  std::string leader_name_;
  raft::Term term_;  // the latest term with a known leader
};

// True if the same request to a host may succeed later, for example because the host is still starting.
[[nodiscard]] inline bool may_pass(const Error& error) {
  return error.code == Code::all_failed || error.code == Code::busy || error.code == Code::loading ||
         error.code == Code::timeout;
}

}  // namespace zraft::client
