// SPDX-License-Identifier: Apache-2.0
//
// See service.h.
#include "zraft/etcd/transport/service.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <utility>

#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/transport/gateway.h"
#include "zraft/etcd/transport/http2_session.h"

namespace zraft::etcd {
namespace {

// Method::request is replaced after this many bytes of requests in total have been parsed into it. That frees memory,
// because a reused protobuf message keeps the capacity of all its strings.
constexpr std::size_t kept_max = std::size_t{64} << 10;
// The memory that a unary call with a small request takes, summed over all layers of the server.
constexpr std::size_t unary_call_bytes = std::size_t{3} << 10;
constexpr std::size_t usual_header_bytes = 1'024;

ServiceOptions with_body_limit(ServiceOptions options) {
  options.limits.body_bytes = options.limits.json_message_bytes();
  return options;
}

// Counts the fields of a message, including nested ones. Stops at the first field that the parser would refuse.
// NOLINTNEXTLINE(misc-no-recursion): the stream limits the depth
std::size_t count_fields(const google::protobuf::Descriptor& type, google::protobuf::io::CodedInputStream& in) {
  using Wire = google::protobuf::internal::WireFormatLite;
  std::size_t count = 0;
  for (std::uint32_t tag = in.ReadTag(); tag != 0; tag = in.ReadTag(), ++count) {
    const google::protobuf::FieldDescriptor* field = type.FindFieldByNumber(Wire::GetTagFieldNumber(tag));
    const google::protobuf::Descriptor* inner = field == nullptr ? nullptr : field->message_type();
    if (inner == nullptr || Wire::GetTagWireType(tag) != Wire::WIRETYPE_LENGTH_DELIMITED) {
      if (!Wire::SkipField(&in, tag)) break;
    } else if (in.IncrementRecursionDepth()) {
      const auto outer = in.ReadLengthAndPushLimit();
      count += count_fields(*inner, in);
      if (!in.DecrementRecursionDepthAndPopLimit(outer)) break;
    } else {
      break;
    }
  }
  return count;
}

}  // namespace

Service::Service(node::Loop& loop, ServiceOptions options, Methods methods)
    : loop_(loop), options_(with_body_limit(std::move(options))), methods_(std::move(methods)) {
  look_for_leader();
}

Service::~Service() { on_stopped(); }

std::shared_ptr<http::Exchange> Service::begin(http::HttpAnswer& answer) {
  return std::make_shared<GatewayCall>(*this, answer);
}

std::unique_ptr<http::Protocol> Service::begin_http2(http::ConnectionControl& connection) {
  return std::make_unique<Http2Session>(*this, connection);
}

http::HttpContent Service::explain(const http::HttpProblem& problem) const {
  if (problem.status == 413) {
    return {.body = error_json({.code = Status::Code::resource_exhausted, .text = "etcdserver: request is too large"})};
  }
  if (problem.status == 503) return {.body = error_json({.code = Status::Code::unavailable, .text = problem.text})};
  const bool is_large = problem.status == 414 || problem.status == 431;
  return {.body = error_json({.code = is_large ? Status::Code::resource_exhausted : Status::Code::invalid_argument,
                              .text = problem.text})};
}

Method* Service::find(std::string_view name) {
  const auto found = methods_.find(name);
  return found == methods_.end() ? nullptr : &found->second;
}

Status Service::unimplemented(std::string_view name) const {
  std::string text = "unknown method " + std::string(name);
  if (const std::string instead = options_.instead ? options_.instead(name) : ""; !instead.empty()) {
    text += "; " + instead;
  }
  return {.code = Status::Code::unimplemented, .text = std::move(text)};
}

Health Service::health() const {
  if (options_.health) return options_.health();
  return {.leader = options_.problem ? options_.problem() : ""};
}

void Service::look_for_leader() {
  const bool is_led = !options_.problem || options_.problem().empty();
  leaderless_since_ = is_led ? std::nullopt : std::optional(leaderless_since_.value_or(now()));
}

bool Service::lacks_leader() {
  look_for_leader();
  return !is_held_ && leaderless_since_;
}

bool Service::has_lost_leader() {
  return lacks_leader() && now() - leaderless_since_.value_or(now()) >= limits().time_without_leader;
}

bool Service::holds(http::ConnectionControl& connection) {
  if (is_held_) held_.insert(&connection);
  return is_held_;
}

void Service::release() {
  is_held_ = false;
  for (http::ConnectionControl* connection : std::exchange(held_, {})) connection->want_flush();
}

node::Allowance::Share Service::take_call(const Method& method, std::size_t header_bytes, std::size_t others) const {
  const node::Allowance& shared = method.is_stream ? options_.streams : limits().call_bytes;
  const node::Allowance& all = method.own_memory ? *method.own_memory : shared;
  const std::size_t usual = method.is_stream ? streaming_call_bytes : unary_call_bytes;
  const std::size_t more = header_bytes - std::min(header_bytes, usual_header_bytes);
  return all.take(usual + more, std::min(others * usual, all.used()));
}

void Service::destroy_later(std::unique_ptr<Call> call) {
  if (call == nullptr) return;
  ended_->push_back(std::move(call));
  if (ended_->size() == 1) {
    loop_.post([ended = ended_] { const Calls destroyed = std::exchange(*ended, {}); });
  }
}

void Service::on_stopped() {
  while (!ended_->empty()) const Calls destroyed = std::exchange(*ended_, {});
}

Status too_many_calls() { return {.code = Status::Code::resource_exhausted, .text = "etcdserver: too many requests"}; }

Status too_much_unread() {
  return {.code = Status::Code::unavailable,
          .text = "the answer was dropped, because the clients of this node have left too many answers unread"};
}

Status too_many_fields() {
  return {.code = Status::Code::resource_exhausted,
          .text = "the request has too many parts for the memory of this node: split it, or give the node more memory"};
}

bool has_more_fields(const google::protobuf::Message& type, std::string_view bytes, std::size_t most) {
  if (bytes.size() / 2 <= most) return false;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  return count_fields(*type.GetDescriptor(), in) > most;
}

const google::protobuf::Message* parse_request(Method& method, std::string_view bytes) {
  method.parsed_bytes += bytes.size();
  if (method.parsed_bytes > kept_max) {
    method.request.reset(method.request->New());
    method.parsed_bytes = bytes.size();
  }
  const bool is_valid = method.request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  return is_valid ? method.request.get() : nullptr;
}

}  // namespace zraft::etcd
