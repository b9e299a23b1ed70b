# SPDX-License-Identifier: Apache-2.0
#
# Clients that continue when their leader freezes, or when the nodes are restarted one after the other.
import json
import signal
import time
import unittest

import wait
from clients import UNKNOWN, Client
from processes import SystemTest

ELECTION_TIMEOUT = 0.3  # seconds; the default
TIMEOUTS = [0.5, 1, 10]  # seconds; the timeouts of the clients' writes


class Leader(SystemTest):
    def start_clients(self, nodes):
        self.wait_for_leader()  # the first election may take longer than the shortest timeout
        clients = [Client(nodes, f"c{timeout}", timeout) for timeout in TIMEOUTS]
        clients.append(Client(nodes, "session", 10, in_session=True))
        for client in clients:
            client.start()
        self.wait_for_all(clients, time.monotonic())
        return clients

    def wait_for_all(self, clients, since):
        return wait.until("every client writes", lambda: all(client.served_at(since) for client in clients))

    def test_clients_write_again_soon_after_an_election(self):
        nodes = self.start_group()
        clients = self.start_clients(nodes)
        frozen = self.wait_for_leader()
        others = [node for node in nodes if node is not frozen]
        fresh = Client(others, "fresh", 0.2)  # it never used the old leader
        begun = time.monotonic()
        frozen.signal(signal.SIGSTOP)
        fresh.start()
        elected = wait.until("another one leads", lambda: fresh.served_at(begun))
        self.wait_for_all(clients, begun)
        late = {client.name: round(client.served_at(begun) - elected, 3) for client in clients}
        print(f"elected after {elected - begun:.3f} s; written after that, in seconds: {late}", flush=True)
        frozen.signal(signal.SIGCONT)
        for client in [*clients, fresh]:
            client.end()
        # Twice the target, as a margin for busy machines.
        self.assertLess(max(late.values()), 2 * 1.5 * ELECTION_TIMEOUT, late)
        for client in clients:
            self.assertLessEqual(len(client.not_ok()), 0 if client.in_session else 3, client.not_ok())

    def test_a_rolling_restart_does_not_interrupt_clients(self):
        nodes = self.start_group(3, "--election-timeout", "1500")
        clients = self.start_clients(nodes)
        begun = time.monotonic()
        for node in nodes:
            self.assertEqual(node.stop(), 0)
            node.start()
            begun_at = wait.until("somebody leads", self.last_entry)
            wait.until(f"{node.name} has what was written since", lambda: self.has_entry(node, begun_at))
        for client in clients:
            client.end()
        gaps = {client.name: round(client.longest_gap(begun), 3) for client in clients}
        writes = sum(len(client.answers) for client in clients)
        print(f"longest time without an answer, in seconds: {gaps}; {writes} writes", flush=True)
        # The target is 0.1. The rest is a margin for busy machines. Waiting for an election would take longer.
        self.assertLess(max(gaps.values()), 1.2, gaps)
        for client in clients:
            self.assertEqual([one for one in client.not_ok() if one[0] != UNKNOWN], [])

    def leader_status(self):
        ran = self.zraft("--output", "json", "status")
        members = json.loads(ran.stdout)["members"] if ran.returncode == 0 else []
        return next((member for member in members if member["role"] == "leader"), None)

    def last_entry(self):
        leader = self.leader_status()
        return leader and leader["last"]

    def has_entry(self, node, index):
        """True if the node has the entry. An operator waits for this before restarting the next node."""
        leader = self.leader_status()
        return leader is not None and (leader["peer"] == node.peer or any(
            follower["peer"] == node.peer and follower["match"] > index for follower in leader["followers"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
