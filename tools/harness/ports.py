# SPDX-License-Identifier: Apache-2.0
#
# Ports on loopback that no other test or benchmark gets, even if several run at once.
import contextlib
import random
import socket
from collections.abc import Iterator

# Below the range for outgoing connections, because such a connection could take the port of a stopped node. Shell
# scripts cannot own a block, so they use ports below these.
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


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        return can_bind(probe, port)


def take_blocks(*firsts: int) -> bool:
    """Takes all or none. A process owns a block of ports if it has bound the first one."""
    with contextlib.ExitStack() as closing:
        owners = {first: closing.enter_context(socket.socket()) for first in firsts}
        if not all(first in PORT_BLOCKS and can_bind(owner, first) for first, owner in owners.items()):
            return False
        for owner in owners.values():
            owner.detach()  # It stays bound until the process ends.
    return True


def own_ports() -> Iterator[int]:
    """Ports that no other process gets, each once."""
    for first in random.sample(PORT_BLOCKS, len(PORT_BLOCKS)):
        if take_blocks(first):
            yield from range(first + 1, first + PORT_BLOCKS.step)


def own_prefix(*distances: int) -> int:
    """The first digits of nine own ports, which end in 1 to 9. The ports at these distances from them are own too."""
    for first in random.sample(PORT_BLOCKS, len(PORT_BLOCKS)):
        blocks = [first + distance for distance in (0, *distances)]
        if take_blocks(*blocks) and all(is_free(block + last) for block in blocks for last in range(1, 10)):
            return first // 10
    raise OSError("no block of ports is free")


PORTS = own_ports()


def free_port() -> int:
    return next(filter(is_free, PORTS))


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])
