// SPDX-License-Identifier: Apache-2.0
//
// The B-tree. Only leaves own items. An inner node stores a pointer to the lowest item of each child; the leaf below
// owns this item. A write first makes all nodes on its path exclusive, so it can update these pointers on its way back.
//
// Reading the key of an item is often a cache miss. So each node also contains the four bytes of each key that follow
// the prefix that all its keys share. A search compares these, and reads one or two keys for each node.
//
// Invariants: keys ascend from slot to slot; all leaves have height 0; no node is empty; a node has at least a
// quarter of its slots filled, unless it is at the right edge of the tree.
#include "zraft/machines/store/cow_map.h"

#include <algorithm>
#include <bit>
#include <compare>
#include <cstring>
#include <new>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/base/digest.h"
#include "zraft/base/prefetch.h"

namespace zraft::machines {
namespace {

// Copying a node touches each of its items, which is a cache miss each. So wide nodes make the first writes after a
// snapshot slow. Narrow nodes need more levels. The number of comparisons is about the same.
constexpr std::size_t slots = 32;
constexpr std::size_t slots_min = slots / 4;
constexpr std::uint32_t key_size_max = (1U << 28) - 1;
constexpr std::uint64_t revision_max = (std::uint64_t{1} << 56) - 1;
constexpr unsigned revisions_skipped = 64;
constexpr std::uint64_t hot_revisions = 50'000;  // see LargeValue::is_hot()
constexpr std::size_t loaded_bytes = 384;  // of each item that is needed soon; the processor itself loads the rest

// The four bytes after the first `skip`, as a number of the same order.
std::uint32_t head_of(BytesView key, std::size_t skip) {
  std::uint32_t head = 0;
  for (std::size_t at = skip; at < skip + sizeof(head); ++at) {
    head = head << 8 | (at < key.size() ? static_cast<unsigned char>(key[at]) : 0U);
  }
  return head;
}

Growth quota_bytes_of(const CowMap::Item& item) {
  return growth_of(item.key().size(), item.value_size(), item.owner() != 0);
}

std::size_t common_prefix(BytesView a, BytesView b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

}  // namespace

// --- items ---

CowMap::Item::Item(const NewItem& fresh)
    : revision_(fresh.revision),
      key_size_(static_cast<std::uint32_t>(fresh.key.size()) & key_size_max),
      has_owner_(fresh.owner != 0),
      has_past_(fresh.keeps_past),
      is_deletion_(fresh.is_deletion),
      value_size_(fresh.place == nullptr ? static_cast<std::uint32_t>(fresh.value.size()) : fresh.place->size) {}

const CowMap::Item::SharedKey* CowMap::Item::share_key(BytesView key, const Item* before) {
  if (before != nullptr && before->shares_key()) {
    before->shared_key()->holders.fetch_add(1, std::memory_order_relaxed);
    return before->shared_key();
  }
  char* memory = static_cast<char*>(::operator new(sizeof(SharedKey) + key.size()));
  key.copy(memory + sizeof(SharedKey), key.size());
  return new (memory) SharedKey;
}

const CowMap::Item* CowMap::Item::make(const NewItem& fresh, const Item* before) {
  static_assert(offsetof(Item, value_size_) + sizeof(value_size_) == members_size);
  static_assert(sizeof(Past) == 40 && sizeof(LargeValue) == large_value_bytes);
  if (fresh.made != nullptr) return fresh.made;
  const std::size_t owner_size = fresh.owner == 0 ? 0 : sizeof(fresh.owner);
  const std::size_t past_size = fresh.keeps_past ? sizeof(Past) : 0;
  const bool is_large = fresh.place != nullptr || fresh.value.size() > small_value_bytes;
  const std::size_t large_size = is_large ? sizeof(LargeValue) : 0;
  const BytesView small_value = is_large ? BytesView() : fresh.value;
  const SharedKey* shared =
      fresh.keeps_past && fresh.key.size() > own_key_size_max ? share_key(fresh.key, before) : nullptr;
  const BytesView key =
      shared == nullptr ? fresh.key : BytesView(reinterpret_cast<const char*>(&shared), key_pointer_size);
  const std::size_t size = members_size + past_size + owner_size + key.size() + small_value.size();
  char* memory = static_cast<char*>(::operator new(large_size + std::max(size, sizeof(Item))));
  if (fresh.place != nullptr) {
    CHECK(fresh.place->size > small_value_bytes, "a small value cannot be on the disk");
    new (memory) LargeValue(*fresh.place, fresh.head);
  } else if (is_large) {
    const bool is_hot = before != nullptr && fresh.revision - before->revision_ < hot_revisions;
    new (memory) LargeValue(fresh.value, fresh.buffer, checksum_of_some(fresh.key, fresh.value), is_hot);
  }
  const Item* item = new (memory + large_size) Item(fresh);
  char* rest = memory + large_size + members_size;
  if (fresh.keeps_past) {
    const Past first = fresh.is_deletion ? Past{} : Past{.create_revision = fresh.revision, .writes = 1};
    const Past past = before == nullptr ? first : before->past_after(fresh);
    std::memcpy(rest, &past, sizeof past);
    if (fresh.create_revision != 0) std::memcpy(rest, &fresh.create_revision, sizeof fresh.create_revision);
    if (fresh.writes != 0) std::memcpy(rest + sizeof fresh.create_revision, &fresh.writes, sizeof fresh.writes);
    rest += sizeof past;
  }
  if (owner_size != 0) std::memcpy(rest, &fresh.owner, owner_size);
  rest = std::copy(key.begin(), key.end(), rest + owner_size);
  std::copy(small_value.begin(), small_value.end(), rest);
  return item;
}

// The past of an item that replaces this one.
CowMap::Item::Past CowMap::Item::past_after(const NewItem& fresh) const {
  const Past mine = has_past_ ? past() : Past{.create_revision = revision_, .writes = 1};
  const bool is_marked = !has_past_ || mine.depth % revisions_skipped == 0;
  Past next{.previous = this, .mark = is_marked ? this : mine.mark};
  next.mark_revision = (is_marked ? revision_ : mine.mark_revision) & revision_max;
  next.depth = (mine.depth + 1U) & UINT8_MAX;
  if (fresh.is_deletion) return next;
  next.create_revision = is_deletion_ ? fresh.revision : mine.create_revision;
  next.writes = is_deletion_ ? 1 : mine.writes + 1;
  return next;
}

const CowMap::Item* CowMap::Item::step_towards(std::uint64_t revision) const {
  if (!has_past_) return nullptr;
  const Past mine = past();
  return mine.mark_revision > revision ? mine.mark : mine.previous;
}

const CowMap::Item* CowMap::Item::at(const Item* item, std::uint64_t revision) {
  while (item != nullptr && item->revision_ > revision) item = item->step_towards(revision);
  return item == nullptr || item->is_deletion_ ? nullptr : item;
}

void CowMap::Item::each_at(std::span<const Item*> items, std::uint64_t revision) {
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (const Item*& item : items) {
      if (item == nullptr || item->revision_ <= revision) continue;
      item = item->step_towards(revision);
      // Twice the size, because the item may begin at the end of a cache line.
      if (item != nullptr) prefetch(item, 2 * (members_size + sizeof(Past)));
      has_moved = true;
    }
  }
  for (const Item*& item : items) item = at(item, revision);
}

std::uint64_t CowMap::Item::owner() const {
  std::uint64_t owner = 0;
  if (has_owner_) std::memcpy(&owner, rest() + past_size(), sizeof(owner));
  return owner;
}

// An item that counts as the first one has the same digest with and without a past: members restore different
// snapshots, and older builds know no past.
std::uint64_t CowMap::Item::digest() const {
  const std::size_t length = std::size_t{key_size_} + value_size_;
  const std::uint64_t of_text =
      large() == nullptr ? mix_some(revision_, key(), small_value()) : mix_some(revision_, length, large()->head());
  const std::uint64_t digest = mix(mix(of_text, key_size_), owner());
  return create_revision() == revision_ && writes() == 1 ? digest : mix(mix(digest, create_revision()), writes());
}

KvItem CowMap::Item::view() const {
  return {.key = key(),
          .value = small_value(),
          .revision = revision_,
          .owner = owner(),
          .create_revision = create_revision(),
          .writes = writes(),
          .large = large()};
}

void CowMap::Item::hold(const Item* item) { item->holders_.fetch_add(1, std::memory_order_relaxed); }

void CowMap::Item::drop(const Item* item) {
  if (item->holders_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  const SharedKey* key = item->shares_key() ? item->shared_key() : nullptr;
  if (key != nullptr && key->holders.fetch_sub(1, std::memory_order_acq_rel) == 1) {
    ::operator delete(const_cast<SharedKey*>(key));
  }
  const LargeValue* large = item->large();
  const void* memory = large == nullptr ? static_cast<const void*>(item) : large;
  if (large != nullptr) large->~LargeValue();
  item->~Item();
  ::operator delete(const_cast<void*>(memory));
}

// --- nodes ---

struct CowMap::Node {
  mutable std::atomic<std::uint32_t> holders = 1;
  std::uint16_t count = 0;
  std::uint16_t height = 0;    // 0: a leaf
  std::uint32_t skip = 0;      // all keys share this many bytes at their begin
  std::uint32_t heads[slots];  // head_of() each key
  std::uint64_t total = 0;     // number of items below
  std::uint64_t entered = 0;   // at least the greatest Item::entered() below
  // In a leaf: the items it owns. In an inner node: the lowest item of each child.
  const Item* items[slots];

  // Only for inner nodes. The children are stored after the node, so leaves need no space for them.
  [[nodiscard]] Node** children() { return reinterpret_cast<Node**>(this + 1); }
  [[nodiscard]] Node* const* children() const { return reinterpret_cast<Node* const*>(this + 1); }
  [[nodiscard]] bool is_leaf() const { return height == 0; }

  static Node* make(std::uint16_t height);
  static void drop(Node* node);
  // Frees a node whose slots were moved to another node.
  static void free(Node* node);
  // Replaces a shared node in `slot` by a copy of it.
  static void own(Node*& slot);

  // Returns the number of keys that are not greater than `key`.
  [[nodiscard]] std::size_t upper(BytesView key) const;
  // Returns the child that contains the key or would contain it. Requires: this is not a leaf.
  [[nodiscard]] std::size_t child_for(BytesView key) const { return std::max<std::size_t>(upper(key), 1) - 1; }

  // `child` is null in a leaf. If the node is full, splits it and returns the new node to its right.
  Node* insert(std::size_t at, const Item* item, Node* child, bool is_last);
  // Updates the heads after all keys, or only the one in slot `at`, have changed.
  void index();
  void index(std::size_t at);
  // Updates `total` and `entered` after slots have moved to or from another node.
  void sum();
  void visit_entered_after(std::uint64_t revision, Keys keys, const std::function<void(const Item&)>& visit) const;
  void put_slot(std::size_t at, const Item* item, Node* child);
  void take_slot(std::size_t at);
  // Moves the slots [from, count) to the front of `right`.
  void move_tail(std::size_t from, Node& right);
  // Moves the first n slots of `right` to the end of this node.
  void move_head(std::size_t n, Node& right);
  // Child `at` has too few slots: moves slots from a neighbour to it, or merges the two.
  void mend(std::size_t at);
};

CowMap::Node* CowMap::Node::make(std::uint16_t height) {
  const std::size_t size = sizeof(Node) + (height == 0 ? 0 : slots * sizeof(Node*));
  Node* node = new (::operator new(size)) Node;
  node->height = height;
  return node;
}

void CowMap::Node::free(Node* node) {
  node->~Node();
  ::operator delete(node);
}

// The depth of the recursion is the height of the tree, at most height_max.
void CowMap::Node::drop(Node* node) {
  if (node->holders.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  for (std::size_t i = 0; i < node->count; ++i) {
    if (node->is_leaf()) {
      Item::drop(node->items[i]);
    } else {
      drop(node->children()[i]);
    }
  }
  free(node);
}

void CowMap::Node::own(Node*& slot) {
  // Acquire: other threads that dropped this node have finished reading it before we change it. If we have the only
  // reference, nobody else can get another one, because it would have to be copied from ours.
  if (slot->holders.load(std::memory_order_acquire) == 1) return;
  Node* copy = make(slot->height);
  copy->count = slot->count;
  copy->skip = slot->skip;
  copy->total = slot->total;
  copy->entered = slot->entered;
  std::copy_n(slot->heads, slot->count, copy->heads);
  std::copy_n(slot->items, slot->count, copy->items);
  for (std::size_t i = 0; i < slot->count; ++i) {
    if (slot->is_leaf()) {
      Item::hold(slot->items[i]);
    } else {
      copy->children()[i] = slot->children()[i];
      slot->children()[i]->holders.fetch_add(1, std::memory_order_relaxed);
    }
  }
  drop(slot);
  slot = copy;
}

std::size_t CowMap::Node::upper(BytesView key) const {
  if (count == 0) return 0;
  const std::uint32_t head = head_of(key, skip);
  const auto equal = std::ranges::equal_range(heads, heads + count, head);
  auto low = static_cast<std::size_t>(equal.begin() - heads);
  auto high = static_cast<std::size_t>(equal.end() - heads);
  // This was right if the key has the prefix too. All keys have it, so compare with one that is probably in the cache:
  // in a leaf the one that will be read anyway, in an inner node always the same.
  const std::size_t near = is_leaf() ? std::max<std::size_t>(high, 1) - 1 : 0;
  if (is_leaf()) prefetch(items[near], loaded_bytes);  // the caller needs the value or the digest next
  const auto order = key.substr(0, skip) <=> items[near]->key().substr(0, skip);
  if (order != 0) return order < 0 ? 0 : count;
  while (low < high) {
    const std::size_t middle = (low + high) / 2;
    if (key < items[middle]->key()) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low;
}

void CowMap::Node::index() {
  skip = count < 2 ? 0 : static_cast<std::uint32_t>(common_prefix(items[0]->key(), items[count - 1]->key()));
  for (std::size_t at = 0; at < count; ++at) heads[at] = head_of(items[at]->key(), skip);
}

void CowMap::Node::index(std::size_t at) {
  const BytesView key = items[at]->key();
  const BytesView neighbour = items[at == 0 ? count - 1 : 0]->key();
  if (common_prefix(key, neighbour) < skip) return index();
  heads[at] = head_of(key, skip);
}

void CowMap::Node::sum() {
  total = entered = 0;
  for (std::size_t at = 0; at < count; ++at) {
    total += is_leaf() ? 1 : children()[at]->total;
    entered = std::max(entered, is_leaf() ? items[at]->entered() : children()[at]->entered);
  }
}

void CowMap::Node::visit_entered_after(std::uint64_t revision, Keys keys,
                                       const std::function<void(const Item&)>& visit) const {
  if (entered <= revision) return;
  const std::size_t end = keys.end == kv::no_end ? count : upper(keys.end);
  for (std::size_t at = std::max<std::size_t>(upper(keys.key), 1) - 1; at < end; ++at) {
    if (!is_leaf()) {
      children()[at]->visit_entered_after(revision, keys, visit);
    } else if (items[at]->entered() > revision && items[at]->key() >= keys.key && !keys.ends_before(items[at]->key())) {
      visit(*items[at]);
    }
  }
}

void CowMap::Node::put_slot(std::size_t at, const Item* item, Node* child) {
  std::copy_backward(heads + at, heads + count, heads + count + 1);
  std::copy_backward(items + at, items + count, items + count + 1);
  items[at] = item;
  if (!is_leaf()) {
    std::copy_backward(children() + at, children() + count, children() + count + 1);
    children()[at] = child;
  }
  ++count;
  // The keys may share a longer prefix than when they were indexed.
  std::has_single_bit(count) ? index() : index(at);
}

void CowMap::Node::take_slot(std::size_t at) {
  std::copy(heads + at + 1, heads + count, heads + at);
  std::copy(items + at + 1, items + count, items + at);
  if (!is_leaf()) std::copy(children() + at + 1, children() + count, children() + at);
  --count;
}

void CowMap::Node::move_tail(std::size_t from, Node& right) {
  const std::size_t n = count - from;
  std::copy_backward(right.items, right.items + right.count, right.items + right.count + n);
  std::copy_n(items + from, n, right.items);
  if (!is_leaf()) {
    std::copy_backward(right.children(), right.children() + right.count, right.children() + right.count + n);
    std::copy_n(children() + from, n, right.children());
  }
  right.count = static_cast<std::uint16_t>(right.count + n);
  count = static_cast<std::uint16_t>(from);
  right.index();
  index();
}

void CowMap::Node::move_head(std::size_t n, Node& right) {
  std::copy_n(right.items, n, items + count);
  std::copy(right.items + n, right.items + right.count, right.items);
  if (!is_leaf()) {
    std::copy_n(right.children(), n, children() + count);
    std::copy(right.children() + n, right.children() + right.count, right.children());
  }
  count = static_cast<std::uint16_t>(count + n);
  right.count = static_cast<std::uint16_t>(right.count - n);
  right.index();
  index();
}

CowMap::Node* CowMap::Node::insert(std::size_t at, const Item* item, Node* child, bool is_last) {
  if (count < slots) {
    put_slot(at, item, child);
    return nullptr;
  }
  // Appending at the end leaves full nodes behind, so ascending keys, as in a restore, fill the nodes completely.
  const std::size_t kept = is_last && at == slots ? slots : slots / 2;
  Node* right = make(height);
  move_tail(kept, *right);
  if (at <= kept && kept < slots) {
    put_slot(at, item, child);
  } else {
    right->put_slot(at - kept, item, child);
  }
  sum();
  right->sum();
  return right;
}

void CowMap::Node::mend(std::size_t at) {
  if (count == 1) {  // at the right edge; the parent repairs this node
    if (children()[0]->count != 0) return;
    drop(children()[0]);
    count = 0;
    return;
  }
  const std::size_t l = at == 0 ? 0 : at - 1;
  own(children()[l]);
  own(children()[l + 1]);
  Node& left = *children()[l];
  Node& right = *children()[l + 1];
  const std::size_t both = std::size_t{left.count} + right.count;
  if (both <= slots) {
    left.move_head(right.count, right);
    free(&right);
    take_slot(l + 1);
  } else {
    if (left.count < both / 2) left.move_head(both / 2 - left.count, right);
    if (left.count > both / 2) left.move_tail(both / 2, right);
    right.sum();
    items[l + 1] = right.items[0];
  }
  left.sum();
  items[l] = left.items[0];
  index();
}

// --- the map ---

CowMap::CowMap(const CowMap& other)
    : root_(other.root_),
      size_(other.size_),
      digest_(other.digest_),
      quota_bytes_(other.quota_bytes_),
      database_bytes_(other.database_bytes_) {
  if (root_ != nullptr) root_->holders.fetch_add(1, std::memory_order_relaxed);
}

CowMap::CowMap(CowMap&& other) noexcept
    : root_(std::exchange(other.root_, nullptr)),
      size_(std::exchange(other.size_, 0)),
      digest_(std::exchange(other.digest_, 0)),
      quota_bytes_(std::exchange(other.quota_bytes_, {})),
      database_bytes_(std::exchange(other.database_bytes_, 0)) {}

CowMap& CowMap::operator=(CowMap other) noexcept {
  std::swap(root_, other.root_);
  std::swap(size_, other.size_);
  std::swap(digest_, other.digest_);
  std::swap(quota_bytes_, other.quota_bytes_);
  std::swap(database_bytes_, other.database_bytes_);
  return *this;
}

CowMap::~CowMap() { clear(); }

void CowMap::clear() {
  if (root_ != nullptr) Node::drop(root_);
  root_ = nullptr;
  size_ = 0;
  digest_ = 0;
  quota_bytes_ = {};
  database_bytes_ = 0;
}

const CowMap::Item* CowMap::find(BytesView key) const {
  if (root_ == nullptr) return nullptr;
  const Node* node = root_;
  while (!node->is_leaf()) node = node->children()[node->child_for(key)];
  const std::size_t upper = node->upper(key);
  return upper != 0 && node->items[upper - 1]->key() == key ? node->items[upper - 1] : nullptr;
}

// The result of inserting an item into a subtree.
struct CowMap::Placed {
  const Item* now = nullptr;
  const Item* before = nullptr;  // null: the key is new
  Node* split_off = nullptr;
};

std::optional<std::uint64_t> CowMap::put(BytesView key, std::uint64_t revision, BytesView value, std::uint64_t owner,
                                         std::shared_ptr<const void> buffer) {
  const Item* before =
      exchange({.key = key, .revision = revision, .value = value, .owner = owner, .buffer = std::move(buffer)}).before;
  if (before == nullptr) return std::nullopt;
  const std::uint64_t owner_before = before->owner();
  Item::drop(before);
  return owner_before;
}

CowMap::Exchanged CowMap::exchange(const NewItem& fresh, const Item* below) {
  CHECK(fresh.key.size() <= key_size_max && fresh.value.size() <= UINT32_MAX, "the key or the value is too large");
  if (root_ == nullptr) root_ = Node::make(0);
  const Placed placed = place(root_, fresh, below, true);
  if (placed.split_off != nullptr) {
    Node* above = Node::make(static_cast<std::uint16_t>(root_->height + 1));
    CHECK(above->height < height_max, "the tree is higher than any memory allows");
    above->put_slot(0, root_->items[0], root_);
    above->put_slot(1, placed.split_off->items[0], placed.split_off);
    above->sum();
    root_ = above;
  }
  digest_ += placed.now->digest();
  quota_bytes_ += quota_bytes_of(*placed.now);
  database_bytes_ += placed.now->database_bytes();
  if (placed.before == nullptr) {
    ++size_;
  } else {
    digest_ -= placed.before->digest();
    quota_bytes_ -= quota_bytes_of(*placed.before);
    database_bytes_ -= placed.before->database_bytes();
  }
  return {.now = placed.now, .before = placed.before};
}

// `is_last`: the node is at the right edge of the tree. Other work has pushed most nodes out of the cache, so all parts
// of a node are requested at once.
CowMap::Placed CowMap::place(Node*& slot, const NewItem& fresh, const Item* below, bool is_last) {
  prefetch(slot, sizeof(Node));
  Node::own(slot);
  Node& node = *slot;
  if (!node.is_leaf()) {
    const std::size_t at = node.child_for(fresh.key);
    Node*& child = node.children()[at];
    Placed placed = place(child, fresh, below, is_last && at + 1 == node.count);
    node.items[at] = child->items[0];
    node.entered = std::max(node.entered, placed.now->entered());
    if (placed.before == nullptr) {
      node.index(at);  // the key is new, and may be the lowest
      ++node.total;
    }
    if (Node* right = placed.split_off; right != nullptr) {
      placed.split_off = node.insert(at + 1, right->items[0], right, is_last);
    }
    return placed;
  }
  const std::size_t upper = node.upper(fresh.key);
  if (upper != 0 && node.items[upper - 1]->key() == fresh.key) {
    const Item* now = Item::make(fresh, node.items[upper - 1]);
    node.entered = std::max(node.entered, now->entered());
    return {.now = now, .before = std::exchange(node.items[upper - 1], now)};
  }
  const Item* now = Item::make(fresh, below);
  node.entered = std::max(node.entered, now->entered());
  ++node.total;
  return {.now = now, .split_off = node.insert(upper, now, nullptr, is_last)};
}

std::optional<std::uint64_t> CowMap::erase(BytesView key) {
  const Item* item = take(key);
  if (item == nullptr) return std::nullopt;
  const std::uint64_t owner = item->owner();
  Item::drop(item);
  return owner;
}

const CowMap::Item* CowMap::take(BytesView key) {
  if (find(key) == nullptr) return nullptr;  // avoids copying shared nodes
  const Item* item = remove(root_, key);
  digest_ -= item->digest();
  quota_bytes_ -= quota_bytes_of(*item);
  database_bytes_ -= item->database_bytes();
  --size_;
  while (root_ != nullptr && root_->count <= 1 && !(root_->is_leaf() && root_->count == 1)) {
    Node* below = root_->count == 1 ? root_->children()[0] : nullptr;
    Node::free(std::exchange(root_, below));
  }
  return item;
}

// Requires: the key exists.
const CowMap::Item* CowMap::remove(Node*& slot, BytesView key) {
  Node::own(slot);
  Node& node = *slot;
  --node.total;
  if (node.is_leaf()) {
    const std::size_t at = node.upper(key) - 1;
    const Item* item = node.items[at];
    node.take_slot(at);
    return item;
  }
  const std::size_t at = node.child_for(key);
  Node*& child = node.children()[at];
  const Item* item = remove(child, key);
  if (child->count != 0) {
    node.items[at] = child->items[0];
    node.index(at);
  }
  if (child->count < slots_min) node.mend(at);
  return item;
}

// --- cursors ---

CowMap::Cursor::Cursor(const Node* root, BytesView key, bool after_equal) {
  if (root == nullptr) return;
  const Node* node = root;
  for (; !node->is_leaf(); node = node->children()[steps_[depth_ - 1].at]) {
    steps_[depth_++] = {.node = node, .at = node->child_for(key)};
  }
  std::size_t at = node->upper(key);
  if (!after_equal && at != 0 && node->items[at - 1]->key() == key) --at;
  steps_[depth_++] = {.node = node, .at = at};
  leave_full_nodes();
}

const CowMap::Item* CowMap::Cursor::item() const {
  if (depth_ == 0) return nullptr;
  const Step& leaf = steps_[depth_ - 1];
  return leaf.node->items[leaf.at];
}

void CowMap::Cursor::advance() {
  ++steps_[depth_ - 1].at;
  leave_full_nodes();
  if (depth_ == 0 || steps_[depth_ - 1].at != 0) return;
  // The items of this leaf are scattered in memory. Scans of a large map take a third of the time with this.
  const Node& leaf = *steps_[depth_ - 1].node;
  for (std::size_t i = 0; i < leaf.count; ++i) prefetch(leaf.items[i], loaded_bytes);
}

// Moves up from exhausted nodes, one slot on, and down to the next leaf.
void CowMap::Cursor::leave_full_nodes() {
  if (steps_[depth_ - 1].at < steps_[depth_ - 1].node->count) return;
  while (depth_ != 0 && steps_[depth_ - 1].at >= steps_[depth_ - 1].node->count) {
    --depth_;
    if (depth_ != 0) ++steps_[depth_ - 1].at;
  }
  while (depth_ != 0 && !steps_[depth_ - 1].node->is_leaf()) {
    const Step above = steps_[depth_ - 1];
    steps_[depth_++] = {.node = above.node->children()[above.at], .at = 0};
  }
}

// --- counts ---

std::uint64_t CowMap::count_before(BytesView key) const {
  if (root_ == nullptr) return 0;
  std::uint64_t before = 0;
  const Node* node = root_;
  while (!node->is_leaf()) {
    const std::size_t child = node->child_for(key);
    for (std::size_t at = 0; at < child; ++at) before += node->children()[at]->total;
    node = node->children()[child];
  }
  const std::size_t upper = node->upper(key);
  return before + upper - (upper != 0 && node->items[upper - 1]->key() == key ? 1 : 0);
}

void CowMap::visit_entered_after(std::uint64_t revision, Keys keys,
                                 const std::function<void(const Item&)>& visit) const {
  if (root_ != nullptr) root_->visit_entered_after(revision, keys, visit);
}

}  // namespace zraft::machines
