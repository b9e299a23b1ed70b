// SPDX-License-Identifier: Apache-2.0
//
// The connection of a call that must not be answered.
#pragma once

#include <gtest/gtest.h>

#include "zraft/http/http_server.h"

namespace zraft::http {

struct NoConnection final : HttpAnswer {
  void respond(int /*status*/, HttpContent /*content*/) override { ADD_FAILURE(); }
  void write_part(Bytes /*part*/) override { ADD_FAILURE(); }
  void end_parts() override { ADD_FAILURE(); }
  [[nodiscard]] std::size_t unsent_bytes() const override { return 0; }
  [[nodiscard]] const node::Principal* principal() const override { return nullptr; }
  [[nodiscard]] std::string client_address() const override { return "192.0.2.1:5000"; }
};

}  // namespace zraft::http
