# SPDX-License-Identifier: Apache-2.0
#
# Mistakes that would leave a wrong state in silence are refused, and the node is a guest in its process.
import contextlib
import ctypes
import os
import pydoc
import re
import signal
import subprocess
import sys
import threading

import pytest
from conftest import Counter
from harness.ports import free_address
from harness.wait import PATIENCE

import zraft


@pytest.mark.parametrize("method", ["__init__", "restore"])
def test_a_member_that_cannot_start_raises_its_error(new_group, method):
    def fail(*_):
        raise ImportError("a module is missing")

    group = new_group(log_bytes_retained=0, max_segment_size="256K").start()
    peer = group.peers[0]
    for _ in range(3):  # until the log no longer has its first commands
        group.member(peer).propose_many([bytes(200_000)] * 5, timeout=PATIENCE)
        group.member(peer).read_barrier(timeout=PATIENCE)
        group.member(peer).take_snapshot()
    group.nodes[peer].close()
    group.machine = type("Broken", (Counter,), {method: fail})
    with pytest.raises(zraft.Error, match="a module is missing"):
        group.start(peer)
    with pytest.raises(zraft.Error, match="a module is missing"):
        group.nodes[peer].wait()


def test_an_instance_that_has_state_gets_no_commands_again(new_group):
    own = Counter()
    group = new_group(lambda: own, size=1).start()
    group.leader().propose(b"")
    with pytest.raises(zraft.Error, match="count twice"):
        group.leader().node.member("second").ensure_group(group.peers)
    group.close()
    with pytest.raises(zraft.Error, match="count twice"):
        group.node(group.peers[0]).start().wait()
    assert own.count == 1


def test_a_machine_may_replace_its_apply(new_group):
    class Switching(Counter):
        def apply(self, command):
            self.apply = lambda _: b"second"
            return b"first"

    assert new_group(Switching, size=1).start().leader().propose_many([b""] * 3) == [b"first", b"second", b"second"]


def test_classes_whose_state_would_be_wrong_are_refused_before_the_start(tmp_path):
    def method(self):
        yield b""

    add = zraft.command(lambda self: None)
    base = type("Base", (), {"add": add})
    for bases, attributes, told in [((), {"add": add, "items": []}, "belongs to the class"),
                                    ((), {"add": add, "__slots__": ("a",)}, "__slots__"),
                                    ((base,), {"add": lambda self: None}, "replaces a marked"),
                                    ((), {"add": property(add)}, "plain method"),
                                    ((), {"add": zraft.command(lambda *_: None)}, "functools.wraps"),
                                    ((), {"__setitem__": add}, "plain name"),
                                    ((dict,), {"add": add}, "collection"),
                                    ((Counter,), {"snapshot": method}, "beside later commands")]:
        with pytest.raises(TypeError, match=told):
            zraft.Node("n", free_address(), tmp_path, {"m": type("Wrong", bases, attributes)})
    with pytest.raises(TypeError, match="plain method"):
        zraft.command(method)
    with pytest.raises(ValueError, match="no peer has the name"):
        zraft.replicate(Counter, "n", ["m@" + free_address()], tmp_path)


def test_a_second_node_in_a_directory_is_told_of_the_first(tmp_path):
    with zraft.Node("n", "127.0.0.1:0", tmp_path, {}), pytest.raises(zraft.Error, match="a node of this process"):
        zraft.Node("n", "127.0.0.1:0", tmp_path, {}, busy_patience=0).start()


def test_the_typed_options_are_those_of_the_library_and_have_help(new_group, tmp_path):
    member = new_group(size=1).start().leader()
    calls = [(zraft.NodeOptions, lambda: zraft.Node("n", free_address(), tmp_path, {}, unknown=1).start(),
              {"name", "listen", "data_dir", "catch_signals"}),
             (zraft.GroupOptions, lambda: member.ensure_group([], unknown=1), {"peers", "backend"}),
             (zraft.ChangeOptions, lambda: member.change_members(unknown=1), {"voters", "learners", "gone"}),
             (zraft.ClientOptions, lambda: zraft.Client([], unknown=1), {"hosts", "group"})]
    for options, call, arguments in calls:
        with pytest.raises(zraft.Error) as refused:
            call()
        assert set(str(refused.value).partition("these: ")[2].split()) - arguments == set(options.__annotations__)
        assert all(name in options.__doc__ for name in options.__annotations__)
    assert "busy_patience" in pydoc.render_doc(zraft)


