// SPDX-License-Identifier: Apache-2.0
//
// The objects that the Network seam returns: one end of a wire, and a listener. The state of the wire is in the
// Fabric, so an end may outlive its wire or its process.
#pragma once

#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/network.h"
#include "zraft/node/loop.h"

namespace zraft::sim {

class SimLink : public node::Link, private node::LinkHandler {
 public:
  SimLink(Fabric& fabric, Process process, std::size_t side, std::string remote)
      : fabric_(fabric), process_(process), side_(side), remote_(std::move(remote)) {}
  ~SimLink() override { fabric_.destroy(wire_, side_, process_); }
  SimLink(const SimLink&) = delete;
  SimLink& operator=(const SimLink&) = delete;

  void set_handler(node::LinkHandler* handler) override { handler_ = handler; }
  void set_frame_bytes_max(std::size_t size) override { frame_bytes_max_ = size; }
  void send(node::FrameKind kind, Pieces body) override { fabric_.send(wire_, side_, kind, body); }
  [[nodiscard]] std::size_t queued_bytes() const override { return fabric_.queued(wire_, side_); }
  [[nodiscard]] std::uint64_t progress() override { return fabric_.progress(wire_); }
  [[nodiscard]] std::string remote() const override { return remote_; }
  [[nodiscard]] const node::Principal* principal() const override { return fabric_.principal_at(wire_, 1 - side_); }
  [[nodiscard]] bool suspend() override { return is_suspended_ = true; }
  void resume(node::Loop& loop, node::Network& network, node::LinkHandler* handler) override;

  void attach(std::uint64_t wire) { wire_ = wire; }
  [[nodiscard]] node::LinkHandler* handler() { return is_suspended_ ? this : handler_; }
  [[nodiscard]] std::size_t frame_bytes_max() const { return frame_bytes_max_; }

 private:
  // These keep what arrives while the link is suspended, as a kernel does.
  void on_frame(node::FrameKind kind, const SharedBytes& body) override { unread_.emplace_back(kind, body); }
  void on_closed(const Error& why) override { closed_ = why; }
  void catch_up();

  Fabric& fabric_;
  Process process_;
  std::size_t side_;  // 0: the connecting side, 1: the accepting side
  std::string remote_;
  std::uint64_t wire_ = 0;
  std::size_t frame_bytes_max_ = std::numeric_limits<std::size_t>::max();
  node::LinkHandler* handler_ = nullptr;
  bool is_suspended_ = false;
  std::vector<std::pair<node::FrameKind, SharedBytes>> unread_;
  std::optional<Error> closed_;
  node::Lifetime lifetime_;
};

class SimListener : public node::Listener {
 public:
  SimListener(Fabric& fabric, Process process, std::string address)
      : fabric_(fabric), process_(process), address_(std::move(address)) {}
  ~SimListener() override { fabric_.stop_listening(process_, address_); }
  SimListener(const SimListener&) = delete;
  SimListener& operator=(const SimListener&) = delete;
  [[nodiscard]] std::string address() const override { return address_; }

 private:
  Fabric& fabric_;
  Process process_;
  std::string address_;
};

}  // namespace zraft::sim
