// SPDX-License-Identifier: Apache-2.0
//
// The translation of etcd's flags, variables and YAML file into settings, and the page of the docs that lists the
// flags. REWRITE=1 regenerates the tables of that page.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "server/etcd_flags/flag_table.h"
#include "server/etcd_flags/go_values.h"
#include "server/etcd_flags/machine.h"
#include "server/etcd_flags/translation.h"
#include "server/reload.h"
#include "server/wording.h"
#include "zraft/storage/directory.h"

namespace zraft::server::etcd_flags {
namespace {

std::vector<std::string> words_in(std::string_view text) {
  std::vector<std::string> words;
  std::istringstream stream{std::string(text)};
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

CommandLine start(const std::string& flags, const std::string& variables = "") {
  return translate(words_in(flags), words_in(variables));
}

// The values of these settings, without quotes, or the first problem.
std::string shown(const CommandLine& asked, const std::string& settings) {
  if (!asked.problems.empty()) return asked.problems.front();
  std::string values;
  for (const std::string& name : words_in(settings)) values += " " + find_setting(name)->show(asked.settings);
  std::erase(values, '"');
  return values.substr(1);
}

class EtcdFlags : public testing::Test {
 protected:
  EtcdFlags() { std::filesystem::create_directories(place_ + "/member/zraft"); }
  ~EtcdFlags() override { std::filesystem::remove_all(place_); }

  [[nodiscard]] std::string write(const std::string& name, const std::string& text) const {
    std::ofstream(place_ + "/" + name) << text;
    return place_ + "/" + name;
  }
  [[nodiscard]] CommandLine start_with_yaml(const std::string& text) const {
    return start("--config-file " + write("etcd.yml", text));
  }

  const std::string place_ = testing::TempDir() + "etcd_flags_" + std::to_string(::getpid());
};

TEST_F(EtcdFlags, TokensAndPasswords) {
  const std::string settings = "etcd_tokens etcd_token_seconds etcd_bcrypt_cost etcd_certificate_users peers_only";
  EXPECT_EQ(shown(start(""), settings), "simple 300 10 false true");
  EXPECT_EQ(shown(start("--auth-token-ttl 2 --bcrypt-cost 99 --client-cert-auth"), settings), "simple 2 10 true true");
  EXPECT_EQ(shown(start("--auth-token= --bcrypt-cost 4"), settings), "none 300 4 false true");
  EXPECT_EQ(shown(start("--auth-token-ttl 2 --auth-token jwt,priv-key=a,pub-key=b,sign-method=RS256,ttl=10m"),
                  "etcd_tokens etcd_token_seconds etcd_jwt_private_key etcd_jwt_public_key"),
            "RS256 600 a b");
  for (const char* invalid : {"other", "jwt", "jwt,sign-method=none", "jwt,sign-method=RS1", "jwt,sign-method",
                              "jwt,sign-method=RS256,ttl=soon"}) {
    EXPECT_FALSE(start(std::string("--auth-token ") + invalid).problems.empty()) << invalid;
  }
}

TEST_F(EtcdFlags, WithoutAnyItIsOneNodeOnLocalhost) {
  const CommandLine asked = start("");
  EXPECT_EQ(shown(asked, "name data etcd_data listen etcd_listen admin_listen"),
            "default default.etcd/member/zraft default.etcd/member 127.0.0.1:2380 http://127.0.0.1:2379 none");
  EXPECT_EQ(shown(asked, "initial_cluster advertise_client_urls election_timeout heartbeat_interval log_format"),
            "default=http://localhost:2380 http://localhost:2379 1000 100 etcd");
  EXPECT_TRUE(asked.notes.empty());
}

TEST_F(EtcdFlags, HaveTheSyntaxOfGo) {
  EXPECT_EQ(shown(start("-name a --max-txn-ops=0x10 -strict-reconfig-check=F --unsafe-no-fsync --name=b"),
                  "initial_cluster etcd_operations_max strict_reconfig_check log_sync_mode"),
            "b=http://localhost:2380 16 false dirty");
  EXPECT_EQ(shown(start("--experimental-watch-progress-notify-interval 1m1.5s"), "etcd_progress_interval"), "61500");
  EXPECT_EQ(start("-version").action, CommandLine::Action::show_etcd_version);
  EXPECT_TRUE(start("-h").help.contains("--listen-client-urls"));
  for (const char* invalid : {"", "5", "s", "1x", "1..2s", "-", "9999999999h"}) {
    EXPECT_FALSE(parse_duration(invalid)) << invalid;
  }
}

TEST_F(EtcdFlags, ComeFromVariablesToo) {
  const CommandLine asked = start("--name a", "ETCD_DATA_DIR=/d ETCD_WAL_DIR=/w ETCD_INITIAL_CLUSTER= ETCD_ROOT=x A=b");
  EXPECT_EQ(shown(asked, "data log_dir etcd_wal"), "/d/member/zraft /w/zraft /w");
  EXPECT_EQ(asked.notes, std::vector<std::string>{"unrecognized environment variables are ignored: ETCD_ROOT"});
  EXPECT_TRUE(shown(start("--name a", "ETCD_NAME=a"), "name").starts_with("conflicting environment variable"));
}

TEST_F(EtcdFlags, AFileReplacesFlagsAndVariables) {
  const std::string path = write("etcd.yml", R"(
name: &name 'a'
initial-cluster-token: *name
data-dir:
listen-client-urls: https://127.0.0.1:1
watch-progress-notify-interval: 5000000000
log-outputs: [stdout, default]
proxy: 'off'
colour: blue
client-transport-security:
  cert-file: c
  key-file: k
  client-cert-auth: yes
  allowed-cn: [x, y]
)");
  const CommandLine asked = start("--name b", "ETCD_MAX_TXN_OPS=5 ETCD_CONFIG_FILE=" + path);
  EXPECT_EQ(shown(asked, "name initial_cluster_token etcd_operations_max etcd_progress_interval log_output"),
            "a a 128 5000 stderr,stdout");
  EXPECT_EQ(shown(asked, "etcd_tls_cert etcd_tls_ca etcd_tls_allowed_names"), "c system x,y");
  EXPECT_EQ(asked.notes.back(), path + ": unrecognized keys are ignored: colour");
  EXPECT_EQ(shown(start_with_yaml(""), "name"), "default");
}

TEST_F(EtcdFlags, AnInvalidFileIsRefusedWithTheLine) {
  for (const char* text :
       {"name: a\nmax-txn-ops: many", "name: a\nname: b: c", "\n- a", "\nname: {a: b}", "\nname: &a [*a]",
        "\npeer-transport-security: yes", "a: &a b\n<<: c", "\n<<: &a {<<: [*a, *a]}", "\nmax-txn-ops: 1.5"}) {
    EXPECT_TRUE(shown(start_with_yaml(text), "name").starts_with(place_ + "/etcd.yml:2: ")) << text;
  }
  EXPECT_TRUE(shown(start("--config-file " + place_ + "/none"), "name").starts_with("cannot read"));
  EXPECT_EQ(start("--config-file " + place_).problems.size(), 1U);
}

TEST_F(EtcdFlags, TheNodeKeepsTheNameOfItsDirectory) {
  EXPECT_EQ(shown(start("--name a/b:c"), "name member_name"), "a_b_c a/b:c");
  const std::string one = shown(start("--name " + std::string(70, 'a') + "1"), "name");
  EXPECT_EQ(one.size(), 64U);
  EXPECT_NE(one, shown(start("--name " + std::string(70, 'a') + "2"), "name"));
  static_cast<void>(write("member/zraft/zraft.id", storage::encode_identity({.id = 1, .owner = "old"})));
  EXPECT_EQ(shown(start("--name new --data-dir " + place_), "name member_name"), "old new");
}

TEST_F(EtcdFlags, UrlsBecomeTheSocketsThatEtcdOpens) {
  const std::string urls =
      "--listen-peer-urls http://127.0.0.1:2,http://localhost:1 --advertise-client-urls unix://s "
      "--listen-client-urls unix://s,http://0.0.0.0:3 --listen-client-http-urls http://[::1]:4 ";
  const std::string all = has_dual_stack() ? "http://[::]:3" : "http://0.0.0.0:3";
  EXPECT_EQ(shown(start(urls), "listen listen_also etcd_listen"),
            "127.0.0.1:2 127.0.0.1:1 " + all + ",unix://s,http://[::1]:4");
  EXPECT_EQ(shown(start(urls + "--enable-grpc-gateway=false"), "etcd_metrics_listen etcd_json"),
            "http://[::1]:4 false");
}

TEST_F(EtcdFlags, RetentionsAndLimitsAreConverted) {
  EXPECT_EQ(shown(start("--auto-compaction-retention 8"), "retention"), "28800s");
  EXPECT_EQ(shown(start("--auto-compaction-retention 1h30m"), "retention"), "5400s");
  EXPECT_EQ(shown(start("--auto-compaction-retention 1000 --auto-compaction-mode revision"), "retention"), "1000");
  EXPECT_EQ(shown(start("--auto-compaction-retention 0 --quota-backend-bytes -1"), "retention quota"), "off off");
  EXPECT_EQ(shown(start(""), "retention quota"), "off off");
  EXPECT_EQ(with_limits_for_etcd(start("--max-request-bytes 9000000").settings).kv.key_bytes_max, 9'000'000U);
  EXPECT_EQ(shown(start("--max-concurrent-streams 3 --quota-backend-bytes 8589934592"), "etcd_streams_max quota"),
            "3 8G");
  const CommandLine large = start("--max-request-bytes 100000000");
  EXPECT_EQ(shown(large, "etcd_request_bytes_max"), "32M");
  EXPECT_EQ(large.notes.size(), 1U);
}

const std::string tls_peers = "--listen-peer-urls https://127.0.0.1:2 --initial-advertise-peer-urls https://a:2 ";
const std::string tls_clients = "--listen-client-urls https://127.0.0.1:1 --advertise-client-urls https://a:1 ";

TEST_F(EtcdFlags, PeersAndClientsHaveTheirOwnCertificates) {
  const CommandLine asked =
      start(tls_peers + tls_clients +
            "--cert-file c --key-file k --trusted-ca-file ca --client-crl-file crl --peer-cert-file auto "
            "--peer-key-file pk --peer-trusted-ca-file pca --peer-cert-allowed-cn x,y --tls-max-version TLS1.2");
  EXPECT_EQ(shown(asked, "etcd_tls_cert etcd_tls_key etcd_tls_ca etcd_tls_crl"), "c k ca crl");
  EXPECT_EQ(shown(asked, "tls_cert tls_key tls_ca tls_allowed_names tls_identity tls_versions"),
            "./auto pk pca x,y address 1.2");
  EXPECT_EQ(shown(start(tls_peers + "--peer-auto-tls --self-signed-cert-validity 2"), "tls_cert tls_auto_days"),
            "auto 730");
  EXPECT_EQ(in_force(asked.settings).host.host.advertised, "a:2");
  const CommandLine plain = start("--cert-file c --key-file k --client-cert-auth");
  EXPECT_EQ(shown(plain, "etcd_tls_cert"), "");
  EXPECT_EQ(plain.notes,
            std::vector<std::string>{"http://localhost:2379 has no TLS, so clients need no certificate there"});
}

TEST_F(EtcdFlags, AFileHasTheNumbersAndMergesOfYaml) {
  EXPECT_EQ(shown(start_with_yaml("quota-backend-bytes: 8.589934592e+09\nmax-txn-ops: 1_000.0\nsnapshot-count: 010\n"
                                  "watch-progress-notify-interval: 5e9\ninitial-cluster-token: ''\nlog-level: ''"),
                  "quota etcd_operations_max max_log_count etcd_progress_interval initial_cluster_token log_level"),
            "8G 1000 8 5000  info");
  const std::string anchors = "a: &a {name: a, max-txn-ops: 1}\nb: &b {<<: *a, name: b, snapshot-count: 2}\n";
  const std::string settings = "name etcd_operations_max max_log_count";
  EXPECT_EQ(shown(start_with_yaml(anchors + "<<: *b"), settings), "b 1 2");
  EXPECT_EQ(shown(start_with_yaml(anchors + "<<: [*a, *b]"), settings), "a 1 2");
  EXPECT_EQ(shown(start_with_yaml(anchors + "name: c\n<<: *b\nmax-txn-ops:"), settings), "b 128 2");
}

TEST_F(EtcdFlags, AFileHasTlsOnlyInItsSections) {
  const std::string tls = "listen-client-urls: https://127.0.0.1:1\nt: &t {cert-file: c, key-file: k}\n";
  const std::string settings = "etcd_tls_cert etcd_tls_ca etcd_tls_crl etcd_certificate_users name";
  const CommandLine at_top = start_with_yaml(tls + "client-transport-security: *t\ntrusted-ca-file: ca\n" +
                                             "client-cert-auth: true\nclient-crl-file: l\ndiscovery-config: {name: x}");
  EXPECT_EQ(shown(at_top, settings), "c   false default");
  EXPECT_TRUE(at_top.notes.front().ends_with("client-cert-auth is without effect at the top of the file, as in etcd"));
  EXPECT_EQ(shown(start_with_yaml(tls + "client-transport-security: {<<: *t, trusted-ca-file: ca}\n" +
                                  "ClientTLSInfo: {CRLFile: l}"),
                  settings),
            "c ca l false default");
}

TEST_F(EtcdFlags, ThoseForTheFirstStartMayBeStaleForAMemberWithData) {
  const std::string settings = "initial_cluster initial_cluster_state advertise_peer_urls";
  const std::string member = "--name a --data-dir " + place_ + " ";
  const std::string tls = "--listen-peer-urls https://127.0.0.1:2 --peer-auto-tls ";
  EXPECT_EQ(shown(start(member + tls), settings), "a=http://localhost:2380 new ");
  const std::vector<std::pair<std::string, std::string>> cases{
      {"--initial-cluster a=127.0.0.1:1", "a=http://localhost:2380 existing http://localhost:2380"},
      {"--discovery-srv a", "a=http://localhost:2380 existing http://localhost:2380"},
      {tls + "--initial-advertise-peer-urls http://a:2", "a=http://a:2 new "}};
  for (const auto& [flags, wanted] : cases) EXPECT_EQ(start(member + flags).problems.size(), 1U) << flags;
  std::filesystem::create_directories(place_ + "/member/wal");
  static_cast<void>(write("member/wal/0000000000000000-0000000000000000.wal", ""));
  for (const auto& [flags, wanted] : cases) EXPECT_EQ(shown(start(member + flags), settings), wanted);
}

TEST_F(EtcdFlags, EmptyUrlsAndOutputsAsUrlsMeanWhatTheyDoInEtcd) {
  EXPECT_EQ(shown(start("--listen-client-urls http://127.0.0.1:1 --advertise-client-urls= --listen-peer-urls "
                        "http://127.0.0.1:2 --listen-peer-urls="),
                  "advertise_client_urls listen"),
            "http://localhost:2379 127.0.0.1:2");
  EXPECT_EQ(shown(start("--log-level WARN --log-outputs file:///a%2Bb,file://localhost/c,file:/d,/e%2B,f"),
                  "log_level log_output"),
            "warning /a+b,/c,/d,/e%2B,f");
}

TEST_F(EtcdFlags, RestrictionsThatEtcdIgnoresGetAWarning) {
  for (const std::string& flags : {tls_peers + "--peer-auto-tls --peer-client-cert-auth --peer-client-cert-file c",
                                   tls_clients + "--cert-file c --key-file k --client-crl-file l"}) {
    const CommandLine asked = start(flags);
    EXPECT_EQ(shown(asked, "tls_ca tls_connect_cert etcd_tls_crl"), "  ");
    ASSERT_EQ(asked.notes.size(), 1U);
    EXPECT_TRUE(asked.notes.front().contains("anyone can connect"));
  }
}

TEST_F(EtcdFlags, RehearseIsAnActionBesideFilesAndVariables) {
  const std::string path = write("etcd.yml", "name: a");
  for (const CommandLine& asked : {start("--rehearse --config-file " + path), start("--rehearse", "ETCD_NAME=a")}) {
    EXPECT_EQ(asked.action, CommandLine::Action::rehearse);
    EXPECT_EQ(shown(asked, "name"), "a");
    EXPECT_TRUE(asked.notes.empty());
  }
}

TEST_F(EtcdFlags, MessagesNameThemAndNoSetting) {
  const Settings settings = start("").settings;
  const std::string text = "tls_cert: /a/tls_key, \"tls_ca\" (log_bytes_max); set etcd_tls_key or log_dir. The data";
  EXPECT_EQ(in_terms_of(settings, text),
            "--peer-cert-file: /a/tls_key, \"tls_ca\" (zraft's limit of log bytes); set "
            "--key-file or --wal-dir. The data");
  EXPECT_EQ(in_terms_of(Settings(), text), text);
  for (const Setting& setting : all_settings()) {
    EXPECT_FALSE(in_terms_of(settings, setting.name).contains('_')) << setting.name;
  }
  const Reread changed = reread(words_in("etcd --wal-dir w --quota-backend-bytes 9"), in_force(settings));
  EXPECT_TRUE(changed.line.ends_with("apply: --wal-dir, --quota-backend-bytes")) << changed.line;
}

TEST_F(EtcdFlags, AreRefusedWithTheReason) {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"--colour", "flag provided but not defined: -colour"},
      {"--name", "flag needs an argument"},
      {"--auto-tls false", "\"false\" is not a valid flag"},
      {"grpc-proxy start", "zraft has no grpc-proxy"},
      {"--max-txn-ops -1", "--max-txn-ops: invalid value"},
      {"--initial-cluster-state old", "--initial-cluster-state: invalid value"},
      {"--initial-cluster a", "--initial-cluster: write \"a\" as NAME=URL"},
      {"--discovery-srv a", "zraft has no discovery"},
      {"--proxy on", "zraft is no proxy"},
      {"--host-whitelist a", "--host-whitelist: "},
      {"--feature-gates Colour=true", "invalid gate"},
      {"--heartbeat-interval 201", "less than 5 times"},
      {"--auto-compaction-retention 1d", "--auto-compaction-retention: invalid value"},
      {"--listen-client-urls http://127.0.0.1:1", "--advertise-client-urls is required"},
      {"--listen-peer-urls=,", "is empty"},
      {"--log-outputs file://host/a", "--log-outputs: invalid output"},
      {"--log-level loud", "--log-level: invalid value"},
      {"--listen-peer-urls http://a:1", "expected IP in URL"},
      {"--listen-peer-urls 127.0.0.1:1", "begin it with http://"},
      {"--listen-peer-urls http://127.0.0.1:1/", "remove the path"},
      {"--listen-peer-urls http://127.0.0.1:1,https://127.0.0.1:2", "several schemes"},
      {"--listen-client-http-urls http://localhost:2379", "both have localhost:2379"},
      {"--initial-advertise-peer-urls https://a:2", "one scheme between all members"},
      {tls_clients, "must be provided"},
      {tls_clients + "--cert-file c", "need each other"},
      {tls_peers, "set --peer-cert-file"},
      {"--tls-min-version TLS1.3 --tls-max-version TLS1.2", "is above"},
      {"--tls-min-version TLS1.3 --cipher-suites a", "applies only to TLS1.2"},
  };
  for (const auto& [flags, reason] : cases) {
    const std::string problem = shown(start(flags), "name");
    EXPECT_TRUE(problem.contains(reason)) << flags << ": " << problem;
  }
}

TEST_F(EtcdFlags, EachNeedlessOneIsNamedOnceAndWithoutItsValue) {
  for (const FlagGroup& group : flag_groups()) {
    for (const Flag& flag : group.flags) {
      EXPECT_EQ(find_flag(flag.name), &flag) << flag.name << " is in the table twice";
      if (group.fate != Fate::needless) continue;
      const std::string name = "--" + std::string(flag.name);
      const CommandLine asked = start(name + (flag.name == "feature-gates" ? "=AllBeta=true" : "=0"));
      EXPECT_EQ(to_toml(asked.settings), to_toml(start("").settings));
      EXPECT_EQ(asked.notes, std::vector{name + ": without effect, because " + std::string(group.text)});
    }
  }
}

TEST_F(EtcdFlags, TheResultIsASettingsFileOfPlainZraftd) {
  const Settings translated =
      start(tls_peers + tls_clients + "--auto-tls --peer-auto-tls --auto-compaction-retention 5m").settings;
  Settings read;
  EXPECT_EQ(read_toml(to_toml(translated), "f", read), std::vector<std::string>{});
  EXPECT_EQ(problems_of(read), std::vector<std::string>{});
  EXPECT_EQ(to_toml(read), to_toml(translated));
  for (const FlagGroup& group : flag_groups()) {
    if (group.fate != Fate::honoured) continue;
    for (const std::string& name : words_in(group.text)) EXPECT_NE(find_setting(name), nullptr) << name;
  }
}

TEST(SettingsWithUrls, LetNobodyInWithoutACertificateUnlessInsecure) {
  const auto problems = [](const std::string& flags) {
    return parse_command_line(words_in("--name a --listen 127.0.0.1:1 --data d " + flags)).problems.size();
  };
  const std::string server_only = "--etcd_tls_cert c --etcd_tls_key k --etcd_listen https://0.0.0.0:2 ";
  EXPECT_EQ(problems(server_only), 1U);
  EXPECT_EQ(problems(server_only + "--insecure"), 0U);
  EXPECT_EQ(problems(server_only + "--etcd_tls_ca ca"), 0U);
  EXPECT_EQ(problems("--tls_cert c --tls_key k --tls_ca ca --etcd_listen http://0.0.0.0:2"), 1U);
  EXPECT_EQ(problems("--tls_cert auto --tls_identity address --listen_also 0.0.0.0:2"), 1U);
  EXPECT_EQ(problems("--etcd_listen unix:///s --etcd_metrics_listen http://0.0.0.0:2"), 0U);
  EXPECT_EQ(problems("--etcd_listen unixs:///s"), 1U);
  EXPECT_EQ(problems("--etcd_tls_crl crl"), 1U);
}

TEST(PageOfEtcdFlags, HasTheTablesOfTheCode) {
  const std::string path = ZRAFT_SOURCE_DIR "/docs/etcd_flags.md";
  std::ostringstream page;
  page << std::ifstream(path).rdbuf();
  const std::string wanted = page.str().substr(0, page.str().find("\n### ")) + markdown_tables();
  if (std::getenv("REWRITE") != nullptr) std::ofstream(path) << wanted;
  EXPECT_EQ(page.str(), wanted) << "run this test with REWRITE=1";
}

TEST_F(EtcdFlags, LeaseCheckpointsFollowTheGateOrTheOlderFlag) {
  const auto are_on = [](const std::string& flags) { return start(flags).settings.kv.has_lease_checkpoints; };
  EXPECT_TRUE(are_on("--feature-gates LeaseCheckpoint=true"));
  EXPECT_TRUE(are_on("--feature-gates AllAlpha=true"));
  EXPECT_TRUE(are_on("--experimental-enable-lease-checkpoint"));
  EXPECT_FALSE(are_on("--feature-gates LeaseCheckpoint=false,AllAlpha=true"));
  EXPECT_FALSE(are_on("--feature-gates AllBeta=true"));
}

}  // namespace
}  // namespace zraft::server::etcd_flags
