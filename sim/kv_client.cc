// SPDX-License-Identifier: Apache-2.0
//
// See kv_client.h. `done` and `conflict` come from the store, `unknown` from the session. Every other error guarantees
// that the operation never takes effect, and is recorded as `failed`.
#include "sim/kv_client.h"

#include <algorithm>
#include <utility>

#include "sim/distributions.h"
#include "sim/revision_messages.h"
#include "zraft/base/check.h"
#include "zraft/base/move_only_function.h"

namespace zraft::sim {

namespace {

using Kind = Operation::Kind;
using Outcome = Operation::Outcome;

constexpr std::uint64_t look_ppm = 50'000;  // share of the writes that are looked for at any member

client::Settings settings_of(const KvClientOptions& options) {
  client::Settings settings{.hosts = options.hosts, .group = options.group, .name = "simulated client"};
  settings.attempt_timeout = options.attempt_timeout.ns == 0 ? options.timeout / 3 : options.attempt_timeout;
  return settings;
}

}  // namespace

Bytes encoded(const Operation& op) {
  switch (op.kind) {
    case Kind::get: return kv::encode(kv::Query{kv::Get{op.key}});
    case Kind::put: return kv::encode(kv::Command{kv::Put{op.key, op.value}});
    case Kind::remove: return kv::encode(kv::Command{kv::Delete{op.key}});
    case Kind::compare_and_put: return kv::encode(kv::Command{kv::CompareAndPut{op.key, op.expected, op.value}});
    case Kind::compare_and_remove: return kv::encode(kv::Command{kv::CompareAndDelete{op.key, op.expected_version}});
  }
  UNREACHABLE("an operation without a kind");
}

KvClient::KvClient(World& world, Fabric& fabric, History& history, HostId id, KvClientOptions options,
                   Acknowledged told)
    : world_(world),
      fabric_(fabric),
      history_(history),
      options_(std::move(options)),
      told_(std::move(told)),
      random_(world.fork()),
      process_(world.start(id, 0)),
      loop_(world, process_),
      network_(fabric, process_, world.name_of(id)),
      session_(loop_, network_, settings_of(options_), random_.fork()) {
  if (options_.uses_revisions) writes_.emplace(loop_, session_, random_.fork());
}

KvClient::~KvClient() { leave(); }

void KvClient::leave() {
  if (!world_.is_alive(process_)) return;
  world_.kill(process_);
  fabric_.on_end(process_, Ending::killed);
}

void KvClient::start() {
  const Duration pause = draw_exponential(random_, think_mean());
  loop_.wake_at(loop_.now() + pause, [this] { begin(); });
}

Operation KvClient::draw_operation() {
  Operation op;
  op.client = process_.host;
  op.key = options_.keys[draw_index(random_, options_.keys.size())];
  const std::uint64_t share = random_.below(1'000'000);
  if (share < options_.put_ppm) {
    op.kind = Kind::put;
  } else if (share < options_.put_ppm + options_.remove_ppm) {
    op.kind = Kind::remove;
  } else if (share < options_.put_ppm + options_.remove_ppm + options_.compare_ppm) {
    op.kind = Kind::compare_and_put;
    op.expected = known_[op.key];
  }
  op.value = std::to_string(process_.host.value) + "." + std::to_string(++last_value_);
  const std::size_t size = draw_index(random_, options_.value_bytes_max + 1);
  if (op.value.size() < size) op.value.resize(size, '.');
  if (options_.uses_revisions) draw_expected_version(op);
  return op;
}

// Only these clients can compare versions in all their operations.
void KvClient::draw_expected_version(Operation& op) {
  const std::uint64_t version = versions_[op.key];
  if (version == 0 || random_.chance(500'000)) return;
  if (op.kind == Kind::remove) {
    op.kind = Kind::compare_and_remove;
    op.expected = known_[op.key];
  }
  if (op.kind != Kind::get && op.expected) op.expected_version = version;
}

Duration KvClient::think_mean() const {
  return is_calm_ ? std::max(options_.think_mean, calm_think) : options_.think_mean;
}

void KvClient::begin() {
  if (is_stopping_) return;
  const Operation op = draw_operation();
  current_ = Current{.id = history_.call(op, world_.now()), .is_read = op.kind == Kind::get};
  current_->data = options_.uses_revisions ? encoded_with_revisions(op) : encoded(op);
  send(op, loop_.now() + options_.timeout);
  if (random_.chance(options_.abandon_ppm)) end({});
}

void KvClient::send(const Operation& op, Instant deadline) {
  auto done = [this, id = current_->id](const client::Outcome& outcome) { on_outcome(id, outcome); };
  MoveOnlyFunction<void()> cancel;
  if (op.kind == Kind::get) {
    const net::Consistency consistency = options_.reads[draw_index(random_, options_.reads.size())];
    const auto request = session_.query(current_->data, consistency, deadline, std::move(done));
    cancel = [this, request] { session_.cancel(request); };
  } else if (writes_) {
    const std::uint64_t write = writes_->write(Bytes(current_->data), deadline, std::move(done));
    cancel = [this, write] { writes_->cancel(write); };
  } else {
    const auto request = session_.propose(current_->data, deadline, std::move(done));
    cancel = [this, request] { session_.cancel(request); };
  }
  if (options_.cancel_ppm == 0 || !random_.chance(options_.cancel_ppm)) return;
  loop_.wake_at(loop_.now() + draw_exponential(random_, options_.timeout / 8), std::move(cancel));
}

void KvClient::on_outcome(std::uint64_t id, const client::Outcome& outcome) {
  if (!current_ || current_->id != id) return;  // it was abandoned
  if (world_.is_narrated() && outcome.error.code != Code::ok) {
    world_.narrate(process_.host, "#" + std::to_string(id) + " fails: " + outcome.error.text);
  }
  switch (outcome.error.code) {
    case Code::ok: return take_answer(outcome);
    case Code::timeout_unknown_outcome:
      CHECK(!current_->is_read, "the outcome of a read cannot be unknown");
      return end({});
    case Code::timeout:
    case Code::all_failed:
    case Code::busy:
    case Code::loading:
    case Code::stopped:
    case Code::cancelled:
    case Code::not_found:
    case Code::no_space:
    case Code::not_leader: return end({.outcome = Outcome::failed});
    default:
      CHECK(false, "unexpected answer: " + std::string(name_of(outcome.error.code)) + ": " + outcome.error.text);
  }
}

Told told_of(const kv::Done& done, bool is_counted_deletion) {
  if (is_counted_deletion && !done.existed) return {.outcome = Outcome::done, .existed = false};
  return {.outcome = Outcome::done, .existed = done.existed, .version = done.version};
}

std::optional<Told> KvClient::understand(const Bytes& data) const {
  if (options_.uses_revisions) return told_with_revisions(history_.at(current_->id), data);
  if (current_->is_read) {
    const auto answer = kv::decode_answer(data);
    if (!answer) return std::nullopt;
    if (std::holds_alternative<kv::Absent>(*answer)) return Told{.outcome = Outcome::done};
    const auto* found = std::get_if<kv::Found>(&*answer);
    if (found == nullptr) return std::nullopt;
    return Told{.outcome = Outcome::done, .found = found->value, .version = found->version};
  }
  const auto outcome = kv::decode_outcome(data);
  if (!outcome) return std::nullopt;
  if (const auto* done = std::get_if<kv::Done>(&*outcome)) {
    return told_of(*done, options_.is_counted && history_.at(current_->id).removes());
  }
  const auto* refused = std::get_if<kv::Refused>(&*outcome);
  if (refused != nullptr && refused->error.code == Code::no_space) return Told{.outcome = Outcome::failed};
  const auto* conflict = std::get_if<kv::Conflict>(&*outcome);
  if (conflict == nullptr) return std::nullopt;
  return Told{.outcome = Outcome::conflict, .found = conflict->actual};
}

void KvClient::take_answer(const client::Outcome& outcome) {
  const std::optional<Told> told = understand(outcome.data);
  CHECK(told.has_value(), "a host sent an invalid answer");
  if (told->outcome == Outcome::failed) return end(*told);
  const Operation& op = history_.at(current_->id);
  if (op.kind == Kind::get || told->outcome == Outcome::conflict) {
    known_[op.key] = told->found;
  } else {
    known_[op.key] = op.removes() ? std::nullopt : std::optional(op.value);
  }
  versions_[op.key] = known_[op.key] ? told->version.value_or(0) : 0;
  const bool may_look = !current_->is_read && !options_.uses_revisions && told->version.has_value();
  const std::uint64_t index = options_.is_counted ? outcome.index : told->version.value_or(0);
  if (may_look && random_.chance(look_ppm)) look_for_own(op.key, *told->version, index);
  // The entry of a write in a session contains more than the command.
  if (!current_->is_read && !writes_ && told->version) told_(index, current_->data);
  end(*told);
}

// Any member must show this write, or a later one to the same key.
void KvClient::look_for_own(const Bytes& key, std::uint64_t version, std::uint64_t index) {
  const net::ReadChoice choice = net::ReadChoice::after(index % 2 == 0 ? version : index);
  session_.query(kv::encode(kv::Query(kv::Get{key})), choice, loop_.now() + options_.timeout,
                 [this, version, index](const client::Outcome& outcome) {
                   if (outcome.error.code != Code::ok) return;
                   const auto answer = kv::decode_answer(outcome.data);
                   const auto* found = answer ? std::get_if<kv::Found>(&*answer) : nullptr;
                   const bool has_seen = outcome.index >= index || outcome.index == 0;  // version 4 tells no index
                   if (has_seen && (found == nullptr || found->version >= version)) return;
                   broken_.push_back("I58: a read after index " + std::to_string(index) + " does not see it");
                 });
}

void KvClient::end(const Told& told) {
  if (told.outcome == Outcome::unknown) ++counts_.unknown;
  if (told.outcome == Outcome::failed) ++counts_.failed;
  if (told.outcome == Outcome::done || told.outcome == Outcome::conflict) ++counts_.done;
  history_.end(current_->id, told, world_.now());
  if (world_.is_narrated()) world_.narrate(process_.host, describe(history_.at(current_->id)));
  world_.trace((current_->id << 8) | static_cast<std::uint64_t>(told.outcome));
  world_.trace(told.version.value_or(0));
  current_.reset();
  const Duration pause = draw_exponential(random_, think_mean());
  loop_.wake_at(loop_.now() + pause, [this] { begin(); });
}

}  // namespace zraft::sim
