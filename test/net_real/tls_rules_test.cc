// SPDX-License-Identifier: Apache-2.0
//
// The forms of TLS that TlsRules allow beside the strict one, between two real networks on loopback.
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "test/net_real/real_world.h"
#include "test/net_real/tls_files.h"
#include "zraft/net/tcp_socket.h"
#include "zraft/net/tls.h"
#include "zraft/net/tls/loading.h"
#include "zraft/net/tls/pem.h"

namespace zraft::net {
namespace {

using RuleIdentity = TlsRules::Identity;
using RuleVersions = TlsRules::Versions;

struct TlsParty {
  TlsFiles files = {};
  TlsRules rules = {.identity = RuleIdentity::address};
};

template <auto release>
struct FreeWith {
  void operator()(auto* object) const { release(object); }
};
template <class T, auto release>
using Freed = std::unique_ptr<T, FreeWith<release>>;

Freed<X509, X509_free> certificate_in(const std::string& path) {
  const Freed<BIO, BIO_free> file(BIO_new_file(path.c_str(), "r"));
  return Freed<X509, X509_free>(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr));
}

class TlsRulesTest : public testing::Test {
 protected:
  // Returns a party whose certificate has the DNS name `name`. A node's certificate also has the address 127.0.0.1.
  TlsParty party(const std::string& name, CertificateUse use = CertificateUse::node) {
    return {.files = ca_.issue({.name = name, .use = use})};
  }

  // Writes a list that revokes the certificate of this party.
  std::string revoke(const TlsParty& whom, bool is_pem) {
    const Freed<X509_CRL, X509_CRL_free> list(X509_CRL_new());
    const Freed<ASN1_TIME, ASN1_TIME_free> long_ago(ASN1_TIME_set(nullptr, 0));
    const Freed<EVP_PKEY, EVP_PKEY_free> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    X509_REVOKED* const entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate_in(whom.files.cert).get()));
    X509_REVOKED_set_revocationDate(entry, long_ago.get());
    X509_CRL_add0_revoked(list.get(), entry);
    X509_CRL_set_issuer_name(list.get(), X509_get_issuer_name(certificate_in(whom.files.cert).get()));
    X509_CRL_set1_lastUpdate(list.get(), long_ago.get());
    X509_CRL_sign(list.get(), key.get(), EVP_sha256());
    std::string path = ca_.write("revoked.crl", "");
    const Freed<BIO, BIO_free> file(BIO_new_file(path.c_str(), "wb"));
    EXPECT_EQ(is_pem ? PEM_write_bio_X509_CRL(file.get(), list.get()) : i2d_X509_CRL_bio(file.get(), list.get()), 1);
    return path;
  }

  static std::shared_ptr<TlsContext> context_of(const TlsParty& one) {
    return TlsContext::load(one.files, "any", nullptr, one.rules).value();
  }

  // Sends two frames. Returns "accepted", or why the server closed the connection, without the address.
  std::string outcome(const std::shared_ptr<TlsContext>& server, const TlsParty& client,
                      const std::string& host = "127.0.0.1") {
    test::Recorder at_server;
    test::Recorder at_client;
    std::unique_ptr<TcpNetwork> server_network;
    std::unique_ptr<TcpNetwork> client_network;
    std::unique_ptr<node::Listener> listener;
    std::vector<std::unique_ptr<node::Link>> links;
    loop_.on_loop([&] {
      server_network = std::make_unique<TcpNetwork>(*loop_, NetworkSettings{.tls = server});
      client_network = std::make_unique<TcpNetwork>(*loop_, NetworkSettings{.tls = context_of(client)});
      listener = *server_network->listen("127.0.0.1:0", [&](std::unique_ptr<node::Link> link) {
        link->set_handler(&at_server);
        links.push_back(std::move(link));
      });
      links.push_back(client_network->connect(host + listener->address().substr(9), &at_client));
      for (const char* body : {"one", "two"}) links.front()->send(node::FrameKind::hello, {piece_of(body)});
    });
    const auto told = at_server.told.wait([](const auto& now) { return now.frames.size() == 2 || now.closed; });
    loop_.on_loop([&] {
      EXPECT_EQ(links.back()->principal(), nullptr);
      links.clear();
      listener.reset();
      client_network.reset();
      server_network.reset();
    });
    if (!told.closed) return "accepted";
    EXPECT_TRUE(told.frames.empty());
    return told.closed->text.substr(told.closed->text.find(' ') + 1);
  }
  std::string outcome(const TlsParty& server, const TlsParty& client, const std::string& host = "127.0.0.1") {
    return outcome(context_of(server), client, host);
  }

  test::RealLoop loop_;
  test::Authority ca_{"rules"};
};

