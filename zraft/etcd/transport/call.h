// SPDX-License-Identifier: Apache-2.0
//
// The interface between the protocols (gRPC and JSON) and the calls that they carry. A method has a name such as
// "/etcdserverpb.KV/Range", and protobuf messages for its requests and answers. The protocols read requests, find the
// method, and write its answers; a method knows nothing of HTTP. Everything runs on one event loop.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "zraft/etcd/group/answers.h"
#include "zraft/etcd/transport/call_counts.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

constexpr std::size_t answer_bytes_max = (std::size_t{1} << 31) - 1;  // gRPC's and protobuf's message size limit

// Returns the status, with gRPC's own text, for an answer above answer_bytes_max.
[[nodiscard]] inline Status answer_too_large(std::size_t size) {
  return {.code = Status::Code::resource_exhausted,
          .text = "grpc: trying to send message larger than max (" + std::to_string(size) + " vs. " +
                  std::to_string(answer_bytes_max) + ")"};
}

// A call in progress. The call is destroyed after it has finished, or when the client has gone. A call may finish
// inside any of its own functions.
class Call {
 public:
  virtual ~Call() = default;
  virtual void on_message(const google::protobuf::Message& request) = 0;
  virtual void on_last_message() {}  // called when the client has closed its side
  virtual void on_drained() {}       // called when all queued answers have been sent
  // Ends the call with the status `why`, from outside the call. An override first sends the answers that it has
  // buffered.
  virtual void abort(Answers& answers, const Status& why) { answers.finish(why); }
};

struct Method {
  // An instance of the method's request type, into which requests are parsed.
  std::unique_ptr<google::protobuf::Message> request;
  std::unique_ptr<google::protobuf::Message> answer;
  bool is_stream = false;  // false: one request, one answer
  std::function<std::unique_ptr<Call>(std::shared_ptr<Answers>)> begin;
  bool has_one_request = false;  // true for a streaming method whose client sends only one request
  std::shared_ptr<CallCounts> counts = std::make_shared<CallCounts>();
  // If set, the streams of this method take their memory from this allowance, so that they cannot starve other streams.
  // While the allowance is full, a new gRPC stream gets `unavailable`, so that its client tries another node.
  std::optional<node::Allowance> own_memory = {};
  std::size_t parsed_bytes = 0;  // the total size of the requests that were parsed into `request`
};
// The methods by name. A call of an unknown method gets `unimplemented`, with a text that says what to use instead.
using Methods = std::map<std::string, Method, std::less<>>;

}  // namespace zraft::etcd
