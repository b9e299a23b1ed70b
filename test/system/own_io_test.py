# SPDX-License-Identifier: Apache-2.0
#
# examples/own_io, as users run it. No addition is lost or repeated through kills, snapshots and a change of members.
import shutil
import subprocess
import unittest

import wait
from processes import BIN, SystemTest, free_ports
from sqlite_test import Sqlite

KILLS = 3
ADDITIONS = 500  # in each round: more than a member keeps of its log


class Counter(Sqlite):
    program = ("example_own_io",)

    def move(self, port):
        super().move(port)
        self.peer = f"{self.name}={self.address}"

    def ask(self, line):
        self.send(line)
        return self.read(1, last=())[0].split(" ", 1)[1]

    def insist(self, line):
        return wait.until(line, lambda: not (answer := self.ask(line)).startswith("failed") and answer)


class OwnIoExample(SystemTest):
    def add(self, count, are_founders=False):
        nodes = [Counter(str(number), port, self.place)
                 for number, port in enumerate(free_ports(count), len(self.nodes) + 1)]
        self.nodes += nodes
        for node in nodes:
            if are_founders:
                others = [other.peer for other in nodes if other is not node]
                subprocess.run([BIN / "example_own_io", node.data, "new", node.peer, *others], check=True)
            node.start()
        return nodes

    def leader_of(self, nodes):
        return wait.until("one leads", lambda: next((n for n in nodes if n.ask("status").startswith("leads")), None))

    def count_up(self, nodes):
        """Returns the sums that the leader has answered. An addition may fail if another member takes over."""
        leader = self.leader_of(nodes)
        leader.send(*["add 1"] * ADDITIONS)
        return [int(word) for line in leader.read(ADDITIONS, last=()) if (word := line.split()[1]).isdigit()]

    def test_no_addition_is_lost_while_leaders_die(self):
        nodes = self.add(3, are_founders=True)
        sums = []
        for turn in range(KILLS):
            sums += self.count_up(nodes)
            leader = self.leader_of(nodes)
            leader.send(*["add 1"] * ADDITIONS)
            leader.kill()
            sums += self.count_up([node for node in nodes if node is not leader])
            leader.start()
            self.assertIn(int(leader.insist("get")), range(sums[-1], 3 * ADDITIONS * (turn + 1) + 1))
            self.assertIn("has installed the snapshot", leader.log())
        self.assertEqual(sums, sorted(set(sums)))
        before = nodes[0].insist("get")
        nodes[1].kill()
        shutil.rmtree(nodes[1].data)
        nodes[1].start()
        self.assertEqual(nodes[1].insist("get"), before)
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
        self.assertEqual([node.insist("get") for node in nodes], [before] * 3)

    def test_a_new_member_replaces_the_leader(self):
        nodes = self.add(3, are_founders=True)
        last = self.count_up(nodes)[-1]
        leader = self.leader_of(nodes)
        newcomer, = self.add(1)
        self.assertEqual(leader.insist(f"join {newcomer.peer}"), "ok")
        wait.until("it votes", lambda: newcomer.ask("status").endswith("voters 1 2 3 4"))
        self.assertEqual(leader.insist("lead 4"), "ok")
        self.assertEqual(newcomer.insist(f"remove {leader.name}"), "ok")
        wait.until("the removed member ends", lambda: not leader.is_running())
        next(node for node in nodes if node is not leader).kill()
        self.assertEqual(newcomer.insist("add 5"), str(last + 5))

    def test_its_log_file_passes_the_check(self):
        ran = subprocess.run([BIN / "example_own_io", self.place / "log"], capture_output=True, text=True, check=False)
        self.assertEqual((ran.returncode, ran.stderr), (0, ""))


if __name__ == "__main__":
    unittest.main(verbosity=2)
