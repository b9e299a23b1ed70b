// SPDX-License-Identifier: Apache-2.0
//
// Feeds the input to one connection of the etcd API, once whole and once in random pieces. Its first bytes select
// HTTP/2 or HTTP/1.1. With HTTP/1.1, the answer must not depend on the pieces. The memory that the session reports must
// be bounded by the bytes received, and no call may outlive the client.
#include <memory>
#include <utility>

#include "fuzz/fuzzer.h"
#include "test/etcd/transport/protocol_world.h"
#include "zraft/base/checksum.h"
#include "zraft/base/random.h"
#include "zraft/etcd/transport/http2_session.h"
#include "zraft/http/http1_session.h"

namespace zraft::fuzz {
namespace {

constexpr std::size_t calls_max = 4;
constexpr std::size_t answer_max = std::size_t{2} << 20;  // the largest answer of the fake methods

// Removes each "100 Continue" before answers are compared: the server omits it if the body has already arrived.
void remove_invitations(Bytes& answer) {
  constexpr BytesView invitation = "HTTP/1.1 100 Continue\r\n\r\n";
  for (std::size_t at = 0; (at = answer.find(invitation, at)) != Bytes::npos;) answer.erase(at, invitation.size());
}

template <class Session, class NextSize>
Bytes converse(BytesView input, NextSize next_size) {
  etcd::Limits limits;
  limits.calls_per_connection = calls_max;
  limits.header_bytes = 1000;
  limits.message_bytes = 2000;
  etcd::test::ProtocolWorld<Session> world({.limits = limits});
  Bytes answer;
  std::size_t received = 0;
  while (!input.empty()) {
    const BytesView piece = input.substr(0, next_size());
    input.remove_prefix(piece.size());
    received += piece.size();
    const bool is_open = world.receive(piece);
    answer += world.take_output();
    CHECK(world.session->memory() <= received + (calls_max + 1) * answer_max, "what is kept is bounded");
    if (!is_open) break;
  }
  static_cast<void>(world.session->check(world.loop.now()));
  world.session->stop();
  world.loop.run();
  world.session.reset();
  world.loop.run();
  CHECK(world.fake.calls == 0, "no call outlives its client");
  remove_invitations(answer);
  return answer;
}

void run(BytesView input) {
  Random random(crc32c(input));
  const auto at_once = [&] { return input.size(); };
  const auto in_pieces = [&] { return 1 + random.below(40); };
  if (input.starts_with("PRI ")) {
    // Acknowledgements of HTTP/2 depend on when the bytes arrive, so the answers may differ.
    converse<etcd::Http2Session>(input, at_once);
    converse<etcd::Http2Session>(input, in_pieces);
  } else {
    const Bytes whole = converse<http::Http1Session>(input, at_once);
    CHECK(converse<http::Http1Session>(input, in_pieces) == whole, "it is the same, however it is cut");
  }
}

}  // namespace
}  // namespace zraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  zraft::fuzz::run(zraft::fuzz::view(data, size));
  return 0;
}
