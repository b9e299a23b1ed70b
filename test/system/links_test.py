# SPDX-License-Identifier: Apache-2.0
#
# Hostile connections to real nodes: many that send nothing, that announce a huge frame, or that never read their
# answers. They use little memory, and do not block clients or other nodes.
import contextlib
import socket
import struct
import unittest

import wait
from processes import GROUP, SystemTest
from harness.frames import HELLO, REQUEST, frame, header, hello, text

MIB = 1 << 20
UNREAD = 50  # unread answers of a connection, fewer than link_queue_bytes_max


def scan(number):
    query = b"\x02" + text("") + text("") + struct.pack("<I", 0)
    return frame(REQUEST, struct.pack("<QIB", number, 60_000, 2) + text(GROUP) + struct.pack("<BI", 2, 0) +
                 struct.pack("<I", len(query)) + query)


class Links(SystemTest):
    def setUp(self):
        super().setUp()
        self.open = self.enterContext(contextlib.ExitStack())

    def connect(self, node):
        link = self.open.enter_context(socket.create_connection(("127.0.0.1", node.port)))
        link.settimeout(wait.PATIENCE)
        return link

    def memory(self, node):
        with open(f"/proc/{node.process.pid}/status") as status:
            line = next(line for line in status if line.startswith("VmRSS"))
        return int(line.split()[1]) * 1024

    def test_a_large_first_frame_is_refused_at_its_header(self):
        node, = self.start_group(1)
        for _ in range(40):
            link = self.connect(node)
            link.sendall(header(HELLO, 64 * MIB, 0))
            with contextlib.suppress(ConnectionError):
                self.assertEqual(link.recv(1), b"", "it waits for 64 MiB of a hello")
        self.expect(None, 0, "put", "key", "value")

    def test_unread_answers_use_limited_memory(self):
        node, = self.start_group(1)
        value = "x" * 100_000
        for number in range(100):
            self.expect(None, 0, "put", f"key{number:03}", value)
        before = self.memory(node)
        for _ in range(40):
            link = self.connect(node)
            link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            link.sendall(hello() + b"".join(scan(number) for number in range(UNREAD)))
        wait.until("a connection that holds too much is closed", lambda: "inbound_bytes_max" in node.log())
        wait.until("it serves others", lambda: self.zraft("put", "other", "value").returncode == 0)
        grown = (self.memory(node) - before) // MIB
        print(f"{grown} MiB for 40 connections with {UNREAD} unread answers of 1 MB each", flush=True)
        self.assertLess(grown, 400)
        self.open.close()
        wait.until("the memory is given back", lambda: self.memory(node) - before < 64 * MIB)

    def test_the_maximum_number_of_clients_does_not_keep_a_node_out(self):
        self.check_room_for_nodes(self.start_group(3, "--client_links_max", "20"), 30)

    def test_clients_do_not_keep_a_node_out_if_it_can_open_few_files(self):
        nodes = self.add_nodes(3)
        for node in nodes:
            node.wrapper = ["prlimit", "--nofile=256:256"]
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        self.check_room_for_nodes(nodes, 300)

    def check_room_for_nodes(self, nodes, links):
        """Clients use all connections of two nodes. The third node must still be able to reconnect to them."""
        leader = self.wait_for_leader()
        other = next(node for node in nodes if node is not leader)
        other.stop()
        for node in nodes:
            if node is not other:
                for number in range(links):
                    with contextlib.suppress(ConnectionError):
                        self.connect(node).sendall(hello() if number % 2 else b"")
        other.start()
        third = next(node for node in nodes if node not in (leader, other))
        third.kill()
        self.open.close()
        wait.until("the node that came back makes a majority",
                   lambda: self.zraft("put", "key", "value").returncode == 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
