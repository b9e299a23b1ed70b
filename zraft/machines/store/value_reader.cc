// SPDX-License-Identifier: Apache-2.0
//
// See value_reader.h.
#include "zraft/machines/store/value_reader.h"

#include <algorithm>

#include "zraft/base/checksum.h"

namespace zraft::machines {
namespace {

// A trial run of a request (begin_trial()) notes the values that are not in memory, for a worker to load. It notes at
// most this many bytes of values.
constexpr std::uint64_t missed_bytes_max = std::uint64_t{32} << 20;
constexpr std::size_t values_of_list_min = 16;

}  // namespace

// Loads the values that a trial run (begin_trial()) did not find in memory. If the store has changed meanwhile, the
// retried request may need a second Fetch. That Fetch keeps the first one alive (`earlier`), so that all loaded values
// stay available.
class ValueReader::Fetch final : public node::Fetch {
 public:
  Fetch(Missed missed, std::shared_ptr<node::Fetch> earlier)
      : places_(std::move(missed.places)),
        bytes_(missed.bytes),
        sought_(std::move(missed.sought)),
        earlier_(std::move(earlier)) {
    std::ranges::sort(places_, {}, key_of);
    places_.erase(std::ranges::unique(places_, {}, key_of).begin(), places_.end());
  }

  [[nodiscard]] std::uint64_t bytes() const override { return bytes_; }
  [[nodiscard]] std::size_t values() const override { return places_.size(); }
  void announce() const override {
    if (places_.size() >= values_of_list_min) {
      for (const ValuePlace& place : places_) place.file->load_around(place.offset);
    }
    announce_values(places_);
  }

  Result<> run() override {
    Result<Pieces> read = read_values(places_);
    if (!read) return fail(read);
    values_ = std::move(*read);
    for (const auto& [slot, place] : sought_) {
      if (const Piece* value = find(this, key_of(place)))
        place.file->disk().cache().add(slot, key_of(place), value->bytes);
    }
    return {};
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
  const std::vector<std::pair<std::uint64_t, ValuePlace>> sought_;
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
  if (!has_missed()) return nullptr;
  return std::make_shared<Fetch>(std::exchange(missed_, {}), std::move(earlier));
}

Result<Piece> ValueReader::read_large(const KvItem& item, bool is_sought) {
  std::variant<Piece, ValuePlace> found = item.large->find();
  const auto* place = std::get_if<ValuePlace>(&found);
  Result<Piece> piece = place == nullptr ? std::get<Piece>(std::move(found)) : read_at(*place, item, is_sought);
  if (piece && mode_ == Mode::pinning) pinned_.emplace_back(item.large, *piece);
  return piece;
}

Result<Piece> ValueReader::read_at(const ValuePlace& place, const KvItem& item, bool is_sought) {
  if (const Piece* fetched = Fetch::find(fetched_.get(), key_of(place))) return *fetched;
  const ValueDisk& disk = place.file->disk();
  const std::uint64_t slot = disk.slot_of(item.key);
  if (std::optional<Piece> cached = disk.cache().find(slot, key_of(place))) return std::move(*cached);
  if (mode_ != Mode::blocking) {
    if (missed_.bytes < missed_bytes_max) missed_.places.push_back(place);
    if (missed_.bytes < missed_bytes_max && is_sought) missed_.sought.emplace_back(slot, place);
    missed_.bytes += place.size;
    return {};
  }
  for (const auto& [pinned, piece] : pinned_) {
    if (pinned == item.large && piece.bytes.size() == place.size && crc32c(piece.bytes) == place.checksum) return piece;
  }
  Result<Pieces> values = read_values({&place, 1});
  if (!values) return fail(values);
  return std::move(values->front());
}

}  // namespace zraft::machines
