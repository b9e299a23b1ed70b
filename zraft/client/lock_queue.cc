// SPDX-License-Identifier: Apache-2.0
//
// See lock_queue.h.
#include "zraft/client/lock_queue.h"

#include <algorithm>
#include <cstdio>
#include <tuple>
#include <utility>


namespace zraft::client {
namespace {

// Long, because the session expires earlier if the write is not possible.
constexpr Duration write_timeout = Duration::seconds(24 * 3600);
constexpr std::uint32_t candidates_page_bytes = 1U << 20;

}  // namespace

Bytes Candidates::key_of(const std::string& name, node::SessionId session) {
  char text[17];
  std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(session.value));
  return name + "/" + text;
}

// The program examples/lock of commit ef23f4b, which is a released version (docs/versions.md), has these candidates.
bool Candidates::is_of_first_release(const std::string& name, const kv::KeyValue& item) {
  return item.key == name + "/" + std::to_string(item.owner) && item.value == "waits";
}

bool Candidates::is_candidate(const kv::KeyValue& item) const {
  if (!kv::is_lease(item.owner)) {
    return item.owner != 0 && (item.key == key_of(name_, {item.owner}) || is_of_first_release(name_, item));
  }
  const BytesView lease = BytesView(item.key).substr(std::min(name_.size() + 1, item.key.size()));
  return !lease.empty() && lease.find_first_not_of("-0123456789abcdef") == BytesView::npos;
}

Bytes Candidates::next() const {
  if (!reads_creations_) return kv::encode(kv::Query(kv::Scan{name_ + "/", last_read_, 0}));
  kv::Txn reading;
  auto& range = reading.then.emplace_back().what.emplace<kv::RangeOperation>();
  range.keys = keys_of_candidates(name_);
  if (!last_read_.empty()) range.keys.key = last_read_ + '\0';
  range.without_count = true;
  range.page_bytes = candidates_page_bytes;
  return kv::encode(kv::RevisionQuery(std::move(reading)));
}

Result<bool> Candidates::add(BytesView answer) {
  const Result<bool> has_more = reads_creations_ ? add_with_creations(answer) : add_scanned(answer);
  // Also by key, because clang cannot compile stable_sort of this standard library.
  const auto place_of = [](const Candidate& one) { return std::tie(one.token, one.item.key); };
  if (has_more && !*has_more) std::ranges::sort(candidates_, {}, place_of);
  return has_more;
}

Result<bool> Candidates::add_scanned(BytesView answer) {
  auto decoded = kv::decode_answer(answer);
  auto* page = decoded ? std::get_if<kv::Page>(&*decoded) : nullptr;
  if (page == nullptr) return std::unexpected(kv::not_a_store());
  if (page->items.empty()) return false;
  last_read_ = page->items.back().key;
  for (kv::KeyValue& item : page->items) {
    if (!is_candidate(item)) continue;
    if (kv::is_lease(item.owner)) {
      *this = Candidates(name_);
      return reads_creations_ = true;
    }
    const std::uint64_t token = item.version;
    candidates_.push_back({std::move(item), token});
  }
  return page->more;
}

Result<bool> Candidates::add_with_creations(BytesView answer) {
  auto decoded = kv::decode_revision_answer(answer);
  if (const auto* denied = decoded ? std::get_if<kv::Denied>(&*decoded) : nullptr) {
    return std::unexpected(kv::error_of(denied->why));
  }
  auto* result = decoded ? std::get_if<kv::TxnResult>(&*decoded) : nullptr;
  const bool has_one = result != nullptr && result->results.size() == 1;
  auto* page = has_one ? std::get_if<kv::RangeResult>(&result->results.front().what) : nullptr;
  if (page == nullptr) return std::unexpected(kv::not_a_store());
  for (kv::MvccKeyValue& stored : page->items) {
    last_read_ = stored.key;
    kv::KeyValue item{kv::number_of(stored.mod_revision), stored.key, std::move(stored.value), stored.owner};
    if (is_candidate(item)) candidates_.push_back({std::move(item), kv::number_of(stored.create_revision)});
  }
  return page->is_cut;
}

