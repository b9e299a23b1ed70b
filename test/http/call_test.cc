// SPDX-License-Identifier: Apache-2.0
//
// A request to the admin port, without a connection.
#include "zraft/http/call.h"

#include <gtest/gtest.h>

#include "zraft/http/http_server.h"

namespace zraft::http {
namespace {

struct NoConnection final : HttpAnswer {
  void respond(int /*status*/, HttpContent /*content*/) override { ADD_FAILURE(); }
  void write_part(Bytes /*part*/) override { ADD_FAILURE(); }
  void end_parts() override { ADD_FAILURE(); }
  [[nodiscard]] std::size_t unsent_bytes() const override { return 0; }
  [[nodiscard]] const node::Principal* principal() const override { return nullptr; }
  [[nodiscard]] std::string client_address() const override { return "192.0.2.1:5000"; }
};

// Otherwise a watch would keep its place among the waiting requests for ever.
TEST(Events, EndIfTheClientHasGoneWhileItsRightsWereChecked) {
  const auto server = HttpServer::open().value();
  NoConnection back;
  Call call(*server, back, nullptr);
  static_cast<Exchange&>(call).detach();
  int ends = 0;
  call.begin_events([] {}, [&ends] { ++ends; });
  call.send_event("begun");
  call.send_event("put");
  EXPECT_EQ(ends, 1);
}

}  // namespace
}  // namespace zraft::http
