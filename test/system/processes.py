# SPDX-License-Identifier: Apache-2.0
#
# Real zraftd processes on loopback, each with its own directory and log file, and zraft as their client. All processes
# end with the test, even if the test itself is killed.
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

import wait  # adds tools/ to sys.path
from harness.nodes import Node, die_with_parent, serves_etcd
from harness.ports import can_bind, free_ports
from harness.programs import BIN

__all__ = ["BIN", "GROUP", "Node", "SystemTest", "can_bind", "die_with_parent", "free_ports", "kill_together",
           "serves_etcd"]

GROUP = "kv"


def kill_together(nodes):
    """Kills the nodes, and lets none of them take part in the election that follows the death of another."""
    for node in nodes:
        if node.is_running():
            node.signal(signal.SIGSTOP)
    for node in nodes:
        node.kill()


class SystemTest(unittest.TestCase):
    """A temporary directory with nodes, and zraft. If a test fails, the logs of the nodes are printed."""

    maxDiff = None

    def setUp(self):
        for program in ("zraftd", "zraft"):
            self.assertTrue((BIN / program).exists(), f"{BIN / program} is not there: give its directory as ZRAFT_BIN")
        self.place = pathlib.Path(tempfile.mkdtemp(prefix="zraft-system-"))
        self.nodes = []
        self.addCleanup(self.end_all)

    def end_all(self):
        for node in self.nodes:
            node.kill()
        outcome = self._outcome.result
        if any(test is self for test, _ in outcome.failures + outcome.errors):
            for node in self.nodes:
                print(f"--- {node.name}\n" + "\n".join(node.log().splitlines()[-30:]))
        # The other nodes may have carried the test on.
        reports = [log for node in self.nodes if re.search("Sanitizer|runtime error: ", log := node.log())]
        shutil.rmtree(self.place, ignore_errors=True)
        self.assertFalse(reports, "a sanitizer has found a fault in a node:\n" + "\n".join(reports))

    def add_nodes(self, count, *flags):
        """Creates nodes without starting them."""
        first = len(self.nodes) + 1
        for number, port in enumerate(free_ports(count), first):
            self.nodes.append(Node(f"n{number}", port, self.place, flags))
        return self.nodes[first - 1:]

    def start_group(self, count=3, *flags):
        return self.start_nodes(self.add_nodes(count, *flags))

    def start_nodes(self, nodes):
        """Starts nodes, and creates the group on them."""
        for node in nodes:
            node.start()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "create", GROUP, *(node.peer for node in nodes))
        return nodes

    def command_of(self, arguments, timeout=None, hosts=None):
        environment = dict(os.environ, ZRAFT_GROUP=GROUP)
        environment["ZRAFT_HOSTS"] = ",".join(hosts or [node.address for node in self.nodes])
        return [str(BIN / "zraft"), *(["--timeout", str(timeout)] if timeout else []), *arguments], environment

    def zraft(self, *arguments, timeout=None, hosts=None):
        """Runs zraft and returns the completed process (returncode, stdout, stderr)."""
        command, environment = self.command_of(arguments, timeout, hosts)
        return subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=wait.PATIENCE)

    def begin_zraft(self, *arguments):
        """Starts zraft without waiting for its end."""
        command, environment = self.command_of(arguments)
        return subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True)

    def expect(self, output, status, *arguments):
        """Runs zraft and checks its output (None: any) and its exit status."""
        ran = self.zraft(*arguments)
        self.assertEqual(ran.returncode, status, f"zraft {arguments[:2]}: {ran.stdout}{ran.stderr}")
        if output is not None:
            self.assertEqual(ran.stdout, output, f"zraft {arguments[:2]}")
        return ran

    def refuses_to_start(self, status, *arguments):
        """Runs zraftd, which must exit with this status, and returns its error output."""
        ran = subprocess.run([str(BIN / "zraftd"), *arguments], stdin=subprocess.DEVNULL, capture_output=True,
                             text=True, timeout=wait.PATIENCE)
        self.assertEqual(ran.returncode, status, ran.stderr)
        return ran.stderr

    def status(self):
        """The table of `zraft status`: for each node, the cells by heading. Text after the table is ignored."""
        ran = self.zraft("status")
        lines = [line.split() for line in ran.stdout.split("\n\n")[0].splitlines()]
        if ran.returncode != 0 or not lines:
            return {}
        rows = [dict(zip(map(str.lower, lines[0]), cells)) for cells in lines[1:]]
        return {name: row for row in rows for cell in row.values() for name in [cell.split("@")[0]] if "@" in cell}

    def leader(self):
        leading = [name for name, row in self.status().items() if row.get("role") == "leader"]
        return next((node for node in self.nodes if leading == [node.name]), None)

    def wait_for_leader(self):
        return wait.until("there is one leader", self.leader)

    def all_applied_the_same(self):
        rows = self.status()
        applied = {row.get("applied") for row in rows.values()}
        return len(rows) == len(self.nodes) and len(applied) == 1 and "-" not in applied
