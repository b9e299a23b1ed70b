// SPDX-License-Identifier: Apache-2.0
//
// See passwords.h. Go labels its hashes "$2a$", and computes what libxcrypt calls "$2b$".
#include "zraft/etcd/auth/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <array>
#include <memory>
#include <optional>
#include <string>

namespace zraft::etcd {
namespace {

constexpr BytesView label_of_go = "$2a$";
constexpr const char* label_of_libxcrypt = "$2b$";

// Hashes the password. `setting` is the cost and the salt, or a whole hash. Neither `setting` nor the result includes
// the leading label, such as "$2a$".
std::optional<Bytes> bcrypt(BytesView password, BytesView setting) {
  // libxcrypt would ignore everything after a zero byte in the password.
  if (password.find('\0') != BytesView::npos) return std::nullopt;
  const auto scratch = std::make_unique<crypt_data>();
  const std::string phrase(password.substr(0, password_bytes_max));
  const std::string labelled = label_of_libxcrypt + std::string(setting);
  const char* const hash = ::crypt_rn(phrase.c_str(), labelled.c_str(), scratch.get(), sizeof(crypt_data));
  if (hash == nullptr) return std::nullopt;
  return Bytes(BytesView(hash).substr(label_of_go.size()));
}

}  // namespace

Result<Bytes> hash_password(BytesView password, std::size_t cost) {
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  if (::crypt_gensalt_rn(label_of_libxcrypt, cost, nullptr, 0, setting.data(), setting.size()) == nullptr) {
    return fail(Code::bad_request, "bcrypt does not take the cost " + std::to_string(cost) + "; use 4 to 31");
  }
  const std::optional<Bytes> hash = bcrypt(password, BytesView(setting.data()).substr(label_of_go.size()));
  if (!hash) return fail(Code::bad_request, "the password contains a zero byte; choose another one");
  return Bytes(label_of_go) + *hash;
}

bool is_password_of(BytesView password, BytesView hash) {
  if (!hash.starts_with("$2") || hash.size() <= label_of_go.size()) return false;
  const BytesView stored = hash.substr(label_of_go.size());
  const std::optional<Bytes> again = bcrypt(password, stored);
  return again && again->size() == stored.size() && CRYPTO_memcmp(again->data(), stored.data(), stored.size()) == 0;
}

}  // namespace zraft::etcd
