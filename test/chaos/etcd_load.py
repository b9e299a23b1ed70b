#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Clients of the etcd API for test/chaos/run.py, over gRPC. Writers put new keys. Watchers follow all of them, and
# continue at another node whenever their stream ends. Each node has a reader of serializable reads. Clients of etcd and
# `zraft lock` compete for one lock. The rules:
#
#   1. A write that was acknowledged exists at the end, and was applied once. One without an answer may exist.
#   2. The revision of an answer is not smaller than one that any client had seen before it asked. For a serializable
#      read, only the answers of its node count, also those before a restart. It never finds an empty store.
#   3. The term in the answers of a node never falls.
#   4. Each watcher gets every change once, and in order.
#   5. The lock never has two holders. Each holder locks a file, which a second one would find locked.
#
#   ZRAFT_HOSTS=HOST:PORT,... etcd_load.py SECONDS ZRAFT HOST:PORT...      ZRAFT: the path of the command line
#
# Prints a summary. Exits with 1 if a rule is broken.
import collections
import fcntl
import pathlib
import random
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
import etcd_clients

etcd_clients.use_python_with_grpc()
import grpc

WRITERS = 6
WATCHERS = 3
PREFIX, END = b"etcd/", b"etcd0"
FIRST_KEY = b"etcd first"  # every node has shown it before the clients begin
LOCK = "chaos-lock"
LOCKERS = 2  # of each kind
LOCK_SECONDS = 20  # of leases and sessions
HOLD = 0.1  # seconds for which a holder keeps the lock
PAUSE = 0.02  # seconds between the requests of a client
PRINTED_MAX = 100  # problems
PATIENCE = 60  # seconds, until a read is answered, and until the watchers have seen the last write
etcd_clients.PATIENCE = 5  # seconds for a call, and for the stream of a watch


class Load:
    """What the clients know together."""

    def __init__(self, hosts: list[str], rpc: Any, lock_rpc: Any):
        self.hosts = hosts
        self.clients = [etcd_clients.Client(host, rpc) for host in hosts]
        self.lock_clients = [etcd_clients.Client(host, lock_rpc) for host in hosts]
        self.lock = threading.Lock()
        self.shown = [(0, 0)] * len(hosts)  # the largest revision and term in the answers of each node
        self.done: collections.Counter[str] = collections.Counter()
        self.newest = 0  # the largest revision that a client has seen
        self.acknowledged: dict[bytes, int] = {}  # the revision of each key
        self.unknown: set[bytes] = set()
        self.problems: list[str] = []
        self.errors: collections.Counter[str] = collections.Counter()  # that clients got
        self.must_end = threading.Event()  # for all but the watchers
        self.insist("Put", key=FIRST_KEY)
        for node in range(len(hosts)):
            self.insist("Range", node, key=FIRST_KEY)
        self.first_revision = self.read(key=PREFIX).header.revision + 1
        self.last_revision = 0  # of the keys; 0 while there are writes

    def problem(self, text: str) -> None:
        if len(self.problems) < PRINTED_MAX:
            print(f"{time.strftime('%H:%M:%S')} etcd_load: {text}", flush=True)
        self.problems.append(text)

    def ask(self, call: str, node: int | None = None, **fields: Any) -> Any:
        """Asks this node or any, and checks the revision and the term of the answer."""
        node = random.randrange(len(self.clients)) if node is None else node
        shown, term = self.shown[node]
        before = shown if fields.get("serializable") else self.newest
        answer = getattr(self.clients[node].KV, call)(**fields)
        header = answer.header
        with self.lock:
            self.newest = max(self.newest, header.revision)
            self.shown[node] = (max(self.shown[node][0], header.revision), max(self.shown[node][1], header.raft_term))
        where = f"{call} {fields} at {self.hosts[node]} (member {header.member_id:x})"
        if header.revision < before + (call == "Put"):
            self.problem(f"{where} got revision {header.revision}, but {before} was known before")
        if header.raft_term < term:
            self.problem(f"{where} got term {header.raft_term}, but {term} was known before")
        return answer

    def insist(self, call: str, node: int | None = None, **fields: Any) -> Any:
        """Asks until a node answers."""
        end = time.monotonic() + PATIENCE
        while True:
            try:
                return self.ask(call, node, **fields)
            except grpc.RpcError:
                if time.monotonic() > end:
                    raise

    def read(self, **fields: Any) -> Any:
        return self.insist("Range", **fields)

    def count(self, error: grpc.RpcError) -> None:
        self.errors[f"{error.code().name}: {error.details()}"] += 1


