#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures what snapshots cost the writes of three members: the disk bytes that a history adds, and the slowest puts
# while snapshots are written. The latencies are compared with 85c0f8c, in interleaved rounds.
#
#   bench/snapshot_costs.py [--old DIR] [--rounds N] [--seconds S] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import pathlib
import statistics
import sys
import threading
from collections import defaultdict

import clusters
import results
from clusters import Load
from harness.nodes import Node

Figures = dict[str, float]

HISTORY_LOADS = {"a connection each": Load(connections=64), "8 connections": Load()}
STORE = Load("get", value_bytes=4096)  # writes each key once: 41 MB
LATENCY_LOADS = {"1 client, 256 B": Load(clients=1, connections=1, keys=1), "64 clients, 4 KiB": Load(value_bytes=4096)}


class Nodes(clusters.Zraft):
    """The programs of `client` create the group, which gets their version, and put the load on it."""

    def __init__(self, data: pathlib.Path, server: pathlib.Path, client: pathlib.Path, backend: str = "memory") -> None:
        super().__init__("snapshot-costs", data)
        self.server, self.binaries, self.backend = server, client, backend

    def new_node(self, name: str) -> Node:
        node: Node = super().new_node(name)
        node.bin = self.server
        return node

    def create(self, group: str, *flags: str) -> None:
        super().create(group, "--backend", self.backend, *flags)

    def take_snapshot(self) -> None:
        self.zraft("snapshot", "take", "kv")


def disk_bytes_of_a_put(arguments: argparse.Namespace, backend: str, load: Load) -> float:
    """The measurement begins and ends with a snapshot, so that it contains the whole history of its puts."""
    with Nodes(arguments.data, clusters.BIN, clusters.BIN, backend) as nodes:
        nodes.run(load, arguments.seconds * 2)  # until the log has its usual number of files
        nodes.take_snapshot()
        before = clusters.written_bytes(nodes.place)
        puts = nodes.run(load, arguments.seconds * 2)["operations"]
        nodes.take_snapshot()
        return float((clusters.written_bytes(nodes.place) - before) / puts)


def history_table(arguments: argparse.Namespace) -> tuple[str, float]:
    rows, ratios = [], []
    for name, load in HISTORY_LOADS.items():
        plain, kept = (disk_bytes_of_a_put(arguments, backend, load) for backend in ("memory", "memory-counted"))
        ratios.append(kept / plain)
        rows.append([f"64 clients, {name}", f"{plain:,.0f}", f"{kept:,.0f}", f"{kept / plain:.2f}"])
    return results.table(["disk bytes for each put of 256 B", "no history", "history", "ratio"], rows), max(ratios)


def run_with_snapshots(nodes: Nodes, load: Load, seconds: float) -> Figures:
    """Takes one snapshot after the other during the load, and adds their number to the figures."""
    found: Figures = {}
    loading = threading.Thread(target=lambda: found.update(nodes.run(load, seconds)))
    loading.start()
    taken = 0
    while loading.is_alive():
        nodes.take_snapshot()
        taken += 1
    return found | {"snapshots": taken}


def latency_table(arguments: argparse.Namespace) -> str:
    builds = {"this build": (clusters.BIN, clusters.BIN),
              "this build, a group of the old version": (clusters.BIN, arguments.old),
              "85c0f8c": (arguments.old, arguments.old)}
    measured: dict[tuple[str, str], list[Figures]] = defaultdict(list)
    for _ in range(arguments.rounds):
        for build, (server, client) in builds.items():
            with Nodes(arguments.data, server, client) as nodes:
                nodes.run(STORE, 0.1)
                for name, load in LATENCY_LOADS.items():
                    measured[build, name].append(run_with_snapshots(nodes, load, arguments.seconds))
                    print(build, name, measured[build, name][-1], file=sys.stderr, flush=True)

    def cell(build: str, name: str) -> str:
        p99, rate, taken = (statistics.median(one[field] for one in measured[build, name])
                            for field in ("p99_ms", "per_second", "snapshots"))
        return f"{p99:.1f} ms; {rate:,.0f}/s; {taken:.0f}"

    rows = [[build, *(cell(build, name) for name in LATENCY_LOADS)] for build in builds]
    return str(results.table(["99th percentile; rate; snapshots", *LATENCY_LOADS], rows))


def main() -> None:
    parser = argparse.ArgumentParser(description="Measure what snapshots cost the writes of three members.")
    parser.add_argument("--old", type=pathlib.Path, help="folder with the programs of 85c0f8c; default: build them")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement of latencies")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md")
    arguments = parser.parse_args()
    arguments.old = arguments.old or clusters.programs_of("85c0f8c")
    if arguments.write:
        results.require_quiet()
    history, ratio = history_table(arguments)
    page = f"""{results.machine()}. The bytes are those of all three members.

{history}

Puts while the leader of a store of 41 MB writes one snapshot after the other. Medians of {arguments.rounds} rounds of
{arguments.seconds:g} s. A group of the old version writes its whole state each time.

{latency_table(arguments)}"""
    results.report("bench/snapshot_costs.py", f"a history multiplies the disk bytes by {ratio:.2f}", page,
                   arguments.write)


if __name__ == "__main__":
    main()
