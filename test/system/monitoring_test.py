# SPDX-License-Identifier: Apache-2.0
#
# What operators see of real nodes: `zraft health`, `top` and `why`, log lines about slow requests, and the log level
# that SIGHUP changes.
import json
import re
import signal
import subprocess
import unittest

import wait
from processes import SystemTest, kill_together


class Monitoring(SystemTest):
    def test_health_and_why_report_a_dead_leader(self):
        self.start_group()
        leader = self.wait_for_leader()
        wait.until("the group is healthy", lambda: self.zraft("health").returncode == 0)
        frame = self.expect(None, 0, "top", "--once").stdout
        self.assertRegex(frame, rf"kv +{leader.peer} +leader +\d+ +\d+ ")
        leader.kill()
        next_leader = self.wait_for_leader()
        ill = self.expect(None, 1, "health")
        self.assertIn(f"group kv: {leader.peer} does not answer", ill.stdout)
        why = self.expect(None, 0, "why").stdout
        self.assertRegex(why.splitlines()[-1],
                         rf"^\d\d:\d\d:\d\d {next_leader.name} leads term \d+: {leader.name} had closed its ")

    def test_a_command_that_waits_names_the_members_without_a_majority(self):
        self.start_group()
        left, *lost = self.nodes
        kill_together(lost)
        for command in (("lock", "--wait", "2", "nightly", "--", "true"), ("watch", "key"), ("elect", "boss", "me")):
            failed = self.expect(None, 3, "--timeout", "2", *command)
            self.assertIn(f"These members answer: {left.peer}; these do not: ", failed.stderr)
        listed = self.expect(None, 0, "groups")
        for node in lost:
            self.assertIn(f"{node.address} does not answer", listed.stderr, "its groups may be missing in the list")

    def test_top_goes_on_without_the_node_that_it_contacted_first(self):
        self.start_group()
        first = self.nodes[0]
        command, environment = self.command_of(("--output", "json", "top"), hosts=[first.address])
        top = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        self.addCleanup(top.stdout.close)
        self.addCleanup(top.wait)
        self.addCleanup(top.kill)
        next_frame = lambda: json.loads(top.stdout.readline())["members"]
        self.assertEqual(len(next_frame()), 3)
        first.kill()
        wait.until("a leader without it", lambda: any(
            row["role"] == "leader" and row["member"] != first.peer for row in next_frame()))

    def test_a_request_without_a_majority_is_logged_with_its_stages(self):
        self.start_group(3, "--slow-request", "100", "--election-timeout", "1500")
        leader = self.wait_for_leader()
        others = [node for node in self.nodes if node is not leader]
        # Writes are in flight all the time. A write that is sent later could arrive after the leader has stepped down.
        writer = self.begin_zraft("bench", "--seconds", "60")
        self.addCleanup(writer.communicate)
        self.addCleanup(writer.kill)
        wait.until("keys are written", lambda: self.zraft("get", "key00000000").returncode == 0)
        for node in others:
            node.signal(signal.SIGSTOP)
        line = wait.until("the request is logged", lambda: re.search(
            r"WARNING group kv: a (read|write) failed after \d+ ms: .*\d+ ms waiting for a majority", leader.log()))
        self.assertTrue(line)

    def test_sighup_changes_the_log_level(self):
        settings = self.place / "zraftd.toml"
        settings.write_text('log_level = "error"\n')
        node = self.add_nodes(1, "--config", str(settings))[0]
        node.start()
        settings.write_text('log_level = "info"\nscrub_rate = "1M"\n')
        node.signal(signal.SIGHUP)
        wait.until("the log says so", lambda: re.search(
            r"log_level is now info; restart the node to apply: scrub_rate", node.log()))
        self.assertEqual(node.stop(), 0)
        self.assertIn("zraftd stops", node.log())


if __name__ == "__main__":
    unittest.main()
