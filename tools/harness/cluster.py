# SPDX-License-Identifier: Apache-2.0
#
# Nodes that run while a `with` block does, with their data in one directory that is removed afterwards.
import contextlib
import pathlib
import shutil
import signal
import subprocess
import sys
from collections.abc import Sequence
from typing import Self

from . import wait
from .nodes import EtcdNode, Server, initial_cluster
from .programs import BIN, output_of


class Cluster:
    """A subclass says in new_nodes() what runs, and waits in ready() until it serves."""

    binaries = BIN  # the directory of zraft
    ending = signal.SIGKILL  # for the nodes, at the end of the block
    patience = wait.PATIENCE  # seconds for a call of zraft, and for the end of a swapped node

    def __init__(self, place: pathlib.Path):
        self.place = place
        self.nodes: list[Server] = []
        shutil.rmtree(place, ignore_errors=True)
        place.mkdir(parents=True)

    def new_nodes(self) -> list[Server]:
        raise NotImplementedError

    def ready(self) -> None:
        pass

    def __enter__(self) -> Self:
        try:
            self.nodes = self.new_nodes()
            self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, *_: object) -> None:
        running = [node for node in self.nodes if node.is_running()]
        for node in running:
            node.signal(self.ending)
        for node in running:
            with contextlib.suppress(subprocess.TimeoutExpired):
                node.ended()
            node.kill()
        self.keep_logs()
        shutil.rmtree(self.place, ignore_errors=True)

    def keep_logs(self) -> None:
        """Called when all nodes have ended, before their files are removed."""

    def start(self) -> None:
        for member in self.etcd_nodes():
            member.members = initial_cluster(self.etcd_nodes())
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.await_port(node.port)
        self.ready()

    def etcd_nodes(self) -> list[EtcdNode]:
        return [node for node in self.nodes if isinstance(node, EtcdNode)]

    @property
    def endpoints(self) -> list[str]:
        return [node.etcd for node in self.nodes]

    def hosts(self) -> str:
        return ",".join(node.address for node in self.nodes)

    def pids(self) -> list[int]:
        return [node.started().pid for node in self.nodes]

    def zraft(self, *words: object) -> str:
        return output_of([self.binaries / "zraft", "--hosts", self.hosts(), "--timeout", self.patience, *words])

    def create(self, group: str, *flags: str) -> None:
        self.zraft("create", group, *(node.peer for node in self.nodes), *flags)

    def swap(self, numbers: Sequence[int], program: Sequence[object], ending: int = signal.SIGTERM) -> None:
        """Ends these nodes of etcd together. Each is launched with the same flags and the new program as soon as it has
        ended: etcd's leader may try for 7 seconds to hand over to a node that stops too."""
        nodes = [self.etcd_nodes()[number] for number in numbers]
        for node in nodes:
            node.signal(ending)
        while nodes:
            for node in wait.until("etcd ends", lambda: [one for one in nodes if not one.is_running()], self.patience):
                nodes.remove(node)
                node.program = program
                node.launch()
