// SPDX-License-Identifier: Apache-2.0
//
// The events of a page of changes, encoded once for all watches: as the repeated field `events` of a WatchResponse.
// Protobuf reads concatenated messages as one, so a response is its other fields followed by pieces of these bytes.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

class EncodedEvents {
 public:
  // Returns the events of a page of changes, encoded. The page caches the result, so it is encoded once for all
  // watches.
  [[nodiscard]] static std::shared_ptr<const EncodedEvents> of(const WatchHub::Page& page, bool with_previous);

  EncodedEvents(const WatchHub::Page& page, bool with_previous);

  // Returns the encoded events of `run`, a range of the page's changes. The bytes are valid as long as this object.
  [[nodiscard]] BytesView bytes(WatchHub::Run run) const {
    return BytesView(bytes_).substr(starts_[run.begin], starts_[run.end] - starts_[run.begin]);
  }

 private:
  Bytes bytes_;
  std::vector<std::size_t> starts_;  // the offset of each event, then the end of the last event
  std::shared_ptr<const void> share_;
};

}  // namespace zraft::etcd
