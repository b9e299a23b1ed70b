# SPDX-License-Identifier: Apache-2.0
#
# Threads that restart nodes while the tests of a client run: when a test asks for it, or to kill the leader.
import json
import re
import socketserver
import threading
from typing import Self

from harness import wait
from harness.etcd_cluster import EtcdCluster


def start_restarter(cluster: EtcdCluster, new_for: str, own_for: str) -> str:
    """Returns an address to which each test of another process sends its name and the flags of etcd that it wants, as
    a line of JSON. If the name matches `new_for`, the test gets a new cluster. If it matches `own_for`, that cluster
    has these flags, and no later test uses it. The answer is `new` or `used`."""

    class Restart(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            test, *flags = json.loads(self.rfile.readline())
            is_own = re.search(own_for, test)
            is_new = is_own or re.search(new_for, test) or cluster.has_flags_of_a_test()
            if is_new:
                cluster.start_again_empty(flags if is_own else None)
            self.wfile.write(b"new" if is_new else b"used")

    server = socketserver.TCPServer(("127.0.0.1", 0), Restart)
    # The thread never ends, because the nodes die with the thread that has started them.
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


class LeaderKiller(threading.Thread):
    """Kills the leader after each pause (seconds), and restarts it when there is a new one. Many clients know only the
    first node: if that one leads, it hands over before."""

    def __init__(self, cluster: EtcdCluster, pause: float):
        super().__init__(daemon=True)
        self.cluster, self.pause = cluster, pause
        self.is_to_end = threading.Event()
        self.killed = 0

    def __enter__(self) -> Self:
        if self.pause:
            self.cluster.lasting_endpoints = self.cluster.endpoints[:1]
            self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_to_end.set()
        if self.pause:
            self.join()

    def run(self) -> None:
        while not self.is_to_end.wait(self.pause):
            with self.cluster.restarting:
                # A test with its own cluster may turn on authentication, and then no node names the leader.
                if not self.cluster.has_flags_of_a_test():
                    self.kill_leader()

    def kill_leader(self) -> None:
        first, second, _ = self.cluster.nodes
        leader = wait.until("there is a leader", self.cluster.leader)
        if leader is first:
            self.cluster.make_leader(second)
            leader = second
        leader.kill()
        self.killed += 1
        wait.until("there is a new leader", self.cluster.leader)
        leader.start()
