# SPDX-License-Identifier: Apache-2.0
#
# What the tests of the package share. To run them by hand, after `make build`:
#   PYTHONPATH=$PWD/build/release/python build/venv/bin/pytest test/python
import concurrent.futures
import pathlib
import subprocess
import sys
import textwrap
import threading

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
from harness.nodes import die_with_parent
from harness.ports import free_address
from harness.programs import BIN
from harness.wait import PATIENCE, until

import zraft


class Counter:
    """Adds one for each command, like the counters in C and C++."""

    def __init__(self):
        self.count = 0

    def apply(self, command):
        self.count += 1
        return b"%d" % self.count

    def query(self, query):
        return b"%d" % self.count

    def snapshot(self):
        return b"%d" % self.count

    def restore(self, state):
        self.count = int(state)


def in_parallel(function, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


def take_time(seconds):
    """For a state machine that is slow on purpose."""
    threading.Event().wait(seconds)


class Group:
    """Nodes in this process, with the group `counter`."""

    def __init__(self, place, machine, size, options):
        self.place, self.machine, self.options = place, machine, options
        self.peers = [f"n{number}@{free_address()}" for number in range(size)]
        self.nodes = {}

    def node(self, peer):
        name, address = peer.split("@")
        self.nodes[peer] = zraft.Node(name, address, self.place / name, {"counter": self.machine}, **self.options)
        return self.nodes[peer]

    def start(self, *peers):
        def start_one(peer):
            self.node(peer).start().member("counter").ensure_group(self.peers, timeout=PATIENCE)

        in_parallel(start_one, peers or self.peers)
        return self

    def member(self, peer):
        return self.nodes[peer].member("counter")

    def leader(self):
        return until("one leads", lambda: next((one for one in map(self.member, self.nodes) if one.view.leads), None))

    def followers(self):
        leader = self.leader()
        return [one for one in map(self.member, self.nodes) if one is not leader and one.view.state == "runs"]

    def close(self):
        for node in self.nodes.values():
            node.close()

    def zraft(self, *words):
        return run_zraft(self.peers, *words)


def run_zraft(peers, *words):
    hosts = ",".join(peer.split("@")[1] for peer in peers)
    ran = subprocess.run([BIN / "zraft", "--hosts", hosts, "--timeout", "20", *words], capture_output=True, text=True,
                         timeout=PATIENCE, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout


@pytest.fixture
def new_group(tmp_path):
    groups = []

    def make(machine=Counter, size=3, **options):
        groups.append(Group(tmp_path, machine, size, options))
        return groups[-1]

    yield make
    for group in groups:
        group.close()


@pytest.fixture
def spawn(tmp_path):
    """Starts a process with pipes for its input and output. Its errors go into a file, which is shown at the end."""
    processes = []

    def start(*words):
        with open(tmp_path / "errors", "ab") as errors:
            processes.append(subprocess.Popen([str(word) for word in words], stdin=subprocess.PIPE, cwd=tmp_path,
                                              stdout=subprocess.PIPE, stderr=errors, text=True, bufsize=1,
                                              preexec_fn=die_with_parent))  # noqa: PLW1509 (it takes no lock)
        return processes[-1]

    yield start
    for process in processes:
        process.kill()
        process.wait()
    if processes:
        print((tmp_path / "errors").read_text())


@pytest.fixture
def program(spawn):
    """Starts a script that has a `node` of the class `Machine`, and can call `begin()` for a group of one."""

    def start(machine, main):
        return spawn(sys.executable, "-u", "-c", textwrap.dedent(f"""
            import asyncio, os, signal, sys, threading, zraft
            signal.signal(signal.SIGINT, signal.default_int_handler)
            class Machine:
                def apply(self, command): return {machine}
                def query(self, query): return b"answer"
            node = zraft.Node("n", "{free_address()}", "data", {{"m": Machine}}, election_timeout=0.05)
            def begin():
                member = node.start().member("g")
                member.ensure_group(["n@" + node.address])
                return member
            """) + textwrap.dedent(main))

    return start
