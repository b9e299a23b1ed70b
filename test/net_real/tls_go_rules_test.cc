// SPDX-License-Identifier: Apache-2.0
//
// Certificates on which Go and OpenSSL disagree, and the checks before a start. test/suites/comparisons/certificates
// has many more, with Go as the oracle.
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "test/net_real/tls_files.h"
#include "zraft/net/tls.h"
#include "zraft/net/tls/checks.h"
#include "zraft/net/tls/go_certificate.h"

namespace zraft::net {
namespace {

using Extensions = std::vector<std::pair<std::string, std::string>>;  // as in the configuration of OpenSSL

struct Issued {
  std::shared_ptr<X509> certificate;
  std::shared_ptr<EVP_PKEY> key;
};

struct Order {
  std::string name = "node";
  Extensions extensions = {};
  long serial = 7;
  std::shared_ptr<EVP_PKEY> key = {EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free};
  const EVP_MD* hash = EVP_sha256();
};

// `issuer`: null for a certificate that signs itself.
Issued issue_odd(const Order& order, const Issued* issuer) {
  const Issued made{{X509_new(), X509_free}, order.key};
  X509* const raw = made.certificate.get();
  const Issued& signer = issuer == nullptr ? made : *issuer;
  X509_set_version(raw, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(raw), order.serial);
  X509_gmtime_adj(X509_getm_notBefore(raw), -3600);
  X509_gmtime_adj(X509_getm_notAfter(raw), 3600);
  X509_set_pubkey(raw, order.key.get());
  X509_NAME_add_entry_by_txt(X509_get_subject_name(raw), "CN", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>(order.name.c_str()), -1, -1, 0);
  X509_set_issuer_name(raw, X509_get_subject_name(signer.certificate.get()));
  X509V3_CTX context{};
  X509V3_set_ctx(&context, signer.certificate.get(), raw, nullptr, nullptr, 0);
  for (const auto& [name, value] : order.extensions) {
    X509_EXTENSION* const extension = X509V3_EXT_nconf(nullptr, &context, name.c_str(), value.c_str());
    EXPECT_EQ(X509_add_ext(raw, extension, -1), 1) << name;
    X509_EXTENSION_free(extension);
  }
  X509_sign(raw, signer.key.get(), order.hash);
  return made;
}

Order order_of_ca(const std::string& name, Extensions more = {}) {
  more.emplace_back("basicConstraints", "CA:TRUE");
  return {.name = name, .extensions = std::move(more), .serial = 1};
}

class TlsGoRules : public testing::Test {
 protected:
  std::string file_with(const std::string& name, const std::vector<Issued>& all, bool is_key = false) const {
    std::string path = place_.write(name, "");
    const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(path.c_str(), "w"), BIO_free);
    for (const Issued& one : all) {
      is_key ? PEM_write_bio_PrivateKey(file.get(), one.key.get(), nullptr, nullptr, 0, nullptr, nullptr)
             : PEM_write_bio_X509(file.get(), one.certificate.get());
    }
    return path;
  }

  [[nodiscard]] TlsFiles files_of(const std::vector<Issued>& sent, const std::vector<Issued>& trusted) const {
    return {file_with("own.crt", sent), file_with("own.key", {sent.front()}, true), file_with("ca.crt", trusted)};
  }

  // Returns "accepted", or why two nodes with these certificates refuse each other.
  [[nodiscard]] std::string verdict(const std::vector<Issued>& sent, const std::vector<Issued>& trusted) const {
    const Result<> good = check_as_peer(files_of(sent, trusted), rules_, host_);
    return good ? "accepted" : good.error().text;
  }
  [[nodiscard]] std::string verdict(const Order& order) const { return verdict({issue_odd(order, &ca_)}, {ca_}); }

  void revoke(long serial) {
    const std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)> list(X509_CRL_new(), X509_CRL_free);
    const Issued revoked = issue_odd({.serial = serial}, &ca_);
    ASN1_TIME* const time = X509_getm_notBefore(revoked.certificate.get());
    X509_REVOKED* const entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked.certificate.get()));
    X509_REVOKED_set_revocationDate(entry, time);
    X509_CRL_add0_revoked(list.get(), entry);
    X509_CRL_set_issuer_name(list.get(), X509_get_issuer_name(revoked.certificate.get()));
    X509_CRL_set1_lastUpdate(list.get(), time);
    X509_CRL_sign(list.get(), ca_.key.get(), EVP_sha256());
    rules_.crl = place_.write("revoked.crl", "");
    const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(rules_.crl.c_str(), "wb"), BIO_free);
    i2d_X509_CRL_bio(file.get(), list.get());
  }

  const test::Authority place_{"go_rules"};
  const Issued ca_ = issue_odd(order_of_ca("ca"), nullptr);
  TlsRules rules_{
      .identity = TlsRules::Identity::address, .versions = TlsRules::Versions::from_1_2, .completes_chain = false};
  std::optional<std::string> host_;
};

TEST_F(TlsGoRules, UsagesThatGoIgnoresCountOnlyInZraftsOwnTls) {
  for (const auto& usage : Extensions{{"keyUsage", "keyEncipherment,dataEncipherment"},
                                      {"extendedKeyUsage", "anyExtendedKeyUsage"},
                                      {"nsCertType", "server"}}) {
    const Issued leaf = issue_odd({.extensions = {usage, {"subjectAltName", "DNS:node"}}}, &ca_);
    for (const auto versions : {TlsRules::Versions::only_1_2, TlsRules::Versions::only_1_3}) {
      rules_.versions = versions;
      EXPECT_EQ(verdict({leaf}, {ca_}), "accepted") << usage.first;
    }
    EXPECT_FALSE(TlsContext::check(files_of({leaf}, {ca_}), "node")) << usage.first;
  }
}

