#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares zraft with etcd, ZooKeeper, redis and the limit without consensus (drivers/floor.cc), on this machine, with
# the same disk and the same closed loops. The systems run one after the other, in several interleaved rounds, because
# the speed of a machine varies. Results are medians of all rounds. A ratio is the median of the ratios in each round.
#
#   bench/peers.py [--rounds N] [--seconds S] [--systems LIST] [--sizes] [--scale] [--data DIR] [--write]
#
# --sizes also measures values of 16 B, 4 KiB and 64 KiB. --scale also measures clients inside the process of the
# leader, with 1 to 1,000 groups, 1 to 4 shards and 1 to 7 members (embedded.cc). --write updates bench/results.md and
# bench/results.svg.
import argparse
import json
import pathlib
import re
import shutil
import statistics
import sys

import clusters
import plot
import results
from clusters import Load

SYSTEMS = {"floor": clusters.Floor, "zraft": clusters.Zraft, "zraft-etcd": clusters.ZraftByEtcd, "etcd": clusters.Etcd,
           "ZooKeeper": clusters.ZooKeeper, "redis": clusters.Redis}
LOADS = {
    "put, 1 client": Load("put", 1, 1),
    "put, 64 clients, a connection each": Load("put", 64, 64),
    "put, 64 clients on 8 connections": Load("put", 64, 8),
    "put, 256 clients on 8 connections": Load("put", 256, 8),
    "linearizable get, 64 clients, a connection each": Load("get", 64, 64),
}
ONE, EACH, SHARED, MANY, GET = LOADS
SIZES = {f"put, {name}, 64 clients": Load("put", 64, 8, size)
         for name, size in (("16 B", 16), ("4 KiB", 4 << 10), ("64 KiB", 64 << 10))}
# Members, groups, shards of each node.
SCALES = {"1 group": (3, 1, 1), "10 groups": (3, 10, 1), "100 groups": (3, 100, 1), "1,000 groups": (3, 1000, 1),
          "100 groups on 2 shards": (3, 100, 2), "100 groups on 4 shards": (3, 100, 4),
          "1 group of one member": (1, 1, 1), "1 group of five": (5, 1, 1), "1 group of seven": (7, 1, 1)}
SCALE_CLIENTS = (1, 64, 256)
# Work, field, system to compare with, and the limit of the ratio: a minimum for rates, a maximum for times.
RATIOS = [
    (ONE, "p50_ms", "floor", 1.2),
    (EACH, "per_second", "floor", 0.75), (EACH, "per_second", "etcd", 6), (EACH, "per_second", "ZooKeeper", 4),
    (EACH, "per_second", "redis", 1), (EACH, "busiest_cpu_us", "floor", 1.15),
    (SHARED, "per_second", "floor", 0.7),
    (MANY, "per_second", "floor", 0.7), (MANY, "p99_ms", "floor", 2),
    (GET, "per_second", "redis", 1),
    ("put, 4 KiB, 64 clients", "per_second", "floor", 0.7), ("put, 64 KiB, 64 clients", "per_second", "floor", 0.6),
]
# Work, the two whose rates are compared, and the minimum of the ratio. The work of a scale is its number of clients.
OTHER_RATIOS = [(EACH, "zraft-etcd", "etcd", 5), (64, "1,000 groups", "1 group", 0.6),
                (64, "100 groups on 2 shards", "100 groups", 1)]
# Seconds of load before the first measurement. Java compiles meanwhile, and new members allocate log files and memory.
WARM_UP = 5
LABELS = {"floor": "limit", "redis": "redis, 1 node"}  # in the plot
NAMES = {"per_second": "rate", "p50_ms": "p50", "p99_ms": "p99", "busiest_cpu_us": "processor time of the leader"}


def is_measured(system, work, load):
    if load.value_bytes != clusters.VALUE_BYTES:
        return system != "redis"
    return (system != "floor" or load.op == "put") and (work != SHARED or system in ("floor", "zraft"))


