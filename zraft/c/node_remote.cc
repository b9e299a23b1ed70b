// SPDX-License-Identifier: Apache-2.0
//
// The functions of zraft_c_node.h for a remote group. Each calls a Client.
#include "zraft/c/node_machine.h"
#include "zraft/c/node_options.h"
#include "zraft/c/node_outcome.h"
#include "zraft/client/client.h"

struct zraft_remote {
  std::unique_ptr<zraft::client::Client> client;
};

namespace zraft::c {
namespace {

Result<host::Proposed> proposed_of(client::Outcome&& outcome) {
  if (outcome.error.code != Code::ok) return std::unexpected(std::move(outcome.error));
  return host::Proposed{.result = std::move(outcome.data), .index = {outcome.index}};
}

// Wraps `done` so that `stopped` becomes timeout_unknown_outcome. The destructor of a Client ends every request with
// `stopped`, even a command that was sent. But in the C API, that code promises that the command has no effect.
client::Done for_command(client::Done done) {
  return [done = std::move(done)](client::Outcome outcome) mutable {
    if (outcome.error.code == Code::stopped) outcome.error.code = Code::timeout_unknown_outcome;
    done(std::move(outcome));
  };
}

// Makes one request, and blocks unless `outcome` is a callback. `send` starts the request with the callback it is
// given.
template <class Send>
zraft_code ask_remote(const zraft_remote& remote, zraft_outcome* outcome, Send send) noexcept {
  const Result<> may_block = remote.client->may_block();
  if (!remote.client->has_thread() || (!is_callback(outcome) && !may_block)) return give(outcome, may_block);
  if (is_callback(outcome)) {
    send([outcome](client::Outcome result) { give(outcome, proposed_of(std::move(result))); });
    return ZRAFT_OK;
  }
  std::promise<client::Outcome> promise;
  std::future<client::Outcome> future = promise.get_future();
  send([promise = std::move(promise)](client::Outcome result) mutable { promise.set_value(std::move(result)); });
  return give(outcome, proposed_of(future.get()));
}

}  // namespace
}  // namespace zraft::c

zraft_remote* zraft_remote_connect(const char* const* options, zraft_outcome* outcome) {
  using namespace zraft;
  return c::without_exceptions([&] {
    auto settings = c::client_settings_of(options);
    auto made = settings ? client::Client::connect(std::move(*settings)) : fail(settings);
    c::give(outcome, made ? Result<>() : fail(made));
    return made ? new zraft_remote{std::move(*made)} : nullptr;
  });
}

void zraft_remote_free(zraft_remote* remote) { delete remote; }

zraft_code zraft_remote_propose(zraft_remote* remote, zraft_bytes command, int64_t timeout_ms, zraft_outcome* outcome) {
  using namespace zraft;
  return c::ask_remote(*remote, outcome, [&](client::Done done) {
    remote->client->propose(Bytes(c::bytes_from_c(command)), c::duration_of(timeout_ms),
                            c::for_command(std::move(done)));
  });
}

zraft_code zraft_remote_propose_many(zraft_remote* remote, const zraft_bytes* commands, size_t count,
                                     int64_t timeout_ms, zraft_outcome* outcome) {
  using namespace zraft;
  const auto propose = [&](Bytes&& command, auto done) {
    remote->client->propose(
        std::move(command), c::duration_of(timeout_ms),
        c::for_command([done](client::Outcome result) { done(c::proposed_of(std::move(result))); }));
  };
  return c::without_exceptions(
      [&] { return c::propose_many(commands, count, outcome, remote->client->may_block(), propose); });
}

zraft_code zraft_remote_query(zraft_remote* remote, zraft_bytes query, int64_t timeout_ms, zraft_outcome* outcome) {
  using namespace zraft;
  return c::ask_remote(*remote, outcome, [&](client::Done done) {
    remote->client->query(Bytes(c::bytes_from_c(query)), {}, c::duration_of(timeout_ms), std::move(done));
  });
}
