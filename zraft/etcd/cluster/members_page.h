// SPDX-License-Identifier: Apache-2.0
//
// Serves GET /members on the peer port, without a login, as etcd does. Programs that find the peer URLs in DNS, such as
// Patroni, get the client URLs from this page.
#pragma once

#include <string>

#include "zraft/host/embed.h"

namespace zraft::etcd {

// The page lists the members of `group` as the member on this host knows them.
void serve_members_page(host::EmbeddedHost& host, const std::string& group);

}  // namespace zraft::etcd
