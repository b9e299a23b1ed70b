// SPDX-License-Identifier: Apache-2.0
//
// See local_port.h. The mutex is held while a call is posted, so no loop is used after close().
#include "zraft/host/local/local_port.h"

#include "zraft/host/host.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/roles/access.h"

namespace zraft::host {

void LocalPort::open(Host& host, Facts facts) {
  host_ = &host;
  facts_ = std::move(facts);
}

void LocalPort::close() {
  const std::lock_guard lock(mutex_);
  host_ = nullptr;
}

void LocalPort::set_shard(const std::string& group, std::size_t shard) {
  const std::lock_guard lock(mutex_);
  shard == 0 ? void(shards_.erase(group)) : void(shards_.insert_or_assign(group, shard));
}

std::size_t LocalPort::shard_of(const std::string& group) const {
  if (facts_.shards.size() == 1) return 0;
  const std::lock_guard lock(mutex_);
  const auto found = shards_.find(group);
  return found == shards_.end() ? 0 : found->second;
}

std::size_t LocalPort::shard_for(const net::RequestBody& request) const {
  return is_for_member(request) ? shard_of(roles::group_of(request)) : 0;
}

bool LocalPort::post(std::size_t shard, Call call) {
  const std::lock_guard lock(mutex_);
  if (host_ == nullptr) return false;
  facts_.shards[shard].loop->post([self = shared_from_this(), call = std::move(call)]() mutable {
    if (self->host_ != nullptr) call(*self->host_);
  });
  return true;
}

void LocalPort::submit(net::Request request, Answer answer) {
  const std::size_t shard = shard_for(request.body);
  post(shard, [shard, request = std::move(request), answer = std::move(answer)](Host& host) mutable {
    serve(host, shard, std::move(request), roles::Caller::this_node(), std::move(answer));
  });
}

void LocalPort::serve(Host& host, std::size_t shard, net::Request&& request, const roles::Caller& caller,
                      Answer answer) {
  if (shard == 0) return host.serve(std::move(request), caller, std::move(answer));
  host.shard(shard).serve(std::move(request), caller, std::move(answer));
}

}  // namespace zraft::host
