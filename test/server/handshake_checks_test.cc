// SPDX-License-Identifier: Apache-2.0
//
// The checks of --check-config and --rehearse, with etcd's flags. The peer is a real listener on loopback that answers
// each frame.
#include "server/handshake_checks.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "server/command_line.h"
#include "test/net_real/real_world.h"
#include "test/net_real/tls_files.h"
#include "zraft/net/tcp_acceptor.h"

namespace zraft::server {
namespace {

class AnsweringPeer final : public node::LinkHandler {
 public:
  AnsweringPeer(const net::TlsFiles& files, const net::TlsRules& rules) {
    loop_.on_loop([&] {
      const auto tls = net::TlsContext::load(files, "", nullptr, rules).value();
      network_ = std::make_unique<net::TcpNetwork>(*loop_, net::NetworkSettings{.tls = tls});
      listener_ = *network_->listen("127.0.0.1:0", [this](std::unique_ptr<node::Link> link) {
        link->set_handler(this);
        link_ = std::move(link);
      });
      address = listener_->address();
    });
  }
  ~AnsweringPeer() override {
    loop_.on_loop([this] {
      link_.reset();
      listener_.reset();
      network_.reset();
    });
  }
  void on_open() override {}
  void on_frame(node::FrameKind kind, const SharedBytes& /*body*/) override { link_->send(kind, {piece_of("yes")}); }
  void on_closed(const Error& /*why*/) override {}

  std::string address;

 private:
  net::test::RealLoop loop_;
  std::unique_ptr<net::TcpNetwork> network_;
  std::unique_ptr<node::Listener> listener_;
  std::unique_ptr<node::Link> link_;
};

// An HTTP server that sends one of `answers` on each connection. If an answer has a length, the connection stays open.
class HttpPeer {
 public:
  explicit HttpPeer(std::vector<std::string> answers) : answers_(std::move(answers)) {
    loop_.on_loop([this] {
      acceptor_ = *net::TcpAcceptor::listen(*loop_, "127.0.0.1:0", Duration::seconds(1),
                                            [this](int socket, const net::Endpoint&) { answer(socket); }, {});
    });
  }
  ~HttpPeer() {
    loop_.on_loop([this] { acceptor_.reset(); });
    for (const int socket : sockets_) ::close(socket);
  }
  HttpPeer(const HttpPeer&) = delete;
  HttpPeer& operator=(const HttpPeer&) = delete;

  [[nodiscard]] std::string url() const { return "http://" + acceptor_->address(); }

 private:
  void answer(int socket) {
    const std::string& text = answers_.at(sockets_.size());
    sockets_.push_back(socket);
    EXPECT_EQ(::write(socket, text.data(), text.size()), std::ssize(text));
    if (!text.contains("Content-Length:")) ::shutdown(socket, SHUT_WR);
  }

  const std::vector<std::string> answers_;
  std::vector<int> sockets_;
  net::test::RealLoop loop_;
  std::unique_ptr<net::TcpAcceptor> acceptor_;
};

class HandshakeChecks : public testing::Test {
 protected:
  static CommandLine member_with(const net::TlsFiles& files, std::vector<std::string> flags = {}) {
    flags.insert(flags.begin(),
                 {"etcd", "--listen-peer-urls=https://127.0.0.1:1", "--initial-advertise-peer-urls=https://127.0.0.1:1",
                  "--peer-cert-file", files.cert, "--peer-key-file", files.key, "--peer-trusted-ca-file", files.ca});
    return parse_command_line(flags);
  }

  static std::string only_one(const std::vector<std::string>& problems) {
    EXPECT_LE(problems.size(), 1U);
    return problems.empty() ? "fine" : problems.front();
  }

  static std::string beside(const Settings& settings, const net::TlsFiles& theirs, net::TlsRules rules = {}) {
    rules.identity = net::TlsRules::Identity::address;
    const AnsweringPeer peer(theirs, rules);
    return only_one(check_handshake_with(settings, "https://" + peer.address));
  }

