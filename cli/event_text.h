// SPDX-License-Identifier: Apache-2.0
//
// The output of the commands that run until they are stopped: lines of text, or JSON.
#pragma once

#include <string>

#include "zraft/client/session.h"
#include "zraft/kv/messages.h"

namespace zraft::cli {

// A change of a key: `KEY = VALUE`, `KEY is deleted` or `KEY has expired with its session`.
[[nodiscard]] std::string change_text(const node::Change& change);
[[nodiscard]] std::string change_json(raft::Index index, const node::Change& change);
// The watch is set, and reports all changes after this index.
[[nodiscard]] std::string set_json(raft::Index index);
[[nodiscard]] std::string ended_json(const std::string& event, const Error& why);
[[nodiscard]] std::string session_json(client::SessionState state, node::SessionId id, const Error& why);
// For a lock or an election. `event` is "held", "lost", "released" or "elected".
[[nodiscard]] std::string lock_json(const std::string& event, const std::string& name, std::uint64_t token);
[[nodiscard]] std::string waits_json(const std::string& name, const Bytes& ahead, std::uint64_t token);

}  // namespace zraft::cli
