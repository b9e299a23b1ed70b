// SPDX-License-Identifier: Apache-2.0
//
// Names of peers and addresses: each accepted value has exactly one form, and cannot be a path or contain a special
// character.
#include "zraft/net/address.h"

#include <gtest/gtest.h>

#include "test/seeds.h"
#include "zraft/net/url.h"
#include "zraft/net/wire.h"

namespace zraft::net {
namespace {

TEST(Address, IsAHostAndAPort) {
  for (const char* text :
       {"localhost:7000", "10.0.0.1:1", "a-b_c.example.com:65535", "[::1]:80", "[fe80::1%eth0.7]:0"}) {
    const auto address = parse_address(text);
    ASSERT_TRUE(address.has_value()) << text;
    EXPECT_EQ(to_text(*address), text);
  }
  EXPECT_EQ(parse_address("[::1]:80")->host, "::1");
}

TEST(Address, RejectsEverythingElse) {
  for (const char* text :
       {"",        ":",          ":1",         "host",        "host:",   "host:x",   "host:-1", "host:+1",
        "host: 1", "host:65536", "host:99999", "host:100000", "host:00", "host:080", "ho st:1", "host/x:1",
        "::1:80",  "[]:1",       "[g::]:1",    "[::1:1",      "::1]:1",  "[host]:1", "h@ost:1", "h\n:1"}) {
    const auto address = parse_address(text);
    ASSERT_FALSE(address.has_value()) << text;
    EXPECT_EQ(address.error().code, Code::bad_request);
  }
  EXPECT_FALSE(parse_address(std::string(254, 'a') + ":1").has_value());
}

// Found by address_fuzz: the brackets gave "10.0.0.1:80" and "fe:80" a second form.
TEST(Address, BracketsAreOnlyForColons) {
  for (const char* text : {"[10.0.0.1]:80", "[fe]:80"}) EXPECT_FALSE(parse_address(text).has_value()) << text;
}

TEST(Address, AllSpellingsOfIpv6AreParsedAlike) {
  for (const std::string text : {"[2001:db8::0e5f]:1", "[2001:DB8:0:0:0:0:0:E5F]:1", "[2001:db8::0.0.14.95]:1"}) {
    EXPECT_EQ(parse_address(text)->host, "2001:db8::e5f");
    EXPECT_EQ(parse_peer("a@" + text)->address, "[2001:db8::e5f]:1");
    EXPECT_EQ(parse_url("http://" + text), parse_url("http://[2001:db8::e5f]:1"));
  }
  EXPECT_EQ(parse_address("[0::0]:1")->host, "::");
  EXPECT_EQ(parse_address("[::ffff:c000:201]:1")->host, "192.0.2.1");
  EXPECT_EQ(parse_address("[:::]:1")->host, ":::") << "a stored membership may have it";
}

TEST(Address, AZoneIsEscapedOnlyInAUrl) {
  EXPECT_EQ(parse_address("[FE80::01%Eth0]:1")->host, "fe80::1%Eth0");
  const Url url = parse_url("https://[fe80::1%25eth0]:1").value();
  EXPECT_EQ(url.address, "[fe80::1%eth0]:1");
  EXPECT_EQ(to_text(url), "https://[fe80::1%25eth0]:1");
  EXPECT_TRUE(parse_url("http://[fe80::1%eth0]:1").error().text.contains("write %25"));
  for (const char* text : {"[fe80::1%]:1", "[fe80::1%a%b]:1", "[fe80::1%a/b]:1", "[%eth0]:1", "host%eth0:1"}) {
    EXPECT_FALSE(parse_address(text).has_value()) << text;
  }
}

TEST(PeerName, IsANameAtAnAddress) {
  const auto peer = parse_peer("node-1.a_B@10.0.0.1:7000");
  ASSERT_TRUE(peer.has_value());
  EXPECT_EQ(peer->name, "node-1.a_B");
  EXPECT_EQ(peer->address, "10.0.0.1:7000");
  EXPECT_EQ(parse_peer("a@[::1]:80")->address, "[::1]:80");
}

TEST(PeerName, ReportsTheError) {
  EXPECT_EQ(parse_peer("10.0.0.1:7000").error().text, "\"10.0.0.1:7000\": invalid peer: use name@host:port");
  EXPECT_EQ(parse_peer("a@host").error().text, "\"a@host\": invalid address after the @: use host:port");
  EXPECT_EQ(parse_peer("a@host:0").error().text, "\"a@host:0\": invalid port of a peer: use 1 to 65535");
  for (const std::string& name : {std::string(), std::string(65, 'x'), std::string("a b"), std::string("a/b")}) {
    EXPECT_NE(parse_peer(name + "@h:1").error().text.find("invalid name before the @"), std::string::npos) << name;
  }
  EXPECT_FALSE(parse_peer("a@b@h:1").has_value());
}

TEST(PeerName, W62_CannotBeAPath) {
  for (const char* text : {"../../etc/passwd@h:1", "/a@h:1", "a\\b@h:1", "a@../h:1", "a@h/x:1"}) {
    EXPECT_FALSE(parse_peer(text).has_value()) << text;
  }
}

TEST(PeerName, AnErrorShowsTheInputShortenedAndPrintable) {
  const std::string text = parse_peer(std::string("\x1b[2J\n") + std::string(500, 'x')).error().text;
  EXPECT_EQ(text.substr(0, 7), "\"?[2J?x");
  EXPECT_LT(text.size(), 150u);
}

TEST(Address, TheCorpusOfTheFuzzerHasOneOfEachForm) {
  zraft::test::expect_seeds("address", {{"name", "localhost:7000"},
                                        {"ipv4", "10.0.0.1:0"},
                                        {"ipv6", "[fe80::1.2.3.4]:65535"},
                                        {"ipv4_in_brackets", "[10.0.0.1]:80"},
                                        {"peer", "node-1.a_B@10.0.0.1:7000"},
                                        {"peer_at_ipv6", "a@[::1]:80"}});
}

}  // namespace
}  // namespace zraft::net
