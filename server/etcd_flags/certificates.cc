// SPDX-License-Identifier: Apache-2.0
//
// Translates the flags of TLS.
#include "server/etcd_flags/translator.h"

namespace zraft::server::etcd_flags {

void translate_tls(Translator& to) {
  for (const std::string_view flag :
       {"listen-peer-urls", "listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"}) {
    for (const net::Url& url : to.urls(flag)) {
      if (url.has_tls) to.refuse(net::to_text(url) + ": TLS needs the settings of zraftd; see zraftd --help");
    }
  }
}

}  // namespace zraft::server::etcd_flags
