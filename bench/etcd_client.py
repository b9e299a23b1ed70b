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
from collections import defaultdict

import clusters
import flags
import results
from harness.clients import Clients
from harness.nodes import Server
from harness.ports import free_port

OPERATIONS = {"put": "put", "get": "linearizable get"}
FLOOR = clusters.BUILT / "etcd_floor"
WARM_UP = 5  # seconds
COLUMNS = {
    "per_second": ("calls a second", "{:,.0f}"),
    "p99_ms": ("99th percentile, ms", "{:.1f}"),
    "cpu_us": ("processor time of the servers for each call, µs", "{:.0f}"),
    "generator_cpu_us": ("the same of the client", "{:.0f}"),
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


SYSTEMS = {"baseline": Floor, "zraft": Zraft, "etcd": Etcd}


def measure(arguments: argparse.Namespace) -> Rounds:
    rounds: Rounds = defaultdict(list)
    for _ in range(arguments.rounds):
        for name, system in SYSTEMS.items():
            with system(name, arguments.data) as cluster:
                cluster.run(clusters.Load(), WARM_UP)
                for operation in OPERATIONS:
                    rounds[operation, name].append(cluster.measure(clusters.Load(operation), arguments.seconds))
    return rounds


def column(rounds: Rounds, operation: str, name: str, field: str) -> list[float]:
    return [one[field] for one in rounds[operation, name]]


def page(arguments: argparse.Namespace, rounds: Rounds) -> str:
    rows = [[f"{work}, {name}",
             *(results.spread(column(rounds, operation, name, field), form) for field, (_, form) in COLUMNS.items())]
            for operation, work in OPERATIONS.items() for name in SYSTEMS]
    version = clusters.output_of([clusters.etcd_program(), "--version"]).split()[2]
    return f"""{results.machine()}.
{arguments.rounds} rounds of {arguments.seconds:g} s, against etcd {version}.

64 clients use etcd's library for Go. Each has a connection of its own to one of three members, and values have 256
bytes. The clients run with `GOGC=800`, so that they collect garbage less often. They still take much of the processor
from the servers. The *baseline* shows how far they get against one process that answers each call at once with an empty
message.

{results.table(["", *(head for head, _ in COLUMNS.values())], rows)}"""


def main() -> None:
    parser = flags.new_parser("Compare zraft with etcd through etcd's client for Go.", rounds=5)
    parser.add_argument("--seconds", type=float, default=4, help="of each measurement")
    arguments = parser.parse_args()
    clusters.build_go_load()
    clusters.BUILT.mkdir(exist_ok=True)
    clusters.output_of(["g++", "-std=c++23", "-O2", "-o", FLOOR, clusters.DRIVERS / "etcd_floor.cc"])
    if arguments.write:
        results.prepare_to_write()
    rounds = measure(arguments)
    headlines = [results.Headline(f"Server: {work}s a second, 64 clients of etcd's library", "etcd",
                                  column(rounds, operation, "zraft", "per_second"),
                                  column(rounds, operation, "etcd", "per_second"))
                 for operation, work in OPERATIONS.items()]
    summary = "; ".join(f"{headline.what}: {headline.cells()[-1]}" for headline in headlines)
    results.report(summary, page(arguments, rounds), arguments.write, headlines)


if __name__ == "__main__":
    main()
