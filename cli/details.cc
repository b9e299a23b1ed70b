// SPDX-License-Identifier: Apache-2.0
//
// See details.h.
#include "cli/details.h"

#include <initializer_list>

namespace zraft::cli {
namespace {

constexpr std::initializer_list<Details> texts_of_commands = {
    {"scan", nullptr, R"(
  Prints a line for each key, in byte order: the key, a tab and the value. A long scan takes
  several requests, so it does not show a single point in time. Each request has the whole timeout.
)"},
    {"create", nullptr, R"(
  If a node cannot create its member, the command deletes the members that it has created, except
  those that have taken part in an election. The error says what remains.
)"},
    {"status", nullptr, R"(
  FIRST, LAST      the oldest log entry that the member has in memory, and its newest entry
  COMMIT, APPLIED  the last entry that is committed, and the last one that the member has applied
  SNAPSHOT         the last entry that the newest snapshot covers
  VERSION          the version of the group
  PROBLEM          what is wrong with the member, and what to do

  A member that runs normally has the role leader, follower, candidate or learner. The other roles:

  forming      the node has no member yet, and is about to form or join the group
  founding     the node is creating the group
  loading      the node is starting, and has not loaded this member yet
  incomplete   the member has lost entries, and does not vote until it has caught up
  damaged      the member cannot run, for example because its data is damaged
  stopped      the member has stopped after an error
  removed      the member was removed from the group, and its data is still on the node
  missing      the node answers, but does not have this member
  unreachable  the node does not answer
)"},
    {"health", nullptr, R"(
  Fails if there is no group, a group has no leader, a voter does not answer, or a member reports
  a problem. Also fails if writes are refused, if a disk is nearly full, if a spare does not answer,
  and for two different groups with one name. If only a node is not ready, it checks again for 2 s.
)"},
    {"spares", nullptr, R"(
  A paused spare takes no voter's place, also after a restart, until you resume it.

  STATE  ready, paused, unreachable, or misnamed: another node answers at its address
  VOTES  the number of groups in which the spare has become a voter
)"},
    {"members", nullptr, R"(
  MEMBER is voter, learner, or catching-up: a learner that becomes a voter when it has caught up.
  While the voters change, it can also be joining or leaving. MATCH is the index up to which the
  member has the leader's log.
)"},
    {"add", nullptr, R"(
  If this or another change of the members is interrupted or times out, run the command again. It
  does the remaining steps. If you abandon the change instead, the new member may stay on its node,
  unused. Delete it with `zraft delete-copy GROUP PEER`.
)"},
    {"prioritize", nullptr, R"(
  The voter with the highest priority leads, provided that it keeps up with the log. A voter with
  priority 0 leads only if no other voter can, or if you transfer the leadership to it.
)"},
    {"replace", nullptr, R"(
  NEW becomes a voter or a learner like OLD, and gets its priority. If both have the same name,
  the member keeps its data, and only its address changes.

  If a member has lost data, give its peer twice, with --if-needed. Without that flag, the command
  also deletes the data of a member that works.
)"},
    {"destroy", nullptr, R"(
  If two groups have this name, it deletes both, unless --id names one. If a node does not answer, it
  deletes the other copies, exits with status 5, and prints the command to run later.
)"},
    {"delete-copy", nullptr, R"(
  Is refused unless the group has a working majority without the member, has gone on without it, or
  has never given it a write. If the group has moved, --hosts must name one of its nodes.
)"},
    {"recover", nullptr, R"(
  A copy is the data that one member, voter or learner, has of the group. The command makes the
  newest usable copy the only member. Stop its node, and leave the other nodes running. With
  --apply, run the command as the user of zraftd, because it writes files.

  The command asks the other members, and the nodes in --hosts. It refuses if one of them leads, is
  damaged or has a newer copy, or if they are a majority together with this copy. A node counts as
  lost if nothing listens at its address.

  Choose with --peer if all copies are of removed members, or of different groups with one name.

  COPY            what the member is; empty: it had not joined yet; unusable: see below the table
  LAST, SNAPSHOT  the last entry of the log and of the newest valid snapshot, as term^index
  MEMBERS         the newest list of members in the log, which may not be committed
  MEMBERS_AT      the index of the entry with that list

  After a crash, the chosen copy is either unchanged or completely recovered. Exit status 4 means
  that the disk failed at the switch; run the command without --apply to see the outcome.
)"},
    {"log", "verify", R"(
  Runs the checks that a node runs at its start. An incomplete last write is reported, but is not
  damage. The command reads no snapshots, so it also reports damage in entries that a snapshot covers.

  A node that starts may remove files. To examine them later, copy the directory first.
)"},
    {"log", "dump", R"(
  END   the offset in a segment at which its last write ends
  BASE  the last entry that the member has dropped from its log
  TIME  the cluster time: the group's own clock, which starts at 0 and stops while there is no leader
)"},
    {"snapshot", "ls", R"(
  Checks only the list of files of each snapshot, and their sizes. STATE is complete, damaged, or
  partial: an unfinished transfer, which the node may resume.
)"},
    {"backup", nullptr, R"(
  `backup GROUP FILE` needs a leader, and saves every write that was acknowledged before it began.
  With - as FILE, the backup is first stored and verified in TMPDIR, and then goes to stdout.

  Without a majority, stop a node, and add --data on its machine. Such a backup is unconfirmed: it
  may lack acknowledged writes, and may have writes that were never acknowledged.

  `backup DIR` writes each group to DIR/GROUP-YYYYMMDDTHHMMSSZ.bak, and tests it with a trial
  restore. The trial needs memory for the keys, or with the backend rocksdb space in TMPDIR. For a
  state machine of your own, only the checksums are verified. If none of a group's nodes answers,
  the command does not find that group: it warns of these nodes, but can exit with status 0.

  --keep removes older backups only after the new one has passed its test. It leaves the backups
  of an earlier group with the same name, for example those from before a restore.

  `backup DIR --continuous` keeps an archive of all writes, with a full backup --every 6h.
  `backup inspect DIR` verifies it, and lists the moments that can be restored.
)"},
    {"restore", nullptr, R"(
  The command returns when the first node has loaded the state; --timeout does not limit that
  transfer. The other nodes then fetch the state, as `zraft --group GROUP status` shows.

  From an archive, it restores the newest state, or that of --at, --index or --revision. It needs
  space in TMPDIR for a full backup and the log since then. A time without a zone is local.

  For a snapshot of etcd, the command needs memory for all keys, and they must fit into the default
  quota of each node.

  If the command fails, its error says what remains. If it is killed, repeat it with --if-needed.
)"},
    {"watch", nullptr, R"(
  Exits with status 5 if the watch would have to skip changes. With --once, it also does so if the
  leader changes before a key does.
)"},
    {"session", nullptr, R"(
  Each line of stdin is one of these commands. VALUE and NEW extend to the end of the line:

  put [--ephemeral] KEY VALUE    write a key; an ephemeral key is deleted when the session ends
  cas [--ephemeral] KEY OLD NEW  write a key if it has the value OLD
  get KEY, del KEY               read or delete a key
  watch [--prefix] KEY           print the changes of a key, or of all keys with this prefix
  unwatch NUMBER                 end a watch
  status                         print the state of the session
  close                          end the session

  The next line runs even if a command fails. The first failure determines the exit status.
)"},
    {"lock", nullptr, R"(
  Exits with the status of COMMAND, or with 128 plus the number of the signal that ended it. Exits
  with 3 if --wait has passed. Each candidate has a key below NAME/; do not write these keys.

  The lock is released only after the processes of COMMAND have ended:

  COMMAND ends               the others get SIGTERM, then SIGKILL; those that called setsid stay
  SIGINT, SIGTERM or SIGHUP  all of them get that signal
  the session is at risk     all get SIGTERM, and SIGKILL before it can expire; exit status 5
  zraft is killed or frozen  all are killed before the session can expire
)"},
    {"elect", nullptr, R"(
  Prints `VALUE is elected, token N` when it wins. Exits with status 0 at SIGINT or SIGTERM, and with
  status 5 if it loses its session, and so the leadership.
)"},
    {"bench", nullptr, R"(
  The keys are chosen at random, and are not deleted afterwards. A request that fails or that the
  store refuses counts as an error. With --op watch, all clients watch one key, and the latency of a
  write is the time until all of them have reported it.
)"},
};

}  // namespace

std::span<const Details> all_details() { return texts_of_commands; }

}  // namespace zraft::cli
