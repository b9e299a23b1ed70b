# SPDX-License-Identifier: Apache-2.0
#
# Nodes with the settings of etcd form their cluster, change its members, and take over from the program in
# REAL_ETCD.
import json
import os
import pathlib
import re
import socket
import subprocess
import unittest

import wait
from processes import BIN, Node, SystemTest, die_with_parent, free_ports

READY = "ready to serve client requests"
REAL_ETCD = os.environ.get("REAL_ETCD")
README = pathlib.Path(__file__).parents[2] / "README.md"
ZRAFT = [str(BIN / "zraftd"), "etcd"]


class Member(Node):
    def __init__(self, name, place):
        peer, client = free_ports(2)
        super().__init__(name, peer, place)
        self.peer_url, self.url = f"http://localhost:{peer}", f"http://localhost:{client}"
        self.program = ZRAFT
        self.environment = dict(os.environ)
        self.logged = 0

    def start(self, *more):
        self.logged = len(self.log())
        words = [f"--name={self.name}", f"--data-dir={self.data}", "--election-timeout=300", "--heartbeat-interval=30"]
        words += [f"--{flag}-peer-urls={self.peer_url}" for flag in ("listen", "initial-advertise")]
        words += [f"--{flag}-client-urls={self.url}" for flag in ("listen", "advertise")]
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.program, *words, *self.flags, *more],
                stdout=log,
                stderr=log,
                env=self.environment,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )

    def says(self, text):
        wait.until(f"{self.name} says {text}", lambda: text in self.log()[self.logged :])

    def run(self, *words):
        command = ["etcdctl", "--endpoints", self.url, "-w", "json", *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=wait.PATIENCE, check=False)

    def ask(self, *words):
        ran = self.run(*words)
        assert ran.returncode == 0, ran.stderr
        return json.loads(ran.stdout or "{}")

    def members(self):
        return self.ask("member", "list")["members"]


