# SPDX-License-Identifier: Apache-2.0
#
# The calls of a node and its members, blocking and with asyncio, and what easy mistakes lead to.
import asyncio
import inspect
import logging
import pickle
import queue

import pytest
from conftest import Counter, free_address, in_parallel, until

import zraft


def test_threads_at_all_members_get_each_count_once(new_group):
    group = new_group().start()
    members = [group.member(peer) for peer in group.peers] * 3
    results = in_parallel(lambda member: [int(member.propose(b"")) for _ in range(50)], members)
    assert all(own == sorted(own) for own in results)
    assert sorted(count for own in results for count in own) == list(range(1, 451))
    for member in members[:3]:
        assert member.query() == b"450"
        assert member.read_barrier() > 450
        assert member.machine.count == 450


def test_every_call_that_waits_has_a_twin_with_the_same_arguments_and_a_docstring():
    for kind in (zraft.Node, zraft.Member, zraft.Client):
        calls = {name: call for name, call in inspect.getmembers(kind, inspect.isfunction) if name[0] != "_"}
        assert all(call.__doc__ for call in calls.values())
        never_wait = {"member", "proxy", "close" if kind is zraft.Client else ""}
        for name in (name for name in calls if not name.endswith("_async") and name not in never_wait):
            assert inspect.iscoroutinefunction(calls[f"{name}_async"])
            assert inspect.signature(calls[f"{name}_async"]) == inspect.signature(calls[name])


class Blocking:
    def __call__(self, target, name, *arguments, **more):
        return getattr(target, name)(*arguments, **more)


class WithAsyncio:
    def __call__(self, target, name, *arguments, **more):
        return asyncio.run(getattr(target, name + "_async")(*arguments, **more))


@pytest.mark.parametrize("call", [Blocking(), WithAsyncio()], ids=["blocking", "asyncio"])
def test_a_group_is_administered(new_group, call):
    group = new_group(size=1, program_version=7)
    first, second = group.peers[0], f"new@{free_address()}"
    member = call(group.node(first), "start").member("counter")
    call(member, "ensure_group", group.peers, notes={first: "http://a?b=c,d"})
    assert call(member, "propose", bytearray(b"add")) == b"1"
    assert call(member, "upgrade") == 7 == member.view.program_version
    call(member, "take_snapshot")

    other = group.node(second).start().member("counter")
    call(member, "change_members", voters=[second])
    assert call(other, "read_barrier") > 0
    assert other.machine.count == 1
    assert call(member, "transfer_leadership", second) == second
    assert call(member, "query", b"") == b"1"
    seen = until("it leads", lambda: other.view.leads and other.view)
    assert seen.members == (zraft.Peer(first, True, "http://a?b=c,d", False), zraft.Peer(second, True, "", False))
    assert (seen.state, seen.leader, seen.peer, seen.failure) == ("runs", second, second, None)
    assert call(other, "propose", b"", in_term=seen) == b"2"
    with pytest.raises(zraft.NotLeader):
        call(member, "propose", b"", in_term=seen)

    with pytest.raises(zraft.Error, match="majority") as refused:
        call(member, "destroy")
    assert refused.value.code == "conflict"
    call(other, "change_members", gone=[first])
    until("it is told", lambda: member.view.state == "removed")
    call(member, "destroy")
    until("its machine is gone", lambda: member.machine is None)
    assert 'group="counter"' in call(other.node, "metrics")
    call(other.node, "drain")
    call(other.node, "close")
    call(other.node, "wait")
    assert other.view.state == "stopped"
    with pytest.raises(zraft.NotApplied, match="stopped"):
        call(other, "propose", b"")


def test_tasks_keep_their_order_and_cancelled_ones_disturb_nobody(new_group):
    group = new_group(size=1)

    async def main():
        async with group.node(group.peers[0]) as node:
            member = node.member("counter")
            await member.ensure_group_async(group.peers)
            tasks = [asyncio.create_task(member.propose_async(b"")) for _ in range(20_000)]
            await asyncio.wait([tasks[0]])
            kept = [task for number, task in enumerate(tasks) if number % 2 == 0 or not task.cancel()]
            return await asyncio.gather(*kept), await member.query_async()

    results, count = asyncio.run(main())
    assert list(map(int, results)) == sorted(set(map(int, results)))
    assert count == b"20000"


def test_exceptions_tell_not_applied_from_unknown(new_group):
    group = new_group(election_timeout=1).start()
    leader, followers = group.leader(), group.followers()
    with pytest.raises(zraft.NotApplied) as refused:
        leader.propose(bytes(3 << 20))
    assert refused.value.code == "too_large"
    assert str(pickle.loads(pickle.dumps(refused.value))) == str(refused.value)
    with pytest.raises(zraft.NotApplied):
        leader.node.member("another").propose(b"", timeout=0.2)
    assert leader.propose(b"") == b"1"
    for follower in followers:
        follower.node.close()
    with pytest.raises(zraft.OutcomeUnknown):
        leader.propose(b"", timeout=0.2)


def test_a_result_that_is_too_large_to_send_does_not_count_as_not_applied(new_group):
    class Large(Counter):
        def apply(self, command):
            return super().apply(command) + bytes(int(command))

    follower = new_group(Large, election_timeout=2).start().followers()[0]
    with pytest.raises(zraft.OutcomeUnknown):
        follower.propose(b"%d" % (64 << 20), timeout=30)
    assert follower.query() == b"1"


