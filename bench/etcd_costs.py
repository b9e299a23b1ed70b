#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Counts what a request through the etcd port costs: copies of the value, and instructions in user space. Counts do not
# depend on other work on the machine. Then measures processor time and rates, in interleaved rounds with etcd and with
# an earlier build.
#
#   make bench-build && bench/etcd_costs.py [--old DIR] [--only copies|instructions|time] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import http.client
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys

import clusters
import results
from clusters import Load
from harness.nodes import Node

COUNTER = clusters.BUILT / "copy_counter.so"
COPIED = Load("put", 64, 64, value_bytes=4096)
PUT = Load("put", 64, 64)
GET = Load("get", 64, 64)
WARM_UP = 3  # seconds

Rows = list[list[str]]


class Nodes(clusters.ZraftByEtcd):
    """Nodes of one build. The load of etcd's clients goes to the leader, unless `is_spread`."""

    is_spread = False
    is_native = False

    def __init__(self, programs: pathlib.Path, data: pathlib.Path, members: int = 3) -> None:
        super().__init__("etcd_costs", data)
        self.binaries, self.size = programs, members

    def etcd_hosts(self) -> str:
        if self.is_spread:
            return str(super().etcd_hosts())
        found = re.search(r'"leader": ?"n(\d)@', self.zraft("--output", "json", "status"))
        return self.endpoints[int(found[1])] if found else sys.exit("bench: the group has no leader")

    def load_command(self, load: Load, seconds: float) -> list[object]:
        protocol = clusters.Zraft if self.is_native else clusters.ZraftByEtcd
        return list(protocol.load_command(self, load, seconds))


