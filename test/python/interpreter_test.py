# SPDX-License-Identifier: Apache-2.0
#
# The package and the interpreter: its lock, its signals, its end, fork(), and calls from callbacks.
import asyncio
import contextlib
import ctypes
import decimal
import gc
import itertools
import logging
import os
import queue
import signal
import sys
import threading

import pytest
from conftest import PATIENCE, Counter, in_parallel, take_time, until

import zraft

ELECTION_TIMEOUT = 0.5
FOR_EVER = 'print("applies") or threading.Event().wait()'


def terms_of(group):
    return [group.member(peer).view.term for peer in group.peers]


def test_a_busy_interpreter_causes_no_election(new_group):
    group = new_group(election_timeout=ELECTION_TIMEOUT, quiesce_after=-1, slow_request=0.001).start()
    assert group.leader().propose(b"") == b"1"
    before = terms_of(group)

    async def main():
        calls = [asyncio.ensure_future(call(b"")) for member in (group.leader(), *group.followers())
                 for call in (member.propose_async, member.query_async)]
        started = asyncio.get_running_loop().create_future()
        asyncio.get_running_loop().call_soon(started.set_result, None)
        await started
        ctypes.PyDLL(None).poll(None, 0, int(6000 * ELECTION_TIMEOUT))  # it keeps the lock
        await asyncio.gather(*calls)

    asyncio.run(main())
    assert group.leader().query() == b"4"
    assert terms_of(group) == before


def test_a_slow_apply_causes_no_election_and_blocks_no_other_thread(new_group):
    class Slow(Counter):
        def apply(self, command):
            take_time(float(command))
            return super().apply(command)

    group = new_group(Slow, election_timeout=ELECTION_TIMEOUT, quiesce_after=-1).start()
    assert group.leader().propose(b"0") == b"1"
    before = terms_of(group)
    assert group.followers()[0].propose(b"%f" % (6 * ELECTION_TIMEOUT)) == b"2"
    assert terms_of(group) == before


@pytest.mark.parametrize("pause", ["take_time(3)", "ctypes.PyDLL(None).poll(None, 0, 3000)"])
def test_a_leader_that_is_slower_than_the_others_keeps_leading(new_group, spawn, pause):
    group = new_group(election_timeout=ELECTION_TIMEOUT)
    name, address = group.peers[0].split("@")
    process = spawn(sys.executable, "-u", "-c", f"""if True:
        import ctypes, threading, zraft
        def take_time(seconds): threading.Event().wait(seconds)
        class Slow:
            def apply(self, command): {pause}
            def query(self, query): pass
        with zraft.Node("{name}", "{address}", "d", {{"counter": Slow}}, election_timeout={ELECTION_TIMEOUT}) as node:
            node.member("counter").ensure_group({group.peers})
            node.wait()
        """)
    group.machine = type("Quick", (), {"apply": lambda *_: None, "query": lambda *_: None})
    member = group.start(*group.peers[1:]).member(group.peers[1])
    member.transfer_leadership(group.peers[0])
    member.query()
    before = member.view
    member.propose(b"", timeout=PATIENCE)
    assert (member.view.term, member.view.leader) == (before.term, group.peers[0])
    assert process.poll() is None


def test_the_context_of_a_machine_does_not_depend_on_its_batches(new_group):
    class Dividing(Counter):
        def apply(self, command):
            decimal.getcontext().prec = int(command or decimal.getcontext().prec)
            return str(decimal.Decimal(1) / 3).encode()

    member = new_group(Dividing, size=1).start().leader()
    assert member.propose(b"3") == member.propose(b"") == b"0.333"


def test_close_needs_no_lock_of_logging(new_group):
    node = new_group(size=1).start().leader().node
    handler = logging.StreamHandler()
    node._log.addHandler(handler)
    node._log.setLevel(logging.DEBUG)
    try:
        with handler.lock:
            node.member("counter").take_snapshot()  # it logs a line
            node.close()
    finally:
        node._log.removeHandler(handler)
        node._log.setLevel(logging.NOTSET)
    assert node.member("counter").view.state == "stopped"


