// SPDX-License-Identifier: Apache-2.0
//
// See tls_certificates.h. The keys are on the curve P-256, so a handshake takes well below a millisecond.
#include "zraft/net/tls_certificates.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <memory>
#include <utility>

#include "zraft/net/address.h"

namespace zraft::net {
namespace {

constexpr long seconds_per_day = 86'400;
constexpr long clock_difference = 3'600;  // certificates are valid this long before they were made, in seconds
constexpr std::size_t serial_bytes = 16;

struct FreeKeyMaterial {
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_EXTENSION* extension) const { X509_EXTENSION_free(extension); }
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(BIGNUM* number) const { BN_free(number); }
  void operator()(ASN1_OCTET_STRING* bytes) const { ASN1_OCTET_STRING_free(bytes); }
};
template <class T>
using Held = std::unique_ptr<T, FreeKeyMaterial>;

template <class Write>
std::string pem_of(Write write) {
  const Held<BIO> bio(BIO_new(BIO_s_mem()));
  if (bio == nullptr || write(bio.get()) != 1) return {};
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

Held<BIO> bio_of(const std::string& pem) {
  return Held<BIO>(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

bool set_serial(X509* certificate) {
  unsigned char bytes[serial_bytes];
  if (RAND_bytes(bytes, sizeof bytes) != 1) return false;
  bytes[0] = static_cast<unsigned char>((bytes[0] & 0x7f) | 1);  // positive
  const Held<BIGNUM> number(BN_bin2bn(bytes, sizeof bytes, nullptr));
  return number != nullptr && BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool is_ip(const std::string& address) {
  const Held<ASN1_OCTET_STRING> bytes(a2i_IPADDRESS(address.c_str()));
  return bytes != nullptr;
}

// Whether it can only be meant as an IPv4 address: the last part of a DNS name has a letter.
bool has_numeric_end(const std::string& address) {
  const std::size_t end = address.find_last_not_of("0123456789");
  return end != std::string::npos && end + 1 < address.size() && address[end] == '.';
}

// The first name is that of the node or client. The IP address is for browsers and curl at the admin port.
std::string names_in(const NewCertificate& wanted) {
  std::string names = "DNS:" + wanted.name;
  if (wanted.use != CertificateUse::node) return names;
  names += ",IP:127.0.0.1";
  for (const std::string& address : wanted.addresses) names += (is_ip(address) ? ",IP:" : ",DNS:") + address;
  return names;
}

bool add_extensions(X509* certificate, X509* issuer, const NewCertificate& wanted) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int kind, const std::string& value) {
    const Held<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
    return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash") || !add(NID_authority_key_identifier, "keyid")) return false;
  if (wanted.use == CertificateUse::authority) {
    return add(NID_basic_constraints, "critical,CA:TRUE") && add(NID_key_usage, "critical,keyCertSign,cRLSign");
  }
  const bool is_node = wanted.use == CertificateUse::node;
  return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage, is_node ? "serverAuth,clientAuth" : "clientAuth") &&
         add(NID_subject_alt_name, names_in(wanted));
}

std::unexpected<Error> failed_to_make(const std::string& name) {
  return fail(Code::io, "OpenSSL cannot make the certificate " + name);
}

}  // namespace

Result<> check_certificate_name(const std::string& name) {
  if (is_name(name)) return {};
  return fail(Code::bad_request, "invalid name \"" + name + "\": use 1 to 64 of the characters a-z A-Z 0-9 . _ -");
}

Result<> check_certificate_address(const std::string& address) {
  if (is_ip(address) || (is_plain_host(address) && !has_numeric_end(address))) return {};
  return fail(Code::bad_request, "invalid address \"" + address +
                                     "\": use a DNS name or an IP address, without a port, for example 192.0.2.1");
}

Result<CertifiedKey> make_certificate(const NewCertificate& wanted, const CertifiedKey* authority) {
  if (const Result<> valid = check_certificate_name(wanted.name); !valid) return fail(valid);
  for (const std::string& address : wanted.addresses) {
    if (const Result<> valid = check_certificate_address(address); !valid) return fail(valid);
  }
  const Held<EVP_PKEY> key(EVP_EC_gen("P-256"));
  const Held<X509> certificate(X509_new());
  if (key == nullptr || certificate == nullptr) return failed_to_make(wanted.name);
  Held<EVP_PKEY> issuer_key;
  Held<X509> issuer;
  if (authority != nullptr) {
    issuer_key.reset(PEM_read_bio_PrivateKey(bio_of(authority->key).get(), nullptr, nullptr, nullptr));
    issuer.reset(PEM_read_bio_X509(bio_of(authority->certificate).get(), nullptr, nullptr, nullptr));
    if (issuer_key == nullptr || issuer == nullptr || X509_check_private_key(issuer.get(), issuer_key.get()) != 1) {
      return fail(Code::bad_request, "the certificate and the key of the CA are damaged, or do not belong together");
    }
  }
  X509* const raw = certificate.get();
  X509* const signer = issuer == nullptr ? raw : issuer.get();
  const long seconds = wanted.days * seconds_per_day;
  X509_NAME* const subject = X509_get_subject_name(raw);
  const auto* name = reinterpret_cast<const unsigned char*>(wanted.name.c_str());
  const bool is_made =
      X509_set_version(raw, X509_VERSION_3) == 1 && set_serial(raw) &&
      X509_gmtime_adj(X509_getm_notBefore(raw), std::min(seconds, 0L) - clock_difference) != nullptr &&
      X509_gmtime_adj(X509_getm_notAfter(raw), seconds) != nullptr && X509_set_pubkey(raw, key.get()) == 1 &&
      X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, name, -1, -1, 0) == 1 &&
      X509_set_issuer_name(raw, X509_get_subject_name(signer)) == 1 && add_extensions(raw, signer, wanted) &&
      X509_sign(raw, issuer_key == nullptr ? key.get() : issuer_key.get(), EVP_sha256()) > 0;
  if (!is_made) return failed_to_make(wanted.name);
  return CertifiedKey{.certificate = pem_of([&](BIO* bio) { return PEM_write_bio_X509(bio, raw); }),
                      .key = pem_of([&](BIO* bio) {
                        return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
                      })};
}

}  // namespace zraft::net
