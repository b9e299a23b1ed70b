// SPDX-License-Identifier: Apache-2.0
//
// See gates.h. The ranks are those of etcd 3.7.
#include "zraft/etcd/calls/gates.h"

#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd {
namespace {

// These methods have a gate, as do all methods of the services Cluster and Maintenance.
constexpr std::array<std::string_view, 2> hashing_methods{"/etcdserverpb.Auth/UserAdd",
                                                          "/etcdserverpb.Auth/UserChangePassword"};

bool has_gate(std::string_view method) {
  return method.starts_with("/etcdserverpb.Cluster/") || method.starts_with("/etcdserverpb.Maintenance/") ||
         std::ranges::find(hashing_methods, method) != hashing_methods.end();
}

// True for the status requests, which any user may send. All other gated requests need the role `root`.
bool is_about_status(const google::protobuf::Message& request) {
  const google::protobuf::Descriptor* type = request.GetDescriptor();
  if (type == etcdserverpb::AlarmRequest::descriptor()) {
    return static_cast<const etcdserverpb::AlarmRequest&>(request).action() == etcdserverpb::AlarmRequest::GET;
  }
  return type == etcdserverpb::StatusRequest::descriptor() || type == etcdserverpb::MemberListRequest::descriptor();
}

// Passes a request on once the store admits its caller. Takes at most one request, and ignores the end of the input.
class GatedCall final : public Call {
 public:
  GatedCall(GroupClient& group, std::shared_ptr<Answers> answers, std::unique_ptr<Call> behind)
      : group_(group), answers_(std::move(answers)), behind_(std::move(behind)) {}

  void on_message(const google::protobuf::Message& message) override {
    if (std::exchange(has_request_, true)) {
      return answers_->finish({Status::Code::unimplemented, "this method takes one request, not several"});
    }
    std::unique_ptr<google::protobuf::Message> request(message.New());
    request->CopyFrom(message);
    auto pass = [this, life = lifetime_.watch(), request = std::move(request)](const auto& admitted) {
      if (life.is_over()) return;
      admitted ? behind_->on_message(*request) : answers_->finish(admitted.error());
    };
    is_about_status(message) ? group_.callers().admit_to_status(*answers_, std::move(pass))
                             : group_.callers().admit(*answers_, {.rank = kv::Needs::Rank::root}, std::move(pass));
  }
  void on_drained() override { behind_->on_drained(); }

 private:
  GroupClient& group_;
  const std::shared_ptr<Answers> answers_;
  const std::unique_ptr<Call> behind_;
  bool has_request_ = false;
  node::Lifetime lifetime_;
};

}  // namespace

void add_gates(Methods& methods, ServedGroups groups) {
  for (auto& [name, method] : methods) {
    if (!has_gate(name)) continue;
    method.begin = [groups, begin = std::move(method.begin)](const std::shared_ptr<Answers>& answers) {
      return std::make_unique<GatedCall>(groups.of(*answers).client, answers, begin(answers));
    };
  }
}

}  // namespace zraft::etcd
