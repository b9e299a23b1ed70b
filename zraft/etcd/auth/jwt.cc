// SPDX-License-Identifier: Apache-2.0
//
// See jwt.h. The settings choose the algorithm; a token that names another algorithm is invalid.
#include "zraft/etcd/auth/jwt.h"

#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "zraft/base/base64.h"
#include "zraft/etcd/auth/jwt_algorithms.h"

namespace zraft::etcd {
namespace {

template <auto release>
struct Releaser {
  void operator()(auto* object) const { release(object); }
};
using OwnedKey = std::unique_ptr<EVP_PKEY, Releaser<EVP_PKEY_free>>;
using DigestContext = std::unique_ptr<EVP_MD_CTX, Releaser<EVP_MD_CTX_free>>;
using CurveSignature = std::unique_ptr<ECDSA_SIG, Releaser<ECDSA_SIG_free>>;

const unsigned char* unsigned_bytes(BytesView bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
unsigned char* writable_bytes(Bytes& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

// Without this callback, OpenSSL would ask on the terminal for the passphrase of an encrypted key.
int no_passphrase(char* /*buffer*/, int /*size*/, int /*is_writing*/, void* /*user*/) { return -1; }

template <class Read>
auto read_pem(BytesView pem, Read read) {
  const std::unique_ptr<BIO, Releaser<BIO_free>> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  return read(input.get(), nullptr, no_passphrase, nullptr);
}

OwnedKey public_key_in(BytesView pem) {
  if (OwnedKey key{read_pem(pem, PEM_read_bio_PUBKEY)}) return key;
  const std::unique_ptr<X509, Releaser<X509_free>> certificate(read_pem(pem, PEM_read_bio_X509));
  return OwnedKey(certificate == nullptr ? nullptr : X509_get_pubkey(certificate.get()));
}

// Converts an ECDSA signature from OpenSSL's DER encoding to that of JWT: the numbers r and s side by side.
Bytes side_by_side(BytesView der, int number_bytes) {
  const unsigned char* next = unsigned_bytes(der);
  const CurveSignature signature(d2i_ECDSA_SIG(nullptr, &next, std::ssize(der)));
  if (signature == nullptr) return {};
  Bytes both(2 * static_cast<std::size_t>(number_bytes), '\0');
  BN_bn2binpad(ECDSA_SIG_get0_r(signature.get()), writable_bytes(both), number_bytes);
  BN_bn2binpad(ECDSA_SIG_get0_s(signature.get()), writable_bytes(both) + number_bytes, number_bytes);
  return both;
}

Bytes as_der(BytesView both, int number_bytes) {
  const CurveSignature signature(ECDSA_SIG_new());
  if (signature == nullptr || both.size() != 2 * static_cast<std::size_t>(number_bytes)) return {};
  ECDSA_SIG_set0(signature.get(), BN_bin2bn(unsigned_bytes(both), number_bytes, nullptr),
                 BN_bin2bn(unsigned_bytes(both) + number_bytes, number_bytes, nullptr));
  Bytes der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(signature.get(), nullptr), 0)), '\0');
  unsigned char* next = writable_bytes(der);
  if (!der.empty()) i2d_ECDSA_SIG(signature.get(), &next);
  return der;
}

nlohmann::json json_in(std::string_view part) {
  return nlohmann::json::parse(decode_base64(std::string(part)).value_or(""), nullptr, /*allow_exceptions=*/false);
}

// Returns false if the claim is present but is not a number.
bool read_time(const nlohmann::json& claims, const char* name, std::int64_t& seconds) {
  constexpr double seconds_max = 1e15;
  const auto claim = claims.find(name);
  if (claim == claims.end()) return true;
  if (claim->is_number()) seconds = static_cast<std::int64_t>(std::clamp(claim->get<double>(), 0.0, seconds_max));
  return claim->is_number();
}

}  // namespace

struct Jwt::Key {
  [[nodiscard]] int number_bytes() const { return (algorithm.curve_bits + 7) / 8; }

