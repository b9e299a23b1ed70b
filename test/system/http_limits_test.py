# SPDX-License-Identifier: Apache-2.0
#
# Slow and hostile clients of the admin port must not delay the binary protocol, and must not use up the threads, the
# memory or the descriptors of the node. Web pages of other sites must not change anything.
import gzip
import os
import socket
import unittest

import wait
from admin_port import AdminTest

CONNECTIONS = 1_500
CONNECTIONS_MAX = 1_000  # see http_server.cc
THREADS = 3  # of an admin port; a request that waits needs none
MEMORY_MAX = 300 << 20
ATTACKS = (
    b"",
    b"GET /livez HTTP/1.1\r\nHos",
    b"GET /livez HTTP/1.1\r\n" + b"x" * 200_000,
    b"GET /v1/kv/" + b"k" * 8_000 + b" HTTP/1.1\r\n\r\n",
    b"GET /v1/kv/large HTTP/1.1\r\n\r\n" * 50,  # and never reads
    b"PUT /v1/kv/a HTTP/1.1\r\nContent-Length: 999999999999\r\n\r\n" + b"x" * 200_000,
    b"PUT /v1/kv/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nfffffff\r\n" + b"x" * 200_000,
)


def threads_of(node):
    return len(os.listdir(f"/proc/{node.process.pid}/task"))


def memory_of(node):
    with open(f"/proc/{node.process.pid}/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGESIZE")


class HttpLimits(AdminTest):
    def test_an_admin_port_has_few_threads(self):
        without, idle = self.add_nodes(2)
        idle.admin = "127.0.0.1:0"
        for node in (without, idle):
            node.start()
            wait.until("the node has started", lambda node=node: "has loaded its groups" in node.log())
        wait.until("the admin port is open", lambda: "dashboard and metrics" in idle.log())
        wait.until("no others are left", lambda: threads_of(idle) <= threads_of(without) + THREADS)

    def test_two_nodes_do_not_share_a_port(self):
        first = self.start_with_admin(1)[0]
        second = self.add_nodes(1)[0]
        second.admin = f"127.0.0.1:{first.admin_port}"
        second.start()
        wait.until("the port is refused", lambda: "the admin port is not available" in second.log())

    def attack(self, node, number):
        hostile = socket.create_connection(("127.0.0.1", node.admin_port), timeout=wait.PATIENCE)
        self.addCleanup(hostile.close)
        hostile.setblocking(False)
        try:
            hostile.send(ATTACKS[number % len(ATTACKS)])
        except OSError:
            pass  # the node has closed it already
        return hostile

    def test_hostile_clients_do_not_affect_others(self):
        node = self.start_with_admin(1)[0]
        self.expect(None, 0, "put", "large", "x" * 100_000)
        threads, memory = threads_of(node), memory_of(node)
        hostile = []
        for number in range(CONNECTIONS):
            hostile.append(self.attack(node, number))
            if number % 50 == 0:
                self.expect(None, 0, "put", "key", str(number))
        self.assertLessEqual(threads_of(node), threads + 8)
        self.assertLess(len(os.listdir(f"/proc/{node.process.pid}/fd")), CONNECTIONS_MAX + 100)
        self.assertLess(memory_of(node), memory + MEMORY_MAX)
        # On a busy machine, the first answer may be that the node is slow, until the buffers of the sockets are full.
        wait.until("others are served during the attack", lambda: self.ask(node, "GET", "/livez") == (200, "ok\n"))
        for one in hostile:
            one.close()
        self.assertEqual(self.ask(node, "GET", "/livez"), (200, "ok\n"))
        self.assertEqual(node.stop(), 0)

    def test_a_small_body_that_becomes_large_is_refused(self):
        node = self.start_with_admin(1)[0]
        memory = memory_of(node)
        body = gzip.compress(b"[" * (200 << 20))
        self.assertLess(len(body), 250_000)
        for path in ("/v1/kv/a", "/v1/txn", "/v1/nosuch"):
            answer = self.ask(node, "PUT" if "kv" in path else "POST", path, body, {"Content-Encoding": "gzip"})
            self.assertEqual(answer[0], 404 if "nosuch" in path else 413, answer)
            self.assertLess(memory_of(node), memory + MEMORY_MAX)
        self.assertEqual(self.ask(node, "PUT", "/v1/kv/a", gzip.compress(b"x"), {"Content-Encoding": "gzip"})[0], 200)
        self.expect("x\n", 0, "get", "a")

    def test_web_pages_of_other_sites_change_nothing(self):
        node = self.start_with_admin(1)[0]
        own = f"127.0.0.1:{node.admin_port}"
        for host, origin, status in ((own, f"http://{own}", 200), (own, "http://evil.example", 403), (own, "null", 403),
                                     ("evil.example", "http://evil.example", 403)):
            answer = self.ask(node, "PUT", "/v1/kv/a", "1", {"Host": host, "Origin": origin})
            self.assertEqual(answer[0], status, answer)
        # A browser sends no Origin with a GET to the site of its page. A program may use any name of the node.
        for host, headers, path, status in (("evil.example", {"Accept-Language": ""}, "/v1/kv/a", 403),
                                            ("evil.example", {"User-Agent": "Mozilla/5.0"}, "/log", 403),
                                            (own, {"Accept-Language": "en"}, "/v1/kv/a", 200),
                                            ("n1.lan", {"Accept-Language": "*", "Sec-Fetch-Mode": "cors"}, "/log", 200),
                                            ("n1.example", {}, "/v1/kv/a", 200)):
            self.assertEqual(self.ask(node, "GET", path, None, {"Host": host, **headers})[0], status, (host, path))
        # The body of a refused request is not taken for another request.
        hidden = b"PUT /v1/kv/hidden HTTP/1.1\r\nContent-Length: 1\r\n\r\n1"
        with socket.create_connection(("127.0.0.1", node.admin_port), timeout=wait.PATIENCE) as page:
            page.sendall(f"POST / HTTP/1.1\r\nHost: {own}\r\nOrigin: http://evil.example\r\n"
                         f"Content-Length: {len(hidden)}\r\n\r\n".encode() + hidden)
            answers = b"".join(iter(lambda: page.recv(65536), b""))
        self.assertEqual(answers.count(b"HTTP/1.1 "), 1, answers)
        self.assertEqual(self.ask(node, "GET", "/v1/kv/hidden")[0], 404)


if __name__ == "__main__":
    unittest.main()
