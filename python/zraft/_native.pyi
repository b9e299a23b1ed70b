# SPDX-License-Identifier: Apache-2.0
#
# The types of native.cc. The arguments of a request begin with the inbox and the token for its outcome.
from collections.abc import Callable
from typing import Any

# The token, the name of the error or None, the value or the text of the error, and the number. The value of
# propose_many is a list, with bytes or an Event for each command.
type Event = tuple[int, str | None, bytes, int]
type Request = Callable[..., None]

class Inbox:
    def open_signal(self) -> int: ...
    def take(self, into: list[Event], patience: float, /) -> list[Event]: ...

class Member:
    def view(self) -> tuple[Any, ...]: ...
    propose: Request
    propose_many: Request
    propose_in_term: Request
    query: Request
    read_barrier: Request
    ensure_group: Request
    change_members: Request
    transfer_leadership: Request
    destroy: Request
    take_snapshot: Request
    upgrade: Request

class Remote:
    def __init__(self, inbox: Inbox, options: list[bytes], /) -> None: ...
    propose: Request
    propose_many: Request
    query: Request

class Node:
    process: int
    start: Request
    def address(self) -> str: ...
    def member(self, inbox: Inbox, token: int, group: bytes, on_view: tuple[Any, ...], /) -> Member: ...
    metrics: Request
    wait: Request
    drain: Request
    stop: Request

def is_in_callback() -> bool: ...
def end_callbacks() -> None: ...
def running_command() -> tuple[int, int, int, int] | None: ...
