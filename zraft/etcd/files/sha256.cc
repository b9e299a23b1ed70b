// SPDX-License-Identifier: Apache-2.0
//
// See sha256.h.
#include "zraft/etcd/files/sha256.h"

#include <openssl/evp.h>

#include "zraft/base/check.h"

namespace zraft::etcd {

struct Sha256::State {
  EVP_MD_CTX* context = EVP_MD_CTX_new();
  State() { CHECK(EVP_DigestInit_ex(context, EVP_sha256(), nullptr) == 1, "OpenSSL has no memory"); }
  ~State() { EVP_MD_CTX_free(context); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;
};

Sha256::Sha256() : state_(std::make_unique<State>()) {}

Sha256::~Sha256() = default;

void Sha256::add(BytesView bytes) { EVP_DigestUpdate(state_->context, bytes.data(), bytes.size()); }

Bytes Sha256::end() {
  Bytes sum(32, '\0');
  EVP_DigestFinal_ex(state_->context, reinterpret_cast<unsigned char*>(sum.data()), nullptr);
  return sum;
}

}  // namespace zraft::etcd
