#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares zraft with etcd, ZooKeeper, redis and a baseline without consensus (drivers/floor.cc), on this machine, with
# the same disk and the same closed loops. The systems run one after the other, in several interleaved rounds, because
# the speed of a machine varies.
#
#   bench/peers.py [--rounds N] [--seconds S] [--systems LIST] [--sizes] [--scale] [--data DIR] [--write]
#
# --sizes also measures values of 16 B, 4 KiB and 64 KiB. --scale also measures clients inside the process of the
# leader, with 1 to 1,000 groups, 1 to 4 shards and 1 to 7 members (embedded.cc). --write updates bench/results.md.
import json
import re
import shutil
import statistics
import sys

import clusters
import flags
import results
from clusters import Load

SYSTEMS = {"baseline": clusters.Floor, "zraft": clusters.Zraft, "zraft-etcd": clusters.ZraftByEtcd,
           "etcd": clusters.Etcd, "ZooKeeper": clusters.ZooKeeper, "redis": clusters.Redis}
LOADS = {
    "put, 1 client": Load("put", 1, 1),
    "put, 64 clients, a connection each": Load("put", 64, 64),
    "put, 256 clients on 8 connections": Load("put", 256, 8),
    "linearizable get, 64 clients, a connection each": Load("get", 64, 64),
}
ONE, EACH, MANY, GET = LOADS
SIZES = {f"put of {name}, 64 clients on 8 connections": Load("put", 64, 8, size)
         for name, size in (("16 B", 16), ("4 KiB", 4 << 10), ("64 KiB", 64 << 10))}
# Members, groups, shards of each node.
SCALES = {"1 group": (3, 1, 1), "10 groups": (3, 10, 1), "100 groups": (3, 100, 1), "1,000 groups": (3, 1000, 1),
          "100 groups on 2 shards": (3, 100, 2), "100 groups on 4 shards": (3, 100, 4),
          "1 group of one member": (1, 1, 1), "1 group of five": (5, 1, 1), "1 group of seven": (7, 1, 1)}
SCALE_CLIENTS = (1, 256)
# Seconds of load before the first measurement. Java compiles meanwhile, and new members allocate log files and memory.
WARM_UP = 5
# Puts of larger values run so many times longer, so that each round contains snapshots.
LARGE_BYTES, LARGE_FACTOR = 2048, 3


def is_measured(system, load):
    if load.value_bytes != clusters.VALUE_BYTES:
        return system != "redis"
    return system != "baseline" or load.op == "put"


class Runs:
    """What was measured, by system and work: one dictionary for each round."""

    def __init__(self):
        self.found = {}

    def add(self, system, work, measured):
        self.found.setdefault((system, work), []).append(measured)

    def median(self, system, work, field):
        rounds = self.found.get((system, work))
        return statistics.median(one[field] for one in rounds) if rounds else None

    def cell(self, system, work, field, form):
        rounds = self.found.get((system, work))
        if not rounds:
            return ""
        errors = sum(one.get("errors", 0) for one in rounds) if field == "per_second" else 0
        return results.spread((one[field] for one in rounds), form) + (f"; {errors} errors" if errors else "")


def measure_scales(arguments, runs):
    for name, (members, groups, shards) in SCALES.items():
        for clients in SCALE_CLIENTS:
            command = [clusters.BIN / "embedded", arguments.data / "embedded", members, groups, clients,
                       arguments.seconds, shards]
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
                    if not is_measured(system, load):
                        continue
                    seconds = arguments.seconds * (LARGE_FACTOR if load.value_bytes > LARGE_BYTES else 1)
                    found = cluster.measure(load, seconds)
                    found["disk_ratio"] = found["disk_bytes"] / load.value_bytes
                    runs.add(system, work, found)
                    print(f"round {number + 1}: {system}, {work}: {found['per_second']:.0f}/s, p50 "
                          f"{found['p50_ms']:.2f} ms, {found['errors']} errors", file=sys.stderr, flush=True)
    return runs


