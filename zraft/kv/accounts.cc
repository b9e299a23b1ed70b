// SPDX-License-Identifier: Apache-2.0
//
// See accounts.h.
#include "zraft/kv/accounts.h"

#include "zraft/base/fields.h"

namespace zraft::kv {
namespace {

constexpr char signed_tag = 7;
constexpr char limited_tag = 8;

template <bool IsLimited>
struct SignedFields {
  static void list(Is<Signed> auto& self, auto& fields) {
    fields(self.caller);
    if constexpr (IsLimited) fields(self.caller.lease_keys);
    fields.rest(self.message);
  }
  static void list(Is<Caller> auto& self, auto& fields) { Caller::list(self, fields); }
  static void list(Is<KeyPrefix> auto& self, auto& fields) { KeyPrefix::list(self, fields); }
};

}  // namespace

Error error_of(Denial why) {
  if (why == Denial::foreign_lease) {
    return {Code::denied, "the roles of this client do not cover all keys of the lease; see `zraft role list`"};
  }
  const std::string start = "etcd's authentication is on in this group, ";
  if (why == Denial::no_user || why == Denial::user_not_found) {
    return {Code::denied, start + "so use a client of etcd, or a certificate whose common name is that of a user"};
  }
  return {Code::denied, start + "and the user in this certificate lacks a permission; see `etcdctl user get --detail`"};
}

Bytes signed_by(const Caller& caller, BytesView message) {
  const Signed parts{.caller = caller, .message = message};
  return caller.lease_keys.empty() ? encode_fields<SignedFields<false>>(signed_tag, parts)
                                   : encode_fields<SignedFields<true>>(limited_tag, parts);
}

bool is_signed(BytesView bytes) { return bytes.starts_with(signed_tag) || has_lease_keys(bytes); }

bool has_lease_keys(BytesView bytes) { return bytes.starts_with(limited_tag); }

Signed split_signed(BytesView bytes) {
  Signed parts;
  if (bytes.starts_with(signed_tag) && decode_fields<SignedFields<false>>(bytes.substr(1), parts)) return parts;
  if (has_lease_keys(bytes) && decode_fields<SignedFields<true>>(bytes.substr(1), parts)) return parts;
  return {.caller = {}, .message = bytes};
}

}  // namespace zraft::kv
