// SPDX-License-Identifier: Apache-2.0
//
// See initial_cluster.h.
#include "zraft/etcd/cluster/initial_cluster.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>

#include "zraft/net/url.h"

namespace zraft::etcd {
namespace {

// Returns the first eight bytes of the text's SHA-1, as a big-endian number.
std::uint64_t id_of_text(std::string_view text) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> sum{};
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), sum.data());
  std::uint64_t id = 0;
  for (std::size_t at = 0; at < sizeof id; ++at) id = id << 8 | sum.at(at);
  return id;
}

}  // namespace

Result<std::vector<Member>> parse_initial_cluster(std::string_view text, std::string_view token) {
  std::map<std::string, std::set<std::string>> urls;
  std::set<std::string> addresses;
  for (const std::string& part : net::split_list(text)) {
    const std::size_t sign = part.find('=');
    const std::string url = sign == std::string::npos ? "" : part.substr(sign + 1);
    const auto address = address_of_url(url);
    if (!address) return fail(Code::bad_request, "initial_cluster takes NAME=URL,NAME=URL: " + address.error().text);
    if (!addresses.insert(*address).second) {
      return fail(Code::bad_request, "initial_cluster has " + *address + " twice: each member needs its own address");
    }
    urls[part.substr(0, sign)].insert(url);
  }
  std::vector<Member> members;
  for (const auto& [name, own] : urls) {
    std::string joined;
    for (const std::string& url : own) joined += url;
    members.push_back({.id = id_of_text(joined.append(token)), .name = name, .peer_urls = {own.begin(), own.end()}});
  }
  std::ranges::sort(members, {}, &Member::id);
  return members;
}

std::uint64_t cluster_id_of(const std::vector<Member>& members) {
  std::string ids;
  for (const Member& member : members) {
    for (int shift = 56; shift >= 0; shift -= 8) ids += static_cast<char>(member.id >> shift);
  }
  return id_of_text(ids);
}

}  // namespace zraft::etcd
