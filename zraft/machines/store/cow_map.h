// SPDX-License-Identifier: Apache-2.0
//
// An ordered map from keys to versioned values that can be copied in constant time. Snapshots use such a copy while
// the store continues. The map is a B-tree with reference-counted nodes and items. A write copies the nodes on its
// path that another copy of the map shares (path copying), and changes the others in place. Items are immutable.
// Without copies of the map, nothing is copied.
//
// Each map may be used by one thread at a time. Different copies may be used on different threads. The thread that
// drops the last reference frees the memory, so destroy a large map on a thread that may block: move the map to that
// thread, or give that thread a copy before you call clear().
//
// A million keys of 16 bytes with values of 256 bytes take 317 bytes each (inserted in random order; 313 in
// ascending order). std::map takes 416. Reads and writes take about half as long as with std::map. Destroying the
// last copy takes 0.5 s. Keys with an owner take 8 bytes more.
//
// A store that keeps the history of its keys (versioned_map.h) chains the items of each key: an item then takes 40
// bytes more, and points to the item that it replaced. The new item does not own the old one; the caller of exchange()
// does. The items of a chain share a long key, so a deletion takes at most 128 bytes.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <span>

#include "zraft/base/piece.h"
#include "zraft/machines/store/kv_store.h"

namespace zraft::machines {

class CowMap {
 public:
  class Item;
  // What exchange() puts into the map.
  struct NewItem {
    BytesView key;
    std::uint64_t revision = 0;
    BytesView value;
    std::uint64_t owner = 0;
    bool keeps_past = false;
    // If true, the item is a tombstone, which records the deletion of the key. Requires `keeps_past`.
    bool is_deletion = false;
    std::uint64_t create_revision = 0;  // if 0, the map derives this number from the replaced item
    std::uint64_t writes = 0;
    // If not null, `buffer` keeps `value` valid and unchanged, and a large value refers to `buffer` instead of being
    // copied.
    std::shared_ptr<const void> buffer = {};
    // If not null, the value is already on disk at this place, and `value` is unused. `head` must then hold the
    // checksum that LargeValue::head() will return.
    const ValuePlace* place = nullptr;
    std::uint32_t head = 0;
    // If not null, an existing item that the map takes over instead of allocating one. `key` must be that item's key.
    const Item* made = nullptr;
  };

  // A key with its value at one revision. An item is one allocation, and the fields in brackets are optional:
  //   [LargeValue] data members [Past] [owner] key [small value]
  // For a long key, the item holds only a pointer to a shared copy.
  class Item {
   public:
    [[nodiscard]] std::uint64_t revision() const { return revision_; }
    [[nodiscard]] std::uint64_t owner() const;  // 0: none
    // The revision in which the key was created, and the number of writes since then. Only items made with `keeps_past`
    // store these numbers; any other item counts as the first write of its key.
    [[nodiscard]] std::uint64_t create_revision() const { return has_past_ ? past().create_revision : revision_; }
    [[nodiscard]] std::uint64_t writes() const { return has_past_ ? past().writes : 1; }
    [[nodiscard]] bool is_deletion() const { return is_deletion_; }
    // The revision in which the key was created or, if this item is a deletion, deleted.
    [[nodiscard]] std::uint64_t entered() const { return is_deletion_ ? revision_ : create_revision(); }
    // Follows the links from `item` to the older items of its key, and returns the item that was current at `revision`.
    // Returns null if the key did not exist then. Shortcuts skip up to 64 items at a time. Requires: no item after that
    // revision was dropped.
    [[nodiscard]] static const Item* at(const Item* item, std::uint64_t revision);
    // Replaces each of `items` with the result of at(). Interleaves the searches, so that their cache misses overlap.
    static void each_at(std::span<const Item*> items, std::uint64_t revision);
    [[nodiscard]] BytesView key() const { return {shares_key() ? shared_key()->bytes() : text(), key_size_}; }
    [[nodiscard]] std::size_t value_size() const { return value_size_; }
    // Returns the location of a large value, or null if the value is small.
    [[nodiscard]] const LargeValue* large() const {
      return value_size_ <= small_value_bytes ? nullptr : std::launder(reinterpret_cast<const LargeValue*>(this) - 1);
    }
    // Returns the value if it is small, or an empty view if it is large.
    [[nodiscard]] BytesView small_value() const {
      return {text() + (shares_key() ? key_pointer_size : key_size_), large() == nullptr ? value_size_ : 0};
    }
    // Returns the value. Requires: the value is not on disk, which is always true before group version 11.
    [[nodiscard]] Piece value_in_memory() const {
      return large() == nullptr ? Piece{nullptr, small_value()} : std::get<Piece>(large()->find());
    }
    // Returns a checksum of the item. Of the key and the value it covers only the lengths and the first bytes, so it
    // takes constant time.
    [[nodiscard]] std::uint64_t digest() const;
    [[nodiscard]] std::uint64_t database_bytes() const { return machines::database_bytes(key_size_, value_size_); }
    [[nodiscard]] KvItem view() const;

    [[nodiscard]] static const Item* make(const NewItem& fresh, const Item* before);
    static void hold(const Item* item);
    static void drop(const Item* item);

    // A key of up to this size is stored in each of its items. A longer key is stored once, and its items share that
    // copy. Sharing a short key would save little memory and cost a cache miss.
    static constexpr std::size_t own_key_size_max = 64;

   private:
    struct Past {
      std::uint64_t create_revision = 0;
      std::uint64_t writes = 0;
      const Item* previous = nullptr;
      const Item* mark = nullptr;  // a shortcut for at(): the newest older item whose `depth` is a multiple of 64
      std::uint64_t mark_revision : 56 = 0;
      std::uint64_t depth : 8 = 0;  // the number of older items of the same key, modulo 256
    };

