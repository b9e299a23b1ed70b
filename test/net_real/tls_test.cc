// SPDX-License-Identifier: Apache-2.0
//
// TLS between two real networks on loopback: what each side learns about the other, and why connections are refused.
// Changed certificates are tested without sockets.
#include "zraft/net/tls.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <array>
#include <ctime>

#include "test/net_real/real_world.h"
#include "test/net_real/tls_files.h"
#include "zraft/base/checksum.h"

namespace zraft::net {
namespace {

using node::FrameKind;
using test::Authority;
using test::RealLoop;
using test::Recorder;
using test::Watched;

class FileInMemory final : public node::SendableFile {
 public:
  explicit FileInMemory(Bytes bytes) : bytes_(std::move(bytes)) {}
  [[nodiscard]] std::uint64_t size() const override { return bytes_.size(); }
  Result<Bytes> read(std::uint64_t offset, std::size_t length) override { return bytes_.substr(offset, length); }
  [[nodiscard]] int descriptor() const override { return 0; }  // must not be used

 private:
  const Bytes bytes_;
};

class TlsTest : public testing::Test {
 protected:
  ~TlsTest() override {
    loop_.on_loop([this] {
      client_link_.reset();
      server_link_.reset();
      listener_.reset();
      client_network_.reset();
      server_network_.reset();
    });
  }

  void connect(const TlsFiles& server, const TlsFiles& client) {
    loop_.on_loop([&] {
      server_network_ = std::make_unique<TcpNetwork>(*loop_, NetworkSettings{.tls = *TlsContext::load(server)});
      client_network_ = std::make_unique<TcpNetwork>(*loop_, NetworkSettings{.tls = *TlsContext::load(client)});
      listener_ = *server_network_->listen("127.0.0.1:0", [this](std::unique_ptr<node::Link> link) {
        link->set_handler(&server_);
        server_link_ = std::move(link);
      });
      client_link_ = client_network_->connect(listener_->address(), &client_);
      client_link_->send(FrameKind::hello, {piece_of("the first frame, sent before the handshake")});
    });
  }
  // Connects, and returns why each side closed the connection, without the addresses.
  std::pair<std::string, std::string> refusal(const TlsFiles& server, const TlsFiles& client) {
    connect(server, client);
    const auto reason = [](Recorder& side) {
      const std::string text = side.wait_closed().text;
      return text.substr(text.find(' ') + 1);
    };
    std::pair<std::string, std::string> reasons{reason(server_), reason(client_)};
    EXPECT_TRUE(server_.told.wait([](const Recorder::Told&) { return true; }).frames.empty());
    return reasons;
  }

  // Overwrites a certificate and its key. The files keep their time of change, as in the image of a container.
  static void replace(const TlsFiles& files, const TlsFiles& by) {
    for (const auto& [to, from] : {std::pair(files.cert, by.cert), {files.key, by.key}}) {
      const auto changed_at = std::filesystem::last_write_time(to);
      std::filesystem::copy_file(from, to, std::filesystem::copy_options::overwrite_existing);
      std::filesystem::last_write_time(to, changed_at);
    }
  }

