#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Moves the data of a real etcd into zraft: from the directory of one that was killed under load, from a snapshot file,
# and from a directory that etcdutl has restored. zraft must serve what etcd itself serves from the same files.
# Rehearses beside each etcd, and replays random requests of users, with alarms, that only the WAL has.
#
#   test/suites/migration/move_in.py [DIRECTORY [ETCD...]]
#
# DIRECTORY has etcd and etcdutl; ETCD: other versions of etcd. Default: Debian's 3.4, and builds of 3.5, 3.6 and 3.7.
import contextlib
import hashlib
import http.client
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.error
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.etcd_json import ALL, call, count, encoded, watch
from harness.nodes import Node
from harness.ports import free_address, free_port
from harness.programs import BIN, earlier_etcds, etcd_tools, need
from member import Member

WRITERS = 4
REVISIONS = 1500
LEASES = (1, 2, 3, -4)
KEYS = 40
REPLAYS = 6  # for each version; every second has requests on which the releases of etcd disagree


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


def write_until_killed(endpoint: str, etcd: subprocess.Popen[bytes], version: str) -> None:
    revision = 1
    draw = random.Random()
    while etcd.poll() is None:
        path, request = random_request(draw, revision)
        if path == "kv/txn" and version < "3.7":  # at a restart, these carry out what they refused for its range
            request["failure"] = request["failure"][1:]
        if path == "maintenance/alarm" and version < "3.6":  # zraft would ask for a clean stop; see check_replay()
            continue
        with contextlib.suppress(OSError, http.client.HTTPException):
            revision = int(call(endpoint, path, **request).get("header", {}).get("revision", revision))
        if revision > REVISIONS:
            etcd.kill()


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


def files_in(folder: pathlib.Path, below: str = ".") -> dict[str, tuple[int, str]]:
    files = [*folder.glob(f"snap/{below}/*"), *folder.glob(f"wal/{below}/*")]
    return {path.name: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).hexdigest()) for path in files}


def rehearse(what: str, etcd: subprocess.Popen[bytes]) -> None:
    said = need([BIN / "zraftd", "rehearse", "--hashes", etcd.pid])
    print(f"move_in: {what}: {next(line for line in said.splitlines() if 'hash' in line)}", flush=True)


def check_directory(what: str, member: Member, etcd: str, data: str) -> dict[str, Any]:
    """Leaves a snapshot of etcd, and returns its contents."""
    shutil.copytree(member.place / data, member.place / f"{data}.copy")
    with member.running([etcd], f"{data}.copy") as process:
        rehearse(what, process)
        expected, expected_members = contents(member.etcd), members(member.etcd)
        save = ["etcdctl", "--endpoints", member.etcd, "snapshot", "save", str(member.place / "snapshot")]
        subprocess.run(save, check=True, capture_output=True)
    before = files_in(member.place / data / "member")
    with member.running([str(BIN / "zraftd"), "etcd"], data):
        expect_same(what, expected | expected_members, contents(member.etcd) | members(member.etcd))
        wait.until("the files are set aside", lambda: not any((member.place / data).glob("member/wal/*.wal")))
    if files_in(member.place / data / "member", "before-zraft") != before:
        sys.exit(f"move_in: {what}: the files of etcd have changed")
    return expected


def check_snapshot(what: str, place: pathlib.Path, expected: dict[str, Any]) -> None:
    node = Node("n1", free_port(), place)
    node.etcd = free_address()
    node.start()
    try:
        subprocess.run([BIN / "zraft", "restore", "--group", "kv", place / "snapshot", node.peer], check=True)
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
        load = (member.etcd, process, version)
        writers = [threading.Thread(target=write_until_killed, args=load) for _ in range(WRITERS)]
        for writer in writers:
            writer.start()
        for writer in writers:
            writer.join()
    check_snapshot(f"snapshot of {version}", place, check_directory(f"killed {version}", member, etcd, "killed"))
    for data, more in (("restored", []), ("bumped", ["--bump-revision", "1000000000", "--mark-compacted"])):
        restore = [str(etcdutl), "snapshot", "restore", str(place / "snapshot"), *member.on(data), *more]
        subprocess.run(restore, check=True, capture_output=True)
        check_directory(f"{data} {version}", member, str(etcdutl.with_name("etcd")), data)


def asks_for_clean_stop(member: Member, data: str) -> bool:
    trial = [BIN / "zraftd", "etcd", "--rehearse", *member.on(data), "--listen-peer-urls", member.peer_url]
    return "stop etcd with SIGTERM" in subprocess.run(trial, capture_output=True, text=True, check=False).stdout


