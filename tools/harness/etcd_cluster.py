# SPDX-License-Identifier: Apache-2.0
#
# Three nodes of zraft, or of etcd, that serve the etcd API. Debian's etcdctl finds their leader.
import json
import pathlib
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Sequence
from typing import Any

from . import wait
from .cluster import Cluster
from .nodes import EtcdNode, Node, Server
from .ports import free_address, free_port, is_listening
from .programs import etcd_tools, link_etcd

USUAL_PORT = 2379  # Some tests know no other.


class EtcdCluster(Cluster):
    """The data is in a temporary directory, and the logs stay in `logs`. The flags are for each node, `revisions` is
    for the group of zraft, and `is_durable` makes etcd wait for its disk."""

    def __init__(
        self, system: str, logs: pathlib.Path, *flags: str, revisions: str = "counted", is_durable: bool = False
    ):
        super().__init__(pathlib.Path(tempfile.mkdtemp(prefix=f"{system}-")))
        self.system, self.logs, self.revisions = system, logs, revisions
        self.restarting = threading.Lock()  # held by a thread that kills and starts nodes
        shutil.rmtree(logs, ignore_errors=True)
        logs.mkdir(parents=True)
        self.sync_flags = [] if is_durable else ["--unsafe-no-fsync"]
        first = free_address() if is_listening(USUAL_PORT) else f"127.0.0.1:{USUAL_PORT}"
        # The tests of python-etcd3 find the nodes by these names.
        self.usual_nodes = [self.new_node(f"pifpaf{number}", flags) for number in range(3)]
        self.usual_nodes[0].etcd = first
        self.lasting_endpoints = [node.etcd for node in self.usual_nodes]  # of nodes that nobody kills

    def new_node(self, name: str, flags: Sequence[str]) -> Server:
        if self.system == "etcd":
            return EtcdNode(name, self.place, [etcd_tools() / "etcd", "--log-level=error"], [*self.sync_flags, *flags])
        node = Node(name, free_port(), self.place, flags)
        node.etcd = free_address()
        return node

    def new_nodes(self) -> list[Server]:
        return self.usual_nodes

    def ready(self) -> None:
        if not self.etcd_nodes():
            self.create("kv", "--revisions", self.revisions)
        wait.until("there is a leader", self.leader)

    def keep_logs(self) -> None:
        for node in self.nodes:
            (self.logs / f"{node.name}.log").write_text(node.log())

    def start_again_empty(self, etcd_flags: Sequence[str] | None = None) -> None:
        """Replaces the cluster by a new one with the same addresses. With flags, zraftd runs under the name etcd."""
        with self.restarting:
            for node in self.nodes:
                node.kill()
                shutil.rmtree(node.data)
            self.nodes = self.usual_nodes
            if etcd_flags is not None:
                program, flags = [link_etcd(self.place / "bin", self.system)], [*self.sync_flags, *etcd_flags]
                self.nodes = [EtcdNode(one.name, self.place, program, flags, one.port, one.etcd) for one in self.nodes]
            self.start()

    def has_flags_of_a_test(self) -> bool:
        return self.nodes is not self.usual_nodes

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

    def leader(self) -> Server | None:
        for node in self.nodes:
            status = self.status_of(node.etcd) if node.is_running() else {}
            if status.get("leader") and status["leader"] == status["header"].get("member_id"):
                return node
        return None

    def make_leader(self, node: Server) -> None:
        """Waits until this node leads, and asks each other leader to hand over."""

        def leads() -> bool:
            leader = self.leader()
            if leader is not None and leader is not node:
                member = self.status_of(node.etcd).get("header", {}).get("member_id", 0)
                self.etcdctl(leader.etcd, "move-leader", f"{member:x}")
            return leader is node

        wait.until(f"{node.name} leads", leads)
