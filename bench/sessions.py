#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the cost of idle sessions, and the latency of a change with many watches on one key. Runs three nodes and one
# client on this machine. Prints a table in Markdown and, with --write, adds it to bench/results.md.
#   CPU and memory: of the three nodes, with the sessions and before they were opened.
#   watch: time from the write to the last event, and the same with only one watch.
#
#   bench/sessions.py [--sessions N] [--watchers N] [--seconds S] [--data DIR] [--write]
import argparse
import json
import pathlib
import subprocess
import time

import clusters as bench
import idle_groups
import results


def begin(nodes, op, clients, seconds):
    return subprocess.Popen([bench.BIN / "zraft", "--hosts", nodes.hosts(), "--output", "json", "--timeout", "60",
                             "bench", "--op", op, "--clients", str(clients), "--connections", "8", "--seconds",
                             str(seconds)], stdout=subprocess.PIPE, text=True)


def end(process):
    out, _ = process.communicate()
    if process.returncode != 0:
        raise SystemExit(f"zraft bench ended with {process.returncode}")
    return json.loads(out)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--sessions", type=int, default=10000)
    parser.add_argument("--watchers", type=int, default=10000)
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--data", type=pathlib.Path, default=bench.ROOT / "build/bench/data")
    parser.add_argument("--write", action="store_true")
    arguments = parser.parse_args()

    with idle_groups.Nodes("sessions", arguments.data) as nodes:
        nodes.settle()
        before = sum(node.memory() for node in nodes.nodes)
        load = begin(nodes, "sessions", arguments.sessions, arguments.seconds)
        time.sleep(arguments.seconds / 2)  # a measurement over time, not a test; they are open by then
        cpu, start = nodes.cpu(), time.monotonic()
        time.sleep(arguments.seconds / 3)
        share = (nodes.cpu() - cpu) / (time.monotonic() - start)
        # The difference is not the size of the sessions: they first use memory that the nodes have freed.
        after = sum(node.memory() for node in nodes.nodes)
        opened = end(load)
    with idle_groups.Nodes("watchers", arguments.data) as nodes:
        nodes.settle()
        one = end(begin(nodes, "watch", 1, arguments.seconds / 3))
        many = end(begin(nodes, "watch", arguments.watchers, arguments.seconds / 3))

    n = arguments.sessions
    table = (f"{results.machine()}; three nodes and the client on one machine; "
             "sessions of 10 s, each with a heartbeat every 3.3 s.\n\n"
             "| what | measured |\n|---|---|\n"
             f"| {n} sessions opened, all at once | {opened['max_ms'] / 1000:.2f} s |\n"
             f"| lost or suspended sessions | {opened['errors']} |\n"
             f"| CPU of all three nodes for them | {100 * share:.1f} % of a core, "
             f"{1e6 * share / (n / 3.333):.1f} us for each heartbeat |\n"
             f"| memory of all three nodes, without and with them | {before >> 20} MiB, {after >> 20} MiB |\n"
             f"| from a write to the event of the only watch | p50 {one['p50_ms']:.2f} ms |\n"
             f"| from a write to the last event of {arguments.watchers} watches | p50 {many['p50_ms']:.1f} ms, "
             f"p99 {many['p99_ms']:.1f} ms |\n")
    summary = (f"{1e6 * share / (n / 3.333):.1f} us a heartbeat, "
               f"p99 of the last watch {many['p99_ms']:.1f} ms")
    results.report(f"bench/sessions.py --sessions {n} --watchers {arguments.watchers}", summary, table,
                   arguments.write)


if __name__ == "__main__":
    main()
