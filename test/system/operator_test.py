# SPDX-License-Identifier: Apache-2.0
#
# Mistakes of an operator that need real processes and files. test/suites/careless makes such mistakes at random.
import json
import pathlib
import shutil
import signal
import unittest

import wait
from processes import GROUP, SystemTest, kill_together

LARGE = "v" * 5000  # a value that the store keeps on disk


class Operator(SystemTest):
    def test_a_survivor_saves_all_that_its_disk_has_and_says_so(self):
        survivor, *_ = nodes = self.start_group(3)
        peers = [node.peer for node in nodes]
        self.expect(None, 0, "create", "disk", *peers, "--backend", "rocksdb")
        self.expect(None, 0, "create", "counted", *peers, "--revisions", "counted")
        groups = (GROUP, "disk", "counted")
        for group in groups:
            self.expect(None, 0, "--group", group, "put", "before", LARGE)
            self.expect(None, 0, "snapshot", "take", group)
            self.expect(None, 0, "--group", group, "put", "after", LARGE)
            asked = ("--group", group, "get", "--stale", "after")
            wait.until("the survivor has it", lambda a=asked: self.zraft(*a, hosts=[survivor.address]).returncode == 0)
        kill_together(nodes)
        survivor.start()
        file = self.place / "any.bak"
        self.assertIn("--data DIR", self.expect(None, 3, "--timeout", "2", "backup", GROUP, str(file)).stderr)
        running = self.expect(None, 5, "backup", GROUP, str(file), "--data", survivor.data)
        self.assertIn("stop the zraftd", running.stderr)
        self.assertFalse(file.exists())
        survivor.kill()
        (fresh,) = self.nodes = self.add_nodes(1)
        fresh.start()
        for group in groups:
            file = str(self.place / f"{group}.bak")
            self.expect(None, 0, "backup", group, file, "--data", survivor.data)
            about = json.loads(self.expect(None, 0, "--output", "json", "backup", "inspect", file).stdout)
            self.assertTrue(about["unconfirmed"])
            restore = ("--group", group, "restore", file, fresh.peer)
            self.assertIn("may lack acknowledged writes", self.expect(None, 0, *restore).stderr)
            self.assertIn("not restored again", self.expect(None, 0, *restore, "--if-needed").stdout)
            self.expect(f"after\t{LARGE}\nbefore\t{LARGE}\n", 0, "--group", group, "scan", "")

    def test_a_stored_backup_of_a_disk_is_restored_without_its_sessions(self):
        """The file has format version 2. Its node was killed while a client held the lock `job`."""
        (node,) = self.add_nodes(1)
        node.start()
        file = str(pathlib.Path(__file__).parent / "data" / "unconfirmed.bak")
        self.assertIn("may lack acknowledged writes", self.expect(None, 0, "restore", file, node.peer).stderr)
        self.expect("key\tvalue\n", 0, "scan", "")

    def test_health_notices_deleted_directories_while_a_backup_can_save_all(self):
        nodes = self.start_group(3)
        self.expect(None, 0, "put", "key", "value")
        for node in nodes:
            shutil.rmtree(node.data.rename(self.place / "doomed"))  # where the node adds no files meanwhile
        self.assertEqual(self.expect(None, 1, "health").stdout.count("was deleted while it runs"), 3)
        file = str(self.place / "all.bak")
        self.expect(None, 0, "backup", GROUP, file)
        for node in nodes:
            node.kill()
            node.start()
        self.expect(None, 0, "restore", file, *(node.peer for node in nodes))
        self.expect("value\n", 0, "get", "key")

    def test_an_empty_successor_neither_displaces_backups_nor_passes_for_a_restore(self):
        (node,) = self.start_group(1)
        folder = self.place / "backups"
        folder.mkdir()
        for number in range(5):
            self.expect(None, 0, "put", "key", str(number))
        self.expect(None, 0, "backup", str(folder), "--keep", "1")
        (made,) = folder.iterdir()
        real, older = (folder / f"kv-2020010{day}T000000Z.bak" for day in (2, 1))
        made.rename(real)
        shutil.copy(real, older)
        self.expect(f"would delete {older}\n", 0, "backup", str(folder), "--keep", "2", "--dry-run")
        self.assertIn("not restored from", self.expect(None, 5, "restore", str(real), node.peer, "--if-needed").stderr)
        self.expect(None, 0, "destroy", GROUP)
        self.expect(None, 0, "create", GROUP, node.peer)
        self.assertIn("another group", self.expect(None, 0, "backup", str(folder), "--keep", "1").stderr)
        self.assertTrue(real.exists() and older.exists())
        self.assertIn("not restored from", self.expect(None, 5, "restore", str(real), node.peer, "--if-needed").stderr)

    def test_a_backup_of_an_old_disk_does_not_displace_a_later_state(self):
        (node,) = self.start_group(1)
        folder = self.place / "backups"
        folder.mkdir()
        node.kill()
        old = shutil.copytree(node.data, self.place / "old")
        node.start()
        for number in range(10):
            self.expect(None, 0, "put", "key", str(number))
        self.expect(None, 0, "backup", GROUP, str(later := folder / "kv-20200101T000000Z.bak"))
        node.kill()
        shutil.rmtree(node.data)
        old.rename(node.data)
        node.start()
        self.wait_for_leader()
        self.assertIn("later state", self.expect(None, 0, "backup", str(folder), "--keep", "1").stderr)
        self.assertTrue(later.exists())

    def test_a_stale_node_is_recovered_only_by_force(self):
        stale, *others = self.start_group(3)
        stale.kill()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "put", "later", "write")
        recover = ("recover", GROUP, "--data", stale.data)
        self.assertIn("--apply would be refused", self.expect(None, 0, *recover).stderr)
        self.assertIn("Start this node as it is", self.expect(None, 5, *recover, "--apply").stderr)
        for node in others:
            node.signal(signal.SIGSTOP)
        self.assertIn("runs, but does not tell", self.expect(None, 5, "--timeout", "2", *recover, "--apply").stderr)
        self.expect(None, 0, *recover, "--apply", "--force")
        self.assertIn("only voter already", self.expect(None, 0, *recover, "--apply", "--if-needed").stdout)
        for node in others:
            node.signal(signal.SIGCONT)
        stale.start()
        wait.until("they have stopped", lambda: self.zraft("status").stdout.count("removed") == 2)
        self.assertIn("has a newer copy", self.expect(None, 1, "health").stdout)
        destroy = ("--hosts", others[0].address, "destroy", GROUP, others[0].peer)
        self.assertIn("--force", self.expect(None, 5, *destroy).stderr)
        stale.kill()
        self.expect(None, 5, *destroy)
        self.expect(None, 0, *destroy, "--force")

    def test_health_and_recover_find_the_copy_at_a_spare_that_the_caller_does_not_name(self):
        *voters, spare = nodes = self.add_nodes(4, "--spare_after=2s")
        for node in nodes:
            node.flags.append(f"--spares={spare.peer}")
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in voters))
        self.assertIn("paused", self.expect(None, 0, "spares", "pause").stdout)
        wait.until("it is healthy", lambda: self.zraft("health").stdout.startswith("healthy\nnote: the spare"))
        for _ in range(2):
            self.assertIn("ready", self.expect(None, 0, "spares", "resume").stdout)
        voters[2].kill()
        wait.until("the spare votes", lambda: '"votes":1' in self.zraft("--output", "json", "spares").stdout)
        self.expect(None, 0, "put", "later", "write")
        kill_together(voters[:2])
        for node in voters[:2]:
            shutil.rmtree(node.data)
            node.start()
        hosts = [node.address for node in voters]
        recover = ("recover", GROUP, "--data", voters[2].data, "--apply")
        wait.until("nobody leads", lambda: "leads the group" not in self.zraft(*recover, hosts=hosts).stderr)
        refused = self.zraft(*recover, hosts=hosts)
        self.assertIn(f"{spare.peer} has a newer copy", refused.stderr)
        voters[2].start()
        wait.until("health chooses the spare",
                   lambda: f"stop the node of {spare.peer}" in self.zraft("health", hosts=hosts).stdout)

    def test_a_group_with_host_names_can_be_destroyed_twice(self):
        nodes = self.add_nodes(2)
        for node in nodes:
            node.start()
        self.expect(None, 0, "create", GROUP, *(f"{node.name}@localhost:{node.port}" for node in nodes))
        self.expect(None, 5, "remove", GROUP, nodes[0].peer, "--if-needed")
        for _ in range(2):
            self.expect(None, 0, "destroy", GROUP)


if __name__ == "__main__":
    unittest.main()
