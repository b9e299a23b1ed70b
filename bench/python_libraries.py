#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares the package for Python with PySyncObj, in interleaved rounds. PySyncObj runs with its default timers, and
# with several shorter ones, of which the fastest counts.
#
#   make bench-build && bench/python_libraries.py [--rounds N] [--seconds S] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import json
import os
import select
import shutil
import statistics
import subprocess
import sys
from collections import defaultdict

import clusters
import flags
import results
from harness.nodes import die_with_parent
from harness.ports import free_address

RIVAL = "0.3.17"
SETTINGS = {1: ["0.1", "1", "1+"], 1024: ["1", "1+", "10+"]}  # by the commands in flight; see drivers/python_load.py
FORMS = {1: {"zraft": "propose"},
         1024: {"zraft": "propose", "zraft-many": "propose_many", "zraft-object": "a method of an object"}}
PATIENCE = 60  # seconds

Figures = dict[str, float]


def run(python: str, setting: str, in_flight: int, arguments: argparse.Namespace) -> Figures:
    arguments.data.mkdir(parents=True)
    addresses = [free_address() for _ in range(3)]
    environment = os.environ | {"PYTHONPATH": str(clusters.BIN.parent / "python")}
    members = [subprocess.Popen([python, clusters.DRIVERS / "python_load.py", setting, str(number),
                                 arguments.data / str(number), str(in_flight), str(arguments.seconds), *addresses],
                                stdout=subprocess.PIPE, env=environment, preexec_fn=die_with_parent)  # noqa: PLW1509
               for number in range(3)]
    try:
        outputs = [member.stdout for member in members if member.stdout is not None]
        ready = select.select(outputs, [], [], PATIENCE + arguments.seconds)[0]
        if not ready or not (line := ready[0].readline()):
            clusters.fail(f"the setting {setting} gives no result")
        print(f"{in_flight} in flight, {setting}: {line.decode().strip()}", file=sys.stderr, flush=True)
        return dict(json.loads(line))
    finally:
        for member in members:
            member.kill()
            member.wait()
        shutil.rmtree(arguments.data)


def rows_of(in_flight: int, found: dict[str, list[Figures]]) -> list[list[str]]:
    def column(setting: str, field: str) -> list[float]:
        return [one[field] for one in found[setting]]

    best = max(SETTINGS[in_flight], key=lambda setting: statistics.median(column(setting, "per_second")))
    rows = []
    for own, call in FORMS[in_flight].items():
        for what, field, form in (("commands a second", "per_second", "{:,.0f}"), ("median, ms", "median_ms", "{:.2f}"),
                                  ("99th percentile, ms", "p99_ms", "{:.2f}")):
            ours, *rivals = (column(setting, field) for setting in (own, "default", best))
            ratios = [f"{statistics.median(results.ratios(ours, theirs)):.3g}" for theirs in rivals]
            spreads = [results.spread(one, form) for one in (ours, *rivals)]
            rows.append([f"{in_flight:,}", call, what, *spreads, *ratios])
    return rows


def main() -> None:
    parser = flags.new_parser("Compare the package for Python with PySyncObj on this machine.")
    parser.add_argument("--seconds", type=float, default=4, help="of each measurement")
    arguments = parser.parse_args()
    python = clusters.output_of([clusters.ROOT / "tools/python_env.sh", f"pysyncobj=={RIVAL}"]).strip()
    if arguments.write:
        results.prepare_to_write()
    shutil.rmtree(arguments.data, ignore_errors=True)
    found: dict[int, dict[str, list[Figures]]] = defaultdict(lambda: defaultdict(list))
    for _ in range(arguments.rounds):
        for in_flight, settings in SETTINGS.items():
            for setting in [*FORMS[in_flight], "default", *settings]:
                found[in_flight][setting].append(run(python, setting, in_flight, arguments))
    rows = [row for in_flight, some in found.items() for row in rows_of(in_flight, some)]
    version = clusters.output_of([python, "--version"]).strip()
    head = ["in flight", "call", "", "zraft", f"PySyncObj {RIVAL}", "tuned", "zraft / PySyncObj", "zraft / tuned"]
    page = f"""{results.machine()}.
{arguments.rounds} rounds of {arguments.seconds:g} s, with {version}.

Three processes replicate a counter in Python, and the leader proposes commands of 16 bytes. zraft has its default
options, is called through asyncio, and syncs its log before it answers. `propose_many` gets 256 commands in each call.
PySyncObj is called with callbacks. It has its journal on disk, but **does not sync it.** By default it sends commands
every 100 ms. *Tuned* is the fastest of three settings for each load, with timers of 0.1 to 10 ms.

{results.table(head, rows)}"""
    results.report("Python", page, arguments.write)


if __name__ == "__main__":
    main()
