// SPDX-License-Identifier: Apache-2.0
//
// Continuous backups of simulated hosts. The random test runs more seeds with ARCHIVE_SEEDS=FIRST..LAST.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <format>
#include <set>

#include "test/backup/archive_world.h"

namespace zraft::archive::test {
namespace {

constexpr Duration one_second = Duration::seconds(1);

// Writes enough that the nodes drop their log entries, and reuse the segments that held them.
void write_much(ArchiveWorld& world) { world.write(70, Duration::milliseconds(5), 30'000); }

void cause_fault(ArchiveWorld& world, Random& random) {
  host::test::HostWorld& node = world.hosts.host(1 + random.below(3));
  const std::size_t archiver = random.below(4) == 0 ? 1 : 0;
  switch (random.below(10)) {
    case 0:
      node.is_up() ? node.end(random.below(2) == 0 ? sim::Ending::killed : sim::Ending::power_lost) : void();
      break;
    case 1:
      if (world.hosts.leader() != 0) world.hosts.host(world.hosts.leader()).restart();
      break;
    case 2: world.kill_archiver(archiver); break;
    case 3: world.store.failure_ppm = std::array{0U, 0U, 200'000U, 1'000'000U}.at(random.below(4)); break;
    case 4: node.world.pause(world.host_of_archiver(archiver), Duration::milliseconds(random.between(1, 4000))); break;
    case 5: {
      std::vector<sim::Blocked> blocked;
      for (std::size_t other = 1; other <= 3 && random.below(4) != 0; ++other) {
        const sim::HostId id = random.below(3) == 0 ? world.host_of_archiver() : world.hosts.host(other).id;
        if (id != node.id) blocked.insert(blocked.end(), {{node.id, id}, {id, node.id}});
      }
      node.fabric.set_blocked(blocked);
      break;
    }
    case 6:
      if (random.below(6) == 0) write_much(world);
      break;
    default:
      if (!node.is_up()) node.must_start();
      if (world.archiver(archiver) == nullptr) world.start_archiver(archiver);
  }
}

void end_faults(ArchiveWorld& world) {
  world.store.failure_ppm = 0;
  world.hosts.host(1).fabric.heal({});
  world.hosts.each([](host::test::HostWorld& node) { node.is_up() ? void() : node.must_start(); });
  if (world.archiver() == nullptr) world.start_archiver();
  world.run(one_second * 5);
  world.write(1);
  world.wait_until_archived();
}

struct Offered {
  raft::Index index;
  Date until;
};

// Restores and checks `count` random points in time among those that the archive offers.
void check_moments(ArchiveWorld& world, Random& random, int count, std::vector<Offered>& offered) {
  const std::uint64_t failure_ppm = std::exchange(world.store.failure_ppm, 0);
  const Result<Catalog> catalog = read_catalog(world.store);
  const Result<Catalog> verified = catalog ? verify(world.store, *catalog, [] {}) : catalog;
  EXPECT_TRUE(!verified || verified->damage.empty()) << verified->damage.front().text;
  for (int round = 0; round < count && verified && !verified->histories().empty(); ++round) {
    const Result<Catalog> now = read_catalog(world.store);
    const std::vector<Chain> chains = now->histories().front().chains;
    const Chain& chain = chains[random.below(chains.size())];
    if (chain.fulls.empty()) continue;
    const Full& first = chain.fulls.front();
    offered.push_back({.index = chain.span.last, .until = chain.span.until});
    if (random.below(2) == 0 || chain.span.until <= first.date) {
      world.expect_exact(chain.first() + random.below(chain.span.last - chain.first() + 1));
      continue;
    }
    const Date date{random.between(first.date.ns, chain.span.until.ns)};
    sim::Disk disk(world.hosts.host(1).world, world.hosts.host(1).other, {});
    sim::SimFiles files(disk, sim::the_world);
    const auto tried = extract(world.store, {.group = "kv", .moment = date}, Purpose::new_group, files);
    if (tried || tried.error().code != Code::conflict) world.expect_exact(date);
  }
  world.store.failure_ppm = failure_ppm;
}

void run_seed(std::uint64_t seed) {
  SCOPED_TRACE(std::format("ARCHIVE_SEEDS={}..{}", seed, seed));
  Random random(seed);
  ArchiveWorld world(seed % 8 != 0);
  world.settings.full_every = Duration::seconds(random.between(2, 20));
  world.settings.keep_for = Duration::seconds(random.below(3) == 0 ? 0 : random.between(4, 20));
  if (seed % 5 == 0) world.store_delay = Duration::milliseconds(300);
  world.start_archiver();
  std::vector<Offered> offered;
  for (int step = 0; step < 60 && !testing::Test::HasFailure(); ++step) {
    world.write(random.below(8), Duration::milliseconds(random.between(1, 200)));
    if (random.below(4) == 0) world.run(Duration::milliseconds(random.between(1, 3000)));
    cause_fault(world, random);
    if (random.below(10) == 0) check_moments(world, random, 1, offered);
  }
  end_faults(world);
  world.kill_archiver(1);
  world.stop_archiver();
  const Date end = world.now();
  check_moments(world, random, 4, offered);
  EXPECT_GE(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
  EXPECT_FALSE(world.has_logged("another cluster"));
  for (const Offered& once : offered) {
    const bool is_kept = world.settings.keep_for == Duration{} || end - world.settings.keep_for <= once.until;
    if (is_kept) world.expect_exact(once.index);
  }
}

TEST(Archive, RestoresEachMomentThatItOffersWhateverFails) {
  const char* const given = std::getenv("ARCHIVE_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  const std::string seeds = given == nullptr ? "1..16" : given;
  const std::uint64_t last = std::stoull(seeds.substr(seeds.find("..") + 2));
  for (std::uint64_t seed = std::stoull(seeds); seed <= last && !HasFailure(); ++seed) run_seed(seed);
}

TEST(Archive, DoesNotWaitForAMemberThatFallsSilentDuringARead) { run_seed(58); }

class ArchiveOfAGroup : public testing::Test {
 protected:
  ArchiveOfAGroup() {
    world_.start_archiver();
    world_.wait_until_archived();
  }
  [[nodiscard]] raft::Index last_written() const { return world_.ledger.rbegin()->first; }

  ArchiveWorld world_;
};

TEST_F(ArchiveOfAGroup, HasAWriteWithinTwoSecondsAlsoWhileANodeIsSilent) {
  world_.hosts.host(1).world.pause(world_.hosts.host(world_.hosts.leader() % 3 + 1).id, one_second * 600);
  for (int round = 0; round < 20; ++round) {
    world_.write(1, Duration::milliseconds(37) * round);
    const raft::Index index = last_written();
    const Date applied = world_.ledger.at(index).applied;
    world_.hosts.wait([&] { return index <= world_.histories().front().newest().last; });
    EXPECT_LT(world_.now() - applied, one_second * 2);
  }
}

TEST_F(ArchiveOfAGroup, WritesOneIndexAMinuteWhileItIsIdleAndWakesNoGroup) {
  world_.write(3);
  world_.run(one_second * 60);
  const std::size_t puts = world_.store.puts;
  const std::size_t objects = world_.store.objects.size();
  world_.run(one_second * 600);
  EXPECT_LE(world_.store.puts - puts, 11U);
  EXPECT_EQ(world_.store.objects.size(), objects);
  EXPECT_LT(world_.archiver()->report().lag, one_second);
  EXPECT_TRUE(world_.hosts.peer(world_.hosts.leader())->node().core().is_quiesced());
  EXPECT_EQ(world_.expect_exact(world_.now() - one_second * 61), last_written());
  EXPECT_EQ(world_.restore(world_.now() + one_second).error().code, Code::not_found);
}

TEST_F(ArchiveOfAGroup, ContinuesFromTheOldSegmentsAndDatesTheEntriesThatItHasMissed) {
  world_.write(1);
  world_.stop_archiver();
  world_.write(11, one_second, 3000);
  const Date middle = world_.now();
  world_.write(11, one_second, 3000);
  ASSERT_GT(world_.hosts.status(1).first, raft::Index{20});
  world_.start_archiver();
  world_.wait_until_archived();
  EXPECT_EQ(world_.histories().front().chains.size(), 1U);
  EXPECT_EQ(world_.store.names(full_folder).size(), 1U);
  EXPECT_EQ(world_.expect_exact(middle - Duration::milliseconds(100)), last_written() - 11);
}

TEST_F(ArchiveOfAGroup, DatesALongBacklogOfATermThatItHasSeen) {
  world_.write(1);
  world_.stop_archiver();
  world_.write(9, one_second, 20'000);
  const Date late = world_.now() - Duration::milliseconds(1500);
  world_.hosts.each([](host::test::HostWorld& node) { node.end(); });
  world_.run(one_second * 10);
  world_.hosts.start();
  world_.hosts.wait([this] { return world_.hosts.leader() != 0; });
  world_.start_archiver();
  world_.wait_until_archived();
  EXPECT_EQ(world_.expect_exact(late), last_written() - 1);
}

TEST_F(ArchiveOfAGroup, DoesNotGuessTheDatesOfATermThatItHasNotSeen) {
  world_.stop_archiver();
  Date middle;
  for (int term = 0; term < 2; ++term) {
    middle = world_.now() - one_second * 5;
    world_.run(one_second * 10);
    world_.hosts.host(world_.hosts.leader()).restart();
    world_.write(10, one_second);
  }
  world_.start_archiver();
  world_.wait_until_archived();
  const auto restored = world_.restore(middle);
  ASSERT_FALSE(restored);
  EXPECT_EQ(restored.error().code, Code::conflict) << restored.error().text;
}

TEST_F(ArchiveOfAGroup, PinsNoLogAndRecordsTheGap) {
  world_.write(5);
  world_.wait_until_archived();
  const raft::Index before = last_written();
  world_.hosts.host(1).world.pause(world_.host_of_archiver(), one_second * 30);
  write_much(world_);
  write_much(world_);
  EXPECT_GT(world_.hosts.status(1).first, last_written() - 25);
  world_.run(one_second * 30);
  world_.wait_until_archived();
  EXPECT_EQ(world_.archiver()->report().groups.front().gaps, 1U);
  EXPECT_EQ(world_.histories().front().chains.size(), 2U);
  EXPECT_EQ(world_.restore(before + 10).error().code, Code::not_found);
  world_.expect_exact(before);
  EXPECT_EQ(world_.expect_exact(Newest{}), last_written());
}

TEST_F(ArchiveOfAGroup, DoesNotSeemCurrentThroughAFormerLeader) {
  host::test::HostWorld& former = world_.hosts.host(world_.hosts.leader());
  std::vector<sim::Blocked> blocked;
  for (std::size_t n = 1; n <= 3; ++n) {
    const sim::HostId other = world_.hosts.host(n).id;
    for (const sim::HostId cut_off : {former.id, world_.host_of_archiver()}) {
      if (other != former.id) blocked.insert(blocked.end(), {{cut_off, other}, {other, cut_off}});
    }
  }
  former.fabric.set_blocked(blocked);
  world_.write(30, one_second);
  EXPECT_GT(world_.archiver()->report().lag, one_second * 29);
  EXPECT_TRUE(world_.has_logged("behind the cluster; group kv: no majority"));
}

TEST_F(ArchiveOfAGroup, NamesEachObjectThatIsMissingCutOrAlteredAndNeverGivesAnOlderState) {
  world_.write(8, Duration::milliseconds(600));
  world_.stop_archiver();
  world_.start_archiver();
  world_.write(8, Duration::milliseconds(600));
  world_.run(one_second * 3);
  world_.kill_archiver();
  const std::map<std::string, Bytes> intact = world_.store.objects;
  for (const auto& [name, bytes] : intact) {
    Bytes altered = bytes;
    altered[altered.size() / 2] ^= 1;
    const Bytes other = (name == intact.rbegin()->first ? std::next(intact.rbegin()) : intact.rbegin())->second;
    for (const std::optional<Bytes>& instead :
         {std::optional<Bytes>(), {bytes.substr(0, bytes.size() - 1)}, {altered}, {other}}) {
      SCOPED_TRACE(name);
      world_.store.objects = intact;
      instead ? void(world_.store.objects[name] = *instead) : void(world_.store.objects.erase(name));
      const std::vector<Damage> damage = verify(world_.store, *read_catalog(world_.store), [] {})->damage;
      ASSERT_EQ(damage.size(), 1U);
      EXPECT_TRUE(damage.front().text.contains(name)) << damage.front().text;
      const auto restored = world_.restore(Newest{});
      EXPECT_TRUE(restored ? restored->content == world_.content_at(last_written())
                           : restored.error().text.contains(name))
          << (restored ? restored->content : restored.error().text);
    }
  }
}

TEST_F(ArchiveOfAGroup, RefusesTheNewestStateIfAWholeVolumeIsMissing) {
  world_.stop_archiver();
  const std::map<std::string, Bytes> first = world_.store.objects;
  world_.start_archiver();
  world_.write(3);
  world_.wait_until_archived();
  for (std::size_t n = 1; n <= 3; ++n) world_.destroy("kv", n);
  world_.run(one_second * 5);
  world_.stop_archiver();
  const std::map<std::string, Bytes> both = world_.store.objects;
  world_.start_archiver();
  world_.stop_archiver();
  std::erase_if(world_.store.objects,
                [&](auto& one) { return both.contains(one.first) && !first.contains(one.first); });
  EXPECT_EQ(world_.restore(Newest{}).error().code, Code::corrupt);
}

TEST_F(ArchiveOfAGroup, MakesANewBackupAfterTheLossOfALogObjectOrOfABackup) {
  world_.write(3, one_second * 2);
  world_.run(one_second * 10);
  world_.store.objects.erase(world_.store.names(log_folder).front());
  world_.run(one_second * 1300);
  EXPECT_EQ(world_.expect_exact(Newest{}), last_written());
  ASSERT_EQ(world_.store.names(full_folder).size(), 2U);
  world_.stop_archiver();
  world_.store.objects[world_.store.names(full_folder).back()].pop_back();
  world_.start_archiver();
  world_.run(one_second * 5);
  EXPECT_EQ(world_.expect_exact(Newest{}), last_written());
}

TEST(Archive, MakesUpForALostVolumeAlsoWithoutSnapshots) {
  for (const bool has_snapshots : {true, false}) {
    ArchiveWorld world(has_snapshots);
    std::vector<std::string> volumes;
    for (int round = 0; round < 3; ++round) {
      world.start_archiver();
      world.wait_until_archived();
      world.write(2);
      world.stop_archiver();
      volumes.push_back(read_past(world.store)->name);
    }
    std::erase_if(world.store.objects, [&volumes](const auto& one) { return one.first.contains(volumes[1]); });
    world.start_archiver();
    world.run(one_second * 1300);
    EXPECT_EQ(world.archiver()->report().failures, 1U);
    world.write(1);
    world.wait_until_archived();
    EXPECT_EQ(world.expect_exact(world.ledger.rbegin()->first), world.ledger.rbegin()->first);
  }
}

TEST(Archive, FindsAnOldLossOfAGroupWithoutSnapshotsAtItsStart) {
  ArchiveWorld world(false);
  world.settings.full_every = one_second * 10;
  world.start_archiver();
  world.write(3, one_second * 2);
  world.stop_archiver();
  const std::string lost = world.store.names(log_folder).back();
  world.clock_error = volume_time_max * 2;
  world.start_archiver();
  world.write(1);
  world.stop_archiver();
  world.store.objects.erase(lost);
  world.start_archiver();
  world.run(one_second * 10);
  EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
}

TEST(Archive, CatchesUpWithAWholeLogAcrossVolumes) {
  ArchiveWorld world(false);
  world.write(24, Duration::milliseconds(500), 800'000);
  world.settings.keep_for = one_second * 2;
  world.store_delay = one_second * 2;
  world.start_archiver();
  world.wait_until_archived();
  EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
}

// As on a slow link, the archiver gets entries long after it last requested the group's status.
TEST(Archive, DoesNotReplaceAGroupWithItself) {
  for (int phase = 0; phase < 5; ++phase) {
    ArchiveWorld world;
    world.settings.hosts.emplace_back("n4:1");
    world.start_archiver();
    world.run(one_second + Duration::milliseconds(50) * phase);
    sim::World& all = world.hosts.host(1).world;
    world.write(1, {});
    for (std::size_t n = 1; n <= 3; ++n) all.pause(world.hosts.host(n).id, Duration::milliseconds(300));
    world.run(Duration::milliseconds(290));
    const Date resumes = world.now() + one_second * 8;
    all.pause(world.host_of_archiver(), one_second * 8);
    world.write(7, one_second);
    world.run(resumes + Duration::milliseconds(100) - world.now());
    for (std::size_t n = 1; n <= 3; ++n) world.hosts.host(n).end();
    world.run(one_second * 15);
    EXPECT_FALSE(world.has_logged("has ended")) << phase;
  }
}

TEST_F(ArchiveOfAGroup, IsRestoredAlthoughTheStateMachineFailsToWriteASnapshot) {
  world_.write(3);
  world_.wait_until_archived();
  world_.hosts.shelves(4).snapshot = Error{.code = Code::io, .text = "it cannot encode a value"};
  EXPECT_EQ(world_.expect_exact(Newest{}), last_written());
}

TEST(Archive, OfTwoArchiversRestsWhileTheGroupIsIdle) {
  ArchiveWorld world;
  world.settings.keep_for = one_second * 5;
  world.start_archiver(0);
  world.start_archiver(1);
  world.write(3);
  world.run(one_second * 30);
  const std::vector<std::string> fulls = world.store.names(full_folder);
  world.run(one_second * 30);
  EXPECT_EQ(world.store.names(full_folder), fulls);
  EXPECT_EQ(world.archiver(0)->report().failures + world.archiver(1)->report().failures, 0U);
}

TEST_F(ArchiveOfAGroup, ReadsLargeEntriesAndCutsItsObjects) {
  world_.store.failure_ppm = 1'000'000;
  world_.write(12, Duration::milliseconds(500), 900'000);
  world_.store.failure_ppm = 0;
  world_.wait_until_archived();
  EXPECT_EQ(world_.expect_exact(Newest{}), last_written());
  for (const std::string& name : world_.store.names(log_folder)) {
    EXPECT_LE(decode_log_object(world_.store.objects[name], name)->pieces.size(), 10U);
  }
}

TEST_F(ArchiveOfAGroup, TakesNoGroupForDestroyedBecauseOfAnEarlierOne) {
  for (std::size_t n = 1; n <= 3; ++n) world_.destroy("kv", n);
  world_.stop_archiver();
  world_.settings.hosts.emplace_back("n4:1");
  ASSERT_TRUE(world_.restore({.group = "kv"}, "kv"));
  world_.start_archiver();
  world_.wait_until_archived();
  world_.hosts.host(4).end();
  world_.run(one_second * 30);
  EXPECT_TRUE(world_.histories().front().newest().has_ended());
  EXPECT_FALSE(world_.histories().back().newest().has_ended());
  EXPECT_GT(world_.archiver()->report().lag, one_second * 29);
  EXPECT_EQ(world_.archiver()->report().silent_nodes, 1U);
}

TEST(Archive, BeginsANewHistoryIfTheLogIsSetBack) {
  for (std::size_t round = 0; round < 16; ++round) {
    SCOPED_TRACE(round);
    ArchiveWorld world;
    world.start_archiver();
    std::vector<sim::Disk::Volume> images;
    const auto restart_all = [&world](const std::function<void(std::size_t, sim::Disk&)>& change) {
      for (std::size_t n = 1; n <= 3; ++n) world.hosts.host(n).end(sim::Ending::power_lost);
      for (std::size_t n = 1; n <= 3; ++n) change(n, world.hosts.host(n).disk);
      for (std::size_t n = 1; n <= 3; ++n) world.hosts.host(n).must_start();
      world.hosts.wait([&world] { return world.hosts.leader() != 0; });
    };
    world.write(2);
    const raft::Index shared = world.ledger.rbegin()->first;
    restart_all([&images](std::size_t /*host*/, sim::Disk& disk) { images.push_back(disk.image()); });
    world.write(6);
    world.wait_until_archived();
    for (std::size_t n = 1; n <= 3 && round >= 8; ++n) world.destroy("kv", n);
    world.run(one_second * 4);
    if (round % 2 == 0) world.stop_archiver();
    world.ledger.erase(world.ledger.upper_bound(shared), world.ledger.end());
    restart_all([&images](std::size_t n, sim::Disk& disk) { disk.exchange(images[n - 1]); });
    // Fewer entries than were lost, as many, more, and enough to reach the disk.
    world.write(std::array<std::size_t, 4>{2, 6, 9, 40}.at(round % 8 / 2));
    if (round % 2 == 0) world.start_archiver();
    world.run(one_second * 5);
    EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
    EXPECT_EQ(world.histories().size(), 2U);
    world.stop_archiver();
    if (round % 3 == 0) world.store.objects[world.store.names(index_folder).back()].pop_back();
    world.write(2);
    world.start_archiver();
    world.wait_until_archived();
    const auto restored = world.restore(
        {.group = "kv", .id = world.histories().back().newest().id, .moment = world.ledger.rbegin()->first});
    ASSERT_TRUE(restored) << restored.error().text;
    EXPECT_EQ(restored->content, world.content_at(restored->index));
    EXPECT_EQ(world.histories().size(), 2U);
  }
}

TEST(Archive, LosesNothingAndDoesNotLieIfItsClockJumps) {
  for (const std::int64_t hours : {2, -2}) {
    SCOPED_TRACE(hours);
    ArchiveWorld world;
    world.settings.keep_for = one_second * 100;
    world.settings.full_every = one_second * 2;
    world.start_archiver();
    world.write(3, one_second);
    const raft::Index early = world.ledger.rbegin()->first;
    world.write(5, one_second);
    world.clock_error = one_second * 3600 * hours;
    world.write(15, one_second);
    world.clock_error = {};
    world.write(5, one_second);
    const Date moment = world.now();
    world.write(15, one_second);
    ASSERT_EQ(world.histories().size(), 2U);
    world.expect_exact(early);
    EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
    EXPECT_EQ(world.restore({.group = "kv", .id = world.histories().back().newest().id, .moment = moment})->index,
              world.ledger.rbegin()->first - 15);
    world.kill_archiver();
    world.write(5, one_second);
    EXPECT_FALSE(world.restore(world.now()));
    world.start_archiver();
    world.run(one_second * 5);
    EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
    world.hosts.each([](host::test::HostWorld& node) { node.end(); });
    world.run(one_second * 10);
    EXPECT_GT(world.archiver()->report().lag, one_second * 9);
  }
}

TEST(Archive, StopsAlthoughEachWriteIsSlow) {
  ArchiveWorld world;
  world.store_delay = one_second * 2;
  world.start_archiver();
  world.write(3, one_second);
  world.wait_until_archived();
  world.stop_archiver();
  EXPECT_EQ(world.store.names(index_folder).size(), 1U);
}

TEST(Archive, PrunesAFullDisk) {
  ArchiveWorld world;
  world.settings.full_every = one_second * 3;
  world.start_archiver();
  world.write(10, one_second);
  world.kill_archiver();
  world.store.is_full = true;
  world.run(one_second * 180);
  world.settings.keep_for = one_second * 2;
  world.write(1);
  world.start_archiver();
  world.wait_until_archived();
  EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
  EXPECT_TRUE(verify(world.store, *read_catalog(world.store), [] {})->damage.empty());
}

TEST(Archive, PassesADamagedBackupWithAnEarlierOneAndDoesNotPruneThatOne) {
  ArchiveWorld world;
  world.settings.keep_for = one_second * 40;
  world.settings.full_every = one_second * 5;
  world.start_archiver();
  world.write(8, one_second);
  world.run(one_second * 6);
  const std::vector<std::string> fulls = world.store.names(full_folder);
  world.store.objects[fulls.back()].pop_back();
  const auto restored = world.restore(Newest{});
  ASSERT_TRUE(restored) << restored.error().text;
  EXPECT_TRUE(restored->notes.at(0).contains(fulls.back()));
  for (int round = 0; round < 12; ++round) {
    world.run(one_second * 10);
    EXPECT_EQ(world.expect_exact(Newest{}), world.ledger.rbegin()->first);
  }
  EXPECT_TRUE(world.has_logged("nothing is pruned"));
  EXPECT_EQ(world.store.names(full_folder).size(), 1U);
  EXPECT_EQ(world.store.names(log_folder).size(), 0U);
}

TEST(Archive, KeepsTheLastMomentsOfALostClusterAndLetsThoseOfADestroyedGroupExpire) {
  ArchiveWorld world;
  world.settings.keep_for = one_second * 20;
  world.settings.hosts.emplace_back("n4:1");
  world.start_archiver();
  world.write(40, one_second);
  EXPECT_LT(world.store.names(log_folder).size(), 40U);
  ASSERT_TRUE(world.restore({.group = "kv"}, "other"));
  world.run(one_second * 5);
  EXPECT_EQ(world.histories().size(), 2U);
  world.destroy("other", 4);
  world.write(15, one_second);
  EXPECT_TRUE(world.histories().back().newest().has_ended());
  world.write(25, one_second);
  EXPECT_EQ(world.histories().size(), 1U);
  EXPECT_EQ(std::ranges::count_if(world.store.names(full_folder), [](auto& name) { return name.contains("other"); }),
            0);
  const Date kept = world.now() - one_second * 19;
  for (std::size_t n = 1; n <= 3; ++n) world.hosts.host(n).end();
  world.run(one_second * 100);
  EXPECT_GT(world.archiver()->report().lag, one_second * 99);
  world.expect_exact(kept);
  ASSERT_TRUE(world.restore({.group = "kv"}, "kv"));
  world.run(one_second * 8);
  world.kill_archiver();
  EXPECT_TRUE(world.histories().at(1).newest().has_ended());  // history 0 is that of the restored group "copy"
  world.expect_exact(kept + one_second * 10);
}

TEST(Archive, HasANewBackupInItsIndexSoonAlsoWhileWritesGoOn) {
  ArchiveWorld world;
  world.settings.interval = one_second * 8;
  world.start_archiver();
  world.run(one_second / 2);
  world.write(4, one_second);
  world.kill_archiver();
  world.expect_exact(Newest{});
}

TEST(Archive, KeepsTheEndOfAGroupThatAnotherArchiverHasNotSeen) {
  ArchiveWorld world;
  world.settings.keep_for = one_second * 8;
  world.start_archiver(1);
  world.settings.hosts.emplace_back("n4:1");
  world.start_archiver();
  world.write(3, one_second);
  std::vector<sim::Blocked> blocked;
  for (std::size_t n = 1; n <= 3; ++n) blocked.push_back({world.hosts.host(n).id, world.host_of_archiver(1)});
  world.hosts.host(1).fabric.set_blocked(blocked);
  world.run(one_second);
  for (std::size_t n = 1; n <= 3; ++n) world.destroy("kv", n);
  ASSERT_TRUE(world.restore({.group = "kv"}, "kv"));
  for (int step = 0; step < 160; ++step) {
    if (step == 80) world.hosts.host(1).fabric.heal({});
    world.run(one_second / 2);
    ASSERT_TRUE(verify(world.store, *read_catalog(world.store), [] {})->damage.empty()) << step;
  }
  EXPECT_TRUE(std::ranges::none_of(read_past(world.store)->spans, &Span::has_ended));
  EXPECT_FALSE(world.has_logged("another cluster"));
}

TEST(Archive, TakesNoHistoryWithWrongDatesForAnotherCluster) {
  ArchiveWorld world;
  world.settings.keep_for = one_second * 20;
  world.settings.hosts.emplace_back("n4:1");
  world.start_archiver();
  world.write(2, one_second);
  world.clock_error = one_second * 86'400;
  world.write(3, one_second);
  world.clock_error = {};
  world.write(5, one_second);
  for (std::size_t n = 1; n <= 3; ++n) world.destroy("kv", n);
  const std::string content = world.restore({.group = "kv"}, "kv").value().content;
  for (int round = 0; round < 4; ++round) {
    world.run(one_second * 15);
    const auto restored = world.restore(Newest{});
    ASSERT_TRUE(restored) << restored.error().text;
    EXPECT_EQ(restored->content, content);
    world.destroy("copy", 4);
    if (round == 1) {
      world.stop_archiver();
      world.start_archiver();
    }
  }
  EXPECT_TRUE(verify(world.store, *read_catalog(world.store), [] {})->damage.empty());
  EXPECT_FALSE(world.has_logged("another cluster"));
}

// As after a drill: the archiver of host 4 continues the archive, with a much shorter retention time.
TEST(Archive, OfTwoClustersPrunesNothingAndDoesNotGuessWhichIsMeant) {
  ArchiveWorld world;
  world.settings.full_every = one_second * 3;
  world.settings.keep_for = one_second * 10'000;
  world.start_archiver();
  world.write(3, one_second);
  const raft::Index early = world.ledger.rbegin()->first;
  const raft::GroupId id = world.histories().front().newest().id;
  world.write(20, one_second);
  world.settings.hosts = {"n4:1"};
  world.settings.keep_for = one_second * 8;
  world.start_archiver(1);
  world.write(5, one_second);
  EXPECT_TRUE(world.has_logged("an archiver with a longer --keep-for"));
  ASSERT_TRUE(world.restore({.group = "kv"}, "kv"));
  world.write(20, one_second);
  EXPECT_TRUE(world.has_logged("another cluster writes its group kv"));
  world.stop_archiver(1);
  world.start_archiver(1);
  world.write(20, one_second);
  EXPECT_GT(world.archiver(1)->report().failures, 0U);
  world.stop_archiver();
  world.run(one_second * 5);
  const Date only_of_the_drill = world.now();
  world.run(one_second * 300);
  world.stop_archiver(1);
  EXPECT_EQ(world.restore(Newest{}).error_or(Error{}).code, Code::conflict);
  EXPECT_EQ(world.restore(only_of_the_drill).error_or(Error{}).code, Code::conflict);
  EXPECT_EQ(world.restore({.group = "kv", .id = id}).value().content, world.content_at(world.ledger.rbegin()->first));
  EXPECT_TRUE(world.restore({.group = "kv", .id = id, .moment = early}));
}

TEST(Archive, ObservesTheRetentionTimeOfAnArchiverWithTheLongestInterval) {
  ArchiveWorld world;
  world.start_archiver();
  world.write(3, one_second);
  const raft::Index early = world.ledger.rbegin()->first;
  world.stop_archiver();
  world.settings.interval = one_second * 60;
  world.start_archiver();
  world.run(one_second * 2);
  world.settings.interval = one_second;
  world.settings.full_every = one_second * 10;
  world.settings.keep_for = one_second * 40;
  world.start_archiver(1);
  world.write(8, one_second * 25);
  world.run(one_second * 200);
  EXPECT_TRUE(world.restore({.group = "kv", .moment = early}));
}

TEST(Archive, GivesACopyOfTheClusterAHistoryOfItsOwn) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ArchiveWorld original;
    ArchiveWorld copy(true, &original.store);
    const std::array worlds{&original, &copy};
    const auto run_both = [&](int seconds, std::size_t original_writes, std::size_t copy_writes) {
      for (int step = 0; step < seconds; ++step) {
        const Date end = original.now() + one_second;
        original.write(original_writes);
        copy.write(copy_writes, Duration::milliseconds(30));
        for (ArchiveWorld* world : worlds) world->run(end - world->now());
      }
    };
    for (ArchiveWorld* world : worlds) {
      world->write(2);
      world->settings.keep_for = one_second * 40;
    }
    original.start_archiver();
    run_both(3, random.below(2), 0);
    copy.start_archiver();
    run_both(2, 0, 0);
    const std::size_t writes = random.below(2);
    const bool is_original_faster = random.below(2) == 0;
    run_both(30, is_original_faster ? 4 : writes, is_original_faster ? writes : 4);
    for (ArchiveWorld* world : worlds) world->stop_archiver();
    EXPECT_TRUE(original.has_logged("another cluster") && copy.has_logged("another cluster"));
    EXPECT_EQ(original.restore(Newest{}).error_or(Error{}).code, Code::conflict);
    std::set<std::string> contents;
    for (const History& history : original.histories()) {
      const auto restored = original.restore({.group = "kv", .id = history.newest().id});
      if (restored) contents.insert(restored->content);
    }
    for (ArchiveWorld* world : worlds) EXPECT_TRUE(contents.contains(world->content_at(world->ledger.rbegin()->first)));
  }
}

TEST(Archive, TellsARestoredGroupFromItsOriginalAlsoWithoutSnapshots) {
  for (const bool has_snapshots : {true, false}) {
    ArchiveWorld world(has_snapshots);
    world.settings.hosts.emplace_back("n4:1");
    world.write(3);
    world.start_archiver();
    world.wait_until_archived();
    world.write(3);
    const Date middle = world.now();
    const raft::Index index = world.ledger.rbegin()->first;
    world.write(3, one_second);
    for (std::size_t n = 1; n <= 3; ++n) world.destroy("kv", n);
    const auto first = world.restore({.group = "kv", .moment = middle}, "kv");
    ASSERT_TRUE(first) << first.error().text;
    world.run(one_second * 5);
    world.hosts.host(4).propose("kv", "later");
    world.hosts.host(4).restart();
    world.run(one_second * 3);
    world.stop_archiver();
    const std::string content = std::get<net::Data>(world.hosts.host(4).told(net::Query{.group = "kv"}).body).data;
    EXPECT_TRUE(content.starts_with("7/")) << content;
    const auto newest = world.restore(Newest{});
    ASSERT_TRUE(newest) << newest.error().text;
    EXPECT_EQ(newest->content, content);
    EXPECT_EQ(newest->notes.size(), 1U);
    EXPECT_FALSE(world.has_logged("another cluster"));
    const auto again = world.restore(middle);
    EXPECT_EQ(again->content, world.content_at(index));
    EXPECT_GT(again->first, first->first + raft::indexes_skipped_min);
  }
}

}  // namespace
}  // namespace zraft::archive::test
