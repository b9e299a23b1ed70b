# SPDX-License-Identifier: Apache-2.0
#
# Nodes that change their address under load, one after the other. `zraft replace` puts the new address into the
# membership. The nodes keep their data.
import json
import unittest

import wait
from processes import GROUP, free_ports, kill_together
from writers import WriterTest


class Moved(WriterTest):
    def ids(self):
        ran = self.expect(None, 0, "--output", "json", "members", GROUP)
        return {member["peer"]: member["id"] for member in json.loads(ran.stdout)["members"]}

    def test_every_node_moves_and_keeps_its_data(self):
        nodes = self.start_group()
        self.wait_for_leader()
        before = self.ids()
        self.start_writers()
        expected = {}
        for node in nodes:
            old = node.peer
            self.assertEqual(node.stop(), 0)
            node.move(free_ports(1)[0])
            node.start()
            self.expect(None, 0, "--timeout", str(wait.PATIENCE), "replace", GROUP, old, node.peer)
            expected[node.peer] = before[old]
            self.wait_for_writes(f"after {node.name} has moved")
        self.assertEqual(self.ids(), expected)
        self.stop_writers()
        wait.until("all members have applied the same", self.all_applied_the_same)
        self.check_writes()

    def test_a_node_with_an_old_copy_can_be_added_after_all_nodes_have_moved(self):
        first, second = nodes = self.start_group(2)
        self.wait_for_leader()
        wait.until("all members have applied the same", self.all_applied_the_same)
        old = first.peer
        kill_together(nodes)
        for node in nodes:
            node.move(free_ports(1)[0])
        self.expect(None, 0, "recover", GROUP, "--data", first.data, "--data", second.data, "--peer", old, "--apply")
        for node in nodes:
            node.start()
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "replace", GROUP, old, first.peer)
        self.expect(None, 2, "delete-copy", GROUP)
        refused = self.expect(None, 5, "--hosts", second.address, "delete-copy", GROUP, second.peer)
        self.assertIn("add one of its nodes to --hosts", refused.stderr, "the recovered copy may have been lost since")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "add", GROUP, second.peer)


if __name__ == "__main__":
    unittest.main(verbosity=2)
