// SPDX-License-Identifier: Apache-2.0
//
// See shards.h.
#include "zraft/host/shards.h"

#include <algorithm>
#include <utility>

#include "zraft/roles/access.h"

namespace zraft::host {

// Fails if the configured number of shards is out of range, or is lower than the data on disk needs.
Result<> Shards::check_count() const {
  if (host_.seams.empty() || host_.seams.size() > directories::shards_max) {
    return fail(Code::bad_request, "the number of shards must be from 1 to " + std::to_string(directories::shards_max));
  }
  for (std::size_t beyond = directories::shards_max; beyond > host_.seams.size(); --beyond) {
    const auto catalogue =
        directories::read_catalogue(host_.seams.front().files, directories::directory_of_shard(beyond - 1));
    if (!catalogue) return fail(catalogue);
    if (catalogue->empty()) continue;
    return fail(Code::bad_request, "shards is " + std::to_string(host_.seams.size()) + ", but this data uses " +
                                       std::to_string(beyond) + " shards; set shards to " + std::to_string(beyond) +
                                       " or more");
  }
  return {};
}

Result<> Shards::open(const ShardEvents& events) {
  if (Result<> good = check_count(); !good) return good;
  const auto member_runs = [this](const std::string& group, KeyFinder keys) {
    if (const auto place = places_.find(group); place != places_.end()) place->second.keys = keys;
  };
  for (std::size_t number = 0; number < host_.seams.size(); ++number) {
    auto opened = Shard::open(host_, number, host_.random.fork(),
                              {.failed = to_host(number, events.failed),
                               .turn_away = to_host(number, events.turn_away),
                               .tell_watch = events.tell_watch,
                               .roles_read = to_host(number, events.roles_read),
                               .roots_read = to_host(number, events.roots_read),
                               .member_runs = to_host(number, member_runs)});
    if (!opened) return fail(opened);
    shards_.push_back(std::move(*opened));
    for (const directories::CatalogueEntry& entry : shards_.back()->catalogue()) {
      shards_by_id_.try_emplace(entry.group_id, number);
      claim(entry.group, entry.group_id);
    }
  }
  return {};
}

void Shards::load(const net::Hello& hello, const Shard::Loaded& loaded) {
  loading_ = shards_.size();
  const auto one_loaded = [this, loaded](const Result<>& how) {
    if (!how || --loading_ == 0) loaded(how);
  };
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    at(number, [hello, then = to_host(number, one_loaded)](Shard& shard) { shard.load(hello, then); });
  }
}

net::Reply Shards::still_loading() const {
  return reply_of({Code::loading, "node " + host_.options.name + " is starting; try again"});
}

void Shards::at(std::size_t number, Task task) {
  if (number == 0) return task(*shards_.front());
  post_to(number, std::move(task));
}

void Shards::at_each(const std::function<void(Shard&)>& task) {
  for (std::size_t number = 0; number < shards_.size(); ++number) at(number, task);
}

void Shards::post_to(std::size_t number, Task task) {
  Shard& shard = *shards_[number];
  shard.loop().post([&shard, life = shard.watch(), task = std::move(task)]() mutable {
    if (!life.is_over()) task(shard);
  });
}

void Shards::at_host(std::size_t from, node::Task task) {
  from == 0 ? task() : host_.loop().post(while_alive(lifetime_, std::move(task)));
}

Answer Shards::answer_at_host(std::size_t from, Answer answer) {
  if (from == 0) return answer;
  auto shared = std::make_shared<Answer>(std::move(answer));
  return [this, from, shared = std::move(shared)](net::Reply reply) mutable {
    auto to = reply.is_early() ? shared : std::move(shared);
    at_host(from, [to = std::move(to), reply = std::move(reply)]() mutable { (*to)(std::move(reply)); });
  };
}

std::size_t Shards::shard_of(raft::GroupId group) const {
  if (shards_.size() == 1) return 0;
  const auto known = shards_by_id_.find(group);
  return known == shards_by_id_.end() ? group.value % shards_.size() : known->second;
}

// Returns shard 0 for an unknown group, because any shard can report that the group does not exist.
std::size_t Shards::shard_of(const std::string& group) const {
  if (shards_.size() == 1) return 0;
  const auto known = places_.find(group);
  return known == places_.end() ? 0 : known->second.shard;
}

Result<KeyFinder> Shards::keys_of(const net::RequestBody& request) const {
  const std::string& group = roles::group_of(request);
  const auto place = places_.find(group);
  if (place == places_.end()) return fail(Code::not_found, "node " + host_.options.name + " has no group " + group);
  if (place->second.keys) return *place->second.keys;
  return fail(Code::loading, "the group " + group + " does not run on node " + host_.options.name + "; try again");
}

// Reserves the name `group` for one shard, and returns that shard. Until the name is released, every request to create
// a group with this name goes to that shard, which refuses a duplicate. So this host never has two groups with the same
// name.
std::size_t Shards::claim(const std::string& group, raft::GroupId id) {
  Place& place = places_.try_emplace(group, Place{.shard = shard_of(id)}).first->second;
  place.ids.insert(id);
  shards_by_id_.try_emplace(id, place.shard);
  port_.set_shard(group, place.shard);
  return place.shard;
}

