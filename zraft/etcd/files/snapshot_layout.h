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
  static constexpr std::size_t part_bytes = std::size_t{256} << 10;  // about the size of a result of leaves_of()

  explicit SnapshotLayout(kv::Revision revision) : revision_(revision) {}

  void add(const kv::Leases& page);
  [[nodiscard]] kv::Txn next_keys() const;
  // Takes the answer to next_keys(). Returns true if more keys follow.
  [[nodiscard]] bool add(kv::TxnResult keys);

  // Returns the pages before the keys. Planning a million keys takes about 0.2 s.
  [[nodiscard]] Bytes plan(const kv::Accounts& accounts);
  [[nodiscard]] bool is_planned() const { return keys_ != nullptr; }
  // The revision of the file. In a store without a history, keys can have later revisions than the store reports.
  [[nodiscard]] kv::Revision revision() const { return places_.empty() ? revision_ : places_.back().mod_revision; }
  [[nodiscard]] std::uint64_t file_bytes() const { return keys_->end() * bolt::page_size; }

  [[nodiscard]] std::size_t leaves_left() const { return keys_->leaves().size() - next_leaf_; }
  [[nodiscard]] kv::Txn next_contents();  // requires: leaves are left
  // Encodes the answer to next_contents() as leaf pages. Returns nullopt if the store has changed since the first pass.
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

  const kv::Revision revision_;                     // the revision that the snapshot shows
  std::map<std::uint64_t, std::int64_t> leases_;    // the time to live of each lease, in seconds
  std::map<std::uint64_t, std::int64_t> sessions_;  // the lease that represents each session
  std::deque<Place> places_;                        // sorted by key until plan(), then in file order
  std::unique_ptr<const bolt::Tree> keys_;          // the layout of `places_` in the file
  std::size_t first_leaf_ = 0;                      // the first leaf that the last next_contents() requested
  std::size_t next_leaf_ = 0;
};

}  // namespace zraft::etcd
