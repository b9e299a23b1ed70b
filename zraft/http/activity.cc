// SPDX-License-Identifier: Apache-2.0
//
// See activity.h.
#include "zraft/http/activity.h"

#include <initializer_list>

namespace zraft::http {
namespace {

using Durations = node::Histogram::Reading;
using Measured = monitoring::Measurements::Reading;
using Span = monitoring::Measurements::Span;

double in_milliseconds(Duration duration) { return static_cast<double>(duration.ns) / 1e6; }

Durations added_between(const Measured& before, const Measured& after, std::initializer_list<Span> spans) {
  Durations added;
  for (const Span span : spans) {
    for (std::size_t at = 0; at < added.buckets.size(); ++at) {
      added.buckets.at(at) += after.of(span).buckets.at(at) - before.of(span).buckets.at(at);
    }
  }
  return added;
}

// Interpolates within the bucket, as Prometheus does.
std::optional<double> percentile_99(const Durations& durations) {
  if (durations.count() == 0) return std::nullopt;
  double wanted = 0.99 * static_cast<double>(durations.count());
  double low = 0;
  for (std::size_t at = 0; at < node::Histogram::limits.size(); ++at) {
    const auto count = static_cast<double>(durations.buckets.at(at));
    const double high = in_milliseconds(node::Histogram::limits.at(at));
    if (wanted <= count) return low + ((high - low) * wanted / count);
    wanted -= count;
    low = high;
  }
  return low;
}

client::Json or_null(const auto& value) { return value ? client::Json(*value) : client::Json(); }

}  // namespace

void Activity::add(Instant now, std::int64_t time_ms, const Measured& measured, std::optional<std::uint64_t> lag) {
  if (read_at_ && *read_at_ < now) {
    const double seconds = in_milliseconds(now - *read_at_) / 1000;
    const Durations requests = added_between(read_, measured, {Span::write, Span::read, Span::forwarded});
    if (samples_.size() == samples_max) samples_.pop_front();
    samples_.push_back({.time_ms = time_ms,
                        .applied_per_second = static_cast<double>(measured.applied - read_.applied) / seconds,
                        .requests_per_second = static_cast<double>(requests.count()) / seconds,
                        .request_ms = percentile_99(requests),
                        .sync_ms = percentile_99(added_between(read_, measured, {Span::log_sync})),
                        .lag = lag});
  }
  read_at_ = now;
  read_ = measured;
}

client::Json Activity::json() const {
  client::Json list = client::Json::array();
  for (const Sample& sample : samples_) {
    list.push_back({{"time_ms", sample.time_ms},
                    {"applied_per_second", sample.applied_per_second},
                    {"requests_per_second", sample.requests_per_second},
                    {"request_ms", or_null(sample.request_ms)},
                    {"sync_ms", or_null(sample.sync_ms)},
                    {"lag", or_null(sample.lag)}});
  }
  return list;
}

}  // namespace zraft::http
