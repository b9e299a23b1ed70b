#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Finds what clients can see of a swap from an earlier etcd. Sends the same random requests in JSON, as several users
# and without a login, to that etcd and to a newer server, and compares status, text and all fields of the answers. Each
# kind of difference must be in version_differences.toml, which docs/etcd.md and the rehearsal follow.
#
#   test/suites/comparisons/versions.py [--requests N] [--seed N] [--newer etcd|zraft] [ETCD...]
#
# The default programs are Debian's 3.4, and builds of 3.5 and 3.6. zraft runs with the remedies that the rehearsal
# names, so the differences that these remove must not appear.
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import sys
import tempfile
import time
import tomllib
import urllib.error
from collections.abc import Iterator, Sequence
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.etcd_json import ALL, Json, count, encoded, post
from harness.nodes import EtcdNode
from harness.programs import BIN, earlier_etcds, etcd_tools, need
from version_requests import CALLERS, LEASES, STREAMS, Requests

KNOWN = pathlib.Path(__file__).with_name("version_differences.toml")
REMEDIES = {"ZRAFT_ETCD_OPEN_CALLS": "status,leases,compaction"}
REQUESTS_OF_ROUND = 60
# Their values belong to one server or one moment. Only their presence is compared.
OWN_FIELDS = {"cluster_id", "member_id", "raft_term", "token", "hash", "storageVersion", "dbSize", "dbSizeInUse",
              "leader", "raftIndex", "raftTerm", "raftAppliedIndex", "peerURLs", "clientURLs"}


@dataclasses.dataclass(frozen=True)
class Answer:
    error: str  # status, code and text; empty: none
    fields: Json


def comparable(value: Any, path: str) -> Any:
    if isinstance(value, list):
        items = [comparable(one, path) for one in value]
        return items if path.startswith(("kv/", "watch")) else sorted(items, key=json.dumps)
    if not isinstance(value, dict):
        return value
    own = OWN_FIELDS | {"maintenance/status": {"version"}, "cluster/member/list": {"ID"}}.get(path, set())
    is_running = path == "lease/timetolive" and value.get("TTL") != "-1"
    return {name: "any" if name in own or (is_running and name == "TTL") else comparable(one, path)
            for name, one in value.items()}


