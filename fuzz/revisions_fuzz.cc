// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the messages about revisions and leases. All four decoders get the same bytes. Two stores also get them as a
// command and as a query, and must return the same valid answers. A snapshot must restore an equal store. This runs for
// stores with indexes and with counted revisions, at versions 10 and 11, with a quota that is nearly used up. A further
// store has authentication turned on.
#include "fuzz/fuzzer.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/revisions.h"
#include "zraft/kv/store.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/node/large_state.h"

namespace zraft::fuzz {
namespace {

// An operation has 10 bytes on the wire, and more than ten times as many in memory.
constexpr std::size_t memory_per_message_byte = 96;

template <class Value>
void expect_one_form(BytesView input, Result<Value> (*decode)(BytesView)) {
  const auto value = expect_one_encoding(
      input, decode, [](const Value& one) { return kv::encode(one); },
      memory_besides + memory_per_message_byte * input.size());
  if (value) CHECK(decode(input) == value, "the same bytes are the same value");
}

void feed(machines::MemoryKv& store, std::uint16_t version, std::uint64_t index, BytesView command) {
  static_cast<void>(store.large_state()->is_long_command(command));
  const ClusterTime time{Duration::seconds(static_cast<std::int64_t>(index * index)).ns};
  const node::Applied applied = store.apply({.index = {index}, .time = time, .data = command});
  for (const auto& [key, event] : applied.changes) {
    CHECK(kv::decode_event(event).has_value(), "the store's events are of the language");
  }
  if (!kv::is_revision_command(command)) return;
  const auto outcome = kv::decode_revision_outcome(applied.result);
  CHECK(outcome.has_value(), "the store's outcomes are of the language");
  const auto* refusal = std::get_if<kv::Refusal>(&*outcome);
  CHECK(refusal == nullptr || applied.changes.empty(), "a refused command has changed nothing");
  const bool is_understood = refusal == nullptr || refusal->why != kv::Refusal::Why::no_revisions;
  const bool is_early = store.version_needed(command) > version;
  CHECK(is_understood == (kv::decode_revision_command(command) && !is_early),
        "exactly the valid commands are understood");
}

// Gives the store a key with two versions, a deleted key, and a lease that owns a key.
void feed_history(machines::MemoryKv& store, std::uint16_t version) {
  feed(store, version, 1, kv::encode(kv::RevisionCommand(kv::GrantLease{.lease = 7, .seconds = 10})));
  feed(store, version, 2, kv::encode(kv::Command(kv::Put{"k", "v1"})));
  const kv::Operation put{kv::PutOperation{.key = "k", .value = "v2", .lease = 7}};
  feed(store, version, 3, kv::encode(kv::RevisionCommand(kv::Txn{.then = {put}})));
  feed(store, version, 4, kv::encode(kv::Command(kv::Put{"gone", "v"})));
  feed(store, version, 5, kv::encode(kv::Command(kv::Delete{"gone"})));
}

void expect_same_after_a_snapshot(machines::MemoryKv& store) {
  test::MemorySnapshotWriter writer;
  CHECK(store.snapshot().value()(writer).has_value(), "memory takes everything");
  test::MemorySnapshotReader reader(writer.files);
  machines::MemoryKv restored;
  const Result<> done = restored.restore(reader);
  CHECK(done.has_value(), done.error().text);
  CHECK(restored.state_digest() == store.state_digest(), "a snapshot makes the same store");
  test::MemorySnapshotWriter again;
  CHECK(restored.snapshot().value()(again).has_value(), "memory takes everything");
  CHECK(again.files == writer.files, "the same store has the same snapshot");
}

void run_stores(BytesView input, machines::Revisions revisions, std::uint16_t version) {
  machines::MemoryKv store({}, revisions);
  machines::MemoryKv other({}, revisions);
  const bool is_of_etcd = version >= versions::v11;
  const kv::Configure wanted{.chosen_quota = is_of_etcd ? 400 : 800, .is_of_etcd = is_of_etcd};
  for (machines::MemoryKv* each : {&store, &other}) {
    each->begin_entry({.index = {1}, .time = {}, .version = version});
    feed_history(*each, version);
    feed(*each, version, 6, kv::encode(kv::RevisionCommand(wanted)));
    // The result of admit() is ignored: even if an invalid command reaches the log, all members must treat it alike.
    static_cast<void>(each->admit(input));
    feed(*each, version, 7, input);
    feed(*each, version, 8, input);
  }
  CHECK(store.state_digest() == other.state_digest(), "the same commands make the same store");
  expect_same_after_a_snapshot(store);
  static_cast<void>(store.large_state()->is_long_query(input));
  const auto queried = store.query(input);
  if (!queried) return expect_refusal(queried.error());
  CHECK(queried->result == other.query(input)->result, "the same stores give the same answer");
  if (!kv::is_revision_query(input)) return;
  if (node::FrozenQuery frozen = store.large_state()->freeze(input)) {
    CHECK(frozen()->result == queried->result, "a frozen store gives the same answer");
  }
  CHECK(kv::decode_revision_answer(queried->result).has_value(), "the store's answers are of the language");
}

// Alice may read and write only the key `j`, so nothing that she sends may change or reveal the key `k`.
void run_with_users(BytesView input) {
  machines::MemoryKv store({}, machines::Revisions::counted);
  store.begin_entry({.index = {1}, .time = {}, .version = versions::v10});
  feed_history(store, versions::v10);
  const Bytes secret = "a secret that no input guesses, \x8f\x31\xc7";
  const kv::Operation put{kv::PutOperation{.key = "k", .value = secret, .lease = 7}};
  std::uint64_t index = 5;
  const auto apply = [&](BytesView command) { return store.apply({.index = {++index}, .time = {}, .data = command}); };
  apply(kv::encode(kv::RevisionCommand(kv::Txn{.then = {put}})));
  for (const kv::ChangeAccounts& change : std::initializer_list<kv::ChangeAccounts>{
           {kv::AddUser{"root", secret}},
           {kv::GrantRole{"root", "root"}},
           {kv::AddUser{"alice", "h"}},
           {kv::AddRole{"app"}},
           {kv::GrantRole{"alice", "app"}},
           {kv::GrantPermission{"app", {kv::Permission::Type::read_write, {.key = "j"}}}},
           {kv::SetAuthentication{true}}}) {
    apply(kv::encode(kv::RevisionCommand(change)));
  }
  const Bytes sent = kv::signed_by({.kind = kv::Caller::Kind::user, .name = "alice"}, input);
  const node::Applied applied = apply(sent);
  for (const node::Change& change : applied.changes) CHECK(change.key == "j", "a user changes only her keys");
  const auto queried = store.query(sent);
  const bool is_told = applied.result.contains(secret) || (queried && queried->result.contains(secret));
  CHECK(!is_told || input.contains(secret), "a user reads only her keys");
  CHECK(store.large_state()->store()->usage().account_changes == 7, "only root changes the accounts");
  apply(kv::signed_by({.kind = kv::Caller::Kind::node}, input));
  expect_same_after_a_snapshot(store);
}

void run(BytesView input) {
  expect_one_form(input, kv::decode_revision_command);
  expect_one_form(input, kv::decode_revision_outcome);
  expect_one_form(input, kv::decode_revision_query);
  expect_one_form(input, kv::decode_revision_answer);
  CHECK(kv::decode_revision_command(input).has_value() == kv::decode_revision_command_without_values(input).has_value(),
        "the values do not decide whether a command is valid");
  CHECK(kv::is_revision_command(input) || !kv::decode_revision_command(input), "a command can be told from others");
  CHECK(kv::is_revision_query(input) || !kv::decode_revision_query(input), "a query can be told from others");
  run_stores(input, machines::Revisions::index, versions::v10);
  run_stores(input, machines::Revisions::index, versions::v11);
  run_stores(input, machines::Revisions::counted, versions::v10);
  run_stores(input, machines::Revisions::counted, versions::v11);
  run_with_users(input);
}

}  // namespace
}  // namespace zraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  zraft::fuzz::run(zraft::fuzz::view(data, size));
  return 0;
}
