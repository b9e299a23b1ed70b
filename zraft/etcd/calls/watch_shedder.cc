// SPDX-License-Identifier: Apache-2.0
//
// See watch_shedder.h.
#include "zraft/etcd/calls/watch_shedder.h"

#include <functional>
#include <map>
#include <string>

#include "zraft/net/connection_memory.h"

namespace zraft::etcd {
namespace {

constexpr Duration shedding_interval = Duration::milliseconds(500);

}  // namespace

void WatchShedder::add(node::Loop& loop, Stream& stream) {
  if (watches_.account() == nullptr) return;
  streams_.insert(&stream);
  check_later(loop);
}

void WatchShedder::check_later(node::Loop& loop) {
  if (streams_.empty() || std::exchange(will_check_, true)) return;
  loop.wake_at(loop.now() + shedding_interval, [this, &loop, life = lifetime_.watch()] {
    if (life.is_over()) return;
    will_check_ = false;
    shed();
    check_later(loop);
  });
}

// Ends the largest streams until the watches have given back surplus() bytes. Watches may borrow memory that the
// key-value stores do not need yet, and must return it when the stores grow. surplus() is read only once, because it
// does not fall until an ended stream has sent its final status.
void WatchShedder::shed() {
  std::size_t surplus = watches_.surplus();
  if (surplus == 0) return;
  std::multimap<std::size_t, Stream*, std::greater<>> largest;
  for (Stream* stream : streams_) largest.emplace(stream->memory(), stream);
  const Status why{Status::Code::unavailable, std::string("this stream of watches ends: ") + net::stores_need_memory};
  for (const auto& [bytes, stream] : largest) {
    if (streams_.erase(stream) != 0) stream->shed(why);
    if (bytes >= surplus) return;
    surplus -= bytes;
  }
}

}  // namespace zraft::etcd
