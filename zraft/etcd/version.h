// SPDX-License-Identifier: Apache-2.0
//
// What clients and scripts see as the version of etcd: the one whose tests zraft runs.
#pragma once

namespace zraft::etcd {

constexpr const char* etcd_version = "3.7.4";

}  // namespace zraft::etcd
