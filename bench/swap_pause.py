#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures how long a cluster takes no write when its three members, on one disk, are swapped from etcd to zraft, and
# compares that with what the dry run expects.
#
#   bench/swap_pause.py [--keys N ...] [--recipes NAME ...] [--rounds N] [--binaries DIR] [--etcd PROGRAM] [--data DIR]
#                       [--write]
#
# mypy: allow-untyped-calls
import argparse
import pathlib
import re
import signal
import sys
import time

import clusters
import flags
import results
from harness import wait
from harness.etcd_json import call, encoded

VALUE_BYTES = 4096
START_MAX = 300  # seconds
RECIPES = {  # the heading, the signal, and the number of members that are swapped before the pause
    "term": ("all together, SIGTERM", signal.SIGTERM, 0),
    "kill": ("all together, SIGKILL", signal.SIGKILL, 0),
    "one_first": ("one first, then the others with SIGKILL", signal.SIGKILL, 1),
}


class Members(clusters.Etcd):
    size = 3
    patience = START_MAX

    def __init__(self, data: pathlib.Path, program: str) -> None:
        super().__init__("etcd", data)
        self.etcd, self.settings = program, [f"--quota-backend-bytes={4 << 30}"]

    def program(self) -> list[str]:
        return [self.etcd]

    def await_leader(self) -> None:
        self.wait_for_answer()

    def keep_logs(self) -> None:
        for node in self.nodes:
            (self.place.parent / f"swap-{node.name}.log").write_text(node.log())

    def wait_until_rehearsed(self, number: int) -> None:
        node = self.nodes[number]
        wait.until(f"{node.log_path} has a verdict", lambda: "verdict" in node.log(), START_MAX)

    def wait_for_answer(self) -> None:
        wait.until("the cluster takes a write", self.answers, START_MAX)

    def answers(self) -> bool:
        try:
            call(self.endpoints[0], "kv/put", START_MAX, key=encoded("ready"))
        except OSError:
            return False
        return True


def measure(arguments: argparse.Namespace, keys: int, recipe: str) -> tuple[float, float]:
    """Returns the expected and the measured seconds."""
    heading, ending, first = RECIPES[recipe]
    zraft = [arguments.binaries / "zraftd", "etcd"]
    with Members(arguments.data, arguments.etcd) as members:
        members.fill(keys, VALUE_BYTES)
        said = clusters.output_of([zraft[0], "rehearse", members.pids()[0]])
        members.swap(range(3 - first, 3), zraft)
        for number in range(3 - first, 3):
            members.wait_until_rehearsed(number)
        members.wait_for_answer()
        begun = time.monotonic()
        members.swap(range(3 - first), zraft, ending)
        members.wait_for_answer()
        pause = time.monotonic() - begun
        print(f"{keys} keys, {heading}: {pause:.2f}", file=sys.stderr, flush=True)
        return float(re.findall(r"expect about (\d+) seconds", said)[0]), pause


def main() -> None:
    parser = flags.new_parser("Measure the pause of a swap from etcd to zraft.")
    parser.add_argument("--keys", type=int, nargs="+", default=[100_000])
    parser.add_argument("--recipes", choices=RECIPES, nargs="+", default=list(RECIPES))
    parser.add_argument("--binaries", type=pathlib.Path, default=clusters.BIN, help="the directory of zraftd")
    parser.add_argument("--etcd", help="the program to swap; default: build it")
    arguments = parser.parse_args()
    clusters.build_go_load()
    arguments.etcd = arguments.etcd or str(clusters.etcd_program())
    if arguments.write:
        results.prepare_to_write()
    rows = []
    for keys in arguments.keys:
        rounds = [[measure(arguments, keys, recipe) for recipe in arguments.recipes] for _ in range(arguments.rounds)]
        pauses = [results.spread((pause for _, pause in runs), "{:.1f} s") for runs in zip(*rounds, strict=True)]
        expected = results.spread((runs[-1][0] for runs in rounds), "{:.0f} s")
        rows.append([f"{keys * VALUE_BYTES / 1e6:.0f} MB", expected, *pauses])
    headings = [RECIPES[recipe][0] for recipe in arguments.recipes]
    page = f"""{results.machine()}.
{arguments.rounds} rounds.

Three members of etcd share one disk, and hold values of 4 KiB. The pause lasts from the signal that stops etcd to the
first write that zraft accepts.

{results.table(["data", "the dry run expects", *headings], rows)}"""
    results.report(f"{rows[-1][-1]} with {rows[-1][0]}", page, arguments.write)


if __name__ == "__main__":
    main()
