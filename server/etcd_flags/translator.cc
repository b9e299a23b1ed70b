// SPDX-License-Identifier: Apache-2.0
//
// See translator.h.
#include "server/etcd_flags/translator.h"

#include <algorithm>

#include "zraft/base/check.h"

namespace zraft::server::etcd_flags {

std::vector<net::Url> Translator::urls(std::string_view flag) const {
  auto all = net::parse_urls(given_.text(flag)).value_or(std::vector<net::Url>());
  std::ranges::sort(all, {}, [](const net::Url& url) { return net::to_text(url); });
  return all;
}

void Translator::set(std::string_view setting, const std::string& value) {
  const Setting* const found = find_setting(setting);
  CHECK(found != nullptr, "zraftd lacks the setting " + std::string(setting));
  const Result<> taken = found->set(asked_.settings, value);
  if (!taken) refuse(std::string(setting) + ": " + taken.error().text);
}

void Translator::copy(std::string_view flag, std::string_view setting) {
  const Flag* const found = find_flag(flag);
  std::string value = given_.text(flag);
  if (found->type == Type::boolean) value = given_.is_on(flag) ? "true" : "false";
  if (found->type == Type::count) value = std::to_string(given_.number(flag));
  const std::size_t problems = asked_.problems.size();
  set(setting, value);
  if (asked_.problems.size() > problems) asked_.problems.back().replace(0, setting.size(), "--" + std::string(flag));
}

void Translator::ignore_for_member(const std::string& flags) {
  note(flags + ": without effect, because this member has data");
  set("initial_cluster_state", "existing");
}

}  // namespace zraft::server::etcd_flags
