// SPDX-License-Identifier: Apache-2.0
//
// Each further term or entry multiplies the number of states by ten or more. So each profile covers one part of the
// protocol, and many start from a state that is close to a known kind of bug.
#include "test/model/profiles.h"

#include <array>

namespace zraft::model {
namespace {

// Member 1 leads term 2.
constexpr const char* led = "timeout 1,settle";
// Member 1 leads term 2 and has an entry that nobody else has. Member 3 leads term 3, and has not replicated its first
// entry.
constexpr const char* diverged =
    "timeout 1,settle,propose 1,timeout 3,deliver 3->2 at term 3: asks for a vote with 2^2,"
    "deliver 2->3 at term 3: grants its vote";
// Member 1 leads term 2. The others have gone on to term 3, after a copy of the disk of member 2 was made.
constexpr const char* deposed = "timeout 1,settle,copy 2,timeout 3,settle 2 3";
// The copy of the disk of member 1 has an entry that was overwritten since.
constexpr const char* overwritten = "timeout 1,settle,propose 1,copy 1,timeout 2,settle 2 3,settle";
// Member 1 leads term 2, and has an entry that it has neither written nor sent.
constexpr const char* proposing = "timeout 1,settle,propose 1";
// Member 1 leads term 2, and has begun a change that nobody else knows.
constexpr const char* changing = "timeout 1,settle,change 1 0";
// Member 1 has two entries of term 2 that nobody else has. Member 3 leads term 4, and has different entries at those
// indexes, which a snapshot covers, so they are only on its disk.
constexpr const char* outrun =
    "timeout 1,settle,propose 1,propose 1,timeout 2,settle 2 3,propose 2,propose 2,settle 2 3,timeout 3,settle 2 3,"
    "snapshot 3";
// Member 1, the former leader, has restarted, and member 3 misses the last entry.
constexpr const char* unequal = "wait 2,wait 3,timeout 1,settle,propose 1,settle 1 2,crash 1,wait 1,wait 2,wait 3";
// Member 2 has restarted, and so has forgotten the commit index.
constexpr const char* restarted = "timeout 1,settle,crash 2";
constexpr const char* without_3 = "stop 3,timeout 1,settle";
constexpr const char* without_5 = "stop 5,timeout 1,settle";
// Members 1 to 3 are in term 2. Member 4 is a candidate of term 3, and has the vote of member 5. Member 5 was then
// restored from a copy of its disk without that vote.
constexpr const char* half_elected =
    "timeout 1,settle,copy 5,timeout 4,deliver 4->5 at term 3: asks for a vote with 2^2,"
    "deliver 5->4 at term 3: grants its vote,restore 5";
// Like `half_elected`, but member 5 has lost its whole disk.
constexpr const char* half_elected_and_wiped =
    "timeout 1,settle,timeout 4,deliver 4->5 at term 3: asks for a vote with 2^2,"
    "deliver 5->4 at term 3: grants its vote,wipe 5";
// The group has quiesced while member 3 was away.
constexpr const char* idle = "timeout 1,settle,pass,settle 1 2,pass,settle 1 2";
// Members 1 and 2 have a record of two entries. Member 3 has got only the first one from 2, and leads term 4.
constexpr const char* split_record =
    "timeout 1,settle,propose_two 1,settle 1 2,timeout 2,"
    "deliver 2->3 at term 3: asks for a vote with 2^4,deliver 3->2 at term 3: grants its vote,"
    "deliver 2->4 at term 3: asks for a vote with 2^4,deliver 4->2 at term 3: grants its vote,"
    "deliver 2->3 at term 3: append 3^5 after 2^4, commit 2,deliver 3->2 at term 3: rejects 4, try 2^2,"
    "deliver 2->3 at term 3: append 2^3 after 2^2, commit 2,timeout 3,settle 3 4 5";
// Half of the time for a handover to member 2 has passed, and the request to campaign was lost.
constexpr const char* handing_over = "timeout 1,settle,transfer 1 2,pass,settle 1 3";
// Member 1 has removed the lost voter 3, but only in its own log. Members 2 and 3 have since committed an entry of term
// 3.
constexpr const char* outvoted = "timeout 1,settle 1 2,copy 2,replace 1 34,timeout 2,settle 2 3";
// All members have restarted, and member 3 misses the last entry.
constexpr const char* all_restarted = "timeout 1,settle,propose 1,settle 1 2,crash 1,crash 2,crash 3";
// Member 1 has a lease.
constexpr const char* leased = "timeout 1,settle,pass,settle";
// All members have restarted with a log that is too long, and only member 1 has its last entry.
constexpr const char* shrunk = "timeout 1,settle,propose 1,settle,propose 1,shrink 1,shrink 2,shrink 3";

struct Row {
  const char* name;
  const char* bounds;
  const char* start;
};

constexpr auto quick_profiles = std::to_array<Row>({
    {"elections", "terms=2 clocks=own length=1 crash=1 depth=8", ""},
    {"pre_votes", "terms=4 clocks=own depth=7", unequal},
    {"old_messages", "terms=4 old_messages depth=9", led},
    {"replication", "terms=3 propose=1", led},
    {"figure_3_7", "terms=4 singly depth=12", diverged},
    {"crashes", "terms=2 propose=2 crash=2", led},
    {"announcements", "terms=4 singly announcements depth=10", diverged},
    {"machines_on_disk", "terms=2 propose=1 crash=1 snapshot=1 machines_on_disk", led},
    {"slow_disks", "terms=3 slow_disks depth=12", led},
    {"slow_writes", "terms=2 slow_disks propose=1 crash=1", led},
    {"overwritten_writes", "terms=3 slow_disks depth=9", proposing},
    {"lost_entry", "terms=2 propose=1 lose=1 length=4 attempts=1", led},
    {"lost_vote", "terms=3 restore=1 length=4 depth=13", deposed},
    {"old_copy", "terms=3 restore=1 unnoticed propose=1 snapshot=1 length=4", overwritten},
    {"two_voters", "members=12 terms=3 lose=1 length=4 attempts=1", led},
    {"five_voters", "members=12345 terms=2 lose=1 length=3", without_5},
    {"lost_vote_of_five", "members=12345 terms=3 length=4 depth=9", half_elected},
    {"wiped", "terms=3 wipe=1 length=4 attempts=1 depth=10", led},
    {"wiped_vote", "terms=3 wipe=1 length=4 attempts=1 depth=11", deposed},
    {"wiped_of_two", "members=12 terms=3 wipe=1 length=4 attempts=1", led},
    {"wiped_of_five", "members=12345 terms=3 length=4 depth=8", half_elected_and_wiped},
    {"wiped_snapshot", "terms=2 wipe=1 snapshot=1 length=4 attempts=1 depth=12", led},
    {"wiped_removal", "terms=2 wipe=1 change=1 to=12 length=5 attempts=1 depth=9", led},
    {"joint", "terms=3 change=1 to=23 to=1 depth=9", led},
    {"learners", "members=12 terms=2 change=1 to=12>3 depth=14", led},
    {"two_changes", "members=12+3 terms=3 change=2 to=12 to=12+3 to=12+4 depth=7", led},
    {"undone_change", "terms=3 to=123+4 snapshot=1 depth=7", changing},
    {"removal", "terms=3 change=1 to=12 depth=9", led},
    {"dead_learner", "members=1>2 terms=3", "stop 2,timeout 1,settle"},
    {"dead_voter", "terms=3 change=1 to=23 transfer=1", without_3},
    {"handover", "terms=3 transfer=1 depth=11", led},
    {"priorities", "terms=2 priorities=1,2,0 propose=1 hang=1", led},
    {"hung_machine", "terms=2 propose=1 hang=1", led},
    {"snapshots", "terms=2 propose=2 snapshot=2 crash=1", led},
    {"old_log", "terms=2 propose=2 snapshot=1 old_log", led},
    {"old_log_diverged", "terms=5 propose=1 snapshot=1 old_log depth=9", outrun},
    {"reads", "terms=2 propose=1 read=2 depth=8", led},
    {"two_reads", "members=12 terms=2 propose=1 read=2", led},
    {"deposed_reads", "terms=3 read=1", deposed},
    {"first_reads", "terms=3 read=1 depth=7", restarted},
    {"quiescence", "terms=2 clocks=common quiescence pass=2 propose=1 heartbeats", led},
    {"idle", "terms=2 clocks=common quiescence pass=1 lose=1 length=3", idle},
    {"idle_dead_voter", "terms=2 clocks=common quiescence change=2 to=23",
     "timeout 1,settle,stop 3,pass,settle,pass,settle"},
    {"leases", "terms=3 clocks=common leases timeouts=2,1,1 speeds=1,2,1 pass=2 crash=1", led},
    {"shorter_leases", "terms=3 clocks=common leases timeouts=2,2,1 speeds=1,2,2 pass=1 shorten=1", led},
    {"lease_and_wipe", "terms=3 clocks=common leases timeouts=4,1,4 pass=2 wipe=1 propose=1 leaps", led},
    {"hasty_join", "terms=2 clocks=common heartbeats timeouts=4,1,4 wipe=1 leaps", led},
    {"lease_and_handover", "terms=3 clocks=common leases transfer=1 depth=8", led},
    {"lease_after_handover", "terms=3 clocks=common leases pass=1 depth=10", handing_over},
    {"hints", "terms=4 clocks=common gone=3 propose=1 depth=11", led},
    {"hints_of_five", "members=12345 terms=3 clocks=common gone=3 depth=9", without_5},
    {"hints_and_leases", "terms=3 clocks=common leases gone=2 pass=2 crash=1 look=1 depth=9", leased},
    {"hints_of_two", "members=12 terms=4 clocks=common gone=1 replace=2 pass=2 depth=8", led},
    {"early_start", "terms=3 clocks=common look=3 depth=16", all_restarted},
    {"split_record", "members=12345 terms=4 message_bytes=4096,1 depth=5", split_record},
    {"early_snapshots", "terms=2 propose_two=1 snapshot=2 early_snapshots crash=1 message_bytes=1 depth=8", led},
    {"full_logs", "terms=3 shrink=1 propose=1 depth=8", shrunk},
    {"replacement", "terms=3 replace=1 wait=1 depth=9", led},
    {"replacement_and_loss", "terms=4 replace=1 restore=1 attempts=1 depth=9", outvoted},
    {"survivor", "members=12 terms=4 replace=2 crash=1 wait=1 depth=8", led},
    {"founder", "founder terms=3 replace=1 crash=1 depth=8", ""},
    {"founder_prefix", "founder replace=1 singly terms=3 depth=14 heals_every=50", ""},
});

// The common bounds of the deep profiles. They are too wide for a complete search, so these use random walks (walks.h).
constexpr const char* deep = "terms=7 attempts=6 walks=200 depth=60 heals_every=50 ";
constexpr auto deep_profiles = std::to_array<Row>({
    {"deep_log",
     "propose=3 propose_two=2 read=2 transfer=2 crash=3 slow_disks snapshot=3 early_snapshots message_bytes=4096,1",
     ""},
    {"deep_five_voters", "members=12345 propose_two=3 crash=2 snapshot=2 early_snapshots message_bytes=4096,1,4096,1",
     ""},
    {"deep_full_logs", "shrink=3 propose=4 propose_two=2 crash=2 slow_disks retained old_log message_bytes=4096,1", ""},
    {"deep_leases", "clocks=common leases speeds=1,2,1 pass=20 transfer=3 read=3 propose=2 crash=1", ""},
    {"deep_hints", "members=12345 clocks=common gone=12 look=6 pass=8 propose=3 crash=4 transfer=1 slow_disks", ""},
    {"deep_hints_and_leases",
     "clocks=common leases speeds=1,2,1 gone=8 look=6 pass=20 read=3 crash=3 shorten=1 timeouts=2,2,2", ""},
    {"deep_changes", "change=4 to=123 to=12 to=23 to=123>4 to=1+2 to=234 replace=1 wait=2 propose=2 crash=2 slow_disks",
     ""},
    {"deep_losses", "wipe=2 lose=2 propose=3 snapshot=1", ""},
    {"deep_replacements", "replace=2 wait=3 propose=3 crash=3 lose=1 slow_disks snapshot=1", ""},
    {"deep_survivors", "members=12 replace=3 wait=3 propose=3 crash=3 lose=1 slow_disks snapshot=1", ""},
    {"deep_founder", "founder replace=2 wait=2 propose=2 crash=2 slow_disks", ""},
});

constexpr auto large_profiles = std::to_array<Row>({
    {"elections_large", "terms=2 clocks=own length=1 crash=1", ""},
    {"terms_large", "terms=4", led},
    {"replication_large", "terms=3 propose=2", led},
    {"crashes_large", "terms=3 propose=1 crash=1", led},
    {"figure_3_7_large", "terms=5 singly depth=14", diverged},
    {"slow_disks_large", "terms=3 slow_disks crash=1", led},
    {"lost_entry_large", "terms=3 lose=1 length=4 attempts=1", led},
    {"two_voters_large", "members=12 terms=3 propose=1 lose=1 length=5", led},
    {"lost_vote_large", "terms=3 restore=1 propose=1 length=5 attempts=1", deposed},
    {"lost_vote_of_five_large", "members=12345 terms=3 length=4 depth=13", half_elected},
    {"joint_large", "terms=3 change=1 to=23", led},
    {"joint_loss_large", "terms=2 change=1 to=23 lose=1 length=5 attempts=1 depth=13", led},
    {"learners_large", "members=12 terms=2 change=1 to=12>3", led},
    {"two_changes_large", "members=12+3 terms=2 change=2 to=12 to=12+3 to=12+4", led},
    {"undone_change_large", "terms=3 to=123+4 snapshot=1 depth=12", changing},
    {"removal_large", "terms=3 change=1 to=12", led},
    {"handover_large", "terms=3 transfer=1 wait=1", led},
    {"snapshots_large", "terms=3 snapshot=2", led},
    {"old_log_large", "terms=2 propose=2 snapshot=2 crash=1 old_log", led},
    {"old_log_diverged_large", "terms=5 propose=1 snapshot=1 old_log depth=14", outrun},
    {"reads_large", "terms=3 read=1 depth=13", led},
    {"quiescence_large", "terms=2 clocks=common quiescence pass=3 propose=1 heartbeats", led},
    {"leases_large", "terms=3 clocks=common leases timeouts=2,2,1 speeds=1,2,2 pass=2 shorten=1", led},
});

}  // namespace

std::vector<Profile> profiles() {
  std::vector<Profile> all;
  for (const Row& row : quick_profiles) all.push_back({row.name, row.bounds, row.start});
  for (const Row& row : deep_profiles) all.push_back({row.name, std::string(deep) + row.bounds, row.start});
  for (const Row& row : large_profiles) all.push_back({row.name, row.bounds, row.start});
  return all;
}

}  // namespace zraft::model
