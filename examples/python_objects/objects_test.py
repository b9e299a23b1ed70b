# SPDX-License-Identifier: Apache-2.0
"""Tests of objects.py, without nodes. Run them with pytest."""
import pytest
from objects import Dictionary, Lock, Queue

import zraft.testing


def test_dictionary() -> None:
    def scenario(dictionary: Dictionary) -> None:
        dictionary.put("a", [1, 2])
        assert dictionary.get("a") == [1, 2]
        assert dictionary.pop("a") == [1, 2]
        with pytest.raises(KeyError):
            dictionary.pop("a")

    zraft.testing.check(Dictionary, scenario)


def test_queue() -> None:
    def scenario(queue: Queue) -> None:
        queue.put("a")
        queue.put({"b": (1, 2)})
        assert queue.take() == "a"
        assert queue.size() == 1

    zraft.testing.check(Queue, scenario)


def test_lock() -> None:
    def scenario(lock: Lock) -> None:
        first = lock.acquire("a", seconds=1.5)
        assert first is not None and lock.acquire("b", seconds=9) is None
        second = lock.acquire("b", seconds=9)  # each step takes a second
        assert second is not None and second > first
        lock.release(first)
        assert lock.acquire("a", seconds=9) is None
        lock.release(second)
        assert lock.acquire("a", seconds=9) is not None

    zraft.testing.check(Lock, scenario)
