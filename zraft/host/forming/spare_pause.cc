// SPDX-License-Identifier: Apache-2.0
//
// See spare_pause.h.
#include "zraft/host/forming/spare_pause.h"

#include <algorithm>
#include <utility>

#include "zraft/net/peer_name.h"
#include "zraft/storage/directory.h"

namespace zraft::host {
namespace {

constexpr const char* pause_path = "zraft.paused";
constexpr std::size_t under_way_max = 16;
constexpr Duration spare_timeout = Duration::seconds(3);

Result<> write_pause_file(storage::Files& files, bool is_paused) {
  if (is_paused) return storage::replace_file(files, pause_path, {});
  const Result<bool> is_there = files.exists(pause_path);
  if (!is_there) return fail(is_there);
  if (Result<> removed = *is_there ? files.remove(pause_path) : Result<>(); !removed) return removed;
  return files.sync_directory({});
}

}  // namespace

Result<> SparePause::open() {
  const Result<bool> is_there = host_.seams.front().files.exists(pause_path);
  if (!is_there) return fail(is_there);
  is_paused_ = *is_there;
  return {};
}

void SparePause::on(const net::PauseSpare& body, const roles::Caller& caller, Answer answer) {
  const std::string node = "node " + host_.options.name;
  if (host_.options.serves_only_peers)
    return answer(reply_of({Code::denied, node + " serves only other nodes (peers_only)"}));
  if (parts_.shards.is_empty() && caller.sender() != nullptr && !caller.sender()->may_be_host) {
    return answer(reply_of(
        {Code::denied, node + " has no member, and so cannot know the roles of clients: ask the node of a member"}));
  }
  if (under_way_ == under_way_max)
    return answer(reply_of({Code::busy, "spares are being paused or resumed; try again"}));
  ++under_way_;
  Answer end = [this, life = lifetime_.watch(), answer = std::move(answer)](net::Reply reply) mutable {
    if (!life.is_over()) --under_way_;
    answer(std::move(reply));
  };
  body.spare.empty() ? save(body.is_paused, std::move(end)) : pass_on(body, std::move(end));
}

void SparePause::save(bool is_paused, Answer answer) {
  saves_.compute<Result<>>(
      [&files = host_.seams.front().files, is_paused] { return std::optional(write_pause_file(files, is_paused)); },
      lifetime_.watch(),
      [this, is_paused, answer = std::move(answer)](const Result<>& saved) mutable {
        if (saved && std::exchange(is_paused_, is_paused) != is_paused) {
          host_.say(LogLevel::info, host_.options.name + (is_paused ? " is paused" : " is resumed") + " as a spare");
        }
        answer(reply_of(saved));
      });
}

void SparePause::pass_on(const net::PauseSpare& body, Answer answer) {
  if (std::ranges::count(host_.options.spares, body.spare) == 0) {
    return answer(reply_of({Code::not_found, "node " + host_.options.name + " has no such spare in its settings"}));
  }
  if (client_ == nullptr) client_ = parts_.services.new_client();
  client_->ask(net::address_in(body.spare), net::PauseSpare{.is_paused = body.is_paused},
               parts_.host.loop().now() + spare_timeout,
               [answer = std::move(answer)](const net::Reply& reply) mutable { answer(reply_of(reply.error)); });
}

}  // namespace zraft::host
