// SPDX-License-Identifier: Apache-2.0
//
// See caller.h.
#include "sim/caller.h"

#include <utility>

#include "sim/distributions.h"

namespace zraft::sim {

Caller::Caller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings, Place place)
    : world_(world),
      fabric_(fabric),
      ledger_(ledger),
      random_(world.fork()),
      process_(world.start(world.add_host("c" + std::to_string(world.hosts() + 1)), 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(process_.host)),
      client_(loop_, network_, std::move(settings), random_.fork(), place),
      session_(loop_, client_, random_.fork(), /*keeps_order=*/place != Place::outside) {
  if (place != Place::outside) fabric_.put_inside(process_.host);
}

Caller::~Caller() {
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

void Caller::write(std::uint64_t count, Duration timeout, std::optional<Duration> answer_limit) {
  writes_ += count;
  under_way_ += count;
  for (; count > 0; --count) {
    const std::uint64_t write = ledger_.add_write();
    Bytes command = std::to_string(write);
    command.resize(std::max(command.size(), command_bytes_), ' ');
    session_.write(std::move(command), loop_.now() + timeout,
                   [this, write, answer_limit, began = world_.now()](const client::Outcome& outcome) {
                     ledger_.on_outcome(write, outcome, answer_limit);
                     end(outcome, began, written_);
                   });
  }
}

void Caller::read(Duration timeout) {
  ++under_way_;
  client_.query("", net::Consistency::linearizable, loop_.now() + timeout,
                [this, began = world_.now()](const client::Outcome& outcome) { end(outcome, began, read_); });
}

void Caller::keep_writing(Duration every, Duration timeout) {
  loop_.wake_at(loop_.now() + draw_exponential(random_, every), [this, every, timeout] {
    write(1, timeout);
    keep_writing(every, timeout);
  });
}

void Caller::end(const client::Outcome& outcome, Instant began, Instant& newest_success) {
  --under_way_;
  if (outcome.error.code == Code::ok) {
    newest_success = std::max(newest_success, began);
  } else if (std::exchange(last_error_, outcome.error.text) != outcome.error.text) {
    world_.narrate(process_.host, "fails: " + last_error_);
  }
}

}  // namespace zraft::sim
