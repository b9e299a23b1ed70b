// SPDX-License-Identifier: Apache-2.0
//
// Replaces ring_io.cc in a build without liburing. The log is then written by a thread.
#include "zraft/storage/async_io.h"

namespace zraft::storage {

Result<std::unique_ptr<AsyncIo>> make_ring_io(node::Loop& /*loop*/) {
  return fail(Code::unsupported, "io_uring: this program was built without liburing");
}

}  // namespace zraft::storage
