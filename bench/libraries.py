#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares the library with other Raft libraries (rivals/), in interleaved rounds: on this disk, without disk and
# network, and on a disk with slow syncs. There it also compares zraftd with etcd. Without cargo, openraft and
# raft-rs are left out, without Maven Aeron, and without FUSE the slow disk.
#
#   make bench-build && bench/libraries.py [--rounds N] [--seconds S] [--parts LIST] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import json
import os
import pathlib
import shutil
import sys
import tempfile
from collections import defaultdict
from typing import Any

import clusters
import flags
import results
from harness.etcd_json import call
from slow_disk import slow_disk

RIVALS = clusters.ROOT / "bench/rivals"
COMMAND_BYTES = 16
SYNC_MS = 10
PARTS = ["disk", "core", "slow"]
HANDLE, CLIENT, DRAGONBOAT = "LocalMember", "Client", "dragonboat 3.3.8"
HASHICORP, CORE, OPENRAFT = "hashicorp/raft 1.7.3", "zraft::core", "openraft 0.10.2"
ETCD_RAFT, RAFT_RS = "etcd-io/raft 3.6.0", "raft-rs 0.7.0"
AERON, FLOOR = "Aeron Cluster 1.51.0", "floor"
AERON_BUILT = clusters.BUILT / "aeron"
# Of ten ways to share two cores, this was the fastest: see AeronCounter.java.
AERON_SETTINGS = ["-Dpollers=1", "-Didle=park"]
PROGRAMS: dict[str, list[Any]] = {
    HANDLE: [clusters.BIN / "counter_load", "handle"],
    CLIENT: [clusters.BIN / "counter_load", "client"],
    FLOOR: [clusters.BIN / "floor_load"],
    DRAGONBOAT: [clusters.BUILT / "dragonboat"],
    HASHICORP: [clusters.BUILT / "hashicorp"],
    OPENRAFT: [clusters.BUILT / "openraft"],
    ETCD_RAFT: [clusters.BUILT / "etcd_raft"],
    RAFT_RS: [clusters.BUILT / "raft_rs"],
}
ON_ONE_GROUP = [HANDLE, CLIENT, AERON, DRAGONBOAT, HASHICORP, FLOOR]
# Groups, commands in flight, and the systems.
LOADS = [(1, 1, ON_ONE_GROUP), (1, 64, ON_ONE_GROUP), (1, 1024, ON_ONE_GROUP),
         (1, 16384, [HANDLE, CLIENT, AERON, DRAGONBOAT, FLOOR]), (48, 1024, [HANDLE, DRAGONBOAT])]
SLOW_LOADS = [(1, in_flight, [HANDLE, DRAGONBOAT]) for in_flight in (1, 1024, 16384)]
SERVERS = {"zraftd": clusters.ZraftByEtcd, "etcd": clusters.Etcd}

Figures = dict[str, float]
Rounds = dict[str, dict[str, list[Figures]]]  # by row and system


def build(parts: list[str]) -> None:
    clusters.BUILT.mkdir(parents=True, exist_ok=True)
    clusters.output_of(["go", "build", "-C", RIVALS, "-o", f"{clusters.BUILT}/", "./..."])
    if "disk" in parts and shutil.which("mvn"):
        clusters.output_of(["mvn", "-B", "-q", "-f", RIVALS / "aeron/pom.xml", "dependency:copy-dependencies",
                            f"-DoutputDirectory={AERON_BUILT}"])
        clusters.output_of(["javac", "--release", "25", "-cp", AERON_BUILT / "*", "-d", AERON_BUILT,
                            RIVALS / "aeron/AeronCounter.java"])
    if "core" in parts and shutil.which("cargo"):
        target = clusters.BUILT / "cargo"
        for system, folder in ((OPENRAFT, "openraft"), (RAFT_RS, "raft_rs")):
            clusters.output_of(["cargo", "build", "--quiet", "--release", "--locked", "--target-dir", target],
                               cwd=RIVALS / folder)
            shutil.copy(target / "release" / f"{folder.replace('_', '-')}-load", PROGRAMS[system][0])
    if "slow" in parts:
        clusters.fetch_etcd()
        source = clusters.DRIVERS / "etcd_load.cc"
        clusters.output_of(["g++", "-std=c++23", "-O2", "-o", clusters.BUILT / "etcd_load", source, "-lnghttp2"])


