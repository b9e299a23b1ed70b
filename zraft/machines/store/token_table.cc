// SPDX-License-Identifier: Apache-2.0
//
// See token_table.h.
#include "zraft/machines/store/token_table.h"

namespace zraft::machines {

std::optional<BytesView> TokenTable::user_of(const Bytes& digest) const {
  const auto found = tokens_.find(digest);
  return found == tokens_.end() ? std::nullopt : std::optional<BytesView>(found->second.user);
}

std::optional<ClusterTime> TokenTable::first_end() const {
  return by_end_.empty() ? std::nullopt : std::optional(by_end_.begin()->first);
}

std::vector<TokenTable::Token> TokenTable::all() const {
  std::vector<Token> all;
  all.reserve(tokens_.size());
  for (const auto& [digest, token] : tokens_) all.push_back(token);
  return all;
}

void TokenTable::add(Token token) {
  erase(token.digest);
  if (tokens_.size() >= tokens_max) erase(by_end_.begin()->second);
  by_end_.emplace(token.end, token.digest);
  user_bytes_ += token.user.size();
  const Bytes digest = token.digest;
  tokens_.emplace(digest, std::move(token));
}

void TokenTable::renew(const Bytes& digest, ClusterTime end) {
  const auto found = tokens_.find(digest);
  if (found != tokens_.end() && found->second.end < end) add({digest, found->second.user, end});
}

void TokenTable::end_until(ClusterTime time) {
  while (!by_end_.empty() && by_end_.begin()->first <= time) erase(by_end_.begin()->second);
}

void TokenTable::end_those_of(BytesView user) {
  user_bytes_ -= user.size() * std::erase_if(tokens_, [&](const auto& one) {
                   return one.second.user == user && by_end_.erase({one.second.end, one.first}) != 0;
                 });
}

void TokenTable::erase(const Bytes& digest) {
  const auto found = tokens_.extract(digest);
  if (found.empty()) return;
  by_end_.erase({found.mapped().end, found.key()});
  user_bytes_ -= found.mapped().user.size();
}

}  // namespace zraft::machines
