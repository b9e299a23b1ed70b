#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Random loads under a memory cap. A seed draws the cap, the settings, further groups, and the shape of the requests
# (tools/harness/load/shaped.go). The clients fill the store until it refuses, may thin it out and fill it again,
# and empty it. Members are killed and started again on the way. A seed fails if the kernel kills a member, if one does
# not start, if keys are lost, or if a request is refused that a real etcd serves under the same cap. etcd runs only if
# zraft has refused something.
#
#   test/suites/comparisons/capped.py [--seed N] [--rounds N] [--cap MIB] [--verbose]
#
# It needs the right to make a cgroup. A seed repeats the load, and not its timing.
import argparse
import contextlib
import json
import pathlib
import random
import re
import resource
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.clients import Clients
from harness.cluster import Cluster
from harness.memory import Cap, PeakMemory
from harness.nodes import EtcdNode, Node, Server
from harness.ports import free_address, free_port
from harness.programs import BIN, BUILT, etcd_tools, go_load

KIB, MIB = 1 << 10, 1 << 20
KEY_MAX = 60_000  # zraftd allows 64 KiB without the flags of etcd
REQUEST = 1500 * KIB  # fits etcd's default limit
# The one exception that docs/capacity.md names: data in memory may be refused at a third of the cap. The quota also
# counts the writes that are under way.
STORE_PART = 0.3
# At its cap, etcd may page its own code in and out for ever instead of being killed. After this long it has not served.
ETCD_SECONDS_MAX = 150


@dataclass
class Plan:
    cap: int
    members: int
    has_etcd_flags: bool
    etcd_flags: list[str]  # a real etcd gets them in any case
    own_flags: list[str]
    store_flags: list[str]  # of `zraft store`
    groups: int
    shape: dict[str, Any]
    kills: list[str]  # at which moments
    seconds: float  # for filling the store, at most


