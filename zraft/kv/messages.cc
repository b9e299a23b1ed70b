// SPDX-License-Identifier: Apache-2.0
//
// The format is described in messages.h.
#include "zraft/kv/messages.h"

#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include "zraft/base/fields.h"
#include "zraft/kv/put_view.h"

namespace zraft::kv {
namespace {

constexpr std::uint8_t put_number = 1;
constexpr std::uint8_t transaction_number = 5;

// The type of a message is its position in its variant, from 1.
static_assert(is_alternative<put_number, Command, Put> && is_alternative<2, Command, Delete> &&
              is_alternative<3, Command, CompareAndPut> && is_alternative<4, Command, CompareAndDelete> &&
              is_alternative<transaction_number, Command, Transaction>);
static_assert(is_alternative<1, Outcome, Done> && is_alternative<2, Outcome, Conflict> &&
              is_alternative<3, Outcome, Refused>);
static_assert(is_alternative<1, Query, Get> && is_alternative<2, Query, Scan> && is_alternative<3, Query, Count>);
static_assert(is_alternative<1, Answer, Absent> && is_alternative<2, Answer, Found> &&
              is_alternative<3, Answer, Page> && is_alternative<4, Answer, Counted>);
static_assert(is_alternative<put_number, Event, PutEvent> && is_alternative<2, Event, DeletedEvent>);

struct MessageFields {
  static void list(Is<Put> auto& self, auto& fields) { fields(self.key, self.value); }
  static void list(Is<Delete, Get> auto& self, auto& fields) { fields(self.key); }
  static void list(Is<CompareAndPut> auto& self, auto& fields) { fields(self.key, self.expected, self.value); }
  static void list(Is<CompareAndDelete> auto& self, auto& fields) { fields(self.key, self.version); }
  static void list(Is<Condition> auto& self, auto& fields) {
    using What = Condition::What;
    fields(self.key, self.what);
    fields.check(What::absent <= self.what && self.what <= What::has_version);
    if (self.what == What::has_value) fields(self.value);
    if (self.what == What::has_version) fields(self.version);
  }
  static void list(Is<Write> auto& self, auto& fields) { fields(self.key, self.value); }
  static void list(Is<Transaction> auto& self, auto& fields) { fields(self.conditions, self.writes); }

  static void list(Is<Done> auto& self, auto& fields) { fields(self.version, self.existed); }
  static void list(Is<Conflict> auto& self, auto& fields) { fields(self.condition, self.actual); }
  static void list(Is<Refused> auto& self, auto& fields) { fields(self.error); }

  static void list(Is<Scan> auto& self, auto& fields) { fields(self.prefix, self.start_after, self.limit); }
  static void list(Is<Count> auto& self, auto& fields) { fields(self.prefix); }

  static void list(Is<Absent> auto&, auto&) {}
  static void list(Is<Found, PutEvent> auto& self, auto& fields) { fields(self.version, self.owner, self.value); }
  static void list(Is<KeyValue> auto& self, auto& fields) { fields(self.version, self.owner, self.key, self.value); }
  static void list(Is<Page> auto& self, auto& fields) { fields(self.more, self.items); }
  static void list(Is<Counted> auto& self, auto& fields) { fields(self.count); }
  static void list(Is<DeletedEvent> auto& self, auto& fields) { fields(self.version, self.expired); }
};

// `code` depends on the sender: bad_request for a client, corrupt for a server.
template <class T>
Result<T> decode(BytesView bytes, const std::string& kind, Code code) {
  T value;
  if (decode_fields<MessageFields>(bytes, value)) return value;
  const std::string side = code == Code::bad_request ? "client" : "server";
  return fail(code, "cannot decode the " + kind + " of the key-value store: check whether the " + side +
                        " has a newer version");
}

Result<> check_key(const Bytes& key) {
  if (!key.empty()) return {};
  return fail(Code::bad_request, "the key is empty: a key has at least one byte");
}

Result<> check_transaction(const Transaction& command) {
  for (const Condition& condition : command.conditions) {
    if (auto ok = check_key(condition.key); !ok) return ok;
  }
  std::set<BytesView> written;
  for (const Write& one : command.writes) {
    if (auto ok = check_key(one.key); !ok) return ok;
    if (!written.insert(one.key).second) {
      return fail(Code::bad_request, "the transaction writes the key " + one.key + " twice: write it once");
    }
  }
  return {};
}

}  // namespace

Result<> check(const Command& command) {
  return std::visit(
      [](const auto& any) {
        if constexpr (std::is_same_v<decltype(any), const Transaction&>) {
          return check_transaction(any);
        } else {
          return check_key(any.key);
        }
      },
      command);
}

bool has_more_operations(BytesView command, std::size_t most) {
  Decoder in(command);
  if (command.size() <= most || in.u8() != transaction_number) return false;
  FieldReader<MessageFields> fields{in};
  const std::size_t conditions = in.u32();
  for (std::size_t left = conditions <= most ? conditions : 0; left > 0 && !in.failed(); --left) {
    Condition skipped;
    fields(skipped);
  }
  return conditions > most || conditions + in.u32() > most;
}

Error not_a_store() {
  return {Code::unsupported, "the group is not a key-value store: use a client for its state machine"};
}

Bytes encode(const Command& command) { return encode_fields<MessageFields>(command); }
Bytes encode(const Outcome& outcome) { return encode_fields<MessageFields>(outcome); }
Bytes encode(const Query& query) { return encode_fields<MessageFields>(query); }
Bytes encode(const Answer& answer) { return encode_fields<MessageFields>(answer); }
Bytes encode(const Event& event) { return encode_fields<MessageFields>(event); }
Bytes encode_put_event(std::uint64_t version, std::uint64_t owner, BytesView value) {
  return encode_fields<MessageFields>(put_number, version, owner, value);
}

Result<Command> decode_command(BytesView bytes) { return decode<Command>(bytes, "command", Code::bad_request); }
Result<Outcome> decode_outcome(BytesView bytes) { return decode<Outcome>(bytes, "outcome", Code::corrupt); }
Result<Query> decode_query(BytesView bytes) { return decode<Query>(bytes, "query", Code::bad_request); }
Result<Answer> decode_answer(BytesView bytes) { return decode<Answer>(bytes, "answer", Code::corrupt); }
Result<Event> decode_event(BytesView bytes) { return decode<Event>(bytes, "event", Code::corrupt); }

}  // namespace zraft::kv
