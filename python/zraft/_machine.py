# SPDX-License-Identifier: Apache-2.0
#
# The state machine of a program, and how native.cc calls it.
import contextlib
import contextvars
import inspect
import logging
import os
import traceback
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Protocol

from . import _native
from ._objects import ObjectMachine, interface_of

LINE_MAX = 500  # characters in each line of an error
REUSED = ("the backend has returned an instance that it had returned before, so commands would count twice: let it "
          "make a new one each time, and read that through Member.machine")


class StateMachine(Protocol):
    """The methods of a class that encodes its commands itself. It need not derive from this one.

    Each member has an instance, and all get the same commands in the same order. So the state and the results must
    follow from the commands alone. At each start, a new instance gets the newest snapshot and the later commands. The
    methods run one at a time on threads of the node, not always the same one. They may be slow, but must not call the
    node and wait.

    Add two more methods. Without them the whole log stays in memory, and writes stop when it has 4 GiB:

        def snapshot(self) -> bytes: ...              # returns the whole state
        def restore(self, state: bytes) -> None: ...  # replaces it by one from this or another member

    Commands wait for `snapshot`. If the state is large, copy it there, and return an iterator that encodes the copy in
    pieces. It runs on another thread, beside later commands. `restore` gets all pieces in one.
    """

    def apply(self, command: bytes, /) -> bytes | None:
        """Applies a command, and returns the result for its caller; None is b"".

        An exception stops this member until its node starts again. Every member gets the same command, so answer an
        invalid one with a result.
        """

    def query(self, query: bytes, /) -> bytes | None:
        """Reads the state without changing it. An exception fails only this query."""


def check_methods(machine: Any) -> None:
    if interface_of(machine if inspect.isclass(machine) else type(machine)) is not None:
        return
    has = {name: callable(getattr(machine, name, None)) for name in ("apply", "query", "snapshot", "restore")}
    if not has["apply"] or not has["query"] or has["snapshot"] != has["restore"]:
        raise TypeError(f"{machine!r} needs the methods apply and query, and both or neither of snapshot and restore; "
                        "or methods that are marked by zraft.command")
    if inspect.isgeneratorfunction(getattr(machine, "snapshot", None)):
        raise TypeError(f"snapshot of {machine!r} would run beside later commands: let it copy the state, and return a "
                        "generator")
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


def state_machine_of(instance: Any) -> Any:
    check_methods(instance)
    interface = interface_of(type(instance))
    return instance if interface is None else ObjectMachine(instance, interface)


def bytes_of(name: str, result: Any) -> bytes:
    if not isinstance(result, (bytes, bytearray, memoryview)):
        raise TypeError(f"{name}() must return bytes, not {type(result).__name__}")
    return bytes(result)


def result_of(name: str, result: Any) -> bytes:
    return b"" if result is None else bytes_of(name, result)


def pieces_of(snapshot: Any) -> Iterator[bytes]:
    """Returns the pieces in a result of snapshot(). Leaves out empty pieces, because b"" marks the end."""
    is_whole = isinstance(snapshot, (bytes, bytearray, memoryview, str, dict)) or not isinstance(snapshot, Iterable)
    pieces = [bytes_of("snapshot", snapshot)] if is_whole else snapshot
    return filter(None, (bytes_of("snapshot", piece) for piece in pieces))


class Use:
    """Remembers that a backend has returned an instance, for as long as the instance lives."""

    by_id: dict[int, Use] = {}  # noqa: RUF012

    def __init__(self, instance: Any) -> None:
        self.machine: Callable[[], Machine | None] = lambda: None
        self.has_state = False
        Use.by_id[id(instance)] = self
        try:
            weakref.finalize(instance, Use.by_id.pop, id(instance), None)
        except TypeError:  # no weak reference is possible; keep the instance, so that no other one gets its id
            self.instance = instance


class Machine:
    """A call returns the bytes that a method gives, the text of its exception, or None if there is no such method."""

    def __init__(self, factory: Callable[[], Any], owner: str, group: str, log: logging.Logger,
                 run_beside_import: Callable[[Callable[[], Any]], Any]) -> None:
        self.owner, self.group, self.log, self.run_beside_import = owner, group, log, run_beside_import
        # The state of a thread lasts for one batch, and members have different batches. `decimal` would depend on that.
        self.run = contextvars.Context().run
        self.instance = run_beside_import(lambda: self.run(factory))
        self.use = Use.by_id.get(id(self.instance)) or Use(self.instance)
        earlier = self.use.machine()
        if earlier is not None and (earlier.owner, earlier.group) != (owner, group):
            raise TypeError(REUSED)
        self.use.machine = weakref.ref(self)
        self.is_outdated = self.use.has_state  # until a snapshot replaces the earlier state
        self.methods = state_machine_of(self.instance)

    def refuse_outdated(self) -> None:
        if self.is_outdated:
            raise TypeError(REUSED)

    def apply(self, command: bytes) -> bytes | str:
        try:
            self.refuse_outdated()
            self.use.has_state = True
            result = self.run(self.methods.apply, command)
            return result if type(result) is bytes else result_of("apply", result)
        except BaseException as error:  # noqa: BLE001  # also SystemExit, which ends nothing on this thread
            return self.fail("apply", error)

    def __call__(self, name: str, data: bytes) -> bytes | str | None:
        try:
            if (method := getattr(self.methods, name, None)) is None:
                return None
            if name == "query":
                self.refuse_outdated()
                return result_of(name, self.run(method, data))
            self.use.has_state = True
            self.run_beside_import(lambda: self.run(method, data))
            self.is_outdated = False
            return b""
        except BaseException as error:  # noqa: BLE001
            return self.fail(name, error)

    def snapshot(self) -> Callable[[], bytes | str] | str | None:
        """Returns a function that gives the next piece, and b"" after the last one."""
        if (method := getattr(self.methods, "snapshot", None)) is None:
            return None
        log, group, run = self.log, self.group, contextvars.Context().run  # the task does not keep the machine alive
        try:
            self.refuse_outdated()
            pieces = pieces_of(self.run(method))
        except BaseException as error:  # noqa: BLE001
            return self.fail("snapshot", error)

        def next_piece() -> bytes | str:
            try:
                return run(next, pieces, b"")
            except BaseException as error:  # noqa: BLE001
                return report(log, group, "snapshot", error)

        return next_piece

    def fail(self, name: str, error: BaseException) -> str:
        return report(self.log, self.group, name, error)
