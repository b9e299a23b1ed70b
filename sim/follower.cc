// SPDX-License-Identifier: Apache-2.0
//
// See follower.h.
#include "sim/follower.h"

#include <algorithm>

#include "sim/distributions.h"

namespace zraft::sim {

namespace {

constexpr std::uint64_t slow_ppm = 100'000;  // the chance, in parts per million, that the watcher stalls at an event
constexpr Duration slow_mean = Duration::milliseconds(100);

std::string shown(const kv::ChangeOfKey& change) {
  return change.now.key + (change.is_deletion ? " deleted" : " written") + " at " +
         std::to_string(change.now.mod_revision.value);
}

std::string shown(const kv::MvccKeyValue& stored) {
  return "created " + std::to_string(stored.create_revision.value) + ", changed " +
         std::to_string(stored.mod_revision.value) + ", writes " + std::to_string(stored.writes) + ", owner " +
         std::to_string(stored.owner) + ", value '" + stored.value.substr(0, 20) + "'";
}

}  // namespace

Follower::Follower(World& world, const RevisionChecker& checker, std::string name, kv::KeyRange keys)
    : world_(world), checker_(checker), name_(std::move(name)), keys_(std::move(keys)), random_(world.fork()) {}

void Follower::begin(node::Loop& loop, etcd::WatchHub& hub) {
  loop_ = &loop;
  hub_ = &hub;
  watch();
}

void Follower::end() {
  if (watch_ != 0) hub_->remove(std::exchange(watch_, 0));
  hub_ = nullptr;
}

void Follower::watch() {
  ++counts_["revisions: watches"];
  unfinished_.clear();
  wants_previous_ = random_.chance(500'000);
  watch_ = hub_->add({.keys = keys_, .next = next_, .wants_previous = wants_previous_}, *this);
}

void Follower::broken(const std::string& law) {
  broken_.push_back(law + " (" + name_ + " follows " + keys_.key + (keys_.end.empty() ? "" : " and more") +
                    ", next is revision " + std::to_string(next_.value) + ")");
}

bool Follower::on_changes(const etcd::WatchHub::Part& part) {
  for (const auto& run : part.runs) {
    for (std::size_t i = run.begin; i < run.end; ++i) unfinished_.push_back(part.page.changes[i]);
  }
  if (part.is_unfinished) {
    ++counts_["revisions: unfinished parts"];
    return true;
  }
  const std::vector<kv::ChangeOfKey> changes = std::exchange(unfinished_, {});
  const kv::Revision next = part.next;
  const std::vector<kv::ChangeOfKey> expected = checker_.changes(keys_, next_, next);
  for (std::size_t i = 0; i < changes.size() || i < expected.size(); ++i) {
    if (i == changes.size()) {
      broken("I34: the change is missing: " + shown(expected[i]));
      break;
    }
    if (i == expected.size()) {
      broken("I37: an unexpected change: " + shown(changes[i]));
      break;
    }
    compare(changes[i], expected[i]);
    if (!broken_.empty()) break;
  }
  counts_["revisions: changes reported"] += changes.size();
  world_.trace(kv::number_of(next));
  next_ = std::max(next_, next);
  if (!random_.chance(slow_ppm)) return true;
  const auto resume = [this, hub = hub_, watch = watch_] {
    if (hub_ == hub && watch_ == watch) hub->resume(watch);
  };
  loop_->wake_at(loop_->now() + draw_exponential(random_, slow_mean), resume);
  return false;
}

void Follower::compare(const kv::ChangeOfKey& told, const kv::ChangeOfKey& expected) {
  const bool is_it = told.now.key == expected.now.key && told.now.mod_revision == expected.now.mod_revision;
  if (!is_it) return broken("I33: the change is " + shown(told) + ", but should be " + shown(expected));
  if (told.is_deletion != expected.is_deletion || told.now != expected.now) {
    return broken("I40: " + shown(told) + " is " + shown(told.now) + ", but should be " + shown(expected.now));
  }
  if (!wants_previous_ || told.previous == expected.previous) return;
  // The previous value may be missing if it was compacted, as in etcd.
  if (!told.previous && told.now.mod_revision <= checker_.compacted()) return;
  broken("I40: the previous value of " + shown(told) + " is " + (told.previous ? shown(*told.previous) : "missing") +
         ", but should be " + (expected.previous ? shown(*expected.previous) : "missing"));
}

void Follower::on_compacted(kv::Revision compacted) {
  ++counts_["revisions: watches compacted"];
  watch_ = 0;
  if (compacted <= next_ || compacted > checker_.compacted()) {
    broken("I38: a watch ends, because revisions before " + std::to_string(compacted.value) + " are compacted");
  }
  next_ = std::max(next_, compacted);
  watch_again();
}

void Follower::watch_again() {
  const auto again = [this, hub = hub_] {
    if (hub_ == hub && watch_ == 0) watch();
  };
  loop_->wake_at(loop_->now(), again);
}

void Follower::on_failed(const etcd::Status& why) {
  watch_ = 0;
  if (why.code != etcd::Status::Code::unavailable) return broken("I38: a watch fails: " + why.text);
  ++counts_["revisions: watches without a member"];
  watch_again();
}

void Follower::check_progress() {
  const kv::Revision reached = hub_ == nullptr || watch_ == 0 ? 0 : hub_->reached(watch_);
  if (reached < next_) return;
  const auto skipped = checker_.changes(keys_, next_, reached + 1);
  if (!skipped.empty())
    broken("I39: it has reached " + std::to_string(reached.value) + " without " + shown(skipped.front()));
  next_ = reached + 1;
}

bool Follower::has_seen(kv::Revision revision) const { return !checker_.has_changes(keys_, next_, revision + 1); }

std::string Follower::state() const {
  return name_ + " has seen all changes before revision " + std::to_string(next_.value) + " of " +
         std::to_string(checker_.revision().value);
}

}  // namespace zraft::sim
