// SPDX-License-Identifier: Apache-2.0
//
// See caller.h.
#include "sim/caller.h"

#include <utility>

#include "sim/distributions.h"

namespace zraft::sim {

void Caller::write(std::uint64_t count, Duration timeout, std::optional<Duration> answer_limit) {
  for (; count > 0; --count) send_write(timeout, answer_limit);
}

void Caller::read(Duration timeout) { send_read(timeout); }

std::pair<Bytes, client::Done> Caller::prepare(std::uint64_t write, std::optional<Duration> answer_limit) {
  ++writes_;
  ++under_way_;
  Bytes command = std::to_string(write);
  command.resize(std::max(command.size(), command_bytes_), ' ');
  return {std::move(command),
          [this, life = lifetime_.watch(), write, answer_limit, began = world_.now()](const client::Outcome& outcome) {
            if (life.is_over()) return;
            ledger_.on_outcome(write, outcome, answer_limit);
            end(outcome, began, written_);
          }};
}

client::Done Caller::prepare_read() {
  ++under_way_;
  return [this, life = lifetime_.watch(), began = world_.now()](const client::Outcome& outcome) {
    if (!life.is_over()) end(outcome, began, read_);
  };
}

void Caller::keep_writing(Duration every, Duration timeout, std::uint64_t count_max) {
  world_.after(draw_exponential(random_, every), the_world, EventKind::world, host_.value,
               [this, life = lifetime_.watch(), every, timeout, count_max] {
                 if (life.is_over()) return;
                 write(1 + random_.below(count_max), timeout);
                 keep_writing(every, timeout, count_max);
               });
}

void Caller::end(const client::Outcome& outcome, Instant began, Instant& newest_success) {
  --under_way_;
  if (outcome.error.code == Code::ok) {
    newest_success = std::max(newest_success, began);
  } else if (std::exchange(last_error_, outcome.error.text) != outcome.error.text) {
    world_.narrate(host_, "fails: " + last_error_);
  }
}

RemoteCaller::RemoteCaller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings)
    : RemoteCaller(world, fabric, ledger, std::move(settings),
                   world.add_host("c" + std::to_string(world.hosts() + 1))) {}

RemoteCaller::RemoteCaller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings, HostId host)
    : Caller(world, ledger, host),
      fabric_(fabric),
      process_(world.start(host, 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(host)),
      client_(loop_, network_, std::move(settings), random_.fork()),
      proposer_(loop_, client_, random_.fork()) {}

RemoteCaller::~RemoteCaller() {
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

void RemoteCaller::send_write(Duration timeout, std::optional<Duration> answer_limit) {
  auto [command, done] = prepare(ledger_.add_write(), answer_limit);
  proposer_.write(std::move(command), loop_.now() + timeout, std::move(done));
}

void RemoteCaller::send_read(Duration timeout) {
  client_.query("", net::Consistency::linearizable, loop_.now() + timeout, prepare_read());
}

}  // namespace zraft::sim
