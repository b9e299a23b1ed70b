// SPDX-License-Identifier: Apache-2.0
//
// See large_answer.h. Protobuf allows the fields of a message in any order, so each list follows the other fields of
// its response:
//
//   TxnResponse { header  succeeded  ResponseOp { RangeResponse { header  more  count  KeyValue ... } }  ... }
//   '--------------------------- List::before ---------------------------------------' '-- List --'     `rest_`
#include "zraft/etcd/calls/large_answer.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <compare>
#include <deque>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/etcd/calls/bulk.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"

namespace zraft::etcd {
namespace {

using google::protobuf::io::CodedOutputStream;
using Pace = PagedReads::Pace;
using SortedBy = kv::RangeOperation::SortedBy;

// The most keys in one page of a sorted list. Each of these keys needs a range operation of its own.
constexpr std::size_t keys_per_page_max = 2'000;

// Returns the protobuf tag and length that precede a nested message. Requires: field < 16.
Bytes field_head(int field, std::size_t length) {
  constexpr int has_length = 2;  // the wire type
  std::array<std::uint8_t, 11> head{static_cast<std::uint8_t>(field << 3 | has_length)};
  return {head.data(), CodedOutputStream::WriteVarint64ToArray(length, &head[1])};
}

std::size_t field_size(std::size_t length) { return 1 + CodedOutputStream::VarintSize64(length) + length; }

std::size_t encoded_size(kv::MvccKeyValue&& item, mvccpb::KeyValue& scratch) {
  fill(scratch, std::move(item));
  return field_size(scratch.ByteSizeLong());
}

void append_items(std::vector<kv::MvccKeyValue>&& items, int field, Bytes& out) {
  mvccpb::KeyValue message;
  for (kv::MvccKeyValue& item : items) {
    fill(message, std::move(item));
    out += field_head(field, message.ByteSizeLong());
    static_cast<void>(message.AppendToString(&out));  // fails only above 2 GiB
  }
}

struct SortedKey {
  Bytes key;
  std::int64_t rank = 0;
  Bytes value = {};      // set only if the list is sorted by value
  std::size_t size = 0;  // encoded size of the item, with its value
};

std::int64_t rank_of(const kv::MvccKeyValue& item, SortedBy order) {
  if (order == SortedBy::value) return 0;
  if (order == SortedBy::writes) return item.writes;
  return order == SortedBy::create_revision ? item.create_revision.value : item.mod_revision.value;
}

struct KeptPage {
  Bytes encoded;
  node::Allowance::Share share;
};

// The key-value pairs (bulk) of one operation's result.
struct List {
  [[nodiscard]] int field() const {
    if (std::holds_alternative<kv::RangeResult>(bulk.result->what)) return pb::RangeResponse::kKvsFieldNumber;
    if (std::holds_alternative<kv::PutResult>(bulk.result->what)) return pb::PutResponse::kPrevKvFieldNumber;
    return pb::DeleteRangeResponse::kPrevKvsFieldNumber;
  }
  // Sorts `keys` as the store does: ties stay in key order.
  void order();
  void sort();  // like order(), but also applies the limit and adds up `size`

  Bulk bulk;
  Bytes before = {};     // the bytes of the answer between the previous list and this list
  std::size_t size = 0;  // the encoded size of the list; while it is being sent, the bytes that remain
  bool has_more = false;
  bool is_kept = true;  // true while `pages` caches every page that was read so far
  std::deque<KeptPage> pages = {};
  std::deque<SortedKey> keys = {};
  std::size_t bytes_of_keys = 0;
  node::Allowance::Share share_of_keys = {};
};

std::size_t memory_of(const SortedKey& key) { return sizeof key + key.key.size() + key.value.size(); }

void List::order() {
  const kv::RangeOperation& range = bulk.range;
  if (range.sorted_by == SortedBy::key && range.limit <= 0) return static_cast<void>(std::ranges::reverse(keys));
  std::ranges::sort(keys, [&range](const SortedKey& a, const SortedKey& b) {
    if (range.sorted_by == SortedBy::key) return b.key < a.key;
    const std::strong_ordering order = a.rank == b.rank ? a.value <=> b.value : a.rank <=> b.rank;
    return std::is_eq(order) ? a.key < b.key : std::is_lt(order) != range.is_descending;
  });
}

void List::sort() {
  const kv::RangeOperation& range = bulk.range;
  order();
  has_more = range.limit > 0 && std::ssize(keys) > range.limit;
  if (has_more) keys.resize(static_cast<std::size_t>(range.limit));
  for (const SortedKey& key : keys) size += key.size;
}

// The parts of an answer in order. Each part is encoded bytes, or a placeholder for a list.
using Layout = std::vector<std::variant<Bytes, List*>>;

std::size_t size_of(const Layout& layout) {
  std::size_t size = 0;
  for (const auto& part : layout) {
    const auto* bytes = std::get_if<Bytes>(&part);
    size += bytes == nullptr ? std::get<List*>(part)->size : bytes->size();
  }
  return size;
}

// One answer in progress. The callbacks of its reads own this object.
class LargeAnswer : public std::enable_shared_from_this<LargeAnswer> {
 public:
  LargeAnswer(LargeAnswers shared, std::shared_ptr<Answers> answers, std::shared_ptr<HeldState> held,
              const kv::Txn& request, kv::TxnResult result, LargeAnswers::Shape shape)
      : shared_(std::move(shared)),
        answers_(std::move(answers)),
        held_(std::move(held)),
        result_(std::move(result)),
        shape_(shape),
        has_written_(!is_read_only(request)) {
    for (Bulk& bulk : missing_bulk(request, result_)) lists_.push_back({.bulk = std::move(bulk)});
  }

