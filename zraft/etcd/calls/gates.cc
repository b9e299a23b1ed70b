// SPDX-License-Identifier: Apache-2.0
//
// See gates.h.
#include "zraft/etcd/calls/gates.h"

#include <memory>
#include <string_view>
#include <utility>

#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

// A client retries a stream that ends with this code, and is then checked anew.
const Status roles_changed{Status::Code::unavailable, "etcdserver: permission denied: the client's roles have changed"};

// True if the store must check the user in a separate step, before the call begins. Other methods need no such step,
// because they begin by sending their request to the store, which checks the user. AuthDisable is included because
// host/store/store_users.cc assumes that its token was already verified as root's.
bool needs_store_first(const roles::Right& right) {
  return right.name.starts_with("Cluster/") || right.name.starts_with("Maintenance/") || right.name == "Auth/UserAdd" ||
         right.name == "Auth/UserChangePassword" || right.name == "Auth/AuthDisable";
}

// True for the calls on a lease that need a gate to refuse a JWT from before a password change. The store refuses such
// a JWT when it checks keys, but it lets root use any lease without that check. LeaseKeepAlive checks the JWT itself.
bool names_lease(const roles::Right& right) {
  return right.name == "Lease/LeaseRevoke" || right.name == "Lease/LeaseTimeToLive";
}

bool lists_alarms(const google::protobuf::Message& request) {
  return request.GetDescriptor() == etcdserverpb::AlarmRequest::descriptor() &&
         static_cast<const etcdserverpb::AlarmRequest&>(request).action() == etcdserverpb::AlarmRequest::GET;
}

// Checks the rights of the caller, and then passes the request to the wrapped call. Takes at most one request, and
// ignores the end of the input.
class GatedCall final : public Call {
 public:
  GatedCall(ServedGroup& group, const roles::Right& right, std::shared_ptr<Answers> answers,
            std::unique_ptr<Call> behind)
      : group_(group), right_(right), answers_(std::move(answers)), behind_(std::move(behind)) {}

  void on_message(const google::protobuf::Message& message) override {
    if (request_ != nullptr) {
      return answers_->finish({Status::Code::unimplemented, "this method takes one request, not several"});
    }
    request_.reset(message.New());
    request_->CopyFrom(message);
    if (lists_alarms(message)) right_ = roles::right_of(roles::Port::etcd, "Maintenance/Alarm GET");
    group_.client.callers().permit(*answers_, right_, then<void>(&GatedCall::check_token));
  }
  void on_drained() override { behind_->on_drained(); }

 private:
  template <class Value>
  Then<Value> then(void (GatedCall::*next)()) {
    return [this, life = lifetime_.watch(), next](const std::expected<Value, Status>& passed) {
      if (!life.is_over()) passed ? (this->*next)() : answers_->finish(passed.error());
    };
  }
  // Checks that the user's password has not changed since the JWT was issued. Asks the leader, because this node's
  // member may lag. For read-only calls, falls back to this node's member if no leader answers, so that an operator can
  // still take a snapshot.
  void check_token() {
    if (right_.user == roles::User::any) return ask_store();
    using enum Credentials::Judge;
    const auto for_reads = group_.client.status().member().leader.empty() ? own_member : leader_if_any;
    group_.credentials.check_password_of_jwt(*answers_, right_.need == roles::Need::read_group ? for_reads : leader,
                                             then<void>(&GatedCall::ask_store));
  }
  void ask_store() {
    if (!needs_store_first(right_)) return pass();
    Callers& callers = group_.client.callers();
    if (right_.user == roles::User::any)
      return callers.admit_to_status(*answers_, then<kv::Admitted>(&GatedCall::pass));
    callers.admit(*answers_, {.rank = kv::Needs::Rank::root}, then<kv::Admitted>(&GatedCall::pass));
  }
  void pass() { behind_->on_message(*request_); }

  ServedGroup& group_;
  roles::Right right_;
  const std::shared_ptr<Answers> answers_;
  std::unique_ptr<google::protobuf::Message> request_;
  const std::unique_ptr<Call> behind_;
  node::Lifetime lifetime_;
};

// Wraps a streaming call, and aborts the call when its client loses a right.
class LastingCall final : public Call {
 public:
  LastingCall(Callers& callers, const std::shared_ptr<Answers>& answers, std::unique_ptr<Call> behind)
      : behind_(std::move(behind)),
        subscription_(callers.role_subscribers().add([this, answers](const roles::HasLost& has_lost) {
          if (answers->client() != nullptr && has_lost(*answers->client())) behind_->abort(*answers, roles_changed);
        })) {}

  void on_message(const google::protobuf::Message& request) override { behind_->on_message(request); }
  void on_last_message() override { behind_->on_last_message(); }
  void on_drained() override { behind_->on_drained(); }

 private:
  const std::unique_ptr<Call> behind_;
  const std::shared_ptr<void> subscription_;
};

}  // namespace

void add_gates(Methods& methods, ServedGroups groups) {
  for (auto& [name, method] : methods) {
    const roles::Right right = roles::right_of(roles::Port::etcd, std::string_view(name).substr(name.rfind('.') + 1));
    const bool has_gate = roles::is_checked_by_port(right.need) || needs_store_first(right) || names_lease(right);
    const bool lasts = method.is_stream && right.need != roles::Need::nothing;
    if (!has_gate && !lasts) continue;
    method.begin = [=, begin = std::move(method.begin)](const std::shared_ptr<Answers>& answers) {
      ServedGroup& group = groups.of(*answers);
      std::unique_ptr<Call> call = begin(answers);
      if (has_gate) call = std::make_unique<GatedCall>(group, right, answers, std::move(call));
      if (!lasts || answers->client() == nullptr) return call;
      return std::unique_ptr<Call>(std::make_unique<LastingCall>(group.client.callers(), answers, std::move(call)));
    };
  }
}

}  // namespace zraft::etcd
