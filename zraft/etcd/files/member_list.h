// SPDX-License-Identifier: Apache-2.0
//
// The members of an etcd cluster, read from its files. Up to 3.5 etcd trusts only its v2 store in the files *.snap,
// because the database may still list the members of a cluster from which it was restored. Since 3.6 etcd trusts the
// database. WAL entries apply to both lists.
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

  // Both functions take an item of the database, and return false if the item is invalid.
  [[nodiscard]] bool add_stored(BytesView json);
  [[nodiscard]] bool add_removed(BytesView hexadecimal_id);

  // Applies a membership change from the WAL, unless etcd would refuse it. A learner beyond `learners_max` is accepted
  // if the database lists it, because no file records etcd's limit. Returns false if the change is invalid.
  [[nodiscard]] bool apply(const etcdfiles::MemberChange& change, const MemberList& in_database,
                           std::size_t learners_max);
  void apply(const etcdfiles::Publication& publication);
  void apply(const etcdfiles::V2Request& request);

  // Fills in missing member names from the database, because etcdutl 3.6 and later write the names only there.
  void add_names_from(const MemberList& in_database);

  [[nodiscard]] std::vector<Member> all() const;  // sorted by id
  // Whether clients have used the v2 API, whose keys zraft does not import.
  [[nodiscard]] bool has_v2_keys() const { return has_v2_keys_; }

 private:
  [[nodiscard]] bool has_url_of(const Member& other) const;

  std::map<std::uint64_t, Member> members_;
  std::set<std::uint64_t> removed_;
  bool has_v2_keys_ = false;
};

}  // namespace zraft::etcd
