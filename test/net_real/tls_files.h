// SPDX-License-Identifier: Apache-2.0
//
// Certificates for tests, in a temporary directory.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "zraft/net/tls_certificates.h"
#include "zraft/net/tls_files.h"

namespace zraft::net::test {

class Authority {
 public:
  // With `above`, it is an intermediate CA.
  explicit Authority(const std::string& name, const Authority* above = nullptr)
      : place_(std::filesystem::path(testing::TempDir()) / ("zraft_tls_" + name + std::to_string(::getpid()))),
        ca_(*make_certificate({.name = name, .use = CertificateUse::authority}, above ? &above->ca_ : nullptr)) {
    std::filesystem::create_directories(place_);
    write("ca.crt", ca_.certificate);
  }
  ~Authority() { std::filesystem::remove_all(place_); }
  Authority(const Authority&) = delete;
  Authority& operator=(const Authority&) = delete;

  // Writes the files of `wanted.name`, or replaces them.
  TlsFiles issue(const NewCertificate& wanted) const {
    const CertifiedKey made = *make_certificate(wanted, &ca_);
    return {.cert = write(wanted.name + ".crt", made.certificate),
            .key = write(wanted.name + ".key", made.key),
            .ca = (place_ / "ca.crt").string()};
  }
  [[nodiscard]] const CertifiedKey& own() const { return ca_; }
  std::string write(const std::string& name, const std::string& text) const {
    const std::string path = (place_ / name).string();
    std::ofstream(path) << text;
    return path;
  }

 private:
  const std::filesystem::path place_;
  const CertifiedKey ca_;
};

}  // namespace zraft::net::test
