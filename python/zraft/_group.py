# SPDX-License-Identifier: Apache-2.0
#
# What a member and a client have in common: they write and read a group.
import asyncio
import contextlib
import time
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, cast

from ._calls import (
    Error,
    NotApplied,
    as_bytes,
    checked,
    milliseconds,
    result_of_command,
    results_of_commands,
    send,
    wait,
)
from ._native import Member, Remote
from ._objects import MARKER, Call, ObjectMachine, Proxy

if TYPE_CHECKING:
    from ._native import Event

FORMS_MAX = 1_000  # that are remembered; a method may take any keywords
TIME_LEFT_MIN = 0.001  # seconds


class Group:
    """Writes and reads one group. This is the base class of `Member` and `Client`.

    Calls raise `Error` if they fail. Blocking ones end at Ctrl-C. A call that is interrupted or cancelled may still
    take effect. If very many calls are in flight, further ones wait for room, until their timeout.
    """

    _native: Member | Remote
    _tried: frozenset[object] = frozenset()  # the forms of calls that have passed their trial; see _objects.py

    def proxy[T](self, kind: type[T], *, timeout: float = 10.0) -> T:
        """Returns an object with the marked methods of this class, which the group replicates.

        A call of a method ends like `propose` or `query`, or with the exception that the method has raised.
        """
        def send_call(call: Call) -> Any:
            if not call.is_command:
                return call.result_of(self.query(call.request, timeout=timeout))
            left = timeout
            if self._needs_trial(call):
                begun = time.monotonic()
                with as_not_applied():
                    self._end_trial(call, self.query(MARKER + call.request, timeout=timeout))
                left = max(TIME_LEFT_MIN, begun + timeout - time.monotonic())
            return call.result_of(self.propose(call.request, timeout=left))

        return cast("T", Proxy(kind, send_call))

    def proxy_async(self, kind: type, *, timeout: float = 10.0) -> Any:
        """Like `proxy`, but the methods must be awaited."""
        trials: dict[object, asyncio.Future[Event]] = {}  # in progress; gathered calls of one form share theirs

        async def send_call(call: Call) -> Any:
            if not call.is_command:
                return call.result_of(await self.query_async(call.request, timeout=timeout))
            left = timeout
            if self._needs_trial(call):
                deadline, key = time.monotonic() + timeout, (asyncio.get_running_loop(), call.form)
                while call.form not in self._tried:
                    if is_own := key not in trials:
                        trials[key] = send(self._native.query, MARKER + call.request, milliseconds(left))
                        trials[key].add_done_callback(lambda _: trials.pop(key))
                    answer = await asyncio.shield(trials[key])
                    left = max(TIME_LEFT_MIN, deadline - time.monotonic())
                    if is_own or answer[1] is None or left == TIME_LEFT_MIN:  # another call may have failed by itself
                        with as_not_applied():
                            self._end_trial(call, checked(answer)[2])
            return call.result_of(await self.propose_async(call.request, timeout=left))

        return Proxy(kind, send_call)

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

    def _own_object(self) -> ObjectMachine | None:
        return None

    def _needs_trial(self, call: Call) -> bool:
        """A member tries the call itself, at once, so that its commands keep their order."""
        if call.form in self._tried:
            return False
        if (own := self._own_object()) is not None:
            self._end_trial(call, own.query(MARKER + call.request))
        return own is None

    def _end_trial(self, call: Call, answer: bytes) -> None:
        if not answer.startswith(MARKER):
            raise NotApplied("unsupported", "the group replicates no object with marked methods: use propose")
        if answer != MARKER:
            raise NotApplied("unsupported", answer[1:].decode(errors="replace"))
        if call.form not in self._tried:
            self._tried = (self._tried if len(self._tried) < FORMS_MAX else frozenset()) | {call.form}


@contextlib.contextmanager
def as_not_applied() -> Iterator[None]:
    try:
        yield
    except Error as error:
        raise NotApplied(error.code, str(error)) from None


def list_of(commands: Iterable[bytes]) -> list[bytes]:
    return [one if type(one) is bytes else as_bytes(one) for one in commands]
