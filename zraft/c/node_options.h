// SPDX-License-Identifier: Apache-2.0
//
// Reads the options that a program in C gives by name (zraft_c_node.h). Errors: bad_request.
#pragma once

#include "zraft/client/members.h"
#include "zraft/client/settings.h"
#include "zraft/host/embed.h"

namespace zraft::c {

[[nodiscard]] Result<host::EmbedOptions> node_options_of(const char* const* options);
[[nodiscard]] Result<client::NewGroup> new_group_of(const char* const* options);
[[nodiscard]] Result<client::MemberChange> member_change_of(const char* const* options);
[[nodiscard]] Result<client::Settings> client_settings_of(const char* const* options);

}  // namespace zraft::c