def table(runs, systems, works, field, form):
    return results.table(["work", *systems],
                         [[work, *(runs.cell(system, work, field, form) for system in systems)] for work in works])


def table_of_scales(runs):
    return results.table(["", "1 client", *(f"{clients} clients" for clients in SCALE_CLIENTS[1:])],
                         [[name, *(runs.cell(name, clients, "per_second", "{:,.0f}") for clients in SCALE_CLIENTS)]
                          for name in SCALES])


def versions():
    commands = {"etcd": [clusters.etcd_program(), "--version"], "redis": ["redis-benchmark", "--version"]}
    if "*" not in clusters.zookeeper_classes():
        commands["ZooKeeper"] = ["dpkg-query", "-W", "-f=${Version}", "zookeeper"]
    found = {"ZooKeeper": clusters.ZOOKEEPER} | {
        name: re.search("[0-9.]+", clusters.output_of(command))[0] for name, command in commands.items()}
    return ", ".join(f"{name} {version}" for name, version in sorted(found.items()))


def page(arguments, runs):
    loads = LOADS | (SIZES if arguments.sizes else {})
    puts = [work for work, load in loads.items() if load.op == "put"]
    systems = arguments.systems
    # With small values, this figure would only tell whether a new log file or a snapshot fell into the round.
    large = [work for work in puts if loads[work].value_bytes > LARGE_BYTES]
    written = f"""
Bytes that all members write to the disk for each byte of a large value:

{table(runs, systems, large, "disk_ratio", "{:.1f}")}
""" if large else ""
    scales = f"""
Puts a second with more groups, shards and members. Here all members and the clients run in one process. Each client
writes to a random group at its leader, without a session. A group has three members unless the row says otherwise.

{table_of_scales(runs)}
""" if arguments.scale else ""
    return f"""{results.machine()}.
{arguments.rounds} rounds of {arguments.seconds:g} s for each load, {LARGE_FACTOR} times as long from 4 KiB on, after \
{WARM_UP} s of warming up. Rivals: {versions()}.

- *baseline* is [a program](drivers/floor.cc) that stores the same bytes on three replicas, without consensus and
  without a state machine. It handles one batch at a time, so it is a point of reference and not an upper bound.
- *zraft* is driven through its own protocol, and applies each write exactly once.
- *zraft-etcd* is the same server, driven through the API of etcd by the load generator that also drives etcd.
- *redis* is a single node that syncs each write. The others have three members.

Values have {clusters.VALUE_BYTES} bytes unless the row says otherwise. Operations a second:

{table(runs, systems, loads, "per_second", "{:,.0f}")}

99th percentile of the latency, in ms:

{table(runs, systems, loads, "p99_ms", "{:.1f}")}

Processor time of all members for each put, in µs:

{table(runs, systems, puts, "cpu_us", "{:,.0f}")}
{written}{scales}"""


def summary(runs):
    rates = []
    for work, name in ((ONE, "1 client"), (EACH, "64 clients"), (GET, "gets")):
        found = [f"{system} {rate:,.0f}" for system in SYSTEMS
                 if (rate := runs.median(system, work, "per_second")) is not None]
        rates.append(f"{name}: {', '.join(found)}")
    return "operations per second; " + "; ".join(rates)


def main():
    parser = flags.new_parser("Compare zraft with its peers on this machine.")
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement")
    parser.add_argument("--systems", type=lambda text: text.split(","), default=list(SYSTEMS), help="default: all")
    parser.add_argument("--sizes", action="store_true", help="also measure other sizes of values")
    parser.add_argument("--scale", action="store_true", help="also measure other numbers of groups and members")
    arguments = parser.parse_args()
    if unknown := set(arguments.systems) - set(SYSTEMS):
        clusters.fail(f"there is no system {', '.join(unknown)}: use {', '.join(SYSTEMS)}")
    clusters.build_drivers()
    if arguments.write:
        results.prepare_to_write()
    try:
        runs = measure(arguments)
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    results.report(summary(runs), page(arguments, runs), arguments.write)


if __name__ == "__main__":
    main()
