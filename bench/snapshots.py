#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures the cost of snapshots: three nodes on this machine, and one group with many keys. Prints a table in Markdown
# and, with --write, adds it to bench/results.md. Works with older builds: without `zraft snapshot take`, it measures
# only the snapshots that are due.
#   writes: p99 of `zraft bench` alone, while snapshots are written, and while a fourth member fetches one.
#   transfer: of this snapshot, compared with `cp` and a plain socket copy of the same files.
#   restart: of all three nodes, until the first one answers a read.
# Keys are chosen at random, so some of --keys are never written.
#
#   bench/snapshots.py [--keys N] [--rounds N] [--seconds S] [--backends LIST] [--data DIR] [--write]
import os
import shutil
import socket
import subprocess
import sys
import threading
import time

import clusters as bench
import flags
import results
from harness import wait

CLIENTS = 64
PIECE = 1 << 20
ROWS = {
    "alone": ("99th percentile of a put, ms", 1, "{:.1f}"),
    "saving": ("the same while one snapshot after another is written", 1, "{:.1f}"),
    "fetching": ("the same while a fourth member fetches a snapshot", 1, "{:.1f}"),
    "transfer": ("speed of that transfer, MB/s", 1e6, "{:.0f}"),
    "cp": ("speed of `cp` for the same files, without load, MB/s", 1e6, "{:.0f}"),
    "socket": ("speed of a plain socket for them, without load, MB/s", 1e6, "{:.0f}"),
    "restart": ("restart of all three members until the first answer, s", 1, "{:.1f}"),
}


class Nodes(bench.Zraft):
    backend = "memory"
    patience = 600

    def create(self, group):
        super().create(group, "--backend", self.backend)

    def hosts(self):
        return ",".join(node.address for node in self.nodes[:3])  # not the fourth, which joins later

    def is_done(self, *words):
        return bench.is_done([self.binaries / "zraft", "--hosts", self.hosts(), *words])

    def put(self, keys, seconds):
        return self.run(bench.Load(clients=CLIENTS, keys=keys), seconds)

    # Until the number of writes is the number of keys.
    def fill(self, keys):
        written = 0
        while written < keys:
            found = self.put(keys, 5)
            written += int(found["per_second"] * 5)
            print(f"{self.backend}: {written} of {keys} writes", file=sys.stderr, flush=True)

    def take_snapshot(self):
        return self.is_done("snapshot", "take", "kv")

    def files(self, number):
        newest = sorted(self.nodes[number].data.glob("**/snap-*"), key=lambda path: path.stat().st_mtime)
        return sorted(path for path in newest[-1].iterdir() if path.is_file()) if newest else []


def size_of(files):
    return sum(path.stat().st_size for path in files)


def rate_of_cp(files, data):
    target = data / "copy"
    target.mkdir(parents=True, exist_ok=True)
    begun = time.monotonic()
    for path in files:
        shutil.copy(path, target / path.name)
    subprocess.run(["sync", "-f", str(target)], check=True)
    spent = time.monotonic() - begun
    shutil.rmtree(target)
    return size_of(files) / spent


def rate_of_socket(files, data):
    target = data / "copy.socket"
    with socket.create_server(("127.0.0.1", 0)) as server:
        def send():
            with socket.create_connection(server.getsockname()) as link:
                for path in files:
                    with open(path, "rb") as file:
                        link.sendfile(file)

        sender = threading.Thread(target=send)
        begun = time.monotonic()
        sender.start()
        link, _ = server.accept()
        with link, open(target, "wb") as file:
            while piece := link.recv(PIECE):
                file.write(piece)
            file.flush()
            os.fsync(file.fileno())
        sender.join()
    spent = time.monotonic() - begun
    target.unlink()
    return size_of(files) / spent


def p99_during(nodes, arguments, work):
    found = []
    load = threading.Thread(target=lambda: found.append(nodes.put(arguments.keys, arguments.seconds)))
    load.start()
    work(load)
    load.join()
    return found[0]["p99_ms"]


# An empty fourth node joins. Measures the time from the start of its snapshot transfer to the end.
def transfer(nodes, arguments):
    fourth = nodes.new_node("n3")
    spent = []

    def join(_):
        fourth.start()
        nodes.nodes.append(fourth)
        adding = threading.Thread(target=nodes.zraft, args=("add", "kv", fourth.peer))
        adding.start()
        begun, limit = None, time.monotonic() + 600
        while not nodes.files(3) and time.monotonic() < limit:
            if begun is None and any(fourth.data.glob("**/part-*")):
                begun = time.monotonic()
            time.sleep(0.002)  # a measurement over time, not a test
        if nodes.files(3) and begun is not None:
            spent.append(time.monotonic() - begun)
        adding.join()

    p99 = p99_during(nodes, arguments, join)
    return p99, size_of(nodes.files(3)) / spent[0] if spent else None


def restart(nodes):
    for node in nodes.nodes[:3]:
        node.stop(60)
    begun = time.monotonic()
    for node in nodes.nodes[:3]:
        node.launch()
    wait.until("the nodes serve", lambda: nodes.is_done("get", "ready"), 120)
    return time.monotonic() - begun


def measure(arguments, backend):
    Nodes.backend = backend
    row = {}
    with Nodes(f"snapshots-{backend}", arguments.data) as nodes:
        nodes.fill(arguments.keys)
        row["alone"] = nodes.put(arguments.keys, arguments.seconds)["p99_ms"]
        if not nodes.take_snapshot():
            print("bench: no `zraft snapshot take` in this build; measuring only due snapshots", file=sys.stderr)

        def take_all_the_time(load):
            while load.is_alive() and nodes.take_snapshot():
                pass

        row["saving"] = p99_during(nodes, arguments, take_all_the_time)
        files = nodes.files(0)
        if files:
            row["cp"], row["socket"] = rate_of_cp(files, arguments.data), rate_of_socket(files, arguments.data)
            row["fetching"], row["transfer"] = transfer(nodes, arguments)
        row["restart"] = restart(nodes)
    return row


def cell(rounds, name):
    _, scale, form = ROWS[name]
    found = [one[name] / scale for one in rounds if one.get(name) is not None]
    return results.spread(found, form) if found else "-"


def main():
    parser = flags.new_parser("what snapshots cost on this machine")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--backends", type=lambda text: text.split(","), default=["memory", "rocksdb"])
    arguments = parser.parse_args()
    if arguments.write:
        results.prepare_to_write()
    try:
        rounds = [[measure(arguments, backend) for backend in arguments.backends] for _ in range(arguments.rounds)]
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    backends = dict(zip(arguments.backends, zip(*rounds)))
    table = results.table(["backend", *backends], [[what, *(cell(found, name) for found in backends.values())]
                                                   for name, (what, _, _) in ROWS.items()])
    text = (f"{results.machine()}.\n{arguments.rounds} rounds.\n\n{CLIENTS} clients write values of "
            f"{bench.VALUE_BYTES} bytes to keys that they choose at random from {arguments.keys:,}.\n\n{table}\n")
    summary = "; ".join(f"{backend}: restart {cell(found, 'restart')} s" for backend, found in backends.items())
    results.report(summary, text, arguments.write)


if __name__ == "__main__":
    main()
