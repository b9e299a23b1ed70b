// SPDX-License-Identifier: Apache-2.0
//
// See accounts.h.
#include "zraft/kv/accounts.h"

#include "zraft/base/fields.h"

namespace zraft::kv {
namespace {

constexpr char signed_tag = 7;

struct SignedFields {
  static void list(Is<Signed> auto& self, auto& fields) {
    fields(self.caller);
    fields.rest(self.message);
  }
  static void list(Is<Caller> auto& self, auto& fields) { Caller::list(self, fields); }
};

}  // namespace

Error error_of(Denial why) {
  const std::string start = "etcd's authentication is on in this group, ";
  if (why == Denial::no_user || why == Denial::user_not_found) {
    return {Code::denied, start + "so use a client of etcd, or a certificate whose common name is that of a user"};
  }
  return {Code::denied, start + "and the user in this certificate lacks a permission; see `etcdctl user get --detail`"};
}

Bytes signed_by(const Caller& caller, BytesView message) {
  return encode_fields<SignedFields>(signed_tag, Signed{.caller = caller, .message = message});
}

bool is_signed(BytesView bytes) { return bytes.starts_with(signed_tag); }

Signed split_signed(BytesView bytes) {
  Signed parts;
  if (is_signed(bytes) && decode_fields<SignedFields>(bytes.substr(1), parts)) return parts;
  return {.caller = {}, .message = bytes};
}

}  // namespace zraft::kv
