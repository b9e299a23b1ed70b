// SPDX-License-Identifier: Apache-2.0
//
// What the parts of the translation share: the flags that they read, and the settings that they write.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/command_line.h"
#include "server/etcd_flags/given_flags.h"
#include "zraft/net/url.h"

namespace zraft::server::etcd_flags {

class Translator {
 public:
  Translator(const GivenFlags& given, CommandLine& asked) : given_(given), asked_(asked) {}

  [[nodiscard]] const GivenFlags& given() const { return given_; }
  // Returns the flag's URLs, sorted as in etcd. The list is empty if a URL is invalid, which check_url_flags() reports.
  [[nodiscard]] std::vector<net::Url> urls(std::string_view flag) const;

  // Requires: zraftd has this setting. A value that the setting refuses is recorded as a problem.
  void set(std::string_view setting, const std::string& value);
  // Gives the setting the value of the flag.
  void copy(std::string_view flag, std::string_view setting);
  void refuse(std::string problem) { asked_.problems.push_back(std::move(problem)); }
  void note(std::string text) { asked_.notes.push_back(std::move(text)); }
  // Adds a note that `flags` are ignored. These flags say where to find the cluster, and without them the node must not
  // found a new one. So this function also sets initial_cluster_state to `existing`.
  // Requires: has_data, and initial_cluster_state is not set again afterwards.
  void ignore_for_member(const std::string& flags);

  bool has_data = false;  // the member has run before, so the flags for its first start may be stale

 private:
  const GivenFlags& given_;
  CommandLine& asked_;
};

// In addresses.cc. translate_addresses() requires that check_url_flags() has found no problem.
void check_url_flags(Translator& to);
void translate_addresses(Translator& to);
// In security.cc.
void translate_tls(Translator& to);
// In logins.cc.
void translate_logins(Translator& to);

}  // namespace zraft::server::etcd_flags