  void begin();

 private:
  void measure_next();
  void measure(kv::RangeResult page);
  void remember_keys(kv::RangeResult page);
  void begin_sending();
  [[nodiscard]] Layout layout_of(kv::OperationResult& result, bool is_outermost);
  [[nodiscard]] Layout layout_of(kv::TxnResult& result, bool is_outermost);
  void send_next();
  void send_kept();
  void send_sorted();
  void send_page(BytesView encoded);
  void end_list();
  void fail(Status why);

  const LargeAnswers shared_;
  const std::shared_ptr<Answers> answers_;
  const std::shared_ptr<HeldState> held_;
  kv::TxnResult result_;
  const LargeAnswers::Shape shape_;
  const bool has_written_;
  std::vector<List> lists_;
  std::size_t at_ = 0;        // index of the list that is being measured or sent
  std::size_t measured_ = 0;  // total size of the lists before `at_`
  Bytes rest_;                // the bytes of the answer after the last list
  // The memory reserved for key-value pairs that stay in a write's result because the history cannot supply them.
  node::Allowance::Share own_bulk_;
  bool has_failed_ = false;
};

// --- the first pass ---

void LargeAnswer::begin() {
  if (const std::size_t bytes = has_written_ ? bulk_bytes(result_) : 0; bytes > shared_.reads.page_bytes()) {
    own_bulk_ = shared_.sorted_bytes.take(bytes);
    if (own_bulk_ == nullptr) {
      return fail({.code = Status::Code::unavailable, .text = "this node has no memory for it"});
    }
  }
  measure_next();
}

void LargeAnswer::measure_next() {
  if (measured_ > answer_bytes_max) return fail(answer_too_large(measured_));
  if (at_ == lists_.size()) {
    if (own_bulk_ == nullptr) return begin_sending();
    return shared_.reads.await_client(answers_, [self = shared_from_this()] { self->begin_sending(); });
  }
  const Bulk& bulk = lists_[at_].bulk;
  kv::RangeOperation range = bulk.range;
  if (!is_in_key_order(range)) {
    // Reads one item more than the limit, as the store does, to learn whether more exist.
    range.limit = range.has_limit_first && range.limit > 0 && range.limit < INT64_MAX ? range.limit + 1 : 0;
    range.without_values = range.without_values && range.sorted_by != SortedBy::value;
    range.sorted_by = SortedBy::key;
    range.is_descending = false;
  } else if (auto* first = std::get_if<kv::RangeResult>(&bulk.result->what); first != nullptr && first->is_cut) {
    continue_after(*first, range);
    measure({.items = std::exchange(first->items, {})});
  }
  const auto self = shared_from_this();
  shared_.reads.read_held(
      answers_, held_, std::move(range), [self](kv::RangeResult page) { self->measure(std::move(page)); },
      [self](auto done) {
        if (!done) return self->fail(std::move(done.error()));
        if (self->has_failed_) return;
        List& list = self->lists_[self->at_++];
        if (!is_in_key_order(list.bulk.range)) list.sort();
        self->measured_ += list.size;
        self->measure_next();
      });
}

void LargeAnswer::measure(kv::RangeResult page) {
  List& list = lists_[at_];
  if (has_failed_) return;
  if (!is_in_key_order(list.bulk.range)) return remember_keys(std::move(page));
  list.has_more = page.has_more;
  if (!list.is_kept) {
    mvccpb::KeyValue scratch;
    for (kv::MvccKeyValue& item : page.items) list.size += encoded_size(std::move(item), scratch);
    return;
  }
  Bytes encoded;
  append_items(std::move(page.items), list.field(), encoded);
  encoded.shrink_to_fit();
  list.size += encoded.size();
  node::Allowance::Share share = shared_.kept_bytes.take(encoded.size());
  list.is_kept = share != nullptr;
  if (!list.is_kept) return list.pages.clear();
  list.pages.push_back({.encoded = std::move(encoded), .share = std::move(share)});
}

void LargeAnswer::remember_keys(kv::RangeResult page) {
  List& list = lists_[at_];
  const kv::RangeOperation& range = list.bulk.range;
  mvccpb::KeyValue scratch;
  for (kv::MvccKeyValue& item : page.items) {
    SortedKey& key = list.keys.emplace_back(SortedKey{.key = item.key, .rank = rank_of(item, range.sorted_by)});
    if (range.sorted_by == SortedBy::value) key.value = item.value;
    if (range.without_values) item.value.clear();
    key.size = encoded_size(std::move(item), scratch);
    list.bytes_of_keys += memory_of(key);
  }
  // Drops the keys beyond the limit to save memory, but keeps one extra key to show that more exist.
  if (range.limit > 0 && std::ssize(list.keys) / 2 > range.limit) {
    list.order();
    for (; std::ssize(list.keys) > range.limit + 1; list.keys.pop_back()) {
      list.bytes_of_keys -= memory_of(list.keys.back());
    }
  }
  list.share_of_keys = nullptr;
  list.share_of_keys = shared_.sorted_bytes.take(list.bytes_of_keys);
  if (list.share_of_keys != nullptr) return;
  list.keys.clear();
  fail({.code = Status::Code::resource_exhausted,
        .text = "this node sorts too many keys now: read fewer, or read them in the order of the keys"});
}

// --- the layout ---

Layout LargeAnswer::layout_of(kv::OperationResult& result, bool is_outermost) {
  if (auto* inner = std::get_if<kv::TxnResult>(&result.what)) return layout_of(*inner, is_outermost);
  List* const list = at_ < lists_.size() && lists_[at_].bulk.result == &result ? &lists_[at_++] : nullptr;
  Layout layout;
  const auto add = [&](auto response, auto& from) {
    fill(response, std::move(from));
    if (is_outermost) shared_.group.complete(*response.mutable_header());
    layout.emplace_back(response.SerializeAsString());
  };
  if (auto* range = std::get_if<kv::RangeResult>(&result.what)) {
    if (list != nullptr) range->has_more = list->has_more;
    add(pb::RangeResponse(), *range);
  } else if (auto* put = std::get_if<kv::PutResult>(&result.what)) {
    add(pb::PutResponse(), *put);
  } else {
    add(pb::DeleteRangeResponse(), std::get<kv::DeleteResult>(result.what));
  }
  if (list != nullptr) layout.emplace_back(list);
  return layout;
}

Layout LargeAnswer::layout_of(kv::TxnResult& result, bool is_outermost) {
  // The field numbers in ResponseOp, in the order of the alternatives of kv::OperationResult.
  constexpr std::array<int, 4> fields = {
      pb::ResponseOp::kResponseRangeFieldNumber, pb::ResponseOp::kResponsePutFieldNumber,
      pb::ResponseOp::kResponseDeleteRangeFieldNumber, pb::ResponseOp::kResponseTxnFieldNumber};
  pb::TxnResponse response;
  response.set_succeeded(result.has_held);
  response.mutable_header()->set_revision(is_outermost ? result.revision.value : 0);
  if (is_outermost) shared_.group.complete(*response.mutable_header());
  Layout layout = {response.SerializeAsString()};
  for (kv::OperationResult& one : result.results) {
    Layout inner = layout_of(one, false);
    const std::size_t size = size_of(inner);
    layout.emplace_back(field_head(pb::TxnResponse::kResponsesFieldNumber, field_size(size)) +
                        field_head(fields.at(one.what.index()), size));
    std::ranges::move(inner, std::back_inserter(layout));
  }
  return layout;
}

// --- the second pass ---

void LargeAnswer::begin_sending() {
  at_ = 0;
  const Layout layout =
      shape_ == LargeAnswers::Shape::transaction ? layout_of(result_, true) : layout_of(result_.results.at(0), true);
  const std::size_t size = size_of(layout);
  if (size > answer_bytes_max) return fail(answer_too_large(size));
  for (const auto& part : layout) {
    if (const auto* bytes = std::get_if<Bytes>(&part)) {
      rest_ += *bytes;
    } else {
      std::get<List*>(part)->before = std::exchange(rest_, {});
    }
  }
  answers_->begin_parts(size);
  at_ = 0;
  send_next();
}

void LargeAnswer::send_next() {
  if (at_ == lists_.size()) {
    answers_->send_part(rest_);
    return answers_->finish({});
  }
  List& list = lists_[at_];
  answers_->send_part(std::exchange(list.before, {}));
  if (!is_in_key_order(list.bulk.range)) return send_sorted();
  if (list.is_kept) return send_kept();
  const auto self = shared_from_this();
  const auto take = [self, field = list.field()](kv::RangeResult page) {
    Bytes encoded;
    append_items(std::move(page.items), field, encoded);
    self->send_page(encoded);
  };
  shared_.reads.read_held(
      answers_, held_, list.bulk.range, take,
      [self](auto done) { done ? self->end_list() : self->fail(std::move(done.error())); }, Pace::of_client);
}

void LargeAnswer::send_kept() {
  shared_.reads.await_client(answers_, [self = shared_from_this()] {
    std::deque<KeptPage>& pages = self->lists_[self->at_].pages;
    self->send_page(pages.front().encoded);
    pages.pop_front();
    pages.empty() ? self->end_list() : self->send_kept();
  });
}

void LargeAnswer::send_sorted() {
  List& list = lists_[at_];
  if (list.keys.empty()) return end_list();
  kv::Txn page;
  for (std::size_t bytes = 0;
       !list.keys.empty() && bytes < shared_.reads.page_bytes() && page.then.size() < keys_per_page_max;
       list.keys.pop_front()) {
    bytes += list.keys.front().size;
    // `page_bytes` marks this as a paged read, to which the store does not apply its size limit for results.
    page.then.emplace_back().what.emplace<kv::RangeOperation>(
        kv::RangeOperation{.keys = {.key = std::move(list.keys.front().key)},
                           .revision = list.bulk.range.revision,
                           .without_values = list.bulk.range.without_values,
                           .without_count = true,
                           .page_bytes = shared_.reads.page_bytes()});
  }
  shared_.reads.read_page(answers_, held_, std::move(page), Pace::of_client, [self = shared_from_this()](auto&& read) {
    if (!read) return self->fail(std::move(read.error()));
    Bytes encoded;
    for (kv::OperationResult& one : read->results) {
      append_items(std::move(std::get<kv::RangeResult>(one.what).items), pb::RangeResponse::kKvsFieldNumber, encoded);
    }
    self->send_page(encoded);
    self->send_sorted();
  });
}

// Sends one page of the current list. Fails if the pages exceed the size that was measured for the list. That happens
// only if the group was replaced meanwhile by another group with the same name.
void LargeAnswer::send_page(BytesView encoded) {
  std::size_t& left = lists_[at_].size;
  if (encoded.size() > left) return fail({.code = Status::Code::aborted, .text = "the group was replaced"});
  left -= encoded.size();
  held_->note_progress();
  answers_->send_part(encoded);
}

void LargeAnswer::end_list() {
  if (lists_[at_].size != 0) fail({.code = Status::Code::aborted, .text = "the group was replaced"});
  if (has_failed_) return;
  ++at_;
  send_next();
}

// Ends the call with an error. If the request has already written, any code but `resource_exhausted` becomes
// `internal`, so that the client does not retry the write.
void LargeAnswer::fail(Status why) {
  if (std::exchange(has_failed_, true)) return;
  if (has_written_ && why.code != Status::Code::resource_exhausted) {
    why = {.code = Status::Code::internal,
           .text = "the request was applied at revision " + std::to_string(result_.revision.value) +
                   ", but its answer cannot be read: " + why.text};
  }
  answers_->finish(std::move(why));
  answers_->end_call();
}

}  // namespace

void LargeAnswers::send(std::shared_ptr<Answers> answers, std::shared_ptr<HeldState> held, const kv::Txn& request,
                        kv::TxnResult result, Shape shape) const {
  answers->set_drained([&paged = reads] { paged.resume(); });
  std::make_shared<LargeAnswer>(*this, std::move(answers), std::move(held), request, std::move(result), shape)->begin();
}

}  // namespace zraft::etcd
