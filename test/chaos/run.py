#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs five real nodes, each in its own network namespace with a small disk, under load (chaos_load, and etcd_load.py
# over the API of etcd), and injects faults: kills, freezes, network partitions, full disks, lost and corrupt blocks, a
# missing directory, a stderr that nobody reads, floods of connections, invalid data from a stranger. At the end all
# faults are healed. Then all members must have the same state, the history of the clients must be linearizable, and
# clients of etcd must have lost nothing, seen no earlier state, and shared no lock.
#
#   sudo make chaos MINUTES=15        or        test/chaos/run.py --minutes 15 [--seed 7]
#
# Needs root for the namespaces and disks, and removes both at the end. Prints each fault, and a report.
import argparse
import collections
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BIN = pathlib.Path(os.environ.get("ZRAFT_BIN", ROOT / "build" / "release" / "bin")).resolve()
NETWORK = "10.77.77"
PORT = 7101
ETCD_PORT = 2379
DISK = "192m"
NODES = 5


def run(*command, check=True):
    return subprocess.run([str(word) for word in command], check=check, capture_output=True, text=True)


class Node:
    def __init__(self, number, place):
        self.name = f"n{number}"
        self.space = f"zraft-chaos-{os.getpid()}-{number}"
        self.ip = f"{NETWORK}.{number}"
        self.address = f"{self.ip}:{PORT}"
        self.etcd = f"{self.ip}:{ETCD_PORT}"
        self.peer = f"{self.name}@{self.address}"
        self.disk = place / self.name
        self.log = open(place / f"{self.name}.log", "ab")
        self.process = None
        self.unread = None  # the read end of a pipe that nobody reads

    def make(self, number):
        self.disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={DISK}", "zraft-chaos", self.disk)
        run("ip", "netns", "add", self.space)
        run("ip", "link", "add", f"zc{number}", "type", "veth", "peer", "name", "eth0", "netns", self.space)
        run("ip", "link", "set", f"zc{number}", "master", "zcbridge", "up")
        run("ip", "-n", self.space, "addr", "add", f"{self.ip}/24", "dev", "eth0")
        run("ip", "-n", self.space, "link", "set", "eth0", "up")
        run("ip", "-n", self.space, "link", "set", "lo", "up")

    def start(self, stderr=None):
        command = ["ip", "netns", "exec", self.space, BIN / "zraftd", "--name", self.name, "--listen", self.address,
                   "--data", self.disk / "data", "--snapshot-bytes", "4M", "--admin-listen", "none",
                   "--etcd-listen", self.etcd, "--insecure"]
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL,
                                        stdout=self.log, stderr=stderr or self.log)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def end(self, number=signal.SIGKILL):
        if self.is_running():
            self.process.send_signal(signal.SIGCONT)
            self.process.send_signal(number)
            self.process.wait(60)
        if self.unread is not None:
            os.close(self.unread)
            self.unread = None

    def remove(self):
        self.end()
        run("ip", "netns", "del", self.space, check=False)
        run("umount", "-l", self.disk, check=False)