  const net::test::Authority ca_{"checks"};
  const net::test::Authority other_{"other_checks"};
  const net::TlsFiles own_ = ca_.issue({.name = "a"});
  const net::TlsFiles peer_ = ca_.issue({.name = "b"});
};

TEST_F(HandshakeChecks, CheckConfigRefusesCertificatesWithWhichNoClusterForms) {
  const auto checked = [&](const std::string& flag) {
    return only_one(member_with(own_, {"--check-config", flag}).problems);
  };
  EXPECT_EQ(checked("--peer-cert-allowed-cn=a"), "fine");
  EXPECT_TRUE(checked("--peer-cert-allowed-cn=b").contains("none of the names in --peer-cert-allowed-cn"));
  EXPECT_TRUE(checked("--initial-advertise-peer-urls=https://b:1").contains("is not valid for b"));
  EXPECT_TRUE(checked("--peer-client-cert-file=" + own_.cert).starts_with("--peer-client-key-file is missing"));
  const std::string foreign = "--peer-trusted-ca-file=" + other_.issue({.name = "c"}).ca;
  EXPECT_TRUE(checked(foreign).starts_with("--peer-cert-file: other nodes will refuse this one"));
  EXPECT_TRUE(checked(foreign).contains("; set --peer-trusted-ca-file to"));
  EXPECT_EQ(only_one(check_own_certificates(member_with(own_, {foreign}).settings, /*has_peers=*/false)), "fine");
}

TEST_F(HandshakeChecks, ThePortForClientsIsTriedWithItsOwnFlags) {
  const auto checked = [&](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"--listen-client-urls=https://127.0.0.1:2", "--advertise-client-urls=", "--cert-file",
                                 own_.cert, "--key-file", own_.key});
    return only_one(check_own_certificates(member_with(own_, flags).settings, /*has_peers=*/false));
  };
  EXPECT_EQ(checked({}), "fine");
  EXPECT_TRUE(checked({"--key-file", peer_.key}).starts_with("--key-file: "));
  EXPECT_TRUE(checked({"--tls-max-version=TLS1.2", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"})
                  .starts_with("--cert-file: a server with"));
}

TEST_F(HandshakeChecks, BothSidesMustAcceptEachOther) {
  const Settings settings = member_with(own_).settings;
  EXPECT_EQ(beside(settings, peer_), "fine");
  EXPECT_TRUE(beside(settings, other_.issue({.name = "c"}))
                  .contains("unknown CA; use certificates of the same CA on "
                            "both sides (--peer-trusted-ca-file)"));
  EXPECT_TRUE(beside(settings, peer_, {.allowed_names = {"b"}}).contains("refused our certificate"));
  const net::TlsFiles elsewhere = ca_.issue({.name = "127.0.0.9", .use = net::CertificateUse::client});
  EXPECT_TRUE(beside(member_with(elsewhere).settings, peer_).ends_with("--peer-skip-client-san-verification there"));
}

TEST_F(HandshakeChecks, AutomaticCertificatesAreNotCreated) {
  const std::string data = own_.cert + ".data";
  const Settings settings = member_with({}, {"--peer-auto-tls", "--data-dir", data}).settings;
  EXPECT_EQ(only_one(check_own_certificates(settings)), "fine");
  EXPECT_EQ(beside(settings, {.cert = peer_.cert, .key = peer_.key}), "fine");
  EXPECT_FALSE(std::filesystem::exists(data));
}

TEST_F(HandshakeChecks, APeerMustListenWithTheSameScheme) {
  const Settings plain = parse_command_line({"etcd"}).settings;
  const AnsweringPeer peer({}, {});
  EXPECT_EQ(only_one(check_handshake_with(plain, "http://" + peer.address)), "fine");
  EXPECT_TRUE(only_one(check_handshake_with(plain, "https://" + peer.address)).contains("one scheme"));
  EXPECT_NE(only_one(check_handshake_with(member_with(own_).settings, "https://" + peer.address)), "fine");
  EXPECT_TRUE(only_one(check_handshake_with(plain, "unix://" + own_.cert + ".none")).contains("cannot be reached"));
}

TEST_F(HandshakeChecks, AProxyForHttpIsNoPeer) {
  const auto with_answers = [](std::vector<std::string> answers) {
    return only_one(check_handshake_with(parse_command_line({"etcd"}).settings, HttpPeer(std::move(answers)).url()));
  };
  const std::string of_go =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad Request";
  const auto version = [](const std::string& headers) {
    return "HTTP/1.0 200 OK\r\n" + headers + "\r\n\r\n" + R"({"etcdserver":"3.7.4"})";
  };
  EXPECT_EQ(with_answers({of_go, version("Date: now\r\nContent-Length: 22")}), "fine");
  EXPECT_TRUE(with_answers({of_go, version("Content-Length: 22\r\nDate: now")}).contains("a proxy for HTTP"));
  EXPECT_TRUE(with_answers({"HTTP/1.1 400 Bad Request\r\nServer: nginx\r\n\r\n"}).contains("a proxy for HTTP"));
  EXPECT_TRUE(with_answers({""}).contains("closed the connection without an answer"));
}

}  // namespace
}  // namespace zraft::server
