# SPDX-License-Identifier: Apache-2.0
#
# examples/jobs, as users run it. No job is given twice or lost, through kills, a removal, an import and a recovery.
import subprocess
import unittest

import wait
from processes import BIN, SystemTest, free_ports, kill_together
from sqlite_test import Sqlite

KILLS = 3
JOBS = 60  # in each round


class Jobs(Sqlite):
    program = ("example_jobs", "serve")

    def ask(self, line):
        self.send(line)
        return self.read(1)[0]


def run_jobs(*words):
    return subprocess.run([BIN / "example_jobs", *words], capture_output=True, text=True, timeout=120, check=False)


class JobsExample(SystemTest):
    def add(self, count, are_founders=False):
        nodes = [Jobs(f"n{number}", port, self.place)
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

    def leader_of(self, nodes):
        return wait.until("one leads", lambda: next((n for n in nodes if n.ask("view").startswith("leads")), None))

    def take_all(self, nodes):
        jobs = []
        while (answer := self.leader_of(nodes).ask("take w")) != "no job":
            if not answer.startswith("failed: not_leader"):
                self.assertRegex(answer, r"^\S+ is taken$")
                jobs.append(answer.split()[0])
        return jobs

    def test_no_job_is_handed_out_twice_while_leaders_die(self):
        nodes = self.add(3, are_founders=True)
        taken = []
        for turn in range(KILLS):
            leader = self.leader_of(nodes)
            follower = next(node for node in nodes if node is not leader)
            names = [f"j{turn}.{number}" for number in range(JOBS)]
            follower.send(*(f"add {name}" for name in names))
            self.assertEqual(follower.read(JOBS), [f"{name} is waiting" for name in names])
            leader.send(*["take w"] * JOBS)
            answers = leader.read(5, last=())
            leader.kill()
            answers += leader.output_path.read_text().split("\n")[leader.lines_read:-1]
            self.assertFalse([answer for answer in answers if answer.startswith("refused")])
            taken += [answer.split()[0] for answer in answers if answer.endswith(" is taken")]
            self.start(leader)
        taken += self.take_all(nodes)
        self.assertEqual(len(taken), len(set(taken)))
        self.assertGreaterEqual(len(taken), KILLS * (JOBS - 1))  # each kill may lose one answer
        for node in nodes:
            self.assertEqual(node.ask("count taken"), str(KILLS * JOBS))

    def test_members_have_notes_join_and_leave(self):
        nodes = self.add(3, are_founders=True)
        for node in nodes:
            self.assertEqual(node.ask(f"note http://{node.name}"), "ok")
        self.assertEqual(nodes[1].ask(f"lead {nodes[0].peer}"), nodes[0].peer)
        wait.until("it names the leader", lambda: nodes[2].ask("take w") == "failed: not_leader: ask http://n1")
        self.assertEqual(nodes[2].ask("add a"), "a is waiting")
        self.assertRegex(nodes[2].ask("add"), "^failed: bad_request: .*a command is")
        self.assertRegex(nodes[2].ask("add " + "x" * 996), "^failed: bad_request")
        self.assertEqual(nodes[0].ask("snapshot"), "ok")

        nodes[2].kill()
        wait.until("it lags", lambda: f"{nodes[2].peer}(lags)" in nodes[0].ask("view"))
        self.start(nodes[2])
        newcomer, = self.add(1)
        self.assertEqual(nodes[1].ask(f"join {newcomer.peer}"), "ok")
        self.assertEqual(newcomer.ask("count waiting"), "1")
        self.assertEqual(newcomer.ask(f"remove {nodes[0].peer}"), "ok")
        wait.until("it is told", lambda: "view: was removed" in nodes[0].log())
        self.assertEqual(nodes[0].ask("add b"), "b is waiting")

        rest = [*nodes[1:], newcomer]
        leader = self.leader_of(rest)
        page = self.place / "metrics.txt"
        self.assertEqual(leader.ask(f"metrics {page}"), "ok")
        self.assertIn('group="jobs"', page.read_text())
        leader.process.stdin.close()
        self.assertEqual(leader.process.wait(60), 0)
        rest.remove(leader)
        self.assertEqual(self.take_all(rest), ["a", "b"])

    def test_a_database_is_imported_and_its_last_member_recovers(self):
        database = self.place / "plain"
        self.assertEqual(run_jobs("local", database, "a 1", "b", "c").returncode, 0)
        nodes = self.add(3)
        imported = run_jobs("import", database, *(node.peer for node in nodes))
        self.assertEqual(imported.returncode, 0, imported.stderr)
        self.assertEqual(run_jobs("import", database, *(node.peer for node in nodes)).returncode, 1)
        self.assertEqual(self.leader_of(nodes).ask("take w"), "a 1 is taken")
        for node in nodes:
            self.assertEqual(node.ask("count waiting"), "2")
        self.assertEqual(run_jobs("recover", nodes[2].data).returncode, 1)
        kill_together(nodes)
        recovered = run_jobs("recover", nodes[2].data)
        self.assertEqual(recovered.returncode, 0, recovered.stderr)
        self.start(nodes[2])
        self.assertEqual(nodes[2].ask('finish "a 1"'), "a 1 is done")
        newcomer, = self.add(1)
        self.assertEqual(nodes[2].ask(f"join {newcomer.peer}"), "ok")
        self.assertEqual(newcomer.ask("count done"), "1")
        self.assertEqual(newcomer.ask("list waiting"), "b c ")


if __name__ == "__main__":
    unittest.main(verbosity=2)
