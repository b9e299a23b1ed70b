# SPDX-License-Identifier: Apache-2.0
#
# examples/sqlite, as users run it. Each write is applied once and in order while other processes are killed. A new
# member, a member whose database was removed, and a group that is restored from a backup all have the same rows.
import json
import shutil
import subprocess
import unittest

import wait
from processes import BIN, Node, SystemTest, die_with_parent, free_ports, kill_together

KILLS = 4
WRITES = 200  # in each round; they fit into the pipe
# Each row has the number of the rows before it, so a lost, repeated or overtaken write changes the totals.
TOTALS = "SELECT count(*), sum(number = before) FROM numbers"


class Sqlite(Node):
    program = ("example_sqlite",)
    peers = ()

    def start(self):
        self.output_path = self.log_path.with_suffix(".out")
        self.lines_read = 0
        with open(self.log_path, "ab") as log, open(self.output_path, "wb") as output:
            words = [BIN / self.program[0], *self.program[1:], self.data, self.peer, *self.peers]
            self.process = subprocess.Popen(words,
                                            stdin=subprocess.PIPE, stdout=output, stderr=log,
                                            preexec_fn=die_with_parent)  # noqa: PLW1509 (no threads)

    def kill(self):
        super().kill()
        if self.process is not None:
            self.process.stdin.close()

    def send(self, *lines):
        self.process.stdin.write("".join(line + "\n" for line in lines).encode())
        self.process.stdin.flush()

    def read(self, count, last=("failed", "error")):
        def lines():
            assert self.is_running(), self.log()
            found = self.output_path.read_text().split("\n")[self.lines_read:-1][:count]
            return found if len(found) == count or any(line.startswith(last) for line in found) else None
        found = wait.until(f"{self.name} prints {count} lines", lines, patience=90)
        self.lines_read += count
        return found


class SqliteExample(SystemTest):
    rows = 0

    def add(self, count, are_founders=False):
        nodes = [Sqlite(f"n{number}", port, self.place)
                 for number, port in enumerate(free_ports(count), len(self.nodes) + 1)]
        self.nodes += nodes
        for node in nodes:
            node.peers = [node.peer for node in nodes] if are_founders else []
        self.start(*nodes)
        return nodes

    def start(self, *nodes):
        for node in nodes:
            node.start()
        for node in nodes:
            self.assertEqual(node.read(1), ["serves"])

    def admin(self, *words):
        return self.expect(None, 0, "--timeout", "25", "--group", "sql", *words).stdout

    def members(self):
        ran = self.zraft("--group", "sql", "--output", "json", "status")
        return {row["peer"]: row for row in json.loads(ran.stdout)["members"]} if ran.stdout else {}

    def leader(self):
        members = self.members()
        return next((node for node in self.nodes if members.get(node.peer, {}).get("role") == "leader"), None)

    def begin_writes(self, node):
        numbers = range(self.rows, self.rows + WRITES)
        node.send(*(f"INSERT INTO numbers SELECT {number}, count(*) FROM numbers" for number in numbers))
        self.rows += WRITES

    def write(self, node):
        self.begin_writes(node)
        self.assertEqual(node.read(WRITES), ["ok"] * WRITES)

    def expect_all_rows_at(self, node):
        """The leader answers queries."""
        wait.until(f"{node.name} leads", lambda: self.zraft("transfer", "sql", node.peer).returncode == 0)
        node.send(TOTALS)
        self.assertEqual(node.read(2), ["ok", f"{self.rows}|{self.rows}"])

    def begin(self):
        nodes = self.add(3, are_founders=True)
        nodes[0].send("CREATE TABLE numbers(number, before); CREATE TABLE ballast(text)")
        self.assertEqual(nodes[0].read(1), ["ok"])
        return nodes

    def test_writes_at_a_follower_are_applied_once_and_in_order_while_leaders_die(self):
        nodes = self.begin()
        for _ in range(KILLS):
            leader = self.wait_for_leader()
            writer = next(node for node in nodes if node is not leader)
            self.begin_writes(writer)
            self.assertEqual(writer.read(1), ["ok"])
            leader.kill()
            self.assertEqual(writer.read(WRITES - 1), ["ok"] * (WRITES - 1))
            self.start(leader)
        kill_together(nodes)
        self.start(*nodes)
        for node in nodes:
            self.expect_all_rows_at(node)

    def test_a_new_member_a_removed_database_and_a_backup_need_snapshots(self):
        nodes = self.begin()
        self.write(nodes[0])
        # More than a member keeps of its log before a snapshot.
        nodes[0].send(*[f"INSERT INTO ballast VALUES ('{'x' * 1_000_000}')"] * 10)
        self.assertEqual(nodes[0].read(10), ["ok"] * 10)
        for node in nodes:
            self.expect_all_rows_at(node)
        self.admin("snapshot", "take", "sql")
        self.write(nodes[1])

        newcomer, = self.add(1)
        self.admin("add", "sql", newcomer.peer)
        self.write(newcomer)
        self.expect_all_rows_at(newcomer)
        self.assertGreater(self.members()[newcomer.peer]["snapshot"], 0)

        nodes[2].kill()
        database, = (nodes[2].data / "machines").iterdir()
        shutil.rmtree(database)
        self.start(nodes[2])
        self.write(nodes[0])
        self.expect_all_rows_at(nodes[2])

        backup = str(self.place / "sql.bak")
        self.admin("backup", "sql", backup)
        kill_together(self.nodes)
        restored = self.add(2)
        self.admin("restore", backup, *(node.peer for node in restored))
        self.write(restored[0])
        for node in restored:
            self.expect_all_rows_at(node)

    def test_the_last_member_recovers_the_group_without_a_snapshot(self):
        nodes = self.begin()
        nodes[0].send(*[f"INSERT INTO ballast VALUES ('{'x' * 1_000_000}')"] * 20)  # an idle member then syncs
        self.assertEqual(nodes[0].read(20), ["ok"] * 20)
        self.write(nodes[0])
        self.expect_all_rows_at(nodes[2])
        kill_together(nodes)
        self.expect(None, 0, "recover", "sql", "--data", str(nodes[2].data), "--apply")
        nodes[2].peers = []
        self.start(nodes[2])
        self.write(nodes[2])
        nodes[2].send(TOTALS)
        self.assertEqual(nodes[2].read(2), ["ok", f"{self.rows}|{self.rows}"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
