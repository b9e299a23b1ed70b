// SPDX-License-Identifier: Apache-2.0
//
// See bolt_reader.h.
#include "zraft/etcd/files/bolt_reader.h"

#include <optional>
#include <string>

#include "zraft/base/codec.h"
#include "zraft/etcd/files/bolt_format.h"

namespace zraft::etcd::bolt {
namespace {

constexpr std::size_t summed_bytes = 56;  // the bytes of a head page that its checksum covers
constexpr std::size_t head_page_bytes = head_size + summed_bytes + 8;
constexpr std::uint64_t page_size_min = 128;
constexpr std::uint64_t page_size_max = std::uint64_t{1} << 20;
constexpr int depth_max = 32;

// Returns nothing if there is no intact head page at this offset.
Result<std::optional<Reader::Head>> head_at(const Input& file, std::uint64_t offset) {
  if (file.size < offset + head_page_bytes) return std::nullopt;
  const Result<Bytes> page = file.read(offset, head_page_bytes);
  if (!page) return fail(page);
  const BytesView numbers = BytesView(*page).substr(head_size);
  Decoder in(numbers);
  if (in.u32() != magic || in.u32() != version) return std::nullopt;
  Reader::Head head{.page_size = in.u32()};
  in.raw(4);
  head.root = in.u64();
  in.raw(16);
  head.pages = in.u64();
  head.transaction = in.u64();
  const bool has_size = head.page_size >= page_size_min && head.page_size <= page_size_max;
  if (in.u64() != checksum_of(numbers.substr(0, summed_bytes)) || !has_size) return std::nullopt;
  return head;
}

// Returns the newer of the file's two head pages, ignoring a page that a crash has torn. The second page's offset is
// the page size. If the first page is torn, that size is unknown, so all page sizes are tried.
Result<Reader::Head> newest_head(const Input& file) {
  const auto first = head_at(file, 0);
  if (!first) return fail(first);
  std::optional<Reader::Head> newest = *first;
  for (std::uint64_t size = page_size_min; size <= page_size_max; size *= 2) {
    if (newest && newest->page_size != size) continue;
    const auto second = head_at(file, size);
    if (!second) return fail(second);
    const std::optional<Reader::Head>& head = *second;
    if (head && head->page_size == size && (!newest || head->transaction > newest->transaction)) newest = head;
  }
  if (!newest) return damaged(file.name, "it has no intact head page");
  if (newest->pages > file.size / newest->page_size) return damaged(file.name, "its end is missing");
  return *newest;
}

// One traversal of a B+ tree, which visits the items in key order and validates the pages.
class Walk {
 public:
  Walk(const Input& file, const Reader::Head& head, const Reader::VisitAt& visit,
       Reader::Pages pages = Reader::Pages::all)
      : file_(file), head_(head), visit_(visit), pages_(pages), pages_left_(head.pages) {}

  Result<> bucket(BytesView place) {
    Decoder in(place);
    const std::uint64_t root = in.u64();
    in.raw(8);
    if (in.failed()) return damaged(file_.name, "the head of a bucket is too short");
    return root == 0 ? items(0, in.rest(), depth_max) : page(root, 0);
  }

  Result<> page(std::uint64_t number, int depth) {  // NOLINT(misc-no-recursion): at most depth_max
    if (number < 2 || number >= head_.pages || depth > depth_max) return invalid(number);
    Result<Bytes> bytes = file_.read(number * head_.page_size, head_.page_size);
    if (!bytes) return fail(bytes);
    Decoder in(*bytes);
    const std::uint64_t own_number = in.u64();
    in.raw(4);
    const std::uint64_t count = in.u32() + std::uint64_t{1};
    if (own_number != number || count > head_.pages - number || count > pages_left_) return invalid(number);
    pages_left_ -= count;
    if (count > 1) bytes = file_.read(number * head_.page_size, count * head_.page_size);
    if (!bytes) return fail(bytes);
    return items(number, *bytes, depth);
  }

 private:
  Result<> items(std::uint64_t number, BytesView bytes, int depth) {  // NOLINT(misc-no-recursion)
    Decoder in(bytes);
    in.raw(8);
    const auto kind = static_cast<Kind>(in.u16());
    const std::size_t count = in.u16();
    in.raw(4);
    if (in.failed() || in.left() / head_size < count) return invalid(number);
    if (kind == Kind::leaf) return leaf_items(number, bytes, count);
    if (kind != Kind::branch || count == 0) return invalid(number);
    for (std::size_t at = 0; at < count; ++at) {
      in.raw(8);
      const std::uint64_t child = in.u64();
      if (pages_ == Reader::Pages::last && at + 1 < count) continue;
      if (Result<> below = page(child, depth + 1); !below) return below;
    }
    return {};
  }

  Result<> leaf_items(std::uint64_t number, BytesView bytes, std::size_t count) {
    std::uint64_t end = head_size * (count + 1);  // the end of the previous item; items do not overlap
    for (std::size_t at = head_size; at <= head_size * count; at += head_size) {
      Decoder in(bytes.substr(at, head_size));
      in.raw(4);
      const std::uint64_t begin = at + in.u32();
      const std::uint64_t key_size = in.u32();
      const std::uint64_t value_size = in.u32();
      if (begin < end || begin + key_size + value_size > bytes.size()) return invalid(number);
      end = begin + key_size + value_size;
      const BytesView key = bytes.substr(begin, key_size);
      if (key <= last_key_) return invalid(number);
      last_key_ = key;
      const auto offset = number == 0 ? std::nullopt : std::optional(number * head_.page_size + begin + key_size);
      if (Result<> taken = visit_(key, bytes.substr(begin + key_size, value_size), offset); !taken) return taken;
    }
    return {};
  }

  [[nodiscard]] std::unexpected<Error> invalid(std::uint64_t number) const {
    return damaged(file_.name, "its page " + std::to_string(number) + " is invalid");
  }

  const Input& file_;
  const Reader::Head& head_;
  const Reader::VisitAt& visit_;
  const Reader::Pages pages_;
  std::uint64_t pages_left_;
  Bytes last_key_;
};

}  // namespace

bool has_magic(const Input& file) {
  if (file.size < head_page_bytes) return false;
  const Result<Bytes> word = file.read(head_size, sizeof magic);
  return word && Decoder(*word).u32() == magic;
}

Result<Reader> Reader::open(Input file) {
  const Result<Head> head = newest_head(file);
  if (!head) return fail(head);
  Reader reader(std::move(file), *head);
  const VisitAt note = [&reader](BytesView name, BytesView place, auto /*offset*/) -> Result<> {
    reader.buckets_.emplace(name, place);
    return {};
  };
  if (Result<> listed = Walk(reader.file_, *head, note).page(head->root, 0); !listed) return fail(listed);
  return reader;
}

Result<> Reader::visit(BytesView bucket, const Visit& visit, Pages pages) const {
  return visit_at(bucket, [&visit](BytesView key, BytesView value, auto) { return visit(key, value); }, pages);
}

Result<> Reader::visit_at(BytesView bucket, const VisitAt& visit, Pages pages) const {
  const auto found = buckets_.find(bucket);
  return found == buckets_.end() ? Result<>() : Walk(file_, head_, visit, pages).bucket(found->second);
}

}  // namespace zraft::etcd::bolt
