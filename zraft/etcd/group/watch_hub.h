// SPDX-License-Identifier: Apache-2.0
//
// The watches of all clients of this node. One feed reads the changes of the group at this node's own member, and gives
// each watch its part. A watch that begins in the past, or whose client reads slowly, reads the history by itself until
// it has reached the feed. So a slow client delays nobody, and memory is bounded: what a client did not take is read
// again from the history.
//
// Everything runs on the loop of the group.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "zraft/etcd/group/group.h"

namespace zraft::etcd {

class WatchHub {
 public:
  // Receives the events of one watch.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    // Changes before `next`, in order, each revision complete. Returns false if the client has too many unread events:
    // then the watch pauses until resume().
    virtual bool on_changes(const std::vector<const kv::ChangeOfKey*>& changes, kv::Revision next) = 0;
    // Revisions before this one can no longer be read. The watch has ended.
    virtual void on_compacted(kv::Revision compacted) = 0;
    // The watch has ended, because the history cannot be read.
    virtual void on_failed(const Status& why) = 0;
  };
  struct Wanted {
    kv::KeyRange keys;
    kv::Revision next = 0;  // the first revision to report
    bool wants_previous = false;
  };

  explicit WatchHub(Group& group) : group_(group) {}

  // Returns a number for the other functions. The watcher must exist until remove(), or until the watch has ended.
  // No function of it is called before this one has returned.
  std::uint64_t add(Wanted wanted, Watcher& watcher);
  void remove(std::uint64_t watch);
  void resume(std::uint64_t watch);
  // All changes before this revision were reported to the watch. 0: it reads the history, or has ended.
  [[nodiscard]] kv::Revision reached(std::uint64_t watch) const;

 private:
  struct Watch {
    Wanted wanted;
    Watcher* watcher = nullptr;
    bool is_fed = false;      // otherwise it reads the history, or is paused
    bool is_reading = false;  // a read of the history is under way
  };
  using Changes = std::vector<const kv::ChangeOfKey*>;

  void end_watches_of_former_group();
  void read_history(std::uint64_t number);
  void on_history(std::uint64_t number, std::expected<kv::RevisionAnswer, Status> answer);
  void read_feed();
  void read_feed_after(Duration pause);
  void on_feed(std::expected<kv::RevisionAnswer, Status> answer);
  void give(const kv::Changes& changes);
  // `next`: the first revision that the watch, or its member, has not read.
  void join_feed(std::uint64_t number, Watch& watch, kv::Revision next);
  void leave_feed(std::uint64_t number, Watch& watch);
  void leave_feed_if(bool (*belongs)(const Watch&));
  [[nodiscard]] bool ended(std::uint64_t number, const std::expected<kv::RevisionAnswer, Status>& answer);

  Group& group_;
  std::map<std::uint64_t, Watch> watches_;
  std::uint64_t last_ = 0;
  std::uint64_t generation_ = 0;  // of the group of all watches
  // The watches of the feed, by the bytes with which all their keys begin, and first by the number of these bytes. So a
  // change is compared only with watches that it may concern.
  std::map<std::size_t, std::map<Bytes, std::set<std::uint64_t>, std::less<>>> fed_;
  kv::Revision next_ = 0;             // the first revision that the feed has not read
  std::size_t wanting_previous_ = 0;  // watches of the feed that want the previous values
  bool is_reading_ = false;
  bool has_previous_ = false;  // the read of the feed that is under way brings previous values
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
