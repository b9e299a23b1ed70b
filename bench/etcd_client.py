#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares zraft with etcd through etcd's own client for Go (tools/harness/load/rush.go), in interleaved rounds. That
# client needs much more processor time than the load generator of peers.py, and takes it from the servers on a small
# machine. So a server that does nothing (drivers/etcd_floor.cc) shows what the client can reach there.
#
#   make bench-build && bench/etcd_client.py [--rounds N] [--seconds S] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import pathlib
import statistics
from collections import defaultdict

import clusters
import results
from harness.clients import Clients
from harness.nodes import Server
from harness.ports import free_port

OPERATIONS = {"put": "put", "get": "linearizable get"}
FLOOR = clusters.BUILT / "etcd_floor"
WARM_UP = 5  # seconds
COLUMNS = {
    "per_second": ("rate", "{:,.0f}/s"),
    "p50_ms": ("median", "{:.1f} ms"),
    "p99_ms": ("99th percentile", "{:.1f} ms"),
    "cpu_us": ("processor time of the servers", "{:.0f} us"),
    "generator_cpu_us": ("of the client", "{:.0f} us"),
}

Figures = dict[str, float]
Rounds = dict[tuple[str, str], list[Figures]]  # by operation and system


def rush(nodes: list[Server], operation: str, seconds: float) -> Figures:
    # With its small heap, the client would otherwise collect garbage many times a second.
    with Clients("rush", *nodes, GOGC="800") as clients:
        return dict(clients.step(operation, f"{seconds * 1000:.0f}"))


class Etcd(clusters.Etcd):
    def run(self, load: clusters.Load, seconds: float) -> Figures:
        return rush(self.nodes, load.op, seconds)


class Zraft(clusters.ZraftByEtcd):
    def run(self, load: clusters.Load, seconds: float) -> Figures:
        return rush(self.nodes, load.op, seconds)


class Floor(clusters.Cluster):
    def new_nodes(self) -> list[Server]:
        node = Server("n0", free_port(), self.place)
        node.flags, node.etcd = [FLOOR, node.port], node.address
        return [node]

    def run(self, load: clusters.Load, seconds: float) -> Figures:
        return rush(self.nodes, load.op, seconds)


SYSTEMS = {"floor": Floor, "zraft": Zraft, "etcd": Etcd}


def measure(arguments: argparse.Namespace) -> Rounds:
    rounds: Rounds = defaultdict(list)
    for _ in range(arguments.rounds):
        for name, system in SYSTEMS.items():
            with system(name, arguments.data) as cluster:
                cluster.run(clusters.Load(), WARM_UP)
                for operation in OPERATIONS:
                    rounds[operation, name].append(cluster.measure(clusters.Load(operation), arguments.seconds))
    return rounds


def ratio(rounds: Rounds, operation: str, field: str, name: str = "zraft") -> str:
    pairs = zip(rounds[operation, name], rounds[operation, "etcd"], strict=True)
    return f"{statistics.median(ours[field] / theirs[field] for ours, theirs in pairs):.2f}"


def medians(measured: list[Figures]) -> list[str]:
    return [form.format(statistics.median(one[field] for one in measured)) for field, (_, form) in COLUMNS.items()]


def page(arguments: argparse.Namespace, rounds: Rounds) -> str:
    rows = []
    for operation, work in OPERATIONS.items():
        rows += [[f"{work}, {name}", *medians(rounds[operation, name])] for name in SYSTEMS]
        rows += [[f"{name} / etcd", *(ratio(rounds, operation, field, name) for field in COLUMNS)]
                 for name in ("floor", "zraft")]
    version = clusters.output_of([clusters.etcd_program(), "--version"]).split()[2]
    return f"""{results.machine()}; etcd {version}. Rounds: {arguments.rounds}, of {arguments.seconds:g} s each.

Three members, values of 256 bytes, and 64 clients of etcd's library for Go with a connection each, spread over the
members. The floor is one process that answers each call at once with an empty message. A ratio is the median of the
ratios in each round. The client runs with `GOGC=800`, so that it collects garbage less often.

{results.table(["", *(head for head, _ in COLUMNS.values())], rows)}"""


def main() -> None:
    parser = argparse.ArgumentParser(description="Compare zraft with etcd through etcd's client for Go.")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5, help="of each measurement")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md")
    arguments = parser.parse_args()
    clusters.build_go_load()
    clusters.BUILT.mkdir(exist_ok=True)
    clusters.output_of(["g++", "-std=c++20", "-O2", "-o", FLOOR, clusters.DRIVERS / "etcd_floor.cc"])
    if arguments.write:
        results.require_quiet()
    rounds = measure(arguments)
    rates = ", ".join(f"{work} {ratio(rounds, operation, 'per_second')}" for operation, work in OPERATIONS.items())
    results.report("bench/etcd_client.py", f"compared with etcd: {rates}", page(arguments, rounds), arguments.write)


if __name__ == "__main__":
    main()
