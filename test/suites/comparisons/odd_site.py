# SPDX-License-Identifier: Apache-2.0
#
# The cluster of odd.py, and the clients that watch over it whatever the odd member does.
import contextlib
import http.client
import json
import pathlib
import tempfile
import threading
import time
import urllib.error

from harness import etcd_json, wait
from harness.cluster import Cluster
from harness.etcd_json import encoded
from harness.nodes import EtcdNode
from harness.programs import BUILT, link_etcd
from harness.relays import Relays

KEPT_SECONDS = 10  # the time to live of the leases that are renewed
IDLE_SECONDS = 600
ROUNDING = 1.5  # seconds, of a remaining time
# What zraft must do even if etcd does not.
LAWS = {"acknowledged writes stay", "the remaining time is true", "a lease lives as long as its renewal says",
        "no alarm", "the history stays", "the usual members run", "the round ends"}


class Site(Cluster):
    def __init__(self, system, seed, flags):
        super().__init__(pathlib.Path(tempfile.mkdtemp(prefix=f"odd-{system}-")))
        self.system, self.seed, self.flags = system, seed, flags
        self.token = ""
        self.findings = {}  # for each claim that was tried, how it has failed, or ""
        self.is_over = threading.Event()
        self.threads = []
        self.written = set()
        self.crashes = []  # of the threads

    def new_nodes(self):
        program = [link_etcd(self.place / "bin", self.system)]
        nodes = [EtcdNode(f"m{number}", self.place, program, self.flags) for number in range(3)]
        self.relays = Relays(nodes)
        for node in nodes:
            node.proxy = self.relays.address_of(node)
        return nodes

    def ready(self):
        for node in self.nodes:
            self.must(node, "kv/range", key=encoded("-"))
        self.leader = wait.until("a member leads", lambda: next(filter(self.leads, self.nodes), None))
        self.odd, self.third = (node for node in self.nodes if node is not self.leader)
        self.usual = [self.leader, self.third]

    def keep_logs(self):
        self.is_over.set()
        for node in self.nodes:
            (BUILT / f"odd.{self.seed}.{self.system}.{node.name}.log").write_text(node.log())

    def ask(self, node, path, patience=8, **request):
        """A failure has the field `error`."""
        try:
            with etcd_json.post(node.etcd, path, request, patience, self.token) as answers:
                answer = json.loads(answers.readline())
            return answer.get("result", answer)
        except urllib.error.HTTPError as refusal:
            return {"error": refusal.read().decode()[:200]}
        except (OSError, ValueError, http.client.HTTPException) as why:
            return {"error": repr(why)}

    def insist(self, node, path, **request):
        """Returns the last answer."""
        answers = []
        with contextlib.suppress(wait.TookTooLong):
            wait.until(path, lambda: answers.append(self.ask(node, path, **request)) or "error" not in answers[-1])
        return answers[-1]

    def must(self, node, path, **request):
        answer = self.insist(node, path, **request)
        assert "error" not in answer, f"{path} at {node.name}: {answer['error']}"
        return answer

    def leads(self, node):
        status = self.must(node, "maintenance/status")
        return status.get("leader") == status["header"]["member_id"]

    def term(self):
        return self.must(self.third, "maintenance/status")["raftTerm"]

    def expect(self, claim, holds, evidence):
        self.findings[claim] = self.findings.get(claim) or ("" if holds else f"got {evidence}")

    def expect_served(self, claim, answer):
        self.expect(claim, "error" not in answer, answer)

    def last(self, seconds):
        """Lets the present trouble go on."""
        self.is_over.wait(seconds)

    def repeat(self, interval, work):
        def run():
            try:
                due = 0
                while not self.is_over.wait(due - time.monotonic()):
                    due = time.monotonic() + interval
                    work()
            except AssertionError as why:
                self.crashes.append(why)

        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def add_users(self):
        self.must(self.leader, "auth/user/add", name="root", password="secret")
        self.must(self.leader, "auth/user/grant", user="root", role="root")
        self.must(self.leader, "auth/enable")
        self.log_in()

    def log_in(self):
        self.token = self.must(self.leader, "auth/authenticate", name="root", password="secret")["token"]

    # --- the clients ---

    def keep_writing(self, node):
        def write():
            key = encoded(f"written/{node.name}/{time.monotonic_ns()}")
            answer = self.ask(node, "kv/put", key=key)
            if "error" not in answer:
                self.written.add(key)
            if node is not self.odd:
                self.expect_served("the usual members take each write", answer)

        self.repeat(0.25, write)

    def keep_lease(self, node):
        claim = f"a lease that is renewed at {'the odd' if node is self.odd else 'a usual'} member lives"
        renewed = time.monotonic()
        lease = self.must(self.leader, "lease/grant", TTL=KEPT_SECONDS)["ID"]
        self.must(self.leader, "kv/put", key=encoded(f"lock/{lease}"), lease=lease)

        def renew():
            nonlocal renewed
            asked = time.monotonic()
            if int(self.ask(node, "lease/keepalive", 3, ID=lease).get("TTL", 0)) > 0:
                renewed = asked
            has_ended = self.must(self.third, "lease/timetolive", ID=lease).get("TTL") == "-1"
            age = time.monotonic() - renewed
            self.expect(claim, not has_ended, f"no lease, {age:.1f} s after the last renewal")
            self.expect("a lease lives as long as its renewal says", not has_ended or age >= KEPT_SECONDS, age)

        self.repeat(1, renew)

    def keep_asking_for_time(self, node):
        """A new leader may give the lease its full time again."""
        term, earliest = self.term(), time.monotonic()
        lease = self.must(self.leader, "lease/grant", TTL=IDLE_SECONDS)["ID"]
        latest = time.monotonic()

        def ask():
            most = IDLE_SECONDS - (time.monotonic() - latest) + ROUNDING
            answer = self.ask(node, "lease/timetolive", ID=lease)
            least = IDLE_SECONDS - (time.monotonic() - earliest) - ROUNDING
            if "error" not in answer:
                told = int(answer.get("TTL", 0))
                self.expect("the remaining time is true", least <= told and (told <= most or self.term() != term),
                            f"{told} s at {node.name}, for {least:.0f} to {most:.0f} s")

        self.repeat(0.3, ask)

    def begin_clients(self, has_lease_at_odd=True):
        for node in (self.odd, self.third):
            self.keep_writing(node)
            self.keep_asking_for_time(node)
            if has_lease_at_odd or node is not self.odd:
                self.keep_lease(node)

    def end_clients(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        assert not self.crashes, self.crashes[0]
