// SPDX-License-Identifier: Apache-2.0
//
// See go_certificate.h. go_names.cc has the functions that compare names.
#include "zraft/net/tls/go_certificate.h"

#include <openssl/core_names.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>

namespace zraft::net {
namespace {

std::string content_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<std::size_t>(ASN1_STRING_length(text))};
}

std::string dotted(const ASN1_OBJECT* object) {
  std::array<char, 256> text{};
  OBJ_obj2txt(text.data(), static_cast<int>(text.size()), object, 1);
  return text.data();
}

std::string der_of(const X509_NAME* name) {
  const unsigned char* bytes = nullptr;
  std::size_t size = 0;
  if (X509_NAME_get0_der(name, &bytes, &size) != 1) return {};
  return {reinterpret_cast<const char*>(bytes), size};
}

// Returns nothing for a number that is absent or negative.
std::optional<std::int64_t> count_in(const ASN1_INTEGER* number) {
  std::int64_t value = 0;
  if (number == nullptr || ASN1_INTEGER_get_int64(&value, number) != 1 || value < 0) return std::nullopt;
  return value;
}

template <class T>
std::unique_ptr<T, void (*)(T*)> decoded(X509_EXTENSION* extension, void (*release)(T*)) {
  return {static_cast<T*>(X509V3_EXT_d2i(extension)), release};
}

bool is_ascii(const std::string& text) {
  return std::ranges::all_of(text, [](char c) { return static_cast<unsigned char>(c) < 0x80; });
}

bool is_printable_string(const std::string& text) {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 '()+,-./:=?*&";
  return text.find_first_not_of(allowed) == std::string::npos;
}

// True if Go accepts each string in the name. UTF-8 needs no check here, because OpenSSL has already refused invalid
// UTF-8.
bool has_valid_strings(const X509_NAME* name) {
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i));
    const std::string text = content_of(value);
    const int type = ASN1_STRING_type(value);
    const bool is_valid = type == V_ASN1_UTF8STRING || type == V_ASN1_T61STRING || type == V_ASN1_BMPSTRING ||
                          (type == V_ASN1_PRINTABLESTRING && is_printable_string(text)) ||
                          (type == V_ASN1_IA5STRING && is_ascii(text)) ||
                          (type == V_ASN1_NUMERICSTRING && text.find_first_not_of("0123456789 ") == std::string::npos);
    if (!is_valid) return false;
  }
  return true;
}

// True if Go can parse the public key. A key of a type that Go does not know counts as readable, although Go cannot use
// it.
bool has_readable_key(const X509* certificate) {
  ASN1_OBJECT* type = nullptr;
  const unsigned char* bytes = nullptr;
  int size = 0;
  X509_ALGOR* algorithm = nullptr;
  X509_PUBKEY_get0_param(&type, &bytes, &size, &algorithm, X509_get_X509_PUBKEY(certificate));
  int parameter_type = 0;
  const void* parameter = nullptr;
  X509_ALGOR_get0(nullptr, &parameter_type, &parameter, algorithm);
  if (OBJ_obj2nid(type) == NID_rsaEncryption) return parameter_type == V_ASN1_NULL;
  if (OBJ_obj2nid(type) != NID_X9_62_id_ecPublicKey) return true;
  if (parameter_type != V_ASN1_OBJECT || size == 0 || bytes[0] != POINT_CONVERSION_UNCOMPRESSED) return false;
  const int curve = OBJ_obj2nid(static_cast<const ASN1_OBJECT*>(parameter));
  return curve == NID_secp224r1 || curve == NID_X9_62_prime256v1 || curve == NID_secp384r1 || curve == NID_secp521r1;
}

// Adds `name` to the list for its type in `names`. Returns false for a type of name that Go ignores.
bool add_name(const GENERAL_NAME* name, GoNames& names) {
  switch (name->type) {
    case GEN_DNS: names.dns.push_back(content_of(name->d.dNSName)); return true;
    case GEN_IPADD: names.ips.push_back(content_of(name->d.iPAddress)); return true;
    case GEN_EMAIL: names.emails.push_back(content_of(name->d.rfc822Name)); return true;
    case GEN_URI: names.uris.push_back(content_of(name->d.uniformResourceIdentifier)); return true;
    default: return false;
  }
}

enum class Reading : std::uint8_t { understood, unknown, invalid };  // the result of parsing an extension

Reading read_names(X509_EXTENSION* extension, GoNames& names) {
  const auto all = decoded(extension, GENERAL_NAMES_free);
  if (all == nullptr) return Reading::invalid;
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) add_name(sk_GENERAL_NAME_value(all.get(), i), names);
  const auto is_address = [](const std::string& ip) { return ip.size() == 4 || ip.size() == 16; };
  const auto is_uri = [](const std::string& uri) { return is_ascii(uri) && is_valid_domain(authority_of_uri(uri)); };
  if (!std::ranges::all_of(names.dns, is_ascii) || !std::ranges::all_of(names.emails, is_ascii) ||
      !std::ranges::all_of(names.uris, is_uri) || !std::ranges::all_of(names.ips, is_address)) {
    return Reading::invalid;
  }
  return names.is_empty() ? Reading::unknown : Reading::understood;
}

