// SPDX-License-Identifier: Apache-2.0
//
// The watches of all clients of this node. One feed reads the changes of the watched keys at this node's own member, a
// page at a time, and gives each watch its part. A watch that begins in the past, or whose client reads slowly, reads
// the history until it has caught up with the feed. Watches that are about equally far behind share one pass.
//
// A slow client delays nobody: its unread events are read again from the history. While watchers hold too much memory,
// large pages are delayed for all watchers. Small pages are still delivered, up to a higher limit.
//
// Everything runs on the loop of the group.
#pragma once

#include <any>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/account_copy.h"
#include "zraft/etcd/group/key_cover.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

struct WatchHubOptions {
  // The memory limit for changes that clients have not read yet. Small pages of changes may exceed it by up to 50%. A
  // single revision is charged at most half of the limit, so that one slow client cannot block the others.
  node::Allowance kept_bytes = std::size_t{256} << 20;
  std::uint32_t page_bytes = 1U << 20;
  LogSink log = {};
  // The memory limit for very large revisions, which stay in memory until they are completely read. A revision is
  // charged here for its bytes beyond half of `kept_bytes`. If they do not fit, the revision's watches end as if it
  // were compacted, so their clients list the keys again.
  node::Allowance revision_bytes = {};
};

class WatchHub {
 public:
  // The changes of one read, for all watches that they concern.
  struct Page {
    std::vector<kv::ChangeOfKey> changes = {};
    // Keeps the page counted against the memory limits. A watcher holds a copy while it keeps any of the page's data.
    std::shared_ptr<const void> share = {};
    mutable std::any encoded = {};  // cache: the first watcher encodes the page, the others reuse it
  };
  // Consecutive changes of a page.
  struct Run {
    std::size_t begin = 0;
    std::size_t end = 0;
  };
  // The changes of a page that concern one watch, in order.
  struct Part {
    const Page& page;
    std::span<const Run> runs;
    kv::Revision next = 0;  // with this part, the watch has got all changes before the revision `next`
    // True if the changes belong to the revision `next`, which is larger than a page. A later part completes that
    // revision, and may have no runs. If the watch ends first, its client must get none of these changes.
    bool is_unfinished = false;
  };

