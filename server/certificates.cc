// SPDX-License-Identifier: Apache-2.0
//
// See certificates.h.
#include "server/certificates.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/wording.h"
#include "zraft/net/address.h"
#include "zraft/net/event_loop.h"
#include "zraft/net/tls.h"
#include "zraft/net/tls_certificates.h"
#include "zraft/net/url.h"
#include "zraft/storage/real_files.h"

namespace zraft::server {
namespace {

std::vector<std::string> hosts_in(const std::vector<std::string>& urls) {
  std::vector<std::string> hosts{"localhost"};
  for (const std::string& text : urls) {
    const auto address = net::parse_address(net::parse_url(text).value_or(net::Url()).address);
    const std::string host = address ? net::without_zone(address->host) : "";
    if (net::check_certificate_address(host) && std::ranges::find(hosts, host) == hosts.end()) hosts.push_back(host);
  }
  return hosts;
}

// Generates a self-signed certificate unless a valid one exists. Creates directories through RealFiles, which syncs
// them. One of them may be the data directory, and the rest of the node assumes that directory to be durable.
Result<> make_automatic(const Settings& settings, const std::string& name, const std::vector<std::string>& urls,
                        net::TlsFiles& files) {
  const std::string directory = settings.host.data_dir + "/certs";
  files.cert = directory + "/" + name + ".crt";
  files.key = directory + "/" + name + ".key";
  const net::TlsRules lenient{.identity = net::TlsRules::Identity::server_address};
  if (net::TlsContext::check({.cert = files.cert, .key = files.key}, "", lenient)) return {};
  const auto made = net::make_certificate(
      {.name = settings.host.host.name, .days = settings.tls_auto_days, .addresses = hosts_in(urls)}, nullptr);
  if (!made) return fail(made);
  const auto loop = net::EventLoop::open();
  if (!loop) return fail(loop);
  const auto place = storage::RealFiles::make(**loop, directory);
  if (!place) return fail(place);
  if (Result<> written = storage::replace_file(**place, name + ".key", made->key); !written) return written;
  return storage::replace_file(**place, name + ".crt", made->certificate);
}

Result<> make_automatic_certificates(Settings& settings) {
  if (is_automatic(settings.host.tls, settings.host.tls_rules)) {
    settings.host.tls_rules.trusts_any_server = true;
    if (Result<> made = make_automatic(settings, "peer", settings.cluster.peer_urls, settings.host.tls); !made)
      return made;
  }
  if (!is_automatic(settings.etcd_tls, settings.etcd_tls_rules)) return {};
  return make_automatic(settings, "client", settings.cluster.client_urls, settings.etcd_tls);
}

}  // namespace

bool is_automatic(const net::TlsFiles& files, const net::TlsRules& rules) {
  return files.cert == "auto" && rules.identity != net::TlsRules::Identity::node;
}

// Renames a `tls_` setting only if an `etcd_tls_` setting of that name exists. The other settings, such as tls_versions
// and tls_ciphers, apply to all ports.
std::string for_etcd_port(std::string_view text) {
  return with_words_replaced(text, [](std::string_view word) {
    const std::string own = "etcd_" + std::string(word);
    return word.starts_with("tls_") && find_setting(own) != nullptr ? own : std::string(word);
  });
}

Result<std::shared_ptr<net::TlsContext>> prepare_certificates(Settings& settings, LogSink log) {
  if (const Result<> made = make_automatic_certificates(settings); !made) return fail(made);
  auto loaded = net::TlsContext::load(
      settings.etcd_tls, "",
      [log = std::move(log)](LogLevel level, std::string_view text) { log(level, for_etcd_port(text)); },
      in_force(settings).etcd_tls_rules);
  if (!loaded) return fail(loaded.error().code, for_etcd_port(loaded.error().text));
  return loaded;
}

}  // namespace zraft::server
