// SPDX-License-Identifier: Apache-2.0
//
// See health_calls.h.
#include "zraft/etcd/calls/health_calls.h"

#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/messages/health.pb.h"

namespace zraft::etcd {
namespace {

using ::grpc::health::v1::HealthCheckRequest;
using ::grpc::health::v1::HealthCheckResponse;
using ::grpc::health::v1::HealthListRequest;
using ::grpc::health::v1::HealthListResponse;

constexpr Duration health_interval = Duration::seconds(1);

void ask_health(ServedGroup& group, MoveOnlyFunction<void(const HealthCheckResponse&)> then) {
  group.health.refresh([&group, then = std::move(then)]() mutable {
    HealthCheckResponse answer;
    const bool is_healthy = group.health.now().problem().empty();
    answer.set_status(is_healthy ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING);
    then(answer);
  });
}

// The call Health/Watch. Sends the current serving status, and then each change.
class HealthWatch final : public Call {
 public:
  HealthWatch(ServedGroup& group, std::shared_ptr<Answers> answers) : group_(group), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& request) override {
    if (static_cast<const HealthCheckRequest&>(request).service().empty()) return poll_health();
    HealthCheckResponse unknown;
    unknown.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
    last_status_ = unknown.status();
    answers_->send(unknown);
  }

 private:
  void poll_health() {
    ask_health(group_, [this, life = lifetime_.watch()](const HealthCheckResponse& now) {
      if (life.is_over()) return;
      if (std::exchange(last_status_, now.status()) != now.status()) answers_->send(now);
      node::Loop& loop = group_.client.loop();
      loop.wake_at(loop.now() + health_interval, [this, life] {
        if (!life.is_over()) poll_health();
      });
    });
  }

  ServedGroup& group_;
  const std::shared_ptr<Answers> answers_;
  std::optional<HealthCheckResponse::ServingStatus> last_status_;
  node::Lifetime lifetime_;
};

}  // namespace

void add_health_calls(Methods& methods, ServedGroups groups) {
  add<HealthCheckRequest, HealthCheckResponse>(methods, "/grpc.health.v1.Health/Check",
                                               [groups](const auto& request, const auto& reply) {
                                                 if (!request.service().empty())
                                                   return reply.refuse({Status::Code::not_found, "unknown service"});
                                                 ask_health(groups.of(*reply.caller()), reply);
                                               });
  add<HealthListRequest, HealthListResponse>(
      methods, "/grpc.health.v1.Health/List", [groups](const auto& /*request*/, const auto& reply) {
        ask_health(groups.of(*reply.caller()), [reply](const HealthCheckResponse& now) {
          HealthListResponse all;
          (*all.mutable_statuses())[""] = now;
          reply(all);
        });
      });
  add_answer_stream<HealthCheckRequest, HealthCheckResponse>(
      methods, "/grpc.health.v1.Health/Watch", [groups](auto answers) {
        ServedGroup& group = groups.of(*answers);
        return std::make_unique<HealthWatch>(group, std::move(answers));
      });
}

}  // namespace zraft::etcd
