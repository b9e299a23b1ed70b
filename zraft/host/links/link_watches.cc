// SPDX-License-Identifier: Apache-2.0
//
// See link_watches.h.
#include "zraft/host/links/link_watches.h"

#include <utility>
#include <variant>

#include "zraft/host/inbound.h"
#include "zraft/host/links/moved_link.h"
#include "zraft/net/frame.h"

namespace zraft::host {

Host::LinkWatches* Host::LinkWatches::find(Host& host, std::size_t shard, std::uint64_t link) {
  if (shard == 0) {
    const auto found = host.inbound_.find(link);
    return found == host.inbound_.end() ? nullptr : found->second->watches_here();
  }
  const auto found = host.moved_[shard].find(link);
  return found == host.moved_[shard].end() ? nullptr : &found->second->watches();
}

void Host::LinkWatches::reach(Host& host, std::size_t from, std::uint64_t link, Task task) {
  if (LinkWatches* const here = find(host, from, link)) return task(here);
  host.at_home(from, host.lifetime_.watch(), [&host, link, task = std::move(task)]() mutable {
    const auto found = host.inbound_.find(link);
    if (found == host.inbound_.end()) return task(nullptr);
    found->second->with_watches(std::move(task));
  });
}

// Delivers directly where possible: a task for each event would slow a write with many watches by a tenth.
void Host::LinkWatches::deliver(Host& host, std::size_t from, const WatchTold& told) {
  if (LinkWatches* const here = find(host, from, told.watch.link)) return here->tell(told);
  reach(host, from, told.watch.link, [told](LinkWatches* watches) {
    if (watches != nullptr) watches->tell(told);
  });
}

Host::LinkWatches::LinkWatches(Host& host, std::size_t home, std::uint64_t link, std::string remote,
                               ServedLink& connection)
    : host_(host), home_(home), link_(link), remote_(std::move(remote)), connection_(connection) {}

void Host::LinkWatches::at(std::size_t shard, Host::Task task) {
  if (shard == home_) return task(*host_.shards_[shard]);
  host_.post_to(shard, std::move(task));
}

// The removal is posted, because the group may be iterating over its watches, or may be about to add this watch.
void Host::LinkWatches::unwatch_later(Host& host, Place place, session::WatchId watch) {
  host.post_to(place.shard, [group = std::move(place.group), watch](Shard& shard) { shard.unwatch(group, watch); });
}

// A watch that is set after its connection has closed is removed again.
void Host::LinkWatches::set(net::Request request, std::size_t shard, std::shared_ptr<const void> memory) {
  ++unanswered_;
  const session::WatchId watch{.link = link_, .request = request.id};
  const Place place{.shard = shard, .group = std::get<net::Watch>(request.body).group, .memory = std::move(memory)};
  Answer answer = [&host = host_, life = host_.lifetime_.watch(), place, watch](net::Reply reply) {
    if (life.is_over()) return;
    reply.id = watch.request;
    reach(host, place.shard, watch.link, [&host, place, watch, reply = std::move(reply)](LinkWatches* watches) mutable {
      const bool is_set = reply.error.code == Code::ok;
      if (watches == nullptr) return is_set ? unwatch_later(host, place, watch) : void();
      --watches->unanswered_;
      if (is_set) watches->places_.insert_or_assign(watch.request, place);
      watches->connection_.end_request(std::move(reply));
    });
  };
  at(shard, [request = std::move(request), answer = std::move(answer), link = link_](Shard& there) mutable {
    there.serve(std::move(request), std::move(answer), link);
  });
}

void Host::LinkWatches::cancel(std::uint64_t watch) {
  const auto found = places_.extract(watch);
  if (found.empty()) return;
  at(found.mapped().shard, [group = found.mapped().group, link = link_, watch](Shard& shard) {
    shard.unwatch(group, {.link = link, .request = watch});
  });
}

void Host::LinkWatches::close_if_any(const std::string& why) {
  if (!places_.empty() || unanswered_ > 0) connection_.refuse(why);
}

void Host::LinkWatches::end_all() {
  for (auto& [request, place] : std::exchange(places_, {})) {
    unwatch_later(host_, std::move(place), {.link = link_, .request = request});
  }
}

void Host::LinkWatches::tell(const WatchTold& told) {
  const auto found = places_.find(told.watch.request);
  if (found == places_.end()) return;  // the watch has ended, and the client knows
  if (connection_.queued_bytes() > host_.options_.watch_queue_bytes_max) return cut_off();
  if (told.is_last) places_.erase(found);
  send_event(told);
}

void Host::LinkWatches::cut_off() {
  host_.say(LogLevel::warning,
            remote_ + " reads watch events too slowly; its " + std::to_string(places_.size()) + " watches were closed");
  for (const auto& [request, place] : places_) {
    send_event({.watch = {.link = link_, .request = request},
                .what = net::WatchEvent::What::closed,
                .is_last = true,
                .index = {},
                .changes = nullptr,
                .error = {Code::busy,
                          "watch events are read too slowly (watch_queue_bytes_max is reached); "
                          "watch again from the last index received"}});
  }
  end_all();
}

void Host::LinkWatches::send_event(const WatchTold& told) {
  net::WatchEvent event{.watch = told.watch.request,
                        .what = told.what,
                        .is_last = told.is_last,
                        .index = told.index,
                        .changes = {},
                        .error = told.error};
  Pieces body = told.changes == nullptr ? Pieces{piece_of(net::encode(event))}
                                        : net::encode(event, host_.encoded(home_, told.changes));
  if (size_of(body) > net::frame_body_max) {
    event.what = net::WatchEvent::What::closed;
    event.is_last = true;
    event.error = {Code::too_large, "one write has changed " + std::to_string(size_of(body)) +
                                        " bytes that are watched, more than a message can have; read them, and watch "
                                        "again"};
    body = {piece_of(net::encode(event))};
    if (const auto found = places_.extract(told.watch.request)) unwatch_later(host_, found.mapped(), told.watch);
  }
  connection_.send(node::FrameKind::watch_event, std::move(body));
}

}  // namespace zraft::host
