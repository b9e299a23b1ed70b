// SPDX-License-Identifier: Apache-2.0
//
// See health_calls.h.
#include "zraft/etcd/calls/health_calls.h"

#include <memory>
#include <optional>
#include <utility>

#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/messages/health.pb.h"

namespace zraft::etcd {
namespace {

using ::grpc::health::v1::HealthCheckRequest;
using ::grpc::health::v1::HealthCheckResponse;
using ::grpc::health::v1::HealthListRequest;
using ::grpc::health::v1::HealthListResponse;

constexpr Duration health_interval = Duration::seconds(1);
HealthCheckResponse answer_of(const std::string& problem) {
  HealthCheckResponse answer;
  answer.set_status(problem.empty() ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING);
  return answer;
}

// Sends the present state, and then each change.
class HealthWatch final : public Call {
 public:
  HealthWatch(node::Loop& loop, const std::function<std::string()>& problem, std::shared_ptr<Answers> answers)
      : loop_(loop), problem_(problem), answers_(std::move(answers)) {}

  void on_message(const google::protobuf::Message& request) override {
    if (static_cast<const HealthCheckRequest&>(request).service().empty()) return look();
    HealthCheckResponse unknown;
    unknown.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
    told_ = unknown.status();
    answers_->send(unknown);
  }

 private:
  void look() {
    const HealthCheckResponse now = answer_of(problem_());
    if (told_ != now.status()) answers_->send(now);
    told_ = now.status();
    loop_.wake_at(loop_.now() + health_interval, [this, life = lifetime_.watch()] {
      if (!life.is_over()) look();
    });
  }

  node::Loop& loop_;
  const std::function<std::string()>& problem_;
  const std::shared_ptr<Answers> answers_;
  std::optional<HealthCheckResponse::ServingStatus> told_;
  node::Lifetime lifetime_;
};

}  // namespace

void add_health_calls(Methods& methods, node::Loop& loop, std::function<std::string()> problem) {
  const auto shared = std::make_shared<std::function<std::string()>>(std::move(problem));
  add<HealthCheckRequest, HealthCheckResponse>(methods, "/grpc.health.v1.Health/Check",
                                               [shared](const auto& request, const auto& reply) {
                                                 if (!request.service().empty())
                                                   return reply.refuse({Status::Code::not_found, "unknown service"});
                                                 reply(answer_of((*shared)()));
                                               });
  add<HealthListRequest, HealthListResponse>(methods, "/grpc.health.v1.Health/List",
                                             [shared](const auto& /*request*/, const auto& reply) {
                                               HealthListResponse all;
                                               (*all.mutable_statuses())[""] = answer_of((*shared)());
                                               reply(all);
                                             });
  add_answer_stream<HealthCheckRequest, HealthCheckResponse>(
      methods, "/grpc.health.v1.Health/Watch",
      [&loop, shared](auto answers) { return std::make_unique<HealthWatch>(loop, *shared, std::move(answers)); });
}

}  // namespace zraft::etcd
