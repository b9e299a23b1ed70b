// SPDX-License-Identifier: Apache-2.0
//
// See own_results.h. In a reply, an omitted result looks like an empty one, so the member keeps empty results too.
#include "zraft/host/own_results.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "zraft/session/entry.h"

namespace zraft::host {
namespace {

bool arrives_empty(const node::Settled& one) {
  return one.result.empty() || one.result.size() > OwnResults::sent_bytes_max;
}

// Calls `visit` for each write that the reply reports as applied, with its position in the request and its result.
void visit_results(net::Reply& reply, const auto& visit) {
  if (reply.error.code != Code::ok) return;
  if (auto* const data = std::get_if<net::Data>(&reply.body)) return visit(0, data->data);
  auto* const early = std::get_if<net::EarlyResults>(&reply.body);
  net::Results* const results = early != nullptr ? &early->results : std::get_if<net::Results>(&reply.body);
  for (std::size_t at = 0; results != nullptr && at < results->each.size(); ++at) {
    node::Settled& one = results->each[at];
    if (one.index != raft::Index{}) visit(at + (early == nullptr ? 0 : early->from), one.result);
  }
}

std::optional<session::Write> first_write_of(const raft::Record& record) {
  if (record.type() != raft::EntryType::session) return std::nullopt;
  session::Write write;
  BytesView client;
  const bool is_write = record.count() == 1 ? session::decode_write(session::split(record.payload()).entry, write)
                                            : session::decode_head(record.batch(), client, write);
  return is_write ? std::optional(write) : std::nullopt;
}

}  // namespace

void OwnResults::omit_large(net::Reply& reply) {
  visit_results(reply, [](std::size_t /*at*/, Bytes& result) {
    if (result.size() > sent_bytes_max) Bytes().swap(result);
  });
}

std::shared_ptr<OwnResults::Expected> OwnResults::expect(node::SessionId session, std::uint64_t first,
                                                         std::size_t count) {
  if (requests_ == nullptr) requests_ = std::make_shared<Requests>();
  return std::make_shared<Expected>(requests_, Write(session, first), count);
}

// Keeps the result of each applied write if a forwarded request waits for that result. Skips a refused write, because a
// retry may still apply it and get another result.
void OwnResults::on_applied(const node::AppliedEntries& entries) {
  if (requests_ == nullptr || requests_->empty() || std::ranges::none_of(entries.results, arrives_empty)) return;
  const std::optional<session::Write> first = first_write_of(entries.record);
  for (std::size_t at = 0; first && at < entries.results.size(); ++at) {
    const raft::Index index = entries.first + at;
    const auto effects = std::ranges::lower_bound(entries.effects, index, {}, &node::Effects::index);
    const bool is_refused =
        effects != entries.effects.end() && effects->index == index && effects->refusal.code != Code::ok;
    if (is_refused || !arrives_empty(entries.results[at])) continue;
    keep({first->session, first->sequence + (index - entries.record.index())}, entries.results[at].result);
  }
}

// Gives the result to every waiting request that contains the write. A retried write can be in several requests.
void OwnResults::keep(Write write, BytesView result) {
  const auto [session, sequence] = write;
  const std::uint64_t earliest = sequence - std::min<std::uint64_t>(sequence, net::SessionWrites::count_max);
  for (auto at = requests_->lower_bound({session, earliest}); at != requests_->end() && at->first <= write; ++at) {
    at->second->keep(sequence - at->first.second, result);
  }
}

void OwnResults::Expected::keep(std::uint64_t at, BytesView result) {
  if (at < count_) results_.try_emplace(at, result);
}

// Copies the kept results instead of moving them. A request may get partial replies first (net::EarlyResults), and its
// final reply needs the same results again.
bool OwnResults::Expected::complete(net::Reply& reply) const {
  bool is_complete = true;
  visit_results(reply, [&](std::size_t at, Bytes& result) {
    if (!result.empty()) return;
    const auto kept = results_.find(at);
    kept == results_.end() ? void(is_complete = false) : void(result = kept->second);
  });
  return is_complete;
}

}  // namespace zraft::host
