#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Puts the load of a large Kubernetes cluster (tools/harness/load/kubernetes.go) on three members of etcd, and on three
# of zraft with the same flags. Both get the same requests at the same times. Reports processor time, memory, disk and
# latency, and fails if a request fails or a watch has a gap.
#
#   make bench-build && bench/kubernetes.py [--rounds N] [--seconds S] [--updates N] [--systems LIST] [--binaries DIR]
#                                           [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import pathlib
import time
from typing import Any

import clusters
import flags
import results
from harness.clients import Clients

MIB = 1 << 20
REQUESTS = {
    "update": "update of an object",
    "renewal": "renewal of a small key",
    "update_event": "from an update to its event at a watch",
    "renewal_event": "from a renewal to its event",
    "page": "page of a list",
}
ROWS = {
    "cores": ("processor time of all members", "{:.2f} cores"),
    "busiest_cores": ("processor time of the busiest member", "{:.2f} cores"),
    "client_cores": ("processor time of the clients", "{:.2f} cores"),
    "VmRSS": ("memory of the largest member at the end", "{:,.0f} MiB"),
    "RssAnon": ("the same without mapped files", "{:,.0f} MiB"),
    "VmHWM": ("its peak, including the creation of the objects", "{:,.0f} MiB"),
    "written": ("written to the disk by all members", "{:.1f} MiB/s"),
    "creation": ("time to create the objects", "{:.1f} s"),
    **{f"{kind} {field}": (f"{what}, {name}", "{:,.1f} ms")
       for kind, what in REQUESTS.items() for field, name in (("p50", "median"), ("p99", "99th percentile"))},
}

Figures = dict[str, float]


class Etcd(clusters.Etcd):
    def await_leader(self) -> None:
        """The first request of the driver waits for a leader."""


class Zraft(Etcd):
    def program(self) -> list[Any]:
        return [self.binaries / "zraftd", "etcd"]


SYSTEMS = {"zraft": Zraft, "etcd": Etcd}


def measure(cluster: Etcd, seconds: int, updates: int) -> Figures:
    # With its small heap, the client would otherwise collect garbage many times a second.
    with Clients("kubernetes", *cluster.nodes, GOGC="800") as driver:
        begun = time.monotonic()
        driver.step("create")
        figures = {"creation": time.monotonic() - begun}
        driver.step("watch")
        driver.step(f"updates {updates}")
        pids = [driver.process.pid, *cluster.pids()]
        cpu, written = [clusters.cpu_seconds(pid) for pid in pids], clusters.written_bytes(cluster.place)
        begun = time.monotonic()
        latencies = driver.step(f"run {seconds}")
        took = time.monotonic() - begun
        client, *members = ((clusters.cpu_seconds(pid) - before) / took for pid, before in zip(pids, cpu, strict=True))
        figures["written"] = (clusters.written_bytes(cluster.place) - written) / took / MIB
        largest = max(cluster.nodes, key=lambda node: node.memory())
        figures |= {kind: largest.memory(kind) / MIB for kind in ("VmRSS", "RssAnon", "VmHWM")}
    figures |= {"cores": sum(members), "busiest_cores": max(members), "client_cores": client}
    return figures | {f"{kind} {name}": value for kind, found in latencies.items() for name, value in found.items()}


def page(arguments: argparse.Namespace, measured: dict[str, list[Figures]]) -> str:
    rows = [[what, *(results.spread((one[field] for one in rounds), form) for rounds in measured.values())]
            for field, (what, form) in ROWS.items()]
    count = {kind: next(iter(measured.values()))[0][f"{kind} count"] for kind in [*REQUESTS, "list", "compaction"]}
    updates, renewals = count["update"] / arguments.seconds, count["renewal"] / arguments.seconds
    version = clusters.output_of([clusters.etcd_program(), "--version"]).split()[2]
    return f"""{results.machine()}.
{arguments.rounds} rounds of {arguments.seconds} s, against etcd {version}.

Three members with the same flags hold 100,000 objects of 4 KiB under 20 prefixes, and 10,000 keys of 400 bytes.
Each second, transactions at all members update {updates:,.0f} objects and renew {renewals:,.0f} of the small keys.
1,000 watches follow the objects, and three follow the small keys; all ask for the previous values.
Each round also has {count["list"]:.0f} lists of 5,000 objects in pages of 500, and {count["compaction"]:.0f} \
compactions.
No watch had a gap. A latency counts from the time at which its request was due, so it includes any backlog.

{results.table(["", *measured], rows)}"""


def main() -> None:
    parser = flags.new_parser("Compare zraft with etcd under the load of a Kubernetes cluster.")
    parser.add_argument("--seconds", type=int, default=95, help="of load for each system")
    # Each update is 50 events. With 100 a second, three members of etcd fall behind on two cores.
    parser.add_argument("--updates", type=int, default=20, help="of objects, in each second")
    parser.add_argument("--systems", type=lambda text: text.split(","), default=list(SYSTEMS), help="default: both")
    parser.add_argument("--binaries", type=pathlib.Path, default=clusters.BIN, help="the directory of zraftd")
    arguments = parser.parse_args()
    if unknown := set(arguments.systems) - set(SYSTEMS):
        parser.error(f"there is no system {', '.join(unknown)}: use {', '.join(SYSTEMS)}")
    if arguments.seconds < 5 or arguments.updates < 1:
        parser.error("--seconds must be at least 5, the interval of the lists, and --updates at least 1")
    Zraft.binaries = arguments.binaries
    clusters.build_go_load()
    if arguments.write:
        results.prepare_to_write()
    measured: dict[str, list[Figures]] = {name: [] for name in arguments.systems}
    for _ in range(arguments.rounds):
        for name, rounds in measured.items():
            with SYSTEMS[name](name, arguments.data) as cluster:
                rounds.append(measure(cluster, arguments.seconds, arguments.updates))
    cores = {name: [one["cores"] for one in rounds] for name, rounds in measured.items()}
    summary = "; ".join(f"{name}: {results.spread(rounds, '{:.2f} cores')}" for name, rounds in cores.items())
    headlines = [results.Headline("Server: processor cores under the load of Kubernetes", "etcd", cores["zraft"],
                                  cores["etcd"], "{:.2f}", is_more_better=False)] if len(cores) == len(SYSTEMS) else []
    results.report(summary, page(arguments, measured), arguments.write, headlines)


if __name__ == "__main__":
    main()
