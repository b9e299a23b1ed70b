#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# What a member fetches that was away from a group with a large state: of zraftd, and of examples/sqlite. The bytes are
# those of the loopback device, so nothing else should use it. Fails if a member gets over 1.5 times what it has missed.
#
#   bench/catch_up.py [--state MB] [--missed MB] [--rounds N] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import json
import pathlib
import subprocess
import time
from typing import Any

import clusters
import flags
import results
from harness import wait
from harness.nodes import Server
from harness.ports import free_port

VALUE_BYTES = 100_000
PATIENCE = 600  # seconds
COLUMNS = {"state, MB": "{:,.0f}", "missed, MB": "{:,.0f}", "fetched, MB": "{:,.0f}", "seconds": "{:.1f}"}


class Store(clusters.Zraft):
    group = "kv"

    def write(self, megabytes: int) -> int:
        """Returns how many it has written. Nearly all keys are new."""
        written = 0
        while written < megabytes * 10**6:
            load = clusters.Load(clients=4, connections=1, value_bytes=VALUE_BYTES, keys=10**6)
            written += self.run(load, 0.1 if megabytes * 10**6 - written < 5 * 10**8 else 2)["operations"] * VALUE_BYTES
        return written // 10**6


class SqliteNode(Server):
    def launch(self) -> None:
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)


class Sqlite(clusters.Cluster):
    group = "sql"

    def new_nodes(self) -> list[Server]:
        nodes: list[Server] = [SqliteNode(f"n{number}", free_port(), self.place) for number in range(self.size)]
        for node in nodes:
            node.flags = [self.binaries / "example_sqlite", node.data, node.peer, *(one.peer for one in nodes)]
        return nodes

    def ready(self) -> None:
        self.ask([], 1)
        self.ask(["CREATE TABLE items(value)"], 1)

    def ask(self, lines: list[str], answers: int) -> None:
        process = self.nodes[0].started()
        assert process.stdin and process.stdout
        process.stdin.write("".join(line + "\n" for line in lines).encode())
        process.stdin.flush()
        for _ in range(answers):
            if (line := process.stdout.readline().strip()) not in (b"ok", b"serves"):
                clusters.fail(f"a member printed {line!r}")

    def write(self, megabytes: int) -> int:
        for _ in range(megabytes):
            count = 10**6 // VALUE_BYTES
            self.ask([f"INSERT INTO items VALUES ('{'x' * VALUE_BYTES}')"] * count, count)
        return megabytes


SYSTEMS: dict[str, type[Store | Sqlite]] = {"zraftd": Store, "sqlite": Sqlite}


def loopback_bytes() -> int:
    lines = pathlib.Path("/proc/net/dev").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")


def measure(cluster: Store | Sqlite, state: int, missed: int) -> tuple[int, int, int, float]:
    def is_level() -> bool:
        words = ["--hosts", cluster.hosts(), "--group", cluster.group, "--output", "json", "status"]
        shown = subprocess.run([cluster.binaries / "zraft", *words], capture_output=True, check=False).stdout
        rows: list[Any] = json.loads(shown)["members"] if shown else []
        return len(rows) == cluster.size and len({row.get("applied") for row in rows}) == 1

    state = cluster.write(state)
    wait.until("all members catch up", is_level, PATIENCE)
    cluster.zraft("transfer", cluster.group, cluster.nodes[0].peer)
    cluster.nodes[2].kill()
    missed = cluster.write(missed)
    # The leader then drops these entries from its memory.
    subprocess.run([cluster.binaries / "zraft", "--hosts", cluster.hosts(), "--timeout", str(PATIENCE), "snapshot",
                    "take", cluster.group], capture_output=True, check=False)
    before, begun = loopback_bytes(), time.monotonic()
    cluster.nodes[2].start()
    wait.until("the member catches up", is_level, PATIENCE)
    return state, missed, (loopback_bytes() - before) // 10**6, time.monotonic() - begun


def main() -> None:
    parser = flags.new_parser("Count what a member fetches that was away.")
    parser.add_argument("--state", type=int, default=2000, help="megabytes before the member is killed")
    parser.add_argument("--missed", type=int, default=200, help="megabytes while it is away")
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()
    measured: dict[str, list[tuple[int, int, int, float]]] = {name: [] for name in SYSTEMS}
    for _ in range(arguments.rounds):
        for name, kind in SYSTEMS.items():
            with kind(name, arguments.data) as cluster:
                measured[name].append(measure(cluster, arguments.state, arguments.missed))
    rows = [[name, *map(results.spread, zip(*rounds, strict=True), COLUMNS.values())]
            for name, rounds in measured.items()]
    table = results.table(["", *COLUMNS], rows)
    page = f"""{results.machine()}.
{arguments.rounds} rounds.

One of three members is killed, and starts again after the others have written a snapshot. The values have
{VALUE_BYTES // 1000} KB. `sqlite` is [examples/sqlite](../examples/sqlite).

{table}"""
    most = max(fetched / missed for rounds in measured.values() for _, missed, fetched, _ in rounds)
    if most > 1.5:
        clusters.fail(f"a member has fetched far more than it has missed:\n{table}")
    results.report(f"at most {most:.2f} times the missed bytes", page, arguments.write)


if __name__ == "__main__":
    main()
