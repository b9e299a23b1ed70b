# SPDX-License-Identifier: Apache-2.0
#
# How a request waits for its outcome, on a thread or in an event loop, and how its arguments and errors are converted.
import asyncio
import itertools
import math
import os
import sys
import threading
import traceback
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any, cast

from . import _native

SIGNAL_PAUSE = 0.05  # seconds until a blocking call notices Ctrl-C
IMPORTLIB = ("importlib._bootstrap", "_frozen_importlib")
TIMES = {"attempt_timeout", "busy_patience", "election_timeout", "heartbeat_interval", "hello_timeout",
         "machine_patience", "quiesce_after", "request_timeout", "slow_request", "snapshot_backup_age", "spare_after"}


class Error(Exception):
    """A call has failed. The message says why and what to do; `code` is a name for programs, such as "timeout"."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(code, text)
        self.code = code

    def __str__(self) -> str:
        return str(self.args[1])


class NotApplied(Error):
    """The command has had no effect, and never will. It is safe to propose it again."""


class NotLeader(NotApplied):
    """The command was for a term in which this member does not lead."""


class OutcomeUnknown(Error):
    """The command may have been applied, or may still be. If you propose it again, it may be applied twice."""


class SomeFailed(Error):
    """Not all commands of `propose_many` have succeeded. `outcomes` has the result or the `Error` of each."""

    outcomes: list[bytes | Error]


def text_of(data: bytes) -> str:
    return data.decode(errors="replace")


def checked(event: _native.Event) -> _native.Event:
    if event[1] is not None:
        raise Error(event[1], text_of(event[2]))
    return event


def error_of_command(event: _native.Event) -> Error:
    _, code, text, _ = event
    assert code is not None
    is_unknown = code == "timeout_unknown_outcome" or code == "too_large" and text.endswith(b"it was applied")
    return (OutcomeUnknown if is_unknown else NotLeader if code == "not_leader" else NotApplied)(code, text_of(text))


def result_of_command(event: _native.Event) -> bytes:
    if event[1] is None:
        return event[2]
    raise error_of_command(event)


def results_of_commands(event: _native.Event) -> list[bytes]:
    items: Any = result_of_command(event) or []
    if event[3] == 0:
        return cast("list[bytes]", items)
    outcomes = [one if isinstance(one, bytes) else error_of_command(one) for one in items]
    first = next(one for one in outcomes if isinstance(one, Error))
    failure = SomeFailed(first.code, f"{event[3]} of {len(outcomes)} commands have failed; the first: {first}")
    failure.outcomes = outcomes
    raise failure


def milliseconds(timeout: float) -> int:
    if not isinstance(timeout, (int, float)) or not timeout > 0:
        raise ValueError(f"the timeout is {timeout!r}: give a positive number of seconds")
    return math.ceil(min(timeout, 86_400) * 1000)


def as_bytes(data: bytes) -> bytes:
    return data if type(data) is bytes else bytes(memoryview(data))


def as_string(text: str | os.PathLike[str]) -> bytes:
    encoded = os.fsencode(text)
    if b"\0" in encoded:
        raise ValueError(f"{text!r} contains a null character")
    return encoded


def texts_of(name: str, value: Any) -> list[str | os.PathLike[str]]:
    if isinstance(value, (str, os.PathLike)):
        return [value]
    if isinstance(value, (int, float)):
        return [f"{value}s" if name in TIMES else str(value).lower()]
    if isinstance(value, Mapping):
        return [f"{key}={one}" for key, one in value.items()]
    items = list(value) if isinstance(value, Iterable) else [value]
    if all(isinstance(one, str) for one in items):
        return items or [""]
    raise TypeError(f"the option {name} cannot be {value!r}")


def options_of(**options: Any) -> list[bytes]:
    """Names and values in turns, as zraft_c_node.h describes them."""
    return [as_string(part) for name, value in options.items() if value is not None
            for text in texts_of(name, value) for part in (name, text)]


def refuse_in_callback() -> None:
    if _native.is_in_callback():
        raise RuntimeError("a state machine or on_change would wait for itself: make this call on another thread")


def wait(request: _native.Request, *arguments: Any, meanwhile: Callable[[], None] | None = None) -> _native.Event:
    refuse_in_callback()
    inbox = _native.Inbox()
    request(inbox, 0, *arguments)
    while not (events := inbox.take([], SIGNAL_PAUSE)):
        if meanwhile is not None:
            meanwhile()
    token, code, text, number = events[0]
    if code is not None and (why := import_deadlock()):
        text += f"; {why}".encode()
    return token, code, text, number


def import_deadlock() -> str:
    """Says so if a state machine waits for a module that this thread is importing."""
    for frame in sys._current_frames().values():
        if frame.f_code.co_name != "acquire" or frame.f_globals.get("__name__") not in IMPORTLIB:
            continue
        lock = frame.f_locals.get("self")
        is_machine = any(one.f_globals.get("__name__") == "zraft._machine" for one, _ in traceback.walk_stack(frame))
        if is_machine and getattr(lock, "owner", None) == threading.get_ident():
            return (f"a state machine imports {getattr(lock, 'name', 'a module')}, and waits until the import of that "
                    "module ends: make this call in a function that runs after the import")
    return ""


def signal_of(inbox: _native.Inbox) -> int:
    if (signal := inbox.open_signal()) < 0:
        raise Error("io", "cannot open an eventfd: close some files, or raise the limit (ulimit -n)")
    return signal


class LoopInbox:
    """Gives outcomes to the futures of one event loop. Only the loop keeps it alive."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.inbox = _native.Inbox()
        self.futures: dict[int, asyncio.Future[_native.Event]] = {}
        self.tokens = itertools.count()
        self.events: list[_native.Event] = []
        loop.add_reader(signal_of(self.inbox), self.deliver)

    def deliver(self) -> None:
        try:
            for event in self.inbox.take(self.events, 0):
                future = self.futures.get(event[0])
                if future is not None and not future.done():
                    future.set_result(event)
                self.futures.pop(event[0], None)
            self.events.clear()
        finally:
            if self.events:  # Ctrl-C has interrupted it
                self.loop.call_soon(self.deliver)


inboxes: weakref.WeakValueDictionary[int, LoopInbox] = weakref.WeakValueDictionary()  # by the id of the loop
os.register_at_fork(after_in_child=inboxes.clear)


def send(request: _native.Request, *arguments: Any) -> asyncio.Future[_native.Event]:
    refuse_in_callback()
    loop = asyncio.get_running_loop()
    own = inboxes.get(id(loop)) or inboxes.setdefault(id(loop), LoopInbox(loop))
    token = next(own.tokens)
    future = own.futures[token] = loop.create_future()
    request(own.inbox, token, *arguments)
    return future
