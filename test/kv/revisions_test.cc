// SPDX-License-Identifier: Apache-2.0
//
// The messages about revisions and leases: each kind survives encoding and decoding, and no truncated message is valid.
// The samples are the seeds of the fuzzer.
#include "zraft/kv/revisions.h"

#include <gtest/gtest.h>

#include <set>

#include "test/seeds.h"
#include "zraft/kv/put_view.h"

namespace zraft::kv {
namespace {

const MvccKeyValue item{
    .key = "k", .value = "v1", .create_revision = 3, .mod_revision = 12, .writes = 2, .owner = owner_of_lease(7)};
const KeyRange folder{.key = "a/", .end = "a0"};

Txn transaction() {
  const Comparison comparison{.keys = {.key = "k"}, .of = Comparison::Of::value, .value = "v1"};
  return {.comparisons = {comparison, {.keys = folder, .is = Comparison::Is::greater, .number = 1}},
          .then = {{PutOperation{.key = "k", .value = "v2", .lease = 7, .wants_previous = true}},
                   {DeleteOperation{.keys = folder, .wants_previous = true}},
                   {Txn{.then = {{RangeOperation{.keys = {.key = "k"}}}}}}},
          .otherwise = {{RangeOperation{.keys = folder, .revision = 9, .limit = 10}}}};
}

TxnResult transaction_result() {
  return {.revision = 13,
          .has_held = true,
          .results = {{PutResult{.revision = 13, .previous = item}},
                      {DeleteResult{.revision = 13, .deleted = 1, .previous = {item}}},
                      {TxnResult{.revision = 13, .results = {{RangeResult{.items = {item}, .count = 1}}}}}}};
}

std::vector<std::pair<std::string, RevisionCommand>> revision_commands() {
  return {{"transaction", transaction()},
          {"put", Txn{.then = {{PutOperation{.key = "k", .value = "v3"}}}}},
          {"grant", GrantLease{.lease = 8, .seconds = 5}},
          {"revoke", RevokeLease{7}},
          {"renew", RenewLeases{{7, 8}}},
          {"end", EndLeases{{{.lease = 7, .renewed = 1}}}},
          {"checkpoint", CheckpointLeases{{{.lease = 7, .renewed = 1, .start = {3'000}}}}},
          {"compact", Compact{4}},
          {"keep_history", KeepHistory{}},
          {"set_alarm", SetAlarm{.member = 7, .is_raised = true}},
          {"change_accounts", ChangeAccounts{GrantPermission{"app", {Permission::Type::read, folder}}}},
          {"log_in", LogIn{.user = "alice", .hash = "h", .token = Bytes(32, 't'), .lifetime = Duration::seconds(5)}},
          {"renew_tokens", RenewTokens{{Bytes(32, 't')}, Duration::seconds(5)}},
          {"configure", Configure{.chosen_quota = 600, .retention = Retention{Retention::By::revisions, 1}}}};
}

std::vector<std::pair<std::string, RevisionOutcome>> revision_outcomes() {
  return {{"refusal", Refusal{.why = Refusal::Why::compacted, .revision = 12}},
          {"transaction", transaction_result()},
          {"denied", Denied{.revision = 12, .why = Denial::user_exists}},
          {"admitted", Admitted{.revision = 12, .user = "alice", .is_on = true}},
          {"granted", Granted{.revision = 12, .lease = 8, .seconds = 5}},
          {"renewed", Renewed{.revision = 12, .seconds = {5, 0}}},
          {"applied", Applied{12}}};
}

std::vector<std::pair<std::string, RevisionQuery>> revision_queries() {
  return {{"read", Txn{.then = {{RangeOperation{.keys = folder, .revision = 3}}}}},
          {"changes", ReadChanges{.from = 2, .keys = {.key = "k"}, .wants_previous = true, .page_bytes = 100}},
          {"lease", ReadLease{.lease = 7, .wants_keys = true}},
          {"leases", ReadLeases{}},
          {"overview", ReadOverview{}},
          {"lease_start", ReadLeaseStart{7}},
          {"alarms", ReadAlarms{}},
          {"accounts", ReadAccounts{ReadAccounts::Part::user, "alice"}},
          {"needs", Needs{.rank = Needs::Rank::user, .keys = {{.keys = folder}}, .leases = {{7, true}}}},
          {"hold", Hold{.id = 7, .step = Hold::Step::read, .operations = {.then = {{RangeOperation{.keys = folder}}}}}},
          {"renew", RenewLeases{{7, 8}}},
          {"store_status", ReadStoreStatus{}}};
}

std::vector<std::pair<std::string, RevisionAnswer>> revision_answers() {
  return {{"refusal", Refusal{.why = Refusal::Why::future_revision, .revision = 12}},
          {"read", transaction_result()},
          {"changes", Changes{.revision = 12, .next = 13, .changes = {{.now = item, .previous = item}}}},
          {"leases",
           Leases{.revision = 12, .count = 1, .leases = {{.lease = 7, .seconds = 5, .renewed = 2}}, .keys = {"k"}}},
          {"overview", Overview{.revision = 12, .compacted = 4, .keys = 1, .has_history = true}},
          {"lease_start", LeaseStart{.revision = 12, .time = {3'000}}},
          {"denied", Denied{.revision = 12, .why = Denial::no_permission}},
          {"admitted", Admitted{.revision = 12, .user = "alice", .is_on = true}},
          {"accounts", AccountsRead{12, {.users = {{"alice", "h", {"app"}}}, .roles = {{"app", {{.keys = folder}}}}}}},
          {"renewed", Renewed{.revision = 12, .seconds = {5, 0, Renewed::needs_command}}},
          {"alarms", Alarms{.revision = 12, .members = {7}}},
          {"store_status", StoreStatus{.revision = 12, .is_counted = true, .settings = {.default_quota = 600}}}};
}

template <class Value>
void check(const std::vector<std::pair<std::string, Value>>& samples, Result<Value> (*decode)(BytesView)) {
  std::set<std::size_t> kinds;
  for (const auto& [name, value] : samples) {
    SCOPED_TRACE(name);
    const Bytes bytes = encode(value);
    const auto decoded = decode(bytes);
    ASSERT_TRUE(decoded.has_value()) << decoded.error().text;
    EXPECT_EQ(*decoded, value);
    for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(decode(bytes.substr(0, size)).has_value());
    EXPECT_FALSE(decode(bytes + "x").has_value());
    kinds.insert(value.index());
  }
  EXPECT_EQ(kinds.size(), std::variant_size_v<Value>) << "a sample of each kind";
}

TEST(RevisionMessages, TheNumbersAtTheEndOfChangesHaveOneForm) {
  const Bytes none = encode(RevisionAnswer(Changes{}));
  for (const Changes& changes : {Changes{.passed = 2}, Changes{.account_changes = 3}}) {
    EXPECT_EQ(decode_revision_answer(encode(RevisionAnswer(changes))).value(), RevisionAnswer(changes));
  }
  for (const std::size_t zeros : {8U, 16U}) EXPECT_FALSE(decode_revision_answer(none + Bytes(zeros, '\0')));
}

TEST(RevisionMessages, DecodeToTheSameValueAndOnlyIfTheyAreComplete) {
  check(revision_commands(), decode_revision_command);
  check(revision_outcomes(), decode_revision_outcome);
  check(revision_queries(), decode_revision_query);
  check(revision_answers(), decode_revision_answer);
}

TEST(RevisionMessages, APlainPutAndItsOutcomeHaveTheBytesOfTheirTypes) {
  EXPECT_EQ(encode_put_txn({"k", "v"}),
            encode(RevisionCommand(Txn{.then = {{PutOperation{.key = "k", .value = "v"}}}})));
  const TxnResult result{.revision = 7, .has_held = true, .results = {{PutResult{.revision = 7}}}};
  EXPECT_EQ(encode_put_outcome(7), encode(RevisionOutcome(result)));
}

TEST(RevisionMessages, ACommandWithoutValuesLacksNothingElse) {
  Txn expected = transaction();
  std::get<PutOperation>(expected.then.at(0).what).value.clear();
  const Bytes bytes = encode(RevisionCommand(transaction()));
  EXPECT_EQ(decode_revision_command_without_values(bytes).value(), RevisionCommand(expected));
  EXPECT_FALSE(decode_revision_command_without_values(bytes + "x"));
}

TEST(RevisionMessages, AReadOfOneKeyHasNoRangeAndNoOtherOperation) {
  const Operation one{RangeOperation{.keys = {.key = "k"}, .revision = 3}};
  const Operation many{RangeOperation{.keys = folder}};
  const auto is_one = [](Txn txn) { return is_read_of_one_key(encode(RevisionQuery(std::move(txn)))); };
  EXPECT_TRUE(is_one({.then = {one}}));
  EXPECT_FALSE(is_one({.then = {many}}));
  EXPECT_FALSE(is_one({.then = {one, many}}));
  EXPECT_FALSE(is_one({.then = {one}, .otherwise = {many}}));
  EXPECT_FALSE(is_one({.comparisons = {{.keys = folder}}, .then = {one}}));
}

TEST(RevisionMessages, TheRangesOfChangesComeAfterThePosition) {
  for (const bool wants : {false, true}) {
    const RevisionQuery query =
        ReadChanges{.from = 2, .passed = 0, .among = {folder, {.key = "k"}}, .wants_compacted = wants};
    EXPECT_EQ(decode_revision_query(encode(query)).value(), query);
  }
}

TEST(RevisionMessages, TheCorpusOfTheFuzzerMatchesTheSamples) {
  zraft::test::Seeds seeds;
  const auto add = [&seeds](const std::string& kind, const auto& samples) {
    for (const auto& [name, value] : samples) seeds[kind + "_" + name] = encode(value);
  };
  add("command", revision_commands());
  add("outcome", revision_outcomes());
  add("query", revision_queries());
  add("answer", revision_answers());
  zraft::test::expect_seeds("revisions", seeds);
}

}  // namespace
}  // namespace zraft::kv
