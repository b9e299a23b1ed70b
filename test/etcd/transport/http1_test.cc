// SPDX-License-Identifier: Apache-2.0
//
// JSON over HTTP/1.1: one connection without a socket. Each input is also sent byte by byte.
#include <gtest/gtest.h>

#include "test/etcd/transport/protocol_world.h"
#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/messages/json_request.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/http/http1_session.h"

namespace zraft::etcd {
namespace {

using World = test::ProtocolWorld<http::Http1Session>;

// Sends the bytes at once and one by one, and expects the same answer.
Bytes answer_to(const Bytes& input) {
  World at_once;
  EXPECT_TRUE(at_once.receive(input));
  World one_by_one;
  for (const char byte : input) EXPECT_TRUE(one_by_one.receive({&byte, 1}));
  Bytes answer = at_once.take_output();
  EXPECT_EQ(answer, one_by_one.take_output()) << input;
  EXPECT_EQ(at_once.fake.calls, 0);
  return answer;
}

Bytes post(const std::string& path, const std::string& body, const std::string& more = "") {
  return "POST " + path + " HTTP/1.1\r\nHost: 127.0.0.1:2379\r\n" + more +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

std::string body_of(const Bytes& answer) {
  const std::size_t head = answer.find("\r\n\r\n");
  return head == Bytes::npos ? "no answer" : answer.substr(head + 4);
}

TEST(Http1, AnswersACall) {
  EXPECT_EQ(answer_to(post("/v3/kv/range", R"({"key":"a2V5","range_end":"ZW5k"})")),
            "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 51\r\n\r\n"
            R"({"kvs":[{"key":"a2V5","value":"ZW5k"}],"count":"1"})");
  EXPECT_EQ(body_of(answer_to(post("/v3/kv/put", ""))), "{}") << "an empty body is an empty message";
  EXPECT_EQ(body_of(answer_to(post("/v3/kv/put?x=y", R"({"unknown":{"field":1}})"))), "{}");
}

TEST(Http1, RefusesAMessageWithTooManyFields) {
  ServiceOptions options;
  options.limits.message_fields = 3;
  World world(options);
  EXPECT_TRUE(world.receive(post("/v3/kv/put", R"({"a":[{},{}]})")));
  EXPECT_TRUE(world.take_output().contains("too many parts"));
}

TEST(Http1, ALargeRequestWaitsForMemory) {
  ServiceOptions options;
  options.limits.admitted_bytes = 100'000;
  World world(options);
  const Bytes large = post("/v3/kv/put", "{}" + std::string(60'000, ' '), "Expect: 100-continue\r\n");
  const std::size_t head = large.find("{}");
  node::Allowance::Share of_others = options.limits.admitted_bytes.take(50'000);
  EXPECT_TRUE(world.receive(large.substr(0, head)));
  world.loop.advance(Duration::milliseconds(5));
  EXPECT_EQ(world.take_output(), "");
  EXPECT_TRUE(world.is_paused);
  of_others = nullptr;
  world.loop.advance(Duration::milliseconds(5));
  EXPECT_EQ(world.take_output(), "HTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_FALSE(world.is_paused);
  EXPECT_TRUE(world.receive(large.substr(head)));
  EXPECT_EQ(body_of(world.take_output()), "{}");

  of_others = options.limits.admitted_bytes.take(50'000);
  EXPECT_TRUE(world.receive(large + post("/v3/kv/range", R"({"key":"a2V5"})")));
  EXPECT_EQ(world.take_output(), "");
  of_others = nullptr;
  world.loop.advance(Duration::milliseconds(5));
  const Bytes answers = world.take_output();
  EXPECT_TRUE(answers.contains("{}HTTP/1.1 200") && answers.contains("a2V5")) << answers;
  EXPECT_EQ(options.limits.admitted_bytes.used(), 0U);
}

TEST(Http1, ARequestThatWaitsInVainLearnsWhy) {
  ServiceOptions options;
  options.limits.admitted_bytes = 10'000;
  World world(options);
  EXPECT_TRUE(world.receive(post("/v3/kv/put", std::string(60'000, ' '))));
  for (int second = 0; second <= 20; ++second) EXPECT_TRUE(world.session->check(world.loop.now()));
  const Bytes answer = world.take_output();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 503") && answer.contains("had no memory for the request")) << answer;
  EXPECT_TRUE(world.session->is_over());
}

TEST(Http1, ARequestDoesNotWaitIfItsSocketWouldNeedTooMuchMemory) {
  ServiceOptions options;
  options.limits.admitted_bytes = 10'000;
  options.limits.waiting_bytes = 10'000;
  World world(options);
  EXPECT_TRUE(world.receive(post("/v3/kv/put", std::string(60'000, ' '))));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 503"));
}

TEST(Http1, ReadsChunks) {
  const Bytes head = "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n";
  const Bytes answer = answer_to(head + "8;name=value\r\n{\"key\":\"\r\n6\r\na2V5\"}\r\n0\r\nTrailer: x\r\n\r\n");
  EXPECT_EQ(body_of(answer), R"({"kvs":[{"key":"a2V5"}],"count":"1"})");
  for (const char* bad : {"x\r\n", "-1\r\n", "2\r\nabc\r\n", "2\nab", "ffffffffffffffffff\r\n", "\r\n", "1 2\r\n"}) {
    EXPECT_TRUE(answer_to(head + bad).starts_with("HTTP/1.1 400 ")) << bad;
  }
  EXPECT_TRUE(answer_to(head + "ffffffff\r\n").starts_with("HTTP/1.1 413 "));
}

TEST(Http1, AnswersRequestsInOrder) {
  const Bytes range = post("/v3/kv/range", R"({"key":"d2FpdA=="})");
  World world;
  EXPECT_TRUE(world.receive(range + post("/v3/kv/put", "{}") + "GET /version HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_EQ(world.take_output(), "");
  EXPECT_EQ(world.fake.puts, 0) << "it waits for the answer before";
  world.fake.waiting.at(0)->finish({});
  const Bytes answers = world.take_output();
  EXPECT_EQ(world.fake.puts, 1);
  EXPECT_TRUE(answers.ends_with(R"({"etcdserver":"3.6.0","etcdcluster":"3.6.0","storage":"3.6.0"})")) << answers;
}

TEST(Http1, WritesStreamsLineByLine) {
  EXPECT_EQ(body_of(answer_to(post("/v3/watch", R"({"create_request":{}} {"create_request":{"key":"ZW5k"}})"))),
            "2b\r\n{\"result\":{\"watch_id\":\"1\",\"created\":true}}\n\r\n0\r\n\r\n");
  World old;
  EXPECT_TRUE(old.receive("POST /v3/maintenance/snapshot HTTP/1.0\r\n\r\n"));
  EXPECT_TRUE(body_of(old.take_output()).starts_with(R"({"result":{"remaining_bytes":"2")"));
  EXPECT_TRUE(old.session->is_over()) << "the end of the connection is the end of the body";
}

// A watch stream whose answers the test sends.
struct OpenWatch {
  OpenWatch() {
    EXPECT_TRUE(world.receive(post("/v3/watch", R"({"create_request":{"key":"d2FpdA=="}})")));
    large.mutable_header()->set_member_id(UINT64_MAX);
    for (std::size_t size = 0; size < 500; ++size) {
      mvccpb::Event& event = *large.add_events();
      event.set_type(size % 2 == 0 ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
      event.mutable_kv()->set_value(std::string(size, 'v'));
      event.mutable_prev_kv()->set_lease(-1);
    }
  }
  Answers& answers() { return *world.fake.waiting.at(0); }

  World world;
  etcdserverpb::WatchResponse large;
};

// Removes the first chunk from the body, and returns what it contains.
std::string take_chunk(std::string& body) {
  const std::size_t size = std::stoul(body, nullptr, 16);
  const std::size_t begin = body.find("\r\n") + 2;
  std::string chunk = body.substr(begin, size);
  EXPECT_EQ(body.substr(begin + size, 2), "\r\n");
  body.erase(0, begin + size + 2);
  return chunk;
}

TEST(Http1, EachAnswerOfAStreamIsOneChunk) {
  OpenWatch watch;
  const Bytes encoded = watch.large.SerializeAsString();
  etcdserverpb::WatchResponse with_text = watch.large;
  with_text.set_cancel_reason("<\"why\">");
  watch.answers().begin_parts_of({piece_of(Bytes(encoded))});
  for (std::size_t at = 0; at < encoded.size(); at += 4'099) watch.answers().send_part(encoded.substr(at, 4'099));
  watch.answers().send_encoded({piece_of(Bytes(encoded))});
  watch.answers().send(with_text);
  watch.answers().finish({});
  std::string body = body_of(watch.world.take_output());
  for (int count = 0; count < 2; ++count) {
    ASSERT_TRUE(take_chunk(body) == R"({"result":)" + to_json(watch.large) + "}\n");
  }
  std::string padded = take_chunk(body);
  std::erase(padded, ' ');
  EXPECT_TRUE(padded == R"({"result":)" + to_json(with_text) + "}\n");
  EXPECT_EQ(body, "0\r\n\r\n");
}

TEST(Http1, AStreamThatEndsWithinAChunkEndsItsConnection) {
  OpenWatch watch;
  const Bytes encoded = watch.large.SerializeAsString();
  watch.answers().begin_parts_of({piece_of(Bytes(encoded))});
  watch.answers().send_part(encoded.substr(0, 1'000));
  watch.answers().finish({.code = Status::Code::unavailable, .text = "why"});
  EXPECT_TRUE(watch.world.take_output().ends_with("\"code\":14}}\n"));
  EXPECT_TRUE(watch.world.session->is_over());
}

TEST(Http1, ReportsErrorsAsEtcdDoes) {
  const Bytes missing = answer_to(post("/v3/kv/range", R"({"key":"ZXJyb3I="})"));
  EXPECT_TRUE(missing.starts_with("HTTP/1.1 404 Not Found\r\n"));
  EXPECT_EQ(body_of(missing), R"({"error":"100 % \"gone\"\nä","code":5,"message":"100 % \"gone\"\nä"})");
  EXPECT_TRUE(answer_to(post("/v3/kv/range", "{")).starts_with("HTTP/1.1 400 "));
  EXPECT_TRUE(answer_to(post("/v3/watch", "{")).starts_with("HTTP/1.1 400 "));
  EXPECT_TRUE(answer_to(post("/v3/kv/range", std::string(10'000, '['))).starts_with("HTTP/1.1 400 "));
  EXPECT_TRUE(answer_to(post("/v3/kv/none", "{}")).starts_with("HTTP/1.1 404 "));
  EXPECT_TRUE(answer_to(post("/v3/auth/enable", "{}")).starts_with("HTTP/1.1 501 "));
  EXPECT_TRUE(answer_to("GET /v3/kv/range HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 501 "));
  EXPECT_TRUE(answer_to("GET / HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 404 "));
}

TEST(Http1, TheErrorOfAStreamIsAnObjectAlsoBeforeItsFirstAnswer) {
  const Bytes body = body_of(answer_to(post("/v3/watch", "{")));
  EXPECT_TRUE(body.starts_with(R"({"error":{"grpc_code":3,"http_code":400,)")) << body;
  EXPECT_TRUE(body.contains(R"(},"code":3,"message":")")) << body;
}

TEST(Http1, RefusesWhatIsNotClear) {
  const auto status = [](const Bytes& input) { return answer_to(input).substr(9, 3); };
  const Bytes line = "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\n";
  EXPECT_EQ(status("\x16\x03\x01"), "400") << "TLS";
  EXPECT_EQ(status("POST  /v3/kv/put HTTP/1.1\r\n\r\n"), "400");
  EXPECT_EQ(status("POST /v3/kv/put\r\n\r\n"), "400");
  EXPECT_EQ(status("POST v3 HTTP/1.1\r\nHost: a\r\n\r\n"), "400");
  EXPECT_EQ(status("POST / HTTP/2.1\r\nHost: a\r\n\r\n"), "505");
  EXPECT_EQ(status("POST / HTTP/1.1\r\n\r\n"), "400") << "no host";
  EXPECT_EQ(status(line + "Host: b\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Content-Length: +1\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Transfer-Encoding: gzip, chunked\r\n\r\n"), "501");
  EXPECT_EQ(status(line + "Name : value\r\n\r\n"), "400");
  EXPECT_EQ(status(line + " folded\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Name: a\nb\r\n\r\n"), "400");
  EXPECT_EQ(status(line + "Expect: more\r\n\r\n"), "417");
  EXPECT_EQ(status(line + "Content-Length: 99999999\r\n\r\n"), "413");
  EXPECT_EQ(status(line + "Name: " + std::string(40'000, 'v') + "\r\n\r\n"), "431");
}

TEST(Http1, RefusesWebPagesOfOtherSites) {
  World world;
  EXPECT_TRUE(world.receive(post("/v3/kv/put", "{}", "Origin: http://evil.example\r\n")));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 403 "));
  EXPECT_EQ(world.fake.puts, 0);
  EXPECT_TRUE(world.receive(post("/v3/kv/put", "{}", "Origin: http://127.0.0.1:2379\r\n")));
  EXPECT_EQ(world.fake.puts, 1);
}

TEST(Http1, KeepsTheConnectionAsTheClientWants) {
  const auto is_over = [](const Bytes& head) {
    World world;
    EXPECT_TRUE(world.receive(head + "\r\n"));
    EXPECT_TRUE(world.take_output().ends_with("\"}"));
    return world.session->is_over();
  };
  EXPECT_FALSE(is_over("GET /version HTTP/1.1\r\nHost: a\r\n"));
  EXPECT_TRUE(is_over("GET /version HTTP/1.1\r\nHost: a\r\nConnection: foo, Close\r\n"));
  EXPECT_TRUE(is_over("GET /health HTTP/1.0\r\n"));
  EXPECT_FALSE(is_over("GET /health HTTP/1.0\r\nConnection: keep-alive\r\n"));
}

TEST(Http1, InvitesTheBody) {
  World world;
  EXPECT_TRUE(
      world.receive("POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"));
  EXPECT_EQ(world.take_output(), "HTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_TRUE(world.receive("{}"));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 200 OK\r\n"));
}

TEST(Http1, ReportsTheHealth) {
  World world({.version = "3.6.7", .problem = [] { return "no leader"; }});
  EXPECT_TRUE(world.receive("GET /health HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_EQ(body_of(world.take_output()), R"({"health":"false","reason":"no leader"})");
  EXPECT_TRUE(world.receive("GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 503 "));
  EXPECT_TRUE(world.receive("GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 200 "));
  EXPECT_TRUE(world.receive("GET /version HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_EQ(body_of(world.take_output()), R"({"etcdserver":"3.6.7","etcdcluster":"3.6.0","storage":"3.6.0"})");
  EXPECT_TRUE(world.receive("HEAD /version HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_EQ(body_of(world.take_output()), "");
}

// Sends a GET to a server with this health, and returns the status and the body of the response.
std::string probe(const Health& health, const std::string& address) {
  World world({.health = [health] { return health; }});
  EXPECT_TRUE(world.receive("GET " + address + " HTTP/1.1\r\nHost: a\r\n\r\n"));
  const Bytes answer = world.take_output();
  return answer.substr(9, 4) + body_of(answer);
}

TEST(Probes, HaveTheChecksOfEtcd) {
  EXPECT_EQ(probe({}, "/readyz"), "200 ok\n");
  EXPECT_EQ(probe({}, "/readyz?verbose&exclude=non_learner&exclude=other"),
            "200 [+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n");
  EXPECT_EQ(probe({}, "/livez/serializable_read?verbose"), "200 [+]serializable_read ok\nok\n");
  EXPECT_EQ(probe({.is_learner = true}, "/readyz/non_learner"),
            "503 [-]non_learner failed: not supported for learner\n\n");
  for (const char* unknown : {"/readyz/", "/readyz/other", "/livez/linearizable_read", "/health/x"}) {
    EXPECT_TRUE(probe({}, unknown).starts_with("404 ")) << unknown;
  }
  EXPECT_TRUE(answer_to(post("/health", "")).starts_with("HTTP/1.1 405 Method Not Allowed\r\n"));
}

TEST(Probes, LivenessNeedsNoMajorityAndNoMember) {
  for (const char* good : {"/health?serializable=true", "/livez", "/readyz?exclude=linearizable%5Fread"}) {
    EXPECT_TRUE(probe({.leader = "none"}, good).starts_with("200 ")) << good;
  }
  for (const char* bad : {"/health?serializable=false", "/readyz", "/readyz/linearizable_read"}) {
    EXPECT_TRUE(probe({.leader = "none"}, bad).starts_with("503 ")) << bad;
  }
  const Health empty{.member = "empty", .local_reads = "empty", .leader = "none"};
  EXPECT_TRUE(probe(empty, "/health?serializable=true").starts_with("200 "));
  EXPECT_TRUE(probe(empty, "/livez").starts_with("200 "));
  EXPECT_TRUE(probe(empty, "/readyz?exclude=linearizable_read").starts_with("503 "));
  EXPECT_EQ(probe(empty, "/health"), R"(503 {"health":"false","reason":"empty"})");
}

TEST(Probes, AFullDiskIsAnAlarm) {
  const Health full{.member = "full", .alarm = Health::Alarm::no_space};
  EXPECT_EQ(probe(full, "/health"), R"(503 {"health":"false","reason":"ALARM NOSPACE: full"})");
  EXPECT_TRUE(probe(full, "/health?exclude=NOSPACE").starts_with("200 "));
  EXPECT_TRUE(probe(full, "/health?exclude=CORRUPT").starts_with("503 "));
  EXPECT_TRUE(probe(full, "/readyz").contains("[-]member failed: full\n"));
  EXPECT_TRUE(probe(full, "/livez").starts_with("200 "));
}

TEST(Http1, OptionsAllowOnlyItsOwnSite) {
  const Bytes line = "OPTIONS /v3/kv/put HTTP/1.1\r\nHost: a\r\n";
  EXPECT_TRUE(answer_to("OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 200 "));
  EXPECT_TRUE(answer_to(line + "Origin: http://a\r\n\r\n").contains("Access-Control-Allow-Origin: http://a\r\n"));
  const Bytes foreign = answer_to(line + "Origin: http://other.example\r\n\r\n");
  EXPECT_TRUE(foreign.starts_with("HTTP/1.1 200 "));
  EXPECT_FALSE(foreign.contains("Access-Control"));
}

TEST(Http1, TakesEachFormOfARequest) {
  for (const char* good :
       {"POST /v3beta/kv/put HTTP/1.1\r\nHost: a\r\n\r\n", "POST HTTP://b:1/v3/kv/put?x HTTP/1.1\r\nHost: a\r\n\r\n",
        "POST /v3/kv/%70ut HTTP/1.2\r\nHost:\r\n\r\n", "\nPOST /v3/kv/put HTTP/1.1\nHost: a\nContent-Length: 2\n\n{}",
        "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nContent-Length: 0\r\n\r\n"}) {
    EXPECT_EQ(body_of(answer_to(good)), "{}") << good;
  }
  for (const char* bad : {"http:///v3/kv/put", "http://user@a/v3/kv/put", "ftp://a/v3/kv/put", "http"}) {
    EXPECT_TRUE(answer_to(post(bad, "")).starts_with("HTTP/1.1 400 ")) << bad;
  }
  const Bytes rebound = post("http://other.example/v3/kv/put", "", "Origin: http://127.0.0.1:2379\r\n");
  EXPECT_TRUE(answer_to(rebound).starts_with("HTTP/1.1 403 ")) << "the URL replaces the header Host";
}

TEST(Http1, LargeRequestsMayWaitBehindAnother) {
  World world;
  const Bytes large = post("/v3/kv/put", std::string(std::size_t{1} << 20, ' '));
  EXPECT_TRUE(world.receive(post("/v3/kv/range", R"({"key":"d2FpdA=="})") + large + large + large));
  world.fake.waiting.at(0)->finish({});
  EXPECT_TRUE(world.take_output().ends_with("{}"));
  EXPECT_EQ(world.fake.puts, 3);
  EXPECT_EQ(world.session->memory(), 0U);
}

// The first request must be refused too, although no periodic check of the connection has run before it.
TEST(Http1, RequestsThatRequireALeaderEndWithoutOne) {
  const std::string header = "Grpc-Metadata-hasleader: true\r\n";
  World world({.problem = [] { return "no leader"; }});
  EXPECT_TRUE(world.receive(post("/v3/kv/put", "{}", header)));
  EXPECT_TRUE(world.take_output().ends_with(R"("code":14,"message":"etcdserver: no leader"})"));
  EXPECT_TRUE(world.receive(post("/v3/kv/put", "{}")));
  EXPECT_EQ(world.fake.puts, 1);

  std::string problem;
  World watching({.problem = [&problem] { return problem; }});
  EXPECT_TRUE(watching.receive(post("/v3/watch", R"({"create_request":{}})", header)));
  EXPECT_TRUE(watching.take_output().contains("created"));
  problem = "no leader";
  for (const bool is_over : {false, true}) {
    EXPECT_TRUE(watching.session->check(watching.loop.now()));
    EXPECT_EQ(watching.take_output().contains("etcdserver: no leader"), is_over);
    watching.loop.advance(Duration::seconds(3));
  }
}

TEST(Http1, EndsACallAtItsDeadline) {
  World world;
  EXPECT_TRUE(world.receive(post("/v3/kv/put", "{}", "Grpc-Timeout: 9H\r\n")));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 200 "));
  EXPECT_EQ(world.loop.timers(), 0U);
  EXPECT_TRUE(world.receive(post("/v3/kv/range", R"({"key":"d2FpdA=="})", "Grpc-Timeout: 200m\r\n")));
  world.loop.advance(Duration::milliseconds(199));
  EXPECT_EQ(world.take_output(), "");
  world.loop.advance(Duration::milliseconds(1));
  EXPECT_TRUE(world.take_output().starts_with("HTTP/1.1 504 "));
}

TEST(Http1, EndsIdleConnections) {
  const auto seconds = [](const Bytes& input) {
    World world;
    EXPECT_TRUE(world.receive(input));
    int count = 0;
    while (count < 1000 && world.session->check(world.loop.now())) ++count;
    return count;
  };
  EXPECT_EQ(seconds(""), 300);
  EXPECT_EQ(seconds("POST /"), 20);
  EXPECT_EQ(seconds(post("/v3/kv/range", R"({"key":"d2FpdA=="})")), 1000) << "it waits for the server";
}

TEST(Http1, EndsRequestsThatArriveByteByByte) {
  World world;
  int count = 0;
  for (; count < 100 && world.session->check(world.loop.now()); ++count) EXPECT_TRUE(world.receive("G"));
  EXPECT_EQ(count, 21);
}

template <class Request>
std::string read_as(std::string_view text) {
  Request request;
  return parse_json(text, request) ? to_json(request) : "refused";
}

TEST(Json, RefusesWhatIsMalformed) {
  for (const char* bad : {R"({"compare":[null]})", R"({"compare":[[]]})", R"({"compare":{"key":"YQ=="}})",
                          R"({"compare":[1]})", R"({"compare":[{"key":["YQ=="]}]})",
                          R"({"compare":[{"version":1,"value":"YQ=="}]})", R"({"compare":[],"compare":[]})",
                          R"({"compare":[{"range_end":"","rangeEnd":""}]})", R"({"compare":[{"target":true}]})",
                          R"({"success":[{"request_put":1}]})", R"({"success":[{"request_put":{"prev_kv":"no"}}]})",
                          R"({"compare":[],})", "{compare:[]}", "{} x", "null", "[]"}) {
    EXPECT_EQ(read_as<etcdserverpb::TxnRequest>(bad), "refused") << bad;
  }
  std::string deep = "{}";
  for (int level = 0; level < 50; ++level) deep = R"({"success":[{"request_txn":)" + deep + "}]}";
  EXPECT_EQ(read_as<etcdserverpb::TxnRequest>(deep), "refused");
  EXPECT_EQ(
      read_as<etcdserverpb::TxnRequest>(
          R"({"x":[{"compare":[null]}],"compare":[{"target":"MOD","value":null,"modRevision":2}],"failure":null})"),
      R"({"compare":[{"target":"MOD","mod_revision":"2"}]})");
}

TEST(Json, ReadsBase64OfOrdinaryLibraries) {
  const auto key_of = [](const std::string& text) {
    return read_as<etcdserverpb::PutRequest>(R"({"key":")" + text + "\"}");
  };
  for (const char* good : {"+/8=", "+/8", "-_8=", R"(+/8=\n)", R"(+\/\r\n8=)", "+/9="}) {
    EXPECT_EQ(key_of(good), R"({"key":"+/8="})") << good;
  }
  for (const char* bad : {"Y", "YQ=", "Y Q==", "YQ..", "YQ==YQ==", "====", "-/8="})
    EXPECT_EQ(key_of(bad), "refused") << bad;
}

TEST(Json, ReadsIntegersExactly) {
  const auto id_of = [](const std::string& text) {
    return read_as<etcdserverpb::LeaseRevokeRequest>("{\"ID\":" + text + "}");
  };
  for (const char* good : {"-120", "-120.0", "-1.2e2", R"("-12E+1")", R"("-1200e-1")"})
    EXPECT_EQ(id_of(good), R"({"ID":"-120"})") << good;
  EXPECT_EQ(id_of("7.587862072907194123e18"), R"({"ID":"7587862072907194123"})");
  for (const char* bad :
       {"1.5", "9223372036854775808", "true", R"("")", R"(" 1")", R"("01")", R"("1e")", R"("1e999999999")"}) {
    EXPECT_EQ(id_of(bad), "refused") << bad;
  }
}

TEST(Json, SplitsObjects) {
  std::string_view text = R"( {"a":"}\"{"} [1] 5)";
  EXPECT_EQ(next_json_object(text), R"({"a":"}\"{"})");
  EXPECT_EQ(next_json_object(text), "[1]");
  EXPECT_EQ(next_json_object(text), std::nullopt);
  EXPECT_EQ(text, "5");
}

TEST(Json, QuotesAnyBytes) {
  EXPECT_EQ(quote_json("a\"\\\n\x01é€😀"), "\"a\\\"\\\\\\n\\u0001é€😀\"");
  EXPECT_EQ(quote_json("\xff\xc3(\xed\xa0\x80"),
            "\"?"
            "?("
            "?"
            "?"
            "?\"");
}

}  // namespace
}  // namespace zraft::etcd