class Chaos:
    def __init__(self, place, seed):
        self.random = random.Random(seed)
        self.nodes = [Node(number, place) for number in range(1, NODES + 1)]
        self.place = place
        self.counts = collections.Counter()
        self.problems = []

    def say(self, text):
        print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)

    def zraft(self, *arguments, timeout=10):
        hosts = ",".join(node.address for node in self.nodes)
        environment = dict(os.environ, ZRAFT_HOSTS=hosts, ZRAFT_GROUP="kv")
        return subprocess.run([str(BIN / "zraft"), "--timeout", str(timeout), *arguments], env=environment, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout + 30)

    def status(self):
        ran = self.zraft("--output", "json", "status", timeout=3)
        try:
            return json.loads(ran.stdout)["members"]
        except (ValueError, KeyError):
            return None

    def set_up(self):
        run("ip", "link", "add", "zcbridge", "type", "bridge")
        run("ip", "addr", "add", f"{NETWORK}.254/24", "dev", "zcbridge")
        run("ip", "link", "set", "zcbridge", "up")
        for number, node in enumerate(self.nodes, 1):
            node.make(number)
            node.start()
        for _ in range(50):
            ran = self.zraft("create", "kv", *(node.peer for node in self.nodes))
            if ran.returncode == 0:
                return
            time.sleep(0.2)
        raise SystemExit(f"the group cannot be created: {ran.stdout}{ran.stderr}")

    def tear_down(self):
        for node in self.nodes:
            node.remove()
        run("ip", "link", "del", "zcbridge", check=False)

    # --- faults: each method also ends its fault ---

    def pause(self, least, most):
        time.sleep(self.random.uniform(least, most))

    def one(self):
        return self.random.choice(self.nodes)

    def kill_one(self):
        node = self.one()
        node.end()
        self.pause(0, 4)
        node.start()

    def kill_all(self):
        for node in self.nodes:
            node.end()
        for node in self.nodes:
            node.start()

    def stop_one(self):
        node = self.one()
        node.end(signal.SIGTERM)
        self.pause(0, 2)
        node.start()

    def freeze(self):
        frozen = self.random.sample(self.nodes, self.random.choice([1, 1, 2]))
        for node in frozen:
            node.process.send_signal(signal.SIGSTOP)
        self.pause(0.1, 6)
        for node in frozen:
            node.process.send_signal(signal.SIGCONT)

    def cut(self, pairs):
        for a, b in pairs:
            run("ip", "-n", a.space, "route", "add", "blackhole", f"{b.ip}/32")
        self.pause(0.5, 6)
        for a, b in pairs:
            run("ip", "-n", a.space, "route", "del", "blackhole", f"{b.ip}/32")

    def isolate(self):
        node = self.one()
        self.cut([(node, other) for other in self.nodes if other is not node])

    def split(self):
        shuffled = self.random.sample(self.nodes, NODES)
        size = self.random.randint(1, NODES // 2)
        self.cut([(a, b) for a in shuffled[:size] for b in shuffled[size:]])

    def cut_some_links(self):
        pairs = [(a, b) for a in self.nodes for b in self.nodes if a is not b]
        self.cut(self.random.sample(pairs, 4))

    def fill_disk(self):
        node = self.one()
        filler = node.disk / "filler"
        try:
            with open(filler, "wb", buffering=0) as file:
                while file.write(b"x" * 65536) > 0:
                    pass
        except OSError:
            sizes = sorted(((path.stat().st_size >> 10, str(path)) for path in node.disk.rglob("*") if path.is_file()),
                           reverse=True)
            if sizes and sizes[0][1] != str(filler):
                print(f"the disk of {node.name} was nearly full before, by", sizes[:8], flush=True)
        self.pause(1, 6)
        filler.unlink(missing_ok=True)

    def lose_newest_blocks(self):
        """Overwrites the last synced blocks of a node's log with zeros."""
        node = self.one()
        node.end()
        segments = sorted((node.disk / "data" / "log").glob("wal-*"))
        for segment in reversed(segments):
            content = segment.read_bytes()
            used = [at for at in range(4096, len(content), 4096) if content[at:at + 4] == b"ZRBT"
                    and content[at + 16:at + 24] == int(segment.name[4:], 16).to_bytes(8, "little")]
            if not used:
                continue
            with open(segment, "r+b") as file:
                file.seek(used[-min(len(used) - 1, 3)] if len(used) > 1 else len(content))
                file.write(b"\0" * (len(content) - file.tell()))
            break
        node.start()
        self.wait_until_complete()

    def damage_snapshot(self):
        """Flips one bit in a random snapshot file of a node."""
        node = self.one()
        files = [path for path in (node.disk / "data").glob("snapshots/*/snap-*/*") if path.stat().st_size > 4096]
        if not files:
            return
        node.end()
        victim = self.random.choice(files)
        if victim.exists():
            with open(victim, "r+b") as file:
                file.seek(self.random.randrange(victim.stat().st_size))
                byte = file.read(1)
                file.seek(-1, os.SEEK_CUR)
                file.write(bytes([byte[0] ^ 16]))
        node.start()
        self.wait_until_complete()

    def start_without_data(self):
        """Starts a node whose log exists but whose data directory is not mounted. The node must refuse to start."""
        node = self.one()
        node.end()
        (node.disk / "data").rename(node.disk / "away")
        (node.disk / "data").mkdir()
        (node.disk / "away" / "log").rename(node.disk / "data" / "log")
        node.start()
        try:
            if node.process.wait(10) == 0:
                self.problems.append("a node without its data ended as if all were well")
        except subprocess.TimeoutExpired:
            self.problems.append("a node started without its data")
            node.end()
        (node.disk / "data" / "log").rename(node.disk / "away" / "log")
        shutil.rmtree(node.disk / "data")
        (node.disk / "away").rename(node.disk / "data")
        node.start()

    def block_stderr(self):
        node = self.one()
        node.end(signal.SIGTERM)
        node.unread, written = os.pipe()
        node.start(stderr=written)
        os.close(written)
        self.pause(2, 6)

    def flood(self):
        """Opens connections without a hello, and sends random bytes."""
        node = self.one()
        links = []
        try:
            for number in range(600):
                link = socket.create_connection((node.ip, PORT), timeout=1)
                links.append(link)
                if number % 3 == 0:
                    link.send(self.random.randbytes(64))
        except OSError:
            pass
        self.pause(0.5, 3)
        for link in links:
            link.close()

    def hand_over(self):
        self.zraft("transfer", "kv")

    def replace(self):
        node = self.one()
        ran = self.zraft("replace", "kv", node.peer, node.peer, timeout=30)
        if ran.returncode != 0:
            self.say(f"  replace: {ran.stderr.strip()}")

    # --- checks ---

    def wait_until_complete(self, patience=60):
        """Waits until every member runs and none lacks entries."""
        end = time.monotonic() + patience
        while time.monotonic() < end:
            rows = self.status() or []
            roles = [row.get("role") for row in rows if row.get("role")]
            if len(roles) == NODES and all(role in ("leader", "follower") for role in roles):
                return True
            time.sleep(0.2)
        return False

    def tend(self):
        for node in self.nodes:
            if not node.is_running():
                self.problems.append(f"{node.name} ended by itself with status {node.process.returncode}")
                self.say(self.problems[-1])
                node.start()

    def break_things(self, end):
        faults = [self.kill_one, self.kill_one, self.kill_all, self.stop_one, self.freeze, self.freeze, self.isolate,
                  self.split, self.cut_some_links, self.fill_disk, self.lose_newest_blocks, self.damage_snapshot,
                  self.start_without_data, self.block_stderr, self.flood, self.hand_over, self.replace]
        while time.monotonic() < end:
            fault = self.random.choice(faults)
            self.counts[fault.__name__] += 1
            self.say(fault.__name__.replace("_", " "))
            fault()
            self.tend()
            self.pause(0, 2)

    def check_members(self):
        """Checks that all members have the same state."""
        if not self.wait_until_complete():
            self.problems.append("the members are not complete a minute after the last fault")
        for _ in range(100):
            rows = self.status() or []
            if len({row.get("applied") for row in rows}) == 1 and len(rows) == NODES:
                return
            time.sleep(0.2)
        self.problems.append("the members have not applied the same 20 s after the last write")


def main():
    parser = argparse.ArgumentParser(description="Break a real cluster in every way, and see that it keeps its word.")
    parser.add_argument("--minutes", type=float, default=15)
    parser.add_argument("--seed", type=int, default=random.randrange(10000), help="of the faults and their order")
    parser.add_argument("--clients", type=int, default=12)
    options = parser.parse_args()
    if os.geteuid() != 0:
        raise SystemExit("chaos: network namespaces and disks need root: run it with sudo")
    place = pathlib.Path(tempfile.mkdtemp(prefix="zraft-chaos-"))
    chaos = Chaos(place, options.seed)
    chaos.say(f"seed {options.seed}, {options.minutes} minutes")
    loads = []
    try:
        chaos.set_up()
        seconds = int(options.minutes * 60)
        hosts = ",".join(node.address for node in chaos.nodes)
        for command in ([BIN / "chaos_load", hosts, seconds, options.clients],
                        [ROOT / "test/chaos/etcd_load.py", seconds, BIN / "zraft",
                         *(node.etcd for node in chaos.nodes)]):
            loads.append(subprocess.Popen([str(word) for word in command],
                                          env=dict(os.environ, ZRAFT_HOSTS=hosts, ZRAFT_GROUP="kv")))
        chaos.break_things(time.monotonic() + seconds - 10)
        statuses = [load.wait(600) for load in loads]
        chaos.check_members()
        for load, status in zip(loads, statuses):
            if status != 0:
                chaos.problems.append(f"{pathlib.Path(load.args[0]).name} ended with status {status}")
    finally:
        for load in loads:
            load.kill()
        chaos.tear_down()
    for name, count in sorted(chaos.counts.items()):
        print(f"{count:5} {name.replace('_', ' ')}")
    for problem in chaos.problems:
        print(f"PROBLEM: {problem}")
    if chaos.problems:
        print(f"the logs of the nodes are in {place}")
    else:
        shutil.rmtree(place, ignore_errors=True)
    print(f"{sum(chaos.counts.values())} faults, {len(chaos.problems)} problems")
    return 1 if chaos.problems else 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.exit(main())
