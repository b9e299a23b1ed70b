// SPDX-License-Identifier: Apache-2.0
//
// See lease_file.h.
#include "zraft/directories/lease_file.h"

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::directories {
namespace {

constexpr const char* lease_path = "lease";

Bytes lease_bytes(Duration promise) {
  Bytes out;
  Encoder to(out);
  to.u64(static_cast<std::uint64_t>(promise.ns));
  to.u32(crc32c(out));
  return out;
}

}  // namespace

Result<Duration> read_lease_file(storage::Files& files) {
  const Result<Bytes> bytes = storage::read_file(files, lease_path, 4096);
  if (!bytes && bytes.error().code == Code::not_found) return Duration{};
  if (!bytes) return fail(bytes);
  const Duration promise = Duration::nanoseconds(static_cast<std::int64_t>(Decoder(*bytes).u64()));
  if (*bytes != lease_bytes(promise)) return fail(Code::corrupt, "the file `lease` has an invalid checksum");
  return promise;
}

Result<> write_lease_file(storage::Files& files, Duration promise) {
  return storage::replace_file(files, lease_path, lease_bytes(promise));
}

}  // namespace zraft::directories
