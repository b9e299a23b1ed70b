# SPDX-License-Identifier: Apache-2.0
#
# Three nodes of zraft, or of etcd, that serve the etcd API. A thread can kill their leader again and again.
from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
from collections.abc import Sequence
from typing import Any, Self

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path += [str(ROOT / "test/system"), str(ROOT / "bench")]
os.environ.setdefault("ZRAFT_BIN", str(ROOT / "build/release/bin"))
import clusters
import etcd_clients
import processes
import wait

__all__ = ["clusters", "processes", "wait"]  # for the files that import this one

BUILT = ROOT / "build/etcd"
USUAL_PORT = 2379  # Some tests know no other.
# Runs the command that follows in a network of its own. All its processes end with it.
ALONE = [
    "unshare",
    *([] if os.geteuid() == 0 else ["--map-root-user"]),
    *("--net", "--pid", "--kill-child", "--mount-proc"),
    *("sh", "-c", 'PATH=$PATH:/usr/sbin ip link set lo up && "$@"; exit', "-"),
]


def need(command: list[object], **more: object) -> str:
    """Runs a command that must succeed, and returns its output."""
    words = [str(word) for word in command]
    ran = subprocess.run(words, capture_output=True, text=True, check=False, **more)  # type: ignore[call-overload]
    if ran.returncode != 0:
        sys.exit(f"suites: {' '.join(map(str, command))}:\n{ran.stdout}{ran.stderr}")
    return str(ran.stdout)


def etcd_tools() -> pathlib.Path:
    """A directory with the real etcd, etcdctl and etcdutl. The first call builds them from their Go modules."""
    place = BUILT / f"programs-{clusters.ETCD}"
    for program, module in (("etcd", "server"), ("etcdctl", "etcdctl"), ("etcdutl", "etcdutl")):
        if not (place / program).exists():
            place.mkdir(parents=True, exist_ok=True)
            (place / "go.mod").write_text("module suites\n\ngo 1.26\n")
            need(["go", "get", f"go.etcd.io/etcd/{module}/v3@{clusters.ETCD}"], cwd=place)
            need(["go", "build", "-mod=mod", "-o", program, f"go.etcd.io/etcd/{module}/v3"], cwd=place)
    return place


def link_etcd(directory: pathlib.Path, system: str) -> pathlib.Path:
    """Makes the program `etcd` in this directory zraftd, or the real one."""
    program = processes.BIN / "zraftd" if system == "zraft" else etcd_tools() / "etcd"
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "etcd").unlink(missing_ok=True)
    (directory / "etcd").symlink_to(program)
    return directory / "etcd"


def etcd_port() -> int:
    with socket.socket() as probe:
        is_free = probe.connect_ex(("127.0.0.1", USUAL_PORT)) != 0
    return USUAL_PORT if is_free else int(processes.free_ports(1)[0])


class ZraftNode(processes.Node):
    def __init__(self, name: str, place: pathlib.Path, port: int, flags: Sequence[str], peer_port: int | None = None):
        super().__init__(name, peer_port or processes.free_ports(1)[0], place, flags)
        self.etcd = f"127.0.0.1:{port}"


class EtcdNode(ZraftNode):
    members = ""
    is_durable = False
    program: pathlib.Path | None = None  # another one than etcd

    def command(self) -> list[str]:
        client, peer = f"http://{self.etcd}", f"http://{self.address}"
        return [
            str(self.program or etcd_tools() / "etcd"),
            "--name",
            self.name,
            "--data-dir",
            str(self.data),
            "--log-level",
            "info" if self.program else "error",
            *([] if self.is_durable else ["--unsafe-no-fsync"]),
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            self.members,
            *self.flags,
        ]