def note(rounds: Rounds, row: str, system: str, found: Figures) -> None:
    rounds[row].setdefault(system, []).append(found)
    print(f"{row}, {system}: {found}", file=sys.stderr, flush=True)


def row_of(groups: int, in_flight: int) -> str:
    return f"{in_flight:,}" + (f" on {groups} groups" if groups > 1 else "")


def run_aeron(place: pathlib.Path, in_flight: int, seconds: float) -> str:
    packages = ("jdk.internal.misc", "sun.nio.ch", "java.util.zip")
    opened = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in packages]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        return str(clusters.output_of(
            ["java", "-cp", f"{AERON_BUILT}:{AERON_BUILT}/*", *opened, "-XX:+UseParallelGC", "-Xms512m", "-Xmx512m",
             "-Djava.net.preferIPv4Stack=true", "-Dagrona.disable.bounds.checks=true", f"-Dmemory={memory}",
             *AERON_SETTINGS, "AeronCounter", in_flight, COMMAND_BYTES, seconds], cwd=place))


def run_library(system: str, data: pathlib.Path, groups: int, in_flight: int, seconds: float) -> Figures:
    place = data / "library"
    place.mkdir(parents=True)
    try:
        if system == AERON:
            return dict(json.loads(run_aeron(place, in_flight, seconds)))
        command = [*PROGRAMS[system], place, groups, in_flight, COMMAND_BYTES, seconds]
        return dict(json.loads(clusters.output_of(command)))
    finally:
        shutil.rmtree(place)


# A high rate takes longer to settle: logs and heaps grow at first.
def run_loads(rounds: Rounds, loads: list[tuple[int, int, list[str]]], data: pathlib.Path, seconds: float) -> None:
    for groups, in_flight, systems in loads:
        for system in systems:
            if system == AERON and not AERON_BUILT.exists():
                continue
            found = run_library(system, data, groups, in_flight, seconds if in_flight > 64 else seconds / 3)
            note(rounds, row_of(groups, in_flight), system, found)


def run_cores(rounds: Rounds, data: pathlib.Path) -> None:
    load = [1024, COMMAND_BYTES, 2]
    note(rounds, "1,024, encoded", CORE, json.loads(clusters.output_of([clusters.BIN / "core_load", *load])))
    for form in ("encoded", "objects"):
        for system in (ETCD_RAFT, RAFT_RS):
            if PROGRAMS[system][0].exists():
                note(rounds, f"1,024, {form}", system, json.loads(clusters.output_of([*PROGRAMS[system], form, *load])))
    if PROGRAMS[OPENRAFT][0].exists():
        note(rounds, "1,024, objects", OPENRAFT, run_library(OPENRAFT, data, 1, 1024, 2))


def run_servers(rounds: Rounds, data: pathlib.Path, seconds: float) -> None:
    for system, kind in SERVERS.items():
        with kind(system, data) as cluster:
            def term(endpoint: str = cluster.endpoints[0]) -> int:
                return int(call(endpoint, "maintenance/status", 10)["raftTerm"])

            for clients in (1, 64, 1024):
                before = term()
                found = cluster.run(clusters.Load("put", clients, min(clients, clusters.CONNECTIONS)), seconds)
                note(rounds, row_of(1, clients), system, found | {"elections": term() - before})


def measure(arguments: argparse.Namespace) -> dict[str, Rounds]:
    found: dict[str, Rounds] = defaultdict(lambda: defaultdict(dict))
    for _ in range(arguments.rounds):
        if "disk" in arguments.parts:
            run_loads(found["disk"], LOADS, arguments.data, arguments.seconds)
        if "core" in arguments.parts:
            run_cores(found["core"], arguments.data)
        if "slow" in arguments.parts and os.access("/dev/fuse", os.W_OK):
            with slow_disk(arguments.data, SYNC_MS) as slow:
                run_loads(found["slow"], SLOW_LOADS, slow, arguments.seconds / 2)
                run_servers(found["servers"], slow, arguments.seconds / 4)
    return found


