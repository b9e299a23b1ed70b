// SPDX-License-Identifier: Apache-2.0
//
// Writes metrics in the text format 0.0.4 of Prometheus.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "zraft/node/histogram.h"

namespace zraft::monitoring {

using Labels = std::vector<std::pair<std::string_view, std::string>>;

class Metrics {
 public:
  // Begins a metric; its samples follow.
  void begin(std::string name, std::string_view type, std::string_view help) {
    name_ = std::move(name);
    written_.clear();
    out_ += "# HELP " + name_ + " " + std::string(help) + "\n# TYPE " + name_ + " " + std::string(type) + "\n";
  }
  // Ignores a second sample with the same labels, because Prometheus would refuse or mix up the two.
  void sample(const Labels& labels, std::uint64_t value) {
    if (written_.insert(labels).second) add("", labels, std::to_string(value));
  }
  void sample(const Labels& labels, double value) {
    if (written_.insert(labels).second) add("", labels, decimal(value));
  }
  void sample(const Labels& labels, const node::Histogram::Reading& reading) {
    std::uint64_t count = 0;
    Labels of_bucket = labels;
    of_bucket.emplace_back("le", "");
    for (std::size_t at = 0; at < reading.buckets.size(); ++at) {
      count += reading.buckets[at];
      of_bucket.back().second =
          at == node::Histogram::limits.size() ? "+Inf" : decimal(seconds(node::Histogram::limits[at]));
      add("_bucket", of_bucket, std::to_string(count));
    }
    add("_sum", labels, decimal(seconds(reading.sum)));
    add("_count", labels, std::to_string(count));
  }
  [[nodiscard]] std::string take() { return std::move(out_); }

 private:
  static std::string escaped(std::string_view text) {
    std::string out;
    for (const char c : text) {
      if (c == '\\' || c == '"') out += '\\';
      out += c == '\n' ? ' ' : c;
    }
    return out;
  }

  static double seconds(Duration duration) { return static_cast<double>(duration.ns) / 1e9; }
  static std::string decimal(double value) {
    std::array<char, 320> text{};  // large enough for any double; unlike printf, to_chars ignores the locale
    return {text.data(), std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed, 6).ptr};
  }
  void add(std::string_view suffix, const Labels& labels, const std::string& value) {
    out_ += name_ + std::string(suffix);
    for (const auto& [name, label] : labels) {
      out_ += (&name == &labels.front().first ? "{" : ",") + std::string(name) + "=\"" + escaped(label) + "\"";
    }
    out_ += (labels.empty() ? " " : "} ") + value + "\n";
  }

  std::string name_;
  std::set<Labels> written_;  // the label sets already written for the current metric
  std::string out_;
};

}  // namespace zraft::monitoring
