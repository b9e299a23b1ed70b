# SPDX-License-Identifier: Apache-2.0
#
# A writer for each group, and the acknowledged writes that must not be lost. A write may be lost only
#
#   - by a command with --force, or by `destroy GROUP`;
#   - by a `recover` that no running member could object to: with it, the operator gives up the other disks;
#   - with the disks of a majority, unless a remaining voter is seen to have it;
#   - by an old copy of a disk together with another fault, since no member can tell that it has forgotten something;
#   - if it went to a second group of the same name, which the operator gives up.
from __future__ import annotations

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


class Ledger:
    def __init__(self, site: Site):
        self.site, self.lock, self.numbers = site, threading.Lock(), itertools.count()
        self.accounts = {group: Account() for group in site.groups}
        self.has_old_copy = self.has_fault = False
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

    def note_fault(self, is_old_copy: bool = False) -> None:
        if self.has_old_copy or (is_old_copy and self.has_fault):
            for group in self.accounts:
                self.excuse(group, "an old copy beside another fault")
        self.has_fault = True
        self.has_old_copy |= is_old_copy

    def note_lost_disk(self, node: Server) -> None:
        """Call it when the node has stopped."""
        for group, account in self.accounts.items():
            account.lost_disks.add(node.name)
            if len(account.lost_disks) < min(account.voters_min // 2 + 1, 2):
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
        self.has_old_copy = self.has_fault = False
