#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the cost of idle groups, with three nodes on this machine. Prints a table in Markdown and, with --write,
# adds it to bench/results.md.
#   CPU: user and system time of all three processes without requests.
#   memory: growth of the resident set for each group and node. The groups contain no data.
#   busy: `zraft bench` on one group, in turns among the idle groups and alone on three other nodes.
#
#   bench/idle_groups.py [--groups N] [--rounds N] [--idle SECONDS] [--seconds S] [--data DIR] [--write]
import concurrent.futures
import time

import clusters as bench
import flags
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

    def share_of_a_core(self, seconds):
        cpu, begin = self.cpu(), time.monotonic()
        time.sleep(seconds)  # a measurement over time, not a test
        return (self.cpu() - cpu) / (time.monotonic() - begin)

    def throughput(self, seconds):
        return self.run(bench.Load(), seconds)["per_second"]


def main():
    parser = flags.new_parser("Measure what idle groups cost.", rounds=5)
    parser.add_argument("--groups", type=int, default=10000)
    parser.add_argument("--idle", type=int, default=10)
    parser.add_argument("--seconds", type=int, default=3)
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()

    with Nodes("alone", arguments.data) as others, Nodes("among", arguments.data) as nodes:
        nodes.settle()
        before = [node.memory() for node in nodes.nodes]
        begin = time.monotonic()
        nodes.create_all(arguments.groups)
        created = time.monotonic() - begin
        nodes.settle()
        grown = sum(node.memory() for node in nodes.nodes) - sum(before)
        idle = results.spread((100 * nodes.share_of_a_core(arguments.idle) for _ in range(arguments.rounds)), "{:.1f}")
        # The first turn of each only warms it up.
        turns = [(nodes.throughput(arguments.seconds), others.throughput(arguments.seconds))
                 for _ in range(arguments.rounds + 1)][1:]

    ratio = results.spread(results.ratios(*zip(*turns)), "{:.2f}")
    memory = f"{grown / 3 / arguments.groups / 1024:.0f} KiB"
    table = results.table(["what", "measured"], [
        ["processor time of all three nodes while the groups are idle, in percent of a core", idle],
        ["memory for each group on each node", memory],
        ["rate of one busy group among them, as a share of its rate alone", ratio]])
    text = (f"{results.machine()}.\n{arguments.rounds} rounds of {arguments.idle} s without load, and of "
            f"{arguments.seconds} s with 64 clients.\n\nThree nodes carry {arguments.groups:,} empty groups of three "
            f"members. Creating them took {created:.0f} s.\n\n{table}")
    summary = f"{idle} percent of a core, {memory} a group and node, {ratio} of the speed"
    results.report(summary, text, arguments.write)


if __name__ == "__main__":
    main()
