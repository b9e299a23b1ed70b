// SPDX-License-Identifier: Apache-2.0
//
// See locker.h. The checker knows every entry that any member has applied, so no answer is newer than its model.
#include "sim/locker.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/group/operations.h"

namespace zraft::sim {
namespace {

constexpr const char* lock_name = "lock";
constexpr std::size_t lock_calls_max = 2;
constexpr Duration lock_session_time = Duration::seconds(2);

}  // namespace

Lockers::Lockers(const RevisionChecker& checker, etcd::GroupClient& group, etcd::WatchHub& hub,
                 const LeaseHolder* holder, Findings findings, Random random)
    : checker_(checker), group_(group), hub_(hub), holder_(holder), findings_(findings), random_(random) {}

void Lockers::act() { holder_ != nullptr&& random_.chance(700'000) ? act_with_lease() : act_with_session(); }

std::vector<kv::MvccKeyValue> Lockers::candidates() const {
  return checker_.keys_at(etcd::keys_of_candidates(lock_name), checker_.revision());
}

void Lockers::on_held(const Bytes& key, kv::Revision create_revision) {
  for (const kv::MvccKeyValue& other : candidates()) {
    if (other.create_revision >= create_revision) continue;
    findings_.broken.push_back("I61: " + key + " gets the lock, but " + other.key + " came earlier");
  }
}

// --- a client of etcd ---

void Lockers::act_with_lease() {
  if (is_unlocking_) return;
  if (held_ && checker_.leases().contains(held_->lease)) {
    const auto is_held = [this](const kv::MvccKeyValue& one) { return one.create_revision == held_->create_revision; };
    if (std::ranges::none_of(candidates(), is_held)) {
      findings_.broken.push_back("I62: the key " + held_->key + " was deleted while it held the lock");
    }
  }
  if (held_ && random_.chance(300'000)) return unlock();
  if (calls_.size() < lock_calls_max && random_.chance(600'000)) return call();
  if (calls_.empty()) return;
  ++findings_.counts["locks: calls ended by their caller"];
  random_.chance(500'000) ? calls_.pop_front() : calls_.pop_back();
}

void Lockers::call() {
  if (holder_->lease() == 0) return;
  calls_.push_back(std::make_unique<etcd::Candidate>(
      group_, hub_, std::make_shared<SilentCaller>(),
      etcd::Candidate::Campaign{.name = lock_name, .lease = holder_->lease()},
      [this, lease = holder_->lease()](const auto& won) {
        if (!won && won.error().text.ends_with("session is expired") && checker_.leases().contains(lease)) {
          findings_.broken.push_back("I62: a call has lost its place, although its lease lives");
        }
        if (!won) return;
        ++findings_.counts["locks: held with a lease"];
        on_held(won->place.key, won->place.create_revision);
        held_ = won->place;
      }));
}

void Lockers::unlock() {
  if (!held_) return;
  is_unlocking_ = true;
  calls_.clear();
  const kv::DeleteOperation deletion{.keys = {.key = held_->key}};
  group_.write_patiently(nullptr, etcd::if_created(held_->key, held_->create_revision, deletion),
                         [this](const auto& outcome) {
                           // After an error, the deletion may still take effect later. So leave `is_unlocking_` set,
                           // which keeps this client from ever locking again.
                           if (!outcome) return;
                           held_.reset();
                           is_unlocking_ = false;
                         });
}

// --- a client of zraft ---

void Lockers::act_with_session() {
  node::Loop& loop = group_.loop();
  if (is_closed_) {
    queue_.reset();
    session_.reset();
    is_closing_ = is_closed_ = false;
  }
  if (session_ == nullptr) {
    session_ = std::make_unique<client::Session>(loop, group_.client(),
                                                 client::SessionOptions{.timeout = lock_session_time}, random_.fork());
  } else if (queue_ == nullptr && !is_closing_ && session_->state() == client::SessionState::connected) {
    const auto held = [this](std::uint64_t token) {
      ++findings_.counts["locks: held with a session"];
      on_held(client::Candidates::key_of(lock_name, session_->id()), kv::revision_of_number(token));
    };
    queue_ = std::make_unique<client::LockQueue>(
        loop, *session_, lock_name, "", lock_session_time,
        client::LockQueue::Callbacks{.on_held = held, .on_waiting = nullptr, .on_failed = [](const Error&) {}});
    queue_->enter();
  } else if (!is_closing_ && random_.chance(400'000)) {
    is_closing_ = true;
    session_->close(loop.now() + lock_session_time, [this](const Result<>&) { is_closed_ = true; });
  }
}

}  // namespace zraft::sim
