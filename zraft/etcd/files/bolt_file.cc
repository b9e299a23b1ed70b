// SPDX-License-Identifier: Apache-2.0
//
// See bolt_file.h. A page has a head, then a head for each item, then the keys and values of the items. A leaf may
// continue on further pages.
#include "zraft/etcd/files/bolt_file.h"

#include <algorithm>

#include "zraft/base/codec.h"
#include "zraft/etcd/files/bolt_format.h"

namespace zraft::etcd::bolt {
namespace {

constexpr std::size_t pages_for(std::size_t bytes) { return (bytes + page_size - 1) / page_size; }

// True if the next item, of `next_item` bytes, starts a new leaf. `bytes` is the size of the current leaf. A leaf ends
// only if the item does not fit into its last page and that page is nearly full. Otherwise the leaf grows onto further
// pages. Ending a leaf on a half-empty page would make values of 4 KiB take twice their size.
bool ends_leaf(std::size_t bytes, std::size_t next_item) {
  constexpr std::size_t waste_divisor = 16;
  const std::size_t free_bytes = pages_for(bytes) * page_size - bytes;
  return next_item > free_bytes && free_bytes <= bytes / waste_divisor;
}

void append_head(Encoder& out, std::uint64_t page, Kind kind, std::size_t items, std::size_t pages) {
  out.u64(page);
  out.u16(static_cast<std::uint16_t>(kind));
  out.u16(static_cast<std::uint16_t>(items));
  out.u32(static_cast<std::uint32_t>(pages - 1));
}

void fill_last_page(Bytes& pages) { pages.resize(pages_for(pages.size()) * page_size); }

Bytes leaf(std::uint64_t page, std::span<const Item> items, std::uint32_t flags) {
  std::size_t bytes = head_size;
  for (const Item& item : items) bytes += head_size + item.key.size() + item.value.size();
  Bytes pages;
  pages.reserve(pages_for(bytes) * page_size);
  Encoder out(pages);
  append_head(out, page, Kind::leaf, items.size(), pages_for(bytes));
  std::size_t distance = items.size() * head_size;  // bytes from the item's head to its key
  for (const Item& item : items) {
    out.u32(flags);
    out.u32(static_cast<std::uint32_t>(distance));
    out.u32(static_cast<std::uint32_t>(item.key.size()));
    out.u32(static_cast<std::uint32_t>(item.value.size()));
    distance += item.key.size() + item.value.size() - head_size;
  }
  for (const Item& item : items) {
    out.raw(item.key);
    out.raw(item.value);
  }
  fill_last_page(pages);
  return pages;
}

// A child of a branch page in the B+ tree: the child's first key and its page number.
struct Child {
  Bytes key;
  std::uint64_t page;
};

Bytes branch(std::uint64_t page, std::span<const Child> children) {
  Bytes pages;
  Encoder out(pages);
  append_head(out, page, Kind::branch, children.size(), 1);
  std::size_t distance = children.size() * head_size;
  for (const Child& child : children) {
    out.u32(static_cast<std::uint32_t>(distance));
    out.u32(static_cast<std::uint32_t>(child.key.size()));
    out.u64(child.page);
    distance += child.key.size() - head_size;
  }
  for (const Child& child : children) out.raw(child.key);
  fill_last_page(pages);
  return pages;
}

// Returns how many of the children go into the next branch page. Never leaves a single child for the last page, because
// bbolt panics when it deletes a key below a branch that has only one child.
std::size_t end_of_branch(std::span<const Child> children) {
  std::size_t bytes = head_size;
  const auto is_over = [&bytes](const Child& child) { return (bytes += head_size + child.key.size()) > page_size; };
  const auto end = static_cast<std::size_t>(std::ranges::find_if(children, is_over) - children.begin());
  return end + 1 == children.size() ? end - 1 : end;
}

}  // namespace

Tree::Tree(std::uint64_t first, std::size_t items, const KeyOf& key_of, const SizeOf& size_of) : end_(first) {
  std::vector<Child> level;
  for (std::size_t begin = 0; begin < items || leaves_.empty();) {
    std::size_t bytes = head_size;
    std::size_t end = begin;
    for (; end < items; ++end) {
      const std::size_t size = head_size + size_of(end);
      if (end > begin && ends_leaf(bytes, size)) break;
      bytes += size;
    }
    leaves_.push_back({.page = end_, .begin = begin, .end = end});
    level.push_back({.key = begin < items ? key_of(begin) : Bytes(), .page = end_});
    end_ += pages_for(bytes);
    begin = end;
  }
  while (level.size() > 1) {
    std::vector<Child> above;
    for (std::span<const Child> rest = level; !rest.empty();) {
      const std::size_t count = end_of_branch(rest);
      branches_ += branch(end_, rest.first(count));
      above.push_back({.key = rest.front().key, .page = end_++});
      rest = rest.subspan(count);
    }
    level = std::move(above);
  }
  root_ = level.front().page;
}

Bytes leaf_pages(std::uint64_t page, std::span<const Item> items) { return leaf(page, items, 0); }

Bucket bucket_of(std::uint64_t first, std::span<const Item> items) {
  const Tree tree(
      first, items.size(), [items](std::size_t at) { return items[at].key; },
      [items](std::size_t at) { return items[at].key.size() + items[at].value.size(); });
  Bucket bucket{.pages = {}, .root = tree.root()};
  for (const Tree::Leaf& one : tree.leaves()) {
    bucket.pages += leaf_pages(one.page, items.subspan(one.begin, one.end - one.begin));
  }
  bucket.pages += tree.branches();
  return bucket;
}

Bytes head_pages(const std::map<std::string, std::uint64_t>& roots, std::uint64_t pages) {
  constexpr std::uint64_t free_pages = 2;
  constexpr std::uint64_t list_of_buckets = 3;
  Bytes all;
  for (std::uint64_t copy = 0; copy < 2; ++copy) {
    Bytes numbers;
    Encoder out(numbers);
    out.u32(magic);
    out.u32(version);
    out.u32(page_size);
    out.u32(0);  // flags
    out.u64(list_of_buckets);
    out.u64(0);  // the sequence counter of the list of buckets
    out.u64(free_pages);
    out.u64(pages);
    out.u64(copy);  // the transaction id: readers use the head page with the higher id
    out.u64(checksum_of(numbers));
    Encoder page(all);
    append_head(page, copy, Kind::head, 0, 1);
    page.raw(numbers);
    fill_last_page(all);
  }
  Encoder out(all);
  append_head(out, free_pages, Kind::free_pages, 0, 1);
  fill_last_page(all);
  std::vector<Item> buckets;
  for (const auto& [name, root] : roots) {
    Bytes place;
    Encoder to(place);
    to.u64(root);
    to.u64(0);  // the bucket's sequence counter
    // An empty bucket has no page of its own. Its empty leaf is stored inline, in the bucket's entry in the list of
    // buckets.
    if (root == 0) append_head(to, 0, Kind::leaf, 0, 1);
    buckets.push_back({.key = name, .value = std::move(place)});
  }
  all += leaf(list_of_buckets, buckets, is_bucket);
  return all;
}

}  // namespace zraft::etcd::bolt