def test_cancelled_waits_leave_no_threads(new_group):
    node = new_group(size=1).start().leader().node

    async def main():
        for _ in range(100):
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(node.wait_async(), 0.001)

    before = len(os.listdir("/proc/self/task"))
    asyncio.run(main())
    assert len(os.listdir("/proc/self/task")) < before + 10


def test_an_interrupt_anywhere_in_start_leaves_a_node_that_closes(new_group):
    group = new_group(size=1)

    def interrupt_at(step):
        steps = itertools.count()

        def trace(frame, event, argument):
            frame.f_trace_opcodes = True
            if frame.f_code.co_name == "_start" and next(steps) == step:
                raise KeyboardInterrupt
            return trace

        node = group.node(group.peers[0])
        sys.settrace(trace)
        try:
            node.start()
        except KeyboardInterrupt:
            return True
        finally:
            sys.settrace(None)
            node.close()
        return False

    assert sum(1 for _ in itertools.takewhile(interrupt_at, itertools.count())) > 3


def test_an_interrupt_while_outcomes_are_delivered_loses_none(new_group):
    member = new_group(size=1).start().leader()
    loop = asyncio.new_event_loop()
    tasks = [loop.create_task(member.propose_async(b"")) for _ in range(100)]

    def trace(frame, event, argument):
        if frame.f_code.co_name == "deliver" and "future" in frame.f_locals:
            raise KeyboardInterrupt  # it also ends the tracing
        return trace

    sys.settrace(trace)
    with pytest.raises(KeyboardInterrupt):
        loop.run_forever()
    assert not loop.run_until_complete(asyncio.wait(tasks, timeout=PATIENCE))[1]
    loop.close()


def test_a_batch_takes_the_lock_once(new_group):
    """The data of a thread lasts only while that thread has its state in the interpreter."""
    local = threading.local()

    class Batches(Counter):
        def apply(self, command):
            self.count += not hasattr(local, "is_in_batch")
            local.is_in_batch = True

    member = new_group(Batches, size=1).start().leader()

    async def main():
        await asyncio.gather(*(member.propose_async(b"") for _ in range(10_000)))

    asyncio.run(main())
    assert 1 < int(member.query()) < 5_000


def test_calls_from_callbacks_are_refused_and_close_does_not_wait_there(new_group):
    said = queue.Queue()

    def try_calls():
        for call in (member.query, member.node.metrics, lambda: asyncio.run(member.query_async())):
            with pytest.raises(RuntimeError, match="another thread"):
                call()
        said.put(member.view.state)

    class Calling(Counter):
        def apply(self, command):
            try_calls() if command == b"call" else member.node.close()

    member = new_group(Calling, size=1).start().leader()
    member.propose(b"call")
    member.node.member("counter", on_change=lambda view: view.leads and try_calls())
    assert [said.get(timeout=PATIENCE) for _ in range(2)] == ["runs", "runs"]
    try:
        member.propose(b"close")
    except zraft.OutcomeUnknown:
        pass
    member.node.wait()
    assert member.view.state == "stopped"


def test_closed_nodes_and_loops_leave_no_threads_and_no_files(new_group):
    group = new_group(size=1, election_timeout=0.05)

    def use():
        asyncio.run(group.start().leader().propose_async(b""))
        group.close()

    def counts():
        gc.collect()
        return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))

    use()
    threads, files = counts()
    for _ in range(10):
        use()
    until("they have ended", lambda: (now := counts())[0] <= threads and now[1] <= files)


@pytest.mark.parametrize("call", ["member.propose(b'', timeout=100)", "asyncio.run(member.propose_async(b''))",
                                  "stall() or node.wait()", "stall() or node.drain(timeout=100)",
                                  "stall() or node.close()"])
