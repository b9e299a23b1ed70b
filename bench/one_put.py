#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Shows where the time of a put goes: the mean time of each stage, system calls, changes of threads, and bytes. With
# three nodes on this machine, and nothing else that uses the disk or the loopback interface. The times come from the
# metrics of the leader, the system calls from a second run with strace, which is slower.
#
#   bench/one_put.py [--rounds N] [--seconds S] [--data DIR] [--write]
import pathlib
import re
import signal
import subprocess
import urllib.request

import clusters
import flags
import results
from clusters import Load
from harness.ports import free_address

LOADS = {"1 client": Load("put", 1, 1), "64 clients, a connection each": Load("put", 64, 64),
         "64 clients on 8 connections": Load("put", 64, 8)}
STAGES = {"durable write to the leader's disk": "zraft_log_sync_seconds",
          "the same, with the wait for the write before": "zraft_log_append_seconds",
          "until a majority has it on disk": "zraft_commit_seconds",
          "state machine, for each batch": "zraft_apply_seconds",
          "in the leader, from arrival to answer": "zraft_request_seconds"}


class Nodes(clusters.Zraft):
    def new_node(self, name):
        node = super().new_node(name)
        node.admin = free_address()
        return node

    def metrics(self):
        """For each node: the sum and the number of each measurement."""
        found = []
        for node in self.nodes:
            with urllib.request.urlopen(f"http://{node.admin}/metrics") as answer:
                lines = re.findall(r"^(\w+_(?:sum|count))(?:\{.*\})? (\S+)$", answer.read().decode(), re.M)
            sums = {}
            for name, value in lines:
                sums[name] = sums.get(name, 0) + float(value)
            found.append(sums)
        return found

    def switches(self):
        text = "".join(path.read_text() for pid in self.pids() for path in pathlib.Path(f"/proc/{pid}/task").glob(
            "*/status"))
        return sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s+(\d+)", text, re.M)))


def loopback_bytes():
    return int(re.search(r"lo:\s*(\d+)", pathlib.Path("/proc/net/dev").read_text())[1])


def measure(nodes, load, seconds):
    metrics, switches, sent = nodes.metrics(), nodes.switches(), loopback_bytes()
    found = nodes.measure(load, seconds)
    sent = loopback_bytes() - sent
    grown = [{name: after.get(name, 0) - before.get(name, 0) for name in after}
             for before, after in zip(metrics, nodes.metrics())]
    leader = max(grown, key=lambda node: node.get("zraft_commit_seconds_count", 0))
    puts = found["operations"]
    row = {"at the client, µs": 1e6 * load.clients / found["per_second"]}
    for stage, metric in STAGES.items():
        row[f"{stage}, µs"] = 1e6 * leader[metric + "_sum"] / max(leader[metric + "_count"], 1)
    return row | {"puts in each durable write of the leader": puts / max(leader["zraft_log_sync_seconds_count"], 1),
                  "processor time of the leader, µs": found["busiest_cpu_us"],
                  "thread switches, all members": (nodes.switches() - switches) / puts,
                  "bytes on the network": sent / puts}


def count_calls(nodes, load, seconds):
    files = [nodes.place / f"calls{pid}" for pid in nodes.pids()]
    tracers = [subprocess.Popen(["strace", "-f", "-c", "-o", str(file), "-p", str(pid)], stderr=subprocess.PIPE)
               for file, pid in zip(files, nodes.pids())]
    for tracer in tracers:
        tracer.stderr.readline()  # it is attached
    puts = nodes.run(load, seconds)["operations"]
    for tracer in tracers:
        tracer.send_signal(signal.SIGINT)
        tracer.wait()
    lines = [re.match(r"\s*[\d.]+\s+[\d.]+\s+\d+\s+(\d+)\s.*?(\w+)$", line)
             for file in files for line in file.read_text().splitlines()]
    return sum(int(match[1]) for match in lines if match and match[2] != "total") / puts


def cell(rounds):
    return results.spread(rounds, "{:,.0f}" if min(rounds) >= 10 else "{:.1f}")


def main():
    parser = flags.new_parser("Show where the time of a put goes.")
    parser.add_argument("--seconds", type=float, default=3)
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()
    columns = {name: [] for name in LOADS}
    with Nodes("one_put", arguments.data) as nodes:
        nodes.run(Load(), arguments.seconds)  # warms up
        for _ in range(arguments.rounds):
            for name, load in LOADS.items():
                found = measure(nodes, load, arguments.seconds)
                columns[name].append(found | {"system calls, all members": count_calls(nodes, load, 1)})
    rows = [[field, *(cell([one[field] for one in rounds]) for rounds in columns.values())]
            for field in columns["1 client"][0]]
    text = (f"{results.machine()}.\n{arguments.rounds} rounds of {arguments.seconds:g} s.\n\nThe figures are means for "
            f"one put of {clusters.VALUE_BYTES} bytes, in a group of three members.\n\n")
    results.report("; ".join(rows[0]), text + results.table(["", *columns], rows), arguments.write)


if __name__ == "__main__":
    main()
