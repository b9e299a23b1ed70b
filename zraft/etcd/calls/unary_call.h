// SPDX-License-Identifier: Apache-2.0
//
// Makes a method with one request and one answer from a function:
//
//   add<pb::PutRequest, pb::PutResponse>(methods, "/etcdserverpb.KV/Put",
//                                        [](const pb::PutRequest& request, Reply<pb::PutResponse> reply) { ... });
//
// add_answer_stream() adds a server-streaming method, and add_stream() a bidirectional streaming method.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

template <class Answer>
class Reply {
 public:
  explicit Reply(std::shared_ptr<Answers> answers) : answers_(std::move(answers)) {}
  void operator()(const Answer& answer) const {
    answers_->send(answer);
    answers_->finish({});
  }
  void refuse(Status status) const { answers_->finish(std::move(status)); }
  [[nodiscard]] const Answers* caller() const { return answers_.get(); }
  [[nodiscard]] const std::shared_ptr<Answers>& answers() const { return answers_; }

 private:
  std::shared_ptr<Answers> answers_;
};

template <class Request, class Answer, class Serve>
void add(Methods& methods, const std::string& name, Serve serve) {
  class UnaryCall final : public Call {
   public:
    UnaryCall(std::shared_ptr<Answers> answers, Serve serve) : answers_(std::move(answers)), serve_(std::move(serve)) {}
    ~UnaryCall() override { answers_->end_call(); }
    UnaryCall(const UnaryCall&) = delete;
    UnaryCall& operator=(const UnaryCall&) = delete;
    void on_message(const google::protobuf::Message& request) override {
      serve_(static_cast<const Request&>(request), Reply<Answer>(answers_));
    }
    void on_drained() override { answers_->tell_drained(); }

   private:
    std::shared_ptr<Answers> answers_;
    Serve serve_;
  };
  methods.emplace(
      name, Method{.request = std::make_unique<Request>(),
                   .answer = std::make_unique<Answer>(),
                   .begin = [serve = std::move(serve)](std::shared_ptr<Answers> answers) -> std::unique_ptr<Call> {
                     return std::make_unique<UnaryCall>(std::move(answers), serve);
                   }});
}

template <class Request, class Answer, class Begin>
void add_stream(Methods& methods, const std::string& name, Begin begin) {
  methods.emplace(name, Method{.request = std::make_unique<Request>(),
                               .answer = std::make_unique<Answer>(),
                               .is_stream = true,
                               .begin = std::move(begin)});
}

// Adds a server-streaming method. The Call that `begin` creates gets at most one request.
template <class Request, class Answer, class Begin>
void add_answer_stream(Methods& methods, const std::string& name, Begin begin) {
  class OneRequest final : public Call {
   public:
    OneRequest(std::shared_ptr<Answers> answers, std::unique_ptr<Call> call)
        : answers_(std::move(answers)), call_(std::move(call)) {}
    void on_message(const google::protobuf::Message& request) override {
      if (!std::exchange(has_request_, true)) return call_->on_message(request);
      answers_->finish({.code = Status::Code::unimplemented, .text = "this method takes one request, not several"});
    }
    void on_drained() override { call_->on_drained(); }

   private:
    std::shared_ptr<Answers> answers_;
    std::unique_ptr<Call> call_;
    bool has_request_ = false;
  };
  add_stream<Request, Answer>(methods, name, [begin = std::move(begin)](const std::shared_ptr<Answers>& answers) {
    return std::make_unique<OneRequest>(answers, begin(answers));
  });
  methods.at(name).has_one_request = true;
}

}  // namespace zraft::etcd