@pytest.mark.parametrize("start", ["node.start()", "asyncio.run(node.start_async())"])
def test_a_node_that_starts_at_import_restores_classes_of_its_module(tmp_path, start):
    (tmp_path / "app.py").write_text(f"""
import asyncio, pickle, zraft
class Job: pass
class Jobs:
    jobs = ()
    def apply(self, command): self.jobs += (Job(),)
    def query(self, query): return b"%d" % len(self.jobs)
    def snapshot(self): return pickle.dumps(self.jobs)
    def restore(self, state): self.jobs = pickle.loads(state)
node = zraft.Node("n", "n:1", "data", {{"m": Jobs}}, uses_unix_sockets=True, election_timeout=0.05)
{start}
member = node.member("g")
member.ensure_group(["n@n:1"])
""")
    use = "from app import member; member.propose(b''); member.take_snapshot(); print(int(member.query()))"
    for count in "12":
        ran = subprocess.run([sys.executable, "-c", use], cwd=tmp_path, capture_output=True, text=True,
                             timeout=PATIENCE, check=False)
        assert ran.stdout.strip() == count, ran.stderr


def test_a_machine_that_waits_for_the_import_of_its_caller_is_named(tmp_path):
    (tmp_path / "app.py").write_text("""
import importlib, threading, zraft
class Lazy:
    def apply(self, command): importlib.import_module("app")
    def query(self, query): pass
replica = zraft.replicate(Lazy, "n", ["n@n:1"], "data", uses_unix_sockets=True, election_timeout=0.05)
threading.Thread(target=replica.propose, args=(b"",), daemon=True).start()
replica.wait()
""")
    ran = subprocess.run([sys.executable, "-c", "import app"], cwd=tmp_path, capture_output=True, text=True,
                         timeout=PATIENCE, check=False)
    assert "ImportError: a state machine imports app" in ran.stderr


def test_metrics_ignore_the_locale(program, tmp_path, monkeypatch):
    definition = tmp_path / "comma"
    definition.write_text('LC_NUMERIC\ndecimal_point ","\nthousands_sep ""\ngrouping -1\nEND LC_NUMERIC\n')
    (tmp_path / "plain").write_text("<code_set_name> plain\nCHARMAP\n<U002C> \\x2c\nEND CHARMAP\n")
    subprocess.run(["localedef", "-c", "-i", definition, "-f", tmp_path / "plain", tmp_path / "xx"],
                   capture_output=True, check=False)
    monkeypatch.setenv("LOCPATH", str(tmp_path))
    process = program("b''", """
        import locale, re
        locale.setlocale(locale.LC_NUMERIC, "xx")
        begin().propose(b"")
        print(locale.str(0.5), {one for one in re.findall(r"(?m) \\d+([.,])\\d+$", node.metrics())})
        """)
    assert process.stdout.readline() == "0,5 {'.'}\n"


def test_signals_on_its_threads_disturb_no_node_and_it_blocks_none(new_group):
    """Python's handlers have no SA_RESTART, so each call of the system may end early."""
    def threads():
        return [int(one) for one in os.listdir("/proc/self/task")]

    def interrupt():
        while not is_over.is_set():
            for thread in threads():
                ctypes.CDLL(None).tgkill(os.getpid(), thread, signal.SIGUSR1)

    is_over, storm = threading.Event(), threading.Thread(target=interrupt)
    signal.signal(signal.SIGUSR1, lambda *_: None)
    storm.start()
    try:
        group = new_group(snapshot_entries=50, log_bytes_retained=0, max_segment_size="256K", election_timeout=1)
        late = group.start().followers()[0]
        peer = late.view.peer
        late.node.close()
        group.leader().propose_many([bytes(4000)] * 300, timeout=PATIENCE)
        group.start(peer).member(peer).read_barrier(timeout=PATIENCE)
        assert group.member(peer).machine.count == 300
    finally:
        is_over.set()
        storm.join()
    masks = []
    for thread in threads():
        with contextlib.suppress(OSError), open(f"/proc/self/task/{thread}/status") as status:
            masks += re.findall(r"(?s)^Name:\t\S*shard.*SigBlk:\t(\w+)", status.read())
    assert masks and not any(int(mask, 16) >> (signal.SIGPIPE - 1) & 1 for mask in masks)
