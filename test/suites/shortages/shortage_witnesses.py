# SPDX-License-Identifier: Apache-2.0
#
# All that tells an operator whether clients can write: `zraft health`, a real Prometheus with the files of deploy/, the
# dashboard, etcd's probes and alarms, and the status for systemd.
import json
import re
import threading

from harness import wait
from harness.nodes import Server
from harness.programs import ROOT
from shortage_site import Site, request

PROMETHEUS_PORT = 9090
# The other critical alerts are about one member.
AGAINST_WRITES = {"ZraftWritesRefused", "ZraftNoLeader", "ZraftGroupDown"}


class Witnesses:
    def __init__(self, site: Site):
        self.site = site
        self.told_to_systemd = {node.name: "" for node in site.nodes}
        for node in site.nodes:
            threading.Thread(target=self.listen_as_systemd, args=(node.name,), daemon=True).start()
        config = re.sub(r"_interval: \w+", "_interval: 1s", (ROOT / "deploy/prometheus.yml").read_text())
        config = config.replace("[alerts.yml]", f"[{ROOT / 'deploy/alerts.yml'}]")
        (site.place / "prometheus.yml").write_text(config.replace("job_name: zraft", "job_name: any"))
        self.prometheus = Server("prometheus", PROMETHEUS_PORT, site.place)
        self.prometheus.flags = ["prometheus", f"--config.file={site.place / 'prometheus.yml'}",
                                 f"--web.listen-address={self.prometheus.address}",
                                 f"--storage.tsdb.path={self.prometheus.data}"]
        self.prometheus.start()
        wait.until("all nodes are scraped", lambda: request(
            self.prometheus.address, "/api/v1/query?query=zraft_has_leader")[1].count("zraft_has_leader") == 3, 60)

    def listen_as_systemd(self, name: str) -> None:
        while True:
            message = self.site.systemd[name].recv(4096).decode()
            if message.startswith("STATUS="):
                self.told_to_systemd[name] = message

    def critical_alerts(self) -> set[str]:
        """Those that are pending or fire."""
        alerts = json.loads(request(self.prometheus.address, "/api/v1/alerts", patience=20)[1])["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in alerts if alert["labels"]["severity"] == "critical"}

    def against_failure(self, causes: set[str]) -> str:
        """What is wrong with the reports while writes fail; empty: nothing."""
        problems = self.site.look("health")["problems"]
        if not any(problem["cause"] in causes and problem["stops"] != "nothing" for problem in problems):
            return f"health names none of {sorted(causes)} as what stops them: {problems}"
        if not self.critical_alerts() & AGAINST_WRITES:
            return "no critical alert says so"
        for node in self.site.running()[:1]:
            state = json.loads(request(self.site.pages_of(node), "/overview", patience=10)[1])["state"]
            if state["can_write"]:
                return f"the dashboard of {node.name} says: {state}"
        return ""

    def against_success(self) -> str:
        """What says that writes cannot succeed; empty: nothing."""
        if stopping := [one for one in self.site.look("health")["problems"] if one["stops"] != "nothing"]:
            return f"health says: {stopping}"
        if alerts := self.critical_alerts() & AGAINST_WRITES:
            return f"Prometheus has {alerts}"
        for node in self.site.running():
            said = {
                "dashboard": request(self.site.pages_of(node), "/overview", patience=10)[1].partition('"state":')[2],
                "/health": request(node.etcd, "/health")[1],
                "list of alarms": request(node.etcd, "/v3/maintenance/alarm", {"action": "GET"})[1],
                "status for systemd": self.told_to_systemd[node.name],
            }
            # docs/etcd_recovery.md: a follower with a full log has an alarm of its own.
            if "takes no more entries" in said["/health"]:
                del said["/health"], said["list of alarms"]
            for witness, text in said.items():
                if re.search(r"NOSPACE|cannot write|cannot read|refuses writes", text):
                    return f"the {witness} of {node.name} says: {text[:300]}"
        return ""
