# SPDX-License-Identifier: Apache-2.0
#
# TCP proxies in front of the ports for peers, which make the links between chosen servers long, slow, or dead.
import contextlib
import os
import pathlib
import queue
import socket
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from . import wait
from .nodes import Server

CHUNK_BYTES = 16 << 10
CHUNKS_UNDER_WAY = 64  # of one connection and direction


@dataclass
class Way:
    """From one server to another. Its connections share the rate fairly, and lose nothing."""

    delay: float = 0  # seconds
    bytes_per_second: float = float("inf")
    is_cut: bool = False
    free_at: float = 0


@dataclass
class Relayed:
    """One connection. While it hangs, the proxy passes nothing on, and its machine still acknowledges the packets."""

    names: tuple[str, str]  # the server that has dialled, and the other
    ends: tuple[socket.socket, socket.socket]
    hangs: bool = False
    closed: threading.Event = field(default_factory=threading.Event)

    def close(self) -> None:
        self.closed.set()
        for end in self.ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


def in_background(work: Callable[..., object], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def owner_of(port: int, servers: Sequence[Server]) -> Server | None:
    """The server that has dialled from this port."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for server in filter(Server.is_running, servers):
        for file in pathlib.Path(f"/proc/{server.started().pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(file) in sockets:
                    return server
    return None


class Relays:
    """They end with their process. Each server must tell the others the address that address_of() returns."""

    def __init__(self, servers: Sequence[Server]):
        self.servers = servers
        self.ways = {(one.name, other.name): Way() for one in servers for other in servers}
        self.connections: list[Relayed] = []
        self.listeners = {server.name: socket.create_server(("127.0.0.1", 0)) for server in servers}
        for server in servers:
            in_background(self.accept, server)

    def address_of(self, server: Server) -> str:
        return f"127.0.0.1:{self.listeners[server.name].getsockname()[1]}"

    def between(self, one: Server, others: Sequence[Server]) -> list[Way]:
        return [self.ways[pair] for other in others for pair in ((one.name, other.name), (other.name, one.name))]

    def accept(self, target: Server) -> None:
        while True:
            near, (_, port) = self.listeners[target.name].accept()
            try:
                far = socket.create_connection(("127.0.0.1", target.port))
                source = owner_of(port, self.servers) or target
            except OSError:
                near.close()
                continue
            relayed = Relayed((source.name, target.name), (near, far))
            self.connections = [one for one in self.connections if not one.closed.is_set()] + [relayed]
            in_background(self.read, relayed, self.ways[source.name, target.name], near, far)
            in_background(self.read, relayed, self.ways[target.name, source.name], far, near)

    def read(self, relayed: Relayed, way: Way, source: socket.socket, sink: socket.socket) -> None:
        chunks: queue.Queue[tuple[float, bytes]] = queue.Queue(CHUNKS_UNDER_WAY)
        in_background(self.write, relayed, way, chunks, sink)
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK_BYTES):
                way.free_at = sent = max(way.free_at, time.monotonic()) + len(data) / way.bytes_per_second
                relayed.closed.wait(sent - time.monotonic())
                chunks.put((sent + way.delay, data))
        chunks.put((0, b""))

    @staticmethod
    def write(relayed: Relayed, way: Way, chunks: queue.Queue[tuple[float, bytes]], sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while not relayed.closed.is_set():
                due, data = chunks.get()
                relayed.closed.wait(due - time.monotonic())
                while (relayed.hangs or way.is_cut) and not relayed.closed.wait(wait.PAUSE):
                    pass
                if not data:
                    break
                sink.sendall(data)
        relayed.close()
