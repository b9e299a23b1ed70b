# SPDX-License-Identifier: Apache-2.0
#
# The dashboard in a real browser, for a real cluster: it shows the members and the leader, and can change them.
import json
import re
import shutil
import unittest

import wait
from admin_port import AdminTest
from browser import PROGRAM, Page
from processes import GROUP


@unittest.skipUnless(shutil.which(PROGRAM), "Chromium is missing: run tools/install_deps.sh extended_test")
class Dashboard(AdminTest):
    def open(self, node, **look):
        page = Page(self.place / "browser", **look)
        self.addCleanup(page.close)
        page.open(f"http://127.0.0.1:{node.admin_port}")
        wait.until("the page shows the cluster", lambda: "Clients can read and write" in self.text(page, "state"))
        return page

    def text(self, page, name):
        return page.evaluate(f"document.getElementById('{name}')?.innerText ?? ''")

    def leader_in(self, page):
        return page.evaluate("document.querySelector('#members .leader')?.parentNode.cells[1].innerText")

    def test_it_shows_the_cluster_and_moves_the_leader(self):
        nodes = self.start_with_admin()
        self.expect(None, 0, "put", "greeting", "<b>hello</b>")
        page = self.open(nodes[0])
        for node in nodes:
            self.assertIn(node.peer, self.text(page, "members"))
        old = self.leader_in(page)
        self.assertEqual(old, self.leader().peer)
        page.evaluate("document.querySelector('#browse button').click()")
        wait.until("the keys are listed", lambda: "<b>hello</b>" in self.text(page, "keys"))
        self.assertIn("Open sessions: ", self.text(page, "sessions"))

        new = next(node.peer for node in nodes if node.peer != old)
        page.evaluate(f"[...document.querySelectorAll('#members tr')].find((row) => row.innerText.includes('{new}\\t'))"
                      ".querySelector('button').click()")
        self.assertIn(new, self.text(page, "title"))
        page.evaluate("document.querySelector('#choices input').click(); document.getElementById('apply').click()")
        wait.until("the page shows the new leader", lambda: self.leader_in(page) == new)
        name, old_name = new.split("@")[0], old.split("@")[0]
        wait.until("the page says why", lambda: re.search(
            rf"{name} leads term \d+: {old_name} handed over the leadership", self.text(page, "changes")))
        self.assertEqual(page.errors, [])

    def test_a_failed_node_is_shown_in_each_of_its_groups(self):
        nodes = self.start_with_admin()
        self.expect(None, 0, "create", "jobs", *(node.peer for node in nodes))
        page = self.open(nodes[0])
        wait.until("both groups have a leader", lambda: page.evaluate(
            "document.querySelectorAll('#members .leader').length") == 2)

        def rows():
            return {group for group, peer, role, *_ in map(lambda line: line.split("\t"), self.text(
                page, "members").splitlines()) if (peer, role) == (nodes[2].peer, "unreachable")}
        nodes[2].kill()
        wait.until("both groups name the failed node", lambda: rows() == {GROUP, "jobs"})
        nodes[1].kill()
        wait.until("the groups have lost their leaders", lambda: page.evaluate(
            "document.querySelectorAll('#members .leader').length") == 0)
        self.assertEqual(rows(), {GROUP, "jobs"})
        self.assertEqual(self.text(page, "state"), "Clients cannot read or write in 2 of 2 groups, such as jobs.")
        self.assertIn("a majority of the voters must run", self.text(page, "why"))
        self.assertIn(f"{nodes[1].peer} does not answer", self.text(page, "problems"))
        wait.until("the lag has no value", lambda: page.evaluate(
            "document.querySelector('#plots figure:last-child b').innerText") == "–")
        nodes[0].kill()
        wait.until("the page says that it is old", lambda: "does not answer" in self.text(page, "state"))
        self.assertEqual(page.errors, [])

    def test_it_opens_with_the_past_and_says_what_has_run_out(self):
        nodes = self.start_with_admin()
        follower = next(node for node in nodes if node is not self.leader())

        def has_counted_a_write():
            self.ask(follower, "PUT", "/v1/kv/key", "value")
            activity = json.loads(self.ask(follower, "GET", "/overview")[1])["activity"]
            return any(one["requests_per_second"] for one in activity)
        wait.until("a forwarded write is in the past", has_counted_a_write)
        page = self.open(follower)
        self.assertNotEqual(page.evaluate("document.querySelector('#plots small').innerText"), "max 0")
        self.expect(None, 0, "store", "--quota", "1M")
        self.assertEqual([self.ask(follower, "PUT", f"/v1/kv/{key}", "v" * 600_000)[0] for key in "ab"], [200, 507])
        wait.until("the page says so", lambda: self.text(page, "state") == "Clients can read, but cannot write.")
        self.assertIn("has reached its quota", self.text(page, "why"))
        self.assertRegex(self.text(page, "resources"), r"Quota\s+57 %.*\s+.*it runs out first")
        self.assertEqual(page.errors, [])


if __name__ == "__main__":
    unittest.main()
