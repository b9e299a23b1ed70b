#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures how long a cluster takes no write when its three members, on one disk, are swapped from etcd to zraft, and
# compares that with what the rehearsal expects.
#
#   bench/swap_pause.py [--keys N ...] [--etcd PROGRAM] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import json
import pathlib
import re
import signal
import time

import clusters
import results
from large_store import START_MAX, VALUE_BYTES, Etcd

ZRAFT = [str(clusters.BIN / "zraftd"), "etcd"]
RECIPES = {
    "all together, SIGTERM": (signal.SIGTERM, 0),
    "all together, SIGKILL": (signal.SIGKILL, 0),
    "one first, then the others with SIGKILL": (signal.SIGKILL, 1),
}


class Members(Etcd):
    def start(self) -> None:
        for number in range(3):
            self.run_member(number, [self.program])

    def run_member(self, number: int, program: list[str]) -> None:
        peers = [f"http://127.0.0.1:{port + 10}" for port in self.ports]
        client = f"http://127.0.0.1:{self.ports[number]}"
        flags = {
            "name": f"n{number}",
            "data-dir": self.data / f"n{number}",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peers[number],
            "initial-advertise-peer-urls": peers[number],
            "initial-cluster": ",".join(f"n{other}={url}" for other, url in enumerate(peers)),
            "quota-backend-bytes": 4 << 30,
        }
        self.launch(self.ports[number], [*program, *(f"--{name}={value}" for name, value in flags.items())])

    def swap(self, numbers: range, ending: signal.Signals) -> None:
        """Each member starts as soon as its etcd has ended."""
        waiting = {number: self.processes[number][0] for number in numbers}
        for process in waiting.values():
            process.send_signal(ending)
        while waiting:
            for number in [number for number, process in waiting.items() if process.poll() is not None]:
                del waiting[number]
                self.run_member(number, ZRAFT)
            time.sleep(0.02)  # polls until the processes have ended

    def wait_until_rehearsed(self, number: int) -> None:
        log, deadline = self.data / f"{self.ports[number]}.log", time.monotonic() + START_MAX
        while "verdict" not in log.read_text():
            if time.monotonic() > deadline:
                clusters.fail(f"{log} has no verdict")
            time.sleep(0.1)  # polls the log

    def answers(self) -> bool:
        try:
            self.call("put", json.dumps({"key": "cmVhZHk="}))
        except OSError:
            return False
        return True


def measure(arguments: argparse.Namespace, keys: int, ending: signal.Signals, first: int) -> tuple[str, float]:
    """Returns the expected and the measured seconds."""
    with Members(arguments.data, arguments.etcd) as members:
        members.fill(keys)
        said = clusters.output_of([ZRAFT[0], "rehearse", members.pids()[0]])
        members.swap(range(3 - first, 3), signal.SIGTERM)
        for number in range(3 - first, 3):
            members.wait_until_rehearsed(number)
        members.wait_for_answer()
        begun = time.monotonic()
        members.swap(range(3 - first), ending)
        members.wait_for_answer()
        return re.findall(r"expect about (\d+) seconds", said)[0], time.monotonic() - begun


def main() -> None:
    parser = argparse.ArgumentParser(description="Measure the pause of a swap from etcd to zraft.")
    parser.add_argument("--keys", type=int, nargs="+", default=[10_000, 200_000])
    parser.add_argument("--etcd", help="the program to swap; default: build it")
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true", help="update bench/results.md")
    arguments = parser.parse_args()
    if not arguments.etcd:
        clusters.fetch_etcd()
        arguments.etcd = str(clusters.etcd_program())
    rows = []
    for keys in arguments.keys:
        runs = [measure(arguments, keys, *recipe) for recipe in RECIPES.values()]
        rows.append([f"{keys * VALUE_BYTES / 1e6:.0f} MB", f"{runs[-1][0]} s", *(f"{run[1]:.1f} s" for run in runs)])
    page = f"""{results.machine()}. Three members on one disk, values of 4 KiB. The time from the signal to the first
write, one run each.

{results.table(["data", "the rehearsal expects", *RECIPES], rows)}"""
    results.report("bench/swap_pause.py", f"{rows[-1][-1]} with {rows[-1][0]}", page, arguments.write)


if __name__ == "__main__":
    main()
