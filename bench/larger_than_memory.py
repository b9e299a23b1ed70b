#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs zraft and etcd with the same flags on more data than they have memory. For each step it
# reports the time, the peak of the anonymous memory, the size on the disk and the elections. Caps need root.
#
#   memory    one node: fill, overwrite a quarter, and start after SIGKILL with a cold page cache
#   steps     one node: fill, overwrite, list, get, watch, compact, restart, save a snapshot and restore it.
#             Needs 2.5 times the data on the disk
#   reads     one node with ten times its memory: fill, list and get
#   catch_up  three members: one is wiped, and catches up under writes
#
#   bench/larger_than_memory.py WORK [--gigabytes N] [--cap MIB] [--tenth] [--members N] [--value-bytes N]
#                                    [--rounds N] [--systems LIST] [--binaries DIR] [--data DIR] [--write]
#
# mypy: allow-untyped-calls
import argparse
import contextlib
import functools
import os
import pathlib
import shutil
import sys
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import clusters
import flags
import results
from harness import programs, wait
from harness.clients import Clients
from harness.etcd_json import call, encoded
from harness.memory import Cap, PeakMemory, drop_from_page_cache
from harness.nodes import EtcdNode, Server

MIB = 1 << 20
PATIENCE = 3600  # seconds
WRITE_RATE = 200  # puts a second while a member catches up
# etcd reads all events that a watch lacks into memory for each batch that it sends.
WATCHED_SHARE_OF_CAP = 1 / 16
COLUMNS = {"seconds": ("time", "{:.1f} s"), "memory": ("memory", "{:,.0f} MiB"), "disk": ("disk", "{:.1f} GB")}
DETAILS = {  # shown if they are not zero
    "elections": "{:.0f} elections",
    "per_second": "{:,.0f}/s",
    "p99_ms": "p99 {:.1f} ms",
    "events": "{:,.0f} events",
    "longest_write_ms": "longest write {:,.0f} ms",
    "errors": "{:.0f} failed writes",
}
COLD_START = "start after SIGKILL, cold page cache"
GETS, IDLE = "random gets", "idle after the compaction"  # their times are parameters

Figures = dict[str, float]
Steps = dict[str, Figures]  # a step that has failed has no figures


class Members(clusters.Cluster):
    """Members with the flags of etcd, each under a cap of its own."""

    def __init__(self, system: str, arguments: argparse.Namespace) -> None:
        super().__init__(system, arguments.data)
        self.arguments, self.size = arguments, arguments.members
        self.keys = round(arguments.gigabytes * 1e9 / arguments.value_bytes)
        self.program = [clusters.etcd_program()] if system == "etcd" else [arguments.binaries / "zraftd", "etcd"]
        self.caps = contextlib.ExitStack()
        self.measured: Steps = {}

    def new_node(self, name: str) -> EtcdNode:
        cap = self.arguments.cap * MIB
        wrapper = self.caps.enter_context(Cap(name, cap)).wrapper() if cap else []
        quota = max(2 << 30, 4 * self.keys * self.arguments.value_bytes)
        return EtcdNode(name, self.place, [*wrapper, *self.program], [f"--quota-backend-bytes={quota}"])

    def keep_logs(self) -> None:
        self.caps.close()
        for node in self.nodes:
            (self.place.parent / f"{self.name}-{node.name}.log").write_text(node.log())

    def ready(self) -> None:
        for node in self.nodes:
            wait.until(f"{node.name} answers", functools.partial(self.answers, node), PATIENCE)

    def answers(self, node: Server) -> bool:
        self.check_running()
        with contextlib.suppress(OSError):
            return bool(call(node.etcd, "kv/range", PATIENCE, key=encoded("key00000000")))
        return False

    def check_running(self) -> None:
        for node in self.nodes:
            if not node.is_running():
                raise AssertionError(f"{node.name} has ended with status {node.started().returncode}")

    def term(self) -> int:
        return int(call(self.endpoints[0], "maintenance/status", PATIENCE)["raftTerm"])

    def disk_bytes(self) -> int:
        """Of the largest member. A file with several names counts once."""
        sizes = []
        for node in self.nodes:
            blocks = {}
            for directory, _, names in os.walk(node.data):
                for name in names:
                    with contextlib.suppress(FileNotFoundError):
                        found = os.stat(f"{directory}/{name}")
                        blocks[found.st_ino] = found.st_blocks
            sizes.append(512 * sum(blocks.values()))
        return max(sizes)

    def step(self, what: str, work: Callable[[], Figures | None], is_start: bool = False) -> None:
        """Measures the work. A start of all members needs an election, so none is counted for it."""
        self.measured[what] = {}
        term = 0 if is_start else self.term()
        with PeakMemory(self.nodes) as peak:
            begun = time.monotonic()
            details = work() or {}
            seconds = time.monotonic() - begun
        elections = 0 if is_start else self.term() - term
        self.measured[what] = details | {"seconds": seconds, "memory": peak.bytes / MIB, "elections": elections,
                                         "disk": self.disk_bytes() / 1e9}
        print(f"{self.name}, {what}: {self.measured[what]}", file=sys.stderr, flush=True)

    def restart(self) -> None:
        for node in self.nodes:
            node.kill()
        drop_from_page_cache(self.place)
        self.step(COLD_START, self.launch, is_start=True)

    def launch(self) -> None:
        for node in self.nodes:
            node.launch()
        self.ready()

    def tool(self, name: str, *words: object) -> None:
        if not clusters.is_done([programs.etcd_tools(name) / name, *words]):
            raise AssertionError(f"{name} {' '.join(map(str, words))} has failed")


