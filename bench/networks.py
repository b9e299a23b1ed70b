#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares the etcd port with etcd, and the library with dragonboat, on links that are long, slow or lossy. Clients are
# beside their member. Runs in a network of its own, and needs /dev/net/tun.
#
#   make bench-build && bench/networks.py [--links MS/MBIT[/LOSS],...] [--parts LIST] [--rounds N] [--seconds S]
#                                         [--write]
#
# mypy: allow-untyped-calls
import argparse
import http.client
import json
import os
import pathlib
import shutil
import statistics
import sys
import textwrap
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import clusters
import flags
import libraries
import results
from harness import programs, wait
from harness.etcd_json import Json, encoded
from harness.nodes import EtcdNode
from harness.ports import free_ports
from harness.slow_links import Link, slow_links

LINKS = "20/10,100/100,20/100/1"
PARTS = ["calls", "quiet", "loads", "library"]
USUAL_PARTS = "calls,loads,library"
SAMPLES = 5
QUIET_SECONDS = 25  # a node closes its idle session after 10 to 20
LARGE_BYTES = 128 << 10
FILLED_GOAL = 0.8


@dataclass(frozen=True)
class Unit:
    form: str
    is_more_better: bool = False
    noise: float = 0  # a difference that means nothing, besides a tenth

    def is_behind(self, ours: float, theirs: float) -> bool:
        low, high = (ours, theirs) if self.is_more_better else (theirs, ours)
        return high > low * 1.1 + self.noise


MS, RATE, SHARE = Unit("{:.1f}", noise=3), Unit("{:,.0f}", True), Unit("{:.2f}", True)
SECONDS, COUNT = Unit("{:.1f}", noise=0.2), Unit("{:.0f}")
Figures = dict[str, tuple[Unit, float]]  # by row
Measure = Callable[[str, Link, argparse.Namespace], Figures]


class Caller:
    """One connection to the JSON API of a member."""

    def __init__(self, node: EtcdNode):
        self.endpoint = node.etcd
        self.connection = http.client.HTTPConnection(node.etcd, timeout=30)

    def __call__(self, path: str, **request: Any) -> Json:
        self.connection.request("POST", f"/v3/{path}", json.dumps(request))
        answer = self.connection.getresponse()
        body = answer.read()
        if answer.status != 200:
            raise OSError(f"{path}: {body!r}")
        return dict(json.loads(body))

    def watch(self, key: str) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(self.endpoint, timeout=30)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": key}}), {"Connection": "close"})
        answers = connection.getresponse()
        answers.readline()
        return answers


class Servers(clusters.Etcd):
    nodes: list[EtcdNode]  # type: ignore[assignment]

    def __init__(self, system: str, data: pathlib.Path, ports: list[int]):
        super().__init__(system, data)
        self.ports = iter(ports)

    def new_node(self, name: str) -> EtcdNode:
        program = programs.link_etcd(self.place / "bin", self.name)
        return EtcdNode(name, self.place, [program], self.settings, etcd=f"127.0.0.1:{next(self.ports)}")

    def await_leader(self) -> None:
        for node in self.nodes:
            self.until_answered(node, "kv/put", key=encoded("ready"))

    def until_answered(self, node: EtcdNode, path: str, **request: Any) -> Json:
        def ask() -> Json | None:
            try:
                answer = Caller(node)(path, **request)
            except OSError:
                return None
            return answer if path != "kv/range" or "kvs" in answer else None

        return dict(wait.until(f"{node.name} answers {path}", ask, 60))

    def status(self, node: EtcdNode) -> Json:
        return self.until_answered(node, "maintenance/status")

    def places(self) -> dict[str, EtcdNode]:
        leader = self.status(self.nodes[0]).get("leader")
        nodes = sorted(self.nodes, key=lambda node: self.status(node)["header"]["member_id"] != leader)
        return {"leader": nodes[0], "follower": nodes[1]}

    def term(self) -> int:
        return max(int(self.status(node)["raftTerm"]) for node in self.nodes)

    def put_load(self, node: EtcdNode, clients: int, value_bytes: int, seconds: float) -> dict[str, float]:
        command = [clusters.BUILT / "etcd_load", node.etcd, clients, min(clients, 4), value_bytes, 100, seconds, "put"]
        found = dict(json.loads(clusters.output_of(command)))
        self.until_answered(node, "kv/put", key=encoded("ready"))  # follows the writes that were still in flight
        return found


def milliseconds_of(work: Callable[[], object]) -> float:
    began = time.perf_counter()
    work()
    return (time.perf_counter() - began) * 1e3