  // Returns a context for signing or verifying, or null if OpenSSL fails.
  template <class Begin>
  [[nodiscard]] DigestContext context(Begin begin, int salt_bytes) const {
    DigestContext made(EVP_MD_CTX_new());
    EVP_PKEY_CTX* settings = nullptr;
    if (made == nullptr || begin(made.get(), &settings, algorithm.digest, nullptr, nullptr, key.get(), nullptr) != 1) {
      return nullptr;
    }
    const bool is_set =
        !algorithm.name.starts_with("PS") || (EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) > 0 &&
                                              EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, salt_bytes) > 0);
    return is_set ? std::move(made) : nullptr;
  }

  // Returns the signature, or empty bytes if OpenSSL fails.
  [[nodiscard]] Bytes signature_of(BytesView text) const {
    const DigestContext signer = context(EVP_DigestSignInit_ex, RSA_PSS_SALTLEN_DIGEST);
    std::size_t size = static_cast<std::size_t>(std::max(EVP_PKEY_get_size(key.get()), EVP_MAX_MD_SIZE));
    Bytes signature(size, '\0');
    if (signer == nullptr ||
        EVP_DigestSign(signer.get(), writable_bytes(signature), &size, unsigned_bytes(text), text.size()) != 1) {
      return {};
    }
    signature.resize(size);
    return algorithm.curve_bits == 0 ? signature : side_by_side(signature, number_bytes());
  }

  [[nodiscard]] bool has_signed(BytesView text, Bytes signature) const {
    if (algorithm.name.starts_with("HS")) {
      const Bytes own = signature_of(text);
      return !own.empty() && own.size() == signature.size() &&
             CRYPTO_memcmp(own.data(), signature.data(), own.size()) == 0;
    }
    if (algorithm.curve_bits != 0) signature = as_der(signature, number_bytes());
    const DigestContext verifier = context(EVP_DigestVerifyInit_ex, RSA_PSS_SALTLEN_AUTO);
    const bool is_good =
        verifier != nullptr && EVP_DigestVerify(verifier.get(), unsigned_bytes(signature), signature.size(),
                                                unsigned_bytes(text), text.size()) == 1;
    ERR_clear_error();  // otherwise TLS on this thread would report these errors as its own
    return is_good;
  }

  JwtAlgorithm algorithm;
  OwnedKey key;
  bool is_private = false;
};

Result<Jwt> Jwt::with_keys(std::string_view algorithm, BytesView private_key, BytesView public_key) {
  const std::string name(algorithm);
  const JwtAlgorithm* known = find_jwt_algorithm(algorithm);
  if (known == nullptr) return fail(Code::bad_request, "unknown algorithm " + name + " for JWT; use one like RS256");
  Key made{.algorithm = *known, .key = nullptr, .is_private = !private_key.empty()};
  OwnedKey other;
  if (made.algorithm.name.starts_with("HS")) {
    if (!made.is_private) return fail(Code::bad_request, name + " needs its secret as the private key");
    made.key.reset(
        EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, nullptr, unsigned_bytes(private_key), private_key.size()));
    public_key = {};
  } else {
    if (!public_key.empty()) other = public_key_in(public_key);
    made.key = made.is_private ? OwnedKey(read_pem(private_key, PEM_read_bio_PrivateKey)) : std::move(other);
  }
  const bool is_for_algorithm =
      made.key != nullptr && EVP_PKEY_is_a(made.key.get(), made.algorithm.key_type) == 1 &&
      (made.algorithm.curve_bits == 0 || EVP_PKEY_get_bits(made.key.get()) == made.algorithm.curve_bits);
  const bool is_pair = !is_for_algorithm || !made.is_private || public_key.empty() ||
                       (other != nullptr && EVP_PKEY_eq(made.key.get(), other.get()) == 1);
  ERR_clear_error();
  if (!is_for_algorithm) return fail(Code::bad_request, "JWT needs a key for " + name + ", in PEM and not encrypted");
  if (!is_pair) return fail(Code::bad_request, "the public key for JWT is not that of the private key; replace one");
  return Jwt(std::make_shared<const Key>(std::move(made)));
}

std::optional<std::string> Jwt::sign(const Claims& claims) const {
  if (!key_->is_private) return std::nullopt;
  const nlohmann::json head{{"alg", key_->algorithm.name}, {"typ", "JWT"}};
  nlohmann::json body{{"username", claims.user}, {"revision", claims.revision}, {"exp", claims.expires}};
  if (!claims.password.empty()) body["login"] = claims.password;
  std::string body_text;
  try {
    body_text = body.dump();
  } catch (const nlohmann::json::exception&) {
    // The user name is not valid UTF-8. Replacing the invalid bytes could yield the name of another user.
    return std::nullopt;
  }
  const std::string text = url_base64(head.dump()) + "." + url_base64(body_text);
  const Bytes signature = key_->signature_of(text);
  return signature.empty() ? std::nullopt : std::optional(text + "." + url_base64(signature));
}

// Nothing is parsed as JSON before the signature is known to be good.
std::optional<Jwt::Claims> Jwt::verify(std::string_view token) const {
  if (std::ranges::count(token, '.') != 2) return std::nullopt;
  const std::size_t first_dot = token.find('.');
  const std::string_view text = token.substr(0, token.rfind('.'));
  std::optional<Bytes> signature = decode_base64(std::string(token.substr(text.size() + 1)));
  if (!signature || !key_->has_signed(text, std::move(*signature))) return std::nullopt;
  nlohmann::json head = json_in(text.substr(0, first_dot));
  nlohmann::json body = json_in(text.substr(first_dot + 1));
  if (!head.is_object() || !body.is_object() || head["alg"] != std::string(key_->algorithm.name)) return std::nullopt;
  if (!body["username"].is_string() || !body["revision"].is_number()) return std::nullopt;
  constexpr double revision_max = 9e18;
  Claims claims{.user = body["username"].get<std::string>(),
                .revision = static_cast<std::uint64_t>(std::clamp(body["revision"].get<double>(), 0.0, revision_max))};
  if (body["login"].is_string()) claims.password = body["login"].get<std::string>();
  if (!read_time(body, "exp", claims.expires) || !read_time(body, "nbf", claims.not_before)) return std::nullopt;
  return claims;
}

}  // namespace zraft::etcd
