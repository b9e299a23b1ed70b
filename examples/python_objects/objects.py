# SPDX-License-Identifier: Apache-2.0
"""A dictionary, a queue and a lock, each for `zraft.replicate`. objects_test.py tests them, under pytest."""
import collections
import dataclasses
from typing import Any

import zraft


class Dictionary:
    def __init__(self) -> None:
        self.items: dict[str, Any] = {}

    @zraft.command
    def put(self, key: str, value: Any) -> None:
        self.items[key] = value

    @zraft.command
    def pop(self, key: str) -> Any:
        return self.items.pop(key)  # the caller gets the KeyError

    @zraft.query
    def get(self, key: str, default: Any = None) -> Any:
        return self.items.get(key, default)


class Queue:
    def __init__(self) -> None:
        self.items: collections.deque[Any] = collections.deque()

    @zraft.command
    def put(self, item: Any) -> None:
        self.items.append(item)

    @zraft.command
    def take(self) -> Any:
        return self.items.popleft() if self.items else None

    @zraft.query
    def size(self) -> int:
        return len(self.items)


@dataclasses.dataclass
class Holder:
    name: str
    token: int
    until: float


class Lock:
    """It expires unless its holder acquires it again. A holder may be paused, so let the resource check the token."""

    holder: Holder | None = None

    @zraft.command
    def acquire(self, name: str, seconds: float) -> int | None:
        """Returns a fencing token, or None if somebody else holds the lock."""
        now = zraft.current_command()
        if self.holder is None or self.holder.until <= now.time:
            self.holder = Holder(name, now.index, now.time + seconds)
        if self.holder.name != name:
            return None
        self.holder.until = now.time + seconds
        return self.holder.token

    @zraft.command
    def release(self, token: int) -> None:
        if self.holder is not None and self.holder.token == token:
            self.holder = None
