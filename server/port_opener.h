// SPDX-License-Identifier: Apache-2.0
//
// Opens the admin port and the etcd port. A node can serve without these ports, so a failure does not stop the node:
// the failure is reported, and the port is retried until it is open.
#pragma once

#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"

namespace zraft::server {

class PortOpener {
 public:
  struct Port {
    std::string name = {};    // the prefix of the port's setting, such as "etcd" for etcd_listen
    bool is_required = true;  // false if no setting asks for this port; the node is then healthy without it
    std::function<Result<>()> open = {};
  };
  // Called after each attempt with the reason why required ports are not open, or with "" if all of them are open.
  using Report = std::function<void(const std::string& problem)>;

  // Makes the first attempt before it returns. Retries run on a separate thread, until this object is destroyed.
  PortOpener(std::vector<Port> ports, Duration pause, LogSink log, Report report);

 private:
  void attempt(bool is_first);

  std::vector<Port> closed_;
  const LogSink log_;
  const Report report_;
  std::jthread thread_;
};

}  // namespace zraft::server
