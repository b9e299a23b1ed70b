# SPDX-License-Identifier: Apache-2.0
#
# Replicated objects and their encoding, clients, and calls for many commands.
import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import os
import random
import subprocess
import sys
import threading
import typing
import uuid

import msgpack
import pytest
from conftest import Counter, in_parallel
from harness.ports import free_address
from harness.programs import ROOT
from harness.wait import PATIENCE
from zraft._codec import Codec
from zraft._command import simulated
from zraft._machine import state_machine_of
from zraft._objects import ObjectMachine, Proxy

import zraft


class Colour(enum.Enum):
    RED = 1

    @classmethod
    def _missing_(cls, value):
        made = object.__new__(cls)
        made._name_, made._value_ = "OTHER", value
        return made


@dataclasses.dataclass
class Failure(Exception):
    code: int


@dataclasses.dataclass(frozen=True, eq=False)
class Token:
    pass


class Point(typing.NamedTuple):
    x: object
    y: int = 0


@dataclasses.dataclass
class Box:
    content: object
    labels: list = dataclasses.field(default_factory=list)


class Overdrawn(ValueError):
    def __init__(self, account, *, missing):
        super().__init__(f"{account} lacks {missing}")
        self.missing = missing


class Store:
    total = 0

    def __init__(self):
        self.items = {}

    @zraft.command
    def put(self, key, value=None):
        self.items[key] = value
        return self.add(1)

    @zraft.command
    def add(self, amount):
        if self.total + amount < 0:
            raise Overdrawn("store", missing=-amount - self.total)
        self.total += amount
        return self.total

    @zraft.command(since=1)
    def clear(self):
        del self.items

    @zraft.command
    def fail(self, how):
        return object() if how == "result" else __import__("no_such_module")

    @zraft.query
    def get(self, key):
        return self.items[key]


CODEC = Codec([globals()])


def draw(dice, depth=3, is_key=False):
    atoms = [None, True, 1, -0.0, 2**80, -2**63, "ü", b"\xff", Colour.RED, decimal.Decimal("1.50"), uuid.UUID(int=5),
             datetime.date(2027, 1, 5), datetime.datetime(2027, 1, 5, 1, tzinfo=datetime.UTC),
             datetime.timedelta(-1, 2, 3)]
    if depth == 0 or dice.random() < 0.3:
        return dice.choice(atoms)
    some = [draw(dice, depth - 1, is_key) for _ in range(dice.randrange(4))]
    keys = [draw(dice, depth - 1, is_key=True) for _ in some]
    fixed = [tuple(some), frozenset(keys[:1]), Point(tuple(some))]
    return dice.choice(fixed if is_key else [*fixed, some, set(keys[:1]), dict(zip(keys, some, strict=True)),
                                             collections.deque(some, 9), Box(some)])


def test_a_random_state_returns_with_the_same_types():
    for seed in range(300):
        dice = random.Random(seed)
        state = {"flat": dict.fromkeys(range(dice.choice([0, 2, 3000])), "x"), "list": [1.5] * dice.choice([1, 70_000]),
                 "value": draw(dice)}
        pieces = CODEC.encode_state(state)
        expected = repr(state), CODEC.encode(state)
        state["flat"][-1] = state["list"][0] = "a later command"
        whole = b"".join(pieces)
        assert (repr(CODEC.decode(whole)), whole) == expected


shared = [1]
cycle = []
cycle.append(cycle)


@pytest.mark.parametrize("value", [collections.defaultdict(int), collections.OrderedDict(), bytearray(b"x"), object(),
                                   [shared, (shared,)], cycle, threading.Lock(), "\ud800", type("Text", (str,), {})(),
                                   datetime.datetime(2027, 1, 1, fold=1, tzinfo=datetime.UTC),
                                   datetime.datetime(2027, 1, 1, tzinfo=datetime.timezone(datetime.timedelta(0), "Z")),
                                   dataclasses.make_dataclass("Box", [])(), Failure(1), Colour(7), [Token()] * 2,
                                   functools.reduce(lambda inner, _: [inner], range(300), [])])
def test_a_state_that_would_not_return_unchanged_is_refused(value):
    with pytest.raises((TypeError, ValueError)):
        b"".join(CODEC.encode_state({"a": value}))


@pytest.fixture
def in_command():
    token = simulated.set((1, 1, 0, 0))
    yield
    simulated.reset(token)


