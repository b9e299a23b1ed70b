// SPDX-License-Identifier: Apache-2.0
//
// Statuses, keys and values as JSON, for the command line and the admin port: one object a line, in a fixed order.
// Internal: includes the large header of nlohmann-json.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "zraft/admin/leader_lines.h"
#include "zraft/client/members.h"
#include "zraft/kv/messages.h"

namespace zraft::client {

using Json = nlohmann::ordered_json;

[[nodiscard]] std::string line_of(const Json& json);
// Adds a field `name`, or, if the bytes are not valid UTF-8, `name`_base64 in base64.
void set(Json& json, const std::string& name, const Bytes& bytes);
// The reverse of set(). Returns no value if neither field exists and is valid.
[[nodiscard]] std::optional<Bytes> bytes_in(const Json& json, const std::string& name);

[[nodiscard]] Json json_of(const kv::KeyValue& item);
// Adds `owner`, the session that owns a key, or `lease`, as text because it can be too large for a JSON number.
void add_owner(Json& json, std::uint64_t owner);
// The status of a member, or the reason why its host does not answer.
[[nodiscard]] Json json_of(const MemberStatus& member);
[[nodiscard]] Json json_of(const LeaderLine& line);

}  // namespace zraft::client