  RealLoop loop_;
  Recorder server_;
  Recorder client_;
  std::unique_ptr<TcpNetwork> server_network_;
  std::unique_ptr<TcpNetwork> client_network_;
  std::unique_ptr<node::Listener> listener_;
  std::unique_ptr<node::Link> server_link_;
  std::unique_ptr<node::Link> client_link_;
  const Authority ca_{"ca"};
  const TlsFiles n1_ = ca_.issue({.name = "n1"});
  const TlsFiles alice_ = ca_.issue({.name = "alice", .use = CertificateUse::client});
};

TEST_F(TlsTest, FramesAndFilesArriveAndEachSideKnowsTheOther) {
  connect(n1_, alice_);
  client_.wait_open();
  EXPECT_EQ(*server_.wait_frames(1)[0].second, "the first frame, sent before the handshake");
  Bytes large(5'000'000, '\0');
  for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<char>(i * 31 >> 7);
  loop_.on_loop([&] {
    for (int i = 0; i < 1'000; ++i) client_link_->send(FrameKind::request, {piece_of(std::to_string(i))});
    server_link_->send(FrameKind::reply, {piece_of(large)});
    const auto file = std::make_shared<FileInMemory>(large);
    server_link_->send_file(FrameKind::bulk, "head", {file, 7, 1'000'000, crc32c(large.substr(7, 1'000'000))});
  });
  EXPECT_EQ(*server_.wait_frames(1'001)[1'000].second, "999");
  EXPECT_TRUE(*client_.wait_frames(2)[0].second == large);
  EXPECT_TRUE(*client_.wait_frames(2)[1].second == "head" + large.substr(7, 1'000'000));
  loop_.on_loop([&] {
    EXPECT_EQ(server_link_->principal()->names, std::vector<std::string>{"alice"});
    EXPECT_FALSE(server_link_->principal()->may_be_host);
    EXPECT_EQ(client_link_->principal()->names, std::vector<std::string>{"n1"});
    EXPECT_TRUE(client_link_->principal()->may_be_host);
  });
}

TEST(Certificate, TakesAddressesAsLongAsDnsAllows) {
  const std::string name = "n1.coordination-service.a-namespace-of-some-length.svc.cluster.local";
  EXPECT_TRUE(make_certificate({.name = "n1", .addresses = {name, "::1"}}, nullptr).has_value());
  for (const std::string& wrong : {std::string(254, 'a'), name + ":1", name + ",IP:1", std::string("[::1]")}) {
    EXPECT_FALSE(check_certificate_address(wrong).has_value()) << wrong;
  }
}

TEST_F(TlsTest, RefusesAnExpiredCertificate) {
  const auto [server, client] = refusal(n1_, ca_.issue({.name = "bob", .use = CertificateUse::client, .days = -1}));
  EXPECT_EQ(server, "has a certificate that has expired; replace it there");
  EXPECT_EQ(client, "refused our certificate, because it has expired; replace it (tls_cert)");
}

TEST_F(TlsTest, RefusesACertificateOfAnotherCa) {
  const Authority other("other");
  TlsFiles stranger = other.issue({.name = "n1"});
  stranger.ca = n1_.ca;
  const auto [server, client] = refusal(n1_, stranger);
  EXPECT_EQ(server,
            "has a certificate issued by an unknown CA; use certificates of the same CA on both sides (tls_ca)");
  EXPECT_EQ(client,
            "refused our certificate, because it was issued by an unknown CA; use certificates of the same CA on "
            "both sides (tls_ca)");
}

TEST_F(TlsTest, RefusesAClientCertificateOnAServer) {
  const auto [server, client] = refusal(alice_, n1_);
  EXPECT_EQ(server, "refused our certificate, because it is for another purpose (tls_cert)");
  EXPECT_EQ(client, "has a certificate for another purpose, for example a client's");
}

TEST_F(TlsTest, RefusesPlainText) {
  const auto [server, client] = refusal(n1_, {});
  EXPECT_EQ(server, "sent plain text, but TLS is on here; set tls_cert, tls_key and tls_ca there");
  EXPECT_EQ(client, "requires TLS; set tls_cert, tls_key and tls_ca");
}

TEST_F(TlsTest, IsRefusedByASideWithoutTls) {
  const auto [server, client] = refusal({}, alice_);
  EXPECT_EQ(server, "sent TLS, but TLS is off here; set tls_cert, tls_key and tls_ca");
  EXPECT_EQ(client, "closed the connection during the TLS handshake; check that TLS is on there");
}

// Moves the output of one side to the other, and returns what it decrypts, or the error.
std::string deliver(TlsStream& from, TlsStream& to) {
  std::array<char, TlsStream::record_max> plain;
  const Bytes sent(from.output());
  from.remove_output(sent.size());
  std::string got;
  for (BytesView input(sent); !input.empty();) {
    const auto size = to.read(input, plain);
    if (!size) return size.error().text;
    got.append(plain.data(), *size);
  }
  return got;
}

// Performs the handshake in memory, and returns the name of the connecting side, or the error.
std::string name_seen(TlsContext& server, TlsContext& client, Instant now) {
  const auto accepting = server.begin(false, now);
  const auto connecting = client.begin(true, now);
  if (!accepting || !connecting) return (accepting ? connecting : accepting).error().text;
  for (int i = 0; i < 4; ++i) {
    for (const std::string& error : {deliver(**connecting, **accepting), deliver(**accepting, **connecting)}) {
      if (!error.empty()) return error;
    }
  }
  return (*accepting)->is_ready() ? text_of(*(*accepting)->principal()) : "no end of the handshake";
}

TEST_F(TlsTest, ChangesTheKeyBeforeItHasEncryptedTooMuch) {
  const auto server = *TlsContext::load(n1_);
  const auto client = *TlsContext::load(alice_);
  const auto accepting = *server->begin(false, Instant{1});
  const auto connecting = *client->begin(true, Instant{1});
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(deliver(*connecting, *accepting), "");
    EXPECT_EQ(deliver(*accepting, *connecting), "");
  }
  const auto send = [&] {
    EXPECT_TRUE(connecting->write("x"));
    const std::size_t size = connecting->output().size();
    EXPECT_EQ(deliver(*connecting, *accepting), "x");
    return size;
  };
  const std::size_t usual = send();
  connecting->count_records(TlsStream::records_per_key - 2);
  EXPECT_EQ(send(), usual) << "the last record with this key";
  EXPECT_GT(send(), usual) << "no message that announces a new key";
  EXPECT_EQ(send(), usual);
}

TEST_F(TlsTest, KeepsNoMemoryForWhatWasSent) {
  const auto accepting = *(*TlsContext::load(n1_))->begin(false, Instant{1});
  const auto connecting = *(*TlsContext::load(alice_))->begin(true, Instant{1});
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(deliver(*connecting, *accepting), "");
    EXPECT_EQ(deliver(*accepting, *connecting), "");
  }
  const Bytes record(TlsStream::record_max, 'x');
  const auto used = [] { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd; };
  const std::size_t limit = used() + (std::size_t{1} << 20);
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(connecting->write(record));
    connecting->remove_output(connecting->output().size() - 1);
  }
  EXPECT_LT(used(), limit) << "the other side never takes everything";
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(connecting->write(record));
  connecting->remove_output(connecting->output().size());
  EXPECT_LT(used(), limit) << "after a large answer";
}

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

