#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares writes to a store with a million keys with writes to a small one, and shows the memory of the large one. Two
# clusters run on this machine. Their loads alternate, because the speed of a machine varies. Each load is long enough
# for a snapshot of the large store. The next one begins when the members that became idle have written theirs.
#
#   bench/many_keys.py [--keys N] [--rounds N] [--seconds S] [--data DIR] [--write]
import argparse
import pathlib
import statistics
import sys
import time

import clusters
import results
from clusters import Load

FILL = 5  # random writes for each key: all but 0.7 % exist then
QUIET = 30  # seconds until a node has returned its free memory
PAUSE = 5  # seconds for the snapshots of members that became idle


def fill(cluster, keys):
    written = 0
    while written < FILL * keys:
        written += cluster.run(Load("put", 256, 8, keys=keys), 10)["operations"]
        print(f"filling: {written:,} writes", file=sys.stderr, flush=True)


def rate_of(cluster, seconds, keys):
    found = cluster.run(Load("put", 64, 64, keys=keys), seconds)["per_second"]
    time.sleep(PAUSE)
    return found


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--data", type=pathlib.Path, default=clusters.ROOT / "bench-data")
    parser.add_argument("--write", action="store_true")
    arguments = parser.parse_args()

    with clusters.Zraft("small", arguments.data) as small, clusters.Zraft("large", arguments.data) as large:
        fill(large, arguments.keys)
        time.sleep(QUIET)  # a measurement over time, not a test
        memory = statistics.median(node.memory() for node in large.nodes) / 2**20
        rates = [(rate_of(small, arguments.seconds, clusters.KEYS), rate_of(large, arguments.seconds, arguments.keys))
                 for _ in range(arguments.rounds)]
    few, many = (statistics.median(rate) for rate in zip(*rates))
    ratio = sum(rate[1] for rate in rates) / sum(rate[0] for rate in rates)
    table = results.table(["what", "measured"], [
        [f"put, {clusters.KEYS:,} keys, 64 connections", f"{few:,.0f}/s"],
        [f"put, {arguments.keys:,} keys", f"{many:,.0f}/s, {ratio:.2f} of that"],
        ["memory of a node", f"{memory:.0f} MiB"]])
    text = (f"{results.machine()}; values of {clusters.VALUE_BYTES} bytes. The ratio is that of all rounds together, "
            f"with all snapshots in them.\n\n{table}\n")
    results.report(f"bench/many_keys.py --keys {arguments.keys}",
                   f"{ratio:.2f} of the rate with few keys, {memory:.0f} MiB", text, arguments.write)


if __name__ == "__main__":
    main()
