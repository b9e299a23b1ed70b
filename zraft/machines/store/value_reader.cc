// SPDX-License-Identifier: Apache-2.0
//
// See value_reader.h.
#include "zraft/machines/store/value_reader.h"

#include <algorithm>

#include "zraft/base/checksum.h"

namespace zraft::machines {
namespace {

constexpr std::uint64_t missed_bytes_max = std::uint64_t{32} << 20;  // a trial notes no more
constexpr std::size_t offered_values_max = 8;  // a request for more is a list, which would only empty the cache

}  // namespace

// A later trial of the same request may miss other values, because the store has changed. Its fetch then keeps the
// earlier one.
class ValueReader::Fetch final : public node::Fetch {
 public:
  Fetch(std::vector<ValuePlace> places, std::uint64_t bytes, std::shared_ptr<node::Fetch> earlier)
      : places_(std::move(places)), bytes_(bytes), earlier_(std::move(earlier)) {
    std::ranges::sort(places_, {}, key_of);
    places_.erase(std::ranges::unique(places_, {}, key_of).begin(), places_.end());
  }

  [[nodiscard]] std::uint64_t bytes() const override { return bytes_; }
  [[nodiscard]] std::size_t values() const override { return places_.size(); }
  void announce() const override { announce_values(places_); }

  void run() override {
    values_ = read_values(places_).value_or(Pieces());
    if (values_.size() > offered_values_max) return;
    for (std::size_t at = 0; at < values_.size(); ++at) {
      places_[at].file->disk().cache().offer(key_of(places_[at]), values_[at].bytes);
    }
  }

  [[nodiscard]] static const Piece* find(const node::Fetch* any, ValueCache::Key key) {
    while (const auto* fetch = static_cast<const Fetch*>(any)) {
      const auto place = std::ranges::lower_bound(fetch->places_, key, {}, key_of);
      const auto at = static_cast<std::size_t>(place - fetch->places_.begin());
      if (at < fetch->values_.size() && key_of(*place) == key) return &fetch->values_[at];
      any = fetch->earlier_.get();
    }
    return nullptr;
  }

 private:
  std::vector<ValuePlace> places_;
  const std::uint64_t bytes_;
  const std::shared_ptr<node::Fetch> earlier_;
  Pieces values_;
};

void ValueReader::begin_trial(std::shared_ptr<node::Fetch> fetched) {
  mode_ = Mode::trial;
  fetched_ = std::move(fetched);
  unpin();
}

void ValueReader::begin_pinning() {
  begin_trial();
  mode_ = Mode::pinning;
}

std::shared_ptr<node::Fetch> ValueReader::end_trial() {
  mode_ = Mode::blocking;
  std::shared_ptr<node::Fetch> earlier = std::move(fetched_);
  if (missed_.empty()) return nullptr;
  return std::make_shared<Fetch>(std::exchange(missed_, {}), std::exchange(missed_bytes_, 0), std::move(earlier));
}

Piece ValueReader::read(const LargeValue& value) {
  std::variant<Piece, ValuePlace> found = value.find();
  const auto* place = std::get_if<ValuePlace>(&found);
  Piece piece = place == nullptr ? std::get<Piece>(std::move(found)) : read(value, *place);
  if (mode_ == Mode::pinning) pinned_.emplace_back(&value, piece);
  return piece;
}

Piece ValueReader::read(const LargeValue& value, const ValuePlace& place) {
  if (const Piece* fetched = Fetch::find(fetched_.get(), key_of(place))) return *fetched;
  ValueCache& cache = place.file->disk().cache();
  if (std::optional<Piece> cached = cache.find(key_of(place))) return std::move(*cached);
  if (mode_ != Mode::blocking) {
    if (missed_bytes_ < missed_bytes_max) missed_.push_back(place);
    missed_bytes_ += place.size;
    return {};
  }
  for (const auto& [pinned, piece] : pinned_) {
    if (pinned == &value && piece.bytes.size() == place.size && crc32c(piece.bytes) == place.checksum) return piece;
  }
  Result<Pieces> values = read_values({&place, 1});
  return values ? std::move(values->front()) : Piece();
}

}  // namespace zraft::machines
