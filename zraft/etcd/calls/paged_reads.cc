// SPDX-License-Identifier: Apache-2.0
//
// See paged_reads.h.
#include "zraft/etcd/calls/paged_reads.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {
namespace {

constexpr std::uint32_t range_page_bytes = 1U << 20;
constexpr std::size_t collected_bytes_max = std::size_t{128} << 20;

std::size_t size_of(const kv::RangeResult& page) {
  std::size_t bytes = 0;
  for (const kv::Stored& item : page.items) bytes += sizeof item + item.key.size() + item.value.size();
  return bytes;
}

}  // namespace

void continue_after(const kv::RangeResult& page, kv::RangeOperation& range) {
  range.keys.key = page.items.back().key + '\0';
  if (range.revision == 0) range.revision = page.revision;
  if (range.limit > 0) range.limit -= std::ssize(page.items);
  range.without_count = true;
}

void PagedReads::read(std::shared_ptr<const Answers> caller, kv::RangeOperation range, bool is_stale, Take take,
                      Group::Then<kv::Revision> then) {
  range.revision = std::max<kv::Revision>(range.revision, 0);
  // Other orders need all keys at once. The store limits their size.
  if (range.sorted_by == kv::RangeOperation::SortedBy::key && !range.is_descending) range.page_bytes = range_page_bytes;
  const std::uint64_t number = ++last_;
  reads_.emplace(number, Read{.caller = std::move(caller),
                              .range = std::move(range),
                              .is_stale = is_stale,
                              .take = std::move(take),
                              .then = std::move(then)});
  read_page(number);
}

void PagedReads::read_page(std::uint64_t number) {
  const Read& read = reads_.at(number);
  kv::Operations operations;
  operations.then.emplace_back().what.emplace<kv::RangeOperation>(read.range);
  auto then = [this, number, life = lifetime_.watch()](auto answer) {
    if (!life.is_over()) on_page(number, std::move(answer));
  };
  if (read.is_stale) {
    group_.read_here(read.caller.get(), std::move(operations), std::move(then));
  } else {
    group_.read(read.caller.get(), std::move(operations), std::move(then));
  }
}

void PagedReads::on_page(std::uint64_t number, std::expected<kv::RevisionAnswer, Status> answer) {
  if (!answer) return end(number, std::unexpected(answer.error()));
  if (const auto* refusal = std::get_if<kv::Refusal>(&*answer))
    return end(number, std::unexpected(status_of(*refusal)));
  Read& read = reads_.at(number);
  auto& page = std::get<kv::RangeResult>(std::get<kv::OperationsResult>(*answer).results.at(0).what);
  if (read.revision == 0) read.revision = page.revision;
  const bool is_cut = page.is_cut;
  if (is_cut) {
    const std::size_t bytes = size_of(page);
    read.bytes += bytes;
    bytes_ += bytes;
    continue_after(page, read.range);
  }
  read.take(std::move(page));
  if (!is_cut) return end(number, read.revision);
  read.is_waiting = bytes_ > collected_bytes_max && number != reads_.begin()->first;
  if (!read.is_waiting) read_page(number);
}

void PagedReads::end(std::uint64_t number, std::expected<kv::Revision, Status> outcome) {
  auto read = reads_.extract(number);
  bytes_ -= read.mapped().bytes;
  read.mapped().then(std::move(outcome));
  if (bytes_ == 0) return;  // only reads that have collected pages wait
  for (auto& [other, waiting] : reads_) {
    const bool is_oldest = other == reads_.begin()->first;
    if (!waiting.is_waiting || (bytes_ > collected_bytes_max && !is_oldest)) continue;
    waiting.is_waiting = false;
    read_page(other);
  }
}

}  // namespace zraft::etcd
