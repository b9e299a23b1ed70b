// SPDX-License-Identifier: Apache-2.0
//
// See link_watches.h.
#include "zraft/host/links/link_watches.h"

#include <utility>
#include <variant>

#include "zraft/host/links/served_link.h"
#include "zraft/net/frame.h"

namespace zraft::host {

LinkWatches::LinkWatches(Links& links, std::size_t owning_shard, std::uint64_t link, std::string remote,
                         ServedLink& connection)
    : links_(links),
      shards_(links.around().shards),
      owning_shard_(owning_shard),
      link_(link),
      remote_(std::move(remote)),
      connection_(connection) {}

void LinkWatches::at(std::size_t shard, Shards::Task task) {
  if (shard == owning_shard_) return task(*shards_.all()[shard]);
  shards_.post_to(shard, std::move(task));
}

// The removal is posted, because the group may be iterating over its watches, or may be about to add this watch.
void LinkWatches::unwatch_later(Shards& shards, Place place, session::WatchId watch) {
  shards.post_to(place.shard, [group = std::move(place.group), watch](Shard& shard) { shard.unwatch(group, watch); });
}

// A watch that is set after its connection has closed is removed again.
void LinkWatches::set(net::Request request, std::size_t shard, std::shared_ptr<const void> memory) {
  ++unanswered_;
  const session::WatchId watch{.link = link_, .request = request.id};
  const Place place{.shard = shard, .group = std::get<net::Watch>(request.body).group, .memory = std::move(memory)};
  Answer answer = [&links = links_, &shards = shards_, place, watch](net::Reply reply) {
    reply.id = watch.request;
    links.with_watches(place.shard, watch.link,
                       [&shards, place, watch, reply = std::move(reply)](LinkWatches* watches) mutable {
                         const bool is_set = reply.error.code == Code::ok;
                         if (watches == nullptr) return is_set ? unwatch_later(shards, place, watch) : void();
                         --watches->unanswered_;
                         if (is_set) watches->places_.insert_or_assign(watch.request, place);
                         watches->connection_.end_request(std::move(reply));
                       });
  };
  at(shard, [request = std::move(request), answer = std::move(answer), link = link_](Shard& there) mutable {
    there.serve(std::move(request), std::move(answer), link);
  });
}

void LinkWatches::cancel(std::uint64_t watch) {
  const auto found = places_.extract(watch);
  if (found.empty()) return;
  at(found.mapped().shard, [group = found.mapped().group, link = link_, watch](Shard& shard) {
    shard.unwatch(group, {.link = link, .request = watch});
  });
}

void LinkWatches::close_if_any(const std::string& why) {
  if (!places_.empty() || unanswered_ > 0) connection_.refuse(why);
}

void LinkWatches::end_all() {
  for (auto& [request, place] : std::exchange(places_, {})) {
    unwatch_later(shards_, std::move(place), {.link = link_, .request = request});
  }
}

void LinkWatches::tell(const WatchTold& told) {
  const auto found = places_.find(told.watch.request);
  if (found == places_.end()) return;  // the watch has ended, and the client knows
  if (connection_.queued_bytes() > links_.around().host.options.watch_queue_bytes_max) return cut_off();
  if (told.is_last) places_.erase(found);
  send_event(told);
}

void LinkWatches::cut_off() {
  links_.around().host.say(LogLevel::warning, remote_ + " reads watch events too slowly; its " +
                                                  std::to_string(places_.size()) + " watches were closed");
  for (const auto& [request, place] : places_) {
    send_event({.watch = {.link = link_, .request = request},
                .what = net::WatchEvent::What::closed,
                .is_last = true,
                .error = {Code::busy,
                          "watch events are read too slowly (watch_queue_bytes_max is reached); "
                          "watch again from the last index received"}});
  }
  end_all();
}

void LinkWatches::send_event(const WatchTold& told) {
  net::WatchEvent event{.watch = told.watch.request,
                        .what = told.what,
                        .is_last = told.is_last,
                        .index = told.index,
                        .error = told.error};
  Pieces body = told.changes == nullptr ? Pieces{piece_of(net::encode(event))}
                                        : net::encode(event, links_.encoded(owning_shard_, told.changes));
  if (size_of(body) > net::frame_body_max) {
    event.what = net::WatchEvent::What::closed;
    event.is_last = true;
    event.error = {Code::too_large, "one write has changed " + std::to_string(size_of(body)) +
                                        " bytes that are watched, more than a message can have; read them, and watch "
                                        "again"};
    body = {piece_of(net::encode(event))};
    if (const auto found = places_.extract(told.watch.request)) unwatch_later(shards_, found.mapped(), told.watch);
  }
  connection_.send(node::FrameKind::watch_event, std::move(body));
}

}  // namespace zraft::host
