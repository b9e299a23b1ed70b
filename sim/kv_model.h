// SPDX-License-Identifier: Apache-2.0
//
// A second, independent implementation of the key-value commands, as simple as possible: a map. The session checker
// applies committed commands to it and compares every member with the result. It keeps all old values, so it can also
// answer queries at earlier indexes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "zraft/kv/messages.h"
#include "zraft/node/state_machine.h"

namespace zraft::sim {

class KvModel {
 public:
  struct Item {
    std::uint64_t version = 0;
    Bytes value;
    std::uint64_t owner = 0;
    friend bool operator==(const Item&, const Item&) = default;
  };
  struct Effect {
    Bytes answer;
    std::vector<node::Change> changes;
  };

  // From now on, versions are counted from this revision, and are no indexes.
  void count_from(std::uint64_t revision) { revision_ = revision; }
  [[nodiscard]] bool is_counted() const { return revision_.has_value(); }

  // `owner`: the session that will own the written key; 0: none.
  Effect apply(std::uint64_t index, BytesView command, std::uint64_t owner);
  // Ends a session, and removes the keys that it owns.
  Effect end(std::uint64_t index, std::uint64_t session);

  [[nodiscard]] const std::map<Bytes, Item>& items() const { return items_; }
  // The expected answer to a query when `index` was the last applied entry. Requires: a get, a count, or a scan without
  // a limit.
  [[nodiscard]] Bytes answer_at(std::uint64_t index, BytesView query) const;

 private:
  void note(std::uint64_t index, const Bytes& key);
  kv::Outcome put(Effect& effect, std::uint64_t index, const Bytes& key, const Bytes& value, std::uint64_t owner);
  // Of a change in this entry.
  std::uint64_t version_in(const Effect& effect, std::uint64_t index);
  kv::Outcome erase(Effect& effect, std::uint64_t index, const Bytes& key, bool expired);
  using Past = std::map<std::uint64_t, std::optional<Item>>;
  [[nodiscard]] static const Item* find_at(std::uint64_t index, const Past& past);

  std::optional<std::uint64_t> revision_;
  std::map<Bytes, Item> items_;
  std::map<Bytes, Past> past_;  // the history of each key, by index
};

}  // namespace zraft::sim
