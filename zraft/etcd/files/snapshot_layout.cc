// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_layout.h.
#include "zraft/etcd/files/snapshot_layout.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/etcd/files/account_records.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

constexpr std::uint32_t key_page_bytes = 1U << 20U;
constexpr std::size_t part_items_max = 1000;

// The time to live of a stand-in lease. record_of() adds such a lease to the file when a key's own session or lease is
// not in the file. No client knows the stand-in, so nobody will renew it.
constexpr std::int64_t seconds_of_stand_in = 5;

constexpr std::size_t change_key_size = 17;

// Encodes etcd's database key for a change: the revision, and the number of the change within the revision.
Bytes key_of_change(kv::Revision revision, std::uint32_t number) {
  Bytes key;
  bolt::append_number(key, kv::number_of(revision));
  key += '_';
  bolt::append_number(key, number);
  return key;
}

}  // namespace

Bytes SnapshotLayout::Place::key_in_file() const {
  return key_of_change(mod_revision, number) + (key.empty() ? "t" : "");
}

// Encodes the key and its value as a record of etcd's database. etcd would never delete a key whose lease is missing
// from the file. So this function adds a short lease to `leases_` if the key belongs to
//   1. a zraft session. A client's lease may have the same id as the session, so the added lease gets an unused id.
//   2. a lease that ended after the snapshot's revision, but before the leases were read.
Bytes SnapshotLayout::record_of(kv::MvccKeyValue&& item) {
  const std::uint64_t owner = item.owner;
  mvccpb::KeyValue record;
  fill(record, std::move(item));
  if (record.lease() > 0 && static_cast<std::uint64_t>(record.lease()) == owner) {
    const auto [session, is_new] = sessions_.try_emplace(owner, record.lease());
    while (is_new && leases_.contains(static_cast<std::uint64_t>(session->second))) ++session->second;
    record.set_lease(session->second);
  } else if (!leases_.contains(static_cast<std::uint64_t>(record.lease())) && leases_.contains(owner) &&
             owner >= kv::lease_bit) {
    // The lease has a negative id, but fill() has dropped the sign bit (kv::id_of_owner()). `owner` is the real id.
    record.set_lease(static_cast<std::int64_t>(owner));
  }
  if (record.lease() != 0) leases_.try_emplace(static_cast<std::uint64_t>(record.lease()), seconds_of_stand_in);
  return record.SerializeAsString();
}

void SnapshotLayout::add(const kv::Leases& page) {
  for (const kv::LeaseState& lease : page.leases) leases_[static_cast<std::uint64_t>(lease.lease)] = lease.seconds;
}

kv::Txn SnapshotLayout::next_keys() const {
  Bytes from = places_.empty() ? Bytes(kv::no_end) : places_.back().key + '\0';
  return only(kv::RangeOperation{.keys = {.key = std::move(from), .end = Bytes(kv::no_end)},
                                 .revision = revision_,
                                 .without_count = true,
                                 .page_bytes = key_page_bytes});
}

bool SnapshotLayout::add(kv::TxnResult keys) {
  auto& page = std::get<kv::RangeResult>(keys.results.at(0).what);
  for (kv::MvccKeyValue& item : page.items) {
    Place place{.mod_revision = item.mod_revision, .number = 0, .size = 0, .key = item.key};
    place.size = static_cast<std::uint32_t>(record_of(std::move(item)).size());
    places_.push_back(std::move(place));
  }
  return page.is_cut;
}

Bytes SnapshotLayout::plan(const kv::Accounts& accounts) {
  std::ranges::sort(places_, {},
                    [](const Place& place) { return std::pair(place.mod_revision, BytesView(place.key)); });
  for (std::size_t at = 1; at < places_.size(); ++at) {
    if (places_[at].mod_revision == places_[at - 1].mod_revision) places_[at].number = places_[at - 1].number + 1;
  }
  // etcdutl takes the file's revision from the last record. But no record has `revision_` if that revision only deleted
  // keys. In that case, adds a deletion of the empty key at `revision_`. No client can read or watch the empty key.
  if (revision_ > (places_.empty() ? 1 : places_.back().mod_revision)) {
    places_.push_back({.mod_revision = revision_, .number = 0, .size = 0, .key = {}});
  }
  bolt::Buckets small = records_of(accounts);
  for (const auto& [lease, seconds] : leases_) {
    pb::StoredLease stored;
    stored.set_id(static_cast<std::int64_t>(lease));
    stored.set_ttl(seconds);
    small["lease"].push_back({.key = {}, .value = stored.SerializeAsString()});
    bolt::append_number(small["lease"].back().key, lease);
  }
  // Marks the history as compacted at `revision_`. A cluster that is restored from the file then continues after that
  // revision, even if no remaining key has it.
  small["meta"] = {{.key = "finishedCompactRev", .value = key_of_change(revision_, 0)}};
  std::map<std::string, std::uint64_t> roots;
  Bytes pages;
  for (const char* name :
       {"alarm", "auth", "authRoles", "authUsers", "cluster", "lease", "members", "members_removed", "meta"}) {
    roots[name] = 0;
    if (small[name].empty()) continue;
    const bolt::Bucket bucket = bolt::bucket_of(bolt::first_page + pages.size() / bolt::page_size, small[name]);
    roots[name] = bucket.root;
    pages += bucket.pages;
  }
  keys_ = std::make_unique<bolt::Tree>(
      bolt::first_page + pages.size() / bolt::page_size, places_.size(),
      [this](std::size_t at) { return places_[at].key_in_file(); },
      [this](std::size_t at) { return change_key_size + (places_[at].key.empty() ? 1 : places_[at].size); });
  roots["key"] = keys_->root();
  return bolt::head_pages(roots, keys_->end()) + pages;
}

kv::Txn SnapshotLayout::next_contents() {
  const auto& leaves = keys_->leaves();
  first_leaf_ = next_leaf_++;
  const auto& first = leaves[first_leaf_];
  const auto is_near = [&first](const bolt::Tree::Leaf& leaf) {
    return (leaf.page - first.page) * bolt::page_size < part_bytes && leaf.end - first.begin <= part_items_max;
  };
  while (next_leaf_ < leaves.size() && is_near(leaves[next_leaf_])) ++next_leaf_;
  kv::Txn contents;
  for (std::size_t at = first.begin; at < leaves[next_leaf_ - 1].end; ++at) {
    auto& range = contents.then.emplace_back().what.emplace<kv::RangeOperation>();
    range.keys.key = places_[at].key;
    range.revision = revision_;
  }
  return contents;
}

std::optional<Bytes> SnapshotLayout::leaves_of(kv::TxnResult contents) {
  const auto leaves = std::span(keys_->leaves()).subspan(first_leaf_, next_leaf_ - first_leaf_);
  const std::size_t begin = leaves.front().begin;
  std::vector<bolt::Item> items;
  for (std::size_t at = 0; at < contents.results.size(); ++at) {
    auto& stored = std::get<kv::RangeResult>(contents.results[at].what).items;
    const Place& place = places_[begin + at];
    Bytes record = stored.empty() ? Bytes() : record_of(std::move(stored.front()));
    if (record.size() != place.size) return std::nullopt;
    items.push_back({.key = place.key_in_file(), .value = std::move(record)});
  }
  Bytes pages;
  for (const auto& leaf : leaves) {
    pages += bolt::leaf_pages(leaf.page, std::span(items).subspan(leaf.begin - begin, leaf.end - leaf.begin));
  }
  return pages;
}

}  // namespace zraft::etcd
