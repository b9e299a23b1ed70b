# SPDX-License-Identifier: Apache-2.0
#
# The admin port of real nodes: readiness without a majority, metrics, watches, and bad requests.
# test/pages_test.py runs the commands of docs/http.md.
import gzip
import http.client
import json
import pathlib
import re
import socket
import unittest
import urllib.parse

import wait
from admin_port import AdminTest
from processes import GROUP, kill_together

PAGE = pathlib.Path(__file__).parents[2] / "docs" / "http.md"


class Http(AdminTest):
    def test_the_program_in_the_documentation_works(self):
        node = self.start_with_admin()[0]
        program = re.search(r"```python\n(.*?)```", PAGE.read_text(), re.S)[1]
        tokens = []
        exec(program.replace("127.0.0.1:8101", f"127.0.0.1:{node.admin_port}"),
             {"do_a_part_of_the_work": lambda token: tokens.append(token) or len(tokens) < 3})
        self.assertEqual(len(tokens), 3)
        self.assertIn('"holder":null', self.ask(node, "GET", "/v1/locks/nightly")[1])

    def test_a_write_is_not_sent_again_after_its_client_has_left(self):
        first, *others = self.start_with_admin()
        self.assertEqual(self.ask(first, "PUT", "/v1/kv/k", "first")[0], 200)
        kill_together(others)
        wait.until("the node has no leader", lambda: self.ask(first, "GET", "/readyz")[0] == 503)
        with socket.create_connection(("127.0.0.1", first.admin_port), wait.PATIENCE) as client:
            client.sendall(b"PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\nlate")
            client.shutdown(socket.SHUT_WR)
            self.assertIn(b"cancelled", client.makefile("rb").read())

    def test_a_follower_needs_no_new_connection_to_the_leader(self):
        nodes = self.start_with_admin()

        def connections_of_clients():
            pages = (self.ask(node, "GET", "/metrics")[1] for node in nodes)
            return sum(int(re.search(r'zraft_connections{from="client"} (\d+)', page)[1]) for page in pages)

        connections_of_clients()  # opens the link of each port to its own node
        before = connections_of_clients()
        for node in nodes:
            self.assertEqual(self.ask(node, "PUT", "/v1/kv/k", node.name)[0], 200)
            self.assertIn(node.name, self.ask(node, "GET", "/v1/kv/k")[1])
        self.assertLessEqual(connections_of_clients(), before + len(nodes), "one inside each node, for the group")

    def test_readiness_needs_a_majority_and_metrics_show_it(self):
        first, *others = self.start_with_admin()
        for page in ("/livez", "/readyz", "/version", "/status", "/cluster", "/metrics", "/", "/log"):
            self.assertEqual(self.ask(first, "GET", page)[0], 200, page)
        self.assertIn(f'zraft_has_leader{{group="{GROUP}"}} 1', self.ask(first, "GET", "/metrics")[1])
        self.assertEqual(len(json.loads(self.ask(first, "GET", "/status")[1])["members"]), 1)
        self.assertEqual(len(json.loads(self.ask(first, "GET", "/cluster")[1])["members"]), 3)
        kill_together(others)
        wait.until("the node is not ready", lambda: self.ask(first, "GET", "/readyz")[0] == 503)
        self.assertEqual(self.ask(first, "GET", "/livez")[0], 200)
        self.assertIn(f'zraft_has_leader{{group="{GROUP}"}} 0', self.ask(first, "GET", "/metrics")[1])

    def test_large_pages_are_compressed_fast(self):
        node = self.start_with_admin(1)[0]
        connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=wait.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("GET", "/cluster", headers={"Accept-Encoding": "gzip, deflate, br"})
        response = connection.getresponse()
        self.assertEqual(response.getheader("Content-Encoding"), "gzip", "brotli takes seconds")
        self.assertEqual(len(json.loads(gzip.decompress(response.read()))["members"]), 1)

    def test_a_watch_reports_every_change(self):
        node = self.start_with_admin()[1]
        connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=wait.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/watch?prefix=a/")
        events = connection.getresponse()

        def next_event():
            while True:
                line = events.readline().decode()
                self.assertTrue(line, "the stream ended")
                if line.startswith("data: "):
                    return json.loads(line[6:])

        self.assertEqual(next_event()["event"], "begun")
        self.expect(None, 0, "put", "a/1", "one")
        self.expect(None, 0, "put", "b/1", "unseen")
        self.expect(None, 0, "del", "a/1")
        put, deleted = next_event(), next_event()
        self.assertEqual([put["event"], put["key"], put["value"]], ["put", "a/1", "one"])
        self.assertEqual([deleted["event"], deleted["key"]], ["deleted", "a/1"])

    def test_a_change_of_members_has_the_flags_of_the_command_line(self):
        asked, rebuilt, dead = self.start_with_admin()

        def change(**fields):
            headers = {"Content-Type": "application/json"}
            return self.ask(asked, "POST", "/v1/groups/kv/members", json.dumps(fields), headers)

        def ids():
            members = json.loads(self.expect(None, 0, "--output", "json", "members", GROUP).stdout)["members"]
            return {member["peer"]: member["id"] for member in members}

        before = ids()
        anew = {"add": [rebuilt.peer], "remove": [rebuilt.peer]}
        for fields in ({"remove": [dead.peer], "dry_run": True}, {**anew, "if_needed": True}):
            self.assertEqual(change(**fields)[0], 200)
            self.assertEqual(ids(), before)
        self.assertIn("true or false", change(**anew, force="no")[1])
        self.expect(None, 0, "transfer", GROUP, asked.peer)
        dead.kill()
        self.assertIn("has no majority without", change(**anew)[1])
        self.assertIn("too few of the remaining voters", change(**anew, dry_run=True)[1])
        self.assertEqual(change(**anew, dry_run=True, force=True)[0], 200)
        self.assertEqual(ids(), before)

    def test_bad_requests_are_refused_with_a_reason(self):
        node = self.start_with_admin(1)[0]
        for method, path, body, status, part in (
                ("PUT", "/v1/kv/a?if_version=x", "1", 400, "if_version must be a number"),
                ("GET", "/v1/kv/a?consistency=odd", None, 400, "linearizable or stale"),
                ("GET", "/v1/watch", None, 400, "?key=K or ?prefix=P"),
                ("POST", "/v1/txn", "[]", 400, "must be a JSON object"),
                ("POST", "/v1/txn", '{"then": [{"put": "a"}]}', 400, "a write is"),
                ("PUT", "/v1/kv/a?if_versoin=1", "1", 400, 'did you mean "if_version"?'),
                ("PUT", "/v1/kv/a?if_absent=no", "1", 400, "if_absent takes no value"),
                ("POST", "/v1/txn", '{"fi": [], "then": [{"put": "a", "value": "1"}]}', 400, 'did you mean "if"?'),
                ("POST", "/v1/txn", '{"if": [{"key": "a", "version": 1, "vlaue": "1"}]}', 400, 'did you mean "value"?'),
                ("POST", "/v1/txn", '{"if": [{"key": "a", "version": "1"}]}', 400, '"version": NUMBER without quotes'),
                ("POST", "/v1/txn", '{"if": [{"key": "a", "version": 1}], "if": []}', 400, "given more than once"),
                ("POST", "/v1/txn", '{"then": [{"put": "a", "value": "1", "if_version": 1}]}', 400, "a write is"),
                ("POST", "/v1/sessions", '{"timeout": 60}', 400, "?timeout=SECONDS"),
                ("POST", "/v1/nosuch", "1", 404, "there is no page /v1/nosuch"),
                ("POST", "/v1/sessions?timeout=0", None, 400, "between 1 and 86400"),
                ("POST", "/v1/locks/a", None, 400, "POST /v1/sessions opens a session"),
                ("PUT", "/v1/sessions/1", None, 404, "session"),
                ("PUT", "/v1/kv/a?session=1", "1", 404, "open a new session"),
                ("POST", "/v1/groups/kv/members", "{}", 400, "Content-Type: application/json"),
                ("GET", "/v1/kv/a?group=none", None, 404, "no group none")):
            answer = self.ask(node, method, path, body)
            self.assertEqual(answer[0], status, answer)
            self.assertIn(part, json.loads(answer[1])["text"])
        self.expect("0\n", 0, "count", "")

    def test_every_key_within_the_limits_works(self):
        node = self.start_with_admin(1)[0]
        for key in ("a\nb", "a/b?c#d=%41 +", "\u00e4" * 30_000, "k" * 65_536):
            path = "/v1/kv/" + urllib.parse.quote(key, safe="")
            self.assertEqual(self.ask(node, "PUT", path, "1")[0], 200)
            self.assertEqual(json.loads(self.ask(node, "GET", path)[1])["key"], key)
            query = urllib.parse.urlencode({"prefix": key})
            self.assertEqual(len(json.loads(self.ask(node, "GET", "/v1/kv?" + query)[1])["items"]), 1)
        answer = self.ask(node, "PUT", "/v1/kv/" + "k" * 65_537, "1")
        self.assertEqual((answer[0], json.loads(answer[1])["error"]), (413, "too_large"))


if __name__ == "__main__":
    unittest.main()
