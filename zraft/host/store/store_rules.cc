// SPDX-License-Identifier: Apache-2.0
//
// The rules (machine_rules.h) for the built-in store: its quota, its leases and its users.
#include <optional>
#include <utility>

#include "zraft/host/machine_rules.h"
#include "zraft/host/store/lease_expiry.h"
#include "zraft/host/store/quota_manager.h"
#include "zraft/host/store/store_users.h"
#include "zraft/node/large_state.h"

namespace zraft::host {
namespace {

constexpr std::size_t signature_bytes = std::size_t{16} << 10;
constexpr std::size_t renewals_bytes_max = (kv::RenewLeases::at_once * sizeof(kv::LeaseUse)) + signature_bytes;

class StoreRules final : public MachineRules {
 public:
  StoreRules(Member member, kv::Store& store)
      : member_(std::move(member)),
        store_(store),
        quota_manager_(member_, usage_ = store.usage()),
        leases_(member_.shard.loop, member_.node, member_.writes, store, usage_),
        users_(member_.node, usage_, member_.shard.options.name) {
    on_state_changed();
    tell_roots();
  }

  void begin_leadership() override { leases_.begin_leadership(); }
  void end_leadership() override { leases_.end_leadership(); }
  void on_answering(raft::Index first) override { leases_.on_answering(first); }
  void on_saved() override { quota_manager_.on_applied(); }  // a snapshot may have changed the store's usage

  // If the store has a history, makes the leader announce each commit to the followers at once. Such a store serves
  // etcd clients, which read and watch at any member and expect to see a write as soon as it is acknowledged.
  void on_state_changed() override {
    usage_ = store_.usage();
    if (usage_.has_revisions && std::exchange(roots_read_at_, usage_.account_changes) != usage_.account_changes) {
      untold_roots_ = store_.root_users();
    }
    member_.node.set_announces_commits(usage_.has_history);
  }

  void on_applied() override {
    quota_manager_.on_applied();
    leases_.on_applied();
    tell_roots();
    const std::pair now(usage_.has_alarm, usage_.account_changes != 0);
    if (std::exchange(status_, now) != now) member_.status_may_differ();
  }

  void add_to(net::PeerStatus& status) const override {
    status.data_bytes = usage_.counted_bytes;
    status.history_bytes = usage_.history_bytes;
    status.quota_bytes = quota_manager_.quota();
    status.has_revisions = usage_.has_revisions;
    status.has_alarm = usage_.has_alarm;
    status.lacks_reserve = quota_manager_.lacks_reserve();
    if (member_.node.core().is_leader()) status.too_small = quota_manager_.too_small();
  }

  [[nodiscard]] std::uint64_t memory_limit() const override { return quota_manager_.memory_limit(); }

  Result<Check> limit_leases(const std::vector<kv::KeyPrefix>& prefixes, raft::Version version,
                             net::RequestBody& request) override {
    if (!usage_.has_revisions) return MachineRules::limit_leases(prefixes, version, request);
    return users_.limit_leases(prefixes, version, request);
  }
  Result<Check> admit(const node::Principal* sender, net::RequestBody& request) override {
    return users_.admit(sender, request);
  }
  Result<Check> admit_admin(const node::Principal& sender) override { return users_.admit_root(sender); }
  [[nodiscard]] Result<> check_local_read() const override { return users_.check_restrictions(); }
  [[nodiscard]] std::uint64_t rights_version() const override { return usage_.account_changes; }

  // Lease renewals are urgent, so that a lease does not expire while its renewal waits behind large writes.
  [[nodiscard]] bool is_urgent(const net::RequestBody& request) const override {
    const auto is_for_lease = [](const auto* body) {
      return body != nullptr && body->data.size() <= renewals_bytes_max &&
             kv::is_urgent(kv::split_signed(body->data).message);
    };
    return usage_.has_revisions &&
           (is_for_lease(std::get_if<net::Query>(&request)) || is_for_lease(std::get_if<net::Propose>(&request)));
  }
  [[nodiscard]] bool admits_before_forwarding() const override { return usage_.has_revisions; }
  [[nodiscard]] bool may_restrict(const net::RequestBody& request) const override {
    return usage_.has_revisions && may_restrict_users(request);
  }
  void on_restricted(const net::Reply& reply) override { users_.note_restriction(reply); }

 private:
  // Reports the store's root users to the host. After a restart, the report waits until the store has applied all
  // changes of users in its log. An earlier report could replace the host's saved list with an older one.
  void tell_roots() {
    if (!untold_roots_ || !users_.are_known()) return;
    member_.shard.events.roots_read(member_.entry.group_id, *std::exchange(untold_roots_, {}));
  }

  const Member member_;
  kv::Store& store_;
  QuotaManager quota_manager_;
  LeaseExpiry leases_;
  StoreUsers users_;
  // The store's count of account changes (kv::StoreUsage::account_changes) when its root users were last read.
  std::optional<std::uint64_t> roots_read_at_;
  std::optional<std::vector<Bytes>> untold_roots_;
  // Whether the store had an alarm, and whether authentication was on, at the last check.
  std::pair<bool, bool> status_;
};

}  // namespace

std::unique_ptr<MachineRules> MachineRules::of(Member member) {
  kv::Store* const store = member.state == nullptr ? nullptr : member.state->store();
  if (store == nullptr) return std::make_unique<MachineRules>();
  return std::make_unique<StoreRules>(std::move(member), *store);
}

}  // namespace zraft::host
