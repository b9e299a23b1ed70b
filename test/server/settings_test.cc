// SPDX-License-Identifier: Apache-2.0
//
// The settings of zraftd from flags and from a file, the error messages for invalid ones, and the sample file, which
// must list every setting with its default. REWRITE=1 writes the sample file.
#include "server/settings.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "server/command_line.h"
#include "test/net_real/tls_files.h"

namespace zraft::server {
namespace {

using Problems = std::vector<std::string>;
using Action = CommandLine::Action;

const std::string sample_path = ZRAFT_SOURCE_DIR "/server/zraftd.toml";
const std::string sample_head =
    "# SPDX-License-Identifier: Apache-2.0\n"
    "#\n"
    "# All settings of zraftd with their defaults. name, listen and data have no default and must be set.\n"
    "# Each setting is also a flag (--election_timeout 500). Flags override this file.\n"
    "#\n"
    "#   zraftd --config zraftd.toml\n"
    "#   zraftd --config zraftd.toml --check-config    # check the settings and exit\n"
    "#   zraftd --config zraftd.toml --print-config    # print the effective settings, with those of the flags\n\n";

Settings sample_settings() {
  Settings settings;
  settings.host.host.name = "n1";
  settings.host.host.listen = "127.0.0.1:7101";
  settings.host.data_dir = "data/n1";
  return settings;
}

CommandLine parse(std::vector<std::string> more) {
  std::vector<std::string> arguments{"--name", "n1", "--listen", "127.0.0.1:7101", "--data", "data/n1"};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return parse_command_line(arguments);
}

// The only problem with these flags.
std::string problem_of(std::vector<std::string> more) {
  const CommandLine asked = parse(std::move(more));
  return asked.problems.size() == 1 ? asked.problems.front() : std::to_string(asked.problems.size()) + " problems";
}

TEST(SettingsOfEtcd, ALargerRequestRaisesTheLimitsOfTheGroup) {
  EXPECT_EQ(to_toml(with_limits_for_etcd(sample_settings())), to_toml(sample_settings()));
  const Settings raised = with_limits_for_etcd(parse({"--etcd_request_bytes_max", "10M"}).settings);
  EXPECT_EQ(raised.kv.value_bytes_max, std::size_t{10} << 20);
  EXPECT_GT(raised.host.host.command_bytes_max, std::size_t{10} << 20);
  const Settings small = parse({"--etcd_request_bytes_max", "10M", "--value_bytes_max", "1K"}).settings;
  EXPECT_EQ(with_limits_for_etcd(small).kv.value_bytes_max, 1024U);
  EXPECT_EQ(problem_of({"--etcd_request_bytes_max", "33M"}), "etcd_request_bytes_max is 34603008; set it to 1K to 32M");
}

class SettingsFile : public testing::Test {
 protected:
  SettingsFile() { std::filesystem::create_directories(place_); }
  ~SettingsFile() override { std::filesystem::remove_all(place_); }

  [[nodiscard]] std::string write(const std::string& text) const {
    const std::string path = (place_ / "zraftd.toml").string();
    std::ofstream(path) << text;
    return path;
  }

