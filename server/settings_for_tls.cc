// SPDX-License-Identifier: Apache-2.0
//
// The settings for etcd's ways of using TLS, which differ from the setup of `zraft certs create`. settings_table.cc
// describes the form of a setting, and docs/security.md explains the use of TLS.
#include "server/setting_kinds.h"

namespace zraft::server {
namespace {

constexpr Choice<net::TlsRules::Identity> tls_identities[] = {
    {"node", net::TlsRules::Identity::node},
    {"address", net::TlsRules::Identity::address},
    {"server_address", net::TlsRules::Identity::server_address}};
constexpr Choice<net::TlsRules::Versions> tls_versions[] = {{"1.3", net::TlsRules::Versions::only_1_3},
                                                            {"1.2,1.3", net::TlsRules::Versions::from_1_2},
                                                            {"1.2", net::TlsRules::Versions::only_1_2}};

}  // namespace

std::vector<Setting> settings_for_tls() {
  return {
      choice({"tls_identity", "WHAT", "What identifies a node in its certificate: node, address or server_address.",
              "node: its name. address: the host to which others connect, and the address from which it connects.\n"
              "server_address: only the former. With these two, roles do not apply on listen, and these are allowed:\n"
              "tls_ca empty (no certificate is demanded) or `system`, and tls_cert `auto` (nothing is verified)."},
             tls_identities, [](Settings& s) -> auto& { return s.host.tls_rules.identity; }),
      text({"tls_connect_cert", "FILE", "Certificate for connections that this node opens. Empty: tls_cert.", ""},
           [](Settings& s) -> auto& { return s.host.tls_rules.connect_cert; }),
      text({"tls_connect_key", "FILE", "Private key of tls_connect_cert.", ""},
           [](Settings& s) -> auto& { return s.host.tls_rules.connect_key; }),
      text({"tls_crl", "FILE", "List of revoked certificates, in DER or PEM format. They are refused.", ""},
           [](Settings& s) -> auto& { return s.host.tls_rules.crl; }),
      list({"tls_allowed_names", "NAME,...", "Common names of which a certificate must have one. Empty: any.", ""},
           [](Settings& s) -> auto& { return s.host.tls_rules.allowed_names; }),
      list({"tls_allowed_hosts", "HOST,...", "Hosts for one of which a certificate must be valid. Empty: any.", ""},
           [](Settings& s) -> auto& { return s.host.tls_rules.allowed_hosts; }),
      choice({"tls_versions", "LIST", "Versions of TLS on all ports: \"1.3\", \"1.2,1.3\" or \"1.2\".", ""},
             tls_versions, [](Settings& s) -> auto& { return s.host.tls_rules.versions; }),
      list({"tls_ciphers", "NAME,...", "Cipher suites of TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256.",
            "Empty: those with ECDHE, and AES or ChaCha20."},
           [](Settings& s) -> auto& { return s.host.tls_rules.ciphers; }),
      whole({"tls_auto_days", "N", "Validity of the certificates that `auto` makes, in days.",
             "They are kept in data, and replaced at a start after they have expired."},
            36'500, [](Settings& s) -> auto& { return s.tls_auto_days; }),
      text({"etcd_tls_cert", "FILE", "Certificate of the etcd port, or `auto` for one that the node issues itself.",
            "Empty: the port uses tls_cert and tls_ca."},
           [](Settings& s) -> auto& { return s.etcd_tls.cert; }),
      text({"etcd_tls_key", "FILE", "Private key of etcd_tls_cert.", ""},
           [](Settings& s) -> auto& { return s.etcd_tls.key; }),
      text({"etcd_tls_ca", "FILE", "Certificate of the CA of the clients of etcd, with etcd_tls_cert.",
            "`system`: the CAs of this machine. Empty: clients need no certificate."},
           [](Settings& s) -> auto& { return s.etcd_tls.ca; }),
      text({"etcd_tls_crl", "FILE", "The same as tls_crl, with etcd_tls_cert.", ""},
           [](Settings& s) -> auto& { return s.etcd_tls_rules.crl; }),
      list({"etcd_tls_allowed_names", "NAME,...", "The same as tls_allowed_names, with etcd_tls_cert.", ""},
           [](Settings& s) -> auto& { return s.etcd_tls_rules.allowed_names; }),
      list({"etcd_tls_allowed_hosts", "HOST,...", "The same as tls_allowed_hosts, with etcd_tls_cert.", ""},
           [](Settings& s) -> auto& { return s.etcd_tls_rules.allowed_hosts; }),
  };
}

}  // namespace zraft::server
