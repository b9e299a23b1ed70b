# SPDX-License-Identifier: Apache-2.0
#
# zraft.testing names the first step at which members would differ.
import json
import time

import pytest
from conftest import Counter

import zraft
import zraft.testing

everybody = []


class Careless:
    made = 0

    def __init__(self):
        self.names, self.reads = {"alice", "bob", "carol", "dave", "erin", "frank"}, 0

    @zraft.command
    def sorted_names(self):
        return sorted(self.names), zraft.current_command().time

    @zraft.command
    def all_names(self):
        return list(self.names)

    @zraft.command
    def note_time(self):
        self.when = time.time()

    @zraft.command
    def use_global(self):
        everybody.append(1)
        return len(everybody)

    @zraft.command
    def use_class(self):
        type(self).made += 1

    @zraft.command
    def use_zone(self):
        return time.localtime(0).tm_hour

    @zraft.query
    def count_reads(self):
        self.reads += 1


class NumbersAsKeys:
    def __init__(self):
        self.items = {}

    def apply(self, command):
        self.items[int(command)] = self.items.get(int(command), 0) + 1
        return b"%d" % self.items[int(command)]

    def query(self, query):
        return b""

    def snapshot(self):
        return json.dumps(self.items).encode()

    def restore(self, state):
        self.items = json.loads(state)


class LatePieces(Counter):
    def snapshot(self):
        return (b"%d" % self.count for _ in range(1))


def test_sound_classes_pass():
    zraft.testing.check(Counter, [b"a", b"b"])
    zraft.testing.check(Careless, lambda careless: careless.sorted_names())


@pytest.mark.parametrize("name, told", [("all_names", r"step 2, all_names\(\): its result .* in another process"),
                                        ("note_time", "step 2, .* its state .*'when'"),
                                        ("use_global", "step 2, .* in a second instance"),
                                        ("use_class", "step 2, .* attribute of the class"),
                                        ("use_zone", "step 2, .* in another process"),
                                        ("count_reads", "step 2, .* before this query")])
def test_the_first_difference_of_an_object_is_named(name, told):
    def scenario(careless):
        careless.sorted_names()
        getattr(careless, name)()
        careless.sorted_names()

    with pytest.raises(AssertionError, match=told):
        zraft.testing.check(Careless, scenario)


def test_a_snapshot_that_changes_or_misses_the_state_is_named():
    with pytest.raises(AssertionError, match="step 5, the command b'1': .* after a restore"):
        zraft.testing.check(NumbersAsKeys, [b"1", b"2", b"1"])
    with pytest.raises(AssertionError, match="step 1, .* after a restore"):
        zraft.testing.check(LatePieces, lambda group: group.propose(b""))


def test_a_check_that_would_test_nothing_is_refused():
    with pytest.raises(ValueError, match="no command"):
        zraft.testing.check(Counter, [])
    with pytest.raises(TypeError, match="top of a module"):
        zraft.testing.check(type("Local", (Counter,), {"__qualname__": "f.<locals>.Local"}), [b""])
