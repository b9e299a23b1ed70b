// SPDX-License-Identifier: Apache-2.0
//
// See pem.h.
#include "zraft/net/tls/pem.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <optional>
#include <ranges>
#include <system_error>
#include <utility>

#include "zraft/base/printable.h"

namespace zraft::net {
namespace {

constexpr BytesView pem_begin = "-----BEGIN ";
constexpr BytesView pem_end = "-----END ";
constexpr BytesView pem_dashes = "-----";

// True if a line outside of any block looks like part of a block whose BEGIN line is damaged. In base64, a certificate
// or a revocation list starts with "MI".
bool is_rest_of_block(BytesView line) {
  constexpr std::size_t digits_min = 60;
  constexpr BytesView digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  const BytesView start = line.substr(std::min(line.find("MI"), line.size()), digits_min);
  return line.starts_with("-----B") || (start.size() == digits_min && start.find_first_not_of(digits) == Bytes::npos);
}

class PemParser {
 public:
  void take(BytesView line) {
    constexpr BytesView byte_order_mark = "\xef\xbb\xbf";
    ++line_;
    while (!line.empty() && static_cast<unsigned char>(line.back()) <= ' ') line.remove_suffix(1);
    if (line.starts_with(byte_order_mark)) line.remove_prefix(byte_order_mark.size());
    const BytesView words = line.substr(std::min(line.find_first_not_of(" \t"), line.size()));
    const bool is_comment = words.starts_with('#') || (!words.starts_with(pem_dashes) && !words.ends_with(pem_dashes));
    const bool is_marker = !is_comment && (line.contains(pem_begin) || line.contains(pem_end));
    if (is_marker) return words == line ? take_marker(line) : note("it is indented; remove the blanks");
    if (!type_ && !words.starts_with('#') && is_rest_of_block(words)) {
      return note("its block has no proper BEGIN line; copy the block again");
    }
    if (!type_ || line.contains(':')) return;  // in a block, a line with a colon is a PEM header and not base64
    std::ranges::copy_if(line, std::back_inserter(base64_), [](char c) { return c != ' ' && c != '\t'; });
  }
  PemFile end() {
    if (type_) note(lacks_end);
    return std::move(file_);
  }

 private:
  static constexpr const char* lacks_end = "the block before is incomplete, and has no END line; copy it again";

  void take_marker(BytesView line) {
    if (line.contains(pem_begin) && line.contains(pem_end)) return note("a line feed is missing; add it");
    if (line.starts_with(pem_begin) && line.ends_with(pem_dashes)) {
      if (type_) note(lacks_end);
      type_ = line.substr(pem_begin.size(), line.size() - pem_begin.size() - pem_dashes.size());
      return base64_.clear();
    }
    if (!type_ || line != Bytes(pem_end) + *type_ + Bytes(pem_dashes)) {
      return note("the BEGIN and the END line of its block do not match; copy the block again");
    }
    PemBlock block{.type = *std::exchange(type_, std::nullopt), .der = std::vector<unsigned char>(base64_.size())};
    const int size = EVP_DecodeBlock(block.der.data(), base64_.data(), static_cast<int>(base64_.size()));
    if (size <= 0) return note("the block before is not base64; copy it again");
    block.der.resize(static_cast<std::size_t>(std::max<std::ptrdiff_t>(size - std::ranges::count(base64_, '='), 0)));
    file_.blocks.push_back(std::move(block));
  }
  void note(const std::string& why) {
    if (file_.problem.empty()) file_.problem = "is damaged in line " + std::to_string(line_) + ": " + why;
  }

  PemFile file_;
  std::size_t line_ = 0;
  std::optional<std::string> type_;  // the type of the current block; nullopt between blocks
  std::vector<unsigned char> base64_;
};

}  // namespace

PemFile parse_pem(BytesView text) {
  using std::literals::operator""sv;
  PemParser parser;
  for (const auto line : std::views::split(text, '\n')) parser.take(BytesView(line.begin(), line.end()));
  PemFile file = parser.end();
  const bool has_hole = !file.blocks.empty() && text.contains("\0\0\0\0\0\0\0\0"sv);
  if (has_hole) file.problem = "is damaged: a part of it has only zeros; copy it again";
  if (text.contains("-\0B\0E\0G\0I\0N"sv)) file.problem = "has text in UTF-16; save it as UTF-8";
  return file;
}

Result<Bytes> read_tls_file(const std::string& setting, const std::string& path) {
  if (path.empty()) return fail(Code::bad_request, setting + " is missing; TLS needs tls_cert, tls_key and tls_ca");
  // The mode `e` sets O_CLOEXEC, so a process that another thread starts meanwhile does not inherit an open private
  // key.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
  if (!file) {
    const std::string why = std::system_category().message(errno);
    return fail(Code::bad_request, setting + ": cannot read " + printable(path) + ": " + why);
  }
  Bytes text;
  std::array<char, 4096> chunk{};
  while (std::feof(file.get()) == 0 && std::ferror(file.get()) == 0) {
    text.append(chunk.data(), std::fread(chunk.data(), 1, chunk.size(), file.get()));
  }
  return text;
}

Result<std::vector<PemBlock>> read_pem(const std::string& setting, const std::string& path) {
  const Result<Bytes> text = read_tls_file(setting, path);
  if (!text) return fail(text);
  PemFile file = parse_pem(*text);
  if (!file.problem.empty()) return fail(Code::bad_request, setting + ": " + path + " " + file.problem);
  return std::move(file.blocks);
}

}  // namespace zraft::net
