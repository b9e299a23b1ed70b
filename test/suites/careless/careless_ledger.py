# SPDX-License-Identifier: Apache-2.0
#
# A writer for each group, and the acknowledged writes that must not be lost. The ledger excuses only what
# docs/guarantees.md does, under "What can lose a write":
#
#   - a command with --force, `destroy GROUP`, and a `recover` that no running member could object to;
#   - the loss of the disks of a majority, unless a remaining voter is seen to have the write;
#   - an old copy of a present member together with another fault, for the writes since that copy;
#   - a write to a second group of the same name, or to an old copy of the only voter.
import base64
import contextlib
import http.client
import itertools
import json
import random
import threading
import time
from dataclasses import dataclass, field

from careless_site import Failure, Site
from harness import etcd_json
from harness.nodes import Node, Server

WRITE_PAUSE = 0.05
NO_ANSWER = (OSError, http.client.HTTPException, ValueError)


@dataclass
class Account:
    """Of one name, since it was last healthy."""

    id: str = ""
    keys: set[str] = field(default_factory=set)
    counts_from: float = 0  # writes that began earlier are not entered
    voters_min: int = 3
    lost_disks: set[str] = field(default_factory=set)
    may_have_rival: bool = False


@dataclass
class Copy:
    """What a directory has of one group."""

    group_id: str
    member_id: str
    is_alone: bool
    keys: set[str]


class Ledger:
    def __init__(self, site: Site):
        self.site, self.lock, self.numbers = site, threading.Lock(), itertools.count()
        self.accounts = {group: Account() for group in site.groups}
        self.has_fault = False
        self.set_back: dict[str, set[str]] = {}  # by group: the writes that an old copy of a present member has
        self.idle_until = 0.0
        for group in site.groups:
            threading.Thread(target=self.keep_writing, args=(group,), daemon=True).start()

    def write(self, group: str, node: Server) -> bool:
        key, began = f"k{next(self.numbers)}", time.monotonic()
        status = 0
        with contextlib.suppress(*NO_ANSWER):
            if isinstance(node, Node) and not (self.site.has_users and group == "kv"):
                status, _ = self.site.request(node.admin, "PUT", f"/v1/kv/{key}?group={group}", "1", 1)
            else:
                status, _ = self.site.post(node, "kv/put", {"key": etcd_json.encoded(key), "value": "MQ=="}, 1)
        if status == 403:  # a backup with users was restored under this name
            asked = ["--hosts", node.address, "--group", group, "put", key, "1"]
            status = 200 if self.site.finish(self.site.launch(asked), asked, is_told=False).code == 0 else status
        if status != 200:
            return False
        with self.lock:
            account = self.accounts[group]
            if began > account.counts_from and not account.may_have_rival:
                account.keys.add(key)
        return True

    def keep_writing(self, group: str) -> None:
        while True:
            if time.monotonic() > self.idle_until:
                self.write(group, random.choice(self.site.nodes))
            time.sleep(WRITE_PAUSE)

    def keys_at(self, group: str, node: Server, is_stale: bool = False) -> set[str] | None:
        if isinstance(node, Node):
            stale = ["--stale"] if is_stale else []
            asked = ["--hosts", node.address, "--group", group, "scan", *stale, "k"]
            ran = self.site.finish(self.site.launch(asked), asked, is_told=False)
            return {line.split("\t")[0] for line in ran.out.splitlines()} if ran.code == 0 else None
        with contextlib.suppress(*NO_ANSWER, json.JSONDecodeError):
            status, found = self.site.post(node, "kv/range", {"serializable": is_stale, **etcd_json.ALL}, 3)
            if status == 200:
                return {base64.b64decode(one["key"]).decode() for one in json.loads(found).get("kvs", [])}
        return None

    def expected(self, group: str) -> set[str]:
        with self.lock:
            return set(self.accounts[group].keys)

    def check(self, group: str, expected: set[str], found: set[str], where: str) -> None:
        if lost := sorted(expected & self.expected(group) - found):
            raise Failure(f"{where} lacks {len(lost)} of {len(expected)} acknowledged writes of {group}: {lost[:5]}")
        if expected:
            self.site.counted.append("checked:" + where.split()[-1])

    # --- what may lose writes ---

    def excuse(self, group: str, why: str, kept: set[str] | None = None) -> None:
        """Until the group is healthy again, a write may also go to another one with its name."""
        if group not in self.accounts:
            return
        with self.lock:
            account = self.accounts[group]
            account.keys &= kept or set()
            account.may_have_rival = True
        self.site.tell(f"({group} may lose all but {len(account.keys)} writes: {why})")

    def note_rival(self, group: str) -> None:
        if group in self.accounts:
            self.accounts[group].may_have_rival = True

    def note_members(self) -> None:
        for group, account in self.accounts.items():
            if members := self.site.members(group).values():
                account.voters_min = min(account.voters_min, sum(one["member"] == "voter" for one in members))

    def note_fault(self) -> None:
        for group, kept in self.set_back.items():
            self.excuse(group, "an old copy of a present member, beside another fault", kept)
        self.has_fault = True

    def copies_at(self, node: Server) -> dict[str, Copy] | None:
        """None: the node or a leader does not tell."""
        copies = {}
        for group in self.accounts:
            members = self.site.members(group)
            if not members or not self.site.is_reachable(node):
                return None
            for row in self.site.rows(group):
                if self.site.node_at(row["peer"]) is not node:
                    continue
                own, voters = members.get(row["peer"]), sum(one["member"] == "voter" for one in members.values())
                if own is None or (keys := self.keys_at(group, node, is_stale=True)) is None:
                    return None
                copies[group] = Copy(row["group_id"], own["id"], voters == 1, keys)
        return copies

    def note_return(self, copies: dict[str, Copy], is_old: bool, had_fault: bool) -> None:
        """A directory returns to its node. If it is not old, it has all that its members have ever acknowledged."""
        for group, copy in copies.items():
            if copy.is_alone or copy.group_id != self.accounts[group].id:
                self.note_rival(group)
            members = self.site.members(group)
            if not is_old or (members and all(one["id"] != copy.member_id for one in members.values())):
                continue
            self.set_back[group] = copy.keys & self.set_back.get(group, copy.keys)
            if had_fault or copy.is_alone:
                self.excuse(group, "an old copy of a present member, alone or beside another fault", copy.keys)

    def note_lost_disk(self, node: Server) -> None:
        """Call it when the node has stopped."""
        for group, account in self.accounts.items():
            account.lost_disks.add(node.name)
            if len(account.lost_disks) >= 2:
                self.note_rival(group)  # a majority of the first members may be empty
            if len(account.lost_disks) <= account.voters_min // 2:
                continue
            kept: set[str] = set()
            for row in self.site.rows(group):
                other = self.site.node_at(row["peer"])
                votes = row["group_id"] == account.id and row["role"] in ("leader", "follower", "candidate")
                if other is not None and votes and other.name not in account.lost_disks:
                    kept |= self.keys_at(group, other, is_stale=True) or set()
            self.excuse(group, "the disks of a majority are lost", kept)

    def begin_again(self, group: str, its_id: str, voters: int) -> None:
        with self.lock:
            self.accounts[group] = Account(its_id, self.accounts[group].keys, time.monotonic(), voters)
        self.set_back.pop(group, None)
        self.has_fault = False
