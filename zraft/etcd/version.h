// SPDX-License-Identifier: Apache-2.0
//
// The etcd version that clients and scripts see. zraft runs the tests of this version of etcd.
#pragma once

namespace zraft::etcd {

constexpr const char* etcd_version = "3.7.4";

}  // namespace zraft::etcd
