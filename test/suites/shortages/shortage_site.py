# SPDX-License-Identifier: Apache-2.0
#
# The three nodes of one seed, each with a small disk and little memory, and the ways to reach them.
import contextlib
import http.client
import json
import pathlib
import socket
import subprocess
import time
from typing import Any

from harness import wait
from harness.nodes import EtcdNode, Node, Server, initial_cluster
from harness.programs import BIN, need

DISK = "400M"
MEMORY = "96M"
QUOTA_BYTES = 24 << 20
NO_ANSWER = (OSError, http.client.HTTPException)

Json = dict[str, Any]


class Failure(Exception):
    pass


def request(address: str, path: str, body: Json | None = None, patience: float = 2) -> tuple[int, str]:
    """The status is 0 if there is no answer."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=patience)) as link:
            link.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body))
            answer = link.getresponse()
            return answer.status, answer.read().decode(errors="replace")
    except NO_ANSWER as error:
        return 0, str(error)


class Site:
    def __init__(self, place: pathlib.Path, has_etcd_flags: bool, has_quota: bool):
        self.place, self.has_etcd_flags, self.has_quota = place, has_etcd_flags, has_quota
        self.began = time.monotonic()
        self.nodes = [self.make_node(number) for number in (1, 2, 3)]
        self.down: set[str] = set()  # killed, stopped or suspended on purpose
        self.systemd = {node.name: socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for node in self.nodes}

    def make_node(self, number: int) -> Server:
        name, port = f"n{number}", 7100 + number
        variables = ["env", f"NOTIFY_SOCKET=@{name}"]
        node: Server
        if self.has_etcd_flags:
            flags = [f"--listen-metrics-urls=http://127.0.0.1:{port + 1000}"]
            flags += [f"--quota-backend-bytes={QUOTA_BYTES}"] * self.has_quota
            program = [*variables, f"ZRAFT_MEMORY_BYTES_MAX={MEMORY}", BIN / "zraftd", "etcd"]
            node = EtcdNode(name, self.place, program, flags, port)
        else:
            node = Node(name, port, self.place, [f"--memory_bytes_max={MEMORY}", "--election_timeout=1s"], variables)
            node.admin = f"127.0.0.1:{port + 1000}"
        node.etcd = f"127.0.0.1:{2300 + number}"
        node.data = self.disk_of(node) / "data"
        return node

    def disk_of(self, node: Server) -> pathlib.Path:
        return self.place / f"disk-{node.name}"

    @staticmethod
    def pages_of(node: Server) -> str:
        """The address of the metrics and the dashboard."""
        return f"127.0.0.1:{node.port + 1000}"

    def begin(self) -> None:
        self.tell(f"etcd's flags: {self.has_etcd_flags}; a quota: {self.has_quota}")
        members = [node for node in self.nodes if isinstance(node, EtcdNode)]
        for member in members:
            member.members = initial_cluster(members)
        for node in self.nodes:
            self.disk_of(node).mkdir()
            need(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "none", self.disk_of(node)])
            self.systemd[node.name].bind("\0" + node.name)
            node.start()
        if not self.has_etcd_flags:
            self.must("create", "kv", *(node.peer for node in self.nodes), "--revisions", "counted")
            self.must("store", "kv", "--quota", str(QUOTA_BYTES) if self.has_quota else "default")
        wait.until("the cluster is healthy", lambda: self.look("health")["healthy"])

    def tell(self, line: str) -> None:
        with open(self.place / "story", "a") as story:
            story.write(f"{time.monotonic() - self.began:6.2f} {line}\n")

    def running(self) -> list[Server]:
        return [node for node in self.nodes if node.name not in self.down]

    def check_processes(self) -> None:
        for node in self.running():
            if not node.is_running():
                raise Failure(f"{node.name} has ended with {node.started().returncode}: {node.log()[-600:]}")

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        hosts = ",".join(node.address for node in self.nodes)
        return subprocess.run([BIN / "zraft", "--hosts", hosts, *words], capture_output=True, text=True, check=False)

    def must(self, *words: str) -> None:
        if (ran := self.run("--timeout", "30", *words)).returncode != 0:
            raise Failure(f"zraft {' '.join(words)}: {ran.stderr}")

    def look(self, *words: str) -> Json:
        return dict(json.loads(self.run("--timeout", "2", "--output", "json", *words).stdout))

    def call(self, path: str, body: Json) -> Json:
        """A call of etcd's API, at any node and until it succeeds."""

        def attempt() -> list[Json]:
            for node in self.running():
                status, text = request(node.etcd, f"/v3/{path}", body, 10)
                if status == 200:
                    return [json.loads(text)]
            return []

        return wait.until(f"{path} succeeds", attempt, 60)[0]