class CountedCopies(Nodes):
    def new_node(self, name: str) -> Node:
        (self.place / "copies").write_bytes(bytes(8))
        node: Node = super().new_node(name)
        node.wrapper = ["env", f"LD_PRELOAD={COUNTER}", f"COPY_COUNTER={self.place / 'copies'}"]
        node.flags += ["--max_log_count", "0"]  # a snapshot copies values too
        return node

    def copied(self) -> int:
        return int.from_bytes((self.place / "copies").read_bytes(), sys.byteorder)

    def copies(self) -> float:
        self.run(COPIED, 0.1)
        before = self.copied()
        puts = self.run(COPIED, 0.2)["operations"]  # fewer than snapshot_bytes
        return float((self.copied() - before) / puts / COPIED.value_bytes)

    def watch(self, key_in_base64: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(self.etcd_hosts())
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": key_in_base64}}))
        connection.getresponse().readline()
        return connection


class CountedInstructions(Nodes):
    def new_node(self, name: str) -> Node:
        node: Node = super().new_node(name)
        node.wrapper = ["valgrind", "--tool=callgrind", "--fair-sched=yes",
                        f"--callgrind-out-file={self.place}/counts.%p"]
        node.flags += ["--election_timeout", "3000"]  # callgrind is 50 times slower
        return node

    def control(self, option: str) -> None:
        clusters.output_of(["callgrind_control", option, *self.pids()], stderr=subprocess.DEVNULL)

    def instructions(self, load: Load, keep: pathlib.Path | None) -> float:
        self.control("--zero")
        operations = self.run(load, 5)["operations"]
        self.control("--dump")
        total = 0
        for dump in self.place.glob("counts.*.*"):
            total += sum(map(int, re.findall(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)))
            if keep:
                shutil.copy(dump, keep / f"{load.op}-{operations}-{dump.name}")
            dump.unlink()
        return float(total / operations)


def count_copies(programs: pathlib.Path, data: pathlib.Path) -> dict[str, float]:
    found = {}
    for is_native in (True, False):
        with CountedCopies(programs, data, members=1) as node:
            node.is_native = is_native
            found["native put" if is_native else "put of etcd"] = node.copies()
    with CountedCopies(programs, data, members=1) as node:
        watch = node.watch("cXVpZXQ=")
        found["put of etcd, added by a watch on another key"] = node.copies() - found["put of etcd"]
        watch.close()
    return found


def count_instructions(programs: pathlib.Path, data: pathlib.Path, keep: pathlib.Path | None) -> dict[str, float]:
    with CountedInstructions(programs, data) as nodes:
        nodes.run(PUT, 3 * WARM_UP)  # writes most keys
        return {f"{load.op} of etcd": nodes.instructions(load, keep) for load in (PUT, GET)}


def measure_time(programs: pathlib.Path, data: pathlib.Path, seconds: float) -> dict[str, float]:
    found = {}
    with Nodes(programs, data) as nodes:
        nodes.is_native = True
        nodes.run(PUT, WARM_UP)
        for load in (PUT, GET):
            found[f"native {load.op}s a second"] = nodes.run(load, seconds)["per_second"]
        nodes.is_native, nodes.is_spread = False, True
        nodes.run(PUT, WARM_UP)
        found["us for a put of etcd"] = nodes.measure(PUT, seconds)["cpu_us"]
    return found


def time_rows(arguments: argparse.Namespace) -> Rows:
    new, old, etcd = [], [], []
    for _ in range(arguments.rounds):
        new.append(measure_time(arguments.new, arguments.data, arguments.seconds))
        old.append(measure_time(arguments.old, arguments.data, arguments.seconds))
        with clusters.Etcd("etcd", arguments.data) as cluster:
            cluster.run(PUT, WARM_UP)
            etcd.append(cluster.measure(PUT, arguments.seconds)["cpu_us"])

    def row(name: str, ours: list[float], theirs: list[float]) -> list[str]:
        ratio = statistics.median(one / other for one, other in zip(ours, theirs, strict=True))
        return [name, f"{statistics.median(ours):,.0f}", f"{statistics.median(theirs):,.0f}", f"{ratio:.2f}"]

    rows = [row(name, [one[name] for one in new], [one[name] for one in old]) for name in new[0]]
    return [*rows, row("the same, compared with etcd", [one["us for a put of etcd"] for one in new], etcd)]


def count_rows(what: str, form: str, new: dict[str, float], old: dict[str, float]) -> Rows:
    return [[f"{what}, {name}", format(new[name], form), format(old[name], form), f"{new[name] / old[name]:z.2f}"]
            for name in new]


def main() -> None:
    parser = argparse.ArgumentParser(description="Count what a request through the etcd port costs.")
    parser.add_argument("--old", type=pathlib.Path, help="folder with the programs of f0706b5; default: build them")
    parser.add_argument("--new", type=pathlib.Path, default=clusters.BIN)
    parser.add_argument("--only", choices=["copies", "instructions", "time"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement of time")
    parser.add_argument("--keep", type=pathlib.Path, help="keep the profiles of the new build in this folder")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md")
    arguments = parser.parse_args()
    if arguments.write and arguments.only:
        parser.error("--write needs all rows: leave out --only")
    os.makedirs(clusters.BUILT, exist_ok=True)
    cxx = ["g++", "-std=c++20", "-O2", "-o"]
    clusters.output_of([*cxx, clusters.BUILT / "etcd_load", clusters.DRIVERS / "etcd_load.cc", "-lnghttp2"])
    clusters.output_of([*cxx, COUNTER, "-shared", "-fPIC", "-fno-builtin", clusters.DRIVERS / "copy_counter.cc"])
    arguments.old = arguments.old or clusters.programs_of("f0706b5")
    new, old, data = arguments.new, arguments.old, arguments.data
    rows = []
    if arguments.only in (None, "copies"):
        rows += count_rows("copies", "z.1f", count_copies(new, data), count_copies(old, data))
    if arguments.only in (None, "instructions"):
        rows += count_rows("instructions", ",.0f", count_instructions(new, data, arguments.keep),
                           count_instructions(old, data, None))
    if arguments.only in (None, "time"):
        clusters.fetch_etcd()
        if arguments.write:
            results.require_quiet()
        rows += time_rows(arguments)
    text = f"""{results.machine()}. 64 clients with a connection each. Native puts are in a session.

Copies are the bytes that `memcpy` and `memmove` move in one node, for a value of 4 KiB. Instructions are those of three
members in user space (callgrind), for 256 bytes, with the clients at the leader. Rates and processor time of three
members are medians of {arguments.rounds} interleaved rounds, with etcd's clients spread over the members.

{results.table(["", "now", "f0706b5", "ratio"], rows)}"""
    results.report("bench/etcd_costs.py", "the cost of a request", text, arguments.write)


if __name__ == "__main__":
    main()