void Candidates::read(Candidates queue, Ask ask, MoveOnlyFunction<void(Result<Candidates>)> then) {
  Bytes query = queue.next();
  ask(std::move(query), [queue = std::move(queue), ask, then = std::move(then)](Outcome page) mutable {
    const Result<bool> has_more = page.error.code == Code::ok ? queue.add(page.data) : std::unexpected(page.error);
    if (!has_more) return then(fail(has_more));
    *has_more ? read(std::move(queue), std::move(ask), std::move(then)) : then(std::move(queue));
  });
}

std::vector<Candidate>::const_iterator Candidates::find(const Bytes& key) const {
  return std::ranges::find_if(candidates_, [&key](const Candidate& one) { return one.item.key == key; });
}

LockQueue::LockQueue(node::Loop& loop, Session& session, std::string name, Bytes value, Duration timeout,
                     Callbacks callbacks)
    : loop_(loop),
      session_(session),
      name_(std::move(name)),
      value_(std::move(value)),
      timeout_(timeout),
      callbacks_(std::move(callbacks)) {}

// Reads first, because another state machine than a key-value store could misinterpret the write. Like all reads, this
// one is repeated until the session ends.
void LockQueue::enter() {
  const Bytes query = Candidates(name_).next();
  session_.query(query, {}, deadline(), [this, life = lifetime_.watch()](const Outcome& outcome) {
    if (life.is_over()) return;
    if (may_pass(outcome.error)) return enter();
    if (outcome.error.code != Code::ok) return callbacks_.on_failed(outcome.error);
    if (!kv::decode_answer(outcome.data)) return callbacks_.on_failed(kv::not_a_store());
    write_key();
  });
}

// The version of the written key is the place in the queue. Retries do not change it, because the write is applied
// once.
void LockQueue::write_key() {
  key_ = Candidates::key_of(name_, session_.id());
  session_.write(kv::encode(kv::Command(kv::Put{key_, value_})), true, loop_.now() + write_timeout,
                 [this, life = lifetime_.watch()](const Outcome& outcome) {
                   if (life.is_over()) return;
                   if (outcome.error.code != Code::ok) return callbacks_.on_failed(outcome.error);
                   const auto answer = kv::decode_outcome(outcome.data);
                   const auto* refused = answer ? std::get_if<kv::Refused>(&*answer) : nullptr;
                   if (refused != nullptr) return callbacks_.on_failed(refused->error);
                   const auto* done = answer ? std::get_if<kv::Done>(&*answer) : nullptr;
                   if (done == nullptr) return callbacks_.on_failed(kv::not_a_store());
                   token_ = done->version;
                   look();
                 });
}

void LockQueue::look() {
  const auto ask = [this](Bytes query, Done done) {
    session_.query(std::move(query), {}, deadline(),
                   [life = lifetime_.watch(), done = std::move(done)](Outcome page) mutable {
                     if (!life.is_over()) done(std::move(page));
                   });
  };
  Candidates::read(Candidates(name_), ask, [this](const Result<Candidates>& queue) {
    if (queue) return decide(*queue);
    may_pass(queue.error()) ? look() : callbacks_.on_failed(queue.error());
  });
}

void LockQueue::decide(const Candidates& queue) {
  const auto own = queue.find(key_);
  if (own == queue.all().end() || own->token != token_) {
    return callbacks_.on_failed({Code::session_expired, "the key of this candidate in the queue was deleted"});
  }
  if (own == queue.all().begin()) return callbacks_.on_held(token_);
  if (callbacks_.on_waiting) callbacks_.on_waiting(own[-1]);
  wait_for(own[-1].item);
}

// The watch reads the key first, so it detects a deletion between the last read of the queue and now.
void LockQueue::wait_for(const kv::KeyValue& ahead) {
  WatchOptions options{.is_persistent = false, .query = kv::encode(kv::Query(kv::Get{ahead.key}))};
  watch_ = session_.watch(std::move(options), deadline(), [this, version = ahead.version](Event event) {
    if (event.what == Event::What::set) {
      const auto answer = kv::decode_answer(event.data);
      const auto* found = answer ? std::get_if<kv::Found>(&*answer) : nullptr;
      if (found != nullptr && found->version == version) return;
      session_.cancel(watch_);
    }
    const bool is_over = session_.state() == SessionState::expired || session_.state() == SessionState::closed;
    if (!is_over) look();  // reads the queue again, whatever the event was
  });
}

}  // namespace zraft::client
