# SPDX-License-Identifier: Apache-2.0
#
# What users of PySyncObj and raftify have reported. Each test has the number of its report in that project's tracker.
import asyncio
import pickle
import socket
import threading

import pytest
from conftest import PATIENCE, Counter, free_address, in_parallel, until

import zraft


def test_pysyncobj_3_the_port_is_free_right_after_a_kill(program, tmp_path):
    process = program("command", "begin().propose(b''); print(node.address); node.wait()")
    address = process.stdout.readline().strip()
    with socket.create_connection(address.split(":")):
        process.kill()
        with zraft.Node("n", address, tmp_path / "data", {"m": Counter}) as node:
            assert node.member("g").query() == b"1"


def test_pysyncobj_45_a_port_in_use_is_an_error_and_port_0_finds_a_free_one(tmp_path):
    with zraft.Node("a", "127.0.0.1:0", tmp_path / "a", {}) as first, pytest.raises(zraft.Error, match="in use"):
        zraft.Node("b", first.address, tmp_path / "b", {}).start()


def test_pysyncobj_67_and_147_a_machine_may_have_locks_and_sockets(new_group):
    class Owning(Counter):
        def __init__(self):
            super().__init__()
            self.lock, self.socket = threading.RLock(), socket.socket()

        def __del__(self):
            self.socket.close()

    group = new_group(Owning, size=1).start()
    group.leader().propose(b"")
    group.leader().take_snapshot()
    group.close()
    assert group.start().leader().query() == b"1"


def test_pysyncobj_104_bytes_of_a_peer_run_no_code(new_group, tmp_path):
    class Touches:
        def __reduce__(self):
            return open, (str(tmp_path / "touched"), "w")

    group = new_group().start()
    with socket.create_connection(group.leader().node.address.split(":"), PATIENCE) as stranger:
        stranger.sendall(pickle.dumps(Touches()))
    assert group.followers()[0].propose(pickle.dumps(Touches())) == b"1"
    assert all(member.read_barrier() for member in group.followers())
    assert not (tmp_path / "touched").exists()


def test_pysyncobj_133_a_member_that_was_added_after_a_snapshot_stays_after_restarts(new_group):
    group = new_group(size=2).start()
    for peer in group.peers:
        group.member(peer).take_snapshot()
    third = f"n2@{free_address()}"
    group.node(third).start()
    group.leader().change_members(voters=[third])
    group.close()
    group.start(*group.peers, third)
    for member in map(group.member, group.nodes):
        member.read_barrier()
        assert [one.peer for one in member.view.members if one.is_voter] == [*group.peers, third]


def test_pysyncobj_139_a_member_that_starts_alone_gives_no_outdated_answer(new_group):
    group = new_group().start()
    group.leader().propose(b"")
    group.close()
    alone = group.node(group.peers[0]).start().member("counter")
    for read in (alone.query, alone.read_barrier):
        with pytest.raises(zraft.Error):
            read(timeout=0.5)
    group.node(group.peers[1]).start()
    alone.read_barrier(timeout=PATIENCE)
    assert alone.machine.count == 1


def test_pysyncobj_197_a_member_whose_log_has_lost_its_end_catches_up(new_group, tmp_path):
    group = new_group().start()
    victim = group.followers()[0]
    for _ in range(20):
        victim.propose(b"the end of the log")
    victim.read_barrier()
    peer = victim.view.peer
    victim.node.close()
    for path in (tmp_path / peer.split("@")[0] / "log").iterdir():
        if (at := (data := path.read_bytes()).rfind(b"the end of the log")) >= 0:
            path.write_bytes(data[:at] + bytes(len(data) - at))
    member = group.start(peer).member(peer)
    assert member.propose(b"") == b"21"
    member.read_barrier()
    assert member.machine.count == 21


def test_pysyncobj_201_writes_at_once_after_a_restart_of_all_reach_every_member(new_group):
    group = new_group(election_timeout=0.1)
    for turn in range(1, 6):
        def start_and_write(peer):
            return int(group.start(peer).member(peer).propose(b"", timeout=PATIENCE))

        assert sorted(in_parallel(start_and_write, group.peers)) == [3 * turn - 2, 3 * turn - 1, 3 * turn]
        for member in map(group.member, group.peers):
            member.read_barrier()
            assert member.machine.count == 3 * turn
        group.close()


def test_raftify_54_a_group_begins_with_one_peer(new_group):
    group = new_group(size=1)

    async def main():
        async with group.node(group.peers[0]) as node:
            await node.member("counter").ensure_group_async(group.peers)
            return await node.member("counter").propose_async(b"")

    assert asyncio.run(main()) == b"1"


def test_raftify_115_a_damaged_snapshot_never_reaches_restore(new_group, tmp_path):
    class Marked(Counter):
        def snapshot(self):
            return b"the state is " + super().snapshot()

        def restore(self, state):
            super().restore(state.removeprefix(b"the state is "))

    group = new_group(Marked, log_bytes_retained=0).start()
    victim = group.followers()[0]
    victim.propose(b"")
    victim.read_barrier()
    victim.take_snapshot()
    peer = victim.view.peer
    victim.node.close()
    files = [path for path in (tmp_path / peer.split("@")[0]).rglob("*") if path.is_file()]
    damaged = [path.write_bytes(data.replace(b"state is 1", b"state is 7")) for path in files
               if b"state is 1" in (data := path.read_bytes())]
    assert damaged
    member = group.node(peer).start().member("counter")
    until("it runs again", lambda: member.view.state == "runs")
    member.read_barrier(timeout=PATIENCE)
    assert member.machine.count == 1
