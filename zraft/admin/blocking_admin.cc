// SPDX-License-Identifier: Apache-2.0
//
// The methods of Client (client/client.h) that administer groups. Each waits for a function of async_admin.h.
#include "zraft/admin/async_admin.h"
#include "zraft/client/client_world.h"
#include "zraft/client/completion.h"

namespace zraft::client {

Result<> Client::create_group(const NewGroup& group, Duration timeout) {
  return call_blocking<void>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    client::create_group(loop, session, group, deadline_of(loop, timeout), world_->random.fork(), give);
  });
}

Result<> Client::ensure_group(const NewGroup& group, Duration timeout) {
  return call_blocking<void>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    client::ensure_group(loop, session, group, deadline_of(loop, timeout), world_->random.fork(), give);
  });
}

std::vector<MemberStatus> Client::status(Duration timeout) { return gather(timeout, false); }

std::vector<MemberStatus> Client::patient_status(Duration timeout) { return gather(timeout, true); }

std::vector<MemberStatus> Client::gather(Duration timeout, bool is_patient) {
  if (Result<> good = may_block(); !good) return {{.error = std::move(good.error())}};
  const auto begin = [&](AsyncClient& session, node::Loop& loop, auto give) {
    std::shared_ptr<StatusReader>& reader = world_->members;
    if (reader == nullptr) reader = std::make_shared<StatusReader>(world_->settings.hosts, scope_of(world_->settings));
    is_patient ? gather_patiently(loop, session, *reader, deadline_of(loop, timeout), give)
               : reader->gather(loop, session, deadline_of(loop, timeout), give);
  };
  return wait_for<ClusterStatus>(*this, begin).members;
}

ClusterStatus examine_cluster(Client& client, const Settings& settings, Duration timeout) {
  StatusReader reader(settings.hosts, scope_of(settings), Reach::cluster);
  return wait_for<ClusterStatus>(client, [&](AsyncClient& session, node::Loop& loop, auto give) {
    gather_patiently(loop, session, reader, deadline_of(loop, timeout), give);
  });
}

Result<> Client::change_members(const MemberChange& change, Progress progress, Duration timeout) {
  return call_blocking<void>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    client::change_members(loop, session, change, deadline_of(loop, timeout), world_->random.fork(),
                           without_exceptions(std::move(progress)), give);
  });
}

Result<std::string> Client::transfer_leadership(const std::string& group, const std::string& peer, Duration timeout) {
  return call_blocking<std::string>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    client::transfer_leadership(loop, session, group, peer, deadline_of(loop, timeout), give);
  });
}

Result<> Client::upgrade_group(Duration timeout) {
  return call_blocking<void>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    const auto done = [give](const Repeated& ended) {
      give(ended.reply.error.code == Code::ok ? Result<>() : std::unexpected(ended.reply.error));
    };
    session.repeat(
        {.body = net::UpgradeGroup{world_->settings.group}, .deadline = deadline_of(loop, timeout), .done = done});
  });
}

Result<std::vector<std::string>> Client::destroy(const Destruction& wanted, Duration timeout) {
  return call_blocking<std::vector<std::string>>(*this, [&](AsyncClient& session, node::Loop& loop, auto give) {
    client::destroy(loop, session, wanted, deadline_of(loop, timeout), give);
  });
}

Result<> Client::destroy_group(const std::string& group, const std::string& at, Duration timeout) {
  const auto gone = destroy({.group = group, .peer = at.empty() ? std::nullopt : std::optional(at)}, timeout);
  return gone ? Result<>() : fail(gone);
}

}  // namespace zraft::client
