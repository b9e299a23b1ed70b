// SPDX-License-Identifier: Apache-2.0
//
// Writes etcd's files, for tests and fuzzers. test/suites/migration checks the readers with the files of a real etcd.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/etcd/files/bolt_file.h"
#include "zraft/etcd/messages/files.pb.h"
#include "zraft/etcd/messages/kv.pb.h"

namespace zraft::test {

constexpr std::uint64_t sample_member = 0xa1;
constexpr std::uint64_t sample_cluster = 0xc1;

inline Bytes big_endian(std::uint64_t number) {
  Bytes bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

inline std::string member_json(std::uint64_t id, const std::string& more = "") {
  return R"({"id":)" + std::to_string(id) + R"(,"peerURLs":["http://m)" + std::to_string(id) + R"("])" + more + "}";
}

class DatabaseSample {
 public:
  // Creates a database of etcd 3.6 with one member.
  DatabaseSample() {
    buckets["meta"]["storageVersion"] = "3.6.0";
    buckets["members"]["a1"] = member_json(sample_member);
  }

  void put(std::int64_t revision, const Bytes& key, const Bytes& value, std::int64_t created, std::int64_t version,
           std::int64_t lease = 0) {
    mvccpb::KeyValue record;
    record.set_key(key);
    record.set_value(value);
    record.set_mod_revision(revision);
    record.set_create_revision(created);
    record.set_version(version);
    record.set_lease(lease);
    buckets["key"][next_key(revision)] = record.SerializeAsString();
  }
  void erase(std::int64_t revision, const Bytes& key) {
    mvccpb::KeyValue record;
    record.set_key(key);
    buckets["key"][next_key(revision) + 't'] = record.SerializeAsString();
  }
  void grant(std::int64_t id, std::int64_t seconds) {
    etcdserverpb::StoredLease lease;
    lease.set_id(id);
    lease.set_ttl(seconds);
    buckets["lease"][big_endian(static_cast<std::uint64_t>(id))] = lease.SerializeAsString();
  }
  void set_applied(std::uint64_t index) { buckets["meta"]["consistent_index"] = big_endian(index); }
  void set_compacted(std::int64_t revision, bool is_finished = true) {
    buckets["meta"][is_finished ? "finishedCompactRev" : "scheduledCompactRev"] = next_key(revision);
  }
  Bytes next_key(std::int64_t revision) {
    return big_endian(static_cast<std::uint64_t>(revision)) + '_' + big_endian(changes_++);
  }

  [[nodiscard]] Bytes bytes() const {
    namespace bolt = etcd::bolt;
    Bytes pages;
    std::map<std::string, std::uint64_t> roots;
    for (const auto& [name, contents] : buckets) {
      std::vector<bolt::Item> items;
      for (const auto& [key, value] : contents) items.push_back({.key = key, .value = value});
      const bolt::Bucket bucket = bolt::bucket_of(bolt::first_page + pages.size() / bolt::page_size, items);
      roots[name] = bucket.root;
      pages += bucket.pages;
    }
    return bolt::head_pages(roots, bolt::first_page + pages.size() / bolt::page_size) + pages;
  }

  std::map<std::string, std::map<Bytes, Bytes>> buckets;

 private:
  std::uint64_t changes_ = 0;
};

class WalSample {
 public:
  WalSample() { cut(); }

  // Begins the next segment.
  void cut() {
    segments.emplace_back();
    add(4, "");
    etcdfiles::WalOwner owner;
    owner.set_member(sample_member);
    owner.set_cluster(sample_cluster);
    add(1, owner.SerializeAsString());
  }
  void entry(std::uint64_t term, std::uint64_t index, const Bytes& data,
             etcdfiles::Entry::Type type = etcdfiles::Entry::REQUEST) {
    etcdfiles::Entry entry;
    entry.set_type(type);
    entry.set_term(term);
    entry.set_index(index);
    entry.set_data(data);
    add(2, entry.SerializeAsString());
  }
  void commit(std::uint64_t index) {
    etcdfiles::WalState state;
    state.set_commit(index);
    add(3, state.SerializeAsString());
  }
  void snapshot(std::uint64_t term, std::uint64_t index) {
    etcdfiles::WalSnapshot snapshot;
    snapshot.set_term(term);
    snapshot.set_index(index);
    add(5, snapshot.SerializeAsString());
  }
  void add(std::int64_t type, BytesView data) {
    etcdfiles::WalRecord record;
    record.set_type(type);
    record.set_crc(checksum_ = crc32c(data, checksum_));
    record.set_data(Bytes(data));
    const Bytes bytes = record.SerializeAsString();
    const std::uint64_t padding = (8 - bytes.size() % 8) % 8;
    Encoder(segments.back()).u64(bytes.size() | (padding == 0 ? 0 : (0x80 | padding) << 56));
    segments.back() += bytes + Bytes(padding, '\0');
  }

  std::vector<Bytes> segments;

 private:
  std::uint32_t checksum_ = 0;
};

inline Bytes snap_file_of(BytesView v2_store) {
  etcdfiles::Snap snap;
  snap.set_v2_store(Bytes(v2_store));
  etcdfiles::SnapFile file;
  file.set_data(snap.SerializeAsString());
  file.set_crc(crc32c(file.data()));
  return file.SerializeAsString();
}

}  // namespace zraft::test