class Runs:
    """What was measured, by system and work: one dictionary for each round."""

    def __init__(self):
        self.found = {}

    def add(self, system, work, measured):
        self.found.setdefault((system, work), []).append(measured)

    def median(self, system, work, field):
        rounds = self.found.get((system, work))
        return statistics.median(one[field] for one in rounds) if rounds else None

    def ratio(self, system, work, field, of="zraft"):
        """zraft compared with another system."""
        ours, theirs = self.found.get((of, work)), self.found.get((system, work))
        if not ours or not theirs:
            return None
        return statistics.median(a[field] / b[field] for a, b in zip(ours, theirs))


def measure_scales(arguments, runs):
    for name, (members, groups, shards) in SCALES.items():
        for clients in SCALE_CLIENTS:
            command = [clusters.BIN / "embedded", arguments.data / "embedded", members, groups, clients,
                       min(arguments.seconds, 1), shards]
            runs.add(name, clients, json.loads(clusters.output_of(command)))


def measure(arguments):
    runs = Runs()
    loads = LOADS | (SIZES if arguments.sizes else {})
    for number in range(arguments.rounds):
        if arguments.scale:
            measure_scales(arguments, runs)
        turn = number % len(arguments.systems)
        for system in arguments.systems[turn:] + arguments.systems[:turn]:
            with SYSTEMS[system](system.lower(), arguments.data) as cluster:
                cluster.run(Load(), WARM_UP)
                for work, load in loads.items():
                    if not is_measured(system, work, load):
                        continue
                    found = cluster.measure(load, arguments.seconds)
                    runs.add(system, work, found)
                    print(f"round {number + 1}: {system}, {work}: {found['per_second']:.0f}/s, p50 "
                          f"{found['p50_ms']:.2f} ms, {found['errors']} errors", file=sys.stderr, flush=True)
    return runs


def speed(runs, system, work):
    rate, p50, p99 = (runs.median(system, work, field) for field in ("per_second", "p50_ms", "p99_ms"))
    return "" if rate is None else f"{rate:,.0f}/s; {p50:.2f}, {p99:.2f} ms"


def speeds(runs, systems, loads):
    return results.table(["work", *systems],
                         [[work, *(speed(runs, system, work) for system in systems)] for work in loads])


def speeds_of_scales(runs):
    return results.table(["", "1 client", *(f"{clients} clients" for clients in SCALE_CLIENTS[1:])],
                         [[name, *(speed(runs, name, clients) for clients in SCALE_CLIENTS)] for name in SCALES])


def goals(runs):
    rows = []
    for work, field, system, limit in RATIOS:
        ratio = runs.ratio(system, work, field)
        if ratio is not None:
            is_rate = field == "per_second"
            is_met = ratio >= limit if is_rate else ratio <= limit
            rows.append([work, f"{NAMES[field]}, compared with {system}", f"{ratio:.2f}",
                         f"{'at least' if is_rate else 'at most'} {limit}", "yes" if is_met else "no"])
    for work, ours, theirs, limit in OTHER_RATIOS:
        if (ratio := runs.ratio(theirs, work, "per_second", ours)) is not None:
            rows.append([work if work == EACH else f"put, {work} clients in the leader",
                         f"rate of {ours}, compared with {theirs}", f"{ratio:.2f}", f"at least {limit}",
                         "yes" if ratio >= limit else "no"])
    return results.table(["work", "zraft", "measured", "goal", "met"], rows)


def costs(runs, systems, loads):
    def cell(system, work):
        cpu, disk = (runs.median(system, work, field) for field in ("cpu_us", "disk_bytes"))
        return "" if cpu is None else f"{cpu:.0f} us, {disk / loads[work].value_bytes:.1f} B"

    works = [work for work, load in loads.items() if load.op == "put"]
    return results.table(["work", *systems], [[work, *(cell(system, work) for system in systems)] for work in works])


