// SPDX-License-Identifier: Apache-2.0
//
// The frames, requests, answers and watches of an incoming connection on one loop. A connection begins at the host, as
// an Inbound (inbound.h). If its socket goes to a shard, it gets a second part there (moved_link.h). The two only
// decide who serves a message or a request; everything else is here.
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
  // The other side.
  struct Remote {
    std::uint64_t link = 0;  // the id of the connection
    std::string address;
    bool is_host = false;
    bool is_front_end = false;                  // it runs in a node, and logs the requests of its clients itself
    bool is_in_budget = false;                  // its requests take Options::request_memory
    std::uint16_t version = net::wire_version;  // that both sides use
    roles::Caller caller;                       // valid after its hello
    Shard::Sender sender = {};                  // of a host
    std::shared_ptr<LinkLoad> load = std::make_shared<LinkLoad>();
  };

  [[nodiscard]] const Remote& remote() const { return remote_; }
  [[nodiscard]] std::size_t owning_shard() const { return owning_shard_; }

  // These four have no effect once the connection is closed.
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
  // Returns the callback that ends such a request.
  [[nodiscard]] Answer answer_of(const net::Request& request, std::shared_ptr<const void> memory);
  void send_answer(net::Reply&& reply);
  void publish_queue() const;

  Links& links_;
  HostContext& host_ = links_.parts().host;
  Shards& shards_ = links_.parts().shards;
  const std::size_t owning_shard_;    // whose loop runs this object
  std::unique_ptr<node::Link> link_;  // null: closed
  Remote remote_;
  LinkWatches watches_{links_, *this};
  node::Lifetime lifetime_;

 private:
  LargeAnswers answers_;
};

}  // namespace zraft::host