def fill_and_overwrite(members: Members, clients: Clients) -> None:
    members.step("fill", lambda: clients.step("fill"))
    members.step("overwrite a quarter", lambda: clients.step("overwrite", members.keys // 4))


def memory(members: Members, clients: Clients) -> None:
    fill_and_overwrite(members, clients)
    members.restart()


def list_and_get(members: Members, clients: Clients) -> None:
    members.step("list", lambda: clients.step("list"))
    members.step(GETS, lambda: clients.step("get", round(members.arguments.seconds * 1000)))


def reads(members: Members, clients: Clients) -> None:
    members.step("fill", lambda: clients.step("fill"))
    list_and_get(members, clients)


def steps(members: Members, clients: Clients) -> None:
    arguments = members.arguments
    fill_and_overwrite(members, clients)
    list_and_get(members, clients)
    watched_bytes = arguments.cap * MIB * WATCHED_SHARE_OF_CAP
    events = arguments.events or round(watched_bytes / arguments.value_bytes) or members.keys
    members.step("watch the last overwrites", lambda: clients.step("watch", max(events, 100)))
    members.step("compact", lambda: clients.step("compact"))
    members.step(IDLE, lambda: time.sleep(arguments.idle))
    members.restart()
    file = members.place / "snapshot.db"
    save = ["--endpoints", members.endpoints[0], f"--command-timeout={PATIENCE}s", "snapshot", "save", file]
    members.step("snapshot save", lambda: members.tool("etcdctl", *save))
    for node in members.etcd_nodes():
        node.kill()
        shutil.rmtree(node.data)

    def restore() -> None:
        for node in members.etcd_nodes():
            members.tool("etcdutl", "snapshot", "restore", file, *node.identity())

    members.step("etcdutl snapshot restore, without a cap", restore, is_start=True)
    file.unlink()
    drop_from_page_cache(members.place)
    members.step("first start after the restore", members.launch, is_start=True)
    members.step("list after the restore", lambda: clients.step("list"))


def catch_up(members: Members, clients: Clients) -> None:
    members.step("fill", lambda: clients.step("fill"))
    statuses = [call(endpoint, "maintenance/status") for endpoint in members.endpoints]
    number = max(at for at, status in enumerate(statuses) if status["leader"] != status["header"]["member_id"])
    wiped = members.etcd_nodes()[number]

    def change(path: str, **request: Any) -> None:
        def is_accepted() -> bool:  # etcd refuses until all members have been connected for 5 seconds
            with contextlib.suppress(OSError):
                return bool(call(members.endpoints[0], f"cluster/member/{path}", **request))
            return False

        wait.until(f"the cluster accepts `member {path}`", is_accepted)

    wiped.kill()
    shutil.rmtree(wiped.data)
    change("remove", ID=statuses[number]["header"]["member_id"])
    change("add", peerURLs=[wiped.peer_url])
    wiped.flags.append("--initial-cluster-state=existing")

    def has_caught_up() -> bool:
        """True if it lags by less than the writes of a second."""
        with contextlib.suppress(OSError):
            applied = [int(call(one, "maintenance/status").get("raftAppliedIndex", 0)) for one in members.endpoints]
            return applied[number] + WRITE_RATE > max(applied)
        return False

    def join() -> Figures:
        clients.step("begin_writes", WRITE_RATE)
        wiped.launch()
        members.ready()
        wait.until("the wiped member has caught up", has_caught_up, PATIENCE)
        return dict(clients.step("end_writes"))

    def compare_hashes() -> None:
        members.ready()
        found = {call(endpoint, "maintenance/hashkv", PATIENCE)["hash"] for endpoint in members.endpoints}
        if len(found) != 1:
            raise AssertionError("the members have different hashes")

    members.step("a wiped member catches up under writes", join)
    members.step("hash of each member", compare_hashes)


class Work(NamedTuple):
    run: Callable[[Members, Clients], None]
    gigabytes: float
    cap: int  # MiB
    members: int
    value_bytes: int = 4096


WORKS = {
    "memory": Work(memory, 4.096, 0, 1),
    "steps": Work(steps, 16, 2048, 1),
    "reads": Work(reads, 2.7, 256, 1, 8192),  # values of 4 KiB would have too many keys for the quota
    "catch_up": Work(catch_up, 2, 512, 3),
}


def measure(system: str, arguments: argparse.Namespace) -> Steps:
    """The steps of a system end with the first one that fails, for example because the kernel has killed a member."""
    with Members(system, arguments) as members, Clients("large", *members.nodes, GOGC="400") as clients:
        clients.step("keys", members.keys)
        clients.step("size", arguments.value_bytes)
        try:
            WORKS[arguments.work].run(members, clients)
        except (AssertionError, OSError) as error:
            statuses = [node.started().poll() for node in members.nodes]
            print(f"{system} has failed: {error}. Exit statuses: {statuses}. The logs are in {arguments.data}",
                  file=sys.stderr, flush=True)
    return members.measured


def parsed_arguments() -> argparse.Namespace:
    parser = flags.new_parser("Compare zraft with etcd on more data than they have memory.")
    parser.add_argument("work", choices=WORKS)
    parser.add_argument("--gigabytes", type=float, help="of values; default: 4.096, 16, 2.7 or 2, by the work")
    parser.add_argument("--cap", type=int, help="MiB for each member, 0 for no cap; default: 0, 2048, 256 or 512")
    parser.add_argument("--tenth", action="store_true", help="use a tenth of the data and of the cap")
    parser.add_argument("--members", type=int, help="default: 1, or 3 for catch_up")
    parser.add_argument("--value-bytes", type=int, help="default: 4096, or 8192 for reads")
    parser.add_argument("--seconds", type=float, default=20, help="of random gets")
    parser.add_argument("--idle", type=float, default=60, help="seconds after the compaction")
    parser.add_argument("--events", type=int, help="that the watch reads; default: a sixteenth of the cap")
    parser.add_argument("--systems", type=lambda text: text.split(","), default=["zraft", "etcd"])
    parser.add_argument("--binaries", type=pathlib.Path, default=clusters.BIN, help="the directory of zraftd")
    arguments = parser.parse_args()
    if unknown := set(arguments.systems) - {"zraft", "etcd"}:
        parser.error(f"there is no system {', '.join(unknown)}: use zraft, etcd")
    for name in ("gigabytes", "cap", "members", "value_bytes"):
        if getattr(arguments, name) is None:
            setattr(arguments, name, getattr(WORKS[arguments.work], name))
    if arguments.tenth:
        arguments.gigabytes, arguments.cap = arguments.gigabytes / 10, arguments.cap // 10
    if arguments.work == "catch_up" and arguments.members < 3:
        parser.error("catch_up needs at least 3 members")
    return arguments


def row_of(step: str, system: str, rounds: list[Figures]) -> list[str]:
    if not all(rounds):
        return [step, system, "failed", "", "", ""]
    details = [results.spread((one.get(name, 0) for one in rounds), form)
               for name, form in DETAILS.items() if any(one.get(name) for one in rounds)]
    figures = [results.spread((one[name] for one in rounds), form) if rounds[0][name] else ""  # no member has run
               for name, (_, form) in COLUMNS.items()]
    figures[0] = "" if step in (GETS, IDLE) else figures[0]
    return [step, system, *figures, "; ".join(details)]


def page(arguments: argparse.Namespace, measured: dict[str, list[Steps]]) -> str:
    rows = [row_of(step, system, [found[step] for found in rounds if step in found])
            for step in max((found for rounds in measured.values() for found in rounds), key=len)
            for system, rounds in measured.items() if any(step in found for found in rounds)]
    members = "One member" if arguments.members == 1 else f"Each of {arguments.members} members"
    cap = f"under a memory cap of {arguments.cap:,} MiB" if arguments.cap else "without a memory cap"
    version = clusters.output_of([clusters.etcd_program(), "--version"]).split()[2]
    return f"""{results.machine()}.
{arguments.rounds} rounds{f", against etcd {version}" if "etcd" in measured else ""}.

{members} holds {arguments.gigabytes:.2g} GB in values of {arguments.value_bytes:,} bytes, {cap}.

{results.table(["step", "system", *(head for head, _ in COLUMNS.values()), "other"], rows)}"""


def main() -> None:
    arguments = parsed_arguments()
    clusters.build_go_load()
    if arguments.write:
        results.prepare_to_write()
    measured: dict[str, list[Steps]] = {system: [] for system in arguments.systems}
    failed: set[str] = set()
    for _ in range(arguments.rounds):
        for system in (one for one in arguments.systems if one not in failed):
            measured[system].append(measure(system, arguments))
            if not all(measured[system][-1].values()):
                failed.add(system)
    headlines = []
    if arguments.work == "memory" and len(measured) == 2 and not failed:
        ours, theirs = ([found[COLD_START]["seconds"] for found in measured[system]] for system in ("zraft", "etcd"))
        headlines.append(results.Headline("Server: seconds to start with 4 GB, after a crash", "etcd", ours, theirs,
                                          "{:.1f}", is_more_better=False))
    summary = f"failed: {', '.join(sorted(failed))}" if failed else "all steps work"
    results.report(summary, page(arguments, measured), arguments.write, headlines)
    sys.exit("zraft" in failed)


if __name__ == "__main__":
    main()
