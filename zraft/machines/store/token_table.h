// SPDX-License-Identifier: Apache-2.0
//
// etcd's simple (non-JWT) authentication tokens. The table keeps only their SHA-256, so no log or backup reveals a
// token.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"

namespace zraft::machines {

class TokenTable {
 public:
  static constexpr std::size_t digest_bytes = 32;
  static constexpr std::size_t tokens_max = 100'000;  // in a full table, a new token evicts the one that expires first

  struct Token {
    Bytes digest = {};
    Bytes user = {};
    ClusterTime end = {};
    static void list(auto& self, auto& fields) { fields(self.digest, self.user, self.end); }
  };

  [[nodiscard]] std::size_t size() const { return tokens_.size(); }
  [[nodiscard]] std::size_t memory() const { return tokens_.size() * token_overhead + user_bytes_; }
  [[nodiscard]] std::optional<BytesView> user_of(const Bytes& digest) const;
  [[nodiscard]] std::optional<ClusterTime> first_end() const;
  [[nodiscard]] std::vector<Token> all() const;

  void add(Token token);
  void renew(const Bytes& digest, ClusterTime end);  // does nothing if there is no such token
  void end_until(ClusterTime time);
  void end_those_of(BytesView user);

 private:
  static constexpr std::size_t token_overhead = 368;  // bytes that a token takes in `tokens_` and `by_end_`

  void erase(const Bytes& digest);

  std::map<Bytes, Token> tokens_;
  std::set<std::pair<ClusterTime, Bytes>> by_end_;
  std::size_t user_bytes_ = 0;
};

}  // namespace zraft::machines
