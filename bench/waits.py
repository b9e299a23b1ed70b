#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the longest waits that a client meets: after a crash of the leader, after a start of all members, beside
# other clients that flood the cluster, and when many watches resume.
#
#   make bench-build && bench/waits.py [--parts NAME ...] [--rounds N] [--groups N] [--binaries DIR] [--data DIR]
#                                      [--write]
#
# mypy: allow-untyped-calls
import argparse
import concurrent.futures
import datetime
import json
import pathlib
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

import clusters
import flags
import results
from harness import wait
from harness.clients import Clients
from harness.etcd_json import call, encoded
from harness.nodes import Server

SETTLE = 1.5  # seconds in which a restarted member catches up
FLOOD = ["--clients", "32", "--value-bytes", "1000000", "--keys", "50"]

Row = list[str]


class Own(clusters.Zraft):
    """zraft with its own protocol, and with the election timeout of etcd."""

    def __init__(self, arguments: argparse.Namespace) -> None:
        super().__init__("zraft", arguments.data)
        self.binaries, self.settings = arguments.binaries, ["--election_timeout", "1000"]

    def leaders(self, *words: str) -> dict[str, Server]:
        members = json.loads(self.zraft("--output", "json", *words, "status"))
        rows = members if isinstance(members, list) else members["members"]
        by_peer = {node.peer: node for node in self.nodes}
        return {row["group"]: by_peer[row["peer"]] for row in rows if row["role"] == "leader"}

    def bench(self, group: str, seconds: float, *words: str) -> subprocess.Popen[str]:
        command = [self.binaries / "zraft", "--hosts", self.hosts(), "--group", group, "--output", "json", "bench",
                   "--exactly-once", "--seconds", seconds, *words]
        return subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE, text=True)


class WithEtcdFlags(clusters.Etcd):
    def __init__(self, arguments: argparse.Namespace, name: str) -> None:
        super().__init__(name, arguments.data)
        self.words = [clusters.etcd_program()] if name == "etcd" else [arguments.binaries / "zraftd", "etcd"]

    def program(self) -> list[object]:
        return self.words

    def await_leader(self) -> None:
        end = time.monotonic() + self.patience
        while not self.takes_put():
            assert time.monotonic() < end, "no put succeeds"
            time.sleep(0.002)

    def takes_put(self) -> bool:
        try:
            return bool(call(self.endpoints[0], "kv/put", patience=0.25, key=encoded("first")))
        except OSError:
            return False

    def leader(self) -> Server | None:
        statuses = ((node, call(node.etcd, "maintenance/status")) for node in self.nodes)
        return next((node for node, it in statuses if it.get("leader") == it["header"]["member_id"]), None)


def figures_of(bench: subprocess.Popen[str]) -> dict[str, float]:
    return dict(json.loads(bench.communicate()[0]))


def restart(node: Server) -> None:
    node.start()
    time.sleep(SETTLE)


def median_and_worst(milliseconds: Sequence[float]) -> str:
    return f"{statistics.median(milliseconds):,.0f}; {max(milliseconds):,.0f}"


def crash(arguments: argparse.Namespace) -> list[Row]:
    pauses = []
    with Own(arguments) as cluster:
        for _ in range(arguments.rounds):
            leader = cluster.leaders("--group", "kv")["kv"]
            writer = cluster.bench("kv", 3.5, "--clients", "1")  # a write that ends after this time does not count
            time.sleep(0.5)
            leader.kill()
            pauses.append(figures_of(writer)["max_ms"])
            restart(leader)
    return [["the leader is killed; zraft's client", median_and_worst(pauses), ""]]


def crash_with_go_client(arguments: argparse.Namespace) -> list[Row]:
    row = ["the leader is killed; etcd's client for Go"]
    for name in ("zraft", "etcd"):
        pauses = []
        with WithEtcdFlags(arguments, name) as cluster, Clients("steady", *cluster.nodes) as client:
            for _ in range(arguments.rounds):
                leader = wait.until("a member leads", cluster.leader)
                client.step("longest", 20)
                leader.kill()
                pauses.append(client.step("longest", 20))
                restart(leader)
        row.append(median_and_worst(pauses))
    return [row]


def elections_since(nodes: Sequence[Server], begun: float) -> dict[str, float]:
    """For each group, the time of its first election, from the logs. Later ones only spread the leaders."""
    lines = sorted(re.findall(r"(?m)^(\S+) +INFO +group (\S+): \S+ leads ", "".join(node.log() for node in nodes)))
    times = ((group, datetime.datetime.fromisoformat(text).timestamp()) for text, group in reversed(lines))
    return {group: when for group, when in times if when >= begun}