def generators(runs, systems, loads):
    def cell(system, work):
        spent = runs.median(system, work, "generator_cpu_us")
        return "" if spent is None else f"{spent:.1f} us"

    return results.table(["work", *systems], [[work, *(cell(system, work) for system in systems)] for work in loads])


def versions():
    commands = {"etcd": [clusters.etcd_program(), "--version"], "redis": ["redis-benchmark", "--version"]}
    if "*" not in clusters.zookeeper_classes():
        commands["ZooKeeper"] = ["dpkg-query", "-W", "-f=${Version}", "zookeeper"]
    found = {"ZooKeeper": clusters.ZOOKEEPER} | {
        name: re.search("[0-9.]+", clusters.output_of(command))[0] for name, command in commands.items()}
    return ", ".join(f"{name} {version}" for name, version in sorted(found.items()))


def page(arguments, runs):
    loads = LOADS | (SIZES if arguments.sizes else {})
    systems = arguments.systems
    scales = f"""
Puts of clients inside the process of the leader, each to a random group, and like `Node::propose` without a session.
The groups have three members where the row gives no number, and all members run in one process:

{speeds_of_scales(runs)}
""" if arguments.scale else ""
    return f"""{results.machine()}; {versions()}. Rounds: {arguments.rounds}, of {arguments.seconds:g} s for each load.

Redis has one node, the others have three members. The floor is the limit: the same bytes on the disks of three
replicas, without consensus. zraft writes exactly once, in a session for each connection, as its clients do by default.
zraft-etcd is zraft with the load generator of etcd, through the API of etcd. Values have
{clusters.VALUE_BYTES} bytes where the row gives no size.
Before the first measurement, each system was under load for {WARM_UP} s.

Rate; median and 99th percentile of the latency:

{speeds(runs, systems, loads)}

Processor time of all members for each put, and bytes written to the disk for each byte of a value:

{costs(runs, systems, loads)}

Processor time of the load generator for each operation. Those for zraft, etcd and ZooKeeper send and receive once for
a request. At a low rate this takes longer, because each answer wakes the load generator: that of zraft needs 21 to
24 us for a put when other programs slow the nodes to 4,000 puts a second.

{generators(runs, systems, loads)}
{scales}"""


def summary(runs):
    rates = []
    for work, name in ((ONE, "1 client"), (EACH, "64 clients"), (GET, "gets")):
        found = [f"{system} {rate:,.0f}" for system in SYSTEMS
                 if (rate := runs.median(system, work, "per_second")) is not None]
        rates.append(f"{name}: {', '.join(found)}")
    return "operations per second; " + "; ".join(rates)


def main():
    parser = argparse.ArgumentParser(description="Compare zraft with its peers on this machine.")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement")
    parser.add_argument("--systems", type=lambda text: text.split(","), default=list(SYSTEMS), help="default: all")
    parser.add_argument("--sizes", action="store_true", help="also measure other sizes of values")
    parser.add_argument("--scale", action="store_true", help="also measure other numbers of groups and members")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md and bench/results.svg")
    arguments = parser.parse_args()
    if unknown := set(arguments.systems) - set(SYSTEMS):
        clusters.fail(f"there is no system {', '.join(unknown)}: use {', '.join(SYSTEMS)}")
    clusters.build_drivers()
    if arguments.write:
        results.require_quiet()
    try:
        runs = measure(arguments)
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    results.report("make bench-peers", summary(runs), page(arguments, runs), arguments.write)
    print(f"\nGoals:\n\n{goals(runs)}")
    if arguments.write:
        rates = {work: {LABELS.get(system, system): runs.median(system, work, "per_second")
                        for system in arguments.systems} for work in (ONE, EACH, GET)}
        (clusters.ROOT / "bench/results.svg").write_text(plot.bars("Operations per second", rates))


if __name__ == "__main__":
    main()
