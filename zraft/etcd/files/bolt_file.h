// SPDX-License-Identifier: Apache-2.0
//
// The file format of bbolt, in which etcd keeps its keys. A file is a sequence of pages of 4 KiB, with little-endian
// numbers. Each bucket is a B+ tree, and so is the list of the buckets:
//
//   page 0 and 1   the head, twice: where the list of the buckets is, and the number of pages
//   page 2         the free pages: none
//   page 3         the list of the buckets
//   page 4, ..     the buckets: of each, first its leaves in the order of the keys, then the branches
//
// This code writes a file from front to back. To plan the layout it needs the sizes of the items, but not their values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"

namespace zraft::etcd::bolt {

constexpr std::size_t page_size = 4096;
constexpr std::uint64_t first_page = 4;  // the page where the first bucket starts

struct Item {
  Bytes key;
  Bytes value;
};
using Buckets = std::map<std::string, std::vector<Item>>;  // by name

// Appends the number in big-endian order, as etcd stores its own numbers.
inline void append_number(Bytes& to, std::uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) to += static_cast<char>(number >> shift);
}
[[nodiscard]] inline std::uint64_t number_at(BytesView bytes) {
  std::uint64_t number = 0;
  for (const char each : bytes.substr(0, 8)) number = number << 8 | static_cast<unsigned char>(each);
  return number;
}

// The layout of one bucket: which items go on which pages.
class Tree {
 public:
  struct Leaf {
    std::uint64_t page = 0;
    std::size_t begin = 0;  // index of the leaf's first item
    std::size_t end = 0;    // index after the leaf's last item
  };
  // Callbacks that return an item's key, and the total size of its key and value. The keys must be short and ascending.
  using KeyOf = std::function<Bytes(std::size_t item)>;
  using SizeOf = std::function<std::size_t(std::size_t item)>;

  Tree(std::uint64_t first, std::size_t items, const KeyOf& key_of, const SizeOf& size_of);

  [[nodiscard]] const std::vector<Leaf>& leaves() const { return leaves_; }
  // Returns the encoded branch pages, which follow the leaf pages in the file.
  [[nodiscard]] const Bytes& branches() const { return branches_; }
  [[nodiscard]] std::uint64_t root() const { return root_; }
  [[nodiscard]] std::uint64_t end() const { return end_; }  // the next page after the bucket

 private:
  std::vector<Leaf> leaves_;
  Bytes branches_;
  std::uint64_t root_ = 0;
  std::uint64_t end_ = 0;
};

// Encodes the pages of a leaf. `items` are the items that the Tree has planned for this leaf.
[[nodiscard]] Bytes leaf_pages(std::uint64_t page, std::span<const Item> items);

// All pages of a small bucket whose items are in memory.
struct Bucket {
  Bytes pages;
  std::uint64_t root = 0;
};
[[nodiscard]] Bucket bucket_of(std::uint64_t first, std::span<const Item> items);

// Encodes the first four pages of the file: both meta pages, the free list and the list of buckets. `roots` maps each
// bucket's name to its root page, or to 0 if the bucket is empty. `pages` is the number of pages in the whole file.
[[nodiscard]] Bytes head_pages(const std::map<std::string, std::uint64_t>& roots, std::uint64_t pages);

}  // namespace zraft::etcd::bolt