def crash_of_many(arguments: argparse.Namespace) -> list[Row]:
    pauses = []
    with Own(arguments) as cluster:
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(cluster.create, (f"g{number}" for number in range(1, arguments.groups))))
        for _ in range(max(arguments.rounds // 4, 1)):
            time.sleep(SETTLE * 2)  # until the groups are idle
            leaders = cluster.leaders()
            busiest = statistics.mode(leaders.values())
            begun = time.time()
            busiest.kill()
            time.sleep(SETTLE * 3)  # reading the logs would take the processor from the elections
            elected = elections_since(cluster.nodes, begun)
            orphans = {group for group, node in leaders.items() if node is busiest}
            moved = orphans - elected.keys()  # by the balancer, just before the kill; one step moves 16 at most
            assert len(moved) <= 16, "not all groups have elected a leader"
            pauses.append((max(elected[group] for group in orphans - moved) - begun) * 1000)
            restart(busiest)
    work = f"the node that leads most of {arguments.groups:,} groups is killed; until all have a leader"
    return [[work, median_and_worst(pauses), ""]]


def start(arguments: argparse.Namespace) -> list[Row]:
    row = ["all members start, after SIGKILL"]
    for name in ("zraft", "etcd"):
        pauses = []
        with WithEtcdFlags(arguments, name) as cluster:
            for _ in range(arguments.rounds):
                for node in cluster.nodes:
                    node.kill()
                begun = time.monotonic()
                for node in cluster.nodes:
                    node.launch()
                cluster.await_leader()
                pauses.append((time.monotonic() - begun) * 1000)
                time.sleep(SETTLE / 3)
        row.append(median_and_worst(pauses))
    return [row]


def flood(arguments: argparse.Namespace) -> list[Row]:
    rows = []
    with Own(arguments) as cluster:
        cluster.create("other")
        alone = figures_of(cluster.bench("kv", 4, *FLOOD))
        for group, where in (("other", "another group"), ("kv", "its own group")):
            flooding = cluster.bench("kv", 6, *FLOOD)
            time.sleep(1)
            light = figures_of(cluster.bench(group, 4, "--clients", "1"))
            heavy = figures_of(flooding)
            rows.append([(f"32 clients write values of 1 MB to {where}. They wait {heavy['p50_ms']:.0f} ms, and keep "
                         f"{heavy['per_second'] / alone['per_second']:.2f} of their rate"),
                         f"{light['p50_ms']:.1f}; {light['max_ms']:.0f}", ""])
    return rows


def flood_of_etcd_clients(arguments: argparse.Namespace) -> list[Row]:
    row = ["32 clients of etcd write values of 1 MB. In brackets: their median"]
    for name in ("zraft", "etcd"):
        with WithEtcdFlags(arguments, name) as cluster:
            large = clusters.Load(clients=32, connections=32, value_bytes=1_000_000)
            command = [str(word) for word in cluster.load_command(large, 5)]
            flooding = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
            time.sleep(1)
            light = cluster.run(clusters.Load(clients=1, connections=1), 3)
            row.append(f"{light['p50_ms']:.1f} ({figures_of(flooding)['p50_ms']:.0f})")
    return [row]


def resume(arguments: argparse.Namespace) -> list[Row]:
    rows = []
    for watches in (20_000, 200_000):
        row = [f"{watches:,} watches resume, each for one missed change; until the last has it"]
        for name in ("zraft", "etcd"):
            with WithEtcdFlags(arguments, name) as cluster, Clients("resume", *cluster.nodes) as clients:
                row.append(f"{clients.step('resume', watches) * 1000:,.0f}")
        rows.append(row)
    return rows


PARTS: dict[str, Callable[[argparse.Namespace], list[Row]]] = {
    "crash": crash, "go": crash_with_go_client, "groups": crash_of_many, "start": start, "flood": flood,
    "etcd_flood": flood_of_etcd_clients, "resume": resume}


def main() -> None:
    parser = flags.new_parser("Measure the longest waits of a client.", rounds=20)
    parser.add_argument("--parts", choices=PARTS, nargs="+", default=list(PARTS))
    parser.add_argument("--groups", type=flags.count, default=1000)
    parser.add_argument("--binaries", type=pathlib.Path, default=clusters.BIN, help="the directory of zraftd and zraft")
    arguments = parser.parse_args()
    if {"go", "start", "etcd_flood", "resume"} & set(arguments.parts):
        clusters.build_go_load()
        clusters.build_etcd_load()
    if arguments.write:
        results.prepare_to_write()
    rows = []
    for part in arguments.parts:
        rows += PARTS[part](arguments)
        print(" | ".join(rows[-1]), file=sys.stderr, flush=True)
    page = f"""{results.machine()}.
{arguments.rounds} rounds; a quarter of them with many groups, and one with a flood or with watches.

Three members have etcd's election timeout of 1 s. One client writes small values, one at a time. etcd's client gives
up an attempt after 250 ms. The wait of this client in ms, as the median and the worst:

{results.table(["", "zraft", "etcd"], rows)}"""
    results.report(f"{rows[0][0]}: {rows[0][1]} ms", page, arguments.write)


if __name__ == "__main__":
    main()
