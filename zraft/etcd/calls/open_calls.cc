// SPDX-License-Identifier: Apache-2.0
//
// See open_calls.h.
#include "zraft/etcd/calls/open_calls.h"

#include <initializer_list>
#include <memory>
#include <string>
#include <utility>

#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/kv/accounts.h"

namespace zraft::etcd {
namespace {

// True if the request must still pass the permission check although the operator has opened its method to everybody.
// These are requests that change an alarm or list the keys of a lease.
bool stays_closed(const google::protobuf::Message& request) {
  if (request.GetDescriptor() == etcdserverpb::AlarmRequest::descriptor()) {
    return static_cast<const etcdserverpb::AlarmRequest&>(request).action() != etcdserverpb::AlarmRequest::GET;
  }
  return request.GetDescriptor() == etcdserverpb::LeaseTimeToLiveRequest::descriptor() &&
         static_cast<const etcdserverpb::LeaseTimeToLiveRequest&>(request).keys();
}

// Wraps a call of a method that the operator has opened to everybody. The call runs as root if stays_closed() is false
// for its first request. Only the first request decides. Otherwise a client could send a privileged request, and then
// make it run as root by following it with a harmless request.
class OpenCall final : public Call {
 public:
  OpenCall(std::shared_ptr<Answers> answers, std::unique_ptr<Call> behind)
      : answers_(std::move(answers)), behind_(std::move(behind)) {}

  void on_message(const google::protobuf::Message& request) override {
    const bool is_closed = stays_closed(request);
    if (!std::exchange(has_request_, true) && !is_closed) answers_->set_proved_user(Bytes(kv::root_name));
    if (is_closed && answers_->proved_user()) {
      return answers_->finish({Status::Code::unimplemented, "this method takes one request, not several"});
    }
    behind_->on_message(request);
  }
  void on_last_message() override { behind_->on_last_message(); }
  void on_drained() override { behind_->on_drained(); }

 private:
  const std::shared_ptr<Answers> answers_;
  const std::unique_ptr<Call> behind_;
  bool has_request_ = false;
};

void open_methods(Methods& methods, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    Method& method = methods.at(std::string("/etcdserverpb.") + name);
    method.begin = [begin = std::move(method.begin)](const std::shared_ptr<Answers>& answers) {
      return std::make_unique<OpenCall>(answers, begin(answers));
    };
  }
}

}  // namespace

void open_calls(Methods& methods, const AuthSettings& settings) {
  if (settings.has_open_status)
    open_methods(methods, {"Cluster/MemberList", "Maintenance/Status", "Maintenance/Alarm"});
  if (settings.has_open_leases) {
    open_methods(methods, {"Lease/LeaseGrant", "Lease/LeaseKeepAlive", "Lease/LeaseLeases", "Lease/LeaseTimeToLive"});
  }
  if (settings.has_open_compaction) open_methods(methods, {"KV/Compact"});
}

}  // namespace zraft::etcd
