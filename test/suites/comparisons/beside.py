#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# What zraft promises beyond etcd (docs/etcd_differences.md), shown beside a real etcd: the same clients
# (tools/harness/load) do the same to three nodes of each. Prints what happened to both, and fails if zraft breaks a
# promise.
#
#   test/suites/comparisons/beside.py [--system zraft|etcd] [PART...]
import argparse
import contextlib
import itertools
import json
import pathlib
import signal
import sys
import time
import urllib.error
from collections.abc import Callable
from dataclasses import dataclass, field

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.clients import Clients
from harness.etcd_cluster import EtcdCluster
from harness.etcd_json import call, encoded
from harness.nodes import Server
from harness.programs import BUILT, go_load

MB = 1_000_000


@dataclass
class Outcome:
    happened: str
    broken: list[str] = field(default_factory=list)  # promises
    memory: int = 0  # bytes, if zraft promises to need less than etcd


def forget_peak(node: Server) -> None:
    pathlib.Path(f"/proc/{node.started().pid}/clear_refs").write_text("5")


# --- the parts ---


def writes(cluster: EtcdCluster) -> Outcome:
    """The clients use the two other nodes, so their connections stay."""
    *others, killed = cluster.nodes
    with Clients("count", *others) as clients:
        for _ in range(2):
            cluster.make_leader(killed)
            clients.step("continue")
            killed.kill()
            clients.step("continue")
            killed.start()
        found = clients.step("sum")
    outcome = Outcome(
        f"{found['Written']} writes, {found['Errors']} errors, {found['Doubled']} writes applied twice, "
        f"{found['Lost']} lost; the longest took {found['Longest']:.1f} s"
    )
    if found["Errors"] or found["Doubled"] or found["Lost"]:
        outcome.broken.append("each write is answered, and applied once")
    return outcome


LEASE_SECONDS = 6


def leases(cluster: EtcdCluster) -> Outcome:
    """The clients use the two other nodes, as above. At last all nodes are stopped, so the leader stays the same."""
    *others, leader = cluster.nodes
    ended = [0]
    with Clients("renew", *others) as clients:
        count = clients.step("grant", LEASE_SECONDS)
        cluster.make_leader(leader)
        leader.signal(signal.SIGSTOP)
        ended.append(clients.step("continue"))
        leader.signal(signal.SIGCONT)
        cluster.make_leader(leader)
        leader.kill()
        ended.append(clients.step("continue"))
        leader.start()
        for node in cluster.nodes:
            node.signal(signal.SIGSTOP)
        end = time.monotonic() + LEASE_SECONDS + 1
        wait.until("the time of the leases passes", lambda: time.monotonic() > end)
        for node in cluster.nodes:
            node.signal(signal.SIGCONT)
        ended.append(clients.step("continue"))
    stopped, killed, all_stopped = (after - before for before, after in itertools.pairwise(ended))
    return Outcome(
        f"of {count} leases of {LEASE_SECONDS} s, {stopped} ended while the leader was stopped, {killed} after it was "
        f"killed, {all_stopped} after all nodes were stopped",
        ["no lease of a live client ends"] if ended[-1] else [],
    )


# Of both systems, in the parts that fill them. Their defaults would take longer to fill.
QUOTAS = {"space": 100 * MB, "quota": 20 * MB}
FILLED = 600 * MB  # in 64 keys of 0.1 MB
# What a node may keep at rest. The keys need less.
AT_REST = 128 << 20


def at_rest(cluster: EtcdCluster, allowed: int) -> int:
    """Compacts the history, and waits until no node has more memory than allowed. Returns the memory of the largest."""
    endpoint = cluster.endpoints[0]
    status = wait.until("a node tells its revision", lambda: cluster.status_of(endpoint))
    revision = str(status["header"]["revision"])
    if not cluster.etcdctl(endpoint, "compact", revision, "--command-timeout", f"{wait.PATIENCE}s"):
        raise AssertionError("the compaction has failed")

    def largest() -> int:
        return max(node.memory("RssAnon") for node in cluster.nodes)

    with contextlib.suppress(wait.TookTooLong):
        wait.until("memory is returned", lambda: largest() <= allowed)
    return largest()


