// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_calls.h. etcd keeps the keys in the order of their revisions, and the first page of the file says how
// long it is. So all keys are read twice, from one held state: first only their sizes are kept, and then their
// contents follow in the order of the file. The member on this node does that work, and not the leader.
#include "zraft/etcd/calls/snapshot_calls.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/etcd/calls/cluster_calls.h"
#include "zraft/etcd/calls/unary_call.h"
#include "zraft/etcd/files/account_records.h"
#include "zraft/etcd/files/bolt_file.h"
#include "zraft/etcd/files/sha256.h"
#include "zraft/etcd/group/held_state.h"
#include "zraft/etcd/group/operations.h"
#include "zraft/etcd/group/statuses.h"
#include "zraft/etcd/messages/messages.h"
#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {
namespace {

namespace pb = ::etcdserverpb;

constexpr std::uint32_t read_bytes_max = 1U << 20;               // size of a page of keys
constexpr std::size_t part_bytes = std::size_t{256} << 10;       // bytes of the file in one answer
constexpr std::size_t part_items_max = 1000;                     // items in one answer
constexpr std::size_t waiting_bytes_max = std::size_t{4} << 20;  // the call pauses at this many unread bytes

// The time to live of a placeholder lease, which is in the file but not in the group. Nobody will renew it.
constexpr std::int64_t seconds_of_stand_in = 5;

constexpr std::size_t change_key_size = 17;

// Encodes etcd's database key for a change: the revision, and the number of the change within the revision.
Bytes key_of_change(kv::Revision revision, std::uint32_t number) {
  Bytes key;
  bolt::append_number(key, kv::number_of(revision));
  key += '_';
  bolt::append_number(key, number);
  return key;
}

const Status was_cut_off{Status::Code::unavailable, "this member lags, and has lost its leader; try again"};

class SnapshotCall final : public Call {
 public:
  SnapshotCall(GroupClient& group, std::shared_ptr<Answers> answers, node::Allowance snapshots)
      : group_(group), answers_(std::move(answers)), snapshots_(std::move(snapshots)) {}

  void on_message(const google::protobuf::Message& request) override;
  void on_drained() override {
    if (is_planned() && !is_reading_) send_more();
  }

 private:
  // A key and its place in the file.
  struct Place {
    kv::Revision mod_revision;
    std::uint32_t number;  // position among the changes of this revision
    std::uint32_t size;    // size of the record
    Bytes key;             // empty: the record only marks the revision of the snapshot

    [[nodiscard]] Bytes key_in_file() const { return key_of_change(mod_revision, number) + (key.empty() ? "t" : ""); }
  };

  void refuse(Status why);
  void ask_leader();
  void ask_member();
  void begin_at(kv::Revision revision);
  void read_accounts();
  [[nodiscard]] Bytes record_of(kv::MvccKeyValue&& item);
  void read_leases(kv::Renewal after);
  void read_keys(Bytes from);
  void plan();
  [[nodiscard]] bool is_planned() const { return keys_ != nullptr; }
  void send_more();
  void wait_for_client();
  void send_leaves(std::size_t first, std::size_t end);
  void send(Bytes part);
  void send_in_parts(BytesView pages);
  void send_end();
  // Returns the callback for a read. It calls `then` with the answer, or ends the call after an error.
  template <class Answer, class Next>
  [[nodiscard]] Then<kv::RevisionAnswer> expect(Next then);

