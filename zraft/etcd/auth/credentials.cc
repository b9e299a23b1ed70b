// SPDX-License-Identifier: Apache-2.0
//
// See credentials.h.
#include "zraft/etcd/auth/credentials.h"

#include <openssl/rand.h>

#include <chrono>
#include <fstream>
#include <utility>

#include "zraft/base/base64.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t random_token_bytes = 24;
constexpr std::size_t key_file_bytes_max = std::size_t{64} << 10;
constexpr std::size_t used_tokens_max = 50'000;  // the digests of this many tokens fit into one command
constexpr std::size_t verified_tokens_max = 10'000;
constexpr std::int64_t renewals_in_lifetime = 10;

Bytes digest_of_token(BytesView token) {
  Sha256 sum;
  sum.add(token);
  return sum.end();
}

std::string claim_of_password(BytesView hash) {
  constexpr std::size_t claim_bytes = 12;
  return url_base64(digest_of_token(hash).substr(0, claim_bytes));
}

Result<Bytes> read_key_file(const std::string& path) {
  if (path.empty()) return Bytes();
  Bytes key(key_file_bytes_max, '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(key.data(), std::ssize(key));
  key.resize(static_cast<std::size_t>(file.gcount()));
  if (!key.empty() && file.eof()) return key;
  return fail(Code::bad_request, "cannot read a key for JWT from " + path + ": check the path and its permissions");
}

}  // namespace

Result<std::optional<Jwt>> Credentials::load_jwt(const AuthSettings& settings) {
  if (settings.tokens == "simple" || settings.tokens == "none") return std::nullopt;
  const Result<Bytes> private_key = read_key_file(settings.private_key);
  if (!private_key) return fail(private_key);
  const Result<Bytes> public_key = read_key_file(settings.public_key);
  if (!public_key) return fail(public_key);
  Result<Jwt> jwt = Jwt::with_keys(settings.tokens, *private_key, *public_key);
  if (!jwt) return fail(jwt);
  return std::move(*jwt);
}

std::int64_t Credentials::system_seconds() {
  return std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
}

Credentials::Credentials(GroupClient& group, AuthSettings settings, std::optional<Jwt> jwt, Calendar calendar)
    : group_(group), settings_(std::move(settings)), jwt_(std::move(jwt)), calendar_(std::move(calendar)) {}

kv::Caller Credentials::caller_of(const Answers& call) {
  if (call.proved_user()) return {.kind = kv::Caller::Kind::user, .name = *call.proved_user()};
  if (call.token().empty()) {
    const node::Principal* client = settings_.has_certificate_users ? call.client() : nullptr;
    // As in etcd, a certificate without a common name is anonymous in JSON. In gRPC it counts as a user without rights.
    if (client == nullptr || client->is_anonymous || (client->common_name.empty() && call.is_json())) return {};
    return {.kind = kv::Caller::Kind::user, .name = client->common_name};
  }
  if (jwt_) return caller_of_jwt(call.token());
  if (settings_.tokens != "simple") return {.kind = kv::Caller::Kind::invalid};
  kv::Caller caller{.kind = kv::Caller::Kind::token, .name = digest_of_token(call.token())};
  if (group_.reads().may_have_authentication()) note_use(caller.name);
  return caller;
}

kv::Caller Credentials::caller_of_jwt(const std::string& token) {
  auto known = verified_.find(token);
  if (known == verified_.end()) {
    std::optional<Jwt::Claims> claims = jwt_->verify(token);
    if (!claims) return {.kind = kv::Caller::Kind::invalid};
    if (verified_.size() >= verified_tokens_max) verified_.clear();
    known = verified_.emplace(token, std::move(*claims)).first;
  }
  const Jwt::Claims& claims = known->second;
  const std::int64_t now = calendar_();
  if (now < claims.not_before || now >= claims.expires) return {.kind = kv::Caller::Kind::invalid};
  return {.kind = kv::Caller::Kind::user, .name = claims.user, .revision = claims.revision};
}

Jwt::Claims Credentials::claims_for(const kv::Admitted& login, BytesView hash) const {
  return {.user = login.user,
          .revision = login.rights_revision,
          .expires = calendar_() + static_cast<std::int64_t>(settings_.token_seconds),
          .password = claim_of_password(hash)};
}

void Credentials::check_password_of_jwt(const Answers& call, Judge who, Then<void> then) {
  if (!jwt_ || !caller_of(call).revision) return then({});
  const Jwt::Claims claims = verified_.at(call.token());
  auto judge = [this, claims, then = std::move(then)](const StoreAnswer& read) mutable {
    if (!read && !group_.callers().lacks_accounts(read.error())) return then(std::unexpected(read.error()));
    const auto* const found = read ? std::get_if<kv::AccountsRead>(&*read) : nullptr;
    const kv::Accounts now = found == nullptr ? kv::Accounts() : found->accounts;
    // An unknown user passes this check, because the store will refuse the request itself.
    if (!now.is_on || now.revision <= claims.revision || now.users.empty()) return then({});
    if (claims.password == claim_of_password(now.users.front().hash.value_or(""))) return then({});
    then(std::unexpected(status_of(kv::Denial::old_revision)));
  };
  const kv::RevisionQuery query = kv::ReadAccounts{kv::ReadAccounts::Part::password, claims.user};
  if (who != Judge::leader_if_any) {
    const auto ask = who == Judge::leader ? &MemberReads::ask_newest : &MemberReads::ask_local;
    return group_.read_by(ask, nullptr, query, std::move(judge));
  }
  group_.callers().ask_as(Sender::this_node(), encode(query), group_.loop().now() + group_.options().step_timeout(),
                          &MemberReads::ask_newest,
                          [&group = group_, query, judge = std::move(judge)](const StoreAnswer& read) mutable {
                            read ? judge(read) : group.read_here(nullptr, query, std::move(judge));
                          });
}

// --- simple tokens ---

Duration Credentials::renewal_interval() const {
  return Duration::seconds(static_cast<std::int64_t>(settings_.token_seconds)) / renewals_in_lifetime;
}

// Returns the lifetime of a simple token: the configured time plus two renewal intervals. A node renews used tokens
// only once per interval. Without the extra time, a token could expire between its use and its renewal.
Duration Credentials::lifetime() const { return renewal_interval() * (renewals_in_lifetime + 2); }

std::optional<std::string> Credentials::draw_token(kv::LogIn& login) const {
  Bytes random(random_token_bytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(random.data()), random_token_bytes) != 1) return std::nullopt;
  std::string token = url_base64(random);
  login.token = digest_of_token(token);
  login.lifetime = lifetime();
  return token;
}

// Queues the token for the next renewal. If the renewal fails or the queue is full, the token may expire while in use,
// and the client must then log in again.
void Credentials::note_use(const Bytes& digest) {
  if (used_.empty()) {
    group_.loop().wake_at(group_.loop().now() + renewal_interval(), [this, life = lifetime_.watch()] {
      if (life.is_over()) return;
      const std::set<Bytes> used = std::exchange(used_, {});
      group_.write_at_least_once(Sender::this_node(), kv::RenewTokens{{used.begin(), used.end()}, lifetime()},
                                 [](const auto& /*outcome*/) {});
    });
  }
  if (used_.size() < used_tokens_max) used_.insert(digest);
}

}  // namespace zraft::etcd