def column(rounds: list[Figures], field: str) -> list[float]:
    return [one[field] for one in rounds]


def table(rounds: Rounds, field: str, form: str = "{:,.0f}") -> str:
    """The rates also show the elections and errors of all rounds, if there were any."""
    systems = list(dict.fromkeys(system for row in rounds.values() for system in row if field in row[system][0]))

    def cell(found: list[Figures]) -> str:
        sums = {name: sum(one.get(name, 0) for one in found) for name in ("elections", "errors")}
        troubles = [f"{count:.0f} {name}" for name, count in sums.items() if count and field == "per_second"]
        return "; ".join([results.spread(column(found, field), form), *troubles])

    rows = [[name, *(cell(row[system]) if system in row else "" for system in systems)] for name, row in rounds.items()]
    return str(results.table(["in flight", *systems], rows))


def page(arguments: argparse.Namespace, found: dict[str, Rounds]) -> str:
    text = f"""{results.machine()}.
{arguments.rounds} rounds of up to {arguments.seconds:g} s.

Three members of a counter and their callers run in one process. They talk over TCP on loopback, and sync their logs
before they answer. A command has {COMMAND_BYTES} bytes. zraft runs with its default options and the default allocator,
and applies each command exactly once. It is called through the handle `LocalMember`, or through a `Client`. [Each
rival](rivals) is tuned for throughput, and proposes in its fastest way, which does not filter out retries. Aeron
computes no checksums either. The [floor](drivers/floor_load.cc) does only the work that no design can avoid, without
consensus.
"""
    if "disk" in found:
        text += f"""
Commands a second:

{table(found["disk"], "per_second")}

99th percentile of the latency, in ms:

{table(found["disk"], "p99_ms", "{:.1f}")}

Processor time of the whole process for each command, in µs:

{table(found["disk"], "cpu_us", "{:,.1f}")}
"""
    if "core" in found:
        text += f"""
**The core alone,** without disk and network. [zraft::core](../docs/core.md) always encodes its messages and writes,
with checksums. The rivals either encode them with protobuf and without checksums, or pass objects, which a program with
a real network cannot do. openraft runs its tasks on all cores, and the others use one thread. Commands a second:

{table(found["core"], "per_second")}
"""
    if "slow" in found:
        text += f"""
**On a slow disk,** where each sync takes {SYNC_MS} ms longer ([slow_disk.py](slow_disk.py)). Commands a second:

{table(found["slow"], "per_second")}

Puts a second on that disk, through the API of etcd, with three servers and values of {clusters.VALUE_BYTES} bytes:

{table(found["servers"], "per_second")}
"""
    return text


def headlines(found: dict[str, Rounds]) -> list[results.Headline]:
    row = found.get("disk", {}).get(row_of(1, 1024), {})
    if AERON not in row:
        return []
    return [results.Headline("Library: commands a second, 1,024 in flight", "Aeron", column(row[HANDLE], "per_second"),
                             column(row[AERON], "per_second"))]


def main() -> None:
    parser = flags.new_parser("Compare the library with other Raft libraries on this machine.")
    parser.add_argument("--seconds", type=float, default=6, help="of the longest measurements")
    parser.add_argument("--parts", type=lambda text: text.split(","), default=PARTS, help=f"default: {','.join(PARTS)}")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        clusters.fail(f"there is no part {', '.join(unknown)}: use {', '.join(PARTS)}")
    if shutil.which("go") is None:
        clusters.fail("the rivals are written in Go: add the directory that tools/install_go.sh prints to PATH")
    build(arguments.parts)
    if arguments.write:
        results.prepare_to_write()
    try:
        found = measure(arguments)
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    results.report("Raft libraries", page(arguments, found), arguments.write, headlines(found))


if __name__ == "__main__":
    main()
