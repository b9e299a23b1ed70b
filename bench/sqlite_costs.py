#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Counts what three processes of examples/sqlite do for 64 writers: the syncs of their databases, and the snapshots that
# they write while their data grows and their logs are dropped. strace records each sync with its file. Fails if a
# member needs more than one sync for ten commands, writes a snapshot, or drops no log.
#
#   bench/sqlite_costs.py [--commands N] [--megabytes N] [--rounds N] [--bin DIR] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

import clusters
import flags
import results
from harness import wait
from harness.nodes import Server
from harness.ports import free_port

WRITERS = 64
LARGE_ROW = 20_000  # bytes
PATIENCE = 120  # seconds
DATABASE_SYNC = re.compile(r"sync\(\d+<[^>]*/machines/[^>]*>")
SNAPSHOT_SYNC = re.compile(r"sync\(\d+<[^>]*/snapshots/[^>]*/meta>")  # each snapshot has one such file


class Members(clusters.Cluster):
    """The nodes only name the members: their processes need pipes, and end together with strace."""

    patience = PATIENCE

    def __init__(self, programs: pathlib.Path, data: pathlib.Path) -> None:
        super().__init__("sqlite", data)
        self.binaries = programs
        self.processes: list[subprocess.Popen[str]] = []

    def new_node(self, name: str) -> Server:
        return Server(name, free_port(), self.place)

    def start(self) -> None:
        for node in self.nodes:
            strace = ["strace", "-f", "-y", "-qq", "--seccomp-bpf", "-e", "trace=fsync,fdatasync"]
            program = [f"{self.binaries}/example_sqlite", str(node.data), node.peer, *(one.peer for one in self.nodes)]
            self.processes.append(subprocess.Popen([*strace, "-o", f"{node.data}.calls", *program], text=True,
                                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                   start_new_session=True))
        for process in self.processes:
            self.expect(process, "serves")

    def __exit__(self, *problem: object) -> None:
        for process in self.processes:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        super().__exit__(*problem)

    @staticmethod
    def expect(process: subprocess.Popen[str], answer: str) -> None:
        assert process.stdout
        if (line := process.stdout.readline().strip()) != answer:
            clusters.fail(f"a member printed `{line}` instead of `{answer}`")

    def write(self, sql: str, count: int) -> None:
        """Each writer sends its next command when its last one is answered. Returns when all members have applied."""
        process = self.processes[0]
        assert process.stdin
        for number in range(count + WRITERS):
            if number >= WRITERS:
                self.expect(process, "ok")
            if number < count:
                print(sql, file=process.stdin, flush=True)
        commit = max(row["commit"] for row in self.status())
        wait.until("all members catch up", lambda: min(row["applied"] for row in self.status()) >= commit, PATIENCE)

    def status(self) -> Any:
        return json.loads(self.zraft("--group", "sql", "--output", "json", "status"))["members"]

    def counts(self, call: re.Pattern[str]) -> list[int]:
        return [len(call.findall(node.data.with_suffix(".calls").read_text())) for node in self.nodes]

    def megabytes(self, pattern: str) -> list[int]:
        return [sum(file.stat().st_size for file in node.data.glob(pattern)) // 10**6 for node in self.nodes]


def small_row(arguments: argparse.Namespace) -> str:
    return f"syncs of the database for {arguments.commands:,} inserts of 100 bytes"


def measure(arguments: argparse.Namespace) -> dict[str, list[int]]:
    """Returns the rows of one round, each with a figure for each member."""
    large = arguments.megabytes * 10**6 // LARGE_ROW
    with Members(arguments.bin, arguments.data) as members:
        members.write("CREATE TABLE items(id INTEGER PRIMARY KEY, value)", 1)
        members.write(f"INSERT INTO items(value) VALUES ('{'x' * 100}')", arguments.commands)
        syncs = members.counts(DATABASE_SYNC)
        members.write(f"INSERT INTO items(value) VALUES ('{'x' * LARGE_ROW}')", large)
        all_syncs, snapshots = members.counts(DATABASE_SYNC), members.counts(SNAPSHOT_SYNC)
        status, sizes = members.status(), members.megabytes("machines/*/state.db")
        members.zraft("snapshot", "take", "sql")
        taken = members.counts(SNAPSHOT_SYNC)
    rows = {
        small_row(arguments): syncs,
        f"for {large:,} more of {LARGE_ROW // 1000} KB": [total - first for total, first in zip(all_syncs, syncs)],
        "size of the database, MB": sizes,
        "entries dropped from the log": [row["first"] - 1 for row in status],
        "entries left in it": [row["last"] - row["first"] + 1 for row in status],
        "snapshots written": snapshots,
        "the same after `zraft snapshot take`": taken,
    }
    if max(syncs) * 10 > arguments.commands or max(snapshots) > 0 or min(row["first"] for row in status) <= 1:
        clusters.fail(f"too many syncs, a snapshot, or a log that was not dropped: {rows}")
    if min(syncs) == 0 or min(taken) == 0:
        clusters.fail(f"strace has missed a sync or a snapshot: {rows}")
    return rows


def main() -> None:
    parser = flags.new_parser("Count the syncs and snapshots of examples/sqlite.")
    parser.add_argument("--commands", type=int, default=50_000, help="number of small inserts")
    parser.add_argument("--megabytes", type=int, default=1000, help="size of the large inserts together")
    parser.add_argument("--bin", type=pathlib.Path, default=clusters.BIN, help="directory of example_sqlite and zraft")
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()
    rounds = [measure(arguments) for _ in range(arguments.rounds)]
    rows = [[name, *map(results.spread, zip(*(one[name] for one in rounds), strict=True))] for name in rounds[0]]
    page = f"""{results.machine()}.
{arguments.rounds} rounds.

Three processes of [examples/sqlite](../examples/sqlite), with {WRITERS} commands in flight at n0. `strace` counts each
`fsync` and `fdatasync` of the database, its WAL and their directory, and of the file `meta` that ends a snapshot.

{results.table(["", "n0", "n1", "n2"], rows)}"""
    syncs = max(max(one[small_row(arguments)]) for one in rounds)
    results.report(f"a sync for {arguments.commands // syncs:,} commands, and no snapshot", page, arguments.write)


if __name__ == "__main__":
    main()