def space(cluster: EtcdCluster) -> Outcome:
    """Changes the same keys again and again, and then compacts. The history of zraft gets a quarter of the quota."""
    with Clients("fill", *cluster.nodes) as clients:
        found = clients.step("write", FILLED // MB)
    full = max(node.memory("RssAnon") for node in cluster.nodes)
    store = json.loads(cluster.zraft("--output", "json", "store")) if cluster.system == "zraft" else {}
    left = at_rest(cluster, AT_REST)
    outcome = Outcome(
        f"{found['Written'] // MB} of {FILLED // MB} MB written{found['Refusal'] and ', then: '}{found['Refusal']}; "
        f"{full // MB} MB of memory, {left // MB} soon after the compaction"
    )
    if found["Refusal"]:
        outcome.broken.append("writes never stop for want of a defragmentation")
    if store and not QUOTAS["space"] / 8 < store["history_bytes"] < QUOTAS["space"] / 3:
        outcome.broken.append(f"the history has about a quarter of the quota, and not {store['history_bytes']} bytes")
    if left > AT_REST:
        outcome.broken.append("after a compaction, the memory returns to what the keys need")
    return outcome


def quota(cluster: EtcdCluster) -> Outcome:
    """Writes new keys until one is refused, deletes them, and writes once more."""
    endpoint, value = cluster.endpoints[0], "v" * 90_000

    def refusal_of(key: str) -> str:
        try:
            call(endpoint, "kv/put", key=encoded(key), value=encoded(value))
        except urllib.error.HTTPError as refused:
            return str(json.load(refused)["message"])
        except OSError:
            return "no answer"
        return ""

    written, refusal = 0, ""
    while written < 2 * QUOTAS["quota"] and not (refusal := refusal_of(f"quota/{written}")):
        written += len(value)
    deleted = cluster.etcdctl(endpoint, "del", "--prefix", "quota/")
    later = refusal_of("later")
    outcome = Outcome(
        f"{written // MB} of {QUOTAS['quota'] // MB} MB written, then: {refusal}; after deleting {deleted or 'no'} "
        f"keys: {later or 'writes work again'}"
    )
    if "database space exceeded" not in refusal or not 0.9 < written / QUOTAS["quota"] <= 1:
        outcome.broken.append("writes are refused at the quota")
    if later:
        outcome.broken.append("a full store takes writes again when keys are deleted")
    return outcome


KEYS = 1_000_000  # with values of 256 bytes
KEYS_AT_REST = 512 << 20  # of a node of zraft. Only the wait depends on it: the promise is to need less than etcd.


def many_keys(cluster: EtcdCluster) -> Outcome:
    """etcd keeps the keys in a file that it maps, so all memory of the process counts."""
    with Clients("list", *cluster.nodes) as clients:
        clients.step("write", KEYS)
    at_rest(cluster, KEYS_AT_REST)
    largest = max(node.memory("VmRSS") for node in cluster.nodes)
    return Outcome(f"{largest // MB} MB of memory for {KEYS} keys", memory=largest)


def times_of(measured: dict[str, float]) -> str:
    return f"{measured['Median']:.1f} ms, 1 of 100 {measured['P99']:.0f} ms or more"


LISTED = 100_000  # keys
LIST = LISTED * 280  # bytes of its answer


def lists(cluster: EtcdCluster) -> Outcome:
    """All clients use the leader. A request that had to wait for lists would take about as long as one."""
    leader = wait.until("there is a leader", cluster.leader)
    outcome = Outcome("")
    with Clients("list", leader) as reader, Clients("probe", leader) as other:
        reader.step("write", LISTED)
        before = leader.memory("VmRSS")
        forget_peak(leader)
        for name, page_keys in (("in one answer", 0), ("in pages", 1000)):
            other.step("measured")
            duration = reader.step("read", page_keys)
            measured = other.step("measured")
            outcome.happened += f"{name} {duration:.0f} ms, other requests meanwhile {times_of(measured)}; "
            if measured["P99"] > duration / 2:
                outcome.broken.append(f"a list {name} delays no other request")
        grown = leader.memory("VmHWM") - before
    outcome.happened += f"{grown // MB} MB of memory for a list of {LIST // MB} MB"
    # The items, the message and its bytes are there at the same time, and the allocator keeps some.
    if grown > 5 * LIST:
        outcome.broken.append("a list costs a few times its size")
    return outcome


UNREAD = 5 << 20  # bytes of a stream, after which its watches pause (watch_calls.cc), and one more page


def watchers(cluster: EtcdCluster) -> Outcome:
    """A node that waits for these watchers would wait for ever."""
    leader = wait.until("there is a leader", cluster.leader)
    with Clients("deaf", leader) as clients:
        count = clients.step("watch")
        with Clients("fill", *cluster.nodes) as writer, Clients("probe", leader) as other:
            writer.step("write", 200)
            measured = other.step("measured")
        allowed = AT_REST + count * UNREAD
        left = at_rest(cluster, allowed)
    outcome = Outcome(
        f"{count} watchers read none of 200 MB; other requests meanwhile {times_of(measured)}; {left // MB} MB of "
        "memory soon after the compaction"
    )
    if measured["P99"] > 1000:
        outcome.broken.append("watchers that do not read delay nobody")
    if left > allowed:
        outcome.broken.append("watchers that do not read cost bounded memory")
    return outcome


PARTS: dict[str, Callable[[EtcdCluster], Outcome]] = {
    "writes": writes,
    "leases": leases,
    "space": space,
    "quota": quota,
    "keys": many_keys,
    "lists": lists,
    "watchers": watchers,
}


def outcome_of(name: str, system: str) -> Outcome:
    flags = [f"--quota-backend-bytes={QUOTAS[name]}"] if name in QUOTAS and system == "etcd" else []
    try:
        with EtcdCluster(system, BUILT / f"beside.{name}.{system}", *flags) as cluster:
            if name in QUOTAS and system == "zraft":
                cluster.zraft("store", "--quota", str(QUOTAS[name]))
            return PARTS[name](cluster)
    except AssertionError as problem:  # On a slow machine, etcd may take too long. That is no fault of zraft.
        return Outcome(str(problem), ["it serves its clients"])


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare the promises of zraft with a real etcd.")
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"default: all of {', '.join(PARTS)}")
    parser.add_argument("--system", choices=("etcd", "zraft"), help="only this one")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"there is no part {', '.join(unknown)}")
    go_load()
    is_broken = False
    for name in arguments.parts or PARTS:
        print(f"{name}:", flush=True)
        memory_of_etcd = 0
        for system in [arguments.system] if arguments.system else ["etcd", "zraft"]:
            begun = time.monotonic()
            outcome = outcome_of(name, system)
            print(f"  {system}: {outcome.happened} ({time.monotonic() - begun:.0f} s)", flush=True)
            if system == "etcd":
                memory_of_etcd = outcome.memory
                continue
            if 0 < memory_of_etcd <= outcome.memory:
                outcome.broken.append("it needs less memory than etcd")
            is_broken |= bool(outcome.broken)
            for promise in outcome.broken:
                print(f"  zraft BREAKS ITS PROMISE: {promise}", flush=True)
    return is_broken


if __name__ == "__main__":
    sys.exit(main())
