// SPDX-License-Identifier: Apache-2.0
//
// See certs.h.
#include "cli/certs.h"

#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "zraft/admin/json.h"
#include "zraft/net/address.h"
#include "zraft/net/tls_certificates.h"

namespace zraft::cli {
namespace {

constexpr int authority_days = 3'650;
constexpr const char* authority_name = "ca";
constexpr const char* first_client = "client";

class CertificateDirectory {
 public:
  explicit CertificateDirectory(std::string path) : path_(std::move(path)) {}

  [[nodiscard]] std::string certificate(const std::string& name) const { return path_ + "/" + name + ".crt"; }
  [[nodiscard]] std::string key(const std::string& name) const { return path_ + "/" + name + ".key"; }
  [[nodiscard]] const std::vector<std::string>& created() const { return created_; }

  // Errors: already_present.
  [[nodiscard]] Result<> check_absent(const std::string& name) const {
    for (const std::string& file : {certificate(name), key(name)}) {
      std::error_code error;
      if (!std::filesystem::exists(file, error)) continue;
      return fail(Code::already_present, file + " exists already, and nothing was changed; remove " + name +
                                             ".crt and " + name + ".key to replace this certificate");
    }
    return {};
  }

  // Reads the CA, or creates it if there is none.
  [[nodiscard]] Result<net::CertifiedKey> authority() {
    std::error_code error;
    if (std::filesystem::exists(key(authority_name), error)) {
      return net::CertifiedKey{.certificate = read(certificate(authority_name)), .key = read(key(authority_name))};
    }
    if (const Result<> absent = check_absent(authority_name); !absent) return fail(absent);
    return add({.name = authority_name, .use = net::CertificateUse::authority, .days = authority_days}, nullptr);
  }

  Result<net::CertifiedKey> add(const net::NewCertificate& wanted, const net::CertifiedKey* authority) {
    auto made = net::make_certificate(wanted, authority);
    if (!made) return made;
    if (const Result<> written = write(certificate(wanted.name), made->certificate); !written) return fail(written);
    if (const Result<> written = write(key(wanted.name), made->key); !written) return fail(written);
    return made;
  }

 private:
  [[nodiscard]] static std::string read(const std::string& file) {
    std::ifstream from(file);
    return {std::istreambuf_iterator<char>(from), {}};
  }
  [[nodiscard]] Result<> write(const std::string& file, const std::string& text) {
    const int descriptor = ::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const bool is_written = descriptor >= 0 && ::write(descriptor, text.data(), text.size()) == std::ssize(text);
    const int error = errno;
    if (descriptor >= 0) ::close(descriptor);
    if (!is_written) return fail(Code::io, "cannot write " + file + ": " + std::strerror(error));
    created_.push_back(file);
    return {};
  }