def test_ctrl_c_ends_a_blocking_call_and_the_interpreter(program, call):
    process = program(FOR_EVER, f"""
        member = begin()
        def stall():
            threading.Thread(target=member.propose, args=[b''], daemon=True).start()
            sys.stdin.readline()
        try:
            {call}
        except KeyboardInterrupt:
            print("interrupted")
        """)
    assert process.stdout.readline() == "applies\n"
    process.stdin.write("\n")
    process.send_signal(signal.SIGINT)
    assert process.communicate(timeout=PATIENCE)[0] == "interrupted\n"
    assert process.returncode == 0


@pytest.mark.parametrize("machine", ["command", "[0 for _ in iter(int, 1) if 0]",
                                     "[threading.Event().wait(0.001) for _ in iter(int, 1)]"])
def test_the_interpreter_ends_without_close_whatever_runs(program, tmp_path, machine):
    process = program(machine, """
        member = begin()
        node.member("g", on_change=print)
        def load():
            while True:
                try:
                    member.propose(b"", timeout=0.1)
                except zraft.Error:
                    pass
                has_tried.set()
        has_tried = threading.Event()
        for _ in range(4):
            threading.Thread(target=load, daemon=True).start()
        has_tried.wait()
        sys.exit(7)
        """)
    assert process.wait(PATIENCE) == 7
    assert "Fatal" not in (tmp_path / "errors").read_text()


def test_exit_handlers_do_not_wait_for_a_node_whose_machine_hangs(program):
    process = program(FOR_EVER, """
        import atexit
        atexit.unregister(zraft._node.close_all)
        atexit.register(lambda: print(node.close(), node.wait()))  # as if it was registered before `import zraft`
        atexit.register(zraft._node.close_all)
        threading.Thread(target=begin().propose, args=[b""], daemon=True).start()
        sys.stdin.readline()
        """)
    assert process.stdout.readline() == "applies\n"
    assert process.communicate("\n", timeout=PATIENCE)[0] == "None None\n"


def test_no_node_starts_when_the_others_were_closed_at_the_end(program, tmp_path):
    process = program("command", """
        import atexit
        atexit.unregister(zraft._node.close_all)
        atexit.register(node.start)
        atexit.register(zraft._node.close_all)
        """)
    process.wait(PATIENCE)
    assert "no node can start while the interpreter ends" in (tmp_path / "errors").read_text()


@pytest.mark.parametrize(("child", "status"), [("None", 0), ("sys.exit(7)", 7), ("1 / 0", 1)])
def test_a_child_that_a_state_machine_forks_ends_with_the_call(program, child, status):
    process = program(f'b"%d" % pid if (pid := os.fork()) else {child}', """
        print(os.waitstatus_to_exitcode(os.waitpid(int(begin().propose(b"")), 0)[1]))
        """)
    assert process.communicate(timeout=PATIENCE)[0] == f"{status}\n"


def test_only_one_of_many_threads_starts_a_node(new_group):
    group = new_group(size=1)
    node = group.node(group.peers[0])

    def start(_):
        with contextlib.suppress(RuntimeError):
            return node.start()

    assert in_parallel(start, range(8)).count(node) == 1
    assert "zraft" in node.metrics()


def test_a_child_of_fork_has_no_node_and_can_start_its_own(program):
    process = program("command", """
        member = begin()
        threading.Thread(target=lambda: [member.query() for _ in iter(int, 1)], daemon=True).start()
        for round in range(10):
            if child := os.fork():
                assert os.waitpid(child, 0)[1] == 0
                continue
            for call in (member.query, lambda: member.propose(b""), lambda: asyncio.run(member.query_async()),
                         node.metrics, node.wait, lambda: node.member("other")):
                try:
                    sys.exit(f"{call} gives {call()}")
                except zraft.Error as error:
                    assert "forked" in str(error), error
            assert member.view.state == "stopped"
            node.close()
            with zraft.Node("child", "127.0.0.1:0", "child", {"m": Machine}) as own:
                assert "zraft" in own.metrics()
            sys.exit(0)
        print(member.propose(b"the parent goes on").decode())
        """)
    assert process.communicate(timeout=2 * PATIENCE)[0] == "the parent goes on\n"
    assert process.returncode == 0
