# SPDX-License-Identifier: Apache-2.0
#
# The state machine of a program, and how native.cc calls it.
import contextlib
import contextvars
import inspect
import logging
import os
import traceback
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from . import _native

LINE_MAX = 500  # characters in each line of an error


class StateMachine(Protocol):
    """The methods that your class needs. It need not derive from this one.

    Each member has an instance, and all get the same commands in the same order. So the state and the results must
    follow from the commands alone. At each start, a new instance gets the newest snapshot and the later commands. The
    methods run one at a time on threads of the node, not always the same one. They may be slow, but must not call the
    node and wait.

    Add two more methods. Without them the whole log stays in memory, and writes stop when it has 4 GiB:

        def snapshot(self) -> bytes: ...              # returns the whole state
        def restore(self, state: bytes) -> None: ...  # replaces it by one from this or another member
    """

    def apply(self, command: bytes, /) -> bytes | None:
        """Applies a command, and returns the result for its caller; None is b"".

        An exception stops this member until its node starts again. Every member gets the same command, so answer an
        invalid one with a result.
        """

    def query(self, query: bytes, /) -> bytes | None:
        """Reads the state without changing it. An exception fails only this query."""


class Command(NamedTuple):
    """Where a command stands in the log. It is the same at all members."""

    index: int  # type: ignore[assignment]  # rises with each command, possibly with gaps
    term: int
    time: float  # seconds; it never goes back, and is no date
    program_version: int


def current_command() -> Command:
    """Inside `apply`: describes the command. Its `time` is the only clock that a state machine may use."""
    if (running := _native.running_command()) is None:
        raise RuntimeError("current_command() works only inside apply()")
    index, term, time_ns, program_version = running
    return Command(index, term, time_ns / 1e9, program_version)


def check_methods(machine: Any) -> None:
    has = {name: callable(getattr(machine, name, None)) for name in ("apply", "query", "snapshot", "restore")}
    if not has["apply"] or not has["query"] or has["snapshot"] != has["restore"]:
        raise TypeError(f"{machine!r} needs the methods apply and query, and both or neither of snapshot and restore")
    if any(inspect.iscoroutinefunction(getattr(machine, name, None)) for name in has):
        raise TypeError(f"the methods of {machine!r} run on threads of the node: define them without async")


def status_of(error: BaseException) -> int:
    """The exit status of a process that ends with this exception."""
    if isinstance(error, SystemExit) and isinstance(error.code, int | None):
        return error.code or 0
    traceback.print_exception(error)
    return 1


def report(log: logging.Logger, group: str, name: str, error: BaseException) -> str:
    """Logs an exception, and returns the text for the node. The caller of a query is not shown the program's code."""
    if not _native.is_in_callback():  # the callback has forked, and this is the child
        os._exit(status_of(error))
    lines = [f"{name}() raised " + "".join(traceback.format_exception_only(error))]
    if name != "query":
        lines += traceback.format_exception(error)
    with contextlib.suppress(BaseException):  # of a handler of the program
        log.log(logging.DEBUG if name == "query" else logging.ERROR, "group %s: %s() raised an exception", group, name,
                exc_info=error)
    text = "\n".join(line[:LINE_MAX] for line in "".join(lines).splitlines())
    return text.encode(errors="backslashreplace").decode().replace("\0", "\\0")


class Machine:
    """A call returns the bytes that a method gives, the text of its exception, or None if there is no such method."""

    def __init__(self, factory: Callable[[], StateMachine], group: str, log: logging.Logger) -> None:
        self.group, self.log = group, log
        # The state of a thread lasts for one batch, and members have different batches. `decimal` would depend on that.
        self.run = contextvars.Context().run
        self.instance = self.run(factory)
        check_methods(self.instance)

    def __call__(self, name: str, data: bytes) -> bytes | str | None:
        try:
            if name == "apply":
                result = self.run(self.instance.apply, data)
            elif (method := getattr(self.instance, name, None)) is None:
                return None
            else:
                result = self.run(method) if name == "snapshot" else self.run(method, data)
            if type(result) is bytes:
                return result
            if name == "restore" or result is None and name != "snapshot":
                return b""
            if not isinstance(result, (bytes, bytearray, memoryview)):
                raise TypeError(f"{name}() must return bytes, not {type(result).__name__}")
            return bytes(result)
        except BaseException as error:  # noqa: BLE001  # also SystemExit, which ends nothing on this thread
            return report(self.log, self.group, name, error)
