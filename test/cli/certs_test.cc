// SPDX-License-Identifier: Apache-2.0
//
// `zraft certs create`: the files that it makes can be used at once, and existing ones are never overwritten.
#include "cli/certs.h"

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <memory>

#include "zraft/net/tls.h"

namespace zraft::cli {
namespace {

namespace fs = std::filesystem;

class CertsTest : public testing::Test {
 protected:
  ~CertsTest() override { fs::remove_all(place_); }

  Outcome create(std::vector<std::string> more) const {
    std::vector<std::string> arguments{"certs", "create", place_};
    std::ranges::move(more, std::back_inserter(arguments));
    const auto asked = parse(std::move(arguments), "9.9", nullptr);
    if (const auto* instead = std::get_if<Instead>(&asked)) return {instead->status, {}, instead->text};
    return run(std::get<Command>(asked));
  }
  [[nodiscard]] net::TlsFiles files_of(const std::string& name) const {
    return {.cert = place_ + "/" + name + ".crt", .key = place_ + "/" + name + ".key", .ca = place_ + "/ca.crt"};
  }

  const std::string place_ = testing::TempDir() + "zraft_certs_" + std::to_string(::getpid());
};

TEST_F(CertsTest, CreatesUsableCertificates) {
  const Outcome made = create({"n1", "n2"});
  EXPECT_EQ(made.status, Exit::done) << made.problem;
  EXPECT_NE(made.out.find("zraftd --name n2 --tls_ca " + place_ + "/ca.crt"), std::string::npos) << made.out;
  EXPECT_NE(made.out.find("export ZRAFT_TLS_CA=" + place_ + "/ca.crt"), std::string::npos) << made.out;
  EXPECT_TRUE(net::TlsContext::load(files_of("n1"), "n1").has_value());
  EXPECT_TRUE(net::TlsContext::load(files_of("n2"), "n2").has_value());
  EXPECT_TRUE(net::TlsContext::load(files_of("client")).has_value());
  EXPECT_FALSE(net::TlsContext::load(files_of("client"), "client").has_value()) << "a client must not be a node";
  EXPECT_EQ(fs::status(place_).permissions(), fs::perms::owner_all);
  for (const auto& file : fs::directory_iterator(place_)) {
    EXPECT_EQ(file.status().permissions(), fs::perms::owner_read | fs::perms::owner_write) << file.path();
  }
}

TEST_F(CertsTest, AddsCertificatesOfTheSameCaAndOverwritesNothing) {
  EXPECT_EQ(create({"n1"}).status, Exit::done);
  const Outcome again = create({"n2", "n1"});
  EXPECT_EQ(again.status, Exit::refused);
  EXPECT_EQ(again.problem, "zraft: " + place_ +
                               "/n1.crt exists already, and nothing was changed; remove n1.crt and "
                               "n1.key to replace this certificate\n");
  EXPECT_FALSE(fs::exists(place_ + "/n2.crt"));
  EXPECT_EQ(create({"n2", "--client", "alice", "--client", "bob"}).status, Exit::done);
  EXPECT_TRUE(net::TlsContext::load(files_of("n2"), "n2").has_value());
  EXPECT_TRUE(net::TlsContext::load(files_of("bob")).has_value());
}

TEST_F(CertsTest, PutsFurtherAddressesIntoTheCertificatesOfNodes) {
  const Outcome made = create({"n1", "--address", "192.0.2.1", "--address", "2001:db8::1", "--address", "db.example"});
  ASSERT_EQ(made.status, Exit::done) << made.problem;
  const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(files_of("n1").cert.c_str(), "r"), BIO_free);
  ASSERT_NE(file, nullptr);
  const std::unique_ptr<X509, decltype(&X509_free)> read(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr),
                                                         X509_free);
  ASSERT_NE(read, nullptr);
  for (const char* address : {"127.0.0.1", "192.0.2.1", "2001:db8::1"}) {
    EXPECT_EQ(X509_check_ip_asc(read.get(), address, 0), 1) << address;
  }
  for (const char* name : {"n1", "db.example"}) EXPECT_EQ(X509_check_host(read.get(), name, 0, 0, nullptr), 1) << name;
  EXPECT_TRUE(net::TlsContext::load(files_of("n1"), "n1").has_value());

  for (const char* wrong : {"192.0.2.1:7101", "192.0.2.300", "192.0.2"}) {
    const Outcome refused = create({"n2", "--address", wrong});
    EXPECT_EQ(refused.status, Exit::refused) << wrong;
    EXPECT_NE(refused.problem.find("without a port"), std::string::npos) << refused.problem;
  }
  EXPECT_EQ(create({"--client", "alice", "--address", "192.0.2.1"}).status, Exit::refused);
}

TEST_F(CertsTest, GivesEachNodeItsOwnAddress) {
  const Outcome made = create({"n1@192.0.2.1:7101", "n2@db.example", "n3@[2001:db8::3]", "n4@2001:db8::4"});
  ASSERT_EQ(made.status, Exit::done) << made.problem;
  EXPECT_TRUE(made.out.contains("zraftd --name n1 --tls_ca")) << made.out;
  for (const auto& [name, address] :
       {std::pair("n1", "192.0.2.1"), {"n2", "db.example"}, {"n3", "2001:db8::3"}, {"n4", "2001:db8::4"}}) {
    const auto tls = net::TlsContext::load(files_of(name), name).value();
    EXPECT_TRUE(tls->is_valid_for(address)) << name;
    EXPECT_EQ(tls->is_valid_for("192.0.2.1"), name == std::string("n1")) << name;
  }
  EXPECT_EQ(create({"n5@"}).status, Exit::refused);
}

TEST_F(CertsTest, SaysWhyItCannotCreateTheDirectory) {
  fs::create_symlink("/dev/null", place_);
  EXPECT_TRUE(create({"n1"}).problem.contains("cannot create the directory " + place_ + ": Not a directory"));
}

TEST_F(CertsTest, RefusesInvalidNames) {
  const Outcome refused = create({"n1,DNS:n2"});
  EXPECT_EQ(refused.status, Exit::refused);
  EXPECT_NE(refused.problem.find("invalid name \"n1,DNS:n2\""), std::string::npos) << refused.problem;
  EXPECT_FALSE(fs::exists(place_ + "/ca.key")) << "nothing may be changed";
}

}  // namespace
}  // namespace zraft::cli
