// SPDX-License-Identifier: Apache-2.0
//
// See link_watches.h.
#include "zraft/host/links/link_watches.h"

#include <utility>

#include "zraft/host/links/served_link.h"
#include "zraft/net/frame.h"

namespace zraft::host {

session::WatchId LinkWatches::id_of(std::uint64_t request) const { return {connection_.remote().link, request}; }

void LinkWatches::at(std::size_t shard, Shards::Task task) {
  Shards& shards = links_.parts().shards;
  shard == connection_.owning_shard() ? task(*shards.all()[shard]) : shards.post_to(shard, std::move(task));
}

// Removes the watch in a later task. The group may now be iterating over its watches, or about to add this watch.
void LinkWatches::unwatch_later(Links& links, Place place, session::WatchId watch) {
  links.parts().shards.post_to(place.shard,
                               [group = std::move(place.group), watch](Shard& shard) { shard.unwatch(group, watch); });
}

// If the connection closes before the shard has answered, the new watch is removed again.
void LinkWatches::set(net::Request request, std::size_t shard, std::shared_ptr<const void> memory) {
  ++unanswered_;
  const session::WatchId watch = id_of(request.id);
  const Place place{.shard = shard, .group = std::get<net::Watch>(request.body).group, .memory = std::move(memory)};
  Answer answer = [&links = links_, place, watch](net::Reply reply) {
    reply.id = watch.request;
    auto take = [&links, place, watch, reply = std::move(reply)](LinkWatches* watches) mutable {
      const bool is_set = reply.error.code == Code::ok;
      if (watches == nullptr) return is_set ? unwatch_later(links, place, watch) : void();
      --watches->unanswered_;
      if (is_set) watches->places_.insert_or_assign(watch.request, place);
      watches->connection_.end_request(std::move(reply));
    };
    links.with_watches(place.shard, watch.link, std::move(take));
  };
  at(shard, [request = std::move(request), caller = connection_.remote().caller, answer = std::move(answer)](
                Shard& there) mutable { there.serve(std::move(request), caller, std::move(answer)); });
}

void LinkWatches::cancel(std::uint64_t watch) {
  const auto found = places_.extract(watch);
  if (found.empty()) return;
  at(found.mapped().shard,
     [group = found.mapped().group, id = id_of(watch)](Shard& shard) { shard.unwatch(group, id); });
}

void LinkWatches::close_if_any(const std::string& why) {
  if (!places_.empty() || unanswered_ > 0) connection_.refuse(why);
}

void LinkWatches::end_all() {
  for (auto& [request, place] : std::exchange(places_, {})) unwatch_later(links_, std::move(place), id_of(request));
}

void LinkWatches::tell(const WatchNotification& notification) {
  const auto found = places_.find(notification.watch.request);
  if (found == places_.end()) return;  // the watch has ended, and the client knows
  if (connection_.queued_bytes() > links_.parts().host.options.watch_queue_bytes_max) return cut_off();
  if (notification.is_last) places_.erase(found);
  send_event(notification);
}

void LinkWatches::cut_off() {
  links_.parts().host.say(LogLevel::warning, connection_.remote().address + " reads watch events too slowly; its " +
                                                 std::to_string(places_.size()) + " watches were closed");
  for (const auto& [request, place] : places_) {
    send_event({.watch = id_of(request),
                .what = net::WatchEvent::What::closed,
                .is_last = true,
                .error = {Code::busy,
                          "watch events are read too slowly (watch_queue_bytes_max is reached); "
                          "watch again from the last index received"}});
  }
  end_all();
}

void LinkWatches::send_event(const WatchNotification& notification) {
  net::WatchEvent event{.watch = notification.watch.request,
                        .what = notification.what,
                        .is_last = notification.is_last,
                        .index = notification.index,
                        .error = notification.error};
  Pieces body = notification.changes == nullptr
                    ? Pieces{piece_of(net::encode(event))}
                    : net::encode(event, links_.encoded(connection_.owning_shard(), notification.changes));
  if (size_of(body) > net::frame_body_max) {
    event.what = net::WatchEvent::What::closed;
    event.is_last = true;
    event.error = {Code::too_large, "one write has changed " + std::to_string(size_of(body)) +
                                        " bytes that are watched, more than a message can have; read them, and watch "
                                        "again"};
    body = {piece_of(net::encode(event))};
    if (const auto found = places_.extract(notification.watch.request))
      unwatch_later(links_, found.mapped(), notification.watch);
  }
  connection_.send(node::FrameKind::watch_event, std::move(body));
}

}  // namespace zraft::host