// Called when a request that may create or remove `group` has ended; see hold_place(). `there` holds the ids of the
// shard's remaining groups with this name. When the last such request ends, this function forgets the ids that are not
// in `there`. If `there` is empty, it also releases the name.
void Shards::settle(const std::string& group, std::set<raft::GroupId> there) {
  const auto place = places_.find(group);
  if (--place->second.in_flight > 0) return;
  for (const raft::GroupId id : place->second.ids) {
    if (!there.contains(id)) shards_by_id_.erase(id);
  }
  if (there.empty()) {
    port_.set_shard(group, 0);
    places_.erase(place);
  } else {
    place->second.ids = std::move(there);
  }
}

// Wraps `answer` for a request that may create or remove a group. Call the returned function on the shard's loop.
//
// The group's name stays reserved for the shard `number` until the reply is sent and any old state machine of the group
// has ended. Otherwise another shard could start a new state machine while the old one still runs.
Answer Shards::hold_place(std::size_t number, const std::string& group, Answer answer) {
  Answer back = answer_at_host(number, std::move(answer));
  const auto place = places_.find(group);
  if (place == places_.end() || place->second.shard != number) return back;
  ++place->second.in_flight;
  MemberTable& members = shards_[number]->members();
  const auto release = [this, number, group, &members] {
    at_host(number, [this, group, there = members.ids_of(group)] { settle(group, there); });
  };
  return [life = shards_[number]->watch(), &members, group, release, back = std::move(back)](net::Reply reply) mutable {
    if (!life.is_over()) members.when_settled(group, release);
    back(std::move(reply));
  };
}

void Shards::serve(const std::string& group, net::Request&& request, const roles::Caller& caller, Answer answer) {
  std::size_t number = 0;
  if (const auto* start = std::get_if<net::StartPeer>(&request.body)) {
    number = claim(group, start->group_id);
  } else if (const auto* destruction = std::get_if<net::DestroyPeer>(&request.body)) {
    number = shard_of(destruction->group_id);
  } else if (const auto* undo = std::get_if<net::UndoPeer>(&request.body)) {
    number = shard_of(undo->group_id);
    // If the group id is unknown here, the UndoPeer may have overtaken the StartPeer that it cancels. Send the UndoPeer
    // to all shards, because the StartPeer goes to whichever shard has the group's name reserved when it arrives.
    for (std::size_t other = 0; other < shards_.size() && !has(undo->group_id); ++other) {
      if (other != number) serve_at(other, request, caller, [](const net::Reply&) {});
    }
  } else {
    if (group.empty() && std::holds_alternative<net::GetStatus>(request.body)) {
      return serve_at_all(request, caller, std::move(answer));
    }
    number = shard_of(group);
    if (number == 0) return shards_.front()->serve(std::move(request), caller, std::move(answer));
    return serve_at(number, std::move(request), caller, answer_at_host(number, std::move(answer)));
  }
  serve_at(number, std::move(request), caller, hold_place(number, group, std::move(answer)));
}

// `answer` runs on the loop of the shard.
void Shards::serve_at(std::size_t number, net::Request request, const roles::Caller& caller, Answer answer) {
  at(number, [request = std::move(request), caller, answer = std::move(answer)](Shard& shard) mutable {
    shard.serve(std::move(request), caller, std::move(answer));
  });
}

// Collects the status of all groups from all shards.
void Shards::serve_at_all(const net::Request& request, const roles::Caller& caller, Answer answer) {
  struct Gathering {
    std::vector<net::Reply> replies;
    std::size_t left;
    Answer answer;
  };
  auto gathering = std::make_shared<Gathering>(Gathering{
      .replies = std::vector<net::Reply>(shards_.size()), .left = shards_.size(), .answer = std::move(answer)});
  for (std::size_t number = 0; number < shards_.size(); ++number) {
    const auto take = [gathering, number](net::Reply reply) {
      gathering->replies[number] = std::move(reply);
      if (--gathering->left > 0) return;
      net::Reply all = std::move(gathering->replies.front());
      net::Status& status = std::get<net::Status>(all.body);
      for (std::size_t other = 1; other < gathering->replies.size(); ++other) {
        std::ranges::move(std::get<net::Status>(gathering->replies[other].body).peers,
                          std::back_inserter(status.peers));
      }
      gathering->answer(std::move(all));
    };
    serve_at(number, request, caller, to_host(number, take));
  }
}

// Creates a member from a snapshot. `fetch` downloads the snapshot on the host's loop, which owns the connection. The
// member itself is created on the loop of its shard.
void Shards::restore(const net::RestorePeer& body, std::shared_ptr<const node::Principal> caller, Fetch fetch,
                     Answer answer) {
  if (is_loading()) return answer(still_loading());
  const std::size_t number = claim(body.group, body.group_id);
  auto fetch_into = [this, number, body, fetch = std::move(fetch)](std::string directory, Creations::Fetched fetched) {
    auto back = [this, number, fetched = std::move(fetched)](Result<storage::SnapshotManifest> result) mutable {
      at(number,
         [fetched = std::move(fetched), result = std::move(result)](Shard&) mutable { fetched(std::move(result)); });
    };
    auto target =
        std::make_shared<snapshots::SnapshotDirectory>(host_.seams[number].snapshot_files, std::move(directory));
    fetch({.group = body.group_id, .self = body.self, .target = std::move(target), .backend = body.backend},
          while_alive(lifetime_, std::move(back)));
  };
  at(number, [body, caller = std::move(caller), fetch = to_host(number, std::move(fetch_into)),
              answer = hold_place(number, body.group, std::move(answer))](Shard& shard) mutable {
    shard.restore(body, caller.get(), std::move(fetch), std::move(answer));
  });
}

}  // namespace zraft::host
