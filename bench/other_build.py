#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares this build of zraft with another one and with etcd, in interleaved rounds, on data that fits into memory.
#
#   rates   three members: puts and gets of 10,000 values of 256 bytes and of 4 KiB, through both protocols
#   start   one node with a million values of 64 bytes: from its start after SIGKILL to its first answer
#
#   bench/other_build.py WORK [--binaries DIR | --commit COMMIT] [--systems LIST] [--keys N] [--sizes BYTES ...]
#                             [--rounds N] [--seconds S] [--data DIR]
#
# mypy: allow-untyped-calls
import argparse
import contextlib
import json
import pathlib
import statistics
import sys
import time
from collections import defaultdict
from typing import Any

import clusters
import flags
import results
from clusters import Load
from harness import wait
from harness.etcd_json import call, encoded

SYSTEMS = ["zraft", "other", "etcd"]
START_MAX = 300  # seconds
# Puts of large values run so many times longer. Older builds write them into a snapshot only every few seconds, so a
# short run would leave that work out.
LARGE_BYTES, LARGE_FACTOR = 2048, 5
ETCD_LOAD = clusters.BUILT / "etcd_load"

Rounds = dict[str, dict[str, list[float]]]  # by row and system


class Zraft(clusters.Zraft):
    def fill(self, keys: int, size: int) -> None:
        self.run(Load("get", value_bytes=size, keys=keys), 0.1)  # first writes each key once

    def answers(self) -> bool:
        return bool(clusters.is_done([self.binaries / "zraft", "--hosts", self.hosts(), "get", "ready"]))


class Etcd(clusters.Etcd):
    def await_leader(self) -> None:
        wait.until("etcd answers", self.answers, START_MAX)

    def answers(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(call(self.endpoints[0], "kv/range", START_MAX, key=encoded("ready")))
        return False


def cluster_of(system: str, arguments: argparse.Namespace, size: int) -> Zraft | Etcd:
    cluster = Etcd(system, arguments.data) if system == "etcd" else Zraft(system, arguments.data)
    cluster.size = size
    if system == "other":
        cluster.binaries = arguments.binaries
    return cluster


def note(rounds: Rounds, row: str, system: str, figure: float) -> None:
    rounds[row].setdefault(system, []).append(figure)
    print(f"{system}, {row}: {figure:,.2f}", file=sys.stderr, flush=True)


def rate_of(command: list[Any]) -> float:
    found = json.loads(clusters.output_of(command))
    if found["errors"]:
        clusters.fail(f"{found['errors']} requests have failed: {' '.join(map(str, command))}")
    return float(found["per_second"])


def rates(arguments: argparse.Namespace, rounds: Rounds) -> None:
    if not ETCD_LOAD.exists():
        clusters.BUILT.mkdir(parents=True, exist_ok=True)
        source = clusters.DRIVERS / "etcd_load.cc"
        clusters.output_of(["g++", "-std=c++23", "-O2", "-o", ETCD_LOAD, source, "-lnghttp2"])
    keys = arguments.keys or clusters.KEYS
    for number in range(arguments.rounds):
        for size in arguments.sizes or [256, 4096]:
            for system in arguments.systems[:: -1 if number % 2 else 1]:
                with cluster_of(system, arguments, 3) as cluster:
                    cluster.fill(keys, size)
                    for operation in ("put", "get"):
                        load = Load(operation, value_bytes=size, keys=keys)
                        seconds = arguments.seconds * (LARGE_FACTOR if operation == "put" and size > LARGE_BYTES else 1)
                        commands = {"etcd's API": [ETCD_LOAD, cluster.etcd_hosts(), load.clients, load.connections,
                                                   size, keys, seconds, operation]}
                        if system != "etcd":
                            commands["native"] = cluster.load_command(load, seconds)
                        for protocol, command in commands.items():
                            note(rounds, f"{operation}s a second, {size} bytes, {protocol}", system, rate_of(command))


def start(arguments: argparse.Namespace, rounds: Rounds) -> None:
    keys = arguments.keys or 1_000_000
    for size in arguments.sizes or [64]:
        with contextlib.ExitStack() as running:
            filled = [cluster_of(system, arguments, 1) for system in arguments.systems]
            for cluster in filled:
                running.enter_context(cluster)
                cluster.fill(keys, size)
                if isinstance(cluster, Zraft):  # Otherwise the time depends on how much of the log is left.
                    cluster.zraft("snapshot", "take", "kv")
                cluster.nodes[0].kill()
            for _ in range(arguments.rounds):
                for cluster in filled:
                    begun = time.monotonic()
                    cluster.nodes[0].launch()
                    wait.until(f"{cluster.name} listens", cluster.nodes[0].listens_or_died, START_MAX)
                    wait.until(f"{cluster.name} answers", cluster.answers, START_MAX)
                    row = f"milliseconds for a start, {keys:,} values of {size} bytes"
                    note(rounds, row, cluster.name, 1000 * (time.monotonic() - begun))
                    cluster.nodes[0].kill()


def cells_of(found: dict[str, list[float]], systems: list[str]) -> list[str]:
    cells = [f"{statistics.median(found[system]):,.0f}" if system in found else "" for system in systems]
    pairs = list(zip(found.get("zraft", []), found.get("other", []), strict=False))
    return [*cells, f"{statistics.median(ours / theirs for ours, theirs in pairs):.2f}" if pairs else ""]


def main() -> None:
    parser = flags.new_parser("Compare this build with another one and with etcd.", rounds=5, has_section=False)
    parser.add_argument("work", choices=["rates", "start"])
    parser.add_argument("--commit", default="f89d40df", help="of the other build")
    parser.add_argument("--binaries", type=pathlib.Path, help="the directory of its zraftd; default: build it")
    parser.add_argument("--systems", type=lambda text: text.split(","), default=SYSTEMS)
    parser.add_argument("--keys", type=int, help="default: 10,000 for rates, a million for start")
    parser.add_argument("--sizes", type=int, nargs="+", help="bytes of a value")
    parser.add_argument("--seconds", type=float, default=2, help="of a rate; more for puts of large values")
    arguments = parser.parse_args()
    if unknown := set(arguments.systems) - set(SYSTEMS):
        parser.error(f"there is no system {', '.join(unknown)}: use {', '.join(SYSTEMS)}")
    if "other" in arguments.systems and not arguments.binaries:
        arguments.binaries = clusters.programs_of(arguments.commit)
    if "etcd" in arguments.systems:
        clusters.build_go_load()
    rounds: Rounds = defaultdict(dict)
    (rates if arguments.work == "rates" else start)(arguments, rounds)
    rows = [[row, *cells_of(found, arguments.systems)] for row, found in rounds.items()]
    head = ["", *(arguments.commit if system == "other" else system for system in arguments.systems)]
    page = f"""{results.machine()}. Medians of {arguments.rounds} rounds. The ratio is the median of the rounds' ratios.

{results.table([*head, f"zraft / {arguments.commit}"], rows)}"""
    results.report("ratios " + ", ".join(row[-1] for row in rows), page, write=False)


if __name__ == "__main__":
    main()