class EtcdClusterTest(SystemTest):
    def cluster(self, count, *flags):
        members = [Member(f"m{number}", self.place) for number in range(count)]
        for member in members:
            member.flags = ["--initial-cluster=" + ",".join(f"{one.name}={one.peer_url}" for one in members), *flags]
        self.nodes += members
        return members

    def start_all(self, members):
        for member in members:
            member.start()
        for member in members:
            member.says(READY)

    def test_members_come_and_go(self):
        (first,) = self.cluster(1, "--strict-reconfig-check=false")
        self.start_all([first])
        cluster = first.ask("put", "a", "1")["header"]["cluster_id"]
        second = Member("second", self.place)
        self.nodes.append(second)
        added = first.ask("member", "add", "second", "--learner", "--peer-urls", second.peer_url)["member"]["ID"]
        self.assertIn("in sync with leader", first.run("member", "promote", f"{added:x}").stderr)
        second.flags = [f"{first.flags[0]},second={second.peer_url}", "--initial-cluster-state=existing"]
        self.start_all([second])
        self.assertIn("promoted", first.run("member", "promote", f"{added:x}", "-w", "simple").stdout)
        listed = {"ID": added, "name": "second", "peerURLs": [second.peer_url], "clientURLs": [second.url]}
        self.assertIn(listed, first.members())

        first.kill()
        second.stop()
        second.start("--force-new-cluster")
        second.says(READY)
        self.assertEqual(second.members(), [listed])
        header = second.ask("put", "a", "2")["header"]
        self.assertEqual((header["cluster_id"], header["revision"]), (cluster, 3))

    def test_an_explicit_quota_raises_the_alarm_and_systemd_hears_of_the_start(self):
        (node,) = self.cluster(1, "--quota-backend-bytes=50000")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            node.environment["NOTIFY_SOCKET"] = str(self.place / "notify")
            systemd.bind(node.environment["NOTIFY_SOCKET"])
            systemd.settimeout(wait.PATIENCE)
            node.start()
            self.assertEqual(systemd.recv(100), b"READY=1")
        wait.until("the store is full", lambda: "database space exceeded" in node.run("put", "a", "v" * 20000).stderr)
        self.assertEqual(node.ask("alarm", "list")["alarms"], [{"memberID": node.members()[0]["ID"], "alarm": 1}])
        node.run("compact", str(node.ask("del", "a")["header"]["revision"]))
        node.stop()
        self.start_all([node])
        self.assertIn("database space exceeded", node.run("put", "b", "1").stderr)
        node.ask("alarm", "disarm")
        node.ask("put", "b", "1")

    def test_a_flag_that_is_removed_takes_effect_and_only_the_request_limits_a_key(self):
        (node,) = self.cluster(1)
        node.start("--quota-backend-bytes=50000")
        node.says(READY)
        self.assertIn("database space exceeded", node.run("put", "k" * 100000, "v").stderr)
        node.stop()
        self.start_all([node])
        node.ask("alarm", "disarm")
        node.ask("put", "k" * 100000, "v")
        self.assertEqual(node.ask("endpoint", "status")[0]["Status"]["dbSize"], 100037)

    def test_plain_zraftd_does_not_start_empty_on_a_directory_of_etcd(self):
        (self.place / "member/snap").mkdir(parents=True)
        (self.place / "member/snap/db").touch()
        said = self.refuses_to_start(1, "--name=n1", "--listen=127.0.0.1:0", f"--data={self.place}")
        self.assertIn("has data of etcd", said)

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_the_swap_of_the_readme(self):
        """Stands in for apt and systemd; test/packages_test.sh installs the real packages."""
        members = self.cluster(3)
        for member in members:
            member.program = [REAL_ETCD]
        self.start_all(members)
        members[0].ask("put", "a", "1")
        before = members[0].ask("get", "a")["kvs"]
        block = re.search(r"If you run etcd.*?\n\n(.*?)\n\n", README.read_text(), re.DOTALL)[1]
        environment = os.environ | {"ETCDCTL_ENDPOINTS": members[0].url}
        for command in (line.partition("#")[0].strip() for line in block.splitlines()):
            if command.startswith("make packages && apt install "):
                for member in members:
                    member.program = ZRAFT
            elif command == "systemctl restart etcd":
                for member in members:
                    member.stop()
                    member.start()
                for member in members:
                    member.says(READY)
            else:
                said = subprocess.check_output(
                    command.split(), cwd=self.place, env=environment, text=True, timeout=wait.PATIENCE
                )
        self.assertTrue((self.place / "before.db").exists())
        for member in members:
            self.assertIn(member.url, said)
            self.assertTrue((member.data / "member/zraft").is_dir())
            self.assertEqual(member.ask("get", "a")["kvs"], before)

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_zraft_takes_over_from_members_that_differ_and_only_once(self):
        members = self.cluster(3)
        for member in members:
            member.program = [REAL_ETCD]
        self.start_all(members)
        members[1].ask("put", "a", "1")
        members[0].kill()
        wait.until("two members write", lambda: members[1].run("put", "b", "2").returncode == 0)
        before, listed = members[1].ask("get", "", "--prefix"), members[1].members()
        for member in members:
            member.kill()
            member.program = ZRAFT
        self.start_all(members[:2])
        self.start_all(members[2:])
        after = members[1].ask("get", "", "--prefix")
        self.assertGreater(after["header"].pop("raft_term"), before["header"].pop("raft_term"))
        self.assertEqual((after, members[0].members()), (before, listed))

        members[0].stop()
        members[0].program = [REAL_ETCD]
        members[0].start()
        members[0].says("serving peer traffic")
        members[0].kill()
        members[0].program = ZRAFT
        members[0].start()
        self.assertEqual(members[0].ended(), 1)
        members[0].says("etcd has run on")


if __name__ == "__main__":
    unittest.main()