def calls_at(call: Caller, writer: Caller) -> dict[str, Callable[[], object]]:
    key, lease = encoded("key"), call("lease/grant", TTL=600)["ID"]
    local = {"key": key, "serializable": True}
    events = call.watch(encoded("watched"))
    return {
        "put": lambda: call("kv/put", key=key),
        "transaction": lambda: call("kv/txn", compare=[{"key": key}], failure=[{"request_put": {"key": key}}]),
        "get": lambda: call("kv/range", key=key),
        "serializable get": lambda: call("kv/range", **local),
        "serializable transaction": lambda: call("kv/txn", success=[{"request_range": local}]),
        "new watch": lambda: call.watch(key).close(),
        "put at the leader, and its event": lambda: (writer("kv/put", key=encoded("watched")), events.readline()),
        "lock and unlock": lambda: call("lock/unlock", key=call("lock/lock", name=key, lease=lease)["key"]),
        "grant of a lease": lambda: call("lease/grant", TTL=600),
        "renewal of a lease": lambda: call("lease/keepalive", ID=lease),
        "time to live": lambda: call("lease/timetolive", ID=lease),
        "list of leases": lambda: call("lease/leases"),
        "list of members": lambda: call("cluster/member/list"),
        "status": lambda: call("maintenance/status"),
    }


def measure_calls(servers: Servers) -> Figures:
    found: Figures = {}
    places = servers.places()
    for place, node in places.items():
        for name, work in calls_at(Caller(node), Caller(places["leader"])).items():
            found[f"{name}, {place}: ms"] = MS, statistics.median(milliseconds_of(work) for _ in range(SAMPLES))
    return found


def measure_quiet(servers: Servers) -> Figures:
    follower = servers.places()["follower"]
    time.sleep(QUIET_SECONDS)
    took = milliseconds_of(lambda: Caller(follower)("kv/put", key=encoded("key")))
    return {"first put after a quiet time, follower: ms": (MS, took)}


def figures_of_load(name: str, found: dict[str, float]) -> Figures:
    return {f"{name}: a second": (RATE, found["per_second"]), f"{name}: p99 in ms": (MS, found["p99_ms"])}


def large_in_flight(link: Link) -> int:
    """Enough to fill the link for four round trips."""
    return 4 + int(link.bytes_per_second * link.round_trip_ms / 1e3 * 4 / LARGE_BYTES)


def share_of(link: Link, large: dict[str, float]) -> float:
    return large["per_second"] * LARGE_BYTES / link.bytes_per_second


def measure_loads(servers: Servers, link: Link, seconds: float) -> Figures:
    found: Figures = {}
    errors = 0.0
    for place, node in servers.places().items():
        small = servers.put_load(node, 64, clusters.VALUE_BYTES, seconds)
        large = servers.put_load(node, large_in_flight(link), LARGE_BYTES, seconds)
        found |= figures_of_load(f"puts of 64 clients, {place}", small)
        found[f"large puts, {place}: share of the link"] = SHARE, share_of(link, large)
        errors += small["errors"] + large["errors"]
    return found | {"errors": (COUNT, errors), "catching up: s": (SECONDS, catch_up(servers, link))}


def catch_up(servers: Servers, link: Link) -> float:
    """A follower misses what the link carries in two seconds."""
    places = servers.places()
    places["follower"].kill()
    missed = 0.0
    while missed < 2 * link.bytes_per_second:
        missed += servers.put_load(places["leader"], large_in_flight(link), LARGE_BYTES, 1)["operations"] * LARGE_BYTES
    Caller(places["leader"])("kv/put", key=encoded("last"))
    places["follower"].launch()
    took = milliseconds_of(lambda: servers.until_answered(places["follower"], "kv/range", key=encoded("last")))
    return took / 1e3 * 2 * link.bytes_per_second / missed


def measure_server(system: str, link: Link, arguments: argparse.Namespace) -> Figures:
    found: Figures = {}
    ports = free_ports(3)
    with slow_links(link, ports), Servers(system, arguments.data, ports) as servers:
        term = servers.term()
        if "quiet" in arguments.parts:
            found |= measure_quiet(servers)
        if "calls" in arguments.parts:
            found |= measure_calls(servers)
        if "loads" in arguments.parts:
            found |= measure_loads(servers, link, arguments.seconds)
        return found | {"elections": (COUNT, servers.term() - term)}


def measure_library(system: str, link: Link, arguments: argparse.Namespace) -> Figures:
    found: Figures = {}
    runs = []

    def run(place: str, in_flight: int, command_bytes: int) -> dict[str, float]:
        data = arguments.data / "library"
        data.mkdir(parents=True)
        ours = [clusters.BIN / "counter_load", "handle" if place == "leader" else place]
        command = [*(ours if system == "zraft" else [clusters.BUILT / system]), data, 1, in_flight, command_bytes]
        try:
            output = clusters.output_of([*command, arguments.seconds], env=os.environ | {"PLACE": place})
        finally:
            shutil.rmtree(data)
        runs.append(json.loads(output))
        return dict(runs[-1])

    with slow_links(link):
        for place in ("leader", "follower"):
            found[f"one command, {place}: ms"] = MS, run(place, 1, libraries.COMMAND_BYTES)["p50_ms"]
            found |= figures_of_load(f"1,024 in flight, {place}", run(place, 1024, libraries.COMMAND_BYTES))
            large = run(place, large_in_flight(link), LARGE_BYTES)
            found[f"large commands, {place}: share of the link"] = SHARE, share_of(link, large)
    return found | {name: (COUNT, sum(one[name] for one in runs)) for name in ("errors", "elections")}


