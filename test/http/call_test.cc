// SPDX-License-Identifier: Apache-2.0
//
// A request to the admin port, without a connection.
#include "zraft/http/call.h"

#include <gtest/gtest.h>

#include "test/http/no_connection.h"
#include "zraft/http/http_server.h"

namespace zraft::http {
namespace {

// If the stream did not end, the watch would hold its slot among the waiting requests for ever.
TEST(Events, EndIfTheClientHasGoneWhileItsRightsWereChecked) {
  const auto server = HttpServer::open().value();
  NoConnection back;
  Call call(*server, back, nullptr);
  static_cast<Exchange&>(call).detach();
  int ends = 0;
  call.begin_events([&ends] { ++ends; });
  call.send_event("begun");
  call.send_event("put");
  EXPECT_EQ(ends, 1);
}

}  // namespace
}  // namespace zraft::http
