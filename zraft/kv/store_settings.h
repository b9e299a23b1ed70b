// SPDX-License-Identifier: Apache-2.0
//
// The settings of a store of the backend `memory`: its quota, and how much history it keeps. They are part of the
// replicated state, so all members refuse the same writes and forget the same revisions. Groups have them since
// version 7. The command kv::Configure (revisions.h) changes them.
#pragma once

#include <cstdint>

namespace zraft::kv {

// By default, the history may take this part of the quota, in addition to the data.
constexpr std::uint64_t history_share = 4;

// When the store compacts its history by itself.
struct Retention {
  enum class By : std::uint8_t {
    quota,      // when the history outgrows its share of the quota
    age,        // also when it is older than `amount` seconds
    revisions,  // also when it reaches back more than `amount` revisions
    size,       // when it outgrows `amount` bytes
    off,        // never: the history counts for the quota, as in etcd
    last = off,
  };
  By by = By::quota;
  std::uint64_t amount = 0;
  static void list(auto& self, auto& fields) { fields(self.by, self.amount); }
  friend bool operator==(const Retention&, const Retention&) = default;
};

struct StoreSettings {
  std::uint64_t chosen_quota = 0;   // by an operator, in bytes; 0: none
  std::uint64_t default_quota = 0;  // by the leader, from the memory of the members; 0: it has named none yet
  Retention retention = {};

  // The limit of the keys, values and leases. 0: none.
  [[nodiscard]] std::uint64_t quota() const { return chosen_quota != 0 ? chosen_quota : default_quota; }
  static void list(auto& self, auto& fields) { fields(self.chosen_quota, self.default_quota, self.retention); }
  friend bool operator==(const StoreSettings&, const StoreSettings&) = default;
};

}  // namespace zraft::kv
