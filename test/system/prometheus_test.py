# SPDX-License-Identifier: Apache-2.0
#
# Prometheus with the files of deploy/ and shorter times: it scrapes a real cluster, and reports when the store is
# nearly full, the group has no leader, or a node has lost its data.
import json
import pathlib
import re
import shutil
import subprocess
import unittest
import urllib.request

import wait
from admin_port import AdminTest
from processes import GROUP, die_with_parent, free_ports, kill_together

DEPLOY = pathlib.Path(__file__).parents[2] / "deploy"


@unittest.skipUnless(shutil.which("prometheus"), "Prometheus is missing: run tools/install_deps.sh extended_test")
class Prometheus(AdminTest):
    def start_prometheus(self, nodes):
        rules = (DEPLOY / "alerts.yml").read_text()
        (self.place / "alerts.yml").write_text(re.sub(r"for: \w+", "for: 500ms", rules))
        config = re.sub(r"_interval: \w+", "_interval: 200ms", (DEPLOY / "prometheus.yml").read_text())
        for number, node in enumerate(nodes, 1):
            config = config.replace(f"127.0.0.1:810{number}", f"127.0.0.1:{node.admin_port}")
        (self.place / "prometheus.yml").write_text(config)
        subprocess.run(["promtool", "check", "config", self.place / "prometheus.yml"], check=True, capture_output=True)
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        with open(self.place / "prometheus.log", "wb") as log:
            running = subprocess.Popen(
                ["prometheus", f"--config.file={self.place / 'prometheus.yml'}", f"--web.listen-address={self.address}",
                 f"--storage.tsdb.path={self.place / 'prometheus'}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(running.wait)
        self.addCleanup(running.kill)

    def read(self, path):
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}", timeout=wait.PATIENCE) as answer:
                return json.load(answer)["data"]
        except OSError:
            return {}

    def firing(self):
        return {(alert["labels"]["alertname"], alert["labels"].get("group"))
                for alert in self.read("alerts").get("alerts", []) if alert["state"] == "firing"}

    def test_the_alert_fires_when_a_group_has_no_leader(self):
        nodes = self.start_with_admin()
        self.start_prometheus(nodes)
        wait.until("all nodes are scraped",
                   lambda: len(self.read("query?query=zraft_has_leader==1").get("result", [])) == 3)
        self.assertEqual(self.firing(), set())
        self.expect(None, 0, "store", "--quota", "1M")
        self.assertEqual(self.ask(nodes[0], "PUT", "/v1/kv/large", "v" * 900_000)[0], 200)
        wait.until("the store is reported", lambda: ("ZraftStoreNearlyFull", GROUP) in self.firing())
        kill_together(nodes[1:])
        wait.until("the alert fires", lambda: ("ZraftNoLeader", GROUP) in self.firing())
        wait.until("the last node is not ready", lambda: ("ZraftNodeNotReady", None) in self.firing())
        shutil.rmtree(nodes[1].data)
        nodes[1].admin = f"127.0.0.1:{nodes[1].admin_port}"
        nodes[1].start()
        wait.until("the empty node is reported", lambda: ("ZraftNodeEmpty", None) in self.firing())


if __name__ == "__main__":
    unittest.main()
