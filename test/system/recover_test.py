# SPDX-License-Identifier: Apache-2.0
#
# A group of three permanently loses two members with their directories. `zraft recover` shows the data of the third and
# changes nothing. With --apply, the third becomes a group of its own with all writes, and accepts new members.
import hashlib
import json
import shutil
import unittest

import wait
from processes import GROUP, SystemTest, kill_together

SHARDS = ("--shards", "3")  # the group may be on any of them


def contents(directory):
    """The digest of every file below the directory, by name."""
    return {str(path.relative_to(directory)): hashlib.sha256(path.read_bytes()).hexdigest()
            for path in sorted(directory.rglob("*")) if path.is_file()}


class Recover(SystemTest):
    def recover(self, status, *arguments):
        return self.expect(None, status, "recover", GROUP, *arguments)

    def write(self, count):
        for number in range(count):
            self.expect("ok\n", 0, "put", f"key{number}", f"value{number}")

    def lose(self, nodes):
        kill_together(nodes)
        for node in nodes:
            shutil.rmtree(node.data)

    def test_a_group_is_rebuilt_after_the_loss_of_a_majority(self):
        nodes = self.start_group(3, *SHARDS)
        self.write(20)
        wait.until("all members have applied the same", self.all_applied_the_same)
        leader = self.wait_for_leader()
        left, *lost = sorted(nodes, key=lambda node: node is leader)
        data = str(left.data)
        self.assertIn("stop the zraftd", self.recover(5, "--data", data).stderr)
        self.lose(lost)
        self.assertEqual(left.stop(), 0)

        before = contents(left.data)
        shown = self.recover(0, "--data", data).stdout
        self.assertIn(left.peer, shown)
        self.assertIn("Nothing was changed", shown)
        for node in lost:
            self.assertIn(node.peer, shown)
        plan = json.loads(self.recover(0, "--data", data, "--dry-run", "--output", "json").stdout)
        self.assertEqual((plan["applied"], plan["chosen"]), (False, left.peer))
        self.assertEqual(sorted(plan["cut_off"]), sorted(node.peer for node in lost))
        self.assertEqual(contents(left.data), before)

        done = json.loads(self.recover(0, "--data", data, "--apply", "--output", "json").stdout)
        self.assertTrue(done["applied"])
        self.assertNotEqual(done["group_id"], plan["copies"][0]["group_id"])
        left.start()
        wait.until("it serves", lambda: self.zraft("count", "").stdout == "20\n")
        for number in range(20):
            self.expect(f"value{number}\n", 0, "get", f"key{number}")

        new, = self.add_nodes(1, *SHARDS)
        new.start()
        lost[0].start()  # with an empty directory, at the address of the lost node
        for node in (new, lost[0]):
            added = self.zraft("add", GROUP, node.peer, timeout=20)
            self.assertEqual(added.returncode, 0, added.stderr)
        self.expect("ok\n", 0, "put", "after", "all")
        left.kill()
        wait.until("it serves without the recovered one", lambda: self.zraft("get", "after").stdout == "all\n")

    def test_the_newest_copy_is_used_and_the_others_are_marked(self):
        nodes = self.start_group(3, *SHARDS)
        self.write(5)
        behind = nodes[2]
        behind.kill()
        wait.until("the others serve", lambda: self.zraft("put", "newest", "here").returncode == 0)
        kill_together(nodes[:2])
        data = [word for node in reversed(nodes) for word in ("--data", str(node.data))]
        self.assertIn("has a newer copy", self.recover(5, *data, "--apply", "--peer", behind.peer).stderr)
        done = json.loads(self.recover(0, *data, "--apply", "--output", "json").stdout)
        self.assertEqual(done["problems"], [])
        chosen = next(node for node in nodes if node.peer == done["chosen"])
        self.assertIsNot(chosen, behind)
        for node in nodes:
            node.start()
        wait.until("it serves", lambda: self.zraft("get", "newest").stdout == "here\n")
        self.assertEqual({name: row["role"] for name, row in self.status().items()},
                         {node.name: "leader" if node is chosen else "removed" for node in nodes})
        others = [node for node in nodes if node is not chosen]
        self.assertEqual(self.zraft("destroy", GROUP, others[0].peer, hosts=[others[0].address]).returncode, 0)
        for node in others:
            added = self.zraft("add", GROUP, node.peer, timeout=20)
            self.assertEqual(added.returncode, 0, added.stderr)
        self.expect("6\n", 0, "count", "")

    def test_a_newer_copy_stays_when_its_node_cannot_find_the_recovered_group(self):
        old, newer, third = self.start_group(3)
        self.write(1)
        old.kill()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "put", "late", "write")
        newer.kill()
        third.kill()
        self.recover(0, "--data", str(old.data), "--apply")
        old.start()
        newer.start()
        wait.until("it hears of the recovery", lambda: self.status().get(newer.name, {}).get("role") == "removed")
        old.kill()
        for node in (old, third):
            shutil.rmtree(node.data)
            node.start()
        self.assertIn("only --force", self.expect(None, 5, "delete-copy", GROUP, newer.peer).stderr)

    def test_the_log_can_be_in_another_directory(self):
        logs = self.place / "logs"
        node, = self.start_group(1, "--log_dir", str(logs), *SHARDS)
        self.write(1)
        self.assertEqual(node.stop(), 0)
        self.assertIn("--log-dir", self.recover(5, "--data", str(node.data), "--apply").stderr)
        self.recover(0, "--data", str(node.data), "--log-dir", str(logs), "--apply")
        node.start()
        wait.until("it serves", lambda: self.zraft("get", "key0").stdout == "value0\n")

    def test_the_advice_names_the_directory_of_the_node_for_a_group_on_any_shard(self):
        node, = self.start_group(1, *SHARDS)
        groups = ["one", "two", "three", "four"]
        for group in groups:
            self.expect(None, 0, "create", group, node.peer)
        self.assertEqual(node.stop(), 0)
        told = [self.expect(None, 0, "recover", group, "--data", str(node.data), "--apply").stdout for group in groups]
        self.assertIn(f"{node.data}/shard-", "".join(told))
        for text in told:
            self.assertIn(f"start zraftd on {node.data}\n", text)

    def test_invalid_recoveries_are_refused_and_change_nothing(self):
        node, = self.start_group(1)
        self.assertEqual(node.stop(), 0)
        before = contents(node.data)
        nowhere = self.place / "nowhere"
        self.assertIn("no such directory", self.recover(5, "--data", str(nowhere), "--apply").stderr)
        self.assertFalse(nowhere.exists())
        nowhere.mkdir()
        self.assertIn("not a data directory", self.recover(5, "--data", str(nowhere), "--apply").stderr)
        self.assertEqual(list(nowhere.iterdir()), [])
        ran = self.expect(None, 5, "recover", "other", "--data", str(node.data), "--apply")
        self.assertIn(GROUP, ran.stderr)
        self.recover(2, "--data", str(node.data), "--apply", "--dry-run")
        self.recover(2, "--data", str(node.data), "--log-dir", "a", "--log-dir", "b")
        self.recover(2)
        self.assertIn("name each directory once",
                      self.recover(5, "--data", str(node.data), "--data", str(node.data)).stderr)
        self.assertEqual(contents(node.data), before)


if __name__ == "__main__":
    unittest.main(verbosity=2)
