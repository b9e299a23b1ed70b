// SPDX-License-Identifier: Apache-2.0
//
// Turns the answers of a store into the database of a snapshot file (snapshot_file.h), from front to back. etcd stores
// the keys in revision order, and the first page gives the length of the file. So all keys are read twice, from the
// same state: the first pass keeps only their sizes, and the second reads their contents in file order.
//
//   add(leases) ... --> next_keys(), add(keys) ... --> plan() --> next_contents(), leaves_of() ... --> branches()
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "zraft/etcd/files/bolt_file.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

class SnapshotLayout {
 public:
  // The approximate number of bytes that one call of leaves_of() returns.
  static constexpr std::size_t part_bytes = std::size_t{256} << 10;

  explicit SnapshotLayout(kv::Revision revision) : revision_(revision) {}

  void add(const kv::Leases& page);
  [[nodiscard]] kv::Txn next_keys() const;
  // Takes the answer to next_keys(). Returns true if more keys follow.
  [[nodiscard]] bool add(kv::TxnResult keys);

  // Assigns each key its position in the file, which takes about 0.2 s for a million keys. Returns the start of the
  // file: all bbolt pages that precede the bucket `key`, including those with the users, roles and leases.
  [[nodiscard]] Bytes plan(const kv::Accounts& accounts);
  [[nodiscard]] bool is_planned() const { return keys_ != nullptr; }
  // Returns the highest revision in the file. It can exceed the revision given to the constructor: in a store that
  // keeps no history, a key can have a later revision than the store reports.
  [[nodiscard]] kv::Revision revision() const { return places_.empty() ? revision_ : places_.back().mod_revision; }
  [[nodiscard]] std::uint64_t file_bytes() const { return keys_->end() * bolt::page_size; }

  [[nodiscard]] std::size_t leaves_left() const { return keys_->leaves().size() - next_leaf_; }
  // Returns the read that fetches the keys and values for the next leaf pages. Requires: leaves_left() > 0.
  [[nodiscard]] kv::Txn next_contents();
  // Encodes the answer to next_contents() as leaf pages. Returns nullopt if the keys have changed since add() saw them.
  [[nodiscard]] std::optional<Bytes> leaves_of(kv::TxnResult contents);
  [[nodiscard]] const Bytes& branches() const { return keys_->branches(); }

 private:
  // A key and its place in the file.
  struct Place {
    kv::Revision mod_revision;
    std::uint32_t number = 0;  // position among the changes of this revision
    std::uint32_t size = 0;    // size of the record
    Bytes key;                 // empty: the record only marks the revision of the snapshot

    [[nodiscard]] Bytes key_in_file() const;
  };

  [[nodiscard]] Bytes record_of(kv::MvccKeyValue&& item);

  const kv::Revision revision_;                   // the revision that the snapshot shows
  std::map<std::uint64_t, std::int64_t> leases_;  // the time to live of each lease, in seconds
  // Maps each zraft session that owns keys to the id of the lease that replaces it in the file.
  std::map<std::uint64_t, std::int64_t> sessions_;
  std::deque<Place> places_;                // sorted by key until plan(), then in file order
  std::unique_ptr<const bolt::Tree> keys_;  // the layout of `places_` in the file
  // The last call of next_contents() requested the keys of the leaf pages from this index on.
  std::size_t first_leaf_ = 0;
  std::size_t next_leaf_ = 0;
};

}  // namespace zraft::etcd
