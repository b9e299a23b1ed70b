// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes JSON Web Tokens, which anybody can send. The input is first verified as a whole token, with a key of each
// kind. Then it is split at a line feed into header and claims, and signed, so that the fuzzer gets past the signature
// check.
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>

#include <array>
#include <vector>

#include "fuzz/fuzzer.h"
#include "zraft/base/base64.h"
#include "zraft/etcd/auth/jwt.h"

namespace zraft::fuzz {
namespace {

constexpr BytesView secret = "a secret";

etcd::Jwt with_new_key(const char* algorithm, EVP_PKEY* key) {
  BIO* pem = BIO_new(BIO_s_mem());
  CHECK(PEM_write_bio_PUBKEY(pem, key) == 1, "OpenSSL makes keys");
  char* text = nullptr;
  const auto size = static_cast<std::size_t>(BIO_ctrl(pem, BIO_CTRL_INFO, 0, static_cast<void*>(&text)));
  etcd::Jwt jwt = etcd::Jwt::with_keys(algorithm, {}, {text, size}).value();
  BIO_free(pem);
  EVP_PKEY_free(key);
  return jwt;
}

std::string signed_token(BytesView head, BytesView claims) {
  const std::string text = url_base64(head) + "." + url_base64(claims);
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum{};
  unsigned size = 0;
  HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), sum.data(), &size);
  return text + "." + url_base64(view(sum.data(), size));
}

void run(BytesView input) {
  static const etcd::Jwt shared = etcd::Jwt::with_keys("HS256", secret, {}).value();
  static const std::vector<etcd::Jwt> strangers{
      with_new_key("RS256", EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048})),
      with_new_key("PS384", EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048})),
      with_new_key("ES256", EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")),
      with_new_key("EdDSA", EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"))};
  static_cast<void>(shared.verify(input));
  for (const etcd::Jwt& jwt : strangers) CHECK(!jwt.verify(input), "nobody has the private key");

  const std::size_t head_end = std::min(input.find('\n'), input.size());
  const auto claims = shared.verify(signed_token(input.substr(0, head_end), input.substr(head_end)));
  if (!claims) return;
  const auto again = shared.verify(shared.sign(*claims).value());
  CHECK(again && again->user == claims->user, "a token that a node signs names the same user");
}

}  // namespace
}  // namespace zraft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  zraft::fuzz::run(zraft::fuzz::view(data, size));
  return 0;
}