TEST_F(TlsGoRules, EachCaWithTheIssuersNameIsTried) {
  EXPECT_EQ(verdict({.name = "ca"}), "accepted");
  const Issued leaf = issue_odd({.extensions = {{"authorityKeyIdentifier", "issuer:always"}}}, &ca_);
  Order renewal = order_of_ca("ca");
  renewal.serial = 2;
  renewal.key = ca_.key;
  EXPECT_EQ(verdict({leaf}, {issue_odd(renewal, nullptr)}), "accepted");
  const Issued namesake = issue_odd(order_of_ca("ca"), nullptr);
  EXPECT_EQ(verdict({leaf}, {namesake, ca_}), "accepted");
  EXPECT_EQ(verdict({leaf}, {ca_, namesake}), "accepted");
  EXPECT_TRUE(verdict({leaf, ca_}, {namesake}).contains("cannot be verified"));
}

TEST_F(TlsGoRules, RsaMayHave1024Bits) {
  const auto rsa = [](std::size_t bits) {
    return std::shared_ptr<EVP_PKEY>(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", bits), EVP_PKEY_free);
  };
  EXPECT_EQ(verdict({.key = rsa(1024)}), "accepted");
  EXPECT_TRUE(verdict({.key = rsa(768)}).contains("weak or unusual key"));
}

TEST_F(TlsGoRules, WhatGoRefusesIsRefusedWithTheReason) {
  EXPECT_TRUE(verdict({.hash = EVP_sha1()}).contains("SHA-1"));
  EXPECT_TRUE(verdict({.serial = -1}).contains("negative serial number"));
  EXPECT_TRUE(verdict({.extensions = {{"extendedKeyUsage", "serverAuth"}}}).contains("serverAuth and clientAuth"));
  EXPECT_TRUE(verdict({.extensions = {{"nsCertType", "critical,server,client"}}}).contains("critical extension"));
  const Issued no_ca = issue_odd({.name = "middle"}, &ca_);
  EXPECT_TRUE(verdict({issue_odd({}, &no_ca), no_ca}, {ca_}).contains("invalid CA"));
  const Issued narrow = issue_odd(order_of_ca("middle", {{"nameConstraints", "permitted;DNS:etcd"}}), &ca_);
  const auto named = [&](const char* names) { return issue_odd({.extensions = {{"subjectAltName", names}}}, &narrow); };
  EXPECT_EQ(verdict({named("DNS:a.etcd"), narrow}, {ca_}), "accepted");
  EXPECT_TRUE(verdict({named("DNS:a.etcd,DNS:other"), narrow}, {ca_}).contains("subtree violation"));
  host_ = "node";
  EXPECT_TRUE(verdict(Order()).contains("is not valid for node"));
}

TEST_F(TlsGoRules, ARevokedSerialNumberHitsOnlyWhatIsSent) {
  revoke(1);
  EXPECT_EQ(verdict(Order()), "accepted");
  EXPECT_TRUE(verdict({.serial = 1}).contains("is revoked"));
  EXPECT_TRUE(verdict({issue_odd({}, &ca_), ca_}, {ca_}).contains("is revoked"));
  rules_.completes_chain = true;
  EXPECT_TRUE(verdict(Order()).contains("is revoked")) << "the CA is sent too";
}

TEST_F(TlsGoRules, AListConcernsOnlyTheCertificatesOfItsIssuer) {
  revoke(7);
  Order order = order_of_ca("issuing");
  order.serial = 8;
  const Issued issuing = issue_odd(order, &ca_);
  EXPECT_EQ(verdict({issue_odd({.serial = 7}, &issuing), issuing}, {ca_}), "accepted");
  revoke(8);
  EXPECT_TRUE(verdict({issue_odd({.serial = 7}, &issuing), issuing}, {ca_}).contains("is revoked"));
}

TEST(GoNames, AnAddressMatchesWhateverItsZone) {
  GoNames names;
  names.ips = {"\xfe\x80" + std::string(13, '\0') + '\1'};
  EXPECT_TRUE(has_host(names, "fe80::1%eth0"));
  EXPECT_FALSE(has_host(names, "fe80::2%eth0"));
}

// Go 1.27 refuses such a certificate, but members that run an earlier build of etcd may have one.
TEST(GoNames, AMappedAddressStandsForItsIpv4Address) {
  GoNames names;
  names.ips = {std::string("\0\0\0\0\0\0\0\0\0\0\xff\xff\x7f\0\0\1", 16)};
  EXPECT_TRUE(has_host(names, "127.0.0.1"));
  EXPECT_FALSE(has_host(names, "127.0.0.2"));
}

TEST(GoNames, AStarStandsForOneLabel) {
  const GoNames names{.dns = {"*.Etcd", "a*.b", "*"}, .ips = {std::string("\x7f\0\0\1", 4)}, .emails = {}, .uris = {}};
  for (const char* host : {"a.etcd", "A.ETCD.", "127.0.0.1", "::ffff:127.0.0.1"}) EXPECT_TRUE(has_host(names, host));
  for (const char* host : {"etcd", "a.b.etcd", ".etcd", "ab.b", "", "127.0.0.2"}) EXPECT_FALSE(has_host(names, host));
}

}  // namespace
}  // namespace zraft::net
