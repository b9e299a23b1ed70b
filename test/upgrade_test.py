#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# A rolling upgrade and downgrade under load: three nodes run one build, each in turn is restarted with the other, and
# then back again. Clients of both builds write meanwhile. No acknowledged write may be lost, and writes may stop no
# longer than for an election. Then the version of a group is raised, which prevents a downgrade. A history
# and a lease pass through all these steps.
#
#   test/upgrade_test.py OLD_BIN NEW_BIN        (make test-upgrade FROM=COMMIT)
import base64
import json
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "system"))
import wait
from etcd_clients import call_in_json
from processes import GROUP, free_ports, serves_etcd
from writers import WriterTest

LONGEST_GAP_MS = 2000  # an election takes up to 600 ms, and so does each split vote; the rest is for a busy machine
# Snapshots are written often, so that each build reads those of the other.
FLAGS = ("--max_log_count", "2000", "--log_bytes_retained", "64K")
LEASE = 7
VERSION_OF_QUOTA = 10


class Upgrade(WriterTest):
    builds = []  # the directories of the programs: the old build, then the new one

    def setUp(self):
        super().setUp()
        self.commands = 0

    def command_of(self, arguments, timeout=None, hosts=None):
        """Commands use the clients of both builds in turn."""
        command, environment = super().command_of(arguments, timeout, hosts)
        self.commands += 1
        return [str(self.builds[self.commands % 2] / "zraft"), *command[1:]], environment

    def restart_with(self, build, node):
        load = self.begin_zraft("--output", "json", "bench", "--clients", "8", "--connections", "4", "--seconds", "3")
        self.wait_for_writes("before the restart")
        self.assertEqual(node.stop(), 0)
        node.bin = build
        node.start()
        wait.until(f"{node.name} has caught up", lambda: self.has_caught_up(node))
        output, _ = load.communicate(timeout=wait.PATIENCE)
        measured = json.loads(output)
        print(f"{node.name} now runs {build}: {measured['operations']} writes, the slowest {measured['max_ms']} ms",
              flush=True)
        self.assertEqual(measured["errors"], 0)
        self.assertLess(measured["max_ms"], LONGEST_GAP_MS)

    def has_caught_up(self, node):
        rows = self.status()
        commits = [int(row["commit"]) for row in rows.values() if row.get("role") == "leader"]
        return commits and wait.until(f"{node.name} has applied index {commits[0]}",
                                      lambda: self.applied(node) >= commits[0])

    def applied(self, node):
        applied = self.status().get(node.name, {}).get("applied", "")
        return int(applied) if applied.isdigit() else -1

    def upgrade_and_downgrade(self, backend):
        nodes = self.add_nodes(3, *FLAGS)
        for node in nodes:
            node.bin = self.builds[0]
            node.start()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "create", GROUP, *(node.peer for node in nodes),
                    "--backend", backend)
        self.start_writers()
        for build in reversed(self.builds):
            for node in nodes:
                self.restart_with(build, node)
        self.stop_writers()
        wait.until("all members have applied the same", self.all_applied_the_same)
        self.check_writes()

    def zraft_of(self, build, *arguments):
        command, environment = self.command_of(arguments, timeout=wait.PATIENCE)
        command[0] = str(build / "zraft")
        return subprocess.run(command, env=environment, capture_output=True, text=True)

    def upgrade_group(self):
        return self.zraft_of(self.builds[1], "upgrade", GROUP)

    def refuses(self, node):
        return not node.is_running() or self.status().get(node.name, {}).get("role") == "damaged"

    def test_version_of_a_group(self):
        nodes = self.add_nodes(3)
        for node in nodes:
            node.bin = self.builds[0]
            node.start()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "create", GROUP, *(node.peer for node in nodes))
        self.expect(None, 0, "put", "a", "1")
        for node in nodes:
            asked = self.upgrade_group()
            if asked.returncode != 0:  # a leader of the old build knows no later version, and has nothing to do
                self.assertEqual(asked.returncode, 5, asked.stdout + asked.stderr)
                self.assertIn("first upgrade zraft", asked.stderr)
            self.switch(self.builds[1], node)
        before = self.status()[nodes[0].name]["version"]
        upgraded = self.upgrade_group()
        self.assertEqual(upgraded.returncode, 0, upgraded.stderr)
        wait.until("all members have applied the same", self.all_applied_the_same)
        if self.status()[nodes[0].name]["version"] == before:
            self.skipTest("both builds support the same version")
        old = nodes[0]
        self.assertEqual(old.stop(), 0)
        old.bin = self.builds[0]
        try:
            old.start()
        except AssertionError:  # a build without this check refuses the whole log
            pass
        wait.until("the old build refuses its member", lambda: self.refuses(old))
        reasons = [line for line in old.log().splitlines() if "version" in line]
        print("a node that is too old says:", *reasons[-1:], flush=True)
        old.kill()
        old.bin = self.builds[1]
        old.start()
        wait.until("all members have applied the same", self.all_applied_the_same)
        self.expect("1\n", 0, "get", "a")

    def switch(self, build, node):
        self.assertEqual(node.stop(), 0)
        node.bin = build
        node.start()
        wait.until(f"{node.name} has caught up", lambda: self.has_caught_up(node))

    def write_through(self, node):
        """Changes the key `changing`, and notes its value for the revision."""
        value = f"value {len(self.history)}"
        wait.until(f"{node.name} serves etcd", lambda: "header" in call_in_json(node.etcd, "kv/range", key="changing"))
        self.history[call_in_json(node.etcd, "kv/put", key="changing", value=value)["header"]["revision"]] = value

    def check_history_and_lease(self):
        for node in self.nodes:
            for revision, value in self.history.items():
                found = wait.until(f"{node.name} reads revision {revision}", lambda: call_in_json(
                    node.etcd, "kv/range", key="changing", revision=revision).get("kvs"))
                self.assertEqual((found[0]["mod_revision"], base64.b64decode(found[0]["value"]).decode()),
                                 (revision, value))
            self.assertEqual(len(call_in_json(node.etcd, "lease/timetolive", ID=LEASE, keys=True)["keys"]), 1)

    def test_store(self):
        """Each build leads a mixed group, and loads snapshots of the other. The settings wait for `zraft upgrade`."""
        old, new = self.builds
        if not serves_etcd(old):
            self.skipTest("the old build has no history and no leases")
        nodes = self.add_nodes(3)
        for node, port in zip(nodes, free_ports(3)):
            node.bin, node.etcd = old, f"127.0.0.1:{port}"
        first = self.start_nodes(nodes)[0]
        self.history = {}
        self.write_through(first)
        call_in_json(first.etcd, "lease/grant", ID=LEASE, TTL=3600)
        call_in_json(first.etcd, "kv/put", key="leased", lease=LEASE)
        for build, changed in ((new, nodes[:1]), (new, nodes[1:]), (old, nodes[:1]), (old, nodes[1:]), (new, nodes)):
            self.expect(None, 0, "snapshot", "take", GROUP)
            for node in changed:
                self.switch(build, node)
            wait.until(f"{first.name} leads",
                       lambda: self.leader() is first or self.zraft("transfer", GROUP, first.peer).returncode == 0)
            self.write_through(nodes[-1])
            self.check_history_and_lease()
        set_quota = ("store", GROUP, "--quota", "1M")
        if int(self.status()[first.name]["version"]) < VERSION_OF_QUOTA:
            self.assertIn("run zraft upgrade", self.zraft_of(new, *set_quota).stderr)
        wait.until("the version has risen", lambda: self.upgrade_group().returncode == 0)
        self.assertRegex(self.zraft_of(new, *set_quota).stdout, "quota +1.0 MiB")
        self.check_history_and_lease()
        puts = [self.zraft_of(old, "put", f"large{number}", "v" * 100_000) for number in range(11)]
        self.assertEqual([put.returncode for put in puts], [0] * 10 + [5], puts[-1].stderr)
        self.assertIn("quota", puts[-1].stderr)
        call_in_json(first.etcd, "lease/revoke", ID=LEASE)
        self.expect("", 1, "get", "leased")

    def test_backups(self):
        """The new build restores the backups of the old one."""
        old, new = self.builds
        nodes = self.add_nodes(1)
        nodes[0].bin = old
        nodes[0].start()
        for backend in ("memory", "rocksdb"):
            for arguments in (("create", backend, nodes[0].peer, "--backend", backend),
                              ("put", "a", "1", "--group", backend), ("backup", backend, str(self.place / backend))):
                done = self.zraft_of(old, *arguments)
                self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(nodes[0].stop(), 0)
        nodes[0].bin = new
        nodes[0].start()
        for backend in ("memory", "rocksdb"):
            copy = f"copy-of-{backend}"
            restored = self.zraft_of(new, "restore", str(self.place / backend), "--group", copy, nodes[0].peer)
            self.assertEqual(restored.returncode, 0, restored.stderr)
            for group in (backend, copy):
                self.assertEqual(self.zraft_of(new, "get", "a", "--group", group).stdout, "1\n", group)

    def test_memory(self):
        self.upgrade_and_downgrade("memory")

    def test_rocksdb(self):
        self.upgrade_and_downgrade("rocksdb")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit("usage: test/upgrade_test.py OLD_BIN NEW_BIN [TEST...]")
    Upgrade.builds = [pathlib.Path(build).resolve() for build in sys.argv[1:3]]
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
