// SPDX-License-Identifier: Apache-2.0
//
// See front_end.h. The simulated process ends and restarts only in events of the world, never during a call of an
// object that the end of the process destroys.
#include "sim/front_end.h"

#include <algorithm>
#include <variant>

#include "sim/distributions.h"
#include "zraft/etcd/group/held_state.h"
#include "zraft/etcd/group/operations.h"

namespace zraft::sim {

namespace {

const kv::KeyRange all_keys{.key = Bytes(kv::no_end), .end = Bytes(kv::no_end)};
constexpr std::uint64_t ample_quota = std::uint64_t{1} << 40;
constexpr Duration unhealthy_max = Duration::seconds(3);
constexpr Duration give_up_mean = Duration::milliseconds(50);
// Half of the time in which a write must end after its caller has left. The whole time must exceed the longest time
// that a write can wait for the group's local member.
constexpr Duration time_to_end_write = Duration::milliseconds(1'100);

}  // namespace

FrontEnd::Life::Life(World& world, Fabric& fabric, HostId host, const FrontEndOptions& options, std::size_t node,
                     Random random)
    : process(world.start(host, random.between(-options.drift_ppm_max, options.drift_ppm_max))),
      loop(world, process),
      network(fabric, process, world.name_of(host)),
      group(loop, network, {.own_address = options.addresses[node], .name = options.group}, random.fork()),
      hub(group),
      renewals(group, [] { return etcd::Sender::this_node().user; }),
      healthy(world.now()) {}

FrontEnd::FrontEnd(World& world, Fabric& fabric, const RevisionChecker& checker, HostId id, FrontEndOptions options)
    : world_(world),
      fabric_(fabric),
      checker_(checker),
      host_(id),
      options_(std::move(options)),
      random_(world.fork()) {
  fabric_.put_inside(host_);
  for (std::size_t i = 0; i < options_.followers; ++i) {
    const kv::KeyRange keys =
        i == 0 ? all_keys : kv::KeyRange{.key = options_.keys[draw_index(random_, options_.keys.size())]};
    followers_.push_back(std::make_unique<Follower>(world_, checker_, world_.name_of(host_), keys));
  }
}

FrontEnd::~FrontEnd() { leave(); }

void FrontEnd::leave() {
  if (life_ == nullptr) return;
  for (const auto& follower : followers_) follower->end();
  for (const auto& holder : life_->holders) gather(*holder);
  life_->lockers.reset();
  world_.kill(life_->process);
  fabric_.on_end(life_->process, Ending::killed);
  life_.reset();
}

void FrontEnd::expect_fault_until(Instant end) {
  if (life_ == nullptr) return;
  for (const auto& holder : life_->holders) holder->expect_fault_until(end);
}

void FrontEnd::calm() {
  is_calm_ = true;
  world_.resume(host_);
  if (life_ == nullptr) return;
  for (const auto& holder : life_->holders) holder->calm();
}

// --- processes ---

void FrontEnd::come_up() {
  life_ = std::make_unique<Life>(world_, fabric_, host_, options_, node_, random_.fork());
  begin_following();
  for (std::size_t i = 0; i < options_.holders; ++i) {
    const std::string name = world_.name_of(host_) + "." + std::to_string(i + 1);
    life_->holders.push_back(
        std::make_unique<LeaseHolder>(world_, host_, name, options_.lease, life_->group, life_->renewals, checker_));
    if (is_calm_) life_->holders.back()->calm();
    life_->holders.back()->start();
  }
  life_->lockers = std::make_unique<Lockers>(checker_, life_->group, life_->hub,
                                             life_->holders.empty() ? nullptr : life_->holders.front().get(),
                                             Lockers::Findings{.counts = counts_, .broken = broken_}, random_.fork());
  think();
}

// Reads the group's revision before the followers start, as a client's watch does. That read makes the store begin to
// keep a history of revisions.
void FrontEnd::begin_following() {
  life_->group.read(nullptr, kv::ReadOverview{}, [this](const auto& answer) {
    if (!answer) return begin_following();
    life_->has_begun = true;
    for (const auto& follower : followers_) follower->begin(life_->loop, life_->hub);
  });
}

void FrontEnd::crash() {
  if (life_ == nullptr || is_calm_) return;
  world_.narrate(host_, "is killed");
  ++counts_["front ends killed"];
  leave();
  const Duration away = std::min(draw_exponential(random_, options_.pause_mean), Duration::seconds(2));
  world_.after(away, the_world, EventKind::world, host_.value, [this] { come_up(); });
}

void FrontEnd::check_health() {
  if (life_->group.status().problem().empty()) life_->healthy = world_.now();
  if (world_.now() - life_->healthy <= unhealthy_max) return;
  life_->healthy = world_.now();
  world_.after({}, the_world, EventKind::world, host_.value, [this] { go_to_next_node(); });
}

void FrontEnd::go_to_next_node() {
  if (life_ == nullptr) return;
  ++counts_["front ends left by their users"];
  leave();
  node_ = (node_ + 1) % options_.addresses.size();
  world_.narrate(host_, "goes to " + options_.addresses[node_]);
  come_up();
}

// --- workload ---

void FrontEnd::think() {
  const Duration mean = is_calm_ ? std::max(options_.think_mean, calm_think) : options_.think_mean;
  life_->loop.wake_at(life_->loop.now() + draw_exponential(random_, mean), [this] { act(); });
}

void FrontEnd::act() {
  think();
  for (const auto& follower : followers_) follower->check_progress();
  check_health();
  if (!checker_.has_history()) return;
  std::uint64_t share = random_.below(1'000'000);
  const auto is_in = [&share](std::uint64_t ppm) {
    const bool is_here = share < ppm;
    share -= is_here ? 0 : ppm;
    return is_here;
  };
  if (is_in(options_.compact_ppm)) return compact();
  const bool has_quota = checker_.settings().quota() % ample_quota != 0 || checker_.memory_quota() % ample_quota != 0;
  if (lifts_quota_ ? has_quota : is_in(options_.configure_ppm)) return configure();
  if (is_in(options_.crash_ppm)) {
    if (!is_calm_) world_.after({}, the_world, EventKind::world, host_.value, [this] { crash(); });
  } else if (is_in(options_.pause_ppm)) {
    if (!is_calm_) world_.pause(host_, draw_exponential(random_, options_.pause_mean));
  } else if (is_in(options_.lock_ppm)) {
    life_->lockers->act();
  } else if (is_in(options_.give_up_ppm)) {
    write_and_give_up();
  } else if (is_in(options_.read_here_ppm)) {
    read_here();
  } else {
    read();
  }
}

void FrontEnd::write_and_give_up() {
  const kv::KeyRange keys{.key = "given up/" + world_.name_of(host_)};
  for (const kv::MvccKeyValue& item : checker_.keys_at(keys, checker_.revision())) {
    if (never_sent_.contains(item.value)) broken_.push_back("I63: the write " + item.value + " was said to be unsent");
  }
  // Skip this test until the store has begun to keep a history of revisions. Before that, a write first waits for the
  // history to begin, and so may end too late for the time limit below.
  if (!life_->has_begun) return;
  const auto caller = std::make_shared<SilentCaller>();
  const auto has_ended = std::make_shared<bool>(false);
  const Bytes value = std::to_string(++last_value_);
  life_->group.write(caller.get(), etcd::only(kv::PutOperation{.key = keys.key, .value = value}),
                     [this, value, has_ended](const auto& outcome) {
                       *has_ended = true;
                       const auto* done = outcome ? std::get_if<kv::TxnResult>(&*outcome) : nullptr;
                       if (done != nullptr) life_->shown = std::max(life_->shown, done->revision);
                       if (!outcome && outcome.error().code == etcd::Status::Code::cancelled) never_sent_.insert(value);
                     });
  life_->loop.wake_at(life_->loop.now() + draw_exponential(random_, give_up_mean), [this, caller, has_ended, value] {
    if (!*has_ended) ++counts_["writes given up"];
    caller->end_call();
    life_->loop.wake_at(life_->loop.now() + time_to_end_write, [this, has_ended, value] {
      // Wait again: after a process pause, all overdue timers fire at once, before the write has a chance to end.
      life_->loop.wake_at(life_->loop.now() + time_to_end_write, [this, has_ended, value] {
        if (!*has_ended) broken_.push_back("I63: the write " + value + " goes on after its caller has left");
      });
    });
  });
}

void FrontEnd::read_here() {
  life_->group.read_here(
      nullptr, kv::ReadOverview{},
      [this, shown = life_->shown, by_member = shown_by_member_[node_]](const auto& answer) {
        const kv::Revision least = life_->group.status().is_cut_off() ? by_member : std::max(shown, by_member);
        const auto* overview = answer ? std::get_if<kv::Overview>(&*answer) : nullptr;
        ++counts_[overview == nullptr ? "revisions: local reads refused" : "revisions: local reads"];
        if (overview == nullptr) return;
        if (overview->revision < least) {
          broken_.push_back("I60: " + world_.name_of(host_) + " shows revision " +
                            std::to_string(overview->revision.value) + " after " + std::to_string(least.value));
        }
        life_->shown = std::max(life_->shown, overview->revision);
        shown_by_member_[node_] = std::max(shown_by_member_[node_], life_->group.reads().applied_here());
      });
}

void FrontEnd::compact() {
  const kv::Revision revision =
      random_.between(std::max<kv::Revision>(checker_.compacted_by_clients(), 1).value, checker_.revision().value);
  life_->group.write(nullptr, kv::Compact{revision}, [](const auto&) {});
}

// Sets a random quota and retention for the store. If the retention is off, the checker can predict a full store only
// with `fills_etcd_quota`. Without that option, such a store gets no quota, or the unreachable `ample_quota`. After the
// faults, the quota is always `ample_quota`, because all writes must then succeed.
void FrontEnd::configure() {
  using By = kv::Retention::By;
  const auto by = lifts_quota_ ? By::quota : static_cast<By>(random_.below(static_cast<std::uint64_t>(By::last) + 1));
  const std::uint64_t amount = random_.below(by == By::size ? options_.quota_max : by == By::age ? 4 : 50);
  std::uint64_t quota = random_.chance(500'000) ? 0 : random_.below(options_.quota_max);
  if (lifts_quota_ || (by == By::off && (quota != 0 || options_.has_default_quota))) quota = ample_quota;
  kv::Configure wanted{.chosen_quota = quota, .retention = kv::Retention{.by = by, .amount = amount}};
  if (!lifts_quota_ && options_.fills_etcd_quota) {
    wanted = {.chosen_quota = random_.chance(200'000) ? 0 : random_.below(8 * options_.quota_max),
              .retention = kv::Retention{.by = By::off},
              .is_of_etcd = true};
  } else if (!lifts_quota_ && random_.chance(300'000)) {
    // Use etcd's rules for the quota. Under them, `chosen_quota` has no effect on the memory limit, which comes from
    // the hosts' default quota.
    wanted.chosen_quota = quota == 0 || (by == By::off && options_.has_default_quota) ? 0 : ample_quota;
    wanted.is_of_etcd = true;
  } else if (by == By::off && options_.has_default_quota) {
    // Keep the retention on, or the history would fill the store's memory limit. That limit comes from the hosts'
    // default quota, so this front end cannot lift it.
    wanted.retention = kv::Retention{};
  }
  life_->group.write(nullptr, wanted, [](const auto&) {});
}

// Reads at a random revision. Skips revision 1, because a member that keeps no history of revisions yet shows its
// present state as revision 1.
void FrontEnd::read() {
  const kv::Revision lowest = std::max<kv::Revision>(checker_.compacted_by_clients(), 2);
  if (lowest > checker_.revision()) return;
  kv::RangeOperation range{.keys = all_keys, .revision = random_.between(lowest.value, checker_.revision().value)};
  if (random_.chance(500'000)) range.keys = {.key = options_.keys[draw_index(random_, options_.keys.size())]};
  if (random_.chance(200'000)) return read_held(range);
  const bool is_newest = random_.chance(200'000);
  const kv::Txn query{.then = {{range}}};
  auto then = [this, range, is_newest](const auto& answer) {
    if (answer) on_read(range, is_newest, *answer);
  };
  if (is_newest) return life_->group.read(nullptr, query, std::move(then));
  life_->group.read_here(nullptr, query, std::move(then));
}

// Freezes a state of the store and reads it later, so that writes, compactions and snapshots happen in between.
void FrontEnd::read_held(const kv::RangeOperation& range) {
  const auto held = std::make_shared<etcd::HeldState>(life_->group);
  const auto read = [this, held, range] {
    held->read({.then = {{range}}}, [this, range](const auto& answer) {
      if (!answer) return;
      const bool is_read = std::holds_alternative<kv::TxnResult>(*answer);
      if (is_read && range.revision < checker_.compacted_by_clients()) ++counts_["revisions: held beyond a compaction"];
      on_read(range, false, *answer);
    });
  };
  held->keep([this, held, read] {
    held->freeze([this, read] {
      life_->loop.wake_at(life_->loop.now() + draw_exponential(random_, options_.pause_mean), read);
    });
  });
}

void FrontEnd::on_read(const kv::RangeOperation& range, bool is_newest, const kv::RevisionAnswer& answer) {
  const std::string what =
      "a read of revision " + std::to_string(range.revision.value) + " by " + world_.name_of(host_);
  if (const auto* refusal = std::get_if<kv::Refusal>(&answer)) {
    const kv::Revision there = refusal->revision;
    const bool is_compacted =
        refusal->why == kv::Refusal::Why::compacted && there > range.revision && there <= checker_.compacted();
    const bool is_behind = refusal->why == kv::Refusal::Why::future_revision && there < range.revision && !is_newest;
    ++counts_[is_compacted ? "revisions: reads compacted" : "revisions: reads at a member that is behind"];
    if (!is_compacted && !is_behind) {
      broken_.push_back("I56: " + what + " is refused for reason " +
                        std::to_string(static_cast<unsigned>(refusal->why)) + " with revision " +
                        std::to_string(there.value));
    }
    return;
  }
  ++counts_["revisions: reads"];
  const auto* result = std::get_if<kv::TxnResult>(&answer);
  const bool has_range = result != nullptr && result->results.size() == 1;
  const auto* found = has_range ? std::get_if<kv::RangeResult>(&result->results.front().what) : nullptr;
  const std::vector<kv::MvccKeyValue> expected = checker_.keys_at(range.keys, range.revision);
  if (found != nullptr && found->items == expected && found->count == std::ssize(expected)) return;
  broken_.push_back("I56: " + what + " returns other keys than were there: " +
                    (found == nullptr ? "none" : std::to_string(found->items.size())) + ", not " +
                    std::to_string(expected.size()));
}

// --- results ---

bool FrontEnd::is_served(kv::Revision revision) const {
  return life_ != nullptr &&
         std::ranges::all_of(followers_, [revision](const auto& follower) { return follower->has_seen(revision); }) &&
         std::ranges::all_of(life_->holders, [](const auto& holder) { return holder->kept() != 0; });
}

std::vector<std::int64_t> FrontEnd::leases() const {
  std::vector<std::int64_t> all;
  for (const auto& holder : life_->holders) all.push_back(holder->kept());
  return all;
}

std::string FrontEnd::state() const {
  std::string text =
      "  " + world_.name_of(host_) + " at " + options_.addresses[node_] + (life_ == nullptr ? " is down" : "");
  for (const auto& follower : followers_) text += "\n    " + follower->state();
  if (life_ == nullptr) return text + "\n";
  for (const std::int64_t lease : leases()) text += "\n    holds lease " + std::to_string(lease);
  return text + "\n";
}

void FrontEnd::gather(LeaseHolder& holder) {
  for (std::string& law : holder.take_broken()) broken_.push_back(std::move(law));
  for (const auto& [what, often] : holder.take_counts()) counts_[what] += often;
}

void FrontEnd::count(std::map<std::string, std::uint64_t>& counts) const {
  for (const auto& [what, often] : counts_) counts[what] += often;
  for (const auto& follower : followers_) {
    for (const auto& [what, often] : follower->counts()) counts[what] += often;
  }
}

std::vector<std::string> FrontEnd::take_broken() {
  if (life_ != nullptr) {
    for (const auto& holder : life_->holders) gather(*holder);
  }
  for (const auto& follower : followers_) {
    for (std::string& law : follower->take_broken()) broken_.push_back(std::move(law));
  }
  return std::exchange(broken_, {});
}

}  // namespace zraft::sim