    // The reference count of a key that several items share. The bytes of the key follow this struct in memory.
    struct SharedKey {
      mutable std::atomic<std::uint32_t> holders = 1;

      [[nodiscard]] const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
    };
    static constexpr std::size_t key_pointer_size = sizeof(const void*);

    Item(const NewItem& fresh);
    [[nodiscard]] static const SharedKey* share_key(BytesView key, const Item* before);
    [[nodiscard]] bool shares_key() const { return key_size_ > own_key_size_max && has_past_; }
    [[nodiscard]] const SharedKey* shared_key() const {  // requires: shares_key()
      const SharedKey* key = nullptr;
      std::memcpy(static_cast<void*>(&key), text(), key_pointer_size);
      return key;
    }
    [[nodiscard]] const Item* step_towards(std::uint64_t revision) const;
    [[nodiscard]] Past past_after(const NewItem& fresh) const;
    // The size of the data members without padding. The variable part of the item begins directly after them, because
    // padding would cost four bytes for each key.
    static constexpr std::size_t members_size = 20;
    [[nodiscard]] const char* rest() const { return reinterpret_cast<const char*>(this) + members_size; }
    [[nodiscard]] std::size_t past_size() const { return has_past_ ? sizeof(Past) : 0; }
    [[nodiscard]] const char* text() const { return rest() + past_size() + (has_owner_ ? sizeof(std::uint64_t) : 0); }
    [[nodiscard]] Past past() const {  // requires: has_past_
      Past past;
      std::memcpy(static_cast<void*>(&past), rest(), sizeof past);
      return past;
    }

    std::uint64_t revision_;
    mutable std::atomic<std::uint32_t> holders_ = 1;
    std::uint32_t key_size_ : 28;
    std::uint32_t has_owner_ : 1;
    std::uint32_t has_past_ : 1;
    std::uint32_t is_deletion_ : 1;
    std::uint32_t value_size_;
  };

  CowMap() = default;
  CowMap(const CowMap& other);  // shares all nodes
  CowMap(CowMap&& other) noexcept;
  CowMap& operator=(CowMap other) noexcept;
  ~CowMap();

  [[nodiscard]] std::size_t size() const { return size_; }
  // The total size of all items, as the quota counts it.
  [[nodiscard]] Growth quota_bytes() const { return quota_bytes_; }
  [[nodiscard]] std::uint64_t database_bytes() const { return database_bytes_; }
  // The sum of the digests of all items, so the order of insertion does not matter.
  [[nodiscard]] std::uint64_t digest() const { return digest_; }

  // Returns the item of the key, or null if the key does not exist. The item is valid until the map is changed.
  [[nodiscard]] const Item* find(BytesView key) const;

  // put() and erase() return the previous owner of the key (0 if it had none), or nullopt if the key did not exist.
  // Requires: the key is smaller than 256 MiB, and the value is smaller than 4 GiB.
  std::optional<std::uint64_t> put(BytesView key, std::uint64_t revision, BytesView value, std::uint64_t owner = 0,
                                   std::shared_ptr<const void> buffer = {});
  std::optional<std::uint64_t> erase(BytesView key);

  // The result of exchange(). `before` is the replaced item. The caller owns that item, and must drop it when no reader
  // needs it.
  struct Exchanged {
    const Item* now;
    const Item* before;  // null: the key is new
  };
  // Inserts or replaces an item. If the key is not in this map, `below` becomes the new item's predecessor. `below` is
  // null, or the key's last item in another map, such as its tombstone in the map of deleted keys.
  Exchanged exchange(const NewItem& fresh, const Item* below = nullptr);
  const Item* take(BytesView key);  // removes and returns the item; null if there is none
  void clear();

 private:
  struct Node;
  struct Placed;
  // The maximum height of the B-tree. Every node, except at the right edge, is at least a quarter full, so a higher
  // tree would not fit into any memory.
  static constexpr std::size_t height_max = 12;

 public:
  // A position between two items. Valid until the map is changed.
  class Cursor {
   public:
    Cursor(const Node* root, BytesView key, bool after_equal);

    // Returns the next item; null at the end.
    [[nodiscard]] const Item* item() const;
    // Requires: item() is not null.
    void advance();

   private:
    struct Step {
      const Node* node = nullptr;
      std::size_t at = 0;
    };
    void leave_full_nodes();

    std::array<Step, height_max> steps_;
    std::size_t depth_ = 0;  // the number of `steps_` in use; 0 if the cursor is at the end
  };
  [[nodiscard]] Cursor begin() const { return lower_bound({}); }
  // Returns the position before the first item whose key is not less than `key`.
  [[nodiscard]] Cursor lower_bound(BytesView key) const { return Cursor(root_, key, false); }
  // Returns the position before the first item whose key is greater than `key`.
  [[nodiscard]] Cursor upper_bound(BytesView key) const { return Cursor(root_, key, true); }

  // The number of keys that are less than `key`. Reads one path of the tree.
  [[nodiscard]] std::uint64_t count_before(BytesView key) const;
  // Calls `visit` for the items in `keys` whose Item::entered() is after `revision`. Skips subtrees without such items.
  void visit_entered_after(std::uint64_t revision, Keys keys, const std::function<void(const Item&)>& visit) const;

 private:
  static Placed place(Node*& slot, const NewItem& fresh, const Item* below, bool is_last);
  static const Item* remove(Node*& slot, BytesView key);

  Node* root_ = nullptr;  // null if the map is empty
  std::size_t size_ = 0;
  std::uint64_t digest_ = 0;
  Growth quota_bytes_;
  std::uint64_t database_bytes_ = 0;
};

}  // namespace zraft::machines
