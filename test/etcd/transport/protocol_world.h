// SPDX-License-Identifier: Apache-2.0
//
// One connection without a socket: a protocol with fake methods, on a loop that the test controls.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "test/etcd/transport/fake_methods.h"
#include "test/storage/manual_loop.h"
#include "zraft/etcd/transport/service.h"

namespace zraft::etcd::test {

template <class Session>
class ProtocolWorld final : public http::ConnectionControl {
 public:
  explicit ProtocolWorld(ServiceOptions options = {})
      : service_(loop, std::move(options), fake_methods(fake)), session(std::make_unique<Session>(service_, *this)) {}

  void want_flush() override {
    if (std::exchange(is_flush_wanted_, true)) return;
    loop.post([this] {
      is_flush_wanted_ = false;
      for (std::size_t before = output.size(); session != nullptr; before = output.size()) {
        Bytes out;
        session->produce(out, 1000);
        output += out;
        if (output.size() == before) break;
      }
    });
  }
  void pause(bool pauses) override { is_paused = pauses; }
  [[nodiscard]] const node::Principal* client() const override { return nullptr; }
  [[nodiscard]] std::string client_address() const override { return "192.0.2.1:5000"; }

  // Passes `input` to the server, and runs the loop. Returns false if the connection ends.
  bool receive(BytesView input) {
    const bool is_open = session->receive(input);
    loop.run();
    return is_open;
  }
  [[nodiscard]] Bytes take_output() {
    loop.run();
    return std::exchange(output, {});
  }

  void release() { service_.release(); }

  Fake fake;
  zraft::test::ManualLoop loop;
  Bytes output;
  bool is_paused = false;

 private:
  Service service_;
  bool is_flush_wanted_ = false;

 public:
  std::unique_ptr<Session> session;
};

}  // namespace zraft::etcd::test
