// SPDX-License-Identifier: Apache-2.0
//
// See go_chain.h.
#include "zraft/net/tls/go_chain.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <vector>

namespace zraft::net {
namespace {

using GoChain = std::vector<const GoCertificate*>;  // begins with the leaf

// The most issuer candidates that one chain search tries. It limits the work that an unauthenticated peer can cause.
constexpr int parents_tried_max = 100;

int check_alone(const GoCertificate& certificate) {
  if (certificate.has_unknown_critical_extension) return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
  // Uses ASN1_TIME_cmp_time_t(), because X509_cmp_current_time() would refuse a time without seconds, or with a zone.
  const std::time_t now = std::time(nullptr);
  const int begin = ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate.x509), now);
  if (begin != 0 && begin != -1) return X509_V_ERR_CERT_NOT_YET_VALID;
  return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate.x509), now) < 0 ? X509_V_ERR_CERT_HAS_EXPIRED : X509_V_OK;
}

bool has_signature_that_go_knows(X509* certificate) {
  switch (X509_get_signature_nid(certificate)) {
    case NID_sha256WithRSAEncryption:
    case NID_sha384WithRSAEncryption:
    case NID_sha512WithRSAEncryption:
    case NID_ecdsa_with_SHA256:
    case NID_ecdsa_with_SHA384:
    case NID_ecdsa_with_SHA512:
    case NID_ED25519: return true;
    case NID_rsassaPss: break;
    default: return false;
  }
  // For RSA-PSS, OpenSSL sets X509_SIG_INFO_TLS in `flags` if the signature uses one SHA-2 hash throughout, and its
  // salt has the size of that hash.
  std::uint32_t flags = 0;
  return X509_get_signature_info(certificate, nullptr, nullptr, nullptr, &flags) == 1 &&
         (flags & X509_SIG_INFO_TLS) != 0;
}

// Validates the chain's policies as in RFC 5280, section 6.1, for a user who accepts any policy. For such a user, only
// the lowest level of the RFC's policy tree matters.
bool has_valid_policies(const GoChain& chain) {
  const std::string any = "2.5.29.32.0";
  const auto lower = [](std::int64_t& count, bool is_step, std::optional<std::int64_t> limit) {
    count = std::min(is_step && count > 0 ? count - 1 : count, limit.value_or(count));
  };
  auto until_explicit = static_cast<std::int64_t>(chain.size());
  std::int64_t until_no_mapping = until_explicit;
  std::int64_t until_no_any = until_explicit;
  std::set<std::string> expected{any};
  for (std::size_t at = chain.size() - 1; at-- > 0;) {
    const GoPolicies& policies = chain[at]->policies;
    const bool is_step = at == 0 || chain[at]->subject != chain[at]->issuer;
    std::set<std::string> valid;
    if (policies.own.contains(any) && (until_no_any > 0 || !is_step)) valid = expected;
    for (const std::string& policy : policies.own) {
      if (policy != any && (expected.contains(policy) || expected.contains(any))) valid.insert(policy);
    }
    expected = valid;
    if (at == 0) {
      lower(until_explicit, true, policies.require_explicit == 0 ? policies.require_explicit : std::nullopt);
      break;
    }
    for (const auto& mapping : policies.mappings) expected.erase(mapping.first);
    for (const auto& [from, to] : policies.mappings) {
      if (until_no_mapping == 0) break;
      if (!valid.empty() && (from == any || to == any)) return false;
      if (valid.contains(from) || valid.contains(any)) expected.insert(to);
    }
    lower(until_explicit, is_step, policies.require_explicit);
    lower(until_no_mapping, is_step, policies.inhibit_mapping);
    lower(until_no_any, is_step, policies.inhibit_any);
  }
  return until_explicit > 0 || !expected.empty();
}

int check_whole(const GoChain& chain, CertificateRole role) {
  for (std::size_t at = 0; at < chain.size(); ++at) {
    const GoCertificate& one = *chain[at];
    if (!(role == CertificateRole::server ? one.may_be_server : one.may_be_client)) return X509_V_ERR_INVALID_PURPOSE;
    for (std::size_t below = 0; below < at; ++below) {
      if (!allows_names(one, chain[below]->names)) return X509_V_ERR_PERMITTED_VIOLATION;
    }
  }
  return has_valid_policies(chain) ? X509_V_OK : X509_V_ERR_NO_EXPLICIT_POLICY;
}