std::string content_of(const Bio& bio) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<std::size_t>(size)};
}

std::string key_of_another_type() {
  const Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free);
  const Bio out(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_PrivateKey(out.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  return content_of(out);
}

// Changes the certificate, and signs it again.
void change(const Authority& ca, const TlsFiles& files, const std::function<void(X509*)>& how) {
  const Bio in(BIO_new_file(files.cert.c_str(), "r"), BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> read(PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr),
                                                         X509_free);
  const Bio secret(BIO_new_mem_buf(ca.own().key.c_str(), -1), BIO_free);
  const Key key(PEM_read_bio_PrivateKey(secret.get(), nullptr, nullptr, nullptr), EVP_PKEY_free);
  how(read.get());
  ASSERT_GT(X509_sign(read.get(), key.get(), EVP_sha256()), 0);
  const Bio out(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_X509(out.get(), read.get());
  std::ofstream(files.cert) << content_of(out);
}

void remove_extension(X509* certificate, int kind) {
  X509_EXTENSION_free(X509_delete_ext(certificate, X509_get_ext_by_NID(certificate, kind, -1)));
}

TEST_F(TlsTest, KnowsAClientByItsCommonName) {
  change(ca_, alice_, [](X509* it) { remove_extension(it, NID_subject_alt_name); });
  EXPECT_EQ(name_seen(**TlsContext::load(n1_), **TlsContext::load(alice_), Instant{1}), "alice");
}

TEST_F(TlsTest, TrustsAnIntermediateCaWithoutItsRoot) {
  const Authority middle("middle", &ca_);
  const TlsFiles node = middle.issue({.name = "n1"});
  const auto server = *TlsContext::load(node, "n1");
  EXPECT_TRUE(TlsContext::check(node, "n1"));
  EXPECT_EQ(name_seen(*server, **TlsContext::load(middle.issue({.name = "bob"})), Instant{1}), "bob");
  const auto of_root = *TlsContext::load({.cert = alice_.cert, .key = alice_.key, .ca = node.ca});
  EXPECT_TRUE(name_seen(*server, *of_root, Instant{1}).contains("unknown CA")) << "the root is not in the file";
}

TEST_F(TlsTest, ANodeThatOthersWouldRefuseStartsAndSaysSo) {
  change(ca_, n1_, [](X509* it) {
    remove_extension(it, NID_ext_key_usage);
    X509_EXTENSION* const usage = X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, "serverAuth");
    X509_add_ext(it, usage, -1);
    X509_EXTENSION_free(usage);
  });
  std::string said;
  EXPECT_TRUE(TlsContext::load(n1_, "n1", [&](LogLevel, std::string_view text) { said = text; }));
  EXPECT_TRUE(said.contains("serverAuth and clientAuth")) << said;
  EXPECT_FALSE(TlsContext::check(n1_, "n1"));
}

TEST_F(TlsTest, WarnsOnceBeforeACertificateExpires) {
  std::vector<std::string> said;
  const auto node = *TlsContext::load(n1_, "n1", [&](LogLevel, std::string_view text) { said.emplace_back(text); });
  node->look_at_files(Instant{1});
  EXPECT_TRUE(said.empty());
  ca_.issue({.name = "n1", .days = 29});
  for (const int seconds : {2, 4}) node->look_at_files(Instant{1} + Duration::seconds(seconds));
  ASSERT_EQ(said.size(), 2U);
  EXPECT_TRUE(said[1].starts_with("tls_cert: a certificate in " + n1_.cert + " expires at 2")) << said[1];
  const auto days_left = [&](std::size_t file) { return (node->expiries().at(file).at - std::time(nullptr)) / 86'000; };
  EXPECT_EQ(days_left(0), 29);
  EXPECT_GE(days_left(1), 365);
}

TEST_F(TlsTest, UsesChangedFilesForNewConnections) {
  std::vector<std::string> said;
  const auto server = *TlsContext::load(n1_);
  const auto client = *TlsContext::load(alice_, {}, [&](LogLevel, std::string_view text) { said.emplace_back(text); });
  Instant now{1};
  EXPECT_EQ(name_seen(*server, *client, now), "alice");
  replace(alice_, ca_.issue({.name = "bob", .use = CertificateUse::client}));
  EXPECT_EQ(name_seen(*server, *client, now), "alice") << "files are checked once a second";
  now = now + Duration::seconds(1);
  EXPECT_EQ(name_seen(*server, *client, now), "bob");
  EXPECT_EQ(said, std::vector<std::string>{"the certificates have changed; new connections use them"});
}

TEST_F(TlsTest, KeepsThePreviousFilesIfTheChangedOnesCannotBeUsed) {
  const TlsFiles files{.cert = ca_.write("node.crt", {}), .key = ca_.write("node.key", {}), .ca = n1_.ca};
  replace(files, ca_.issue({.name = "n2"}));
  std::string said;
  const auto server = *TlsContext::load(n1_);
  const auto client = *TlsContext::load(files, "n2", [&](LogLevel, std::string_view text) { said = text; });
  Instant now{1};
  const auto expect_problem = [&](const TlsFiles& by, const std::string& problem) {
    replace(files, by);
    now = now + Duration::seconds(1);
    EXPECT_EQ(name_seen(*server, *client, now), "n2");
    EXPECT_EQ(said, "cannot use the changed certificates, so the previous ones stay in use: " + problem);
  };
  const std::string damaged = ca_.write("damaged", "no certificate");
  // This is the first connection, so it needs the files of the start.
  expect_problem({.cert = damaged, .key = damaged, .ca = {}},
                 "tls_cert: " + files.cert + " has no certificate in PEM format");
  expect_problem({.cert = n1_.cert, .key = alice_.key, .ca = {}},
                 "tls_key: " + files.key + " must have the private key of the certificate in " + files.cert +
                     ", in PEM format and without a password");
  const Authority other("other");
  expect_problem(other.issue({.name = "n2"}),
                 "tls_cert: " + files.cert + " cannot be verified with " + files.ca +
                     ": unable to get local issuer certificate; set tls_ca to the valid certificate of the CA that "
                     "issued it");
  expect_problem({.cert = n1_.cert, .key = ca_.write("other.key", key_of_another_type()), .ca = {}},
                 "tls_key: " + files.key + " must have the private key of the certificate in " + files.cert +
                     ", in PEM format and without a password");
  expect_problem(n1_,
                 "tls_cert: " + files.cert + " is for n1, and this node is n2; use a certificate with the DNS name n2");
  expect_problem(ca_.issue({.name = "n2", .days = -1}),
                 "tls_cert: " + files.cert + " has expired; create a new certificate");
}

TEST_F(TlsTest, NamesUnusableFiles) {
  EXPECT_TRUE(TlsContext::load({}).has_value());
  EXPECT_TRUE(TlsContext::load(n1_, "n1").has_value());
  EXPECT_TRUE(TlsContext::load(alice_).has_value());
  const auto problem = [](const TlsFiles& files, const std::string& name = {}) {
    return TlsContext::load(files, name).error().text;
  };
  EXPECT_EQ(problem({.cert = n1_.cert, .key = n1_.key, .ca = {}}),
            "tls_ca is missing; TLS needs tls_cert, tls_key and tls_ca");
  EXPECT_EQ(problem({.cert = "/nowhere", .key = n1_.key, .ca = n1_.ca}),
            "tls_cert: cannot read /nowhere: No such file or directory");
  EXPECT_EQ(problem({.cert = n1_.cert, .key = alice_.key, .ca = n1_.ca}),
            "tls_key: " + alice_.key + " must have the private key of the certificate in " + n1_.cert +
                ", in PEM format and without a password");
  EXPECT_EQ(problem({.cert = n1_.cert, .key = n1_.key, .ca = n1_.cert}),
            "tls_ca: " + n1_.cert + " is not the certificate of a CA; use that of the CA, ca.crt");
  EXPECT_EQ(problem(n1_, "n2"),
            "tls_cert: " + n1_.cert + " is for n1, and this node is n2; use a certificate with the DNS name n2");
  EXPECT_EQ(problem(alice_, "alice"),
            "tls_cert: " + alice_.cert + " is for clients only; use a certificate for the node alice");
}

// Exchanges the bytes of a handshake, and returns the protocol that both sides know.
std::string agreed_protocol(TlsContext& context, bool is_server_http, bool is_client_http) {
  const auto server = *context.begin(false, {}, is_server_http);
  const auto client = *context.begin(true, {}, is_client_http);
  while (!client->is_ready() || !server->is_ready()) {
    for (const auto& [from, to] : {std::pair(client.get(), server.get()), {server.get(), client.get()}}) {
      const Bytes bytes(from->output());
      from->remove_output(bytes.size());
      BytesView input = bytes;
      std::array<char, TlsStream::record_max> plain;
      EXPECT_EQ(to->read(input, plain), 0U);
    }
  }
  EXPECT_EQ(client->protocol(), server->protocol());
  return std::string(server->protocol());
}

TEST(TlsProtocol, IsChosenOnlyForHttp) {
  const Authority authority("alpn");
  const auto context = *TlsContext::load(authority.issue({.name = "n1"}));
  EXPECT_EQ(agreed_protocol(*context, true, true), "h2");
  EXPECT_EQ(agreed_protocol(*context, false, true), "") << "frames ignore what a client offers";
  EXPECT_EQ(agreed_protocol(*context, true, false), "");
}

}  // namespace
}  // namespace zraft::net