class Cluster:
    """Runs while a `with` block does. Its data is in a temporary directory, and its logs stay in `logs`. The flags are
    for each node, `revisions` is for the group of zraft, and `is_durable` makes etcd wait for its disk."""

    def __init__(
        self, system: str, logs: pathlib.Path, *flags: str, revisions: str = "counted", is_durable: bool = False
    ):
        self.system, self.logs, self.revisions = system, logs, revisions
        self.restarting = threading.Lock()  # held by a thread that kills and starts nodes
        shutil.rmtree(logs, ignore_errors=True)
        logs.mkdir(parents=True)
        self.place = pathlib.Path(tempfile.mkdtemp(prefix=f"{system}-"))
        kind = {"zraft": ZraftNode, "etcd": EtcdNode}[system]
        # The tests of python-etcd3 find the nodes by these names.
        self.nodes = [
            kind(f"pifpaf{number}", self.place, port, flags)
            for number, port in enumerate((etcd_port(), *processes.free_ports(2)))
        ]
        EtcdNode.is_durable = is_durable
        self.endpoints = [node.etcd for node in self.nodes]
        self.lasting_endpoints = self.endpoints  # of nodes that nobody kills
        self.usual_nodes = self.nodes

    def __enter__(self) -> Self:
        EtcdNode.members = ",".join(f"{node.name}=http://{node.address}" for node in self.nodes)
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()
            (self.logs / f"{node.name}.log").write_text(node.log())
        shutil.rmtree(self.place, ignore_errors=True)

    def start(self) -> None:
        for node in self.nodes:
            node.start()
        if not isinstance(self.nodes[0], EtcdNode):
            self.zraft("create", processes.GROUP, *(node.peer for node in self.nodes), "--revisions", self.revisions)
        wait.until("there is a leader", self.leader)

    def start_again_empty(self, etcd_flags: Sequence[str] | None = None) -> None:
        """Replaces the cluster by a new one with the same addresses. With flags, zraftd runs under the name etcd."""
        with self.restarting:
            for node in self.nodes:
                node.kill()
                shutil.rmtree(node.data)
            self.nodes = self.usual_nodes
            if etcd_flags is not None:
                self.nodes = [self.as_etcd(node, etcd_flags) for node in self.nodes]
            self.start()

    def as_etcd(self, usual: ZraftNode, flags: Sequence[str]) -> EtcdNode:
        node = EtcdNode(usual.name, self.place, int(usual.etcd.rpartition(":")[2]), flags, usual.port)
        node.program = link_etcd(self.place / f"{node.name}.bin", self.system)
        return node

    def has_flags_of_a_test(self) -> bool:
        return self.nodes is not self.usual_nodes

    def swap(self, numbers: Sequence[int], system: str) -> None:
        """Stops these nodes of etcd together. Each starts with the same flags and the program of this system as soon
        as it has ended: etcd's leader may try for 7 seconds to hand over to a node that stops too."""
        nodes = [node for node in (self.nodes[number] for number in numbers) if isinstance(node, EtcdNode)]
        for node in nodes:
            node.signal(signal.SIGTERM)
        while nodes:
            node = wait.until("a node of etcd ends", lambda: next((one for one in nodes if not one.is_running()), None))
            nodes.remove(node)
            node.program = link_etcd(self.place / f"{node.name}.bin", system)
            node.start()

    def zraft(self, *arguments: str) -> str:
        hosts = ",".join(node.address for node in self.nodes)
        command = [str(processes.BIN / "zraft"), "--hosts", hosts, "--timeout", str(wait.PATIENCE), *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def call(self, path: str, **request: Any) -> dict[str, Any]:
        """Calls the first node in JSON, and returns the answer or the error."""
        return etcd_clients.call_in_json(self.endpoints[0], path, **request)

    def etcdctl(self, endpoint: str, *arguments: str) -> str:
        """The output, which is empty if the command fails."""
        return subprocess.run(
            ["etcdctl", "--endpoints", endpoint, "--command-timeout", "2s", *arguments],
            capture_output=True,
            text=True,
            check=False,
        ).stdout.strip()

    def status_of(self, endpoint: str) -> dict[str, Any]:
        found = json.loads(self.etcdctl(endpoint, "endpoint", "status", "--write-out", "json") or "[]")
        return found[0]["Status"] if found else {}

    def leader(self) -> processes.Node | None:
        for node in self.nodes:
            status = self.status_of(node.etcd) if node.is_running() else {}
            if status.get("leader") and status["leader"] == status["header"].get("member_id"):
                return node
        return None

    def make_leader(self, node: processes.Node) -> None:
        """Waits until this node leads, and asks each other leader to hand over."""

        def leads() -> bool:
            leader = self.leader()
            if leader is not None and leader is not node:
                member = self.status_of(node.etcd).get("header", {}).get("member_id", 0)
                self.etcdctl(leader.etcd, "move-leader", f"{member:x}")
            return leader is node

        wait.until(f"{node.name} leads", leads)


def start_restarter(cluster: Cluster, new_for: str, own_for: str) -> str:
    """Returns an address to which each test of another process sends its name and the flags of etcd that it wants, as
    a line of JSON. If the name matches `new_for`, the test gets a new cluster. If it matches `own_for`, that cluster
    has these flags, and no later test uses it. The answer is `new` or `used`."""

    class Restart(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            test, *flags = json.loads(self.rfile.readline())
            is_own = re.search(own_for, test)
            is_new = is_own or re.search(new_for, test) or cluster.has_flags_of_a_test()
            if is_new:
                cluster.start_again_empty(flags if is_own else None)
            self.wfile.write(b"new" if is_new else b"used")

    server = socketserver.TCPServer(("127.0.0.1", 0), Restart)
    # The thread never ends, because the nodes die with the thread that has started them.
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


class LeaderKiller(threading.Thread):
    """Kills the leader after each pause (seconds), and restarts it when there is a new one. Many clients know only the
    first node: if that one leads, it hands over before."""

    def __init__(self, cluster: Cluster, pause: float):
        super().__init__(daemon=True)
        self.cluster, self.pause = cluster, pause
        self.is_to_end = threading.Event()
        self.killed = 0

    def __enter__(self) -> Self:
        if self.pause:
            self.cluster.lasting_endpoints = self.cluster.endpoints[:1]
            self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_to_end.set()
        if self.pause:
            self.join()

    def run(self) -> None:
        while not self.is_to_end.wait(self.pause):
            with self.cluster.restarting:
                # A test with its own cluster may turn on authentication, and then no node names the leader.
                if not self.cluster.has_flags_of_a_test():
                    self.kill_leader()

    def kill_leader(self) -> None:
        first, second, _ = self.cluster.nodes
        leader = wait.until("there is a leader", self.cluster.leader)
        if leader is first:
            self.cluster.make_leader(second)
            leader = second
        leader.kill()
        self.killed += 1
        wait.until("there is a new leader", self.cluster.leader)
        leader.start()
