// SPDX-License-Identifier: Apache-2.0
//
// See fake_methods.h.
#include "test/etcd/transport/fake_methods.h"

#include <string>
#include <utility>

#include "zraft/etcd/messages/rpc.pb.h"

namespace zraft::etcd::test {
namespace {

using google::protobuf::Message;

class FakeCall : public Call {
 public:
  FakeCall(Fake& fake, std::shared_ptr<Answers> answers) : fake_(fake), answers_(std::move(answers)) { ++fake_.calls; }
  ~FakeCall() override { --fake_.calls; }
  FakeCall(const FakeCall&) = delete;
  FakeCall& operator=(const FakeCall&) = delete;

 protected:
  Fake& fake_;
  const std::shared_ptr<Answers> answers_;
};

class Range final : public FakeCall {
 public:
  using FakeCall::FakeCall;
  void on_message(const Message& message) override {
    const auto& request = static_cast<const etcdserverpb::RangeRequest&>(message);
    if (request.key() == "error") {
      return answers_->finish({.code = Status::Code::not_found, .text = "100 % \"gone\"\nä"});
    }
    if (request.key() == "wait") return fake_.waiting.push_back(answers_);
    etcdserverpb::RangeResponse response;
    response.set_count(1);
    response.set_more(request.key() == "room" && answers_->has_room());
    auto* const found = response.add_kvs();
    found->set_key(request.key());
    found->set_value(request.key() == "big" ? std::string(std::size_t{1} << 20, 'v') : request.range_end());
    answers_->send(response);
    answers_->finish({});
  }
};

class Put final : public FakeCall {
 public:
  using FakeCall::FakeCall;
  void on_message(const Message& /*message*/) override {
    ++fake_.puts;
    answers_->send(etcdserverpb::PutResponse());
    answers_->finish({});
  }
};

class Watch final : public FakeCall {
 public:
  using FakeCall::FakeCall;
  void on_message(const Message& message) override {
    const auto& request = static_cast<const etcdserverpb::WatchRequest&>(message).create_request();
    if (request.key() == "end") return answers_->finish({});
    if (request.key() == "wait") return fake_.waiting.push_back(answers_);
    if (request.key() == "flood") return send_next();
    if (request.key() == "push") {
      while (left_-- > 0) send_value();
      return;
    }
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    response.set_watch_id(++requests_);
    answers_->send(response);
  }
  void on_last_message() override { fake_.has_last_message = true; }
  void on_drained() override {
    if (is_flooding_) send_next();
  }

 private:
  void send_value() {
    etcdserverpb::WatchResponse response;
    response.add_events()->mutable_kv()->set_value(std::string(std::size_t{64} << 10, 'v'));
    answers_->send(response);
  }
  void send_next() {
    is_flooding_ = left_-- > 0;
    if (is_flooding_) return send_value();
    answers_->finish({});
  }

  int left_ = fake_.flood;
  bool is_flooding_ = false;
  std::int64_t requests_ = 0;
};

class Snapshot final : public FakeCall {
 public:
  using FakeCall::FakeCall;
  void on_message(const Message& /*message*/) override {
    etcdserverpb::SnapshotResponse response;
    for (std::uint64_t left = 3; left-- > 0;) {
      response.set_remaining_bytes(left);
      response.set_blob("blob");
      answers_->send(response);
    }
    answers_->finish({});
  }
};

template <class Request, class Response, class Made>
Method method(Fake& fake, bool is_stream) {
  return {
      .request = std::make_unique<Request>(),
      .answer = std::make_unique<Response>(),
      .is_stream = is_stream,
      .begin = [&fake](std::shared_ptr<Answers> answers) { return std::make_unique<Made>(fake, std::move(answers)); }};
}

}  // namespace

Methods fake_methods(Fake& fake) {
  using namespace etcdserverpb;  // NOLINT: many names
  Methods methods;
  methods.emplace("/etcdserverpb.KV/Range", method<RangeRequest, RangeResponse, test::Range>(fake, false));
  methods.emplace("/etcdserverpb.KV/Put", method<PutRequest, PutResponse, test::Put>(fake, false));
  methods.emplace("/etcdserverpb.Watch/Watch", method<WatchRequest, WatchResponse, test::Watch>(fake, true));
  methods.emplace("/etcdserverpb.Maintenance/Snapshot",
                  method<SnapshotRequest, SnapshotResponse, test::Snapshot>(fake, true));
  return methods;
}

}  // namespace zraft::etcd::test