bool are_valid_constraints(const GoNames& names) {
  const auto is_domain = [](std::string_view name) {
    return name != "." && is_valid_domain(name.substr(name.starts_with('.') ? 1 : 0));
  };
  const auto is_email = [&](std::string_view name) { return is_domain(name.substr(name.rfind('@') + 1)); };
  const auto is_network = [](const std::string& ip) { return ip.size() == 8 || ip.size() == 32; };
  return std::ranges::all_of(names.dns, is_domain) && std::ranges::all_of(names.uris, is_domain) &&
         std::ranges::all_of(names.emails, is_email) && std::ranges::all_of(names.ips, is_network);
}

Reading read_name_constraints(X509_EXTENSION* extension, GoCertificate& read) {
  const auto constraints = decoded(extension, NAME_CONSTRAINTS_free);
  if (constraints == nullptr) return Reading::invalid;
  bool are_known = true;
  for (const auto& [trees, names] :
       {std::pair(constraints->permittedSubtrees, &read.permitted), {constraints->excludedSubtrees, &read.excluded}}) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(trees); ++i) {
      read.has_name_constraints = true;
      if (!add_name(sk_GENERAL_SUBTREE_value(trees, i)->base, *names)) are_known = false;
    }
    if (!are_valid_constraints(*names)) return Reading::invalid;
  }
  if (!read.has_name_constraints) return Reading::invalid;
  return are_known ? Reading::understood : Reading::unknown;
}

Reading read_basic_constraints(X509_EXTENSION* extension, GoCertificate& read) {
  const auto constraints = decoded(extension, BASIC_CONSTRAINTS_free);
  if (constraints == nullptr) return Reading::invalid;
  read.is_ca = constraints->ca != 0;
  read.path_length = count_in(constraints->pathlen);
  return constraints->pathlen == nullptr || read.path_length ? Reading::understood : Reading::invalid;
}

// Of the key usages, only keyCertSign matters. An extension in which no usage is set restricts nothing.
Reading read_key_usage(X509_EXTENSION* extension, GoCertificate& read) {
  constexpr int usages = 9;
  constexpr int signs_certificates = 5;
  const auto bits = decoded(extension, ASN1_BIT_STRING_free);
  if (bits == nullptr) return Reading::invalid;
  bool has_any = false;
  for (int bit = 0; bit < usages; ++bit) has_any = has_any || ASN1_BIT_STRING_get_bit(bits.get(), bit) == 1;
  read.may_sign = !has_any || ASN1_BIT_STRING_get_bit(bits.get(), signs_certificates) == 1;
  return Reading::understood;
}

Reading read_extended_key_usage(X509_EXTENSION* extension, GoCertificate& read) {
  const auto list = decoded(extension, EXTENDED_KEY_USAGE_free);
  if (list == nullptr) return Reading::invalid;
  std::set<int> usages;
  for (int i = 0; i < sk_ASN1_OBJECT_num(list.get()); ++i) {
    usages.insert(OBJ_obj2nid(sk_ASN1_OBJECT_value(list.get(), i)));
  }
  const bool allows_all = usages.empty() || usages.contains(NID_anyExtendedKeyUsage);
  read.may_be_server = allows_all || usages.contains(NID_server_auth);
  read.may_be_client = allows_all || usages.contains(NID_client_auth);
  return Reading::understood;
}

Reading read_policies(X509_EXTENSION* extension, GoPolicies& policies) {
  const auto list = decoded(extension, CERTIFICATEPOLICIES_free);
  if (list == nullptr) return Reading::invalid;
  for (int i = 0; i < sk_POLICYINFO_num(list.get()); ++i) {
    if (!policies.own.insert(dotted(sk_POLICYINFO_value(list.get(), i)->policyid)).second) return Reading::invalid;
  }
  return Reading::understood;
}

Reading read_policy_mappings(X509_EXTENSION* extension, GoPolicies& policies) {
  const auto list = decoded<POLICY_MAPPINGS>(
      extension, [](POLICY_MAPPINGS* all) { sk_POLICY_MAPPING_pop_free(all, POLICY_MAPPING_free); });
  if (list == nullptr) return Reading::invalid;
  for (int i = 0; i < sk_POLICY_MAPPING_num(list.get()); ++i) {
    const POLICY_MAPPING* const one = sk_POLICY_MAPPING_value(list.get(), i);
    policies.mappings.emplace_back(dotted(one->issuerDomainPolicy), dotted(one->subjectDomainPolicy));
  }
  return Reading::understood;
}