@pytest.mark.parametrize(("fault", "told"), [(lambda: 1 // 0, "ZeroDivisionError"), (lambda: "text", "not str"),
                                             (exit, "SystemExit")])
def test_an_exception_in_apply_stops_only_that_member(new_group, caplog, fault, told):
    class Faulty(Counter):
        is_faulty = False

        def apply(self, command):
            return fault() if self.is_faulty else super().apply(command)

    group = new_group(Faulty).start()
    leader, views = group.leader(), queue.Queue()
    leader.node.member("counter", on_change=views.put)
    leader.machine.is_faulty = True
    assert group.followers()[0].propose(b"") == b"1"
    while (view := views.get(timeout=30)).state != "failed":
        pass
    assert told in str(view.failure) and "Traceback" in str(view.failure)
    assert any(record.levelno == logging.ERROR and record.exc_info for record in caplog.records)
    assert leader.propose(b"") == b"2"


def test_an_exception_in_query_or_on_change_or_snapshot_stops_nothing(new_group, caplog):
    class Faulty(Counter):
        def query(self, query):
            return b"%d" % int(query)

        def snapshot(self):
            raise OSError("no \udc80 snapshot")

    group = new_group(Faulty, size=1).start()
    member = group.leader()
    member.node.member("counter", on_change=lambda view: view.members[9])
    with pytest.raises(zraft.Error, match=r"query\(\) raised ValueError") as refused:
        member.query(b"word")
    assert "Traceback" not in str(refused.value)
    with pytest.raises(zraft.Error, match="OSError: no"):
        member.take_snapshot()
    assert "writes no snapshot: snapshot() raised OSError" in group.zraft("--group", "counter", "status")
    assert (member.query(b"7"), member.propose(b"")) == (b"7", b"1")
    until("it is logged", lambda: "IndexError" in caplog.text)


def test_a_machine_knows_its_command_and_needs_no_snapshots(new_group):
    class Plain:
        def apply(self, command):
            self.last = zraft.current_command()

        def query(self, query):
            return None

    member = new_group(Plain, size=1).start().leader()
    assert member.propose(b"") == member.query() == b""
    assert (member.machine.last.index, member.machine.last.term) == (member.read_barrier(), member.view.term)
    with pytest.raises(zraft.Error, match="no snapshots"):
        member.take_snapshot()
    with pytest.raises(RuntimeError, match="inside apply"):
        zraft.current_command()


def test_mistakes_get_errors_that_say_what_to_do(new_group, tmp_path):
    def node(backends=None, **options):
        return zraft.Node("n", free_address(), tmp_path / "n", backends or {"counter": Counter}, **options)

    member = new_group(size=1).start().leader()
    for kind, text, mistake in [
        (TypeError, "dictionary of classes", lambda: node({"counter": Counter()})),
        (TypeError, "needs the methods", lambda: node({"counter": dict})),
        (TypeError, "without async", lambda: node({"counter": type("A", (Counter,), {"apply": asyncio.sleep})})),
        (TypeError, "option spares cannot be", lambda: node(spares=("host", 1))),
        (TypeError, "module signal", lambda: node(catch_signals=True)),
        (ValueError, "null character", lambda: node(cluster="a\0b")),
        (RuntimeError, "has not started", lambda: node().member("counter")),
        (RuntimeError, "only once", member.node.start),
        (zraft.Error, "no option 'election'; use these: name", lambda: node(election=1).start()),
        (zraft.Error, "whole number", lambda: node(shards=1.5).start()),
        (TypeError, "bytes-like object is required, not 'str'", lambda: member.propose("text")),
        (TypeError, "bytes-like object is required, not 'int'", lambda: member.propose(5)),
        (ValueError, "positive number of seconds", lambda: member.propose(b"", timeout=None)),
        (ValueError, "positive number of seconds", lambda: member.query(timeout=float("nan"))),
        (zraft.Error, "no option 'voter'", lambda: member.change_members(voter=["a@b:1"])),
        (zraft.Error, "empty", lambda: member.node.member("")),
        (TypeError, "plain function", lambda: member.node.member("counter", on_change=member.query_async)),
    ]:
        with pytest.raises(kind, match=text):
            mistake()
    assert member.propose(b"", timeout=float("inf")) == b"1"


def test_a_class_that_cannot_be_made_fails_its_group(new_group):
    class Broken(Counter):
        def __init__(self):
            raise KeyError("setting")

    group = new_group(Broken, size=1)
    with pytest.raises(zraft.Error, match="KeyError"):
        group.node(group.peers[0]).start().member("counter").ensure_group(group.peers, timeout=5)


def test_every_time_is_in_seconds(tmp_path):
    with pytest.raises(zraft.Error) as refused:
        zraft.Node("n", free_address(), tmp_path, {}, unknown=1).start()
    times = set()
    names = set(str(refused.value).partition("these: ")[2].split())
    for name in names - {"name", "listen", "data_dir", "catch_signals"}:
        with pytest.raises(zraft.Error) as refused:
            zraft.Node("n", free_address(), tmp_path, {}, **{name: "?", "unknown": 1}).start()
        times |= {name} if "use a time" in str(refused.value) else set()
    assert times == zraft._calls.TIMES - zraft.ClientOptions.__annotations__.keys()
