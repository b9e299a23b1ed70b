// SPDX-License-Identifier: Apache-2.0
//
// Answers GET /members on the port for peers, without a login, as etcd does. Programs that find the peer URLs in DNS,
// such as Patroni, learn the client URLs there.
#pragma once

#include <string>

#include "zraft/host/embed.h"

namespace zraft::etcd {

// The page lists the members of `group` as the member on this host knows them.
void serve_members_page(host::EmbeddedHost& host, const std::string& group);

}  // namespace zraft::etcd
