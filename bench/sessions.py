#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the cost of idle sessions, and the latency of a change with many watches on one key. Runs three nodes and one
# client on this machine. Prints a table in Markdown and, with --write, adds it to bench/results.md.
#   CPU and memory: of the three nodes, with the sessions and before they were opened.
#   watch: time from the write to the last event, and the same with only one watch.
#
#   bench/sessions.py [--sessions N] [--watchers N] [--rounds N] [--seconds S] [--data DIR] [--write]
import json
import subprocess
import time

import clusters as bench
import flags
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


def measure(arguments):
    with idle_groups.Nodes("sessions", arguments.data) as nodes:
        nodes.settle()
        before = sum(node.memory() for node in nodes.nodes)
        load = begin(nodes, "sessions", arguments.sessions, arguments.seconds)
        time.sleep(arguments.seconds / 4)  # a measurement over time, not a test; they are open by then
        share = nodes.share_of_a_core(arguments.seconds * 2 / 3)
        # The difference is not the size of the sessions: they first use memory that the nodes have freed.
        after = sum(node.memory() for node in nodes.nodes)
        opened = end(load)
    with idle_groups.Nodes("watchers", arguments.data) as nodes:
        nodes.settle()
        one = end(begin(nodes, "watch", 1, arguments.seconds / 5))
        many = end(begin(nodes, "watch", arguments.watchers, arguments.seconds / 5))
    return {
        f"time to open {arguments.sessions:,} sessions, all at once": ("{:.2f} s", opened["max_ms"] / 1000),
        "sessions that were lost or suspended": ("{:.0f}", opened["errors"]),
        "processor time of all three nodes for their heartbeats, in percent of a core": ("{:.1f}", 100 * share),
        "memory of all three nodes before": ("{:.0f} MiB", before >> 20),
        "the same with the sessions": ("{:.0f} MiB", after >> 20),
        "median time from a write to its event, with one watch": ("{:.2f} ms", one["p50_ms"]),
        f"median time to the last event, with {arguments.watchers:,} watches on the key": ("{:.1f} ms", many["p50_ms"]),
    }


def main():
    parser = flags.new_parser("Measure what idle sessions and many watches cost.")
    parser.add_argument("--sessions", type=int, default=10000)
    parser.add_argument("--watchers", type=int, default=10000)
    parser.add_argument("--seconds", type=int, default=15)
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()

    rounds = [measure(arguments) for _ in range(arguments.rounds)]
    rows = [[what, results.spread((one[what][1] for one in rounds), form)] for what, (form, _) in rounds[0].items()]
    text = (f"{results.machine()}.\n{arguments.rounds} rounds.\n\nThree nodes keep sessions with a timeout of 10 s. "
            f"Each session sends a heartbeat every 3.3 s.\n\n{results.table(['what', 'measured'], rows)}")
    results.report(": ".join(rows[-1]), text, arguments.write)


if __name__ == "__main__":
    main()