Reading read_extension(X509_EXTENSION* extension, GoCertificate& read) {
  switch (OBJ_obj2nid(X509_EXTENSION_get_object(extension))) {
    case NID_subject_alt_name:
      read.identity += content_of(X509_EXTENSION_get_data(extension));
      return read_names(extension, read.names);
    case NID_name_constraints: return read_name_constraints(extension, read);
    case NID_basic_constraints: return read_basic_constraints(extension, read);
    case NID_key_usage: return read_key_usage(extension, read);
    case NID_ext_key_usage: return read_extended_key_usage(extension, read);
    case NID_certificate_policies: return read_policies(extension, read.policies);
    case NID_policy_mappings: return read_policy_mappings(extension, read.policies);
    case NID_policy_constraints: {
      const auto constraints = decoded(extension, POLICY_CONSTRAINTS_free);
      if (constraints == nullptr) return Reading::invalid;
      read.policies.require_explicit = count_in(constraints->requireExplicitPolicy);
      read.policies.inhibit_mapping = count_in(constraints->inhibitPolicyMapping);
      return Reading::understood;
    }
    case NID_inhibit_any_policy: {
      const auto number = decoded(extension, ASN1_INTEGER_free);
      read.policies.inhibit_any = count_in(number.get());
      return number == nullptr ? Reading::invalid : Reading::understood;
    }
    case NID_subject_key_identifier:
    case NID_authority_key_identifier:
    case NID_info_access: return X509_EXTENSION_get_critical(extension) == 1 ? Reading::invalid : Reading::understood;
    case NID_crl_distribution_points: return Reading::understood;
    default: return Reading::unknown;
  }
}

Result<> read_extensions(GoCertificate& read) {
  std::set<std::string> seen;
  for (int i = 0; i < X509_get_ext_count(read.x509); ++i) {
    X509_EXTENSION* const extension = X509_get_ext(read.x509, i);
    const ASN1_OBJECT* const kind = X509_EXTENSION_get_object(extension);
    const Reading reading = seen.insert(dotted(kind)).second ? read_extension(extension, read) : Reading::invalid;
    if (reading == Reading::invalid) {
      const int known = OBJ_obj2nid(kind);
      return fail(Code::bad_request,
                  "has an invalid or repeated extension " + (known == NID_undef ? dotted(kind) : OBJ_nid2sn(known)));
    }
    if (reading == Reading::unknown && X509_EXTENSION_get_critical(extension) == 1) {
      read.has_unknown_critical_extension = true;
    }
  }
  read.may_sign = read.may_sign && read.is_ca;
  return {};
}

}  // namespace

Result<GoCertificate> read_as_go(X509* certificate) {
  const auto unreadable = [](const char* why) { return fail(Code::bad_request, why); };
  const long version = X509_get_version(certificate);
  if (version < X509_VERSION_1 || version > X509_VERSION_3) return unreadable("has an unknown version");
  if (ASN1_STRING_type(X509_get0_serialNumber(certificate)) == V_ASN1_NEG_INTEGER) {
    return unreadable("has a negative serial number");
  }
  if (!has_valid_strings(X509_get_subject_name(certificate)) || !has_valid_strings(X509_get_issuer_name(certificate))) {
    return unreadable("has an invalid character in its subject or issuer");
  }
  if (!has_readable_key(certificate)) return unreadable("has a key with an unsupported curve or encoding");
  GoCertificate read;
  read.x509 = certificate;
  read.subject = der_of(X509_get_subject_name(certificate));
  read.issuer = der_of(X509_get_issuer_name(certificate));
  read.identity = read.subject + content_of(X509_get0_pubkey_bitstr(certificate));
  if (version != X509_VERSION_3) return read;
  if (const Result<> good = read_extensions(read); !good) return fail(good);
  return read;
}

GoNames go_names_of(const X509* certificate) {
  GoNames names;
  const int at = X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1);
  if (at >= 0 && X509_get_version(certificate) == X509_VERSION_3) read_names(X509_get_ext(certificate, at), names);
  return names;
}

bool is_usable_by_go(const EVP_PKEY* key) {
  constexpr int rsa_bits_min = 1024;
  constexpr int exponent_bits_max = 31;
  const int type = key == nullptr ? EVP_PKEY_NONE : EVP_PKEY_get_base_id(key);
  if (type != EVP_PKEY_RSA) return type == EVP_PKEY_EC || type == EVP_PKEY_ED25519;
  BIGNUM* exponent = nullptr;
  const bool has_small_exponent =
      EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 && BN_num_bits(exponent) <= exponent_bits_max;
  BN_free(exponent);
  return has_small_exponent && EVP_PKEY_get_bits(key) >= rsa_bits_min;
}

// Hides an extension by changing its type to a Netscape comment. Removing the extension would make OpenSSL re-encode
// the certificate.
void hide_extensions(X509* certificate) {
  for (int i = 0; i < X509_get_ext_count(certificate); ++i) {
    X509_EXTENSION* const extension = X509_get_ext(certificate, i);
    if (OBJ_obj2nid(X509_EXTENSION_get_object(extension)) == NID_subject_alt_name) continue;
    X509_EXTENSION_set_object(extension, OBJ_nid2obj(NID_netscape_comment));
    X509_EXTENSION_set_critical(extension, 0);
  }
}

}  // namespace zraft::net