 private:
  const std::filesystem::path place_ =
      std::filesystem::temp_directory_path() / ("zraft_settings_test." + std::to_string(::getpid()));
};

TEST(OpenDoors, AreThePortsThatAGuardLeavesOut) {
  Settings settings = sample_settings();
  EXPECT_EQ(open_doors_of(settings), Problems{});
  settings.etcd_tls = {"cert", "key", "ca"};
  EXPECT_EQ(open_doors_of(settings).at(0), "another port demands certificates, but 127.0.0.1:7101 of listen does not");
  settings.host.tls = settings.etcd_tls;
  EXPECT_EQ(open_doors_of(settings), Problems{});
  settings.host.tls_rules.crl = "list";
  EXPECT_EQ(open_doors_of(settings), Problems{"tls_crl does not guard etcd_listen; for that port, set etcd_tls_crl"});
  settings.auth.has_certificate_users = false;
  EXPECT_TRUE(open_doors_of(settings).at(0).starts_with("etcd_certificate_users does not guard listen"));
  settings.host.host.serves_only_peers = true;
  EXPECT_EQ(open_doors_of(settings).size(), 1U);
}

TEST(SampleFile, ContainsEverySettingWithItsDefault) {
  const std::string wanted = sample_head + to_toml(sample_settings());
  if (std::getenv("REWRITE") != nullptr) std::ofstream(sample_path) << wanted;
  std::ostringstream found;
  found << std::ifstream(sample_path).rdbuf();
  EXPECT_EQ(found.str(), wanted) << "run this test with REWRITE=1";
  Settings read;
  EXPECT_EQ(read_toml(found.str(), "zraftd.toml", read), Problems{});
  EXPECT_EQ(to_toml(read), to_toml(sample_settings()));
  EXPECT_EQ(problems_of(read), Problems{});
}

TEST(Settings, CanBeFlagsOrKeysInTheFile) {
  for (const Setting& setting : all_settings()) {
    SCOPED_TRACE(setting.name);
    const std::string name(setting.name);
    const std::string shown = setting.show(sample_settings());
    const std::string value = shown.starts_with('"') ? shown.substr(1, shown.size() - 2) : shown;
    Settings by_file;
    EXPECT_EQ(read_toml(name + " = " + shown, "f", by_file), Problems{});
    EXPECT_EQ(setting.show(by_file), shown);
    if (!value.empty()) {
      const CommandLine by_flag = parse_command_line({"--" + name + "=" + value});
      EXPECT_EQ(setting.show(by_flag.settings), shown);
    }
    EXPECT_NE(parse_command_line({"--help"}).help.find("--" + name + " "), std::string::npos);
  }
}

TEST(Settings, AreTheSameAfterPrintingAndReading) {
  Settings odd = sample_settings();
  odd.host.data_dir = "with \"quotes\" \\ and\na line";
  odd.host.host.max_segment_size = 12288;
  odd.kv.value_bytes_max = 1'000'001;
  odd.log_format = LogFormat::json;
  odd.snapshot_listener_addr = "127.0.0.2";
  odd.host.host.snapshots.entries = 0;
  Settings read;
  EXPECT_EQ(read_toml(to_toml(odd), "f", read), Problems{});
  EXPECT_EQ(read.host.data_dir, odd.host.data_dir);
  EXPECT_EQ(to_toml(read), to_toml(odd));
  EXPECT_EQ(to_toml(in_force(in_force(odd))), to_toml(in_force(odd)));
}

TEST(Settings, EmptyValuesAreReplacedByEffectiveOnes) {
  Settings settings = sample_settings();
  settings.host.host.election_timeout = Duration::milliseconds(700);
  const Settings used = in_force(settings);
  EXPECT_EQ(used.host.host.request_timeout, Duration::milliseconds(1400));
  EXPECT_EQ(used.host.log_dir, "data/n1");
  EXPECT_EQ(used.host.snapshot_dir, "data/n1");
}

TEST(Settings, ForSnapshotsDecideWhenTheyAreWrittenAndKept) {
  const CommandLine asked = parse({"--max_log_count", "500", "--snapshot_bytes=64M", "--log-bytes-retained", "1M",
                                   "--snapshot_backup", "2", "--snapshot_rate", "10M", "--scrub_rate", "3M"});
  EXPECT_EQ(asked.problems, Problems{});
  const host::Options& host = asked.settings.host.host;
  EXPECT_EQ(host.snapshots.entries, 500U);
  EXPECT_EQ(host.snapshots.bytes, std::uint64_t{64} << 20);
  EXPECT_EQ(host.log_bytes_retained, std::size_t{1} << 20);
  EXPECT_EQ(host.snapshot_backups, 2U);
  EXPECT_EQ(host.snapshot_rate, std::uint64_t{10} << 20);
  EXPECT_EQ(host.scrub_rate, std::uint64_t{3} << 20);
  EXPECT_EQ(parse({}).settings.host.host.scrub_rate, std::uint64_t{16} << 20);
  EXPECT_EQ(parse({"--scrub_rate", "0"}).settings.host.host.scrub_rate, 0U);
  EXPECT_EQ(parse({"--max_log_count", "0", "--snapshot_bytes", "0"}).settings.host.host.snapshots.entries, 0U);
}

TEST(Settings, CombineTheAddressForSnapshots) {
  const auto listener = [](std::vector<std::string> more) {
    const CommandLine asked = parse(std::move(more));
    EXPECT_EQ(asked.problems, Problems{});
    return in_force(asked.settings).host.host.snapshot_listen;
  };
  EXPECT_EQ(listener({}), "");
  EXPECT_EQ(listener({"--snapshot_listener_port", "0"}), "");
  EXPECT_EQ(listener({"--snapshot_listener_port", "7201"}), "127.0.0.1:7201");
  EXPECT_EQ(listener({"--snapshot_listener_addr", "127.0.0.2"}), "127.0.0.2:0");
  EXPECT_EQ(listener({"--snapshot_listener_addr", "::1", "--snapshot_listener_port", "7201"}), "[::1]:7201");
  Settings settings = sample_settings();
  settings.host.host.listen = "[::1]:7101";
  settings.snapshot_listener_port = 7201;
  EXPECT_EQ(in_force(settings).host.host.snapshot_listen, "[::1]:7201");
}

TEST_F(SettingsFile, TakesOrdinarySpellings) {
  const std::string path = write("cluster = 'production'\nelection_timeout = '1.5s'\nlog_level = 'WARN'\n");
  const CommandLine asked = parse({"--config", path, "--slow_request", "250ms", "--snapshot_backup_age", "2d"});
  EXPECT_EQ(asked.problems, Problems{});
  EXPECT_EQ(asked.settings.host.host.election_timeout, Duration::milliseconds(1'500));
  EXPECT_EQ(asked.settings.host.host.slow_request, Duration::milliseconds(250));
  EXPECT_EQ(asked.settings.host.host.snapshot_backup_age, Duration::seconds(48 * 3'600));
  EXPECT_EQ(asked.settings.log_level, LogLevel::warning);
  EXPECT_EQ(parse({"--snapshot_backup_age", "30m"}).problems.size(), 1U) << "it would become 0, which is no limit";
}

TEST(CommandLine, ChecksTheCertificatesWithTheSettings) {
  const net::test::Authority ca("checked");
  const net::test::Authority other("foreign");
  const auto problem = [](const net::TlsFiles& files) {
    return problem_of({"--check-config", "--tls_cert", files.cert, "--tls_key", files.key, "--tls_ca", files.ca});
  };
  const net::TlsFiles n1 = ca.issue({.name = "n1"});
  EXPECT_EQ(problem(n1), "0 problems");
  EXPECT_TRUE(problem({n1.cert, "/nowhere", n1.ca}).starts_with("tls_key: cannot read"));
  EXPECT_TRUE(problem(ca.issue({.name = "n2"})).contains("is for n2, and this node is n1"));
  EXPECT_TRUE(problem({n1.cert, n1.key, other.issue({.name = "n1"}).ca}).contains("cannot be verified with"));
  EXPECT_TRUE(problem(ca.issue({.name = "n1", .days = -1})).contains("has expired"));
}

TEST(CommandLine, AcceptsFlagsWithDashes) {
  const CommandLine asked = parse({"--election-timeout=700", "--max-segment-size", "1M"});
  EXPECT_EQ(asked.problems, Problems{});
  EXPECT_EQ(asked.settings.host.host.election_timeout, Duration::milliseconds(700));
  EXPECT_EQ(asked.settings.host.host.max_segment_size, std::size_t{1} << 20);
}

TEST(CommandLine, RecognizesTheOtherActions) {
  EXPECT_EQ(parse({}).action, Action::run);
  EXPECT_EQ(parse({"--check-config"}).action, Action::check_config);
  EXPECT_EQ(parse({"--print-config"}).action, Action::print_config);
  EXPECT_EQ(parse_command_line({"--version"}).action, Action::show_version);
  EXPECT_EQ(parse_command_line({"--help"}).action, Action::show_help);
}

TEST_F(SettingsFile, IsOverriddenByFlags) {
  const std::string path = write("election_timeout = 500\nvalue_bytes_max = \"512K\"\n");
  const CommandLine asked = parse({"--config", path, "--election_timeout", "600"});
  EXPECT_EQ(asked.problems, Problems{});
  EXPECT_EQ(asked.settings.host.host.election_timeout, Duration::milliseconds(600));
  EXPECT_EQ(asked.settings.kv.value_bytes_max, std::size_t{512} << 10);
}

TEST_F(SettingsFile, ReportsEachProblemWithItsLine) {
  const std::string path = write(
      "name = 5\nfoo = 1\nelection_timeout = \"3\"\nkey_bytes_max = \"64X\"\nlog_level = \"loud\"\n[table]\na = 1\n");
  EXPECT_EQ(parse_command_line({"--config", path}).problems,
            (Problems{path + ":1: name: the value must be a string in quotes",
                      path + ":2: unknown setting \"foo\"; see zraftd --help",
                      path + ":3: election_timeout: the value must be a whole number without quotes",
                      path + ":4: key_bytes_max: invalid size \"64X\": use a number of bytes, or a number with "
                              "K, M or G",
                      path + ":5: log_level: invalid value \"loud\": use one of debug, info, warning, error",
                      path + ":6: unknown setting \"table\"; see zraftd --help"}));
}

TEST_F(SettingsFile, ReportsInvalidTomlWithTheLine) {
  const std::string path = write("name = \"n1\"\nlisten =\n");
  const CommandLine asked = parse_command_line({"--config", path});
  ASSERT_EQ(asked.problems.size(), 1u);
  EXPECT_TRUE(asked.problems[0].starts_with(path + ":2: invalid TOML: ")) << asked.problems[0];
}

TEST_F(SettingsFile, ReportsAnUnreadableFile) {
  EXPECT_EQ(problem_of({"--config", "/nowhere/zraftd.toml"}),
            "cannot read /nowhere/zraftd.toml: No such file or directory; check the path given to --config");
  EXPECT_EQ(problem_of({"--config", "/"}), "cannot read /: Is a directory; check the path given to --config");
}

TEST(Settings, WithoutTlsOnlyLoopbackIsAllowedUnlessInsecureIsSet) {
  const auto problems = [](const std::string& listen, const std::string& more) {
    return parse_command_line({"--name", "n1", "--data", "d", "--listen", listen, more}).problems;
  };
  const auto advice = [](const std::string& setting) {
    return Problems{setting +
                    ", so other machines can connect, but TLS is off: set tls_cert, tls_key and tls_ca "
                    "(`zraft certs create` makes them), or pass --insecure on a trusted network"};
  };
  const std::string none = "--admin_listen=none";
  EXPECT_EQ(problems("0.0.0.0:7101", none), advice("listen is 0.0.0.0:7101"));
  EXPECT_EQ(problems("127.example.com:7101", none), advice("listen is 127.example.com:7101"));
  EXPECT_EQ(problems("127.0.0.1:7101", "--admin_listen=[::]:8101"), advice("admin_listen is [::]:8101"));
  EXPECT_EQ(problems("127.0.0.1:7101", "--snapshot_listener_addr=192.0.2.1"),
            advice("snapshot_listener_addr is 192.0.2.1:0"));
  for (const char* address : {"127.0.0.2:7101", "localhost:7101", "[::1]:7101"}) {
    EXPECT_EQ(problems(address, none), Problems{}) << address;
  }
  EXPECT_EQ(problems("0.0.0.0:7101", "--insecure"), Problems{});
  EXPECT_EQ(problems("0.0.0.0:7101", "--tls_cert=n1.crt"), Problems{});
}

TEST_F(SettingsFile, CanSetInsecure) {
  const std::string path = write("name = 'n1'\nlisten = '0.0.0.0:7101'\ndata = 'd'\ninsecure = true\n");
  EXPECT_EQ(parse_command_line({"--config", path}).problems, Problems{});
  EXPECT_EQ(parse_command_line({"--config", write("insecure = 'true'\n")}).problems.front(),
            path + ":1: insecure: the value must be true or false, without quotes");
}

TEST(Settings, ReportsMissingOnes) {
  EXPECT_EQ(parse_command_line({}).problems,
            (Problems{"name is missing; set it with --name or in the settings file",
                      "listen is missing; set it with --listen or in the settings file",
                      "data is missing; set it with --data or in the settings file"}));
}

TEST(Settings, ReportsInvalidOnes) {
  EXPECT_EQ(problem_of({"--nme", "x"}), "unknown flag --nme; see zraftd --help");
  EXPECT_EQ(problem_of({"run"}), "unexpected argument \"run\"; zraftd takes only flags, see zraftd --help");
  EXPECT_EQ(problem_of({"--election_timeout", "9"}),
            "--election_timeout: invalid value \"9\": use a whole number from 10 to 3600000");
  EXPECT_EQ(problem_of({"--election_timeout", "2h"}),
            "--election_timeout: invalid value \"2h\": use a whole number from 10 to 3600000");
  EXPECT_EQ(problem_of({"--requests_per_link_max", "0"}),
            "--requests_per_link_max: invalid value \"0\": use a whole number from 1 to 1000000");
  EXPECT_EQ(problem_of({"--log_sync_mode", "fast"}),
            "--log_sync_mode: invalid value \"fast\": use one of durable, leader_dirty, dirty");
  EXPECT_EQ(problem_of({"--max_segment_size", "5000"}),
            "max_segment_size is 5000; set it to a multiple of 4096 from 64K to 1G");
  EXPECT_EQ(problem_of({"--command_bytes_max", "1M"}),
            "command_bytes_max is 1048576, but a cas with the longest key and values needs 2162752; raise it, or lower "
            "key_bytes_max or value_bytes_max");
  EXPECT_NE(problem_of({"--key_bytes_max", "0"}).find("key_bytes_max"), std::string::npos);
  EXPECT_NE(problem_of({"--uncommitted_bytes_max", "1M"}).find("uncommitted_bytes_max"), std::string::npos);
  EXPECT_NE(problem_of({"--log_bytes_max", "8M"}).find("log_bytes_max"), std::string::npos);
  EXPECT_NE(problem_of({"--link_queue_bytes_max", "4M"}).find("link_queue_bytes_max"), std::string::npos);
  EXPECT_NE(problem_of({"--log_bytes_max", "256M"}).find("snapshot is due"), std::string::npos);
  EXPECT_EQ(problem_of({"--snapshot_listener_addr", "127.0.0.1:7201"}),
            "snapshot_listener_addr is \"127.0.0.1:7201\": use a host name or an IP address without a port; "
            "set the port with snapshot_listener_port");
  EXPECT_EQ(problem_of({"--snapshot_listener_port", "65536"}),
            "--snapshot_listener_port: invalid value \"65536\": use a whole number from 0 to 65535");
  Settings settings = sample_settings();
  settings.host.host.name = "a b";
  settings.host.host.listen = "nowhere";
  ASSERT_EQ(problems_of(settings).size(), 2u);
  EXPECT_EQ(problems_of(settings)[0], "invalid name \"a b\": use 1 to 64 of the characters a-z A-Z 0-9 . _ -");
  EXPECT_TRUE(problems_of(settings)[1].starts_with("listen: "));
  EXPECT_EQ(problem_of({"--cluster", "a b"}),
            "invalid cluster \"a b\": use 1 to 64 of the characters a-z A-Z 0-9 . _ -");
}

}  // namespace
}  // namespace zraft::server
