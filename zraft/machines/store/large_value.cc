// SPDX-License-Identifier: Apache-2.0
//
// See large_value.h.
#include "zraft/machines/store/large_value.h"

#include <utility>

#include "zraft/machines/store/value_disk.h"

namespace zraft::machines {

class LargeValue::Locked {
 public:
  explicit Locked(const LargeValue& value) : flag_(value.is_locked_) {
    while (flag_.test_and_set(std::memory_order_acquire)) flag_.wait(true, std::memory_order_relaxed);
  }
  ~Locked() {
    flag_.clear(std::memory_order_release);
    flag_.notify_all();
  }
  Locked(const Locked&) = delete;
  Locked& operator=(const Locked&) = delete;

 private:
  std::atomic_flag& flag_;
};

LargeValue::LargeValue(BytesView value, std::shared_ptr<const void> buffer, std::uint32_t head, bool is_hot)
    : holder_(std::move(buffer)),
      data_(value.data()),
      size_(static_cast<std::uint32_t>(value.size())),
      head_(head),
      is_hot_(is_hot) {
  if (holder_ != nullptr) return;
  auto copy = std::make_shared_for_overwrite<char[]>(value.size());
  value.copy(copy.get(), value.size());
  data_ = copy.get();
  holder_ = std::move(copy);
}

LargeValue::LargeValue(const ValuePlace& place, std::uint32_t head)
    : holder_(place.file),
      offset_(place.offset),
      size_(place.size),
      head_(head),
      checksum_(place.checksum),
      is_on_disk_(true) {}

std::variant<Piece, ValuePlace> LargeValue::find() const {
  const Locked locked(*this);
  if (!is_on_disk_) return Piece{holder_, {data_, size_}};
  return ValuePlace{std::static_pointer_cast<const ValueFile>(holder_), offset_, size_, checksum_};
}

void LargeValue::move_to(ValuePlace place) const {
  // Declared before the lock, so that the old buffer or file, which the swap puts here, is freed after the unlock.
  std::shared_ptr<const void> other = std::move(place.file);
  const Locked locked(*this);
  holder_.swap(other);
  offset_ = place.offset;
  checksum_ = place.checksum;
  is_on_disk_ = true;
}

void LargeValue::leave_buffer() const {
  Piece other = piece_of(Bytes(std::get<Piece>(find()).bytes));
  const Locked locked(*this);
  holder_.swap(other.owner);
  data_ = other.bytes.data();
}

}  // namespace zraft::machines
