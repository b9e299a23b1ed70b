# SPDX-License-Identifier: Apache-2.0
#
# Sessions and locks over HTTP: a dead holder, a waiting client that gives up, and a session that outlives its node.
import concurrent.futures
import json
import unittest

import wait
from admin_port import AdminTest


class HttpSessions(AdminTest):
    def open(self, node, seconds):
        status, text = self.ask(node, "POST", f"/v1/sessions?timeout={seconds}")
        self.assertEqual(status, 200, text)
        return json.loads(text)["session"]

    def lock(self, node, session, seconds=0):
        status, text = self.ask(node, "POST", f"/v1/locks/job?session={session}&wait={seconds}", f"of {session}")
        return status, json.loads(text)

    def test_a_lock_is_released_after_the_session_timeout_of_its_holder(self):
        first, second, _ = self.start_with_admin()
        dead, living = self.open(first, 4), self.open(second, 30)
        status, held = self.lock(first, dead)
        self.assertEqual(status, 200, held)
        status, refused = self.lock(second, living)
        self.assertEqual((status, refused["holder"]["session"]), (409, dead), refused)
        status, won = self.lock(second, living, seconds=30)
        self.assertEqual(status, 200, won)
        self.assertGreater(won["token"], held["token"])
        self.assertEqual(self.lock(first, living), (200, won), "it holds the lock already")
        self.assertEqual(self.ask(first, "PUT", f"/v1/sessions/{dead}")[0], 404)

    def test_a_client_that_gives_up_leaves_the_queue(self):
        node = self.start_with_admin(1)[0]
        holder, other = self.open(node, 30), self.open(node, 30)
        self.assertEqual(self.lock(node, holder)[0], 200)
        self.assertEqual(self.lock(node, other)[0], 409)
        self.assertEqual(self.ask(node, "DELETE", f"/v1/locks/job?session={holder}")[0], 200)
        self.assertEqual(json.loads(self.ask(node, "GET", "/v1/locks/job")[1]), {"holder": None, "waiting": 0})
        self.assertEqual(self.ask(node, "DELETE", f"/v1/locks/job?session={holder}")[0], 404)

    def test_a_request_that_gives_up_keeps_the_place_of_another_one(self):
        node = self.start_with_admin(1)[0]
        holder, other = self.open(node, 30), self.open(node, 30)
        self.assertEqual(self.lock(node, holder)[0], 200)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.lock, node, other, 30)
            wait.until("it waits", lambda: json.loads(self.ask(node, "GET", "/v1/locks/job")[1])["waiting"] == 1)
            self.assertEqual(self.lock(node, other)[0], 409)
            self.assertEqual(self.ask(node, "DELETE", f"/v1/locks/job?session={holder}")[0], 200)
            self.assertEqual(waiting.result()[0], 200)

    def test_a_repeated_release_does_not_release_the_next_lock_of_the_session(self):
        node = self.start_with_admin(1)[0]
        session = self.open(node, 30)
        old = self.lock(node, session)[1]["token"]
        release = f"/v1/locks/job?session={session}&token={old}"
        self.assertEqual(self.ask(node, "DELETE", release)[0], 200)
        new = self.lock(node, session)[1]["token"]
        self.assertEqual(self.ask(node, "DELETE", release)[0], 404)
        self.assertEqual(json.loads(self.ask(node, "GET", "/v1/locks/job")[1])["holder"]["token"], new)

    def test_a_session_survives_the_failure_of_a_node(self):
        nodes = self.start_with_admin()
        session = self.open(nodes[0], 30)
        for number in range(30):  # through all nodes
            path = f"/v1/kv/worker/{number}?session={session}"
            self.assertEqual(self.ask(nodes[number % 3], "PUT", path, "up")[0], 200)
        nodes[0].kill()
        self.assertEqual(self.ask(nodes[1], "PUT", f"/v1/sessions/{session}")[0], 200)
        self.expect("30\n", 0, "count", "worker/")
        self.assertEqual(self.ask(nodes[2], "DELETE", f"/v1/sessions/{session}")[0], 200)
        self.expect("0\n", 0, "count", "worker/")


if __name__ == "__main__":
    unittest.main()