def misses_goal(row: str, unit: Unit, ours: float, theirs: float) -> bool:
    is_short = (unit is SHARE and ours < FILLED_GOAL) or (row == "elections" and ours > 0)
    return is_short or unit.is_behind(ours, theirs)


def compare(measure: Measure, rival: str, arguments: argparse.Namespace) -> str:
    """Calls that neither system sends over the link are only named: their times are those of the client."""
    rows: dict[str, list[str]] = {}
    remote = set()
    for link in arguments.links:
        rounds = [[measure(system, link, arguments) for system in ("zraft", rival)] for _ in range(arguments.rounds)]
        for row, (unit, _) in rounds[0][0].items():
            both = [[found[row][1] for found in side] for side in zip(*rounds, strict=True)]
            both = [[sum(side)] for side in both] if unit is COUNT else both
            ours, theirs = (statistics.median(side) for side in both)
            cell = " / ".join(results.spread(side, unit.form) for side in both)
            rows.setdefault(row, []).append(f"**{cell}**" if misses_goal(row, unit, ours, theirs) else cell)
            if unit is not MS or max(ours, theirs) > link.round_trip_ms / 2:
                remote.add(row)
            print(f"{link}: {row}: {rows[row][-1]}", file=sys.stderr, flush=True)
    head = [f"zraft / {rival}", *map(str, arguments.links)]
    text = str(results.table(head, [[row, *cells] for row, cells in rows.items() if row in remote]))
    local = "; ".join(row.removesuffix(": ms") for row in rows if row not in remote)
    remark = textwrap.fill(f"Both answer these calls without a round trip: {local}.", 120)
    return f"{text}\n\n{remark}" if local else text


def page(arguments: argparse.Namespace) -> str:
    text = f"""{results.machine()}.
{arguments.rounds} rounds. In each, a call is the median of {SAMPLES}, and a load lasts {arguments.seconds:g} s.

Three members run with default timers. Each is behind [a link](drivers/slow_link.cc) with the given round-trip time and
the given bandwidth towards it. The clients are beside the member that the row names. Large values have
{LARGE_BYTES >> 10} KiB. A cell is bold if zraft is behind by more than a tenth, has an election, or uses less than
{FILLED_GOAL} of the bandwidth.
"""
    if set(arguments.parts) != {"library"}:
        text += f"\nThe server, through the API of etcd:\n\n{compare(measure_server, 'etcd', arguments)}\n"
    if "library" in arguments.parts:
        text += f"\nThe library, with a counter:\n\n{compare(measure_library, 'dragonboat', arguments)}\n"
    return text


def build(parts: list[str]) -> None:
    if shutil.which("go") is None:
        clusters.fail("the rivals are written in Go: add the directory that tools/install_go.sh prints to PATH")
    clusters.BUILT.mkdir(parents=True, exist_ok=True)
    programs.etcd_tools("etcd")
    source = clusters.DRIVERS / "etcd_load.cc"
    clusters.output_of(["g++", "-std=c++23", "-O2", "-o", clusters.BUILT / "etcd_load", source, "-lnghttp2"])
    if "library" in parts:
        clusters.output_of(["go", "build", "-C", libraries.RIVALS, "-o", f"{clusters.BUILT}/", "./dragonboat"])


def main() -> None:
    def links(text: str) -> list[Link]:
        return [Link.parse(word) for word in text.split(",")]

    parser = flags.new_parser("Compare zraft with etcd and dragonboat on slow links.")
    parser.add_argument("--links", type=links, default=LINKS, help=f"ms/Mbit/loss in %%; default: {LINKS}")
    parser.add_argument("--parts", type=lambda text: text.split(","), default=USUAL_PARTS,
                        help=f"of {','.join(PARTS)}; default: {USUAL_PARTS}")
    parser.add_argument("--seconds", type=float, default=5, help="of each load")
    parser.add_argument("--alone", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        clusters.fail(f"there is no part {', '.join(unknown)}: use {', '.join(PARTS)}")
    if not arguments.alone:
        build(arguments.parts)
        os.execvp(programs.ALONE[0], [*programs.ALONE, sys.executable, *sys.argv, "--alone"])
    if arguments.write:
        results.prepare_to_write()
    try:
        text = page(arguments)
    finally:
        shutil.rmtree(arguments.data, ignore_errors=True)
    results.report("Slow links", text, arguments.write)


if __name__ == "__main__":
    main()
