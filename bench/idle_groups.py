#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the cost of idle groups, with three nodes on this machine. Prints a table in Markdown and, with --write,
# adds it to bench/results.md.
#   CPU: user and system time of all three processes without requests.
#   memory: growth of the resident set for each group and node. The groups contain no data.
#   busy: `zraft bench` on one group, alone on fresh nodes and among the idle groups.
#
#   bench/idle_groups.py [--groups N] [--idle SECONDS] [--seconds S] [--data DIR] [--write]
import argparse
import concurrent.futures
import pathlib
import statistics
import time

import clusters as bench
import results


class Nodes(bench.Zraft):
    def create_all(self, count):
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda number: self.create(f"g{number}"), range(count)))

    def cpu(self):
        return sum(bench.cpu_seconds(pid) for pid in self.pids())

    # Wait until the work after the creation is done: the CPU time is then as low as with few groups.
    def settle(self):
        spent = [self.cpu()]
        while len(spent) < 6 or spent[-1] - spent[-6] > 0.05 and len(spent) < 120:
            time.sleep(1)  # a measurement over time, not a test
            spent.append(self.cpu())

    def throughput(self, rounds, seconds):
        return [self.run(bench.Load(), seconds)["per_second"] for _ in range(rounds)]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--groups", type=int, default=10000)
    parser.add_argument("--idle", type=int, default=60)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--data", type=pathlib.Path, default=bench.ROOT / "build/bench/data")
    parser.add_argument("--write", action="store_true")
    arguments = parser.parse_args()

    with Nodes("alone", arguments.data) as nodes:
        alone = nodes.throughput(arguments.rounds, arguments.seconds)
    with Nodes("among", arguments.data) as nodes:
        nodes.settle()
        before = [node.memory() for node in nodes.nodes]
        begin = time.monotonic()
        nodes.create_all(arguments.groups)
        created = time.monotonic() - begin
        nodes.settle()
        grown = sum(node.memory() for node in nodes.nodes) - sum(before)
        cpu, begin = nodes.cpu(), time.monotonic()
        time.sleep(arguments.idle)  # a measurement over time, not a test
        share = (nodes.cpu() - cpu) / (time.monotonic() - begin)
        among = nodes.throughput(arguments.rounds, arguments.seconds)

    ratio = statistics.median(among) / statistics.median(alone)
    table = (f"{results.machine()}; three nodes on one machine, {arguments.groups} "
             f"groups of three on them, created in {created:.0f} s.\n\n"
             "| what | measured |\n|---|---|\n"
             f"| CPU of all three nodes while all groups are idle, over {arguments.idle} s "
             f"| {100 * share:.2f} % of a core |\n"
             f"| memory for each group and node | {grown / 3 / arguments.groups / 1024:.1f} KiB |\n"
             f"| one busy group among them, 64 clients | {statistics.median(among):.0f} put/s, "
             f"{ratio:.2f} of alone |\n")
    summary = (f"{100 * share:.2f} % of a core, {grown / 3 / arguments.groups / 1024:.1f} KiB a group and node, "
               f"{ratio:.2f} of the speed")
    results.report(f"bench/idle_groups.py --groups {arguments.groups}", summary, table, arguments.write)


if __name__ == "__main__":
    main()
