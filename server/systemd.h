// SPDX-License-Identifier: Apache-2.0
//
// Reports to systemd that the node has started, what it can do for its clients, and that its event loops run. Uses the
// protocol of sd_notify(3): datagrams to the socket in $NOTIFY_SOCKET. Without this variable, nothing happens.
#pragma once

#include <atomic>
#include <thread>

#include "zraft/host/embed.h"

namespace zraft::server {

// Reports that `host` serves (READY=1) when `is_ready` is true, or after ten seconds: the node may wait for others,
// which the operator starts only when this start has ended. The returned thread then keeps the line of
// `systemctl status` current (STATUS=). If systemd has a watchdog for this process ($WATCHDOG_USEC), it also reports
// at least twice in each period that every event loop has answered (WATCHDOG=1). systemd kills a process whose loops
// have stopped. Requires: both outlive the thread.
[[nodiscard]] std::jthread notify_systemd(host::EmbeddedHost& host, const std::atomic<bool>& is_ready);

}  // namespace zraft::server
