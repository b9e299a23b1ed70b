// SPDX-License-Identifier: Apache-2.0
//
// A sorted map for keys that are mostly inserted and erased in rising order, such as the numbers of writes in flight.
// The items are in a ring buffer, so this order needs no allocation and no search. Any other order works too: erasing
// leaves a hole, and inserting moves the later items. Only insert() and shrink() move items.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

namespace zraft {

template <class T>
class NumberedQueue {
 public:
  // Gives pairs of a number and a reference to its item. Stays valid when other items are erased.
  template <class Owner>
  class Iterator {
   public:
    Iterator(Owner& owner, std::size_t place) : owner_(&owner), place_(place) { skip_holes(); }
    auto operator*() const {
      auto& slot = owner_->slot(place_);
      return std::pair<std::uint64_t, decltype(*slot.item)>(slot.number, *slot.item);
    }
    Iterator& operator++() {
      ++place_;
      skip_holes();
      return *this;
    }
    bool operator==(std::default_sentinel_t /*end*/) const { return place_ >= owner_->end_; }

   private:
    void skip_holes() {
      while (place_ < owner_->end_ && !owner_->slot(place_).item) ++place_;
    }

    Owner* owner_;
    std::size_t place_;
  };

  NumberedQueue() = default;
  NumberedQueue(const NumberedQueue&) = default;
  NumberedQueue(NumberedQueue&& other) noexcept { swap(other); }
  NumberedQueue& operator=(NumberedQueue other) noexcept {
    swap(other);
    return *this;
  }
  ~NumberedQueue() = default;

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  // first_number(), is_after_last() and front() require that the queue is not empty.
  [[nodiscard]] std::uint64_t first_number() const { return slot(begin_).number; }
  // Returns true if `number` directly follows the number of the last item. May wrongly return false if items with
  // higher numbers were erased, but never wrongly returns true.
  [[nodiscard]] bool is_after_last(std::uint64_t number) const {
    return number != 0 && slot(end_ - 1).number == number - 1 && slot(end_ - 1).item;
  }
  [[nodiscard]] T& front() { return *slot(begin_).item; }

  // Returns null if no item has this number.
  [[nodiscard]] const T* find(std::uint64_t number) const {
    const std::size_t place = place_of(number);
    return place < end_ && slot(place).number == number && slot(place).item ? &*slot(place).item : nullptr;
  }
  [[nodiscard]] T* find(std::uint64_t number) { return const_cast<T*>(std::as_const(*this).find(number)); }
  [[nodiscard]] bool contains(std::uint64_t number) const { return find(number) != nullptr; }

  // Constructs an item from `arguments`. It replaces any item with the same number.
  template <class... Arguments>
  T& insert(std::uint64_t number, Arguments&&... arguments) {
    const bool is_next = end_ - begin_ < capacity_ && (begin_ == end_ || slot(end_ - 1).number < number);
    Slot& chosen = is_next ? slot(end_++) : make_room_for(number);
    chosen.number = number;
    ++size_;
    return chosen.item.emplace(std::forward<Arguments>(arguments)...);
  }
  // Requires: the item exists, and its destructor does not use this queue.
  void erase(std::uint64_t number) { erase_at(place_of(number)); }
  // Erases all items up to and including `number`, and calls `before_erase` with each. Returns how many it has erased.
  std::size_t erase_up_to(std::uint64_t number, const auto& before_erase) {
    Slot* const ring = slots_.data();
    const std::size_t mask = capacity_ - 1;
    std::size_t count = 0;
    std::size_t place = begin_;
    for (const std::size_t end = end_; place < end; ++place) {
      Slot& first = ring[place & mask];
      if (!first.item) continue;
      if (number < first.number) break;
      before_erase(first.number, std::as_const(*first.item));
      first.item.reset();
      ++count;
    }
    begin_ = place;
    size_ -= count;
    if (capacity_ > slots_kept) shrink();
    return count;
  }
  // Frees the ring if the queue is empty. Without this call, a small ring stays allocated for the next items.
  void shrink() {
    if (empty()) *this = NumberedQueue();
  }

