// SPDX-License-Identifier: Apache-2.0
//
// Passwords, JWT, and the queue for their work.
#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <deque>
#include <ranges>

#include "test/etcd/calls/one_node.h"
#include "zraft/base/base64.h"
#include "zraft/etcd/auth/hash_queue.h"
#include "zraft/etcd/auth/jwt.h"
#include "zraft/etcd/auth/passwords.h"

namespace zraft::etcd {
namespace {

TEST(Passwords, AHashOfGoIsUnderstood) {
  constexpr BytesView hash = "$2a$04$vLjWpfG5Kv0Jb15lO7yHueC.XkC8pYbECjhmdZYQWXfhfnC8m2k6u";
  EXPECT_TRUE(is_password_of("p\xc3\xa4ss\xff\xff\xffword", hash));
  EXPECT_FALSE(is_password_of("password", hash));
  for (std::size_t size = 0; size < hash.size(); ++size) {
    EXPECT_FALSE(is_password_of("p\xc3\xa4ss\xff\xff\xffword", hash.substr(0, size)));
  }
}

TEST(Passwords, AZeroByteDoesNotCutAPasswordShort) {
  const Bytes hash = hash_password("a", bcrypt_cost_min).value();
  EXPECT_TRUE(hash.starts_with("$2a$04$"));
  EXPECT_TRUE(is_password_of("a", hash));
  EXPECT_FALSE(is_password_of(BytesView("a\0b", 3), hash));
  EXPECT_EQ(hash_password(BytesView("a\0b", 3), bcrypt_cost_min).error().code, Code::bad_request);
}

// Returns the private and the public key in PEM format.
std::pair<Bytes, Bytes> in_pem(EVP_PKEY* key) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_PrivateKey(out.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
  PEM_write_bio_PUBKEY(out.get(), key);
  EVP_PKEY_free(key);
  Bytes both(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), both.data(), static_cast<int>(both.size()));
  const std::size_t second = both.find("-----BEGIN PUBLIC");
  return {both.substr(0, second), both.substr(second)};
}

TEST(Jwts, EachAlgorithmVerifiesItsOwnTokensAndNoChangedOne) {
  const auto rsa = in_pem(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048}));
  const std::map<std::string, std::pair<Bytes, Bytes>> keys{
      {"RS256", rsa},
      {"PS512", rsa},
      {"ES256", in_pem(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"))},
      {"ES512", in_pem(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-521"))},
      {"EdDSA", in_pem(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"))}};
  for (const auto& [algorithm, pair] : keys) {
    SCOPED_TRACE(algorithm);
    const Jwt verifier = Jwt::with_keys(algorithm, "", pair.second).value();
    const std::string token = Jwt::with_keys(algorithm, pair.first, pair.second)->sign({"alice", 7, 0, 99}).value();
    const Jwt::Claims claims = verifier.verify(token).value();
    EXPECT_EQ(std::tuple(claims.user, claims.revision, claims.expires), std::tuple("alice", 7U, 99));
    EXPECT_FALSE(verifier.sign(claims));
    const std::string root = url_base64(R"({"username":"root","revision":7})");
    EXPECT_FALSE(verifier.verify(token.substr(0, token.find('.') + 1) + root + token.substr(token.rfind('.'))));
    EXPECT_FALSE(verifier.verify(url_base64(R"({"alg":"none"})") + "." + root + "."));
    EXPECT_FALSE(verifier.verify(Jwt::with_keys("HS256", pair.second, "")->sign(claims).value()));
  }
  EXPECT_FALSE(Jwt::with_keys("ES256", keys.at("ES512").first, ""));
  EXPECT_FALSE(Jwt::with_keys("RS256", rsa.first, keys.at("EdDSA").second));
  EXPECT_FALSE(Jwt::with_keys("RS256", "", ""));
}

TEST(Jwts, TokensOfPyJwtAreUnderstood) {
  const Jwt curve = Jwt::with_keys("ES256", "",
                                   "-----BEGIN PUBLIC KEY-----\n"
                                   "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE9qf6ZgT/xVJ9S3sfZtHjpFF5TMvc\n"
                                   "9qJUFlVbNKACFQNz4YnLPlM3QM5kWBNUcFqWHxas1EavJ4yWi6eV+x8gOQ==\n"
                                   "-----END PUBLIC KEY-----\n")
                        .value();
  const auto first = curve.verify(
      "eyJhbGciOiJFUzI1NiIsInR5cCI6IkpXVCJ9.eyJ1c2VybmFtZSI6ImFsaWNlIiwicmV2aXNpb24iOjcsImV4cCI6OTl9."
      "xeE51277XyGcrkiesQmc96hPtfPteq8n5eZACUSTaqLXBpQC3NcBrYGWSt89R_WdoyU6ZwyWChbjAm9D0S9g-Q");
  EXPECT_EQ(first.value().expires, 99);
  const auto second =
      Jwt::with_keys("HS256", "secret", "")
          ->verify(
              "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJ1c2VybmFtZSI6ImFsaWNlIiwicmV2aXNpb24iOjcsIm5iZiI6NX0."
              "lNongrdkE1Ogl8lA4XHexteiploEu3bUNZbhjypWIN8");
  EXPECT_EQ(second.value().not_before, 5);
}

class SteppedWorker final : public node::Worker {
 public:
  void run(node::Task work, node::Task then) override { tasks_.emplace_back(std::move(work), std::move(then)); }
  void run_all() {
    for (; !tasks_.empty(); tasks_.pop_front()) {
      tasks_.front().first();
      tasks_.front().second();
    }
  }

 private:
  std::deque<std::pair<node::Task, node::Task>> tasks_;
};

TEST(HashQueues, AFloodNeitherDelaysNorDisplacesAnotherUser) {
  SteppedWorker worker;
  HashQueue queue(worker, 1);
  std::string order;
  const auto log_in = [&](const std::string& user) {
    auto call = std::make_shared<test::Told>(nullptr);
    queue.run(call, user, [&order, user] { order += user; }, [] {});
    return call;
  };
  std::vector<std::shared_ptr<test::Told>> flood;
  for (std::size_t count = 0; count <= HashQueue::waiting_max; ++count) flood.push_back(log_in("f"));
  EXPECT_FALSE(log_in("a")->end);
  EXPECT_EQ(flood.back()->end.value().code, Status::Code::resource_exhausted);
  for (const auto& call : flood | std::views::drop(3)) call->end_call();
  worker.run_all();
  EXPECT_EQ(order, "ffaf");
}

}  // namespace
}  // namespace zraft::etcd
