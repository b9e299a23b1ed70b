# SPDX-License-Identifier: Apache-2.0
#
# `zraft backup` of a running group: one file with all data, from any member. A backup that cannot be completed leaves
# no file.
import json
import re
import signal
import subprocess
import time
import unittest

import wait
from processes import GROUP, SystemTest


class Backup(SystemTest):
    def names(self):
        return sorted(path.name for path in self.place.iterdir() if "bak" in path.name)

    def test_a_running_group_is_saved_in_one_file(self):
        nodes = self.start_group(3, "--shards", "2")
        for number in range(20):
            self.expect("ok\n", 0, "put", f"key{number}", "value" * 1000)
        file = str(self.place / "kv.bak")
        made = json.loads(self.expect(None, 0, "backup", GROUP, file, "--output", "json").stdout)
        self.assertEqual((made["group"], made["backend"]), (GROUP, "memory"))
        self.assertGreaterEqual(made["index"], 21)
        self.assertGreater(made["state_bytes"], 100_000)
        self.assertLess(made["bytes"], made["state_bytes"] / 5, "it is compressed")
        self.assertEqual(self.names(), ["kv.bak"])

        seen = json.loads(self.expect(None, 0, "backup", "inspect", file, "--output", "json").stdout)
        self.assertEqual({**seen, "peer": made["peer"]}, made)
        self.assertIn(GROUP, self.expect(None, 0, "backup", "inspect", file).stdout)
        self.assertIn("exists already", self.expect(None, 5, "backup", GROUP, file).stderr)

        # Members that are down are skipped.
        nodes[0].kill()
        other = str(self.place / "other.bak")
        self.expect(None, 0, "backup", GROUP, other)
        self.expect(None, 0, "backup", "inspect", other)
        for node in nodes:
            node.kill()
        self.expect(None, 3, "backup", GROUP, str(self.place / "third.bak"))
        self.assertEqual(self.names(), ["kv.bak", "other.bak"])

    def test_a_damaged_file_is_named(self):
        self.start_group(1)
        self.expect("ok\n", 0, "put", "key", "value")
        path = self.place / "kv.bak"
        self.expect(None, 0, "backup", GROUP, str(path))
        content = bytearray(path.read_bytes())
        content[-1] ^= 1
        path.write_bytes(content)
        self.assertIn("checksum", self.expect(None, 6, "backup", "inspect", str(path)).stderr)
        self.expect(None, 5, "backup", "inspect", str(self.place / "none.bak"))
        self.expect(None, 5, "backup", GROUP, str(self.place / "none" / "kv.bak"))
        self.expect(None, 5, "backup", "other", str(self.place / "none.bak"))

    def test_the_rate_limit_is_respected(self):
        self.start_group(1)
        for number in range(25):
            self.expect("ok\n", 0, "put", f"key{number}", "x" * 100_000)
        begun = time.monotonic()
        made = json.loads(self.expect(None, 0, "backup", GROUP, str(self.place / "kv.bak"), "--rate", "1000000",
                                      "--output", "json").stdout)
        self.assertGreater(made["state_bytes"], 2_000_000)
        self.assertGreater(time.monotonic() - begun, 1)

    def test_an_interrupted_backup_leaves_no_file(self):
        self.start_group(1)
        for number in range(25):
            self.expect("ok\n", 0, "put", f"key{number}", "x" * 100_000)
        temporary, foreign = self.place / "tmp", self.place / "kv.bak.tmp-of-the-user"
        temporary.mkdir()
        foreign.write_text("")
        for file, number in ((str(self.place / "kv.bak"), signal.SIGTERM), ("-", signal.SIGINT)):
            command, environment = self.command_of(("backup", GROUP, file, "--rate", "500000"))
            backup = subprocess.Popen(command, env={**environment, "TMPDIR": str(temporary)}, stdout=subprocess.DEVNULL)
            self.addCleanup(backup.kill)
            files = lambda: [name for name in self.names() if name != foreign.name] + [
                path for path in temporary.rglob("*") if path.is_file()]
            wait.until("the backup is being written", files)
            backup.send_signal(number)
            self.assertEqual(backup.wait(wait.PATIENCE), -number)
            self.assertEqual(files() + list(temporary.iterdir()), [])
        self.assertTrue(foreign.exists())

    def test_all_groups_are_backed_up_regularly_and_old_backups_are_removed(self):
        self.start_group(1)
        self.expect(None, 0, "create", "jobs", self.nodes[0].peer)
        directory = self.place / "backups"
        self.expect(None, 5, "backup", str(directory))
        directory.mkdir()
        interrupted, foreign = f"{GROUP}-20200101T000000Z.bak.tmp-7", f"{GROUP}-other-20200101T000000Z.bak"
        note = directory / f"{interrupted}-notes"
        links = [directory / f"{GROUP}-2020010{n}T000000Z.bak" for n in (2, 3)]
        for name in (interrupted, foreign, note.name):
            (directory / name).touch()
        for link in links:
            link.symlink_to(foreign)
        printed = self.expect(None, 0, "backup", str(directory), "--keep", "2").stdout
        for kept in (note, *links):
            kept.unlink()
        self.assertEqual(printed.count("; verified by a trial restore\n"), 2, printed)

        def backups():
            return sorted(path.name for path in directory.iterdir())

        first = backups()
        self.assertEqual([name[:-21] for name in first], ["jobs", GROUP, f"{GROUP}-other"])
        command = self.begin_zraft("backup", str(directory), "--every", "1s", "--keep", "2")
        try:
            wait.until("the first backups are removed", lambda: not set(first[:2]) & set(backups()))
        finally:
            command.kill()
            command.communicate()
        names = backups()
        self.assertIn(foreign, names)
        for group in ("jobs", GROUP):
            complete = [name for name in names if re.fullmatch(group + r"-\d{8}T\d{6}Z\.bak", name)]
            self.assertIn(len(complete), (2, 3))  # 3: the command was killed before it removed the oldest
            for name in complete:
                self.expect(None, 0, "backup", "inspect", str(directory / name))

    def test_a_node_that_does_not_answer_is_named(self):
        nodes = self.start_group()
        self.expect(None, 0, "create", "jobs", nodes[2].peer)
        nodes[2].kill()
        directory = self.place / "backups"
        directory.mkdir()
        ran = self.expect(None, 0, "backup", str(directory))
        self.assertIn("; groups that only this node has are not backed up\n", ran.stderr)
        self.assertEqual(len(list(directory.glob(f"{GROUP}-*.bak"))), 1)

    def test_a_regular_backup_does_not_wait_for_its_turn_if_the_nodes_start_later(self):
        nodes = self.add_nodes(1)
        directory = self.place / "backups"
        directory.mkdir()
        command, environment = self.command_of(("backup", str(directory), "--every", "1h"))
        process = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertIn(b"cannot connect", process.stderr.readline())
        self.start_nodes(nodes)
        wait.until("there is a backup", lambda: any(path.suffix == ".bak" for path in directory.iterdir()))


if __name__ == "__main__":
    unittest.main()
