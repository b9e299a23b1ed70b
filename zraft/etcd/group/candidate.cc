// SPDX-License-Identifier: Apache-2.0
//
// See candidate.h.
#include "zraft/etcd/group/candidate.h"

#include <array>
#include <charconv>
#include <utility>
#include <variant>

#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {
namespace {

constexpr std::int64_t seconds_of_new_lease = 60;
const Status lease_has_ended{Status::Code::unknown, "mutex: session is expired"};

Bytes in_hexadecimal(std::int64_t number) {
  std::array<char, 20> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), number, 16).ptr};
}

// Returns the create revision of a candidate's key, from the result of the candidate's first write.
kv::Revision created_in(const kv::TxnResult& joined) {
  if (joined.has_held) return joined.revision;
  return std::get<kv::RangeResult>(joined.results.at(0).what).items.at(0).create_revision;
}

// Leaves the queue for the lock by deleting the candidate's key. The key stays if it was written again after its
// creation, because another call has then taken over the place.
void leave(GroupClient& group, const Candidate::Place& place) {
  kv::Txn leaving = only(kv::DeleteOperation{.keys = {.key = place.key}});
  leaving.comparisons.push_back(
      {.keys = {.key = place.key}, .of = kv::Comparison::Of::mod_revision, .number = place.create_revision.value});
  group.write_patiently(nullptr, std::move(leaving), [](const auto&) {});
}

}  // namespace

Status refusal_of(const kv::Refusal& refusal) { return {Status::Code::unknown, status_of(refusal).text}; }

// --- NextChange ---

NextChange::NextChange(GroupClient& group, WatchHub& hub, kv::KeyRange keys, kv::Revision after,
                       MoveOnlyFunction<void()> then)
    : loop_(group.loop()),
      hub_(hub),
      then_(std::move(then)),
      watch_(hub.add({.keys = std::move(keys), .next = after + 1}, *this)) {}

bool NextChange::on_changes(const WatchHub::Part&) {
  tell();
  return false;
}

void NextChange::on_compacted(kv::Revision) { tell(); }
void NextChange::on_failed(const Status&) { tell(); }

void NextChange::tell() {
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over() || !then_) return;
    auto then = std::exchange(then_, nullptr);
    then();  // may destroy this object
  });
}

// --- Candidate ---

Candidate::Candidate(GroupClient& group, WatchHub& hub, std::shared_ptr<Answers> caller, Campaign wanted, Done done)
    : group_(group), hub_(hub), caller_(std::move(caller)), wanted_(std::move(wanted)), done_(std::move(done)) {
  place_.lease = wanted_.lease;
  if (place_.lease != 0) {
    join();
    return;
  }
  group_.write(caller_.get(), kv::GrantLease{.lease = group_.draw_lease(), .seconds = seconds_of_new_lease},
               [this, life = lifetime_.watch()](auto outcome) {
                 if (life.is_over()) return;
                 if (!outcome) return end(std::unexpected(outcome.error()));
                 if (const auto* refusal = std::get_if<kv::Refusal>(&*outcome)) {
                   return end(std::unexpected(refusal_of(*refusal)));
                 }
                 place_.lease = std::get<kv::Granted>(*outcome).lease;
                 join();
               });
}

Candidate::~Candidate() {
  caller_->end_call();
  if (done_ && has_made_) group_.loop().post([&group = group_, place = place_] { leave(group, place); });
}

kv::PutOperation Candidate::put() const { return {.key = place_.key, .value = wanted_.value, .lease = place_.lease}; }

// Creates the candidate's key. Once sent, the write continues even if the call ends, because only its outcome shows
// whether the key must be deleted.
void Candidate::join() {
  place_.key = wanted_.name + "/" + in_hexadecimal(place_.lease);
  const auto is_answered = std::make_shared<bool>(false);
  group_.loop().wake_at(group_.loop().now() + group_.options().request_time(),
                        [this, life = lifetime_.watch(), is_answered] {
                          if (!life.is_over() && !*is_answered) end(std::unexpected(statuses::timed_out));
                        });
  kv::Txn joining = if_created(place_.key, 0, put());
  joining.otherwise.emplace_back().what.emplace<kv::RangeOperation>().keys.key = place_.key;
  group_.write_patiently_once_sent(
      *caller_, std::move(joining),
      [this, life = lifetime_.watch(), &group = group_, place = place_, is_answered](const auto& outcome) mutable {
        *is_answered = true;
        const auto* joined = outcome ? std::get_if<kv::TxnResult>(&*outcome) : nullptr;
        if (joined != nullptr) place.create_revision = created_in(*joined);
        if (life.is_over() || !done_) {
          if (joined != nullptr && joined->has_held) leave(group, place);
          return;
        }
        if (!outcome) return end(std::unexpected(outcome.error()));
        if (joined == nullptr) return end(std::unexpected(refusal_of(std::get<kv::Refusal>(*outcome))));
        place_ = place;
        has_made_ = joined->has_held;
        has_made_ ? look(&MemberReads::ask_here) : take_over();
      });
}

void Candidate::take_over() {
  group_.write(caller_.get(), if_created(place_.key, place_.create_revision, put()),
               [this, life = lifetime_.watch()](const auto& outcome) {
                 if (life.is_over()) return;
                 if (!outcome) return end(std::unexpected(outcome.error()));
                 const auto* taken = std::get_if<kv::TxnResult>(&*outcome);
                 if (taken == nullptr) return end(std::unexpected(refusal_of(std::get<kv::Refusal>(*outcome))));
                 // A failed comparison means that the existing key has been deleted meanwhile. The candidate then joins
                 // the queue anew.
                 taken->has_held ? look(&MemberReads::ask_here) : join();
               });
}

// Reads this candidate's key and its predecessor in the queue. Directly after the candidate's own write, a local read
// is fresh enough.
void Candidate::look(MemberReads::Ask ask) {
  const kv::Txn reading = only(kv::RangeOperation{.keys = keys_of_candidates(wanted_.name),
                                                  .limit = 2,
                                                  .sorted_by = kv::RangeOperation::SortedBy::create_revision,
                                                  .is_descending = true,
                                                  .without_values = true,
                                                  .max_create_revision = place_.create_revision});
  auto on_read = [this, life = lifetime_.watch()](const auto& answer) {
    if (life.is_over()) return;
    if (!answer) return end(std::unexpected(answer.error()));
    if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return end(std::unexpected(refusal_of(*refusal)));
    on_seen(std::get<kv::RangeResult>(std::get<kv::TxnResult>(*answer).results.at(0).what));
  };
  group_.read_by(ask, caller_.get(), reading, std::move(on_read));
}

void Candidate::on_seen(const kv::RangeResult& found) {
  if (found.items.empty() || found.items[0].key != place_.key) {
    has_made_ = false;
    return end(std::unexpected(lease_has_ended));
  }
  if (found.items.size() == 1) return end(Won{.place = place_, .revision = found.revision});
  next_change_ = std::make_unique<NextChange>(group_, hub_, kv::KeyRange{.key = found.items[1].key}, found.revision,
                                              [this] { look(&MemberReads::ask_newest); });
}

void Candidate::end(std::expected<Won, Status> how) {
  if (!how && has_made_) leave(group_, place_);
  std::exchange(done_, nullptr)(std::move(how));
}

}  // namespace zraft::etcd