  // Receives the events of one watch.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // Returns false if the client has too many unread events. The watch then pauses until resume(), unless
    // `part.is_unfinished` is set.
    virtual bool on_changes(const Part& part) = 0;
    // Called when the watch has ended because of a compaction. Revisions before `compacted` can no longer be read.
    virtual void on_compacted(kv::Revision compacted) = 0;
    // Called when the watch has ended because reading its changes has failed for the time `failure_timeout`.
    virtual void on_failed(const Status& why) = 0;
    // Called when this node stops. All changes up to `reached` were reported, and the history begins at `compacted`.
    virtual void on_farewell(kv::Revision /*reached*/, kv::Revision /*compacted*/) {}
  };
  struct Subscription {
    kv::KeyRange keys;
    kv::Revision next = 0;  // the first revision to report
    bool wants_previous = false;
  };

  // Counts a watcher's own buffers against WatchHubOptions::kept_bytes, until this object is destroyed.
  struct Charge : node::Allowance::Charge {
    explicit Charge(const WatchHub& hub) : node::Allowance::Charge(hub.options_.kept_bytes) {}
    void clear() { set(0); }
  };

  static constexpr Duration failure_timeout = Duration::seconds(30);

  explicit WatchHub(GroupClient& group, WatchHubOptions options = {});

  // Returns the number that identifies the watch. The watcher must exist until remove(), or until the watch has ended.
  // The watcher gets no callback before add() has returned. A compaction ends the watch only if the member has freed
  // changes that the watch has not read.
  std::uint64_t add(Subscription wanted, Watcher& watcher);
  void remove(std::uint64_t watch);
  void resume(std::uint64_t watch);
  // Returns the revision up to which the watch has got all changes; 0 if the watch is still catching up or has ended.
  [[nodiscard]] kv::Revision reached(std::uint64_t watch) const;
  [[nodiscard]] bool is_short_of_memory() const { return kept().used() >= kept().size(); }
  [[nodiscard]] bool has_much_memory() const { return kept().used() < kept().size() / 2; }
  [[nodiscard]] std::size_t page_bytes() const { return options_.page_bytes; }
  // Schedules on_farewell() for all watches on the feed, that is, those that have caught up with the history.
  void say_farewell();
  [[nodiscard]] AccountCopy& accounts() { return accounts_; }

 private:
  using Answer = std::expected<kv::RevisionAnswer, Status>;
  using Numbers = std::set<std::uint64_t>;  // a set of watch numbers
  struct Order {
    bool operator()(const kv::KeyRange& left, const kv::KeyRange& right) const;
  };
  // The position of the feed (the shared read of new changes), or of a reader of the history.
  struct Cursor {
    kv::Revision next = 0;
    std::uint64_t passed = 0;  // how many changes of the revision `next` were read
    Numbers unfinished = {};   // the watches that have received only a part of the revision `next`
    std::size_t counted = 0;   // how much of `bytes` counts against WatchHubOptions::kept_bytes
    std::size_t bytes = 0;     // the size of the changes of the revision `next` that were read so far
    std::optional<Instant> failing_since = {};
  };
  // The watches of one range of keys, and their changes.
  struct Audience {
    Numbers watches;
    std::vector<Run> runs = {};
  };
  // Finds the watches whose key range contains a changed key. Each range is indexed by the prefix that all its keys
  // share: first by the length of that prefix, then by the prefix. So a key is compared only with ranges that may
  // contain it.
  class Ranges {
   public:
    bool add(const kv::KeyRange& keys, std::uint64_t watch);     // returns true if the range is new
    bool remove(const kv::KeyRange& keys, std::uint64_t watch);  // returns true if the range has no watch left
    [[nodiscard]] bool is_empty() const { return by_length_.empty(); }
    // Returns the watched ranges, sorted and merged as in a KeyCover. Ranges with a gap between them stay apart.
    [[nodiscard]] std::vector<kv::KeyRange> cover() const;
    // Removes the changes that concern no watch. Returns one Audience for each watched key range that has changes.
    [[nodiscard]] std::vector<Audience> keep_wanted(std::vector<kv::ChangeOfKey>& changes) const;

   private:
    std::map<std::size_t, std::map<Bytes, std::map<kv::KeyRange, Numbers, Order>, std::less<>>> by_length_;
  };
  // One scan of past changes for a set of lagging watches. A watch leaves the set when it pauses, ends or catches up.
  struct Reader {
    // Each query of a reader lists the key ranges of its watches. Once the encoded list reaches this size, further
    // watches get a new reader. A lower limit would cost time, because each additional reader scans all changes.
    static constexpr std::size_t cover_bytes_max = std::size_t{1} << 20;

    Cursor cursor;  // the position of the next read; the earliest one that any of `watches` needs
    bool wants_previous = false;
    Numbers watches = {};
    Ranges ranges = {};
    // The merged form of `ranges`, which the queries list. Cleared when `ranges` changes, and rebuilt for the next
    // read.
    std::vector<kv::KeyRange> cover = {};
    std::size_t cover_bytes = 0;  // an upper bound of the encoded size of `cover`; never falls
  };
  struct Watch {
    Subscription wanted;
    Watcher* watcher = nullptr;
    kv::Revision read = 0;  // the watch has read the history up to this revision
    // The scan of the history that serves this watch. Null if the watch has caught up, or is paused.
    std::shared_ptr<Reader> reader = {};
    bool is_fed = false;
  };

  void end_watches_of_former_group();
  void end_compacted(const Numbers& watches, kv::Revision compacted);
  [[nodiscard]] bool gives_up(Cursor& cursor, const Answer& answer);
  void end_failed(const Numbers& watches, const Answer& answer);
  void warn(const std::string& text);
  void after(Duration pause, MoveOnlyFunction<void()> then);

  [[nodiscard]] const node::Allowance& kept() const { return options_.kept_bytes; }
  [[nodiscard]] bool is_out_of_memory() const { return kept().used() / 3 >= kept().size() / 2; }
  [[nodiscard]] std::optional<Page> page_of(std::vector<kv::ChangeOfKey> changes, Cursor& cursor);
  [[nodiscard]] bool give(std::uint64_t number, const Part& part, Cursor& cursor);

  [[nodiscard]] bool can_join_feed(const Watch& watch) const;
  void go_on(std::uint64_t number, Watch& watch);
  [[nodiscard]] std::shared_ptr<Reader> new_reader(Cursor cursor, bool wants_previous);
  static void join_reader(std::uint64_t number, Watch& watch, const std::shared_ptr<Reader>& reader);
  static void leave_reader(std::uint64_t number, Watch& watch);
  void start_reads_soon();
  void start_reads();
  void read_history(const std::shared_ptr<Reader>& reader);
  void on_history(const std::shared_ptr<Reader>& reader, Answer answer);
  void on_history_compacted(Reader& reader, kv::Revision compacted);
  void give_history(Reader& reader, const std::vector<Audience>& audiences, const Page& page, const kv::Changes& read);
  void move_on(const std::shared_ptr<Reader>& reader, const kv::Changes& read);
  void split_or_wait(const std::shared_ptr<Reader>& reader, const std::vector<Audience>& audiences);
  void wait_for_memory(const std::shared_ptr<Reader>& reader);
  void watch_memory();

  void join_feed(std::uint64_t number, Watch& watch);
  void leave_feed(std::uint64_t number, Watch& watch);
  [[nodiscard]] Numbers all_fed() const;
  void shrink_cover();
  void read_feed(bool with_previous, bool of_all_keys = false);
  void on_feed(Answer answer, bool has_previous, bool has_all_keys);
  void give_feed(const std::vector<Audience>& audiences, kv::Changes read);

  GroupClient& group_;
  AccountCopy accounts_{group_};
  const WatchHubOptions options_;
  std::map<std::uint64_t, Watch> watches_;
  std::uint64_t last_ = 0;
  std::uint64_t generation_ = 0;  // the MemberStatus::generation() of the group to which all watches belong
  Instant next_warning_;

  // The readers that have not started yet, so further watches can join them. The key has two parts: the bit width of
  // the number of revisions by which the reader's watches lag, and whether those watches want previous values.
  std::map<std::pair<int, bool>, std::shared_ptr<Reader>> open_;
  std::deque<std::shared_ptr<Reader>> ready_;    // readers that wait for their next read
  std::deque<std::shared_ptr<Reader>> starved_;  // readers that wait for memory
  // The reader whose watches have received only a part of a revision, if any. At most one reader may be in that state.
  std::weak_ptr<Reader> inside_;
  std::size_t reads_ = 0;    // history reads in flight
  node::RoomWaiter waiter_;  // wakes the readers in `starved_` when memory is freed
  bool is_start_posted_ = false;

  // The position of the feed, the shared read of new changes. nullopt while the feed is stopped.
  std::optional<Cursor> feed_;
  Ranges fed_;
  // The key ranges that the feed reads. They include all ranges in `fed_`, and maybe some that were removed from it.
  KeyCover cover_;
  bool has_cover_grown_ = false;      // true if `cover_` has grown since the feed's last request
  bool may_cover_shrink_ = false;     // true if a range was removed from `fed_` since `cover_` was rebuilt
  Instant next_shrinking_;            // the earliest time at which `cover_` may be rebuilt
  std::size_t wanting_previous_ = 0;  // the number of watches in `fed_` that want the keys' previous values
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