class Compared:
    """One server. root may do everything. alice may read and write the prefix "a", and only write "b"."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.tokens = {"nobody": "", "stranger": "unknown.1"}

    def ask(self, caller: str, path: str, request: Json) -> Answer:
        try:
            with post(self.endpoint, path, request, token=self.tokens[caller]) as answer:
                status, body = 200, json.loads(answer.readline())
        except urllib.error.HTTPError as refusal:
            status, text = refusal.code, refusal.readline().decode()
            body = json.loads(text) if text.startswith("{") else {"message": text.strip()}
        if isinstance(body.get("error"), dict):
            body = body["error"]
        if "message" in body:
            return Answer(f"{status} {body.get('code', body.get('grpc_code'))} {body['message']}", {})
        return Answer("", body.get("result", {}) if path in STREAMS else body)

    def must(self, path: str, **request: Any) -> Json:
        answer = self.ask("root", path, request)
        if answer.error:
            sys.exit(f"versions: {path} fails between two rounds: {answer.error}")
        return answer.fields

    def create_users(self) -> None:
        self.tokens |= {"root": "", "alice": ""}
        for name in ("root", "alice"):
            self.must("auth/user/add", name=name, password=name)
            self.must("auth/role/add", name=name)
            self.must("auth/user/grant", user=name, role=name)
        for kind, first, end in (("READWRITE", "a", "b"), ("WRITE", "b", "c")):
            permission = {"permType": kind, "key": encoded(first), "range_end": encoded(end)}
            self.must("auth/role/grant", name="alice", perm=permission)

    def turn_on_logins(self) -> None:
        self.must("auth/enable")
        for name in ("root", "alice"):
            self.tokens[name] = self.must("auth/authenticate", name=name, password=name)["token"]

    def clear(self) -> int:
        """Removes what a round has made, and returns the revision."""
        self.must("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
        for lease in LEASES:
            self.ask("root", "lease/revoke", {"ID": lease})
        self.ask("root", "auth/user/delete", {"name": "bob"})
        self.ask("root", "auth/role/delete", {"role": "bob"})
        self.must("kv/deleterange", **ALL)
        return self.advance()

    def revision(self) -> int:
        return int(self.must("kv/range", key=encoded("z"))["header"]["revision"])

    def advance(self) -> int:
        return int(self.must("kv/put", key=encoded("z"))["header"]["revision"])


def begin_round(servers: Sequence[Compared]) -> int:
    """Gives both the same keys, without history, and returns their revision."""
    revisions = [server.clear() for server in servers]
    for server, revision in zip(servers, revisions):
        for _ in range(revision, max(revisions)):
            server.advance()
        server.must("kv/deleterange", **ALL)
        server.must("kv/compaction", revision=server.advance(), physical=True)
    return max(revisions) + 2


def differing_fields(old: Any, new: Any, name: str = "") -> Iterator[str]:
    if isinstance(old, dict) and isinstance(new, dict):
        for field in old.keys() | new.keys():
            yield from differing_fields(old.get(field), new.get(field), field)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for one, other in zip(old, new):
            yield from differing_fields(one, other, name)
    elif old != new:
        yield f"{'new' if old is None else 'lost' if new is None else 'other'} {name}"


def kinds_of(path: str, old: Answer, new: Answer) -> set[str]:
    if old.error != new.error:
        return {f"{old.error or 'ok'} -> {new.error or 'ok'}"}
    return set(differing_fields(comparable(old.fields, path), comparable(new.fields, path)))


def compare(servers: Sequence[Compared], draw: random.Random, requests: int, callers: Sequence[str]) -> dict[str, str]:
    """Returns an example for each line "CALLER PATH: KIND". A round ends when the servers may have parted."""
    found: dict[str, str] = {}
    while requests > 0:
        source = Requests(draw, begin_round(servers))
        for _ in range(REQUESTS_OF_ROUND):
            requests -= 1
            caller, (path, request) = draw.choice(callers), source.next()
            old, new = (server.ask(caller, path, request) for server in servers)
            who = caller if servers[0].tokens["root"] else "anybody"
            where = path + " under NOSPACE" * source.lacks_space
            kinds = kinds_of(path, old, new)
            has_parted = source.may_write(path) and bool(old.error) != bool(new.error)
            if source.may_write(path) and not has_parted and servers[0].revision() != servers[1].revision():
                kinds.add(f"only one writes, after {old.error or 'ok'}")
                has_parted = True
            for line in (f"{who} {where}: {kind}" for kind in kinds):
                example = f"{json.dumps(request)}\n      {old}\n      {new}"
                found[line] = min(found.get(line, example), example, key=len)
            if not old.error:
                source.note(request, old.fields)
            if has_parted:
                break
    return found


@contextlib.contextmanager
def running(program: Sequence[object], place: pathlib.Path) -> Iterator[Compared]:
    place.mkdir()
    node = EtcdNode("default", place, program, ["--bcrypt-cost=4", "--heartbeat-interval=10", "--election-timeout=100"])
    node.launch()
    try:
        wait.until(f"{program[0]} answers", lambda: count(node.etcd) is not None)
        yield Compared(node.etcd)
    finally:
        node.kill()


def report(version: str, found: dict[str, str], is_zraft: bool) -> bool:
    """Returns true if all differences are listed."""
    known = tomllib.loads(KNOWN.read_text())
    seen, is_good = set(), True
    for line, example in sorted(found.items()):
        names = [name for name, one in known.items() if any(re.fullmatch(pattern, line) for pattern in one["lines"])
                 and version[:3] in one["versions"] and not (is_zraft and one.get("removed"))]
        seen.update(names[:1])
        if not names:
            print(f"versions: {version}: {line}\n      {example}")
            is_good = False
    print(f"versions: {version}: {len(found)} kinds of differences; listed: {', '.join(sorted(seen))}", flush=True)
    return is_good


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--requests", type=int, default=6000, help="for each version")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--newer", choices=("etcd", "zraft"), default="zraft")
    parser.add_argument("programs", nargs="*", metavar="ETCD")
    arguments = parser.parse_args()
    print(f"versions: --seed {arguments.seed}", flush=True)
    os.environ.update(REMEDIES)
    newer = [BIN / "zraftd", "etcd"] if arguments.newer == "zraft" else [etcd_tools("etcd") / "etcd"]
    is_good = True
    for etcd in arguments.programs or earlier_etcds():
        draw = random.Random(arguments.seed)
        with contextlib.ExitStack() as stack:
            place = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            servers = [stack.enter_context(running(*one)) for one in (([etcd], place / "old"), (newer, place / "new"))]
            for server in servers:
                server.create_users()
            found = compare(servers, draw, arguments.requests // 3, ["nobody"])
            for server in servers:
                server.turn_on_logins()
            found |= compare(servers, draw, arguments.requests * 2 // 3, CALLERS)
        is_good &= report(need([etcd, "--version"]).split()[2], found, arguments.newer == "zraft")
    return 0 if is_good else 1


if __name__ == "__main__":
    sys.exit(main())
