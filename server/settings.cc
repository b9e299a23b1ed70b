// SPDX-License-Identifier: Apache-2.0
//
// Checks that the settings fit together, and writes them as a settings file.
#include "server/settings.h"

#include <algorithm>
#include <utility>

#include "zraft/net/address.h"
#include "zraft/net/url.h"

namespace zraft::server {
namespace {

constexpr std::size_t kib = 1024;
constexpr std::size_t mib = 1024 * kib;
constexpr std::size_t gib = 1024 * mib;
constexpr std::size_t segment_granule = 4096;
constexpr std::size_t command_overhead = 64;  // size of a command without its key and values

void check_sizes(const Settings& settings, std::vector<std::string>& problems) {
  const host::Options& host = settings.host.host;
  const auto expect = [&problems](bool holds, std::string text) {
    if (!holds) problems.push_back(std::move(text));
  };
  expect(host.max_segment_size >= 64 * kib && host.max_segment_size <= gib &&
             host.max_segment_size % segment_granule == 0,
         "max_segment_size is " + std::to_string(host.max_segment_size) +
             "; set it to a multiple of 4096 from 64K to 1G");
  expect(settings.etcd.request_bytes >= kib && settings.etcd.request_bytes <= 32 * mib,
         "etcd_request_bytes_max is " + std::to_string(settings.etcd.request_bytes) + "; set it to 1K to 32M");
  if (const Result<> good = settings.kv.valid(); !good) {
    problems.push_back(good.error().text);
    return;  // their sum would be meaningless
  }
  const std::size_t longest = settings.kv.key_bytes_max + 2 * settings.kv.value_bytes_max + command_overhead;
  expect(host.command_bytes_max >= longest,
         "command_bytes_max is " + std::to_string(host.command_bytes_max) +
             ", but a cas with the longest key and values needs " + std::to_string(longest) +
             "; raise it, or lower key_bytes_max or value_bytes_max");
  expect(host.uncommitted_bytes_max >= host.command_bytes_max,
         "uncommitted_bytes_max is less than command_bytes_max, so the longest commands would be refused; raise it");
  expect(host.log_bytes_max >= host.uncommitted_bytes_max,
         "log_bytes_max is less than uncommitted_bytes_max; raise it, or lower uncommitted_bytes_max");
  expect(host.log_bytes_max < host.uncommitted_bytes_max ||
             host.log_bytes_max >= host.snapshots.bytes + host.log_bytes_retained,
         "log_bytes_max is less than the sum of snapshot_bytes and log_bytes_retained, so the log would be full before "
         "a snapshot is due; raise it, or lower the other two");
  expect(host.link_queue_bytes_max >= host.command_bytes_max + mib,
         "link_queue_bytes_max must be at least command_bytes_max plus 1M; set it to " +
             std::to_string(host.command_bytes_max + mib) + " or more");
  expect(settings.host.inbound_bytes_max >= host.link_queue_bytes_max,
         "inbound_bytes_max (all connections) is less than link_queue_bytes_max (one connection); raise it");
}

// Requires: one of the two is set.
std::string listener_of_snapshots(const Settings& settings) {
  net::Address address{.host = settings.snapshot_listener_addr, .port = settings.snapshot_listener_port};
  if (!address.host.empty()) return net::to_text(address);
  const auto everything = net::parse_address(settings.host.host.listen);
  if (everything) address.host = everything->host;  // an invalid `listen` is reported separately
  return net::to_text(address);
}

constexpr std::uint16_t admin_port_offset = 1'000;
constexpr std::uint16_t etcd_port_offset = 2'000;
constexpr const char* no_port = "none";

// The default address of a further port of a node that listens on `listen`.
std::string address_beside(const std::string& listen, std::uint16_t offset) {
  const auto address = net::parse_address(listen);
  const bool has_port = address && address->port != 0 && address->port <= UINT16_MAX - offset;
  return "127.0.0.1:" + std::to_string(has_port ? address->port + offset : 0);
}

bool is_loopback(const std::string& address) {
  const auto parsed = net::parse_address(address);
  if (!parsed) return true;  // reported separately
  const bool is_ipv4 = parsed->host.find_first_not_of("0123456789.") == std::string::npos;
  return parsed->host == "localhost" || parsed->host == "::1" || (is_ipv4 && parsed->host.starts_with("127."));
}

bool has_urls(const std::string& listen) { return listen.contains('/'); }

std::vector<net::Url> urls_in(const std::string& list) {
  return net::parse_urls(list).value_or(std::vector<net::Url>());  // an invalid list is reported separately
}

void check_urls(const Settings& settings, std::vector<std::string>& problems) {
  const auto expect_urls = [&problems](const std::string& name, const std::string& list) {
    if (const auto urls = net::parse_urls(list); !urls) problems.push_back(name + ": " + urls.error().text);
  };
  if (has_urls(settings.etcd_listen)) expect_urls("etcd_listen", settings.etcd_listen);
  expect_urls("etcd_metrics_listen", settings.etcd_metrics_listen);
  expect_urls("advertise_peer_urls", net::join_list(settings.cluster.peer_urls));
  expect_urls("advertise_client_urls", net::join_list(settings.cluster.client_urls));
  for (const std::string& member : net::split_list(settings.cluster.initial_cluster)) {
    const std::size_t equals = member.find('=');
    const auto url = net::parse_url(equals == std::string::npos ? "" : member.substr(equals + 1));
    if (url) continue;
    problems.push_back("initial_cluster: " +
                       (equals == std::string::npos ? "write \"" + member + "\" as NAME=URL" : url.error().text));
  }
  for (const std::string& further : settings.host.listen_also) {
    const auto address = net::parse_address(further);
    if (!address) problems.push_back("listen_also: " + address.error().text);
  }
  if (!settings.etcd_metrics_listen.empty() && settings.etcd_listen == no_port) {
    problems.emplace_back("etcd_metrics_listen needs the etcd port; set etcd_listen to an address");
  }
}

// With the identity `node`, a missing tls_ca is reported when the files are loaded.
bool demands_certificates(const net::TlsFiles& files, const net::TlsRules& rules) {
  return rules.identity == net::TlsRules::Identity::node ? files.is_on() : !files.ca.empty();
}

// The addresses that serve keys to clients without a certificate, each with the name of its setting.
std::vector<std::pair<std::string, std::string>> plain_addresses_of(const Settings& effective) {
  const bool is_host_safe = demands_certificates(effective.host.tls, effective.host.tls_rules);
  const bool is_etcd_safe = effective.etcd_tls.is_on() ? !effective.etcd_tls.ca.empty() : is_host_safe;
  std::vector<std::pair<std::string, std::string>> plain;
  if (!is_host_safe) {
    plain = {{"listen", effective.host.host.listen},
             {"snapshot_listener_addr", effective.host.host.snapshot_listen},
             {"admin_listen", effective.admin_listen}};
    for (const std::string& further : effective.host.listen_also) plain.emplace_back("listen_also", further);
  }
  if (!is_etcd_safe && !has_urls(effective.etcd_listen)) plain.emplace_back("etcd_listen", effective.etcd_listen);
  for (const net::Url& url : urls_in(effective.etcd_listen)) {
    if (!(url.has_tls && is_etcd_safe) && !url.is_unix) plain.emplace_back("etcd_listen", url.address);
  }
  return plain;
}

// A rule without a certificate would protect nothing.
void check_certificates(const Settings& settings, std::vector<std::string>& problems) {
  const auto has_filter = [](const net::TlsRules& rules) {
    return !rules.crl.empty() || !rules.allowed_names.empty() || !rules.allowed_hosts.empty();
  };
  if (has_filter(settings.host.tls_rules) && !settings.host.tls.is_on()) {
    problems.emplace_back("tls_crl, tls_allowed_names and tls_allowed_hosts need TLS; set tls_cert");
  }
  if (has_filter(settings.etcd_tls_rules) && !settings.etcd_tls.is_on()) {
    problems.emplace_back("etcd_tls_crl and the allowed names and hosts of the etcd port need etcd_tls_cert; set it");
  }
  if (settings.host.tls.is_on() || settings.etcd_tls.is_on()) return;
  const std::string for_clients = has_urls(settings.etcd_listen) ? settings.etcd_listen : "";
  for (const net::Url& url : urls_in(for_clients + "," + settings.etcd_metrics_listen)) {
    if (url.has_tls) problems.push_back(net::to_text(url) + " needs a certificate; set etcd_tls_cert and etcd_tls_key");
  }
}

// Without TLS, only this machine may connect, unless the operator says otherwise.
void check_security(const Settings& settings, std::vector<std::string>& problems) {
  if (settings.insecure) return;
  for (const auto& [name, address] : plain_addresses_of(in_force(settings))) {
    if (address == no_port || is_loopback(address)) continue;
    if (settings.host.tls.is_on() || settings.etcd_tls.is_on()) {
      problems.push_back(name + " has " + address + ", where other machines can connect without a certificate: use " +
                         "TLS with a CA there, or pass --insecure on a trusted network");
      return;
    }
    problems.push_back(name + " is " + address +
                       ", so other machines can connect, but TLS is off: set tls_cert, "
                       "tls_key and tls_ca (`zraft certs create` makes them), or pass --insecure on a trusted network");
    return;
  }
}

void check_listener_of_snapshots(const Settings& settings, std::vector<std::string>& problems) {
  const std::string& addr = settings.snapshot_listener_addr;
  if (addr.empty()) return;
  const bool has_a_port = net::parse_address(addr).has_value();
  if (!has_a_port && net::parse_address(net::to_text({.host = addr, .port = settings.snapshot_listener_port}))) return;
  problems.push_back("snapshot_listener_addr is \"" + addr +
                     "\": use a host name or an IP address without a port; set the port with snapshot_listener_port");
}

}  // namespace

// The default must be large enough for a cas with the longest key and values.
Settings::Settings() { host.host.command_bytes_max = 4 * mib; }

const Setting* find_setting(std::string_view name) {
  for (const Setting& setting : all_settings()) {
    if (setting.name == name) return &setting;
  }
  return nullptr;
}

std::vector<std::string> open_doors_of(const Settings& settings) {
  const Settings used = in_force(settings);
  const net::TlsRules& own = used.host.tls_rules;
  const net::TlsRules& etcd = used.etcd_tls_rules;
  const bool is_host_safe = demands_certificates(used.host.tls, own);
  const bool is_etcd_safe = !used.etcd_tls.ca.empty();
  std::vector<std::string> doors;
  for (const auto& [name, address] : plain_addresses_of(used)) {
    if ((!is_host_safe && !is_etcd_safe) || !net::parse_address(address)) continue;
    doors.push_back("another port demands certificates, but " + address + " of " + name + " does not");
  }
  const bool names_clients = is_host_safe && own.identity == net::TlsRules::Identity::node;
  if (names_clients && !used.auth.has_certificate_users && !used.host.host.serves_only_peers) {
    doors.emplace_back(
        "etcd_certificate_users does not guard listen, where the common name of a certificate is still a user of "
        "etcd; to close that port for clients, set peers_only");
  }
  if (!is_host_safe || !is_etcd_safe || used.etcd_listen == "none") return doors;
  const auto compare = [&doors](const std::string& name, bool has_own, bool has_etcd) {
    if (has_own && !has_etcd) doors.push_back(name + " does not guard etcd_listen; for that port, set etcd_" + name);
    if (has_etcd && !has_own)
      doors.push_back("etcd_" + name + " guards only etcd_listen; for the other ports, set " + name);
  };
  compare("tls_crl", !own.crl.empty(), !etcd.crl.empty());
  // A port for peers alone is meant to allow fewer names than one for clients.
  if (used.host.host.serves_only_peers && !(own.allowed_names.empty() && own.allowed_hosts.empty())) return doors;
  compare("tls_allowed_names", !own.allowed_names.empty(), !etcd.allowed_names.empty());
  compare("tls_allowed_hosts", !own.allowed_hosts.empty(), !etcd.allowed_hosts.empty());
  return doors;
}

std::vector<std::string> problems_of(const Settings& settings) {
  std::vector<std::string> problems;
  const auto expect_given = [&problems](std::string name, const std::string& value) {
    if (value.empty()) problems.push_back(name + " is missing; set it with --" + name + " or in the settings file");
  };
  host::Options options = settings.host.host;
  expect_given("name", options.name);
  expect_given("listen", options.listen);
  expect_given("data", settings.host.data_dir);
  // A missing value is reported once, so it must pass the other checks.
  if (options.name.empty()) options.name = "any";
  if (options.listen.empty()) options.listen = "127.0.0.1:0";
  for (const Error& problem : host::problems_of(options)) problems.push_back(problem.text);
  check_listener_of_snapshots(settings, problems);
  const auto expect_port = [&problems](const std::string& name, const std::string& value, const char* port) {
    const auto address = net::parse_address(value);
    if (value.empty() || value == no_port || address) return;
    problems.push_back(name + ": " + address.error().text + "; give none for no " + port + " port");
  };
  expect_port("admin_listen", settings.admin_listen, "admin");
  if (!has_urls(settings.etcd_listen)) expect_port("etcd_listen", settings.etcd_listen, "etcd");
  check_urls(settings, problems);
  check_certificates(settings, problems);
  if (problems.empty()) check_security(settings, problems);
  check_sizes(settings, problems);
  return problems;
}

Settings in_force(Settings settings) {
  host::Options& host = settings.host.host;
  if (host.request_timeout.ns == 0) host.request_timeout = host.election_timeout * 2;
  if (settings.admin_listen.empty()) settings.admin_listen = address_beside(host.listen, admin_port_offset);
  if (settings.etcd_listen.empty()) settings.etcd_listen = address_beside(host.listen, etcd_port_offset);
  const bool has_etcd_address =
      settings.etcd_listen != no_port && !settings.etcd_listen.ends_with(":0") && !has_urls(settings.etcd_listen);
  host.etcd_address = has_etcd_address ? settings.etcd_listen : "";
  // Others verify the host to which they connect, and a certificate may have no IP address.
  const std::vector<net::Url> own_urls = urls_in(net::join_list(settings.cluster.peer_urls));
  if (settings.host.tls_rules.identity != net::TlsRules::Identity::node && !own_urls.empty()) {
    host.advertised = own_urls.front().address;
  }
  settings.etcd_tls_rules.versions = settings.host.tls_rules.versions;
  settings.etcd_tls_rules.ciphers = settings.host.tls_rules.ciphers;
  if (settings.host.log_dir.empty()) settings.host.log_dir = settings.host.data_dir;
  if (settings.host.snapshot_dir.empty()) settings.host.snapshot_dir = settings.host.data_dir;
  if (!settings.snapshot_listener_addr.empty() || settings.snapshot_listener_port != 0) {
    host.snapshot_listen = listener_of_snapshots(settings);
  }
  return settings;
}

Settings with_limits_for_etcd(Settings settings) {
  constexpr std::size_t operation_overhead = 256;  // in a command, for both branches and a comparison
  const std::size_t request = settings.etcd.request_bytes;
  const etcd::PortLimits usual;
  if (request <= usual.request_bytes && settings.etcd.operations <= usual.operations) return settings;
  // A key that may fill a usual request may fill a larger one too.
  std::size_t& key = settings.kv.key_bytes_max;
  if (key == usual.request_bytes) key = std::max(key, request);
  // A limit below the default is meant for clients of etcd too.
  if (request > usual.request_bytes && settings.kv.value_bytes_max >= machines::KvLimits().value_bytes_max) {
    settings.kv.value_bytes_max = std::max(settings.kv.value_bytes_max, request);
  }
  host::Options& host = settings.host.host;
  const std::size_t command = request + settings.etcd.operations * operation_overhead + mib;
  host.command_bytes_max = std::max(host.command_bytes_max, command);
  host.uncommitted_bytes_max = std::max(host.uncommitted_bytes_max, command);
  host.log_bytes_max = std::max(host.log_bytes_max, command);
  host.link_queue_bytes_max = std::max(host.link_queue_bytes_max, command + mib);
  settings.host.inbound_bytes_max = std::max(settings.host.inbound_bytes_max, command + mib);
  return settings;
}

std::string to_toml(const Settings& settings) {
  std::string out;
  for (const Setting& setting : all_settings()) {
    if (!out.empty()) out += '\n';
    out += "# " + std::string(setting.brief) + '\n';
    for (std::string_view more = setting.more; !more.empty();) {
      const std::size_t end = std::min(more.find('\n'), more.size());
      out += "# " + std::string(more.substr(0, end)) + '\n';
      more.remove_prefix(std::min(end + 1, more.size()));
    }
    out += std::string(setting.name) + " = " + setting.show(settings) + '\n';
  }
  return out;
}

}  // namespace zraft::server
