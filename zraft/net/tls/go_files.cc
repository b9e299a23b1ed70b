// SPDX-License-Identifier: Apache-2.0
//
// See go_files.h.
#include "zraft/net/tls/go_files.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <ranges>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "zraft/net/tls/go_certificate.h"
#include "zraft/net/tls/pem.h"

namespace zraft::net {
namespace {

using OwnedCertificate = std::unique_ptr<X509, decltype(&X509_free)>;

OwnedCertificate decode_certificate(const PemBlock& block) {
  const unsigned char* bytes = block.der.data();
  return {d2i_X509(nullptr, &bytes, static_cast<long>(block.der.size())), X509_free};
}

// Checks that Go could parse the certificate. `subject` describes the certificate at the start of an error text.
Result<> check_as_go(X509* certificate, const std::string& subject) {
  if (certificate == nullptr) return fail(Code::bad_request, subject + " is damaged; replace the file");
  const auto read = read_as_go(certificate);
  if (!read) return fail(Code::bad_request, subject + " " + read.error().text + "; create a new certificate");
  return {};
}

// Detects the key's format from its bytes, because the type of the PEM block does not determine it. Also accepts a key
// that is encrypted with an empty password, as some tools write it.
EVP_PKEY* decode_key(const PemBlock& block) {
  const unsigned char* bytes = block.der.data();
  const int size = static_cast<int>(block.der.size());
  if (EVP_PKEY* const plain = d2i_AutoPrivateKey(nullptr, &bytes, size)) return plain;
  const std::unique_ptr<BIO, decltype(&BIO_free)> source(BIO_new_mem_buf(block.der.data(), size), BIO_free);
  const auto no_password = [](char*, int, int, void*) { return 0; };
  return source == nullptr ? nullptr : d2i_PKCS8PrivateKey_bio(source.get(), nullptr, no_password, nullptr);
}

// Makes a server send the names of its trusted CAs to clients. A handshake holds at most 64 KiB of names. If they do
// not all fit, none is sent: a partial list would mislead a client, whereas an empty list allows any CA.
void name_authorities(SSL_CTX* context, const std::vector<OwnedCertificate>& authorities) {
  constexpr int names_bytes_max = 60'000;
  int bytes = 0;
  for (const OwnedCertificate& one : authorities) {
    bytes += 2 + i2d_X509_NAME(X509_get_subject_name(one.get()), nullptr);
    if (bytes > names_bytes_max) return;
  }
  for (const OwnedCertificate& one : authorities) SSL_CTX_add_client_CA(context, one.get());
}

std::vector<std::string> places_in(const char* variable, std::vector<std::string> otherwise) {
  const char* const value = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe): no thread changes variables
  if (value == nullptr || *value == '\0') return otherwise;
  return {value};
}

std::vector<std::string> files_of_system_authorities() {
  namespace fs = std::filesystem;
  const std::vector<std::string> bundles =
      places_in("SSL_CERT_FILE",
                {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                 "/etc/pki/tls/cacert.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem"});
  std::error_code error;
  const auto is_readable = [&error](const std::string& path) {
    return fs::is_regular_file(path, error) && std::ifstream(path).good();
  };
  std::vector<std::string> files;
  if (const auto first = std::ranges::find_if(bundles, is_readable); first != bundles.end()) files.push_back(*first);
  const std::string folders = places_in("SSL_CERT_DIR", {"/etc/ssl/certs:/etc/pki/tls/certs"}).front();
  for (const auto folder : std::views::split(folders, ':')) {
    fs::directory_iterator entry(std::string(folder.begin(), folder.end()), error);
    for (; entry != fs::directory_iterator(); entry.increment(error)) {
      if (is_readable(entry->path())) files.push_back(entry->path());
    }
  }
  return files;
}

}  // namespace

void use_algorithms_of_go(SSL_CTX* context) {
  constexpr long chain_bytes_max = 256 << 10;
  SSL_CTX_set_security_level(context, 0);
  SSL_CTX_set1_sigalgs_list(context,
                            "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512:ed25519:rsa_pss_rsae_sha256:rsa_pss_rsae_sha384:"
                            "rsa_pss_rsae_sha512:RSA+SHA256:RSA+SHA384:RSA+SHA512");
  SSL_CTX_set_max_cert_list(context, chain_bytes_max);
}

