// SPDX-License-Identifier: Apache-2.0
//
// The members of a cluster of etcd, from its files. Up to 3.5 etcd trusts only its v2 store, which is in the files
// *.snap: the database may still list the members of a cluster from which it was restored. Since 3.6 it trusts the
// database. The entries of the WAL change either.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/files/input.h"
#include "zraft/etcd/messages/files.pb.h"

namespace zraft::etcd {

class MemberList {
 public:
  // The members in a file *.snap. Errors: corrupt, and those of the file.
  [[nodiscard]] static Result<MemberList> of_snap_file(const Input& file);

  // Both take an item of the database, and return false if it is invalid.
  [[nodiscard]] bool add_stored(BytesView json);
  [[nodiscard]] bool add_removed(BytesView hexadecimal_id);

  // A change that etcd refuses has no effect. How many learners etcd allowed is in no file, so a second one counts
  // only if the database has it. Returns false if the change is invalid.
  [[nodiscard]] bool apply(const etcdfiles::MemberChange& change, const MemberList& in_database);
  void apply(const etcdfiles::Publication& publication);
  void apply(const etcdfiles::V2Request& request);

  // etcdutl 3.6 and later write the names only to the database.
  void add_names_from(const MemberList& in_database);

  [[nodiscard]] std::vector<Member> all() const;  // by id
  // Whether clients have used the v2 API, whose keys zraft does not take.
  [[nodiscard]] bool has_v2_keys() const { return has_v2_keys_; }

 private:
  [[nodiscard]] bool has_url_of(const Member& other) const;

  std::map<std::uint64_t, Member> members_;
  std::set<std::uint64_t> removed_;
  bool has_v2_keys_ = false;
};

}  // namespace zraft::etcd
