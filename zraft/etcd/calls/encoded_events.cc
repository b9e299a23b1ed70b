// SPDX-License-Identifier: Apache-2.0
//
// See encoded_events.h.
#include "zraft/etcd/calls/encoded_events.h"

#include <any>
#include <array>

#include "zraft/etcd/messages/messages.h"

namespace zraft::etcd {

std::shared_ptr<const EncodedEvents> EncodedEvents::of(const WatchHub::Page& page, bool with_previous) {
  using Both = std::array<std::shared_ptr<const EncodedEvents>, 2>;
  if (!page.encoded.has_value()) page.encoded = Both();
  auto& events = std::any_cast<Both>(&page.encoded)->at(with_previous ? 1 : 0);
  if (events == nullptr) events = std::make_shared<const EncodedEvents>(page, with_previous);
  return events;
}

EncodedEvents::EncodedEvents(const WatchHub::Page& page, bool with_previous) : share_(page.share) {
  pb::WatchResponse one;
  starts_.reserve(page.changes.size() + 1);
  for (const kv::ChangeOfKey& change : page.changes) {
    one.clear_events();
    mvccpb::Event& event = *one.add_events();
    fill(*event.mutable_kv(), kv::MvccKeyValue(change.now));
    if (change.is_deletion) event.set_type(mvccpb::Event::DELETE);
    if (with_previous && change.previous) fill(*event.mutable_prev_kv(), kv::MvccKeyValue(*change.previous));
    starts_.push_back(bytes_.size());
    static_cast<void>(one.AppendToString(&bytes_));  // fails only above 2 GiB
  }
  starts_.push_back(bytes_.size());
  bytes_.shrink_to_fit();
}

}  // namespace zraft::etcd
