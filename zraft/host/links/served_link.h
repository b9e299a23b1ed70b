// SPDX-License-Identifier: Apache-2.0
//
// The base class that handles the frames, requests, answers and watches of an incoming connection on one loop. A
// connection begins on the host's loop, as an Inbound (inbound.h). If its socket moves to a shard, it also gets a
// MovedLink there (moved_link.h). These two subclasses only decide who serves a message or a request; everything else
// is here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "zraft/host/links/large_answers.h"
#include "zraft/host/links/link_rules.h"
#include "zraft/host/links/links.h"

namespace zraft::host {

class ServedLink : protected node::LinkHandler {
 public:
  // What is known about the other side of the connection.
  struct Remote {
    std::uint64_t link = 0;  // the id of the connection
    std::string address;
    bool is_host = false;
    // True if the other side has a node's certificate, and is another host or a client inside a node (such as its HTTP
    // or etcd API). That node writes the audit log for the requests of its own clients.
    bool is_front_end = false;
    bool is_in_budget = false;                  // true if its requests count against this node's memory limits
    std::uint16_t version = net::wire_version;  // the wire version that both sides have agreed on
    // The identity whose rights are checked for requests. Valid once the hello has arrived.
    roles::Caller caller;
    Shard::Sender sender = {};  // the name and addresses of the other side, if it is a host
    std::shared_ptr<LinkLoad> load = std::make_shared<LinkLoad>();
  };

  [[nodiscard]] const Remote& remote() const { return remote_; }
  [[nodiscard]] std::size_t owning_shard() const { return owning_shard_; }

  // queued_bytes(), send(), end_request() and refuse() have no effect once the connection is closed.
  [[nodiscard]] std::size_t queued_bytes() const { return link_ == nullptr ? 0 : link_->queued_bytes(); }
  void send(node::FrameKind kind, Pieces body);
  void end_request(net::Reply&& reply);             // answers a request that counts as in flight
  virtual void refuse(const std::string& why) = 0;  // closes the connection, and logs the reason

  void on_sent() override;

 protected:
  ServedLink(Links& links, std::size_t shard, std::unique_ptr<node::Link> link, Remote remote);

  [[nodiscard]] bool may_send_requests() const { return !remote_.is_host || remote_.version >= versions::v12; }
  [[nodiscard]] bool has_too_many_requests() const;
  [[nodiscard]] bool is_audited(const net::RequestBody& request) const;
  // Counts the request as in flight, and returns the memory that it holds until its answer. Errors: busy.
  [[nodiscard]] Result<std::shared_ptr<const void>> begin_request(net::Request& request);
  // Returns the callback that answers and ends a request that begin_request() has counted.
  [[nodiscard]] Answer answer_of(const net::Request& request, std::shared_ptr<const void> memory);
  void send_answer(net::Reply&& reply);
  void publish_queue() const;

  Links& links_;
  HostContext& host_ = links_.parts().host;
  Shards& shards_ = links_.parts().shards;
  const std::size_t owning_shard_;    // the shard whose loop runs this object
  std::unique_ptr<node::Link> link_;  // null once the connection is closed
  Remote remote_;
  LinkWatches watches_{links_, *this};
  node::Lifetime lifetime_;

 private:
  LargeAnswers answers_;
};

}  // namespace zraft::host
