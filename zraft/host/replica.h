// SPDX-License-Identifier: Apache-2.0
//
// One node with one group, in one call. A Replica is the handle of its member (local_member.h), and owns its node:
//
//   auto counter = Replica::start<Counter>({.name = "a", .peers = {"a@10.0.0.1:7101", ...}, .data_dir = "data"});
//   if (!counter) ...                                              // counter.error().text says what to do
//   Result<Proposed> added = (*counter)->propose("add one", 5s);
//
// For several groups in one process, start a Node (embed.h) yourself.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "zraft/host/embed.h"
#include "zraft/host/local_member.h"

namespace zraft::host {

// Options of Replica::start().
struct ReplicaOptions {
  std::string name = {};                // of this node
  std::vector<std::string> peers = {};  // the initial members and this node, each as "name@host:port"
  std::string data_dir = {};            // created if it does not exist
  std::string group = "main";           // the group's name, also used to register its state machine
  // Set it to `join` to add this node to a group that exists.
  client::NewGroup::IfUnlisted if_unlisted = client::NewGroup::IfUnlisted::fail;
  Duration timeout = Duration::seconds(60);  // how long start() waits for the group to have a leader
  // All other options of the node, such as `tls`. `host.listen` defaults to this node's address in `peers`.
  EmbedOptions node = {};
  // Additional state machines. To use access roles (docs/security.md), add a machines::MemoryKv named "memory".
  Backends backends = {};
  MemberCallbacks callbacks = {};  // see Node::member()
  LogSink log = log_to_stderr();   // gets the messages of the node
};

class Replica final : public LocalMember {
 public:
  // Starts the node, forms or joins the group, and returns when the group has a leader. Forming a group needs all its
  // initial members. Errors: those of Node::start() and LocalMember::ensure_group(); stopped (a signal was caught).
  template <class Machine>
  [[nodiscard]] static Result<std::unique_ptr<Replica>> start(ReplicaOptions options) {
    return start(std::move(options), [] { return std::make_unique<Machine>(); });
  }
  // Like start<Machine>(), but `factory` creates the state machine.
  [[nodiscard]] static Result<std::unique_ptr<Replica>> start(ReplicaOptions options, Factory factory);

  // Serves until the node stops or the member fails; see Node::wait().
  Result<> wait() { return node_->wait(); }
  // Returns the node, to read its metrics, or to drain or stop it. The destructor of the Replica also stops the node.
  [[nodiscard]] EmbeddedHost& node() const { return *node_; }

 private:
  Replica(LocalMember&& member, std::unique_ptr<EmbeddedHost> node)
      : LocalMember(std::move(member)), node_(std::move(node)) {}

  std::unique_ptr<EmbeddedHost> node_;
};

}  // namespace zraft::host
