// SPDX-License-Identifier: Apache-2.0
//
// See lease_holder.h. Lease ages are measured on the world's clock, so clock drift cannot hide a lease that ends early.
#include "sim/lease_holder.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "sim/distributions.h"

namespace zraft::sim {

namespace {

constexpr Duration retry_pause = Duration::milliseconds(200);

}  // namespace

LeaseHolder::LeaseHolder(World& world, HostId host, std::string name, LeaseHolderOptions options,
                         etcd::GroupClient& group, etcd::LeaseRenewals& renewals, const RevisionChecker& checker)
    : world_(world),
      host_(host),
      name_(std::move(name)),
      options_(options),
      group_(group),
      renewals_(renewals),
      checker_(checker),
      random_(world.fork()) {}

void LeaseHolder::calm() {
  if (!std::exchange(is_calm_, true)) calm_since_ = world_.now();
}

void LeaseHolder::say(const std::string& what) {
  if (world_.is_narrated()) world_.narrate(host_, name_ + " " + what + " lease " + std::to_string(lease_));
}

void LeaseHolder::later(Duration pause, void (LeaseHolder::*what)()) {
  group_.loop().wake_at(group_.loop().now() + pause, [this, what] { (this->*what)(); });
}

void LeaseHolder::grant() {
  const std::int64_t seconds = random_.between(options_.seconds_min, options_.seconds_max);
  const std::int64_t wanted = random_.between(1, INT64_MAX - 1);
  group_.write(nullptr, kv::GrantLease{.lease = wanted, .seconds = seconds},
               [this, called = world_.now()](auto outcome) {
                 const auto* granted = outcome ? std::get_if<kv::Granted>(&*outcome) : nullptr;
                 if (granted == nullptr) return later(retry_pause, &LeaseHolder::grant);
                 lease_ = granted->lease;
                 time_to_live_ = Duration::seconds(granted->seconds);
                 renewed_ = called;
                 is_kept_ = is_calm_;
                 write();
                 later(time_to_live_ / 3, &LeaseHolder::renew);
               });
}

// Writes one of four keys. A fifth of the writes have no lease, which detaches the key from its earlier lease.
void LeaseHolder::write() {
  const Bytes key = "leased/" + name_ + "/" + std::to_string(++last_key_ % 4);
  const bool has_lease = !random_.chance(200'000);
  const kv::PutOperation put{.key = key, .value = std::to_string(last_key_), .lease = has_lease ? lease_ : 0};
  group_.write(nullptr, kv::Txn{.then = {{put}}}, [](const auto&) {});
}

void LeaseHolder::renew() {
  if (lease_ == 0) return;
  if (!is_calm_ && random_.chance(options_.stop_ppm)) {
    ++counts_["leases abandoned"];
    say("abandons");
    lease_ = 0;
    return grant();
  }
  write();
  renewals_.renew(lease_, {}, [this, lease = lease_, called = world_.now()](const auto& renewed) {
    if (renewed) on_renewed(lease, called, renewed->seconds);
  });
  later(time_to_live_ / 3, &LeaseHolder::renew);
}

// Checks that `lease` still exists just before `end`. The RevisionChecker cannot check this, because most renewals are
// not in the log. The check is skipped if its timer fires late, as it does when the process is paused.
void LeaseHolder::expect_until(std::int64_t lease, Instant end) {
  group_.loop().wake_at(group_.loop().now() + (end - world_.now()) - Duration::milliseconds(10), [this, lease, end] {
    if (end < world_.now() || checker_.leases().contains(lease)) return;
    broken_.push_back("I54: lease " + std::to_string(lease) + " has ended within the time of an answered renewal");
  });
}

void LeaseHolder::on_renewed(std::int64_t lease, Instant called, std::int64_t seconds) {
  if (seconds != 0) expect_until(lease, called + Duration::milliseconds(seconds * 999));
  if (lease != lease_) return;
  if (seconds != 0) {
    ++counts_["leases renewed"];
    say("has renewed");
    renewed_ = std::max(renewed_, called);
    is_kept_ = is_calm_;
    return;
  }
  ++counts_["leases lost"];
  say("has lost");
  const Duration age = world_.now() - renewed_;
  // Losing a lease is a violation if its last renewal was sent after the faults ended. The time of sending counts, not
  // the time of the answer, because a fault may have delayed the answer until the lease expired.
  const bool had_no_fault = is_kept_ && calm_since_ <= renewed_;
  if (had_no_fault || age < time_to_live_ - time_to_live_ / 1'000) {
    broken_.push_back("I54: " + name_ + " lost lease " + std::to_string(lease) + " of " +
                      std::to_string(time_to_live_.to_milliseconds()) + " ms, " +
                      std::to_string(age.to_milliseconds()) + " ms after its last renewal" +
                      (had_no_fault ? ", without any fault" : ""));
  }
  lease_ = 0;
  is_kept_ = false;
  grant();
}

}  // namespace zraft::sim