  GroupClient& group_;
  const std::shared_ptr<Answers> answers_;
  const node::Allowance snapshots_;
  node::Allowance::Share share_;
  const std::shared_ptr<HeldState> held_ = std::make_shared<HeldState>(group_);
  kv::Revision revision_ = 0;  // the revision that the snapshot shows
  kv::Accounts accounts_;
  std::map<std::uint64_t, std::int64_t> leases_;    // the time to live of each lease, in seconds
  std::map<std::uint64_t, std::int64_t> sessions_;  // the lease that represents each session
  std::deque<Place> places_;                        // sorted by key until plan(), then in file order
  std::unique_ptr<const bolt::Tree> keys_;          // the layout of `places_` in the file
  std::size_t next_leaf_ = 0;
  std::size_t left_ = 0;  // bytes of the file that are still to be sent
  Sha256 sum_;
  bool waits_for_leader_ = false;
  bool is_reading_ = false;
  node::Lifetime lifetime_;
};

template <class Answer, class Next>
Then<kv::RevisionAnswer> SnapshotCall::expect(Next then) {
  is_reading_ = true;
  return [this, life = lifetime_.watch(), then = std::move(then)](auto answer) mutable {
    if (life.is_over()) return;
    is_reading_ = false;
    if (!answer) return answers_->finish(answer.error());
    if (const auto* refusal = std::get_if<kv::Refusal>(&*answer)) return refuse(status_of(*refusal));
    then(std::get<Answer>(*std::move(answer)));
  };
}

void SnapshotCall::refuse(Status why) {
  if (why.text == statuses::compacted.text) {
    why.text = "this node could not hold the state of the snapshot until its end; try again, or ask another node";
  }
  answers_->finish(std::move(why));
}

void SnapshotCall::on_message(const google::protobuf::Message& /*request*/) {
  share_ = snapshots_.take(1);
  if (share_ == nullptr) {
    return answers_->finish({.code = Status::Code::resource_exhausted,
                             .text = "this node sends other snapshots now; try again later, or ask another node"});
  }
  group_.status().learn([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    held_->keep([this, life] {
      if (!life.is_over()) group_.status().member().leader.empty() ? ask_member() : ask_leader();
    });
  });
}

// With the leader's revision, the snapshot has every acknowledged write. If the leader does not answer, this member's
// revision is used, because a snapshot is needed most when the majority is lost.
void SnapshotCall::ask_leader() {
  waits_for_leader_ = true;
  group_.loop().wake_at(group_.loop().now() + group_.options().patience() * 2, [this, life = lifetime_.watch()] {
    if (!life.is_over() && std::exchange(waits_for_leader_, false)) ask_member();
  });
  group_.read(nullptr, kv::ReadOverview{}, [this, life = lifetime_.watch()](auto overview) {
    if (life.is_over() || !std::exchange(waits_for_leader_, false)) return;
    if (overview) return begin_at(std::get<kv::Overview>(*overview).revision);
    overview.error().code == Status::Code::unavailable ? ask_member() : answers_->finish(overview.error());
  });
}

void SnapshotCall::ask_member() {
  group_.read_here(nullptr, kv::ReadOverview{},
                   expect<kv::Overview>([this](const kv::Overview& here) { begin_at(here.revision); }));
}

void SnapshotCall::begin_at(kv::Revision revision) {
  revision_ = revision;
  held_->freeze_for(*answers_, [this, life = lifetime_.watch()](const auto& allowed) {
    if (!life.is_over()) allowed ? read_accounts() : answers_->finish(allowed.error());
  });
}

// The rights of the caller are checked here for the last time.
void SnapshotCall::read_accounts() {
  group_.read_here(answers_.get(), kv::ReadAccounts{}, [this, life = lifetime_.watch()](auto answer) {
    if (life.is_over()) return;
    if (!answer && !group_.callers().lacks_accounts(answer.error())) return answers_->finish(answer.error());
    if (answer && revision_in(*answer) < revision_) return answers_->finish(was_cut_off);
    if (auto* found = answer ? std::get_if<kv::AccountsRead>(&*answer) : nullptr)
      accounts_ = std::move(found->accounts);
    read_leases(-1);
  });
}

// etcd never deletes a key whose lease is not in the file. So the first reading of a key adds a lease if its owner is
//   1. a session, whose id a lease of a client may have as well, or
//   2. a lease that has ended between the revision of the snapshot and the reading of the leases.
Bytes SnapshotCall::record_of(kv::MvccKeyValue&& item) {
  const std::uint64_t owner = item.owner;
  mvccpb::KeyValue record;
  fill(record, std::move(item));
  if (record.lease() > 0 && static_cast<std::uint64_t>(record.lease()) == owner) {
    const auto [session, is_new] = sessions_.try_emplace(owner, record.lease());
    while (is_new && leases_.contains(static_cast<std::uint64_t>(session->second))) ++session->second;
    record.set_lease(session->second);
  } else if (!leases_.contains(static_cast<std::uint64_t>(record.lease())) && leases_.contains(owner) &&
             owner >= kv::lease_bit) {
    record.set_lease(static_cast<std::int64_t>(owner));  // a negative id, which the key shows without its highest bit
  }
  if (record.lease() != 0) leases_.try_emplace(static_cast<std::uint64_t>(record.lease()), seconds_of_stand_in);
  return record.SerializeAsString();
}

void SnapshotCall::read_leases(kv::Renewal after) {
  auto take = expect<kv::Leases>([this](const kv::Leases& page) {
    if (page.revision < revision_) return answers_->finish(was_cut_off);
    for (const kv::LeaseState& lease : page.leases) leases_[static_cast<std::uint64_t>(lease.lease)] = lease.seconds;
    page.is_last_page() ? read_keys(Bytes(kv::no_end)) : read_leases(page.leases.back().renewed);
  });
  group_.read_here(nullptr, kv::ReadLeases{.after = after}, std::move(take));
}

void SnapshotCall::read_keys(Bytes from) {
  const kv::RangeOperation range{.keys = {.key = std::move(from), .end = Bytes(kv::no_end)},
                                 .revision = revision_,
                                 .without_count = true,
                                 .page_bytes = read_bytes_max};
  auto take = expect<kv::TxnResult>([this](kv::TxnResult result) {
    auto& page = std::get<kv::RangeResult>(result.results.at(0).what);
    for (kv::MvccKeyValue& item : page.items) {
      Place place{.mod_revision = item.mod_revision, .number = 0, .size = 0, .key = item.key};
      place.size = static_cast<std::uint32_t>(record_of(std::move(item)).size());
      places_.push_back(std::move(place));
    }
    page.is_cut ? read_keys(places_.back().key + '\0') : plan();
  });
  held_->read(only(range), std::move(take));
}

// Plans the file, and sends the small buckets before the keys at once. Planning a million keys takes about 0.2 s, in
// which this node answers no other client of etcd.
void SnapshotCall::plan() {
  std::ranges::sort(places_, {},
                    [](const Place& place) { return std::pair(place.mod_revision, BytesView(place.key)); });
  for (std::size_t at = 1; at < places_.size(); ++at) {
    if (places_[at].mod_revision == places_[at - 1].mod_revision) places_[at].number = places_[at - 1].number + 1;
  }
  // etcdutl takes the last record for the revision of the file. If a deletion made that revision, the file gets the
  // deletion of the empty key, which no client can read or watch.
  if (revision_ > (places_.empty() ? 1 : places_.back().mod_revision)) {
    places_.push_back({.mod_revision = revision_, .number = 0, .size = 0, .key = {}});
  }
  bolt::Buckets small = records_of(accounts_);
  for (const auto& [lease, seconds] : leases_) {
    pb::StoredLease stored;
    stored.set_id(static_cast<std::int64_t>(lease));
    stored.set_ttl(seconds);
    small["lease"].push_back({.key = {}, .value = stored.SerializeAsString()});
    bolt::append_number(small["lease"].back().key, lease);
  }
  // With this record, the restored cluster's revisions begin after `revision_`, even if the newest key was deleted.
  small["meta"] = {{.key = "finishedCompactRev", .value = key_of_change(revision_, 0)}};
  std::map<std::string, std::uint64_t> roots;
  Bytes pages;
  for (const char* name :
       {"alarm", "auth", "authRoles", "authUsers", "cluster", "lease", "members", "members_removed", "meta"}) {
    roots[name] = 0;
    if (small[name].empty()) continue;
    const bolt::Bucket bucket = bolt::bucket_of(bolt::first_page + pages.size() / bolt::page_size, small[name]);
    roots[name] = bucket.root;
    pages += bucket.pages;
  }
  keys_ = std::make_unique<bolt::Tree>(
      bolt::first_page + pages.size() / bolt::page_size, places_.size(),
      [this](std::size_t at) { return places_[at].key_in_file(); },
      [this](std::size_t at) { return change_key_size + (places_[at].key.empty() ? 1 : places_[at].size); });
  left_ = keys_->end() * bolt::page_size;
  roots["key"] = keys_->root();
  send(bolt::head_pages(roots, keys_->end()));
  send_in_parts(pages);
  send_more();
}

// on_drained() resumes the sending. The timeout keeps a stalled client from holding a snapshot slot for ever.
void SnapshotCall::wait_for_client() {
  group_.loop().wake_at(group_.loop().now() + HeldState::patience, [this, life = lifetime_.watch(), leaf = next_leaf_] {
    if (life.is_over() || leaf != next_leaf_) return;
    answers_->finish({Status::Code::deadline_exceeded, "the client did not read the snapshot"});
  });
}

void SnapshotCall::send_more() {
  if (answers_->queued_bytes() >= (answers_->has_room() ? waiting_bytes_max : 1)) return wait_for_client();
  const auto& leaves = keys_->leaves();
  if (next_leaf_ == leaves.size()) return send_end();
  const std::size_t first = std::exchange(next_leaf_, next_leaf_ + 1);
  const auto is_small = [&] {
    const auto& next = leaves[next_leaf_];
    return (next.page - leaves[first].page) * bolt::page_size < part_bytes &&
           next.end - leaves[first].begin <= part_items_max;
  };
  while (next_leaf_ < leaves.size() && is_small()) ++next_leaf_;
  send_leaves(first, next_leaf_);
}

void SnapshotCall::send_leaves(std::size_t first, std::size_t end) {
  const auto& leaves = keys_->leaves();
  const std::size_t begin = leaves[first].begin;
  kv::Txn contents;
  for (std::size_t at = begin; at < leaves[end - 1].end; ++at) {
    contents.then.emplace_back().what.emplace<kv::RangeOperation>().keys.key = places_[at].key;
    std::get<kv::RangeOperation>(contents.then.back().what).revision = revision_;
  }
  auto take = expect<kv::TxnResult>([this, first, end, begin](kv::TxnResult found) {
    std::vector<bolt::Item> items;
    for (std::size_t at = begin; at < begin + found.results.size(); ++at) {
      auto& stored = std::get<kv::RangeResult>(found.results[at - begin].what).items;
      const Place& place = places_[at];
      Bytes record = stored.empty() ? Bytes() : record_of(std::move(stored.front()));
      if (record.size() != place.size) return refuse(statuses::compacted);
      items.push_back({.key = place.key_in_file(), .value = std::move(record)});
    }
    Bytes part;
    for (const auto& leaf : std::span(keys_->leaves()).subspan(first, end - first)) {
      part += bolt::leaf_pages(leaf.page, std::span(items).subspan(leaf.begin - begin, leaf.end - leaf.begin));
    }
    send(std::move(part));
    send_more();
  });
  held_->read(std::move(contents), std::move(take));
}

void SnapshotCall::send(Bytes part) {
  sum_.add(part);
  left_ -= part.size();
  pb::SnapshotResponse answer;
  answer.mutable_header()->set_revision(revision_.value);
  group_.complete(*answer.mutable_header());
  answer.set_remaining_bytes(left_);
  answer.set_blob(std::move(part));
  answer.set_version(etcd_version);
  answers_->send(answer);
}

void SnapshotCall::send_in_parts(BytesView pages) {
  for (; !pages.empty(); pages.remove_prefix(std::min(part_bytes, pages.size()))) {
    send(Bytes(pages.substr(0, part_bytes)));
  }
}

void SnapshotCall::send_end() {
  send_in_parts(keys_->branches());
  const Bytes sum = sum_.end();
  pb::SnapshotResponse answer;
  answer.set_blob(sum);
  answers_->send(answer);
  answers_->finish({});
}

}  // namespace

void add_snapshot_calls(Methods& methods, ServedGroups groups, std::size_t snapshots) {
  add_answer_stream<pb::SnapshotRequest, pb::SnapshotResponse>(
      methods, "/etcdserverpb.Maintenance/Snapshot", [groups, places = node::Allowance(snapshots)](auto answers) {
        GroupClient& group = groups.of(*answers).client;
        return std::make_unique<SnapshotCall>(group, std::move(answers), places);
      });
}

}  // namespace zraft::etcd