def check_users(etcd: str, etcdutl: pathlib.Path, place: pathlib.Path) -> None:
    """The users and their writes are only in the WAL of a killed etcd, unless zraft asks for a clean stop. They move to
    zraft, and back with a snapshot."""
    member = Member(place)

    def ctl(user: str, *words: str) -> str:
        command = ["etcdctl", "--endpoints", member.etcd, *(["--user", user] if user else []), *words]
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
        ctl("root:r", "role", "grant-permission", "app", "readwrite", "app/", "--prefix")
        ctl("root:r", "user", "delete", "alice")
        ctl("root:r", "user", "add", "alice:ä")
        ctl("root:r", "user", "grant-role", "alice", "app")
        ctl("alice:ä", "put", "app/1", "1")
        expected = state()
    if expected[-3:] != ["app/1\n1\n", "app/1\n1\n", "refused"]:
        sys.exit(f"move_in: etcd has {expected}")
    if is_refused := asks_for_clean_stop(member, "users"):
        with member.running([etcd], "users") as process:
            ctl("root:r", "put", "any", "")
            expected = state()
            process.terminate()
            process.wait()
    with member.running([str(BIN / "zraftd"), "etcd"], "users"):
        imported = state()
        ctl("root:r", "user", "add", "new:n")
        ctl("root:r", "user", "grant-role", "new", "app")
        before = state()
        ctl("root:r", "snapshot", "save", str(place / "users.db"))
    restore = [str(etcdutl), "snapshot", "restore", str(place / "users.db"), *member.on("back")]
    subprocess.run(restore, check=True, capture_output=True)
    with member.running([str(etcdutl.with_name("etcd"))], "back"):
        back = [*state(), ctl("new:n", "get", "app/1")]
    if imported != expected or back != [*before, "app/1\n1\n"]:
        sys.exit(f"move_in: users:\n etcd  {expected}\n zraft {imported}\n back  {back}")
    print(f"move_in: users{', after the advice' * is_refused}: the same, there and back", flush=True)


class Users:
    """root may do everything, and alice may write the first half of the keys."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.tokens: dict[str, str] = {}

    def create(self) -> None:
        for name in ("root", "alice"):
            call(self.endpoint, "auth/user/add", name=name, password=name)
            call(self.endpoint, "auth/role/add", name=name)
            call(self.endpoint, "auth/user/grant", user=name, role=name)
        half = {"permType": "WRITE", "key": encoded("key"), "range_end": encoded(f"key{KEYS // 2}")}
        call(self.endpoint, "auth/role/grant", name="alice", perm=half)
        call(self.endpoint, "auth/enable")

    def call(self, user: str, path: str, **request: Any) -> dict[str, Any]:
        if user not in self.tokens:
            self.tokens[user] = call(self.endpoint, "auth/authenticate", name=user, password=user)["token"]
        with contextlib.suppress(urllib.error.HTTPError):
            return call(self.endpoint, path, token=self.tokens[user], **request)
        return {}

    def keys(self) -> dict[str, Any]:
        answer = self.call("root", "kv/range", **ALL)
        return {"compacted": 0, "revision": answer["header"]["revision"], "keys": answer.get("kvs"),
                "rights": set(map(str, self.call("root", "auth/role/get", role="alice").get("perm", [])))}


def write_as_users(users: Users, draw: random.Random, has_disputed: bool) -> None:
    has_alarms = has_disputed or users.call("root", "maintenance/status")["version"] >= "3.6"
    for _ in range(60):
        path, request = random_request(draw, 1)
        if path == "kv/txn":  # releases differ in whether a range that fails keeps the members from writing
            request["failure"] = request["failure"][1:]
        if draw.random() < 0.04 and has_alarms:
            path, request = "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}
        if path == "maintenance/alarm" and not has_alarms:
            continue
        if has_disputed and path == "kv/put" and draw.random() < 0.3:
            put = {"success": [{"request_put": request | {"prev_kv": True}}]}
            path, request = "kv/txn", draw.choice((put, {"success": [{"request_txn": put}]}))
        if has_disputed and draw.random() < 0.1:
            end = draw.choice(("key1", f"key{KEYS // 2}", "key9", "a"))
            permission = {"permType": draw.choice(("READ", "WRITE")), "key": encoded("key"), "range_end": encoded(end)}
            path, request = "auth/role/grant", {"name": "alice", "perm": permission}
        is_of_alice = path in ("kv/put", "kv/txn", "auth/role/grant") and draw.random() < 0.5
        users.call("alice" if is_of_alice and (has_disputed or path == "kv/put") else "root", path, **request)


def check_replay(etcd: str, place: pathlib.Path, seed: int) -> None:
    """zraft serves what the clients of etcd saw last. If it refuses to guess, its advice leads there."""
    member, data = Member(place), f"replay{seed}"
    with member.running([etcd], data) as process:
        Users(member.etcd).create()
        process.terminate()
        process.wait()
    with member.running([etcd, "--backend-batch-interval", "1h"], data):
        write_as_users(users := Users(member.etcd), random.Random(seed), has_disputed=seed % 2 == 0)
        expected = users.keys()
    is_refused = asks_for_clean_stop(member, data)
    if is_refused:
        with member.running([etcd], data) as process:
            users = Users(member.etcd)
            users.call("root", "maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
            users.call("root", "kv/put", key=encoded("any"))
            expected = users.keys()
            process.terminate()
            process.wait()
    if is_refused and seed % 2 == 1:
        sys.exit(f"move_in: replay {seed} has no request in doubt, but zraft asks for a clean stop")
    with member.running([str(BIN / "zraftd"), "etcd"], data):
        expect_same(f"replay {seed}{', after the advice' * is_refused}", expected, Users(member.etcd).keys())


def main() -> None:
    programs = pathlib.Path(sys.argv[1]) if sys.argv[1:] else etcd_tools("etcd", "etcdutl")
    for etcd in (str(programs / "etcd"), *(sys.argv[2:] if sys.argv[1:] else earlier_etcds())):
        with tempfile.TemporaryDirectory() as place:
            check_version(etcd, programs / "etcdutl", pathlib.Path(place))
            check_users(etcd, programs / "etcdutl", pathlib.Path(place))
            for seed in range(REPLAYS):
                check_replay(etcd, pathlib.Path(place), seed)


if __name__ == "__main__":
    main()