  const std::string path_;
  std::vector<std::string> created_;
};

// "n1", "n1@192.0.2.1", or the name of a member: "n1@192.0.2.1:7101".
net::NewCertificate certificate_of(const std::string& node, const CreateCertificates& wanted) {
  const std::size_t at = node.find('@');
  net::NewCertificate made{node.substr(0, at), net::CertificateUse::node, wanted.days, wanted.addresses};
  if (at == std::string::npos) return made;
  const std::string address = node.substr(at + 1);
  auto parsed = net::parse_address(address);
  if (!parsed) parsed = net::parse_address(address + ":0");
  made.addresses.push_back(parsed ? net::without_zone(parsed->host) : address);
  return made;
}

std::string advice(const CertificateDirectory& directory, const CreateCertificates& wanted) {
  std::string text;
  for (const std::string& file : directory.created()) text += "created " + file + "\n";
  const std::string ca = directory.certificate(authority_name);
  if (!wanted.nodes.empty()) text += "\nStart each node with its own certificate:\n";
  for (const std::string& given : wanted.nodes) {
    const std::string node = certificate_of(given, wanted).name;
    text += "  zraftd --name " + node + " --tls_ca " + ca + " --tls_cert " + directory.certificate(node) +
            " --tls_key " + directory.key(node) + " ...\n";
  }
  if (!wanted.clients.empty()) text += "\nSet these variables for zraft:\n";
  for (const std::string& client : wanted.clients) {
    text += "  export ZRAFT_TLS_CA=" + ca + " ZRAFT_TLS_CERT=" + directory.certificate(client) +
            " ZRAFT_TLS_KEY=" + directory.key(client) + "\n";
  }
  return text + "\nKeep " + directory.key(authority_name) +
         " secret, and do not copy it to the nodes: it can create a certificate for any node.\n";
}

Result<> create_all(CertificateDirectory& directory, const CreateCertificates& wanted) {
  std::vector<net::NewCertificate> all;
  for (const std::string& node : wanted.nodes) all.push_back(certificate_of(node, wanted));
  for (const std::string& client : wanted.clients) all.push_back({client, net::CertificateUse::client, wanted.days});
  if (!wanted.addresses.empty() && wanted.nodes.empty()) {
    return fail(Code::bad_request, "--address needs the name of a node: the certificates of clients have no addresses");
  }
  for (const net::NewCertificate& one : all) {
    for (const std::string& address : one.addresses) {
      if (Result<> valid = net::check_certificate_address(address); !valid) return valid;
    }
    if (Result<> valid = net::check_certificate_name(one.name); !valid) return valid;
    if (Result<> absent = directory.check_absent(one.name); !absent) return absent;
  }
  const auto authority = directory.authority();
  if (!authority) return fail(authority);
  for (const net::NewCertificate& one : all) {
    if (const auto added = directory.add(one, &*authority); !added) return fail(added);
  }
  return {};
}

}  // namespace

void add_tls(CLI::App& app, net::TlsFiles& files, CreateCertificates& certificates) {
  const auto add_file = [&app](const std::string& name, std::string& file, const std::string& what) {
    app.add_option("--tls-" + name, file, what)->type_name("FILE");
  };
  add_file("cert", files.cert, "Certificate of this client, if the nodes use TLS.");
  add_file("key", files.key, "Private key of this certificate.");
  add_file("ca", files.ca, "Certificate of the CA that issued the certificates of the nodes.");
  app.get_option("--tls-cert")->envname("ZRAFT_TLS_CERT");
  app.get_option("--tls-key")->envname("ZRAFT_TLS_KEY");
  app.get_option("--tls-ca")->envname("ZRAFT_TLS_CA");
  auto* certs = app.add_subcommand("certs", "Create certificates for TLS.");
  certs->require_subcommand(1);
  auto* create =
      certs->add_subcommand("create", "Create certificates for nodes and clients, and a CA if there is none.");
  create->add_option("DIR", certificates.directory, "Directory of the files. Use the same one later to add nodes.")
      ->required();
  create->add_option("NODE", certificates.nodes,
                     "Nodes as NAME@HOST: the setting `name` of zraftd, and where programs reach it; or only NAME.");
  create->add_option("--client", certificates.clients, "Name of a client; repeat for each. A new CA has `client`.")
      ->type_name("NAME")
      ->allow_extra_args(false);
  create
      ->add_option("--address", certificates.addresses,
                   "Further DNS name or IP address at which programs reach these nodes; repeat for each.")
      ->type_name("ADDRESS")
      ->allow_extra_args(false);
  create->add_option("--days", certificates.days, "Days until the certificates expire.")
      ->check(CLI::Range(1, authority_days))
      ->capture_default_str();
}

Outcome run_certs(const Command& command, const CreateCertificates& wanted) {
  CertificateDirectory directory(wanted.directory);
  std::error_code error;
  const bool is_new = !std::filesystem::exists(directory.key(authority_name), error);
  if (std::filesystem::create_directories(wanted.directory, error)) {
    std::filesystem::permissions(wanted.directory, std::filesystem::perms::owner_all, error);
  } else if (error) {
    return failed(command, {Code::io, "cannot create the directory " + wanted.directory + ": " + error.message() +
                                          "; choose another one"});
  }
  CreateCertificates all = wanted;
  if (is_new && all.clients.empty()) all.clients.push_back(first_client);
  if (const Result<> created = create_all(directory, all); !created) return failed(command, created.error());
  return {Exit::done,
          command.format == Format::json ? client::line_of({{"created", directory.created()}}) : advice(directory, all),
          {}};
}

}  // namespace zraft::cli