def test_a_command_that_spoils_the_state_is_named_at_once(caplog, in_command):
    machine = state_machine_of(Store())
    machine.instance.items = collections.defaultdict(list)
    Proxy(Store, lambda call: machine.apply(call.request)).put("a", 1)
    assert "Store has no snapshots after put(): the attribute items" in caplog.text


def test_stored_bytes_keep_their_meaning(in_command):
    stored = bytes.fromhex("93019082a56974656d7381d5019101c70f0b92a3426f7881a7636f6e74656e7402a5746f74616c07")
    machine = state_machine_of(Store())
    machine.restore(stored)
    assert vars(machine.instance) == {"items": {(1,): Box(2)}, "total": 7}
    machine.apply(bytes.fromhex("c10000000093a370757491c70e0b92a5506f696e7482a17801a1790281a576616c756503"))
    assert machine.instance.items[Point(1, 2)] == 3


def test_only_a_call_of_another_release_stops_a_member(in_command):
    machine, dice = state_machine_of(Store()), random.Random(1)
    valid = Proxy(Store, lambda call: call.request).put((1, Point(2)), Box({Colour.RED}))
    for _ in range(20_000):
        changed = bytearray(valid)
        changed[dice.choice([0, *range(5, len(valid))])] = dice.randrange(256)
        request = bytes(changed[:dice.choice([None, dice.randrange(len(valid))])])
        try:
            assert isinstance(machine.apply(request), bytes)
        except LookupError:
            assert b"cannot take" in machine.query(b"\xc1" + request), "its trial keeps it out of the log"
    assert isinstance(b"".join(machine.snapshot()), bytes)


def test_an_object_is_replicated_with_its_results_exceptions_and_snapshots(tmp_path):
    peers = [f"n{number}@{free_address()}" for number in range(4)]

    def start(name, **options):
        listed = peers if options else peers[:3]
        return zraft.replicate(Store, name, listed, tmp_path / name, program_version=1, timeout=PATIENCE, **options)

    replicas = in_parallel(start, ["n0", "n1", "n2"])
    try:
        store = replicas[1].object
        assert store.put(Point(1), value=Box({1, 2})) == 1
        with pytest.raises(Overdrawn, match="store lacks 4") as raised:
            store.add(-5)
        assert raised.value.missing == 4
        with pytest.raises(KeyError):
            store.get("none")
        with pytest.raises(TypeError, match="has run"):
            store.fail("result")
        with pytest.raises(TypeError, match="amount"):
            store.add()
        with pytest.raises(AttributeError):
            store.total = 5
        with pytest.raises(RuntimeError, match="only this member"):
            replicas[1].machine.add(1)
        with pytest.raises(zraft.NotApplied, match="upgrade"):
            store.clear()
        assert asyncio.run(replicas[2].object_async.add(2)) == 3
        for replica in replicas:
            replica.read_barrier()
            replica.take_snapshot()
        with pytest.raises(zraft.Error, match="if_unlisted"):
            start("n3", if_unlisted="fail")
        replicas.append(start("n3", if_unlisted="join"))
        with zraft.Client(peers) as client:
            assert client.proxy(Store).get(Point(1)) == Box({1, 2})
        assert replicas[3].upgrade() == 1
        store.clear()
        replicas[0].read_barrier()
        replicas[0].take_snapshot()
        replicas[0].close()
        replicas[0] = start("n0")
        for replica in replicas:
            replica.read_barrier()
            assert vars(replica.machine) == {"total": 3}
    finally:
        for replica in replicas:
            replica.close()


class Renamed:
    @zraft.command
    def put(self, name, content=None):
        pass

    @zraft.command
    def insert(self, key):
        pass


def test_a_call_that_a_class_cannot_take_stays_out_of_the_log_or_stops_its_member(tmp_path):
    peers = [f"n@{free_address()}"]
    with zraft.replicate(Store, "n", peers, tmp_path) as replica, zraft.Client(peers) as client:
        replica.object.put("a", value=1)
        for group in (replica, client):
            with pytest.raises(zraft.NotApplied, match="no command insert"):
                group.proxy(Renamed).insert("b")
            with pytest.raises(zraft.NotApplied, match="other parameters"):
                asyncio.run(group.proxy_async(Renamed).put("b", content=1))
            assert b"no call" in group.propose(b"any bytes")
        assert client.proxy(Store).add(0) == 1
    with pytest.raises(zraft.Error, match="Renamed cannot take"), zraft.replicate(Renamed, "n", peers, tmp_path) as new:
        new.wait()
    with zraft.replicate(Store, "n", peers, tmp_path) as replica:
        assert replica.object.get("a") == 1


