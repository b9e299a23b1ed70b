#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures one node with a million values of 4 KiB: the time from its start to its first answer, compared with etcd; its
# peak memory while values are overwritten; and the bytes that it writes to the disk, compared with a store of a tenth
# of the size. Needs 8 GB of memory and 15 GB on the disk.
#
#   bench/large_store.py [--keys N] [--seconds S] [--etcd PROGRAM | --no-etcd] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import pathlib
import sys
import time

import clusters
import results
from clusters import Load
from harness import wait
from harness.clients import Clients
from harness.etcd_json import call, encoded
from harness.memory import drop_from_page_cache

VALUE_BYTES = 4096
KEY_BYTES = 11  # key00000000
WRITE_RATE = 20e6  # bytes of values a second
START_MAX = 300  # seconds


class OneNode(clusters.Cluster):
    size = 1

    def answers(self) -> bool:
        raise NotImplementedError

    def wait_for_answer(self) -> None:
        wait.until(f"{self.name} answers", self.answers, START_MAX)

    def restart(self) -> float:
        """Returns the seconds from the start to the first answer. No file is in the page cache, as after a reboot."""
        self.nodes[0].stop(START_MAX)
        drop_from_page_cache(self.place)
        begun = time.monotonic()
        self.nodes[0].launch()
        self.wait_for_answer()
        return told(f"{self.name}, start", time.monotonic() - begun)


class Zraft(OneNode, clusters.Zraft):
    def __init__(self, data: pathlib.Path, keys: int) -> None:
        super().__init__("zraft", data)
        self.keys = keys

    def answers(self) -> bool:
        return bool(clusters.is_done([clusters.BIN / "zraft", "--hosts", self.hosts(), "get", "ready"]))

    def fill(self) -> None:
        self.run(Load("get", value_bytes=VALUE_BYTES, keys=self.keys), 0.1)  # first writes each key once

    def overwrite(self, puts: float, rate: float = float("inf")) -> int:
        """Writes random keys in short bursts, and pauses to keep the rate. Returns the number of puts."""
        done, begun = 0, time.monotonic()
        while done < puts:
            done += self.run(Load(value_bytes=VALUE_BYTES, keys=self.keys), 0.1 if rate < 1e9 else 0.5)["operations"]
            time.sleep(max(0.0, begun + done * VALUE_BYTES / rate - time.monotonic()))
        return done

    def peak_memory(self) -> float:
        """Since the start of the process, as a multiple of the keys and values."""
        return told("peak memory", self.nodes[0].memory("VmHWM") / (self.keys * (KEY_BYTES + VALUE_BYTES)))

    def disk_bytes_of_a_byte(self, seconds: float) -> float:
        """The measurement begins and ends with a snapshot, so that it contains all that its puts cause."""
        self.zraft("snapshot", "take", "kv")
        before = clusters.written_bytes(self.place)
        puts = self.overwrite(WRITE_RATE * seconds / VALUE_BYTES, WRITE_RATE)
        self.zraft("snapshot", "take", "kv")
        return told("disk bytes for each byte", (clusters.written_bytes(self.place) - before) / (puts * VALUE_BYTES))


class Etcd(OneNode, clusters.Etcd):
    def __init__(self, data: pathlib.Path, program: str) -> None:
        super().__init__("etcd", data)
        self.etcd, self.settings = program, [*self.settings, f"--quota-backend-bytes={32 << 30}"]

    def program(self) -> list[str]:
        return [self.etcd]

    def await_leader(self) -> None:
        self.wait_for_answer()

    def succeeds(self, path: str) -> bool:
        try:
            call(self.endpoints[0], path, START_MAX, key=encoded("ready"))
        except OSError:
            return False
        return True

    def answers(self) -> bool:
        return self.succeeds("kv/range")

    def fill(self, keys: int) -> None:
        with Clients("large", *self.nodes) as clients:
            for step in (f"keys {keys}", f"size {VALUE_BYTES}", "fill"):
                clients.step(step)


def told(what: str, figure: float) -> float:
    print(f"{what}: {figure:.2f}", file=sys.stderr, flush=True)
    return figure


def measure(arguments: argparse.Namespace) -> list[list[str]]:
    keys = arguments.keys
    with Zraft(arguments.data, keys) as large:
        large.fill()
        start = large.restart()
        done = large.overwrite(keys / 4)
        memory = large.peak_memory()
        large.overwrite(keys - done)  # until snapshots have to write old parts again
        large_bytes = large.disk_bytes_of_a_byte(arguments.seconds)
        later_memory = large.peak_memory()
        later_start = large.restart()
    with Zraft(arguments.data, keys // 10) as small:
        small.fill()
        small.overwrite(keys / 10)
        small_bytes = small.disk_bytes_of_a_byte(arguments.seconds)
    rows = [["from the start to the first answer", f"{start:.1f} s"],
            ["the same after as many overwrites as keys", f"{later_start:.1f} s"],
            ["peak memory / data, after a start and a quarter as many overwrites as keys", f"{memory:.2f}"],
            ["the same after as many overwrites as keys", f"{later_memory:.2f}"],
            ["disk bytes for each byte, at 20 MB a second", f"{large_bytes:.2f}"],
            ["the same with a tenth of the keys; ratio", f"{small_bytes:.2f}; {large_bytes / small_bytes:.2f}"]]
    if arguments.no_etcd:
        return rows
    with Etcd(arguments.data, arguments.etcd) as etcd:
        etcd.fill(keys)
        theirs = etcd.restart()
    version = clusters.output_of([arguments.etcd, "--version"]).split()[2]
    rows.insert(1, [f"the same for etcd {version}; ratio", f"{theirs:.1f} s; {start / theirs:.2f}"])
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description="Measure one node with a large store.")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=float, default=26, help="of the writes at 20 MB a second")
    parser.add_argument("--etcd", help="the program to compare with; default: build it")
    parser.add_argument("--no-etcd", action="store_true")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md")
    arguments = parser.parse_args()
    if not arguments.no_etcd:
        clusters.build_go_load()
        arguments.etcd = arguments.etcd or str(clusters.etcd_program())
    if arguments.write:
        results.require_quiet()
    rows = measure(arguments)
    page = f"""{results.machine()}. One node, {arguments.keys:,} values of 4 KiB, no history in zraft. Before a start,
the files are dropped from the page cache.

{results.table(["what", "measured"], rows)}"""
    results.report("bench/large_store.py", f"first answer after {rows[0][1]}", page, arguments.write)


if __name__ == "__main__":
    main()
