// SPDX-License-Identifier: Apache-2.0
//
// See wording.h.
#include "server/wording.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/etcd_flags/flag_table.h"

namespace zraft::server {
namespace {

// Phrases that need a rewrite for users of etcd's flags, because replacing the names of the settings is not enough.
constexpr std::array<std::pair<std::string_view, std::string_view>, 6> phrases_for_etcd{{
    {"set tls_identity to server_address", "set --peer-skip-client-san-verification"},
    {"TLS is off here; set tls_cert, tls_key and tls_ca", "TLS is off here; use one scheme in all peer URLs"},
    {"requires TLS; set tls_cert, tls_key and tls_ca", "requires TLS; use one scheme in all peer URLs"},
    {"TLS is on here; set tls_cert, tls_key and tls_ca there", "TLS is on here; use https:// in its URL"},
    {"log_sync_mode is not durable", "--unsafe-no-fsync is set"},
    {"tls_versions and tls_ciphers", "--tls-min-version, --tls-max-version and --cipher-suites"},
}};

}  // namespace

std::string with_words_replaced(std::string_view text,
                                const std::function<std::string(std::string_view)>& replacement) {
  std::string result;
  while (!text.empty()) {
    const std::string_view token = text.substr(0, text.find_first_of(" ("));
    const std::string_view word = token.substr(0, token.find_last_not_of(",;:.)") + 1);
    const std::size_t end = std::min(token.size() + 1, text.size());
    result.append(replacement(word)).append(text.substr(word.size(), end - word.size()));
    text.remove_prefix(end);
  }
  return result;
}

// A setting without an etcd flag is described in words, so that the operator does not search for such a flag.
std::string name_of_setting(const Settings& settings, std::string_view setting) {
  if (!settings.is_from_etcd_flags) return std::string(setting);
  const std::string_view flag = etcd_flags::flag_of_setting(setting);
  if (!flag.empty()) return "--" + std::string(flag);
  constexpr std::string_view of_limits = "_max";
  const bool is_limit = setting.ends_with(of_limits);
  std::string words(setting.substr(0, setting.size() - (is_limit ? of_limits.size() : 0)));
  std::ranges::replace(words, '_', ' ');
  return (is_limit ? "zraft's limit of " : "zraft's ") + words;
}

std::string in_terms_of(const Settings& settings, std::string_view text) {
  std::string result(text);
  if (!settings.is_from_etcd_flags || !text.contains('_')) return result;
  for (const auto& [ours, theirs] : phrases_for_etcd) {
    if (const std::size_t at = result.find(ours); at != std::string::npos) result.replace(at, ours.size(), theirs);
  }
  return with_words_replaced(result, [&settings](std::string_view word) {
    return word.contains('_') && find_setting(word) != nullptr ? name_of_setting(settings, word) : std::string(word);
  });
}

}  // namespace zraft::server