RELEASE = """
import dataclasses, decimal, uuid, zraft
@dataclasses.dataclass(frozen=True)
class Item:
    name: str
    {}
class Shop:
    item = None
    @zraft.command
    def put(self, item):
        self.item = item
        return item
"""


def release(field=""):
    exec(RELEASE.format(field), names := {"__name__": __name__})  # noqa: S102
    return names["Item"], Proxy(names["Shop"], lambda call: call.request), state_machine_of(names["Shop"]())


def test_a_new_field_is_invisible_to_the_old_release_until_the_upgrade(in_command):
    _, _, old = release()
    item, shop, new = release("price: int = zraft.new_field(0, since=1)")
    for request in (shop.put(item("a")), shop.put(item("b", price=5))):
        assert old.apply(request) == new.apply(request)
    assert b"".join(old.snapshot()) == b"".join(new.snapshot())
    assert new.instance.item == item("a")
    simulated.set((2, 1, 0, 1))
    assert new.interface.result_of(new.apply(shop.put(item("b", price=5)))) == item("b", price=5)


def test_a_new_field_keeps_every_value_and_takes_no_default_that_can_change(in_command):
    simulated.set((1, 1, 0, 1))
    item, shop, machine = release("price: object = zraft.new_field(decimal.Decimal(0), since=1)")
    for price in map(decimal.Decimal, ("sNaN", "0.0", "0")):
        assert str(machine.interface.result_of(machine.apply(shop.put(item("a", price)))).price) == str(price)
    item, _, _ = release("tags: list = zraft.new_field(list, since=1)")
    assert item("a") in {item("a")}
    for default in (Point([]), ([],), collections.Counter):
        with pytest.raises(TypeError, match="plain value"):
            zraft.new_field(default, since=1)


@pytest.mark.parametrize("field", ["tags: list = dataclasses.field(default_factory=list)",
                                   "id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)"])
def test_an_old_value_that_a_release_cannot_make_again_stops_its_member(in_command, field):
    item, shop, _ = release()
    with pytest.raises(LookupError, match="cannot take"):
        release(field)[2].apply(shop.put({item("a")}))


@pytest.mark.parametrize("value", [functools.reduce(lambda inner, _: [inner], range(150), []), [bytearray(1)],
                                   {"a": msgpack.ExtType(11, b"")}, cycle])
def test_an_argument_that_would_change_or_endanger_the_members_is_refused(value):
    with pytest.raises((TypeError, ValueError)):
        Proxy(Store, lambda call: None).put("a", value=value)


def refusing(method):
    @functools.wraps(method)
    def refuse(self, *_):
        raise PermissionError("held by", "another")
    return refuse


class Guarded(Store):
    put = refusing(Store.put)


def test_a_decorator_above_the_mark_runs():
    machine = state_machine_of(Guarded())
    with pytest.raises(PermissionError, match="held by"):
        Proxy(Guarded, lambda call: call.result_of(machine.apply(call.request))).put("a")


def test_gathered_calls_of_a_client_share_their_trial(tmp_path, monkeypatch):
    async def gather(store):
        return await asyncio.gather(*(store.add(1) for _ in range(100)))

    queries, query = [], ObjectMachine.query
    monkeypatch.setattr(ObjectMachine, "query", lambda self, request: queries.append(request) or query(self, request))
    peers = [f"n@{free_address()}"]
    with zraft.replicate(Store, "n", peers, tmp_path), zraft.Client(peers, attempt_timeout=PATIENCE) as client:
        assert sorted(asyncio.run(gather(client.proxy_async(Store, timeout=PATIENCE)))) == list(range(1, 101))
        assert len(queries) == 1

        async def with_large_first(store):
            return await asyncio.gather(store.put("a", bytes(80 << 20)), store.put("b", b""), return_exceptions=True)

        large, small = asyncio.run(with_large_first(client.proxy_async(Store, timeout=PATIENCE)))
        assert (type(large), small) == (zraft.NotApplied, 101)


