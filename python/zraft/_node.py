# SPDX-License-Identifier: Apache-2.0
#
# The life of a node. zraft/host/embed.h has the exact rules.
import asyncio
import atexit
import concurrent.futures
import contextlib
import functools
import inspect
import logging
import os
import queue
import select
import sys
import threading
import time
import types
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Unpack

from . import _calls, _native
from ._calls import as_string, checked, milliseconds, send, text_of, wait
from ._machine import Machine, check_methods, report
from ._member import Member, View, view_of
from ._options import NodeOptions

LEVELS = (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)
STOPPED = len(LEVELS)  # the token that ends the lines of a node's log
MACHINE_PATIENCE = 30.0  # seconds; far above the library's default, because a busy interpreter pauses state machines
EXIT_PATIENCE = 3.0  # seconds that the end of the interpreter waits for state machines
LOG_PATIENCE = 0.5  # seconds that close() waits for the last lines; its caller may hold a lock of `logging`

running: set[Node] = set()  # their threads borrow what they own
abandoned: list[Node] = []  # the same, but the interpreter ends, and a state machine keeps them from stopping
interpreter_ends = threading.Event()


class Node:
    """Runs the members of this process, with their threads, their port and their data directory.

    Use it in `with` or `async with`, or call `start` and `close`. It logs to the logger "zraft.NAME". A node that is
    never closed runs until the interpreter ends. A child of `fork` has no node: there, all calls raise `Error`.

    name      of this node in "name@host:port"; it cannot change
    listen    "host:port". Without the options `tls_cert`, `tls_key` and `tls_ca`, whoever reaches it can do everything
    data_dir  is created if it does not exist
    backends  by name: classes, or functions without arguments, that make a new, empty object. The object has marked
              methods (see `command`), or is a `StateMachine`
    options   see `NodeOptions`
    """

    def __init__(self, name: str, listen: str, data_dir: str | os.PathLike[str],
                 backends: Mapping[str, Callable[[], object]], **options: Unpack[NodeOptions]) -> None:
        if not isinstance(backends, Mapping) or not all(map(callable, backends.values())):
            raise TypeError('backends must be a dictionary of classes, such as {"counter": Counter}')
        if "catch_signals" in options:
            raise TypeError("catch_signals would hide signals from Python: use the module signal")
        for factory in filter(inspect.isclass, backends.values()):
            check_methods(factory)
        if options.get("machine_patience") is None:
            options["machine_patience"] = MACHINE_PATIENCE
        self._options = _calls.options_of(name=name, listen=listen, data_dir=data_dir, **options)
        self._directory = os.path.abspath(data_dir)
        self._importer: Callable[[Callable[[], None]], object] | None = None  # see _run_beside_import
        self._factories = {as_string(key): functools.partial(self._create, one) for key, one in backends.items()}
        self._log = logging.getLogger(f"zraft.{name}")
        self._machines: weakref.WeakValueDictionary[str, Machine] = weakref.WeakValueDictionary()
        self._members: dict[str, Member] = {}  # those without on_change
        self._callbacks: list[object] = []
        self._native_node = _native.Node()
        self._lines, self._ending = _native.Inbox(), _native.Inbox()
        self._end: list[_native.Event] = []
        self._has_begun = threading.Lock()  # the first start takes it for ever
        self._is_waited_for = threading.Lock()  # the same, for the first wait
        self._logger = threading.Thread(target=self._write_log, name=f"zraft-log-{name}", daemon=True)

    def start(self) -> Node:
        """Opens the port and the directory, and waits until each member runs or has failed. A node starts once."""
        tasks: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()

        def run_tasks() -> None:
            while not tasks.empty():
                tasks.get()()

        with self._starting(tasks.put):
            checked(wait(self._start, meanwhile=run_tasks))
        return self

    async def start_async(self) -> Node:
        """Like `start`."""
        with self._starting(asyncio.get_running_loop().call_soon_threadsafe):
            checked(await send(self._start))
        return self

    def close(self) -> None:
        """Ends all calls, and releases the port and the directory. In a callback, it does not wait for that."""
        if self._stop_soon() and not _native.is_in_callback():
            checked(wait(self._handle.stop))
            if self._logger.is_alive() and threading.current_thread() is not self._logger:
                self._logger.join(LOG_PATIENCE)
            running.discard(self)

    async def close_async(self) -> None:
        """Like `close`."""
        if self._stop_soon():
            checked(await send(self._handle.stop))

    __enter__, __aenter__ = start, start_async

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aexit__(self, *_: object) -> None:
        await self.close_async()

    @property
    def address(self) -> str:
        """The "host:port" at which the node listens, with the actual port if `listen` has port 0."""
        return self._handle.address()

    def member(self, group: str, on_change: Callable[[View], object] | None = None) -> Member:
        """Returns a handle for a group, which need not exist yet. The handle lasts as long as the node.

        `on_change` gets the present view and then each later one, in order, on a thread of the node. It should return
        soon, and must not call the node and wait.
        """
        if on_change is not None and (not callable(on_change) or inspect.iscoroutinefunction(on_change)):
            raise TypeError("on_change must be a plain function; it can call loop.call_soon_threadsafe()")
        if on_change is None and group in self._members:
            return self._members[group]
        on_view = () if on_change is None else (functools.partial(self._show, group, on_change),)
        self._callbacks += on_view
        inbox = _native.Inbox()
        member = Member(self, group, self._handle.member(inbox, 0, as_string(group), on_view))
        checked(inbox.take([], 0)[0])
        return member if on_view else self._members.setdefault(group, member)

    def metrics(self) -> str:
        """Returns the metrics of the node and all its members, in the text format of Prometheus."""
        return text_of(checked(wait(self._handle.metrics))[2])

    async def metrics_async(self) -> str:
        """Like `metrics`."""
        return text_of(checked(await send(self._handle.metrics))[2])

    def wait(self) -> None:
        """Serves until `close`. Raises `Error` if the disk fails, or if the last member does and has no `on_change`."""
        while not self._has_ended():
            time.sleep(_calls.SIGNAL_PAUSE)

    async def wait_async(self) -> None:
        """Like `wait`."""
        while not self._has_ended():
            await asyncio.sleep(_calls.SIGNAL_PAUSE)

    def drain(self, *, timeout: float = 10.0) -> None:
        """Prepares `close`: refuses new commands, waits for those in progress, and lets other members lead."""
        checked(wait(self._handle.drain, milliseconds(timeout)))

    async def drain_async(self, *, timeout: float = 10.0) -> None:
        """Like `drain`."""
        checked(await send(self._handle.drain, milliseconds(timeout)))

    @property
    def _handle(self) -> _native.Node:
        if self._native_node.process == 0:
            raise RuntimeError("the node has not started: use it in a `with` statement, or call start()")
        return self._native_node

    @contextlib.contextmanager
    def _starting(self, run_here: Callable[[Callable[[], None]], object]) -> Iterator[None]:
        if not self._has_begun.acquire(blocking=False):
            raise RuntimeError("a node starts only once: make a new one")
        self._importer = run_here if is_importing() else None
        try:
            yield
        except BaseException:
            self._end.append((0, "stopped", b"the node has not started", 0))
            self._stop_soon()
            raise
        finally:
            self._importer = None

    def _run_beside_import(self, task: Callable[[], Any]) -> Any:
        """Runs `task` on the thread that starts the node, if that thread is importing a module.

        The thread holds the lock of that module, so an import of the module by `task` on another thread would hang.
        """
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()

        def run() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(task())
                except BaseException as error:
                    future.set_exception(error)
                    if isinstance(error, KeyboardInterrupt):
                        raise

        if (run_there := self._importer) is None:
            return task()
        run_there(run)
        while not concurrent.futures.wait([future], _calls.SIGNAL_PAUSE).done:
            if self._importer is None and future.cancel():
                return task()
        return future.result()

    def _start(self, inbox: _native.Inbox, token: int) -> None:
        self._signal = _calls.signal_of(self._lines)
        if interpreter_ends.is_set():
            raise RuntimeError("no node can start while the interpreter ends: start it before the exit handlers run")
        running.add(self)
        self._native_node.start(inbox, token, self._options, self._factories, self._lines)
        self._logger.start()

    def _has_ended(self) -> bool:
        _calls.refuse_in_callback()
        if is_importing() and (why := _calls.import_deadlock()):
            raise ImportError(why)
        if self._handle.process != os.getpid():
            checked(wait(self._handle.wait))
        if not self._end and self._is_waited_for.acquire(blocking=False):
            self._handle.wait(self._ending, 0)  # it holds a thread, so all callers share it
        return bool(self._ending.take(self._end, 0) and checked(self._end[0]))

    def _stop_soon(self) -> bool:
        """Returns whether there is something to wait for."""
        if self._native_node.process != os.getpid() or self not in running:
            return False
        self._native_node.stop(self._lines, STOPPED)
        return True

    def _abandon(self) -> None:
        abandoned.append(self)
        running.discard(self)
        self._end.append((0, None, b"", 0))

    def _write_log(self) -> None:
        lines = select.poll()  # unlike take(), it lets other greenlets run
        lines.register(self._signal, select.POLLIN)
        while self in running:
            lines.poll()
            for level, error, text, _ in self._lines.take([], 0):
                if level != STOPPED:
                    with contextlib.suppress(BaseException):  # of a handler of the program
                        self._log.log(LEVELS[level], "%s", text_of(text))
                elif error is None:
                    running.discard(self)

    def _create(self, factory: Callable[[], object], group: str) -> Machine | str:
        try:
            machine = self._machines[group] = Machine(factory, self._directory, group, self._log,
                                                      self._run_beside_import)
        except BaseException as error:  # noqa: BLE001
            return report(self._log, group, getattr(factory, "__name__", "the backend"), error)
        return machine

    def _show(self, group: str, on_change: Callable[[View], object], fields: tuple[Any, ...]) -> None:
        try:
            on_change(view_of(fields))
        except BaseException as error:  # noqa: BLE001
            report(self._log, group, "on_change", error)


def is_importing() -> bool:
    frame: types.FrameType | None = sys._getframe()
    while frame is not None and frame.f_globals.get("__name__") not in _calls.IMPORTLIB:
        frame = frame.f_back
    return frame is not None


@atexit.register
def close_all() -> None:
    interpreter_ends.set()
    end = time.monotonic() + EXIT_PATIENCE
    nodes = [node for node in list(running) if node._stop_soon()]
    try:
        while not running.isdisjoint(nodes) and time.monotonic() < end:
            time.sleep(0.005)
    finally:
        if not running.isdisjoint(nodes):
            _native.end_callbacks()
            for node in running.intersection(nodes):  # they never stop now, so later exit handlers must not wait
                node._abandon()