void expect_begins(const std::string& text, const std::string& beginning) {
  EXPECT_TRUE(text.starts_with(beginning)) << text << "\ndoes not begin with\n" << beginning;
}

TEST_F(TlsRulesTest, TheServerMustHaveTheHostToWhichTheOtherSideConnects) {
  EXPECT_EQ(outcome(party("a"), party("b")), "accepted");
  EXPECT_EQ(outcome(party("localhost"), party("b"), "localhost"), "accepted");
  expect_begins(outcome(party("a"), party("b"), "localhost"), "refused our certificate");
}

TEST_F(TlsRulesTest, ANodeMustConnectFromAnAddressOfItsCertificate) {
  EXPECT_EQ(outcome(party("a"), party("localhost", CertificateUse::client)), "accepted");
  // The resolver knows this name without a DNS server: it is an IP address.
  const TlsParty elsewhere = party("127.0.0.9", CertificateUse::client);
  expect_begins(outcome(party("a"), elsewhere), "has a certificate for other addresses");
  TlsParty lenient = party("a");
  lenient.rules.identity = RuleIdentity::server_address;
  EXPECT_EQ(outcome(lenient, elsewhere), "accepted");
}

TEST(AddressOfNames, IsFoundInBothDirections) {
  EXPECT_TRUE(is_address_of("127.0.0.1", {"*.invalid", "localhost"}));
  EXPECT_FALSE(is_address_of("127.0.0.1", {"*.invalid"}));
  EXPECT_FALSE(is_address_of("127.0.0.1", {}));
}

TEST_F(TlsRulesTest, OnlyACaDemandsCertificates) {
  const test::Authority other("other_rules");
  TlsParty stranger{.files = other.issue({.name = "b"})};
  TlsParty server = party("a");
  stranger.files.ca = server.files.ca;
  expect_begins(outcome(server, stranger), "has a certificate issued by an unknown CA");
  server.files.ca = "";
  EXPECT_EQ(outcome(server, stranger), "accepted");
  stranger.files.ca = "";
  expect_begins(outcome(server, stranger), "refused our certificate");
  stranger.rules.trusts_any_server = true;
  EXPECT_EQ(outcome(server, stranger), "accepted");
}

