// SPDX-License-Identifier: Apache-2.0
//
// gRPC and JSON over HTTP/2: one connection without a socket, with a client of nghttp2.
#include <gtest/gtest.h>
#include <zlib.h>

#include <algorithm>

#include "test/etcd/transport/http2_client.h"
#include "test/etcd/transport/protocol_world.h"
#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/etcd/transport/http2_session.h"

namespace zraft::etcd {
namespace {

using test::Answer;
using test::framed;
using test::watch_of;

const std::string range = "/etcdserverpb.KV/Range";
const std::string watch = "/etcdserverpb.Watch/Watch";
constexpr std::array<std::uint8_t, 8> probe_of_go = {2, 4, 16, 16, 9, 14, 7, 7};

Bytes range_of(const std::string& key, const std::string& range_end = "") {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(range_end);
  return framed(request);
}

TEST(ParsedRequest, KeepsLittleMemoryOfEarlierOnes) {
  Method method;
  method.request = std::make_unique<etcdserverpb::TxnRequest>();
  for (int position = 0; position < 100; ++position) {
    etcdserverpb::TxnRequest request;
    for (int before = 0; before < position; ++before) request.add_compare();
    request.add_compare()->set_key(std::string(position == 0 ? 1'000'000 : 30'000, 'k'));
    ASSERT_NE(parse_request(method, request.SerializeAsString()), nullptr);
  }
  EXPECT_LT(method.request->SpaceUsedLong(), 200'000U);
}

class GrpcTest : public testing::Test {
 protected:
  void SetUp() override { open(); }

  void open(ServiceOptions options = {}, std::int32_t stream_window = 1 << 20) {
    world_ = std::make_unique<test::ProtocolWorld<Http2Session>>(std::move(options));
    client_ = std::make_unique<test::Http2Client>(stream_window);
  }
  // Moves bytes in both directions until none are left.
  void run() {
    for (;;) {
      const Bytes to_server = client_->take_output();
      EXPECT_TRUE(to_server.empty() || world_->receive(to_server));
      const Bytes to_client = world_->take_output();
      client_->receive(to_client);
      if (to_server.empty() && to_client.empty()) return;
    }
  }
  Answer call(const std::string& path, const Bytes& body, const test::Http2Client::Fields& more = {}) {
    const std::int32_t stream = client_->call(path, body, true, more);
    run();
    return client_->answer(stream);
  }

  std::unique_ptr<test::ProtocolWorld<Http2Session>> world_;
  std::unique_ptr<test::Http2Client> client_;
};

TEST_F(GrpcTest, AServiceThatIsHeldSaysNothingUntilItIsReleased) {
  open({.is_held = true});
  EXPECT_TRUE(world_->receive(client_->take_output()));
  EXPECT_EQ(world_->take_output(), "");
  world_->release();
  EXPECT_NE(world_->take_output(), "");
}

TEST_F(GrpcTest, AServiceThatStaysHeldSendsItsClientAwayAndRunsNoLaterCall) {
  open({.is_held = true});
  EXPECT_TRUE(world_->receive(client_->take_output()));
  for (int second = 0; second < 3; ++second) {
    EXPECT_EQ(world_->take_output(), "");
    EXPECT_TRUE(world_->session->check({}));
  }
  const Answer late = call(range, range_of("key", "value"));
  EXPECT_TRUE(client_->has_goaway());
  EXPECT_EQ(late.error, 7U) << "REFUSED_STREAM, after which a client may repeat any call";
  EXPECT_TRUE(world_->session->is_over());
}

TEST_F(GrpcTest, AServiceThatStaysHeldAnswersAClientThatHasNotWaited) {
  open({.is_held = true});
  const std::int32_t early = client_->call(range, range_of("key", "value"));
  EXPECT_TRUE(world_->receive(client_->take_output()));
  for (int second = 0; second < 3; ++second) {
    EXPECT_EQ(world_->take_output(), "");
    EXPECT_TRUE(world_->session->check({}));
  }
  client_->receive(world_->take_output());
  EXPECT_TRUE(client_->has_goaway());
  EXPECT_EQ(client_->answer(early).field("grpc-status"), "0");
}

TEST_F(GrpcTest, AnswersACall) {
  const Answer answer = call(range, range_of("key", "value"));
  EXPECT_EQ(answer.field(":status"), "200");
  EXPECT_EQ(answer.field("content-type"), "application/grpc");
  EXPECT_EQ(answer.field("grpc-status"), "0");
  EXPECT_TRUE(answer.is_closed);
  EXPECT_EQ(answer.error, 0U);
  etcdserverpb::RangeResponse response;
  ASSERT_EQ(answer.messages().size(), 1U);
  ASSERT_TRUE(response.ParseFromString(answer.messages()[0]));
  EXPECT_EQ(response.kvs(0).value(), "value");
  EXPECT_EQ(world_->fake.calls, 0);
  EXPECT_EQ(world_->session->memory(), 0U);
}

TEST_F(GrpcTest, AnswersTheSameHoweverTheBytesAreSplit) {
  for (std::size_t size = 1; size < 40; ++size) {
    open();
    const std::int32_t stream = client_->call(range, range_of("key", "value"));
    const Bytes input = client_->take_output();
    for (std::size_t at = 0; at < input.size(); at += size) {
      ASSERT_TRUE(world_->receive(BytesView(input).substr(at, size)));
    }
    client_->receive(world_->take_output());
    EXPECT_EQ(client_->answer(stream).field("grpc-status"), "0") << size;
    EXPECT_EQ(client_->answer(stream).messages().size(), 1U) << size;
  }
}

TEST_F(GrpcTest, SendsLargeAnswersCompletely) {
  const Answer answer = call(range, range_of("big"));
  ASSERT_EQ(answer.messages().size(), 1U);
  EXPECT_GT(answer.messages()[0].size(), std::size_t{1} << 20);
  EXPECT_EQ(answer.field("grpc-status"), "0");
  EXPECT_EQ(world_->session->memory(), 0U);
}

TEST_F(GrpcTest, EncodesTheTextOfAnError) {
  const Answer answer = call(range, range_of("error"));
  EXPECT_EQ(answer.field(":status"), "200");
  EXPECT_EQ(answer.field("grpc-status"), "5");
  EXPECT_EQ(answer.field("grpc-message"), "100 %25 \"gone\"%0A%C3%A4");
  EXPECT_TRUE(answer.body.empty());
}

TEST_F(GrpcTest, SaysWhatToUseInsteadOfAnUnknownMethod) {
  open({.instead = [](std::string_view method) { return "not " + std::string(method); }});
  const Answer answer = call("/etcdserverpb.Auth/UserAdd", "");
  EXPECT_EQ(answer.field("grpc-status"), "12");
  EXPECT_EQ(answer.field("grpc-message"), "unknown method /etcdserverpb.Auth/UserAdd; not /etcdserverpb.Auth/UserAdd");
}

TEST_F(GrpcTest, RefusesBadRequests) {
  const auto status = [&](const Bytes& body, const test::Http2Client::Fields& more = {}) {
    return call(range, body, more).field("grpc-status");
  };
  EXPECT_EQ(status(""), "12") << "no request";
  EXPECT_EQ(status(range_of("a") + range_of("wait") + range_of("a")), "0") << "ended by the first request";
  EXPECT_EQ(status(range_of("wait") + range_of("a")), "12") << "two requests";
  EXPECT_EQ(status(range_of("a").substr(0, 6)), "13") << "cut off";
  EXPECT_EQ(status(Bytes("\0\0\0\0\3abc", 8)), "13") << "not a message of protobuf";
  EXPECT_EQ(status(range_of("a"), {{"grpc-timeout", "soon"}}), "13");
  const Answer compressed = call(range, Bytes("\1\0\0\0\0", 5));
  EXPECT_EQ(compressed.field("grpc-status"), "12");
  EXPECT_EQ(compressed.field("grpc-accept-encoding"), "identity,deflate,gzip");
  EXPECT_EQ(status(Bytes("\1\0\0\0\3abc", 8), {{"grpc-encoding", "gzip"}}), "13") << "not compressed";
  const Answer web = call(range, range_of("a"), {{"content-type", "application/grpc-web"}});
  EXPECT_EQ(web.field(":status"), "415");
  world_->fake.waiting.clear();
  EXPECT_EQ(world_->fake.calls, 0);
}

TEST_F(GrpcTest, DecompressesRequests) {
  const auto compressed = [](const Bytes& message, int format) {
    z_stream stream{};
    EXPECT_EQ(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, format, 8, Z_DEFAULT_STRATEGY), Z_OK);
    Bytes out(deflateBound(&stream, message.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(message.data()));
    stream.avail_in = static_cast<uInt>(message.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out.resize(stream.total_out);
    deflateEnd(&stream);
    Bytes prefix(5, '\1');
    for (std::size_t at = 1; at < 5; ++at) prefix[at] = static_cast<char>(out.size() >> (8 * (4 - at)));
    return prefix + out;
  };
  constexpr int zlib = MAX_WBITS;
  constexpr int gzip = MAX_WBITS + 16;
  for (const auto& [name, format] : {std::pair("gzip", gzip), {"deflate", zlib}}) {
    const Bytes message = range_of("key", std::string(50'000, 'v')).substr(5);
    const Answer answer = call(range, compressed(message, format), {{"grpc-encoding", name}});
    ASSERT_EQ(answer.messages().size(), 1U) << answer.field("grpc-message");
    etcdserverpb::RangeResponse response;
    ASSERT_TRUE(response.ParseFromString(answer.messages()[0]));
    EXPECT_EQ(response.kvs(0).value().size(), 50'000U);
  }
  const Bytes bomb = compressed(Bytes(std::size_t{100} << 20, 'x'), gzip);
  EXPECT_EQ(call(range, bomb, {{"grpc-encoding", "gzip"}}).field("grpc-status"), "8");
  EXPECT_EQ(call(range, range_of("a"), {{"grpc-encoding", "gzip"}}).field("grpc-status"), "0") << "not each message is";
}

TEST_F(GrpcTest, RefusesLargeRequestsAsEtcdDoes) {
  const Answer large = call(range, range_of(std::string(std::size_t{1600} << 10, 'k')));
  EXPECT_EQ(large.field("grpc-status"), "3");
  EXPECT_EQ(large.field("grpc-message"), "etcdserver: request is too large");
  const Answer larger = call(range, range_of(std::string(std::size_t{2100} << 10, 'k')));
  EXPECT_EQ(larger.field("grpc-status"), "8");
  EXPECT_TRUE(larger.field("grpc-message").starts_with("grpc: received message larger than max ("));
  EXPECT_EQ(world_->session->memory(), 0U);
}

TEST_F(GrpcTest, RefusesAMessageWithTooManyFieldsBeforeItIsParsed) {
  ServiceOptions options;
  options.limits.message_fields = 100;
  open(options);
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("end");
  request.mutable_create_request()->set_range_end(std::string(10'000, 'k'));
  EXPECT_EQ(call(watch, framed(request)).field("grpc-status"), "0");
  auto& unknown = *request.GetReflection()->MutableUnknownFields(&request);
  for (int count = 0; count < 100; ++count) unknown.AddVarint(15, 0);
  EXPECT_EQ(call(watch, framed(request)).field("grpc-status"), "8");

  etcdserverpb::TxnRequest nested;
  for (int count = 0; count < 60; ++count) nested.add_success()->mutable_request_txn()->add_compare()->set_key("a");
  EXPECT_TRUE(has_more_fields(nested, nested.SerializeAsString(), 239));
  EXPECT_FALSE(has_more_fields(nested, nested.SerializeAsString(), 240));
}

TEST_F(GrpcTest, AnswersEachMessageOfAStream) {
  const std::int32_t stream = client_->call(watch, watch_of("a") + watch_of("b"), false);
  run();
  EXPECT_EQ(client_->answer(stream).messages().size(), 2U);
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "");
  client_->send(stream, watch_of("c"), true);
  run();
  EXPECT_EQ(client_->answer(stream).messages().size(), 3U);
  EXPECT_TRUE(world_->fake.has_last_message);
  EXPECT_EQ(world_->fake.calls, 1) << "the client may still read";
}

TEST_F(GrpcTest, EndsAStreamWhileTheClientSends) {
  const std::int32_t stream = client_->call(watch, watch_of("a") + watch_of("end"), false);
  run();
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "0");
  EXPECT_TRUE(client_->answer(stream).is_closed);
  EXPECT_EQ(world_->fake.calls, 0);
}

TEST_F(GrpcTest, SendsTheNextAnswerWhenTheOneBeforeHasLeft) {
  world_->fake.flood = 100;
  const Answer answer = call(watch, watch_of("flood"));
  EXPECT_EQ(answer.messages().size(), 100U);
  EXPECT_EQ(answer.field("grpc-status"), "0");
}

TEST_F(GrpcTest, ALargeRequestWaitsUntilAnEarlierOneIsAnswered) {
  ServiceOptions options;
  options.limits.admitted_bytes = 400'000;
  options.limits.waiting_bytes = 400'000;
  options.limits.first_window = 65'535;
  open(options);
  run();
  const Bytes large = range_of("wait", std::string(300'000, 'x'));
  const std::int32_t first = client_->call(range, large);
  const std::int32_t second = client_->call(range, large);
  run();
  EXPECT_EQ(world_->fake.waiting.size(), 1U);
  EXPECT_EQ(call(range, range_of("small")).field("grpc-status"), "0");
  std::array<std::int32_t, 6> further{};
  for (std::int32_t& stream : further) stream = client_->call(range, large);
  run();
  const auto message_of = [this](std::int32_t stream) { return client_->answer(stream).field("grpc-message"); };
  EXPECT_EQ(std::ranges::count(further, "etcdserver: too many requests", message_of), 2) << "five windows fit";
  for (const std::int32_t stream : {first, second}) {
    ASSERT_EQ(world_->fake.waiting.size(), 1U);
    std::exchange(world_->fake.waiting, {}).front()->finish({});
    run();
    EXPECT_EQ(client_->answer(stream).field("grpc-status"), "0");
    world_->loop.advance(Duration::milliseconds(5));
    run();
  }
}

TEST_F(GrpcTest, CallsAndStreamsAreRefusedWhenTheirMemoryIsUsed) {
  ServiceOptions options{.streams = node::Allowance(10'000)};
  options.limits.call_bytes = 4'000;
  open(options);
  const std::int32_t stream = client_->call(watch, watch_of("a"), false);
  EXPECT_EQ(call(watch, watch_of("end")).field("grpc-status"), "8");
  EXPECT_EQ(call(range, range_of("wait")).field("grpc-status"), "") << "streams leave room for other calls";
  EXPECT_EQ(call(range, range_of("key")).field("grpc-status"), "8");
  EXPECT_EQ(call("/v3/kv/range", "{}", {{"content-type", "text"}}).field(":status"), "429");
  client_->cancel(stream);
  run();
  EXPECT_EQ(call(watch, watch_of("end")).field("grpc-status"), "0");
}

TEST_F(GrpcTest, KeepsWhatAClientDoesNotTake) {
  open({}, 1000);
  world_->fake.flood = 1;
  const std::int32_t stream = client_->call(watch, watch_of("push"), false);
  ASSERT_TRUE(world_->receive(client_->take_output()));
  EXPECT_LT(world_->take_output().size(), 2000U);
  EXPECT_GT(world_->session->memory(), 60'000U);
  client_->cancel(stream);
  ASSERT_TRUE(world_->receive(client_->take_output()));
  EXPECT_EQ(world_->session->memory(), 0U);
  EXPECT_EQ(world_->fake.calls, 0);
}

TEST_F(GrpcTest, SharesAnEncodedAnswerUntilItIsSent) {
  etcdserverpb::RangeResponse response;
  response.add_kvs()->set_value(std::string(100'000, 'v'));
  const Piece shared = piece_of(response.SerializeAsString());
  const std::int32_t binary = client_->call(range, range_of("wait"));
  const std::int32_t json = client_->call("/v3/kv/range", R"({"key":"d2FpdA=="})", true, {{"content-type", "text"}});
  run();
  for (const auto& answers : world_->fake.waiting) {
    answers->send_encoded({{shared.owner, shared.bytes.substr(0, 3)}, {}, {shared.owner, shared.bytes.substr(3)}});
    EXPECT_LT(world_->session->memory(), 100U);
  }
  EXPECT_GT(world_->fake.waiting.at(0)->queued_bytes(), 100'000U);
  for (const auto& answers : world_->fake.waiting) answers->finish({});
  run();
  EXPECT_EQ(client_->answer(binary).messages(), std::vector{Bytes(shared.bytes)});
  EXPECT_EQ(client_->answer(json).body, to_json(response));
  EXPECT_EQ(shared.owner.use_count(), 1);
  EXPECT_EQ(world_->session->memory(), 0U);
}

TEST_F(GrpcTest, SendsAnAnswerInParts) {
  etcdserverpb::RangeResponse response;
  for (const char* key : {"a", "b", "c"}) response.add_kvs()->set_key(key);
  const Bytes encoded = response.SerializeAsString();
  const std::int32_t binary = client_->call(range, range_of("wait"));
  const std::int32_t json = client_->call("/v3/kv/range", R"({"key":"d2FpdA=="})", true, {{"content-type", "text"}});
  run();
  for (const auto& answers : world_->fake.waiting) {
    answers->begin_parts(encoded.size());
    for (const char byte : encoded) {
      answers->send_part({&byte, 1});
      run();
    }
    answers->finish({});
  }
  run();
  EXPECT_EQ(client_->answer(binary).messages(), std::vector{encoded});
  EXPECT_EQ(client_->answer(json).body, to_json(response));
}

TEST_F(GrpcTest, RefusesAnAnswerAboveTheLimitOfGrpc) {
  const std::int32_t stream = client_->call(range, range_of("wait"));
  run();
  world_->fake.waiting.at(0)->begin_parts(std::size_t{1} << 31);
  run();
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "8");
  EXPECT_EQ(client_->answer(stream).field("grpc-message"),
            "grpc: trying to send message larger than max (2147483648 vs. 2147483647)");
}

TEST_F(GrpcTest, DestroysACancelledCall) {
  const std::int32_t stream = client_->call(range, range_of("wait"));
  run();
  EXPECT_EQ(world_->fake.calls, 1);
  client_->cancel(stream);
  run();
  EXPECT_EQ(world_->fake.calls, 0);
  const auto& answers = world_->fake.waiting.at(0);
  answers->send(etcdserverpb::RangeResponse());
  answers->finish({});
  EXPECT_EQ(answers->queued_bytes(), 0U);
  EXPECT_EQ(answers->client(), nullptr);
  run();
}

TEST_F(GrpcTest, KeepsAnswersAliveAfterTheConnection) {
  client_->call(range, range_of("wait"));
  run();
  world_->session.reset();
  EXPECT_EQ(world_->fake.calls, 0);
  world_->fake.waiting.at(0)->finish({});
}

TEST_F(GrpcTest, EndsACallAtItsDeadline) {
  const std::int32_t stream = client_->call(range, range_of("wait"), true, {{"grpc-timeout", "1500m"}});
  run();
  EXPECT_EQ(world_->fake.waiting.at(0)->deadline() - world_->loop.now(), Duration::milliseconds(1500));
  EXPECT_TRUE(world_->session->check(world_->loop.now() + Duration::seconds(1)));
  run();
  EXPECT_FALSE(client_->answer(stream).is_closed);
  EXPECT_TRUE(world_->session->check(world_->loop.now() + Duration::seconds(2)));
  run();
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "4");
}

TEST_F(GrpcTest, EndsACallWhoseRequestDoesNotArrive) {
  const std::int32_t stream = client_->call(range, range_of("a").substr(0, 6), false);
  const std::int32_t idle = client_->call(watch, "", false);
  run();
  for (int second = 0; second < 30; ++second) EXPECT_TRUE(world_->session->check(world_->loop.now()));
  run();
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "4");
  EXPECT_FALSE(client_->answer(idle).is_closed) << "a stream may be silent for ever";
}

TEST_F(GrpcTest, EndsAConnectionThatSaysNothing) {
  bool is_open = true;
  for (int second = 0; second < 30 && is_open; ++second) is_open = world_->session->check(world_->loop.now());
  EXPECT_FALSE(is_open);
}

TEST_F(GrpcTest, RefusesTooManyCalls) {
  Limits limits;
  limits.calls_per_connection = 2;
  open({.limits = limits});
  for (int i = 0; i < 2; ++i) client_->call(range, range_of("wait"));
  const Answer answer = call(range, range_of("a"));
  EXPECT_EQ(answer.field("grpc-status"), "8");
  EXPECT_EQ(answer.field("grpc-message"), "etcdserver: too many requests");
  EXPECT_EQ(call("/livez", "", {{":method", "GET"}, {"content-type", "text"}}).field(":status"), "200");
}

TEST_F(GrpcTest, RefusesLargeHeaders) {
  const Answer answer = call(range, range_of("a"), {{"token", std::string(40'000, 't')}});
  EXPECT_EQ(answer.field("grpc-status"), "8");
  EXPECT_EQ(call(range, range_of("a")).field("grpc-status"), "0") << "the connection still works";
}

TEST_F(GrpcTest, TellsClientsThatTheServerStops) {
  const std::int32_t stream = client_->call(range, range_of("wait"));
  run();
  world_->session->stop();
  run();
  EXPECT_EQ(client_->answer(stream).field("grpc-status"), "14");
  EXPECT_EQ(client_->answer(stream).field("grpc-message"), "etcdserver: server stopped");
  EXPECT_TRUE(client_->has_goaway());
}

TEST_F(GrpcTest, AnswersPings) {
  client_->ping();
  run();
  EXPECT_EQ(client_->pongs(), 1);
}

TEST_F(GrpcTest, APingThatMeasuresSmallAnswersWaitsForTheNextCheck) {
  client_->ping(probe_of_go);
  EXPECT_EQ(call(range, range_of("key", "value")).field("grpc-status"), "0");
  EXPECT_EQ(client_->pongs(), 0);
  client_->ping();
  run();
  EXPECT_EQ(client_->pongs(), 1) << "other pings do not wait behind it";
  for (int check = 0; check < 2; ++check) {
    EXPECT_TRUE(world_->session->check(world_->loop.now()));
    run();
    EXPECT_EQ(client_->pongs(), 2);
  }
}

// Go's client sizes its flow-control window by this ping. If the pong were delayed, the window would not grow.
TEST_F(GrpcTest, APingThatMeasuresLargeAnswersDoesNotWait) {
  const Bytes large = range_of("key", std::string(20'000, 'v'));
  client_->ping(probe_of_go);
  call(range, large);
  EXPECT_EQ(client_->pongs(), 1) << "it came before the answer";
  call(range, large);
  client_->ping(probe_of_go);
  run();
  EXPECT_EQ(client_->pongs(), 2) << "it came after the answer";
  client_->ping(probe_of_go);
  call(range, range_of("key", "value"));
  EXPECT_EQ(client_->pongs(), 2) << "the answers are small again";
}

TEST_F(GrpcTest, EndsAConnectionThatPingsAndDoesNotRead) {
  for (const auto& content : {std::array<std::uint8_t, 8>{}, probe_of_go}) {
    open();
    run();
    for (int count = 0; count < 2'000; ++count) client_->ping(content);
    EXPECT_FALSE(world_->session->receive(client_->take_output()));
  }
}

TEST_F(GrpcTest, EndsAConnectionThatIsNotHttp2) { EXPECT_FALSE(world_->receive("PRI * HTTP/9.9\r\n\r\nSM\r\n\r\n")); }

TEST_F(GrpcTest, JsonMayRequireALeaderToo) {
  open({.problem = [] { return "no leader"; }});
  world_->loop.advance(Duration::seconds(3));
  const test::Http2Client::Fields fields = {{"content-type", "application/json"}, {"grpc-metadata-hasleader", "true"}};
  EXPECT_EQ(call("/v3/kv/put", "{}", fields).field(":status"), "503");
  EXPECT_EQ(call(range, range_of("a"), {{"hasleader", "true"}}).field("grpc-status"), "14");
}

TEST_F(GrpcTest, ServesJsonToo) {
  const auto request = [&](const std::string& method, const std::string& path, const Bytes& body) {
    const std::int32_t stream = client_->request(
        {{":method", method}, {":scheme", "http"}, {":path", path}, {":authority", "127.0.0.1"}}, body);
    run();
    return client_->answer(stream);
  };
  const Answer answer = request("POST", "/v3/kv/range", R"({"key":"a2V5","range_end":"ZW5k"})");
  EXPECT_EQ(answer.field(":status"), "200");
  EXPECT_EQ(answer.field("content-type"), "application/json");
  EXPECT_EQ(answer.body, R"({"kvs":[{"key":"a2V5","value":"ZW5k"}],"count":"1"})");
  EXPECT_EQ(answer.field("content-length"), std::to_string(answer.body.size()));
  EXPECT_EQ(request("POST", "/v3/maintenance/snapshot", "{}").body,
            "{\"result\":{\"remaining_bytes\":\"2\",\"blob\":\"YmxvYg==\"}}\n"
            "{\"result\":{\"remaining_bytes\":\"1\",\"blob\":\"YmxvYg==\"}}\n"
            "{\"result\":{\"blob\":\"YmxvYg==\"}}\n");
  const Answer head = request("HEAD", "/version", "");
  EXPECT_EQ(head.field(":status"), "200");
  EXPECT_EQ(head.body, "");
  EXPECT_EQ(request("POST", "/v3/kv/range", std::string(std::size_t{3} << 20, ' ')).field(":status"), "413");
  EXPECT_EQ(world_->session->memory(), 0U);
}

TEST(MemoryOfStreams, AMethodWithItsOwnLeavesThatOfTheOthers) {
  zraft::test::ManualLoop loop;
  const Service service(loop, {.streams = streaming_call_bytes}, {});
  const Method limited{.is_stream = true, .own_memory = node::Allowance(streaming_call_bytes)};
  const node::Allowance::Share first = service.take_call(limited, 0, 0);
  EXPECT_EQ(service.take_call(limited, 0, 0), nullptr);
  EXPECT_NE(service.take_call({.is_stream = true}, 0, 0), nullptr);
}

}  // namespace
}  // namespace zraft::etcd