def read_serializably(load: Load, node: int) -> None:
    while not load.must_end.wait(PAUSE):
        try:
            if not load.ask("Range", node, key=FIRST_KEY, serializable=True).kvs:
                load.problem(f"{load.hosts[node]} has shown an empty store")
            load.done["serializable reads"] += 1
        except grpc.RpcError as error:
            load.count(error)


def hold(load: Load, path: pathlib.Path) -> None:
    with open(path, "w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            load.problem("a client of etcd got the lock while another client held it")
        time.sleep(HOLD)
    load.done["locks of etcd"] += 1


def revoke(load: Load, lease: int) -> None:
    """Otherwise the others would wait until the lease ends."""
    while not load.must_end.wait(PAUSE):
        try:
            random.choice(load.clients).Lease.LeaseRevoke(ID=lease)
            return
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.NOT_FOUND:
                return


def lock_as_etcd(load: Load, path: pathlib.Path) -> None:
    while not load.must_end.wait(PAUSE):
        lease = random.randrange(1, 1 << 62)
        safe_until = time.monotonic() + LOCK_SECONDS / 2
        try:
            random.choice(load.clients).Lease.LeaseGrant(ID=lease, TTL=LOCK_SECONDS)
        except grpc.RpcError as error:
            load.count(error)
            continue
        # A call that fails is repeated at another node, as clients do.
        while time.monotonic() < safe_until and not load.must_end.wait(PAUSE):
            try:
                random.choice(load.lock_clients).Lock.Lock(name=LOCK.encode(), lease=lease)
            except grpc.RpcError as error:
                load.count(error)
                continue
            hold(load, path)
            break
        revoke(load, lease)


def lock_as_zraft(load: Load, path: pathlib.Path, zraft: str) -> None:
    is_locked = 77  # the exit status of flock
    command = [zraft, "lock", "--wait", "5", "--session-timeout", str(LOCK_SECONDS), LOCK, "--"]
    command += ["flock", "--nonblock", "--conflict-exit-code", str(is_locked), str(path), "sleep", str(HOLD)]
    while not load.must_end.wait(PAUSE):
        status = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode
        if status == is_locked:
            load.problem("zraft lock got the lock while another client held it")
        load.done["locks of zraft"] += status in (0, is_locked)


class Writer(threading.Thread):
    def __init__(self, load: Load, number: int):
        super().__init__(daemon=True)
        self.load, self.number = load, number

    def run(self) -> None:
        count = 0
        while not self.load.must_end.wait(PAUSE):
            count += 1
            key = PREFIX + f"{self.number}/{count:07}".encode()
            try:
                self.load.acknowledged[key] = self.load.ask("Put", key=key, value=key).header.revision
            except grpc.RpcError as error:
                self.load.count(error)
                self.load.unknown.add(key)


class Watcher(threading.Thread):
    def __init__(self, load: Load, number: int):
        super().__init__(daemon=True)
        self.load, self.number = load, number
        self.next_revision = load.first_revision
        self.seen: dict[bytes, int] = {}
        self.streams = 0

    def run(self) -> None:
        while not self.is_complete():
            self.streams += 1
            stream = random.choice(self.load.clients).Watch.stream("Watch")
            try:
                stream.send(create_request={"key": PREFIX, "range_end": END, "start_revision": self.next_revision})
                while not self.is_complete():
                    self.take(stream.next())
            except (grpc.RpcError, StopIteration):  # also at the end of the patience
                pass
            finally:
                stream.close()

    def is_complete(self) -> bool:
        return 0 < self.load.last_revision < self.next_revision

    def take(self, answer: Any) -> None:
        if answer.compact_revision:
            self.load.problem(f"watcher {self.number} at {self.next_revision}: compacted to {answer.compact_revision}")
            self.next_revision = answer.compact_revision
        for event in answer.events:
            revision = event.kv.mod_revision
            if event.type != 0 or event.kv.key in self.seen or revision < self.next_revision:
                self.load.problem(f"watcher {self.number} at {self.next_revision} got {event}")
            self.seen[event.kv.key] = revision
            self.next_revision = revision + 1


def read_all(load: Load) -> dict[bytes, Any]:
    found: dict[bytes, Any] = {}
    start = PREFIX
    while True:
        answer = load.read(key=start, range_end=END, limit=5000)
        found |= {item.key: item for item in answer.kvs}
        if not answer.more:
            return found
        start = answer.kvs[-1].key + b"\0"


def check(load: Load, found: dict[bytes, Any], watchers: list[Watcher]) -> None:
    for key, revision in load.acknowledged.items():
        item = found.get(key)
        if item is None or (item.value, item.mod_revision, item.version) != (key, revision, 1):
            load.problem(f"{key!r} was acknowledged at revision {revision}, and is now {item}")
    if strange := found.keys() - load.acknowledged.keys() - load.unknown:
        load.problem(f"nobody has written {sorted(strange)[:5]}")
    for kind in ("serializable reads", "locks of etcd", "locks of zraft"):
        if load.done[kind] == 0:
            load.problem(f"no {kind} have succeeded")
    revisions = {key: item.mod_revision for key, item in found.items()}
    for watcher in watchers:
        if watcher.seen != revisions:
            different = [key for key, _ in sorted(watcher.seen.items() ^ revisions.items())]
            load.problem(f"watcher {watcher.number} has seen something else of {len(different)} keys: {different[:5]}")


def main() -> int:
    seconds, zraft, hosts = float(sys.argv[1]), sys.argv[2], sys.argv[3:]
    with tempfile.TemporaryDirectory() as place:
        load = Load(hosts, *(etcd_clients.messages(pathlib.Path(place), name) for name in ("rpc", "lock")))
        held = pathlib.Path(place) / "held"
        tasks = [(read_serializably, (load, node)) for node in range(len(hosts))]
        tasks += [(lock_as_etcd, (load, held)), (lock_as_zraft, (load, held, zraft))] * LOCKERS
        others = [threading.Thread(target=task, args=arguments, daemon=True) for task, arguments in tasks]
        writers = [Writer(load, number) for number in range(WRITERS)]
        watchers = [Watcher(load, number) for number in range(WATCHERS)]
        for thread in [*writers, *watchers, *others]:
            thread.start()
        load.must_end.wait(seconds)
        load.must_end.set()
        for thread in [*writers, *others]:
            thread.join()
        found = read_all(load)
        load.last_revision = max((item.mod_revision for item in found.values()), default=load.first_revision)
        end = time.monotonic() + PATIENCE
        for watcher in watchers:
            watcher.join(max(0.0, end - time.monotonic()))
        check(load, found, watchers)
    print(f"etcd API: {len(load.acknowledged)} writes done, {len(load.unknown)} unknown, {len(found)} exist; "
          f"{sum(watcher.streams for watcher in watchers)} streams of {WATCHERS} watchers; "
          f"{', '.join(f'{count} {kind}' for kind, count in sorted(load.done.items()))}; "
          f"{len(load.problems)} problems", *(f"{count:7} {error}" for error, count in load.errors.most_common(5)),
          sep="\n", flush=True)
    return 1 if load.problems else 0


if __name__ == "__main__":
    sys.exit(main())
