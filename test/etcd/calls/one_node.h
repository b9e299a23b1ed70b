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
#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::etcd::test {

// Records everything that the server sends to the client of one call.
struct Told final : Answers {
  explicit Told(const node::Principal* who) : principal(who) {}
  void send(const google::protobuf::Message& answer) override { answers.push_back(answer.SerializeAsString()); }
  void begin_parts(std::size_t size) override {
    answers.emplace_back();
    announced = size;
  }
  void send_part(BytesView part) override {
    answers.back() += part;
    if (keeps_pieces) unread += part.size();
  }
  [[nodiscard]] bool has_room() const override { return is_room_left; }
  void give_room() {
    is_room_left = true;
    room()->notify();
  }
  void send_encoded(Pieces answer) override {
    answers.emplace_back();
    for (const Piece& piece : answer) answers.back() += piece.bytes;
    if (!keeps_pieces) return;
    unread += size_of(answer);
    pieces.insert(pieces.end(), answer.begin(), answer.end());
  }
  void finish(Status status) override { end = std::move(status); }
  [[nodiscard]] std::size_t queued_bytes() const override { return unread; }
  [[nodiscard]] const node::Principal* client() const override { return principal; }
  [[nodiscard]] bool is_json() const override { return speaks_json; }
  [[nodiscard]] std::string remote() const override { return "192.0.2.1:5000"; }
  [[nodiscard]] Instant deadline() const override { return Instant::never(); }

  template <class Answer>
  [[nodiscard]] Answer last() const {
    Answer answer;
    EXPECT_TRUE(!answers.empty() && answer.ParseFromString(answers.back())) << (end ? end->text : "no answer");
    return answer;
  }

  const node::Principal* principal;  // null if the node has no roles
  std::vector<std::string> answers;
  std::optional<Status> end;
  std::size_t unread = 0;
  std::size_t announced = 0;  // the announced size of an answer that is sent in parts
  bool is_room_left = true;
  bool speaks_json = false;
  bool keeps_pieces = false;  // hold the sent pieces, as the transport does for a client that does not read
  Pieces pieces;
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
    status_.membership = raft::membership_of({{{1}, "x@a:1"}});
    reply(ask, net::Status{.host = "a:1", .version = "1", .peers = {status_}});
  }
  ServedGroup& serve_group(ServedGroupOptions options = {}) {
    options.group.own_address = "a:1";
    return group_.emplace(loop_, network_, std::move(options), Random(3));
  }
  Bytes applied(BytesView command) {
    ++index_;
    if (version_ != 0) store_.begin_entry({.index = {index_}, .time = {loop_.now().ns}, .version = version_});
    return store_.apply({.index = {index_}, .time = {version_ == 0 ? 0 : loop_.now().ns}, .data = command}).result;
  }
  kv::RevisionOutcome apply(const kv::RevisionCommand& command) {
    return *kv::decode_revision_outcome(applied(encode(command)));
  }
  void answer_read(const Ask& ask, BytesView query) {
    const Error refusal =
        refuse_read_ ? refuse_read_(*kv::decode_revision_query(kv::split_signed(query).message)) : Error();
    if (refusal.code != Code::ok) return reply(ask, refusal, {}, net::Data{});
    Bytes answer = store_.query(query)->result;
    bytes_read_ += answer.size();
    reply(ask, net::Data{.data = std::move(answer), .index = {index_ + further_entries_}, .time = {loop_.now().ns}});
  }
  // Plays the node: answers the requests that the calls have sent to the group.
  void serve() {
    for (const Ask& ask : fresh()) {
      if (ask.is<net::OpenSession>()) {
        reply(ask, net::SessionOpened{{9}});
      } else if (ask.is<net::SessionWrite>()) {
        const Bytes command(ask.body<net::SessionWrite>().data.bytes);
        const bool is_too_new = version_ != 0 && store_.version_needed(command) > version_;
        is_too_new ? reply(ask, Error{Code::unsupported, "upgrade"}, {}, net::Data{})
                   : reply(ask, net::Data{applied(command)});
      } else if (ask.is<net::Propose>()) {
        EXPECT_TRUE(kv::is_urgent(kv::split_signed(ask.body<net::Propose>().data).message));
        reply(ask, net::Data{applied(ask.body<net::Propose>().data)});
      } else if (ask.is<net::Query>()) {
        query_ = ask.body<net::Query>().data;
        if (before_each_read_) before_each_read_();
        answer_read(ask, ask.body<net::Query>().data);
      } else if (ask.is<net::QueryChanges>()) {
        following_.push_back(ask);
        following_until_ = in_ms(2'000);
      }
    }
    std::erase_if(following_, [this](const Ask& ask) {
      const auto& wanted = ask.body<net::QueryChanges>();
      const bool has_changed = index_ + further_entries_ > wanted.after.value && !has_restarted_;
      if (!has_changed && loop_.now() < following_until_) return false;
      answer_read(ask, wanted.data);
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
  std::function<void()> before_each_read_;  // simulates other clients between two reads
  Bytes query_;                             // the query of the current read
  std::function<Error(const kv::RevisionQuery&)> refuse_read_;
  std::uint16_t version_ = 0;  // the group's version, which `status_` does not report; 0 if the store knows none
  std::size_t bytes_read_ = 0;
  std::uint64_t index_ = 1;
  std::uint64_t further_entries_ = 0;  // the number of log entries that have created no revision
  bool has_restarted_ = false;         // as after a restart, the member knows of no entry with a change
  std::vector<Ask> following_;         // the QueryChanges requests that wait for the next change
  Instant following_until_;
  net::PeerStatus status_{.group = "kv", .role = "leader", .leader = "x@a:1", .term = {1}, .has_revisions = true};
  std::optional<ServedGroup> group_;
  Methods methods_;
};

}  // namespace zraft::etcd::test