// The trusted certificates with one subject.
class TrustedWithSubject {
 public:
  TrustedWithSubject(X509_STORE_CTX* trusted, const X509_NAME* subject)
      : found_(X509_STORE_CTX_get1_certs(trusted, subject),
               [](STACK_OF(X509) * all) { sk_X509_pop_free(all, X509_free); }) {
    for (int i = 0; i < sk_X509_num(found_.get()); ++i) {
      if (auto read = read_as_go(sk_X509_value(found_.get(), i))) all_.push_back(std::move(*read));
    }
  }
  [[nodiscard]] const std::vector<GoCertificate>& all() const { return all_; }

 private:
  std::unique_ptr<STACK_OF(X509), void (*)(STACK_OF(X509)*)> found_;
  std::vector<GoCertificate> all_;
};

// A depth-first search from the leaf to a trusted certificate.
class ChainSearch {
 public:
  ChainSearch(std::span<const GoCertificate> sent, X509_STORE_CTX* trusted, CertificateRole role)
      : sent_(sent), trusted_(trusted), role_(role), chain_{&sent.front()} {}

  int run() { return finds_root() ? X509_V_OK : reason_; }

 private:
  bool finds_root() {
    const TrustedWithSubject roots(trusted_, X509_get_issuer_name(chain_.back()->x509));
    return std::ranges::any_of(roots.all(), [this](const auto& one) { return leads_on(one, /*is_root=*/true); }) ||
           std::ranges::any_of(sent_.subspan(1), [this](const auto& one) { return leads_on(one, /*is_root=*/false); });
  }

  bool leads_on(const GoCertificate& parent, bool is_root) {
    if (parent.subject != chain_.back()->issuer || ++tried_ > parents_tried_max) return false;
    if (std::ranges::any_of(chain_, [&](const auto* one) { return one->identity == parent.identity; })) return false;
    EVP_PKEY* const key = X509_get0_pubkey(parent.x509);
    if (!is_usable_by_go(key)) return holds(X509_V_ERR_CA_KEY_TOO_SMALL);
    if (!has_signature_that_go_knows(chain_.back()->x509)) return holds(X509_V_ERR_CA_MD_TOO_WEAK);
    if (X509_verify(chain_.back()->x509, key) != 1 || !holds(check_alone(parent))) return false;
    if (!parent.may_sign || !(is_root || parent.is_ca)) return holds(X509_V_ERR_INVALID_CA);
    if (parent.path_length && std::cmp_greater(chain_.size() - 1, *parent.path_length)) {
      return holds(X509_V_ERR_PATH_LENGTH_EXCEEDED);
    }
    chain_.push_back(&parent);
    const bool is_valid = is_root ? holds(check_whole(chain_, role_)) : finds_root();
    chain_.pop_back();
    return is_valid;
  }

  // Returns true if `verdict` is X509_V_OK. Otherwise stores it in `reason_`, so run() reports the last refusal.
  bool holds(int verdict) {
    if (verdict != X509_V_OK) reason_ = verdict;
    return verdict == X509_V_OK;
  }

  const std::span<const GoCertificate> sent_;
  X509_STORE_CTX* const trusted_;
  const CertificateRole role_;
  GoChain chain_;
  int tried_ = 0;
  int reason_ = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
};

}  // namespace

int verify_as_go(std::span<const GoCertificate> sent, X509_STORE_CTX* trusted, CertificateRole role) {
  const GoCertificate& leaf = sent.front();
  if (const int verdict = check_alone(leaf); verdict != X509_V_OK) return verdict;
  const TrustedWithSubject same(trusted, X509_get_subject_name(leaf.x509));
  const auto is_leaf = [&leaf](const GoCertificate& one) { return X509_cmp(one.x509, leaf.x509) == 0; };
  if (std::ranges::any_of(same.all(), is_leaf)) return check_whole({&leaf}, role);
  return ChainSearch(sent, trusted, role).run();
}

}  // namespace zraft::net