Result<> load_key(SSL_CTX* context, const std::string& cert_file, const std::string& key_file) {
  const auto blocks = read_pem("tls_key", key_file);
  if (!blocks) return fail(blocks);
  const auto block =
      std::ranges::find_if(*blocks, [](auto& one) { return (" " + one.type).ends_with(" PRIVATE KEY"); });
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(block == blocks->end() ? nullptr : decode_key(*block),
                                                                EVP_PKEY_free);
  const auto is_its = [&key](const X509* one) { return key != nullptr && X509_check_private_key(one, key.get()) == 1; };
  if (is_its(SSL_CTX_get0_certificate(context)) && SSL_CTX_use_PrivateKey(context, key.get()) == 1) return {};
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&chain));
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (!is_its(sk_X509_value(chain, i))) continue;
    return fail(Code::bad_request, "tls_cert: " + cert_file + " has its certificates in the wrong order; put that of " +
                                       key_file + " first, and those of the CAs after it");
  }
  return fail(Code::bad_request, "tls_key: " + key_file + " must have the private key of the certificate in " +
                                     cert_file + ", in PEM format and without a password");
}

Result<> load_pair_as_go(SSL_CTX* context, const std::string& cert_file, const std::string& key_file) {
  const std::string subject = "tls_cert: " + cert_file;
  auto read = read_pem("tls_cert", cert_file);
  if (!read) return fail(read);
  std::vector<PemBlock>& blocks = *read;
  std::erase_if(blocks, [](const PemBlock& block) { return block.type != "CERTIFICATE"; });
  if (blocks.empty()) return fail(Code::bad_request, subject + " has no certificate in PEM format");
  const OwnedCertificate leaf = decode_certificate(blocks.front());
  if (Result<> good = check_as_go(leaf.get(), subject); !good) return good;
  hide_extensions(leaf.get());
  if (!is_usable_by_go(X509_get0_pubkey(leaf.get())) || SSL_CTX_use_certificate(context, leaf.get()) != 1) {
    return fail(Code::bad_request, subject + " has a weak or unusual key; use RSA with 2048 bits or more, or P-256");
  }
  for (const PemBlock& block : std::span(blocks).subspan(1)) {
    const OwnedCertificate further = decode_certificate(block);
    if (further == nullptr || SSL_CTX_add1_chain_cert(context, further.get()) != 1) {
      return fail(Code::bad_request, subject + " is damaged; replace the file");
    }
  }
  return load_key(context, cert_file, key_file);
}

Result<> load_authorities_as_go(SSL_CTX* context, const std::string& file) {
  std::vector<OwnedCertificate> trusted;
  const auto blocks = read_pem("tls_ca", file);
  if (!blocks) return fail(blocks);
  for (const PemBlock& block : *blocks) {
    OwnedCertificate authority = decode_certificate(block);
    if (authority == nullptr && block.type != "CERTIFICATE") continue;
    if (Result<> good = check_as_go(authority.get(), "tls_ca: a certificate in " + file); !good) return good;
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) != 1) continue;
    trusted.push_back(std::move(authority));
  }
  if (trusted.empty()) return fail(Code::bad_request, "tls_ca: " + file + " has no certificate in PEM format");
  name_authorities(context, trusted);
  return {};
}

// Skips duplicates, because a system lists most CAs in three files, and decoding is slow. As in Go, a damaged
// certificate is skipped too.
void load_system_authorities_as_go(SSL_CTX* context) {
  std::set<std::vector<unsigned char>> seen;
  for (const std::string& file : files_of_system_authorities()) {
    for (const PemBlock& block : parse_pem(read_tls_file({}, file).value_or("")).blocks) {
      if (block.type != "CERTIFICATE" || !seen.insert(block.der).second) continue;
      const OwnedCertificate authority = decode_certificate(block);
      if (authority != nullptr) X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
    }
  }
  ERR_clear_error();
}

}  // namespace zraft::net
