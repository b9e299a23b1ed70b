// SPDX-License-Identifier: Apache-2.0
//
// See revisions.h.
#include "zraft/kv/revisions.h"

#include <algorithm>
#include <string>

#include "zraft/base/fields.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/put_view.h"

namespace zraft::kv {
namespace {

constexpr char command_tag = 6;
constexpr char query_tag = 4;
constexpr char result_tag = 4;

// Variant tags and list lengths of the encoding. The fast paths below use them to read and write messages without
// building the structs.
constexpr std::uint8_t native_put_number = 1;
constexpr std::uint8_t txn_number = 1;
constexpr std::uint8_t txn_result_number = 2;
constexpr std::uint8_t range_operation_number = 1;
constexpr std::uint8_t put_operation_number = 2;
constexpr std::uint32_t no_element = 0;
constexpr std::uint32_t one_element = 1;
static_assert(is_alternative<native_put_number, Command, Put> && is_alternative<txn_number, RevisionCommand, Txn> &&
              is_alternative<txn_number, RevisionQuery, Txn> &&
              is_alternative<txn_result_number, RevisionOutcome, TxnResult> &&
              is_alternative<range_operation_number, decltype(Operation::what), RangeOperation> &&
              is_alternative<put_operation_number, decltype(Operation::what), PutOperation> &&
              is_alternative<put_operation_number, decltype(OperationResult::what), PutResult>);

// Reads the start of a command or query, after its first byte. True if the message is a Txn without comparisons, and
// its `then` branch is a single operation with the variant tag `number`.
bool begins_lone_operation(Decoder& in, std::uint8_t number) {
  return in.u8() == txn_number && in.u32() == no_element && in.u32() == one_element && in.u8() == number;
}

struct FieldsWithoutValues {
  static void list(auto& message, auto& fields) { message.list(message, fields); }
  static void list(PutOperation& put, auto& fields) {
    BytesView value;
    PutOperation::list(put, value, fields);
  }
};

template <class Message>
Bytes encode_as(char tag, const Message& message) {
  return encode_fields<OwnFields>(tag, message);
}

template <class Message, class Lists = OwnFields>
Result<Message> decode_as(char tag, BytesView bytes, const char* kind, Code code) {
  Result<Message> message;
  if (!bytes.starts_with(tag) || !decode_fields<Lists>(bytes.substr(1), *message)) {
    const std::string side = code == Code::bad_request ? "client" : "server";
    message = fail(code, std::string("cannot decode the ") + kind + " about revisions: check whether the " + side +
                             " has a newer version");
  }
  return message;
}

}  // namespace

KeyRange KeyRange::of_prefix(BytesView prefix) {
  const std::size_t last = prefix.find_last_not_of('\xff');
  if (last == BytesView::npos) return {.key = Bytes(prefix), .end = Bytes(no_end)};
  KeyRange range{.key = Bytes(prefix), .end = Bytes(prefix.substr(0, last + 1))};
  range.end.back() = static_cast<char>(static_cast<unsigned char>(range.end.back()) + 1);
  return range;
}

BytesView KeyRange::common_start() const {
  if (end.empty()) return key;
  if (end == no_end) return {};
  const auto [in_key, in_end] = std::ranges::mismatch(key, end);
  const auto length = static_cast<std::size_t>(in_key - key.begin());
  // The range of a prefix ends at the prefix with its last byte incremented: "app" to "apq".
  const bool ends_after_prefix = in_key != key.end() && in_end != end.end() && in_end + 1 == end.end() &&
                                 static_cast<unsigned char>(*in_key) + 1 == static_cast<unsigned char>(*in_end);
  return BytesView(key).substr(0, length + (ends_after_prefix ? 1 : 0));
}

bool is_read_only(const Txn& operations) {
  const auto reads = [](const Operation& one) {
    const auto* inner = std::get_if<Txn>(&one.what);
    return inner == nullptr ? std::holds_alternative<RangeOperation>(one.what) : is_read_only(*inner);
  };
  return std::ranges::all_of(operations.then, reads) && std::ranges::all_of(operations.otherwise, reads);
}

Bytes encode(const RevisionCommand& command) { return encode_as(command_tag, command); }
Bytes encode(const RevisionOutcome& outcome) { return encode_as(result_tag, outcome); }
Bytes encode(const RevisionQuery& query) { return encode_as(query_tag, query); }
Bytes encode(const RevisionAnswer& answer) { return encode_as(result_tag, answer); }

std::optional<PutView> view_put(BytesView bytes) {
  Decoder in(bytes);
  const std::uint8_t tag = in.u8();
  const bool is_native = tag == native_put_number;
  const bool is_one_put = is_native || (tag == command_tag && begins_lone_operation(in, put_operation_number));
  if (!is_one_put) return std::nullopt;
  const BytesView key = in.bytes();
  const BytesView value = in.bytes();
  const bool is_plain =
      is_native || (in.i64() == 0 && !in.boolean() && !in.boolean() && !in.boolean() && in.u32() == 0);
  return is_plain && in.ok() && !key.empty() ? std::optional(PutView{key, value}) : std::nullopt;
}

Bytes encode_put_txn(PutView put) {
  return encode_listed<OwnFields>([put](auto fields) {
    const PutOperation options;
    fields(command_tag, txn_number, no_element, one_element, put_operation_number, put.key, put.value);
    fields(options.lease, options.keeps_value, options.keeps_owner, options.wants_previous, no_element);
  });
}

Bytes encode_put_outcome(std::int64_t revision) {
  constexpr bool has_held = true;
  return encode_fields<OwnFields>(result_tag, txn_result_number, revision, has_held, one_element, put_operation_number,
                                  PutResult{.revision = revision});
}

bool is_read_of_one_key(BytesView bytes) {
  static const std::size_t size_without_key =
      encode(RevisionQuery(Txn{.then = std::vector<Operation>(1), .otherwise = {}})).size();
  Decoder in(bytes);
  if (in.u8() != query_tag || !begins_lone_operation(in, range_operation_number)) return false;
  // A non-empty range end or `otherwise` branch would make the query longer than this.
  return bytes.size() == size_without_key + in.bytes().size();
}

bool is_configure(BytesView bytes) {
  constexpr char configure_number = 8;
  static_assert(is_alternative<configure_number, RevisionCommand, Configure>);
  return is_revision_command(bytes) && bytes.substr(1).starts_with(configure_number);
}

bool is_set_alarm(BytesView bytes) {
  constexpr char alarm_number = 9;
  static_assert(is_alternative<alarm_number, RevisionCommand, SetAlarm>);
  return is_revision_command(bytes) && bytes.substr(1).starts_with(alarm_number);
}

bool is_account_command(BytesView bytes) {
  constexpr char first_number = 10;
  static_assert(is_alternative<first_number, RevisionCommand, ChangeAccounts> &&
                is_alternative<first_number + 2, RevisionCommand, RenewTokens>);
  return is_revision_command(bytes) && bytes.size() > 1 && bytes[1] >= first_number && bytes[1] <= first_number + 2;
}

bool is_checkpoint(BytesView bytes) {
  constexpr char checkpoint_number = 13;
  static_assert(is_alternative<checkpoint_number, RevisionCommand, CheckpointLeases>);
  return is_revision_command(bytes) && bytes.substr(1).starts_with(checkpoint_number);
}

bool is_hold(BytesView bytes) {
  constexpr char hold_number = 11;
  static_assert(is_alternative<hold_number, RevisionQuery, Hold>);
  return is_revision_query(bytes) && bytes.substr(1).starts_with(hold_number);
}

bool is_renewing_query(BytesView bytes) {
  constexpr char renewal_number = 12;
  static_assert(is_alternative<renewal_number, RevisionQuery, RenewLeases>);
  return is_revision_query(bytes) && bytes.substr(1).starts_with(renewal_number);
}

bool is_urgent(BytesView bytes) {
  constexpr char renewal_number = 4;
  constexpr char tokens_number = 12;
  static_assert(is_alternative<renewal_number, RevisionCommand, RenewLeases> &&
                is_alternative<tokens_number, RevisionCommand, RenewTokens>);
  if (is_revision_command(bytes)) return bytes.size() > 1 && (bytes[1] == renewal_number || bytes[1] == tokens_number);
  if (!is_revision_query(bytes)) return false;
  const auto is_one = []<class Kind>([[maybe_unused]] const Kind& any) {
    if constexpr (Is<Kind, ReadLease>) return !any.wants_keys;
    return Is<Kind, RenewLeases, Needs, ReadLeaseStart, ReadOverview>;
  };
  const Result<RevisionQuery> query = decode_revision_query(bytes);
  return query && std::visit(is_one, *query);
}

bool is_revision_command(BytesView bytes) { return bytes.starts_with(command_tag); }
bool is_revision_query(BytesView bytes) { return bytes.starts_with(query_tag); }

Result<RevisionCommand> decode_revision_command(BytesView bytes) {
  return decode_as<RevisionCommand>(command_tag, bytes, "command", Code::bad_request);
}
Result<RevisionCommand> decode_revision_command_without_values(BytesView bytes) {
  return decode_as<RevisionCommand, FieldsWithoutValues>(command_tag, bytes, "command", Code::bad_request);
}
Result<RevisionOutcome> decode_revision_outcome(BytesView bytes) {
  return decode_as<RevisionOutcome>(result_tag, bytes, "outcome", Code::corrupt);
}
Result<RevisionQuery> decode_revision_query(BytesView bytes) {
  return decode_as<RevisionQuery>(query_tag, bytes, "query", Code::bad_request);
}
Result<RevisionAnswer> decode_revision_answer(BytesView bytes) {
  return decode_as<RevisionAnswer>(result_tag, bytes, "answer", Code::corrupt);
}

}  // namespace zraft::kv