def test_an_exception_that_depends_on_the_process_stops_the_member(tmp_path):
    with zraft.replicate(Store, "n", [f"n@{free_address()}"], tmp_path) as replica:
        with pytest.raises(zraft.OutcomeUnknown):
            replica.proxy(Store, timeout=1).fail("import")
        with pytest.raises(zraft.Error, match="no_such_module"):
            replica.wait()


def test_a_client_writes_exactly_once_through_a_stop_of_the_leader_and_a_fork(new_group):
    group = new_group().start()
    client = zraft.Client(group.peers, "counter")

    async def write():
        calls = [asyncio.ensure_future(client.propose_async(b"", timeout=PATIENCE)) for _ in range(5000)]
        await calls[100]
        await group.leader().node.close_async()
        return await asyncio.gather(*calls)

    assert sorted(map(int, asyncio.run(write()))) == list(range(1, 5001))
    if (child := os.fork()) == 0:
        os._exit(client.propose(b"", timeout=PATIENCE) != b"5001")
    assert os.waitpid(child, 0)[1] == 0
    assert sorted(client.propose_many([b"", b""], timeout=PATIENCE)) == [b"5002", b"5003"]
    assert client.query(timeout=PATIENCE) == b"5003"
    client.close()
    with pytest.raises(zraft.Error, match="closed"):
        client.query()
    with pytest.raises(zraft.NotApplied):
        zraft.Client([free_address()]).propose(b"", timeout=0.1)


def test_a_client_that_closes_does_not_say_that_its_commands_had_no_effect(new_group):
    has_begun, may_end = threading.Event(), threading.Event()

    class Slow(Counter):
        def apply(self, command):
            has_begun.set()
            may_end.wait(PATIENCE)

    async def close_meanwhile():
        call = asyncio.ensure_future(client.propose_async(b"", timeout=PATIENCE))
        await asyncio.to_thread(has_begun.wait, PATIENCE)
        client.close()
        may_end.set()
        await call

    client = zraft.Client(new_group(Slow, size=1).start().peers, "counter")
    with pytest.raises(zraft.OutcomeUnknown):
        asyncio.run(close_meanwhile())


def test_many_commands_keep_their_order_wait_for_room_and_fail_one_by_one(new_group):
    member = new_group(size=1).start().leader()
    assert member.propose_many([]) == []
    assert member.propose_many([b""] * 150_000, timeout=PATIENCE) == [b"%d" % (one + 1) for one in range(150_000)]
    with pytest.raises(zraft.SomeFailed) as raised:
        member.propose_many([b"", bytes(3 << 20), bytearray(1)])
    first, refused, last = raised.value.outcomes
    assert (first, type(refused), last) == (b"150001", zraft.NotApplied, b"150002")

    async def gather():
        return await asyncio.gather(*(member.propose_async(bytes(1 << 20), timeout=PATIENCE) for _ in range(80)))

    assert asyncio.run(gather()) == [b"%d" % (150_003 + one) for one in range(80)]


def test_commands_go_on_while_the_pieces_of_a_snapshot_are_written(new_group):
    has_begun, may_end = threading.Event(), threading.Event()

    class InPieces(Counter):
        def snapshot(self):
            def pieces(digits):
                has_begun.set()
                assert may_end.wait(PATIENCE)
                yield from (b"", b"0", digits)

            return pieces(b"%d" % self.count)

    group = new_group(InPieces, size=1).start()
    member = group.leader()
    member.propose(b"")
    saving = threading.Thread(target=member.take_snapshot)
    saving.start()
    assert has_begun.wait(PATIENCE)
    assert member.propose(b"", timeout=PATIENCE) == b"2"
    may_end.set()
    saving.join()
    group.close()
    assert group.start().leader().query() == b"2"


def test_the_package_has_the_command_line():
    ran = subprocess.run([sys.executable, "-m", "zraft", "--version"], capture_output=True, text=True, check=True)
    assert ran.stdout.strip()


def test_the_examples_pass_their_tests():
    subprocess.run([sys.executable, "-m", "pytest", "-p", "no:cacheprovider", ROOT / "examples/python_objects"],
                   check=True)


def test_annotations_may_have_names_that_only_a_type_checker_knows():
    class Typed:
        @zraft.command
        def add(self, amount: Unknown) -> Unknown:  # noqa: F821
            return amount

    sent = []
    Proxy(Typed, sent.append).add(1)
    assert len(sent) == 1
