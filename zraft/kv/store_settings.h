// SPDX-License-Identifier: Apache-2.0
//
// The settings of a store of the backend `memory`: its quota, and how much history it keeps. They are part of the
// replicated state, so all members refuse the same writes and forget the same revisions. Groups have them since
// version 10. The command kv::Configure (revisions.h) changes them.
#pragma once

#include <cstdint>

namespace zraft::kv {

// By default, the history may take 1 / history_share of the quota, in addition to the data.
constexpr std::uint64_t history_share = 4;

// Says when the store compacts its history without a request from a client.
struct Retention {
  enum class By : std::uint8_t {
    quota,      // when the history outgrows its share of the quota
    age,        // like `quota`, and when the history is older than `amount` seconds
    revisions,  // like `quota`, and when the history spans more than `amount` revisions
    size,       // when the history outgrows `amount` bytes
    off,        // never: the history counts for the quota, as in etcd
    last = off,
  };
  By by = By::quota;
  std::uint64_t amount = 0;
  static void list(auto& self, auto& fields) { fields(self.by, self.amount); }
  friend bool operator==(const Retention&, const Retention&) = default;
};

struct StoreSettings {
  std::uint64_t chosen_quota = 0;   // bytes, set by an operator; 0: not set
  std::uint64_t default_quota = 0;  // bytes, set by the leader from the memory of the members; 0: not set yet
  Retention retention = {};

  // The size limit for keys, values and leases, in bytes. 0: no limit.
  [[nodiscard]] std::uint64_t quota() const { return chosen_quota != 0 ? chosen_quota : default_quota; }
  static void list(auto& self, auto& fields) { fields(self.chosen_quota, self.default_quota, self.retention); }
  friend bool operator==(const StoreSettings&, const StoreSettings&) = default;
};

// Records which settings of a store have the same meaning as etcd's flags, instead of zraft's own meaning. Available
// since group version 11.
struct EtcdRules {
  // If true, StoreSettings::chosen_quota works like etcd's quota (0: no limit). It then applies to a lower bound on the
  // size of an etcd database with the same data and history. `default_quota` separately limits the store's memory.
  bool quota = false;
  // If true, a retention by age or by revisions keeps each revision as long as etcd might, if there is room. Also, with
  // the retention `off` and a `chosen_quota` of 0, the store still compacts when its memory is full.
  bool retention = false;
  static void list(auto& self, auto& fields) { fields(self.quota, self.retention); }
  friend bool operator==(const EtcdRules&, const EtcdRules&) = default;
};

}  // namespace zraft::kv
