// SPDX-License-Identifier: Apache-2.0
//
// See outcome_digest.h. This runs for every entry and takes a few tens of nanoseconds.
#include "zraft/session/outcome_digest.h"

namespace zraft::session {

Result<bool> OutcomeDigest::add(raft::Index index, const node::Outcome& outcome) {
  if (end_ < index) {
    const std::uint64_t before = (index.value - 1) / interval_ * interval_;
    end_ = {before + interval_};
    is_whole_ = index.value == before + 1;
    hash_ = 0;
  }
  if (!is_whole_) return false;
  hash_ = mix(hash_, index.value);
  // The text of a refusal may differ between versions, so only its code counts.
  if (outcome.refusal.code != Code::ok) hash_ = mix(hash_, static_cast<std::uint64_t>(outcome.refusal.code));
  if (!outcome.result.empty()) hash_ = mix_some(hash_, outcome.result);
  for (const node::Change& change : outcome.changes) hash_ = mix_some(mix_some(hash_, change.key), change.event);
  if (!outcome.long_changes) return index == end_;
  const Result<> shown = outcome.long_changes([this](BytesView key, const auto& event) -> Result<> {
    const Result<Bytes> read = event();
    if (!read) return fail(read);
    hash_ = mix_some(mix_some(hash_, key), *read);
    return {};
  });
  if (!shown) return fail(shown);
  return index == end_;
}

std::uint64_t OutcomeDigest::end(std::uint64_t state) const { return mix(hash_, state); }

}  // namespace zraft::session