def draw_shape(dice: random.Random, seed: int, scale: int) -> dict[str, Any]:
    """`scale`: how many times the cap has 128 MiB."""
    key = dice.choice([8, 16, 40, 64, 200, 2000, KEY_MAX])
    value = dice.choice([0, 8, 100, 256, 400, 2000, 4000, 100 * KIB, 512 * KIB, REQUEST - key - KIB])
    pattern = dice.choice(["new", "new", "new", "few", "queue"])
    batch = min(dice.choice([1, 16, 64, 64]), max(REQUEST // (2 * key + value + 100), 1))
    request = batch * (key + value)
    writers = min(dice.choice([4, 30, 200, 1000]), max(scale * 24 * MIB // request, 4))
    keeps_value = pattern == "few" and dice.random() < 0.5
    return {
        "Seed": seed, "KeyBytes": key, "ValueBytes": value, "Batch": batch, "Writers": writers,
        "Keys": max(dice.choice([1, 100, 10_000]), batch) if pattern == "few" else 0,
        "IsQueue": pattern == "queue",
        "KeepsValue": keeps_value,
        "Connections": min(dice.choice([3, 30, 300]), max(writers, 3)),
        "LeaseSeconds": 0 if keeps_value else dice.choice([0, 0, 0, 3, 600]),
        "WantsPrevious": dice.random() < 0.3,
        "UsesJSON": dice.random() < 0.2,
        "CompactsEvery": dice.choice([0, 0, 2000]),
        "Readers": {kind: dice.choice(counts) for kind, counts in (
            ("get", [0, 4, 100]), ("list", [0, 0, 1, 6]), ("sorted", [0, 0, 0, 2]), ("hash", [0, 0, 0, 1]),
            ("snapshot", [0, 0, 0, 1]))},
        "IdleConnections": dice.choice([0, 0, 100, 600 * scale]),
        "IdleWatches": dice.choice([0, 0, 2000, 25_000 * scale]),
        "Watchers": dice.choice([0, 0, 1, 3]),
        "SlowWatchers": dice.choice([0, 0, 3, 30]),
        "Deletion": dice.choice(["whole", "whole", "pieces"] + (["previous"] if value <= 2000 else [])),
        "GroupValueBytes": dice.choice([100, 1000, 100_000]),
    }


def draw_plan(seed: int, cap: int) -> Plan:
    dice = random.Random(seed)
    drawn_cap = dice.choice([128, 256, 256, 256, 512]) * MIB
    cap = cap or drawn_cap
    has_etcd_flags = dice.random() < 0.6

    def some(*flags: str) -> list[str]:
        return [flag for flag in flags if dice.random() < 0.25]

    etcd_flags = some("--quota-backend-bytes=8000000000", "--auto-compaction-retention=1h",
                      "--max-request-bytes=33554432", "--snapshot-count=5000000")
    own_flags = some("--shards=4", "--snapshot_bytes=1G", "--log_bytes_retained=1G", "--uncommitted_bytes_max=1G",
                     "--max_segment_size=256M", "--inbound_bytes_max=4G", "--watch_history_bytes=1G")
    store_flags = some("--quota=8G", "--retention=off")
    plan = Plan(
        cap=cap, members=dice.choice([1, 3]), has_etcd_flags=has_etcd_flags,
        etcd_flags=etcd_flags if has_etcd_flags else [], own_flags=[] if has_etcd_flags else own_flags,
        store_flags=[] if has_etcd_flags else store_flags,
        groups=0 if has_etcd_flags else dice.choice([0, 4, 40]),
        shape=draw_shape(dice, seed, cap // (128 * MIB)),
        kills=[moment for moment in ("filling", "full", "emptying", "empty") if dice.random() < 0.5],
        seconds=12 * max(cap / (256 * MIB), 1),
    )
    may_fill_memory = plan.shape["Keys"] == 0 and not plan.shape["IsQueue"] and plan.shape["KeyBytes"] >= 1000
    plan.shape["Thinnings"] = dice.choice([0, 3]) if may_fill_memory else 0
    return plan


class CappedCluster(Cluster):
    def __init__(self, system: str, plan: Plan, caps: list[Cap]):
        super().__init__(pathlib.Path(tempfile.mkdtemp(prefix=f"capped-{system}-")))
        self.system, self.plan, self.caps = system, plan, caps

    def new_node(self, name: str, cap: Cap) -> Server:
        if self.system == "etcd":
            program = [*cap.wrapper(), etcd_tools() / "etcd", "--log-level=error", "--unsafe-no-fsync"]
            return EtcdNode(name, self.place, program, self.plan.etcd_flags)
        if self.plan.has_etcd_flags:
            return EtcdNode(name, self.place, [*cap.wrapper(), BIN / "zraftd", "etcd"], self.plan.etcd_flags)
        node = Node(name, free_port(), self.place, ["--election_timeout=1000", *self.plan.own_flags], cap.wrapper())
        node.etcd, node.admin = free_address(), free_address()
        return node

    def new_nodes(self) -> list[Server]:
        return [self.new_node(f"n{number}", cap) for number, cap in enumerate(self.caps)]

    def ready(self) -> None:
        if self.etcd_nodes():
            return
        self.create("kv", "--revisions", "counted")
        if self.plan.store_flags:
            self.zraft("store", "kv", *self.plan.store_flags)
        for group in range(self.plan.groups):
            self.create(f"g{group}")

    def shape(self) -> str:
        admins = [node.admin for node in self.nodes if isinstance(node, Node)]
        urls = [f"http://{admins[group % len(admins)]}/v1/kv/KEY?group=g{group}"
                for group in range(self.plan.groups if admins else 0)]
        return json.dumps(self.plan.shape | {"Groups": urls})

    def keep_logs(self) -> None:
        for node in self.nodes:
            (BUILT / f"capped.{self.plan.shape['Seed']}.{self.system}.{node.name}.log").write_text(node.log())

    def account(self, node: Server) -> dict[str, int]:
        with urllib.request.urlopen(f"http://{node.etcd}/metrics", timeout=wait.PATIENCE) as page:
            found = re.findall(r'(?m)^zraft_memory_bytes\{kind="(\w+)"\} (\d+)', page.read().decode())
        return {kind: int(size) for kind, size in found}


@dataclass
class Run:
    """The steps of one system. etcd repeats as many writes as zraft has got."""

    cluster: CappedCluster
    clients: Clients
    is_verbose: bool
    writes: list[int]
    refusals: dict[str, str] = field(default_factory=dict)  # by the kind of request
    is_full: bool = False
    has_gaps: bool = False  # in the heap, between the keys

    def step(self, *words: object, is_judged: bool = True) -> dict[str, Any]:
        begun = time.monotonic()
        with self.ended_by_a_death() if is_judged else contextlib.nullcontext():
            report: dict[str, Any] = self.clients.step(*words)
        if self.is_verbose:
            print(f"    {self.cluster.system} {words} {time.monotonic() - begun:.1f} s: {report}", flush=True)
        if is_judged:
            self.expect_running(self.cluster.nodes)
            for kind, one in report["Refusals"].items():
                self.refusals.setdefault(kind, f"{one['Count']} times in the step {words[0]}: {one['Text']}")
        return report

    @contextlib.contextmanager
    def ended_by_a_death(self) -> Iterator[None]:
        """Otherwise the clients would wait for all their timeouts."""
        is_over = threading.Event()

        def watch() -> None:
            while not is_over.wait(wait.PAUSE * 10):
                if not all(node.is_running() for node in self.cluster.nodes):
                    self.clients.process.kill()

        threading.Thread(target=watch).start()
        try:
            yield
        finally:
            is_over.set()

    def expect_running(self, nodes: list[Server]) -> None:
        for node in nodes:
            if not node.is_running():
                raise AssertionError(f"{node.name} has ended with the status {node.started().returncode}")

    def restart(self, nodes: list[Server]) -> None:
        self.step("leave")
        for node in nodes:
            node.kill()
        for node in nodes:
            node.launch()
        self.step("gather")

    def work(self, seconds: float) -> None:
        if self.cluster.system == "etcd":
            self.step("repeat", self.writes.pop(0))
            return
        report = self.step("work", int(seconds * 1000))
        self.writes.append(report["Writes"])
        self.is_full |= report["IsFull"]
        accounts = [self.cluster.account(node) for node in self.cluster.nodes]
        if self.is_verbose:
            print("     ", {kind: size // MIB for kind, size in accounts[0].items() if size >= MIB})
        kinds = ["stores", "connections", "watches"] + (["other"] if self.has_gaps else [])
        lasting = max(sum(one[kind] for kind in kinds) for one in accounts)
        if lasting >= self.cluster.plan.cap * STORE_PART:
            self.refusals = {kind: text for kind, text in self.refusals.items() if not kind.startswith("full")}
        # Without etcd's flags, the history is short by default, so a watcher that lags may lose its place.
        if not self.cluster.plan.has_etcd_flags and "compacted" in self.refusals.get("events", ""):
            del self.refusals["events"]

    def interrupt(self, *words: object) -> None:
        """Kills one member during a step. etcd is spared that: only what it serves counts."""
        *others, victim = self.cluster.nodes
        was_running = []

        def kill() -> None:
            was_running.append(victim.is_running())
            victim.kill()

        timer = threading.Timer(0.5, kill)
        timer.start()
        self.step(*words, is_judged=False)
        timer.join()
        self.expect_running(others if all(was_running) else [victim])
        self.step("leave", is_judged=False)
        victim.launch()
        self.step("gather")

    def play(self) -> None:
        plan, nodes = self.cluster.plan, self.cluster.nodes
        kills = plan.kills if self.cluster.system == "zraft" else []
        self.step("gather")
        self.work(plan.seconds / 4)
        if "filling" in kills:
            self.interrupt("work", 1000)
        self.work(plan.seconds)
        for _ in range(plan.shape["Thinnings"]):
            self.step("thin")
            self.has_gaps = True
            self.work(plan.seconds)
        if "full" in kills:
            before = self.step("count")["Keys"]
            self.restart(nodes)
            if (after := self.step("count")["Keys"]) != before and plan.shape["LeaseSeconds"] != 3:
                raise AssertionError(f"the store has {after} keys after a restart, and had {before}")
        if "emptying" in kills:
            self.interrupt("empty")
        if left := self.step("empty")["Keys"]:
            self.refusals.setdefault("deletion", f"{left} keys are left")
        if "empty" in kills:
            self.restart(nodes)
        self.step("write")


def play(system: str, plan: Plan, writes: list[int], is_verbose: bool) -> tuple[Run, int]:
    """Returns the run and the peak of the memory. Raises AssertionError if a member ends or does not serve."""
    with contextlib.ExitStack() as stack:
        caps = [stack.enter_context(Cap(f"capped{number}", plan.cap)) for number in range(plan.members)]
        cluster = stack.enter_context(CappedCluster(system, plan, caps))
        peak = stack.enter_context(PeakMemory(cluster.nodes))
        run = Run(cluster, stack.enter_context(Clients("shaped", *cluster.nodes, SHAPE=cluster.shape())), is_verbose,
                  writes)
        limit = threading.Timer(ETCD_SECONDS_MAX, run.clients.process.kill)
        stack.callback(limit.cancel)
        if system == "etcd":
            limit.start()
        try:
            run.play()
        except (AssertionError, OSError) as problem:
            if limit.finished.is_set():
                raise AssertionError(f"it has not finished in {ETCD_SECONDS_MAX} s") from problem
            run.expect_running(cluster.nodes)
            raise AssertionError(str(problem)) from problem
    return run, peak.bytes


def judge(plan: Plan, is_verbose: bool) -> tuple[list[str], str]:
    """Returns the faults of zraft, and what has happened."""
    try:
        ours, peak = play("zraft", plan, [], is_verbose)
    except (AssertionError, subprocess.CalledProcessError) as problem:
        return [str(problem)], ""
    story = f"{sum(ours.writes)} writes{', full' if ours.is_full else ''}, peak {peak // MIB} MiB"
    if not ours.refusals:
        return [], story
    story += f"; refused: {', '.join(ours.refusals)}"
    try:
        theirs, _ = play("etcd", plan, list(ours.writes), is_verbose)
    except AssertionError as problem:
        return [], f"{story}; etcd: {problem}"
    faults = [f"{kind}: {text}" for kind, text in ours.refusals.items() if kind not in theirs.refusals]
    return faults, f"{story}; etcd refused: {', '.join(theirs.refusals) or 'nothing'}"


def main() -> int:
    parser = argparse.ArgumentParser(description="Run random loads under a memory cap, beside a real etcd.")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="of the first round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--cap", type=int, default=0, metavar="MIB", help="default: 128 to 512, as the seed says")
    parser.add_argument("--verbose", action="store_true")
    arguments = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    go_load()
    failed = []
    for seed in range(arguments.seed, arguments.seed + arguments.rounds):
        plan, begun = draw_plan(seed, arguments.cap * MIB), time.monotonic()
        if arguments.verbose:
            print(plan, flush=True)
        faults, story = judge(plan, arguments.verbose)
        print(f"seed {seed}, {plan.cap // MIB} MiB: {story} ({time.monotonic() - begun:.0f} s)", flush=True)
        for fault in faults:
            print(f"  FAULT: {fault}", flush=True)
        if faults:
            failed.append(seed)
    print(f"{arguments.rounds - len(failed)} passed, {len(failed)} failed", *failed)
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
