# SPDX-License-Identifier: Apache-2.0
#
# What a member and a client have in common: they write and read a group.
from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, TypeVar, cast

from ._calls import as_bytes, checked, milliseconds, result_of_command, results_of_commands, send, wait
from ._native import Member, Remote
from ._objects import Proxy

T = TypeVar("T")


class Group:
    """Writes and reads one group. This is the base class of `Member` and `Client`.

    Calls raise `Error` if they fail. Blocking ones end at Ctrl-C. A call that is interrupted or cancelled may still
    take effect. If very many calls are in flight, further ones wait for room, until their timeout.
    """

    _native: Member | Remote

    def proxy(self, kind: type[T], *, timeout: float = 10.0) -> T:
        """Returns an object with the marked methods of this class, which the group replicates.

        A call of a method ends like `propose` or `query`, or with the exception that the method has raised.
        """
        def call(is_command: bool, request: bytes, result_of: Callable[[bytes], Any]) -> Any:
            return result_of((self.propose if is_command else self.query)(request, timeout=timeout))

        return cast("T", Proxy(kind, call))

    def proxy_async(self, kind: type, *, timeout: float = 10.0) -> Any:
        """Like `proxy`, but the methods must be awaited."""
        async def call(is_command: bool, request: bytes, result_of: Callable[[bytes], Any]) -> Any:
            return result_of(await (self.propose_async if is_command else self.query_async)(request, timeout=timeout))

        return Proxy(kind, call)

    def propose(self, command: bytes, *, timeout: float = 10.0) -> bytes:
        """Lets the group apply a command, and returns its result. It is then on the disks of a majority.

        The command goes to the leader, wherever that is, and is retried until the timeout, but applied at most once.
        Raises `NotApplied` or `OutcomeUnknown`.
        """
        return result_of_command(wait(self._native.propose, as_bytes(command), milliseconds(timeout)))

    async def propose_async(self, command: bytes, *, timeout: float = 10.0) -> bytes:
        """Like `propose`. Many calls at a time share their disk writes."""
        return result_of_command(await send(self._native.propose, as_bytes(command), milliseconds(timeout)))

    def propose_many(self, commands: Iterable[bytes], *, timeout: float = 10.0) -> list[bytes]:
        """Proposes each command, and returns their results. It is the fastest way, but no transaction.

        Raises `SomeFailed`, which tells the outcome of each command.
        """
        return results_of_commands(wait(self._native.propose_many, list_of(commands), milliseconds(timeout)))

    async def propose_many_async(self, commands: Iterable[bytes], *, timeout: float = 10.0) -> list[bytes]:
        """Like `propose_many`."""
        return results_of_commands(await send(self._native.propose_many, list_of(commands), milliseconds(timeout)))

    def query(self, query: bytes = b"", *, timeout: float = 10.0) -> bytes:
        """Returns the answer of the leader's state machine, which has every command that was acknowledged before."""
        return checked(wait(self._native.query, as_bytes(query), milliseconds(timeout)))[2]

    async def query_async(self, query: bytes = b"", *, timeout: float = 10.0) -> bytes:
        """Like `query`."""
        return checked(await send(self._native.query, as_bytes(query), milliseconds(timeout)))[2]


def list_of(commands: Iterable[bytes]) -> list[bytes]:
    return [one if type(one) is bytes else as_bytes(one) for one in commands]
