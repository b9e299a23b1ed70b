# SPDX-License-Identifier: Apache-2.0
#
# Ports on loopback that no other test or benchmark gets, even if several run at once.
import random
import socket
from collections.abc import Iterator

# Below the range for outgoing connections, because such a connection could take the port of a stopped node.
PORT_BLOCKS = range(20000, 32000, 20)


def can_bind(probe: socket.socket, port: int) -> bool:
    try:
        probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def own_ports() -> Iterator[int]:
    """Ports that no other process gets, each once. A process owns a block of ports if it has bound the first one."""
    for first in random.sample(PORT_BLOCKS, len(PORT_BLOCKS)):
        with socket.socket() as owner:
            if not can_bind(owner, first):
                continue
            owner.detach()  # It stays bound until the process ends.
        yield from range(first + 1, first + PORT_BLOCKS.step)


PORTS = own_ports()


def free_port() -> int:
    while True:
        port = next(PORTS)
        with socket.socket() as probe:
            if can_bind(probe, port):
                return port


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])
