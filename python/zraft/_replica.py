# SPDX-License-Identifier: Apache-2.0
#
# One node with one group, in one call.
import os
from collections.abc import Callable, Iterable
from typing import Any, Self, Unpack

from ._member import Member, View
from ._node import Node
from ._options import IfUnlisted, NodeOptions


class Replica[T](Member):
    """The member that `replicate` has started. Use it in `with`, or call `close`."""

    def __init__(self, member: Member, kind: type[T]) -> None:
        super().__init__(member.node, member.group, member._native)
        self._kind = kind
        self._proxies: dict[bool, Any] = {}

    @property
    def object(self) -> T:
        """Has the marked methods of the class; see `proxy`."""
        made: T = self._proxies.get(False) or self._proxies.setdefault(False, self.proxy(self._kind))
        return made

    @property
    def object_async(self) -> Any:
        """Like `object`, but the methods must be awaited."""
        return self._proxies.get(True) or self._proxies.setdefault(True, self.proxy_async(self._kind))

    def wait(self) -> None:
        """Serves until `close`; see `Node.wait`."""
        self.node.wait()

    async def wait_async(self) -> None:
        """Like `wait`."""
        await self.node.wait_async()

    def close(self) -> None:
        """Stops the node; see `Node.close`."""
        self.node.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: Any) -> None:  # noqa: PYI036  # `object` is the property here
        self.close()


def replicate[T](kind: type[T], name: str, peers: Iterable[str], data_dir: str | os.PathLike[str], *,
                 group: str = "main", listen: str | None = None, if_unlisted: IfUnlisted = "fail",
                 timeout: float = 60.0, on_change: Callable[[View], object] | None = None,
                 **options: Unpack[NodeOptions]) -> Replica[T]:
    """Starts a node with a member of one group, and returns when the group has a leader. Call it at every start.

    It blocks, so under asyncio call it before the event loop runs, or with `asyncio.to_thread`.

    kind         a class with marked methods (see `command`), or a `StateMachine`
    name         of this node
    peers        the first members, each "name@host:port", and this node. The first ones must all run to form the group
    data_dir     is created if it does not exist
    listen       "host:port", if it differs from the address of this node in `peers`
    if_unlisted  "join" adds this node to a group that exists; see `GroupOptions`
    on_change    see `Node.member`
    options      see `NodeOptions`
    """
    if not isinstance(name, str):
        raise TypeError(f'the name of the node is {name!r}: give a text, such as "{name}"')
    peers = peers.split(",") if isinstance(peers, str) else list(peers)
    addresses = dict(peer.partition("@")[::2] for peer in peers)
    if not addresses.get(name):
        raise ValueError(f'no peer has the name of this node: add "{name}@HOST:PORT" to the peers')
    if listen is not None:
        options.setdefault("advertised", addresses[name])
    node = Node(name, listen or addresses[name], data_dir, {group: kind}, **options).start()
    try:
        replica = Replica(node.member(group, on_change), kind)
        replica.ensure_group(peers, timeout=timeout, if_unlisted=if_unlisted)
    except BaseException:
        node.close()
        raise
    return replica
