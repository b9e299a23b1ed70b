#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the continuous backup of three nodes on this machine, to a directory:
#   cost: about 10,000 puts a second, in turns with and without an archiver.
#   delay: from the answer to a put until the archive has it, under that load.
#   replay: the entries that a restore applies in a second, beside the best rate of puts.
#   memory: the peak of an archiver that backs up a large store while it follows its log.
#
#   bench/archive.py [--rounds N] [--seconds S] [--gigabytes N] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import concurrent.futures
import contextlib
import json
import math
import shutil
import statistics
import time
from collections.abc import Iterator

import clusters
import flags
import results
from harness import wait
from harness.archivers import Archiver

RATE = 10_000
BUSIEST = clusters.Load(clients=2048)
LARGE_VALUE = 64 << 10


class Nodes(clusters.Zraft):
    patience = 600

    @contextlib.contextmanager
    def archiver(self, name: str, *more: str) -> Iterator[Archiver]:
        archiver = Archiver(self.place, self.place / name, self.hosts(), more)
        try:
            archiver.start()
            archiver.catch_up(patience=self.patience)
            yield archiver
        finally:
            archiver.kill()

    def cpu_seconds(self) -> float:
        return float(sum(clusters.cpu_seconds(pid) for pid in self.pids()))

    def put(self, load: clusters.Load, seconds: float) -> tuple[float, float]:
        """Returns the puts a second, and the microseconds of the nodes' processor time for each."""
        before = self.cpu_seconds()
        found = self.run(load, seconds)
        return found["per_second"], (self.cpu_seconds() - before) * 1e6 / found["operations"]


def load_near_rate(nodes: Nodes) -> clusters.Load:
    loads = [clusters.Load(clients=count, connections=1) for count in (2, 3, 4, 6, 8, 12, 16)]
    return min(loads, key=lambda load: abs(nodes.put(load, 1)[0] - RATE))


def measure_delays(nodes: Nodes, load: clusters.Load, seconds: float) -> list[float]:
    """The lag that an archiver reports is an upper bound, because it is sampled."""
    delays = []
    with nodes.archiver("delay") as archiver, concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(nodes.put, load, seconds)
        while not writing.done():
            delays.append(archiver.metrics()["zraft_archive_lag_seconds"])
            time.sleep(wait.PAUSE)
    return delays


def measure_replay(nodes: Nodes, seconds: float) -> tuple[float, float]:
    """Returns the rates of the puts and of the restore, which includes reading the archive and starting the member."""
    best = nodes.put(BUSIEST, seconds)[0]
    with nodes.archiver("replay") as archiver:
        nodes.put(BUSIEST, min(seconds, 500_000 / best))  # too few for another full backup
        archiver.catch_up()
    begun = time.monotonic()
    told = nodes.zraft("--output", "json", "restore", nodes.place / "replay", "--group", "copy", nodes.nodes[0].peer)
    rate = json.loads(told)["moment"]["entries"] / (time.monotonic() - begun)
    nodes.zraft("destroy", "copy")
    shutil.rmtree(nodes.place / "replay")
    return best, rate


def measure_memory(nodes: Nodes, gigabytes: float) -> int:
    load = clusters.Load(clients=16, value_bytes=LARGE_VALUE, keys=10_000_000)
    nodes.zraft("store", "--quota", int(gigabytes * 3e9))
    written = 0
    while written < gigabytes * 1e9:
        written += nodes.run(load, 2)["operations"] * LARGE_VALUE
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(nodes.run, load, 5)
        with nodes.archiver("large") as archiver:
            return archiver.memory("VmHWM")


def mean_ratio(values: tuple[float, ...], others: tuple[float, ...]) -> str:
    """Single rounds differ by more than the cost, so this is the geometric mean of many, with its standard error."""
    logs = [math.log(ratio) for ratio in results.ratios(values, others)]
    error = statistics.stdev(logs) / math.sqrt(len(logs)) if len(logs) > 1 else math.nan
    return f"{math.exp(statistics.mean(logs)):.2f} (standard error {error:.2f})"


def measure(arguments: argparse.Namespace) -> list[list[str]]:
    alone, beside, own_cpu = [], [], []
    with Nodes("archive", arguments.data) as nodes:
        load = load_near_rate(nodes)
        for _ in range(arguments.rounds):
            alone.append(nodes.put(load, arguments.seconds))
            with nodes.archiver("cost") as archiver:
                before = clusters.cpu_seconds(archiver.started().pid)
                beside.append(nodes.put(load, arguments.seconds))
                own_cpu.append(100 * (clusters.cpu_seconds(archiver.started().pid) - before) / arguments.seconds)
        delays = measure_delays(nodes, load, 10 * arguments.seconds)
        best, replayed = zip(*(measure_replay(nodes, 3 * arguments.seconds) for _ in range(3)))
    with Nodes("archive", arguments.data) as nodes:
        peak = measure_memory(nodes, arguments.gigabytes)
    (rates, costs), (rates_beside, costs_beside) = zip(*alone), zip(*beside)
    return [
        ["puts a second without an archiver", results.spread(rates)],
        ["with an archiver / without", mean_ratio(rates_beside, rates)],
        ["the same for the nodes' processor time", mean_ratio(costs_beside, costs)],
        ["processor time of the archiver, % of a core", f"{statistics.mean(own_cpu):.1f}"],
        ["lag of the archive, median and worst, s", f"{statistics.median(delays):.2f}; {max(delays):.2f}"],
        [f"puts a second of {BUSIEST.clients:,} clients", results.spread(best)],
        ["entries a second that a restore replays", results.spread(replayed)],
        ["replay / puts", results.spread(results.ratios(replayed, best), "{:.2f}")],
        [f"peak memory of the archiver with a store of {arguments.gigabytes:g} GB, MiB", f"{peak >> 20}"],
    ]


def main() -> None:
    parser = flags.new_parser("what a continuous backup costs on this machine", rounds=40)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--gigabytes", type=float, default=4)
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()
    try:
        rows = measure(arguments)
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    text = f"{results.machine()}.\n{arguments.rounds} rounds.\n\n{results.table(['', 'zraft'], rows)}\n"
    results.report(f"{rows[1][0]}: {rows[1][1]}", text, arguments.write)


if __name__ == "__main__":
    main()
