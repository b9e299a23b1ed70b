// SPDX-License-Identifier: Apache-2.0
//
// Each function sends one command or query of kv/messages.h and decodes the answer.
#include "zraft/client/kv_client.h"

#include <utility>

#include "zraft/client/completion.h"

namespace zraft::client {
namespace {

// --- answers ---

Result<kv::Done> done_of(Result<Bytes> answer) {
  if (!answer) return fail(answer);
  auto outcome = kv::decode_outcome(*answer);
  if (!outcome) return std::unexpected(kv::not_a_store());
  if (auto* refused = std::get_if<kv::Refused>(&*outcome)) return std::unexpected(std::move(refused->error));
  if (const auto* done = std::get_if<kv::Done>(&*outcome)) return *done;
  return std::unexpected(kv::not_a_store());
}

template <class Wanted>
Result<Wanted> answer_of(const Result<Bytes>& answer) {
  if (!answer) return fail(answer);
  auto decoded = kv::decode_answer(*answer);
  auto* wanted = decoded ? std::get_if<Wanted>(&*decoded) : nullptr;
  if (wanted == nullptr) return std::unexpected(kv::not_a_store());
  return std::move(*wanted);
}

Result<std::optional<kv::Found>> found_of(const Result<Bytes>& answer) {
  if (!answer) return fail(answer);
  auto decoded = kv::decode_answer(*answer);
  if (!decoded) return std::unexpected(kv::not_a_store());
  if (std::holds_alternative<kv::Absent>(*decoded)) return std::nullopt;
  auto* found = std::get_if<kv::Found>(&*decoded);
  if (found == nullptr) return std::unexpected(kv::not_a_store());
  return std::move(*found);
}

template <class T>
std::future<Result<T>> begin_write(KvClient& client, const kv::Command& command, Duration timeout,
                                   Result<T> (*read)(Result<Bytes>)) {
  const auto ask = [&](Done done) {
    client.write(command, timeout, client.client().for_future(timeout, std::move(done)));
  };
  return future_of(ask, read);
}

// --- events ---

KeyEvent event_of(const node::Change& change) {
  KeyEvent event{.key = change.key, .value = {}, .error = {}};
  const auto decoded = kv::decode_event(change.event);
  if (!decoded) {
    event.what = KeyEvent::What::ended;
    event.error = kv::not_a_store();
  } else if (const auto* put = std::get_if<kv::PutEvent>(&*decoded)) {
    event.what = KeyEvent::What::put;
    event.value = put->value;
    event.version = put->version;
    event.owner = put->owner;
  } else {
    const auto& deleted = std::get<kv::DeletedEvent>(*decoded);
    event.what = KeyEvent::What::deleted;
    event.version = deleted.version;
    event.expired = deleted.expired;
  }
  return event;
}

WatchNumber watch_with(Client& client, const kv::Query& query, OnKeyEvent on_event) {
  return client.watch({.is_persistent = true, .query = kv::encode(query)}, KvClient::default_timeout,
                      on_event_of(std::move(on_event)));
}

}  // namespace

Result<Committed> committed_of(Result<Bytes> answer) {
  if (answer) {
    auto outcome = kv::decode_outcome(*answer);
    if (auto* conflict = outcome ? std::get_if<kv::Conflict>(&*outcome) : nullptr) {
      return Committed{.condition = conflict->condition, .actual = std::move(conflict->actual)};
    }
  }
  const Result<kv::Done> done = done_of(std::move(answer));
  if (!done) return fail(done);
  return Committed{.is_applied = true, .version = done->version, .actual = {}};
}

OnEvent on_event_of(OnKeyEvent on_event) {
  return [on_event = std::move(on_event)](const Event& event) mutable {
    if (event.what == Event::What::set) on_event({.key = {}, .value = {}, .error = {}});
    for (const node::Change& change : event.changes) on_event(event_of(change));
    if (event.is_last) on_event({.what = KeyEvent::What::ended, .key = {}, .value = {}, .error = event.error});
  };
}

Result<std::unique_ptr<KvClient>> KvClient::connect(Settings settings) {
  auto client = Client::connect(std::move(settings));
  if (!client) return fail(client);
  return std::unique_ptr<KvClient>(new KvClient(std::move(*client)));
}

// --- writes ---

void KvClient::write(const kv::Command& command, Duration timeout, Done done, std::stop_token stop) {
  if (is_store_) return client_->propose(kv::encode(command), timeout, std::move(done), std::move(stop));
  // Both requests share one deadline.
  client_->post([this, command = kv::encode(command), timeout, done = Completion(std::move(done)),
                 stop = std::move(stop)](AsyncClient&, node::Loop& loop) mutable {
    auto write_if_store = [this, &loop, deadline = deadline_of(loop, timeout), command = std::move(command),
                           done = std::move(done), stop](Outcome answer) mutable {
      if (answer.error.code == Code::ok && !kv::decode_answer(answer.data)) answer.error = kv::not_a_store();
      if (answer.error.code != Code::ok) return done({.error = std::move(answer.error), .data = {}});
      is_store_ = true;
      client_->propose(std::move(command), deadline - loop.now(), std::move(done), std::move(stop));
    };
    client_->query(kv::encode(kv::Query(kv::Get{})), {}, timeout, std::move(write_if_store), stop);
  });
}

std::future<Result<kv::Done>> KvClient::begin_put(Bytes key, Bytes value, Duration timeout) {
  return begin_write(*this, kv::Put{std::move(key), std::move(value)}, timeout, done_of);
}

std::future<Result<kv::Done>> KvClient::begin_remove(Bytes key, Duration timeout) {
  return begin_write(*this, kv::Delete{std::move(key)}, timeout, done_of);
}

std::future<Result<Committed>> KvClient::begin_commit(const kv::Transaction& transaction, Duration timeout) {
  return begin_write(*this, transaction, timeout, committed_of);
}

Result<kv::Done> KvClient::put(Bytes key, Bytes value, Duration timeout) {
  if (const Result<> good = client_->may_block(); !good) return fail(good);
  return begin_put(std::move(key), std::move(value), timeout).get();
}

Result<kv::Done> KvClient::remove(Bytes key, Duration timeout) {
  if (const Result<> good = client_->may_block(); !good) return fail(good);
  return begin_remove(std::move(key), timeout).get();
}

Result<Committed> KvClient::compare_and_put(Bytes key, std::optional<Bytes> expected, Bytes value, Duration timeout) {
  if (const Result<> good = client_->may_block(); !good) return fail(good);
  const kv::CompareAndPut command{std::move(key), std::move(expected), std::move(value)};
  return begin_write(*this, command, timeout, committed_of).get();
}

Result<Committed> KvClient::commit(const kv::Transaction& transaction, Duration timeout) {
  if (const Result<> good = client_->may_block(); !good) return fail(good);
  return begin_commit(transaction, timeout).get();
}

// --- reads ---

std::future<Result<std::optional<kv::Found>>> KvClient::begin_get(Bytes key, Duration timeout,
                                                                  net::ReadChoice choice) {
  const auto ask = [&](Done done) {
    client_->query(kv::encode(kv::Query(kv::Get{std::move(key)})), choice, timeout,
                   client_->for_future(timeout, std::move(done)));
  };
  return future_of(ask, found_of);
}

Result<std::optional<kv::Found>> KvClient::get(Bytes key, Duration timeout, net::ReadChoice choice) {
  if (const Result<> good = client_->may_block(); !good) return fail(good);
  return begin_get(std::move(key), timeout, choice).get();
}

Result<kv::Page> KvClient::scan(Bytes prefix, Bytes start_after, std::uint32_t limit, Duration timeout,
                                net::ReadChoice choice) {
  const kv::Query query = kv::Scan{std::move(prefix), std::move(start_after), limit};
  return answer_of<kv::Page>(client_->query(kv::encode(query), timeout, choice));
}

Result<std::uint64_t> KvClient::count(Bytes prefix, Duration timeout, net::ReadChoice choice) {
  const auto counted =
      answer_of<kv::Counted>(client_->query(kv::encode(kv::Query(kv::Count{std::move(prefix)})), timeout, choice));
  if (!counted) return fail(counted);
  return counted->count;
}

// --- watches ---

WatchNumber KvClient::watch(Bytes key, OnKeyEvent on_event) {
  return watch_with(*client_, kv::Get{std::move(key)}, std::move(on_event));
}

// Uses a count, which watches the same keys as a scan but has a shorter answer.
WatchNumber KvClient::watch_prefix(Bytes prefix, OnKeyEvent on_event) {
  return watch_with(*client_, kv::Count{std::move(prefix)}, std::move(on_event));
}

}  // namespace zraft::client