// NOLINTBEGIN(concurrency-mt-unsafe): the loop is idle meanwhile
TEST_F(TlsRulesTest, TheCasOfTheMachineAreAllFilesOfItsFolders) {
  TlsParty server = party("a");
  const std::filesystem::path folder = std::filesystem::path(server.files.ca).parent_path();
  server.files.ca = "system";
  ca_.write("damaged.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
  expect_begins(outcome(server, party("b")), "has a certificate issued by an unknown CA");
  ::setenv("SSL_CERT_DIR", ("/nonexistent::" + folder.string()).c_str(), 1);
  EXPECT_EQ(outcome(server, party("b")), "accepted");
  ::unsetenv("SSL_CERT_DIR");
  ::setenv("SSL_CERT_FILE", (folder / "ca.crt").c_str(), 1);
  EXPECT_EQ(outcome(server, party("b")), "accepted");
  ::unsetenv("SSL_CERT_FILE");
}
// NOLINTEND(concurrency-mt-unsafe)

TEST_F(TlsRulesTest, AServerNamesItsCasUnlessTheyAreTooMany) {
  TlsParty server = party("a");
  const auto names_at_client = [&server] {
    const LoadedFiles loaded = load_all(server.files, "", server.rules).value();
    Handshake of_client{.is_connecting = true, .server = "a"};
    Handshake of_server;
    const Owned<SSL> client = new_connection(loaded, server.files, server.rules, of_client);
    const Owned<SSL> accepting = new_connection(loaded, server.files, server.rules, of_server);
    EXPECT_EQ(shake_hands_in_memory(client.get(), accepting.get()).value(), nullptr);
    return std::max(sk_X509_NAME_num(SSL_get0_peer_CA_list(client.get())), 0);
  };
  EXPECT_EQ(names_at_client(), 1);
  const test::Authority other(std::string(60, 'n'));
  std::string many = ca_.own().certificate;
  for (int count = 0; count < 1'000; ++count) many += other.own().certificate;
  server.files.ca = ca_.write("many.crt", many);
  EXPECT_EQ(names_at_client(), 0);
}

TEST_F(TlsRulesTest, AllowedNamesApplyToTheCertificateForConnecting) {
  TlsParty server = party("a");
  server.rules.allowed_names = {"x", "c"};
  TlsParty client = party("b");
  expect_begins(outcome(server, client), "has a name that is not allowed");
  const TlsParty allowed = party("c");
  client.rules.connect_cert = allowed.files.cert;
  client.rules.connect_key = allowed.files.key;
  EXPECT_EQ(outcome(server, client), "accepted");
  server.rules.allowed_names = {};
  server.rules.allowed_hosts = {"b"};
  expect_begins(outcome(server, client), "has a name that is not allowed");
  EXPECT_EQ(outcome(server, party("b")), "accepted");
}

TEST_F(TlsRulesTest, RevokedCertificatesAreRefusedWithoutARestart) {
  const TlsParty first = party("b");
  const TlsParty second = party("c");
  TlsParty server = party("a");
  server.rules.crl = revoke(first, false);
  const auto context = context_of(server);
  expect_begins(outcome(context, first), "has a certificate that is revoked");
  EXPECT_EQ(outcome(context, second), "accepted");
  revoke(second, true);
  context->look_at_files(loop_.on_loop([this] { return loop_->now(); }) + Duration::seconds(2));
  EXPECT_EQ(outcome(context, first), "accepted");
  expect_begins(outcome(context, second), "has a certificate that is revoked");
}

TEST_F(TlsRulesTest, FilesAreFoundAfterTheWorkingDirectoryHasChanged) {
  const std::filesystem::path before = std::filesystem::current_path();
  TlsParty server = party("a");
  const std::filesystem::path list = revoke(party("b"), false);
  std::filesystem::current_path(list.parent_path());
  server.rules.crl = list.filename();
  const auto context = context_of(server);
  std::filesystem::current_path(before);
  context->look_at_files(loop_.on_loop([this] { return loop_->now(); }) + Duration::seconds(2));
  EXPECT_EQ(outcome(context, party("c")), "accepted");
}

TEST_F(TlsRulesTest, ARevocationWaitsForNoOtherFileAndADamagedListRefusesAll) {
  const TlsParty client = party("b");
  TlsParty server = party("a");
  server.files.key = ca_.write("own.key", *read_tls_file("", server.files.key));
  server.rules.crl = revoke(party("c"), true);
  const Bytes harmless = *read_tls_file("", server.rules.crl);
  const auto context = context_of(server);
  Instant now = loop_.on_loop([this] { return loop_->now(); });
  const auto outcome_with = [&](const Bytes& list) {
    ca_.write("revoked.crl", list);
    context->look_at_files(now = now + Duration::seconds(60));
    return outcome(context, client);
  };
  ca_.write("own.key", *read_tls_file("", client.files.key));
  const Bytes in_pem = *read_tls_file("", revoke(client, true));
  const Bytes in_der = *read_tls_file("", revoke(client, false));
  expect_begins(outcome_with(harmless + in_pem), "has a certificate that is revoked");
  expect_begins(outcome_with(*read_tls_file("", revoke(party("d"), false)) + in_der),
                "has a certificate that is revoked");
  for (const Bytes& damaged : {harmless + in_pem.substr(0, 100), harmless + in_der, in_der.substr(0, 50), Bytes()}) {
    EXPECT_EQ(outcome_with(harmless), "accepted");
    expect_begins(outcome_with(damaged), "may be revoked");
  }
}

TEST_F(TlsRulesTest, ARevocationEndsAnOpenConnection) {
  const TlsParty client = party("b");
  TlsParty server = party("a");
  server.rules.crl = revoke(party("c"), true);
  const auto context = context_of(server);
  const std::array sides{*context_of(client)->begin(true, Instant{1}, false, "a"), *context->begin(false, Instant{1})};
  std::array<char, TlsStream::record_max> plain{};
  for (std::size_t turn = 0; turn < 3; ++turn) {
    BytesView sent = sides[turn % 2]->output();
    ASSERT_TRUE(sides[1 - (turn % 2)]->read(sent, plain));
    sides[turn % 2]->remove_output(sides[turn % 2]->output().size());
  }
  EXPECT_TRUE(sides[1]->write("an event"));
  revoke(client, false);
  context->look_at_files(Instant{1} + Duration::seconds(2));
  EXPECT_FALSE(sides[1]->write("the next event"));
}

TEST_F(TlsRulesTest, ANodeChecksItsOwnCertificateAsTheOthersWill) {
  const TlsParty node = party("a");
  EXPECT_TRUE(TlsContext::check(node.files, "a", {.allowed_names = {"a"}}));
  EXPECT_FALSE(TlsContext::check(node.files, "a", {.allowed_names = {"b"}}));
  EXPECT_FALSE(TlsContext::check(node.files, "a", {.crl = revoke(node, true)}));
}

TEST_F(TlsRulesTest, AFileIsReadToItsEndOrRefusedWithTheCause) {
  const TlsFiles good = party("a").files;
  const Bytes own = *read_tls_file("", good.cert);
  const Bytes above = *read_tls_file("", good.ca);
  Bytes wide;
  for (const char c : own) wide += Bytes{c, '\0'};
  const std::vector<std::pair<Bytes, std::string>> chains{
      {"# -----BEGIN OLD-----\n" + own + "\n\xef\xbb\xbf" + above, "valid"},
      {"It has -----BEGIN CERTIFICATE----- below.\n" + own.substr(0, own.size() - 1) + "\x1a", "valid"},
      {above + own, "wrong order"},
      {own + above.substr(0, 200), "no END line"},
      {own.substr(0, own.size() - 1) + above, "a line feed is missing"},
      {own + "  " + above, "indented"},
      {own + above.substr(0, above.size() - 2), "do not match"},
      {own + above.substr(1), "no proper BEGIN line"},
      {own + above.substr(0, 8), "no proper BEGIN line"},
      {own + above.substr(28, 130), "no proper BEGIN line"},
      {own + Bytes(above.size(), '\0'), "only zeros"},
      {wide, "UTF-16"}};
  for (const RuleIdentity identity : {RuleIdentity::node, RuleIdentity::address}) {
    for (const auto& [chain, cause] : chains) {
      const Result<> told = TlsContext::check({ca_.write("chain", chain), good.key, good.ca}, "a", {identity});
      const std::string text = told ? "valid" : told.error().text;
      EXPECT_TRUE(text.contains(cause)) << text;
    }
  }
}

TEST_F(TlsRulesTest, BothSidesNeedAVersionAndACipherInCommon) {
  TlsParty server = party("a");
  TlsParty client = party("b");
  client.rules.versions = RuleVersions::only_1_2;
  EXPECT_EQ(outcome(server, client), "failed in TLS: unsupported protocol");
  server.rules.versions = RuleVersions::from_1_2;
  EXPECT_EQ(outcome(server, client), "accepted");
  server.rules.ciphers = {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "TLS_AES_128_GCM_SHA256"};
  EXPECT_EQ(outcome(server, client), "accepted");
  client.rules.ciphers = {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
  EXPECT_EQ(outcome(server, client), "failed in TLS: no shared cipher");
}

TEST_F(TlsRulesTest, RulesThatCannotApplyAreRefused) {
  const auto problem = [](const TlsParty& one) { return TlsContext::check(one.files, "", one.rules).error().text; };
  TlsParty server = party("a");
  server.rules.ciphers = {"AES"};
  expect_begins(problem(server), "tls_ciphers: unknown cipher suite \"AES\"");
  server.rules.ciphers = {};
  server.rules.crl = server.files.cert;
  expect_begins(problem(server), "tls_crl: ");
  server.files.ca = "";
  expect_begins(problem(server), "tls_ca is missing");
}

}  // namespace
}  // namespace zraft::net