  [[nodiscard]] auto begin() { return Iterator(*this, begin_); }
  [[nodiscard]] auto begin() const { return Iterator(*this, begin_); }
  // The first item whose number is at least `number`.
  [[nodiscard]] auto from(std::uint64_t number) { return Iterator(*this, place_of(number)); }
  [[nodiscard]] auto from(std::uint64_t number) const { return Iterator(*this, place_of(number)); }
  // The last item whose number is below `number`.
  [[nodiscard]] auto before(std::uint64_t number) const {
    std::size_t place = place_of(number);
    while (place > begin_ && !slot(place - 1).item) --place;
    return Iterator(*this, place == begin_ ? end_ : place - 1);
  }
  [[nodiscard]] std::default_sentinel_t end() const { return {}; }

 private:
  struct Slot {
    std::uint64_t number = 0;
    std::optional<T> item;  // nullopt if the item was erased (a hole), or if the slot is not in use

    void take(Slot& other) {  // Requires: this slot is empty
      number = other.number;
      if (other.item) item.emplace(std::move(*other.item));
      other.item.reset();
    }
  };
  static constexpr std::size_t slots_kept = 2'048;

  [[nodiscard]] Slot& slot(std::size_t place) { return slots_[place & (capacity_ - 1)]; }
  [[nodiscard]] const Slot& slot(std::size_t place) const { return slots_[place & (capacity_ - 1)]; }

  // Returns the position of the first slot whose number is at least `number`, or `end_` if there is none.
  [[nodiscard]] std::size_t place_of(std::uint64_t number) const {
    if (begin_ == end_ || number <= first_number()) return begin_;
    return slot(end_ - 1).number < number ? end_ : search(number);
  }
  [[nodiscard]] std::size_t search(std::uint64_t number) const {
    std::size_t low = begin_;
    std::size_t high = begin_ + std::min<std::uint64_t>(number - first_number(), end_ - 1 - begin_);
    if (slot(high).number == number) return high;
    while (low < high) {
      const std::size_t middle = low + (high - low) / 2;
      slot(middle).number < number ? low = middle + 1 : high = middle;
    }
    return low;
  }

  // Returns an empty slot at the place of this number.
  Slot& make_room_for(std::uint64_t number) {
    if (end_ - begin_ == capacity_) move_to_ring_of(size_ * 2 < capacity_ ? capacity_ : capacity_ * 2);
    const std::size_t place = place_of(number);
    if (place == end_ || slot(place).number != number) {
      for (std::size_t at = end_++; at > place; --at) slot(at).take(slot(at - 1));
    }
    if (slot(place).item) --size_;
    slot(place).item.reset();
    return slot(place);
  }

  void erase_at(std::size_t place) {
    slot(place).item.reset();
    while (begin_ < end_ && !slot(begin_).item) ++begin_;
    if (--size_ == 0 && capacity_ > slots_kept) shrink();
  }

  // Moves the items to a new ring with `capacity` slots, and leaves out the holes.
  void move_to_ring_of(std::size_t capacity) {
    std::vector<Slot> ring(std::max<std::size_t>(capacity, 1));
    for (std::size_t to = 0; begin_ < end_; ++begin_) {
      if (slot(begin_).item) ring[to++].take(slot(begin_));
    }
    slots_ = std::move(ring);
    capacity_ = slots_.size();
    begin_ = 0;
    end_ = size_;
  }

  void swap(NumberedQueue& other) noexcept {
    slots_.swap(other.slots_);
    std::swap(capacity_, other.capacity_);
    std::swap(begin_, other.begin_);
    std::swap(end_, other.end_);
    std::swap(size_, other.size_);
  }

  std::vector<Slot> slots_;
  std::size_t capacity_ = 0;  // the number of slots: 0 or a power of two
  // The position of the first item, never of an erased one. A position may exceed `capacity_`: slot() wraps it around.
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t size_ = 0;
};

}  // namespace zraft
