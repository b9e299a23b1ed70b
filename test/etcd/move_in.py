#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Moves the data of a real etcd into zraft: from the directory of one that was killed under load, from a snapshot file,
# and from a directory that etcdutl has restored. zraft must serve what etcd itself serves from the same files.
#
#   test/etcd/move_in.py [DIRECTORY [ETCD...]]      DIRECTORY has etcd and etcdutl; default: builds them.
#                                                   ETCD: further versions of the server
import contextlib
import hashlib
import http.client
import json
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

from nodes import processes, wait
from restore import ALL, build_programs, call, count, encoded

WRITERS = 4
REVISIONS = 1500
LEASES = (1, 2, 3, -4)
KEYS = 40


class Member:
    """The settings of a cluster of one member, for etcd and for zraft."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = place
        self.client, self.peer = (f"127.0.0.1:{port}" for port in processes.free_ports(2))

    def identity(self, data: str) -> list[str]:
        flags = ["--data-dir", str(self.place / data), "--initial-cluster", f"default=http://{self.peer}"]
        return [*flags, "--initial-advertise-peer-urls", f"http://{self.peer}"]

    def is_ready(self) -> bool:
        try:
            return "header" in call(self.client, "kv/range", key=encoded("a"))
        except OSError as problem:
            return isinstance(problem, urllib.error.HTTPError) and b"user name is empty" in problem.read()

    @contextlib.contextmanager
    def running(self, program: list[str], data: str) -> Iterator[subprocess.Popen[bytes]]:
        flags = ["--listen-peer-urls", f"http://{self.peer}", "--heartbeat-interval", "20", "--election-timeout", "200"]
        flags += ["--listen-client-urls", f"http://{self.client}", "--advertise-client-urls", f"http://{self.client}"]
        log = self.place / "log"
        with open(log, "wb") as out, subprocess.Popen([*program, *self.identity(data), *flags], stderr=out) as process:
            try:
                wait.until(f"{program[0]} answers", self.is_ready)
                yield process
            except BaseException:
                print(log.read_text()[-3000:])
                raise
            finally:
                process.kill()


def random_request(draw: random.Random, revision: int) -> tuple[str, dict[str, Any]]:
    key, other = (encoded(f"key{number:02}") for number in sorted(draw.sample(range(KEYS), 2)))
    value = encoded(str(draw.random()) * draw.choice((0, 1, 1, 400)))
    put = {"key": key, "value": value, "lease": draw.choice((0, 0, 0, *LEASES))}
    both = [{"request_put": put}, {"request_delete_range": {"key": other}}]
    past = [{"request_range": {"key": key, "revision": revision - draw.randrange(200)}}, {"request_put": put}]
    is_young = [{"key": key, "target": "VERSION", "result": "LESS", "version": 3}]
    requests: list[tuple[int, str, dict[str, Any]]] = [
        (100, "kv/put", put),
        (10, "kv/put", {"key": key, "ignore_value": True, "prev_kv": True}),
        (50, "kv/txn", {"compare": is_young, "success": both, "failure": past}),
        (5, "kv/deleterange", {"key": key, "range_end": other}),
        (15, "lease/grant", {"ID": draw.choice(LEASES), "TTL": draw.randrange(600, 700)}),
        (5, "lease/revoke", {"ID": draw.choice(LEASES)}),
        (1, "kv/compaction", {"revision": max(revision - 100, 1)}),
        (1, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}),
        (20, "maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": 1}),
    ]
    return draw.choices(requests, [weight for weight, *_ in requests])[0][1:]


def write_until_killed(endpoint: str, etcd: subprocess.Popen[bytes]) -> None:
    revision = 1
    draw = random.Random()
    while etcd.poll() is None:
        path, request = random_request(draw, revision)
        with contextlib.suppress(OSError, http.client.HTTPException):
            revision = int(call(endpoint, path, **request).get("header", {}).get("revision", revision))
        if revision > REVISIONS:
            etcd.kill()


def watch(endpoint: str, first: int, last: int) -> tuple[int, list[dict[str, Any]]]:
    """The compacted revision, if `first` is before it. Otherwise the events up to `last`."""
    request = json.dumps({"create_request": {**ALL, "start_revision": first, "prev_kv": True}}).encode()
    events: list[dict[str, Any]] = []
    with urllib.request.urlopen(f"http://{endpoint}/v3/watch", request, wait.PATIENCE) as answers:
        for result in (json.loads(line)["result"] for line in answers):
            events += result.get("events", [])
            if "compact_revision" in result or (events and int(events[-1]["kv"]["mod_revision"]) == last):
                return int(result.get("compact_revision", 0)), events
    sys.exit("move_in: the watch has ended")


def contents(endpoint: str) -> dict[str, Any]:
    revision = int(call(endpoint, "kv/range", **ALL)["header"]["revision"])
    compacted = watch(endpoint, 1, revision)[0]
    found: dict[str, Any] = {"revision": revision, "compacted": compacted}
    if compacted < revision:
        # Older versions of etcd lose the deletions of the compacted revision.
        events = watch(endpoint, compacted or 1, revision)[1]
        found["events"] = [one for one in events if "type" not in one or int(one["kv"]["mod_revision"]) > compacted]
    for past in (*range(compacted or 1, revision, 7), revision):
        found[f"keys at {past}"] = call(endpoint, "kv/range", revision=past, **ALL).get("kvs")
    for lease in call(endpoint, "lease/leases").get("leases", []):
        state = call(endpoint, "lease/timetolive", ID=lease["ID"], keys=True)
        found[f"lease {lease['ID']}"] = (state["grantedTTL"], sorted(state.get("keys", [])))
    return found


def members(endpoint: str) -> dict[str, Any]:
    answer = call(endpoint, "cluster/member/list")
    return {"cluster": answer["header"]["cluster_id"], "members": sorted(answer["members"], key=lambda one: one["ID"])}


def expect_same(what: str, expected: dict[str, Any], found: dict[str, Any]) -> None:
    for name in (*expected, *found):
        if expected.get(name) != found.get(name):
            sys.exit(f"move_in: {what}, {name}:\n etcd  {expected.get(name)!s:.2000}\n zraft {found.get(name)!s:.2000}")
    print(f"move_in: {what}: revisions {found['compacted']} to {found['revision']} are the same", flush=True)


def files_in(folder: pathlib.Path) -> dict[pathlib.Path, tuple[int, str]]:
    files = [*folder.glob("snap/*"), *folder.glob("wal/*")]
    return {path: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).hexdigest()) for path in files}


def check_directory(what: str, member: Member, etcd: str, data: str) -> dict[str, Any]:
    """Leaves a snapshot of etcd, and returns its contents."""
    shutil.copytree(member.place / data, member.place / f"{data}.copy")
    with member.running([etcd], f"{data}.copy"):
        expected, expected_members = contents(member.client), members(member.client)
        save = ["etcdctl", "--endpoints", member.client, "snapshot", "save", str(member.place / "snapshot")]
        subprocess.run(save, check=True, capture_output=True)
    before = files_in(member.place / data / "member")
    with member.running([str(processes.BIN / "zraftd"), "etcd"], data):
        expect_same(what, expected | expected_members, contents(member.client) | members(member.client))
    if files_in(member.place / data / "member") != before:
        sys.exit(f"move_in: {what}: the files of etcd have changed")
    return expected


def check_snapshot(what: str, place: pathlib.Path, expected: dict[str, Any]) -> None:
    node = processes.Node("n1", processes.free_ports(1)[0], place)
    node.etcd = f"127.0.0.1:{processes.free_ports(1)[0]}"
    node.start()
    try:
        subprocess.run([processes.BIN / "zraft", "restore", "--group", "kv", place / "snapshot", node.peer], check=True)
        wait.until("zraft answers", lambda: count(node.etcd) is not None)
        expect_same(what, expected, contents(node.etcd))
    finally:
        node.kill()


def check_version(etcd: str, etcdutl: pathlib.Path, place: pathlib.Path) -> None:
    version = subprocess.run([etcd, "--version"], check=True, capture_output=True, text=True).stdout.split()[2]
    member = Member(place)
    # The database gets few of the last writes.
    flags = ["--snapshot-count", "700", "--backend-batch-interval", "2s"]
    with member.running([etcd, *flags], "killed") as process:
        writers = [threading.Thread(target=write_until_killed, args=(member.client, process)) for _ in range(WRITERS)]
        for writer in writers:
            writer.start()
        for writer in writers:
            writer.join()
    check_snapshot(f"snapshot of {version}", place, check_directory(f"killed {version}", member, etcd, "killed"))
    for data, more in (("restored", []), ("bumped", ["--bump-revision", "1000000000", "--mark-compacted"])):
        restore = [str(etcdutl), "snapshot", "restore", str(place / "snapshot"), *member.identity(data), *more]
        subprocess.run(restore, check=True, capture_output=True)
        check_directory(f"{data} {version}", member, str(etcdutl.with_name("etcd")), data)


def check_users(etcd: str, etcdutl: pathlib.Path, place: pathlib.Path) -> None:
    """The users and their writes are only in the WAL of a killed etcd. They move to zraft, and back with a snapshot."""
    member = Member(place)

    def ctl(user: str, *words: str) -> str:
        command = ["etcdctl", "--endpoints", member.client, *(["--user", user] if user else []), *words]
        ran = subprocess.run(command, check=False, capture_output=True, text=True, timeout=wait.PATIENCE)
        return ran.stdout if ran.returncode == 0 else "refused"

    def state() -> list[str]:
        asked = ("user list", "role list", "user get alice --detail", "user get nopass", "get --from-key a")
        of_root = [ctl("root:r", *words.split()) for words in asked]
        return [*of_root, ctl("alice:ä", "get", "app/1"), ctl("", "get", "a")]

    with member.running([etcd, "--backend-batch-interval", "60s"], "users"):
        for words in ("user add root:r", "auth enable"):
            ctl("", *words.split())
        for words in ("user add alice:a", "user add nopass --no-password", "role add app", "user grant-role alice app"):
            ctl("root:r", *words.split())
        ctl("alice:a", "put", "app/0", "too early")
        ctl("root:r", "role", "grant-permission", "app", "readwrite", "app/", "--prefix")
        ctl("root:r", "user", "delete", "alice")
        ctl("root:r", "user", "add", "alice:ä")
        ctl("root:r", "user", "grant-role", "alice", "app")
        for key in ("app/1", "other"):
            ctl("alice:ä", "put", key, "1")
        expected = state()
    if expected[-3:] != ["app/1\n1\n", "app/1\n1\n", "refused"]:
        sys.exit(f"move_in: etcd has {expected}")
    with member.running([str(processes.BIN / "zraftd"), "etcd"], "users"):
        imported = state()
        ctl("root:r", "user", "add", "new:n")
        ctl("root:r", "user", "grant-role", "new", "app")
        before = state()
        ctl("root:r", "snapshot", "save", str(place / "users.db"))
    restore = [str(etcdutl), "snapshot", "restore", str(place / "users.db"), *member.identity("back")]
    subprocess.run(restore, check=True, capture_output=True)
    with member.running([str(etcdutl.with_name("etcd"))], "back"):
        back = [*state(), ctl("new:n", "get", "app/1")]
    if imported != expected or back != [*before, "app/1\n1\n"]:
        sys.exit(f"move_in: users:\n etcd  {expected}\n zraft {imported}\n back  {back}")
    print("move_in: users, roles and passwords are the same, there and back", flush=True)


def main() -> None:
    programs = pathlib.Path(sys.argv[1]) if sys.argv[1:] else build_programs()
    for etcd in (str(programs / "etcd"), *sys.argv[2:]):
        with tempfile.TemporaryDirectory() as place:
            check_version(etcd, programs / "etcdutl", pathlib.Path(place))
            check_users(etcd, programs / "etcdutl", pathlib.Path(place))


if __name__ == "__main__":
    main()
