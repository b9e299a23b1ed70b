# SPDX-License-Identifier: Apache-2.0
#
# Programs as users run them: the counter of the guide, the web service, and a group in three languages.
import http.client
import random
import re
import shutil
import signal
import sys
import time

from conftest import BIN, PATIENCE, Counter, free_address, run_zraft, until
from harness.archivers import Archiver
from harness.ports import free_port, own_prefix
from harness.programs import ROOT

import zraft

KILLS = 4


def test_the_counter_of_the_guide_counts(spawn):
    source = re.search(r"```python\n(.*?)```", (ROOT / "docs/python.md").read_text(), re.DOTALL)[1]
    source = source.replace("710", str(own_prefix()))
    for counts in (["1", "2", "3"], ["4", "5", "6"]):
        processes = [spawn(sys.executable, "-u", "-c", source, name) for name in "123"]
        assert sorted(process.stdout.readline().strip() for process in processes) == counts
        for process in processes:
            process.kill()
            process.wait()


def test_members_in_python_c_and_cxx_form_one_group(spawn, tmp_path):
    peers = {name: f"{name}@{free_address()}" for name in ("python", "c", "cxx")}
    listed = ",".join(peers.values())

    def start(name):
        address = peers[name].split("@")[1]
        if name == "c":
            return spawn(BIN / "example_c_counter", listed, "name", name, "listen", address, "data_dir", name)
        if name == "cxx":
            return spawn(BIN / "counter_member", name, address, name, *peers.values())
        return zraft.Node(name, address, tmp_path / name, {"counter": Counter}).start()

    def add(name):
        if name == "python":
            return int(running[name].member("counter").propose(b"add one"))
        running[name].stdin.write("\n")
        return int(running[name].stdout.readline())

    def command(*words):
        return run_zraft(peers.values(), "--group", "counter", *words)

    running = {name: start(name) for name in peers}
    try:
        running["python"].member("counter").ensure_group(listed, timeout=PATIENCE)
        for turn, (leader, wiped) in enumerate([("python", "c"), ("c", "cxx"), ("cxx", "python")]):
            assert running["python"].member("counter").transfer_leadership(peers[leader]) == peers[leader]
            command("backup", "counter", tmp_path / f"{leader}.bak")  # all then restore the snapshot of this language
            command("destroy", "counter", "--force")
            command("restore", tmp_path / f"{leader}.bak", *peers.values())
            assert [add(name) for name in peers] == [6 * turn + 1, 6 * turn + 2, 6 * turn + 3]
            running[wiped].close() if wiped == "python" else running[wiped].kill() or running[wiped].wait()
            shutil.rmtree(tmp_path / wiped)
            running[wiped] = start(wiped)
            running["python"].member("counter").ensure_group(listed, timeout=PATIENCE)
            assert [add(name) for name in peers] == [6 * turn + 4, 6 * turn + 5, 6 * turn + 6]
        assert all(peer in command("status") for peer in peers.values())
        until("it is healthy", lambda: is_healthy(command))
    finally:
        running["python"].close()


def test_a_moment_of_the_archive_is_restored_in_python_c_and_cxx(spawn, tmp_path):
    peers = {name: f"{name}@{free_address()}" for name in ("python", "c", "cxx")}
    listed, addresses = ",".join(peers.values()), {name: peer.split("@")[1] for name, peer in peers.items()}
    spawn(BIN / "example_c_counter", listed, "name", "c", "listen", addresses["c"], "data_dir", "c")
    spawn(BIN / "counter_member", "cxx", addresses["cxx"], "cxx", *peers.values())
    archiver = Archiver(tmp_path, tmp_path / "archive", addresses["python"], ["--interval", "100ms"])
    with zraft.Node("python", addresses["python"], tmp_path / "python", {"counter": Counter}) as node:
        node.member("counter").ensure_group(listed, timeout=PATIENCE)
        until("it is healthy", lambda: is_healthy(lambda *words: run_zraft(peers.values(), *words)))
        try:
            archiver.start()
            archiver.catch_up("counter")
            moments = []
            for _ in peers:
                node.member("counter").propose(b"add one")
                moments.append(time.time())
                archiver.catch_up("counter")
            assert archiver.stop() == 0
        finally:
            archiver.kill()
        for count, (first, moment) in enumerate(zip(peers.values(), moments), 1):  # the first peer replays the log
            run_zraft(peers.values(), "destroy", "counter", "--force")
            order = sorted(peers.values(), key=lambda peer, first=first: peer != first)
            run_zraft(peers.values(), "restore", tmp_path / "archive", "--group", "counter", f"--at=@{moment}", *order)
            assert int(node.member("counter").propose(b"add one")) == count + 1


def is_healthy(command):
    try:
        return command("health")
    except AssertionError:
        return None


class Service:
    def __init__(self, spawn, peer, peers):
        self.port, self.name = free_port(), peer.split("@")[0]
        self.launch = lambda: spawn(sys.executable, ROOT / "examples/python_web/dictionary.py", peer, "--peers", *peers,
                                    "--http", self.port, "--data", self.name, "--snapshot-entries", 20)
        self.process = self.launch()

    def send(self, method, path, body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
        connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        return connection

    def ask(self, *request, **headers):
        try:
            return answer_of(self.send(*request, **headers))
        except OSError:
            return None


def answer_of(connection):
    try:
        response = connection.getresponse()
        return response.status, response.getheader("ETag"), response.read().decode()
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def test_the_web_service_loses_no_write_through_kills_and_a_wiped_disk(spawn, tmp_path):
    peers = [f"n{number}@{free_address()}" for number in range(3)]
    services = [Service(spawn, peer, peers) for peer in peers]
    dice, written = random.Random(1), {}
    for turn in range(KILLS + 1):
        for service in services:
            until("it serves", lambda one=service: (one.ask("GET", "/none") or [0])[0] == 404, 2 * PATIENCE)
            assert all(service.ask("GET", key) == (200, tag, key) for key, tag in written.items())
        if turn == KILLS:
            break
        status = run_zraft(peers, "--group", "dictionary", "--output", "json", "status")
        leader = re.search(r'"leader":"(n\d)@', status)[1]
        victim = next(service for service in services if service.name == leader)
        keys = [f"/{turn}/{number}" for number in range(15)]
        calls = [(key, one := dice.choice(services), one.send("PUT", key, key, If_None_Match="*")) for key in keys]
        victim.process.kill()
        victim.process.wait()
        for key, service, connection in calls:
            code, tag, _ = answer_of(connection) or (None, None, None)
            assert code == 200 or service is victim  # 412 would be a write that was applied twice
            written |= {key: tag} if code == 200 else {}
        if turn % 2 == 1:
            shutil.rmtree(tmp_path / victim.name)
        victim.process = victim.launch()

    key, tag = written.popitem()
    assert services[0].ask("PUT", key, "new", If_Match='"1"')[:2] == (412, tag)
    assert services[0].ask("PUT", key, "new", If_None_Match=f'"1", W/{tag}')[:2] == (412, tag)
    assert services[1].ask("DELETE", key, If_Match=tag)[0] == 200
    assert services[1].ask("PUT", key, "new", If_Match="*")[0] == 412
    assert services[2].ask("GET", key)[0] == 404
    assert services[0].ask("PUT", key, b"\xff")[0] == 400
    services[0].process.send_signal(signal.SIGTERM)
    assert services[0].process.wait(PATIENCE) == 0
