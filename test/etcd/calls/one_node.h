// SPDX-License-Identifier: Apache-2.0
//
// Test fixture for the calls of etcd clients. The test plays the only node, with a real store.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "test/client/long_bench.h"
#include "zraft/etcd/group/watch_hub.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::etcd::test {

// What the client of a call was told.
struct Told final : Answers {
  explicit Told(const node::Principal* who) : principal(who) {}
  void send(const google::protobuf::Message& answer) override { answers.push_back(answer.SerializeAsString()); }
  void begin_parts(std::size_t size) override {
    answers.emplace_back();
    announced = size;
  }
  void send_part(BytesView part) override { answers.back() += part; }
  [[nodiscard]] bool has_room() const override { return is_room_left; }
  void finish(Status status) override { end = std::move(status); }
  [[nodiscard]] std::size_t queued_bytes() const override { return unread; }
  [[nodiscard]] const node::Principal* client() const override { return principal; }
  [[nodiscard]] std::string remote() const override { return "192.0.2.1:5000"; }
  [[nodiscard]] Instant deadline() const override { return Instant::never(); }

  template <class Answer>
  [[nodiscard]] Answer last() const {
    Answer answer;
    EXPECT_TRUE(!answers.empty() && answer.ParseFromString(answers.back())) << (end ? end->text : "no answer");
    return answer;
  }

  const node::Principal* principal;  // null: there are no roles
  std::vector<std::string> answers;
  std::optional<Status> end;
  std::size_t unread = 0;
  std::size_t announced = 0;  // of the answer in parts
  bool is_room_left = true;
};

class OneNode : public client::test::LongBench {
 protected:
  struct Running {
    std::shared_ptr<Told> heard;
    std::unique_ptr<Call> call;
  };

  Running begin_call(const std::string& method, const google::protobuf::Message& request) {
    auto heard = std::make_shared<Told>(nullptr);
    auto call = methods_.at(method).begin(heard);
    call->on_message(request);
    return {std::move(heard), std::move(call)};
  }
  void answer_look(const Ask& ask) override {
    net::PeerStatus here{.group = "kv", .role = "leader", .leader = "x@a:1", .term = {1}};
    here.membership = raft::membership_of({{{1}, "x@a:1"}});
    reply(ask, net::Status{.host = "a:1", .version = "1", .peers = {here}});
  }
  Bytes applied(BytesView command) { return store_.apply({.index = {++index_}, .data = command}).result; }
  kv::RevisionOutcome apply(const kv::RevisionCommand& command) {
    return *kv::decode_revision_outcome(applied(encode(command)));
  }
  // Answers the requests of the calls.
  void serve() {
    for (const Ask& ask : fresh()) {
      if (ask.is<net::OpenSession>()) {
        reply(ask, net::SessionOpened{{9}});
      } else if (ask.is<net::SessionWrite>()) {
        reply(ask, net::Data{applied(ask.body<net::SessionWrite>().data)});
      } else if (ask.is<net::Query>()) {
        query_ = ask.body<net::Query>().data;
        if (before_each_read_) before_each_read_();
        reply(ask, net::Data{store_.query(ask.body<net::Query>().data)->result});
      } else if (ask.is<net::QueryChanges>()) {
        following_.push_back(ask);
      }
    }
    std::erase_if(following_, [this](const Ask& ask) {
      const auto& wanted = ask.body<net::QueryChanges>();
      if (index_ <= wanted.after.value) return false;
      reply(ask, net::Data{store_.query(wanted.data)->result});
      return true;
    });
  }
  void serve_for(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      serve();
      wait_ms(10);
    }
  }

  machines::MemoryKv store_;
  std::function<void()> before_each_read_;  // what other clients do meanwhile
  Bytes query_;                             // of that read
  std::uint64_t index_ = 1;
  std::vector<Ask> following_;  // wait for the next change
  std::optional<Group> group_;
  std::optional<WatchHub> watches_;
  Methods methods_;
};

}  // namespace zraft::etcd::test
