# SPDX-License-Identifier: Apache-2.0
#
# The processes of one run of a runbook (runbooks.py), and what clients and probes see of them. The run has a network of
# its own, so all runs of a seed use the same addresses. Ids of members and clusters depend on the time, and so are
# replaced by the order of their appearance.
import functools
import hashlib
import http.client
import json
import pathlib
from collections.abc import Callable
from typing import Any

from harness import wait
from harness.etcd_json import Json, encoded, watch
from harness.nodes import EtcdNode

PATIENCE = 120  # seconds
UNCERTAIN = (1, 4, 14)  # the codes Canceled, DeadlineExceeded and Unavailable
UNHEALTHY = "etcdserver: unhealthy cluster"  # has the code Unavailable, but is a refusal
PROBES = ("/livez", "/readyz", "/health", "/health?serializable=true", "/health?exclude=NOSPACE")


def prefix(text: str) -> Json:
    return {"key": encoded(f"{text}/"), "range_end": encoded(f"{text}0")}


KEYS, BALLAST = prefix("key"), prefix("ballast")


class Failure(Exception):
    """The run cannot go on."""


class NoAnswer(Exception):
    """A call has an unknown outcome, or a member is not ready for it."""


class Member(EtcdNode):
    def __init__(self, name: str, place: pathlib.Path, logs: pathlib.Path):
        port = 10000 + 100 * int(name[1:])
        super().__init__(name, place, [], port=port + 50, etcd=f"127.0.0.1:{port}")
        self.label = name  # stays when the flag --name changes
        self.log_path = logs / f"{name}.log"
        self.id = ""
        self.is_learner = False
        self.should_run = False
        self.initial_flags: list[str] = []

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.etcd, timeout=PATIENCE)

    def fetch(self, path: str, request: Json | None = None) -> tuple[int, bytes]:
        connection = self.connect()
        try:
            if request is None:
                connection.request("GET", path)
            else:
                connection.request("POST", path, json.dumps(request).encode())
            answer = connection.getresponse()
            return answer.status, answer.read()
        except (OSError, http.client.HTTPException) as problem:
            raise NoAnswer(f"{self.label}: {path}: {problem!r}") from None
        finally:
            connection.close()

    def ask(self, path: str, **request: Any) -> Json:
        """The answer, or {"error": "CODE TEXT"}."""
        status, body = self.fetch(f"/v3/{path}", request)
        answer = json.loads(body) if body.startswith(b"{") else {"code": UNCERTAIN[-1], "message": repr(body)}
        if status == 200:
            return answer
        if answer["code"] in UNCERTAIN and answer["message"] != UNHEALTHY:
            raise NoAnswer(f"{self.label}: {path}: {answer['message']}")
        return {"error": f"{answer['code']} {answer['message']}"}

    def need(self, path: str, **request: Any) -> Json:
        answer = self.ask(path, **request)
        if "error" in answer:
            raise Failure(f"{self.label}: {path}: {answer['error']}")
        return answer

    def revision(self) -> int:
        return int(self.need("kv/range", count_only=True, serializable=self.is_learner, **KEYS)["header"]["revision"])

    def keys(self, revision: int = 0) -> list[Json]:
        return self.need("kv/range", revision=revision, serializable=True, **KEYS).get("kvs", [])

    def compacted(self) -> int:
        if "error" not in self.ask("kv/range", revision=1, count_only=True, serializable=True, **KEYS):
            return 0
        try:
            return watch(self.etcd, 1, 0)[0]
        except (OSError, KeyError, http.client.HTTPException) as problem:
            raise NoAnswer(f"{self.label}: watch: {problem!r}") from None

    def history(self, revision: int) -> Json:
        compacted = self.compacted()
        past = (max(compacted, 1), (compacted + revision + 1) // 2)
        return {"compacted": compacted, "oldest keys": self.keys(past[0]), "later keys": self.keys(past[1])}

    def leases(self) -> Json:
        found = {}
        for lease in self.need("lease/leases").get("leases", []):
            state = self.need("lease/timetolive", ID=lease["ID"], keys=True)
            keys = sorted(key for key in state.get("keys", []) if key.startswith(KEYS["key"][:4]))
            found[lease["ID"]] = [state.get("grantedTTL"), keys]
        return found

    def alarms(self) -> list[Json]:
        return self.need("maintenance/alarm", action="GET").get("alarms", [])

    def ballast(self) -> str:
        """A digest of the keys that fill the quota, with their revisions."""
        found = self.need("kv/range", keys_only=True, serializable=True, **BALLAST).get("kvs", [])
        return hashlib.sha256(" ".join(one["key"] + one["mod_revision"] for one in found).encode()).hexdigest()

    def probe(self, path: str) -> str:
        status, body = self.fetch(path)
        return f"{status} {' '.join(sorted(body.decode().strip().splitlines()))}"

    def passes(self, path: str) -> None:
        if not (answer := self.probe(path)).startswith("200"):
            raise NoAnswer(f"{self.label}: {path}: {answer}")


class Cluster:
    def __init__(self) -> None:
        self.members: dict[str, Member] = {}
        self.quota = 0
        self.ballast: str | None = None  # Member.ballast() after the quota was filled
        self.ids: dict[str, int] = {}

    def running(self) -> list[Member]:
        return [member for member in self.members.values() if member.should_run]

    def serving(self) -> list[Member]:
        return [member for member in self.running() if not member.is_learner]

    def check_processes(self) -> None:
        for member in self.running():
            if not member.is_running():
                raise Failure(f"{member.label} has ended with status {member.ended()}")

    def until(self, what: str, happened: Callable[[], Any]) -> Any:
        """Waits as wait.until() does, also while `happened` gets no answer, but not for a process that has ended."""
        last = ""

        def attempt() -> Any:
            nonlocal last
            self.check_processes()
            try:
                return happened()
            except NoAnswer as problem:
                last = f"; last: {problem}"
                return None

        try:
            return wait.until(what, attempt, PATIENCE)
        except wait.TookTooLong as problem:
            raise Failure(f"{problem}{last}") from None

    def is_settled(self) -> bool:
        for member in self.serving():
            member.passes("/readyz")
        first = self.serving()[0]
        listed = first.need("cluster/member/list", linearizable=True)["members"]
        applied = int(first.need("maintenance/status")["raftAppliedIndex"])
        for member in self.running():
            entry = next((one for one in listed if one["peerURLs"] == [member.peer_url]), {})
            if (entry.get("name"), entry.get("clientURLs")) != (member.name, [f"http://{member.etcd}"]):
                raise NoAnswer(f"{member.label} is not listed with its name and URLs: {listed}")
            member.id = entry["ID"]
            if member is not first and int(member.need("maintenance/status").get("raftAppliedIndex", 0)) < applied:
                raise NoAnswer(f"{member.label} lags")
        return True

    def settle(self) -> None:
        self.until("all members that run are ready, listed and up to date", self.is_settled)

    def await_quota(self) -> None:
        """zraft's leader sets the quota of its flag a moment after it begins to serve."""

        def is_reported() -> bool:
            return all(int(one.need("maintenance/status")["dbSizeQuota"]) == self.quota for one in self.running())

        if self.quota:
            self.until(f"all members report the quota {self.quota}", is_reported)

    def number_of(self, id_: str) -> int:
        return self.ids.setdefault(id_, len(self.ids))

    def comparable(self, answer: Json) -> Json:
        """The answer without what differs between two runs of etcd."""
        found = {name: value for name, value in answer.items() if name not in ("header", "member", "members")}
        if "revision" in answer.get("header", {}):
            found["revision"] = answer["header"]["revision"]
        if "members" in answer:
            members = sorted(answer["members"], key=lambda one: one["peerURLs"])
            found["members"] = [one | {"ID": self.number_of(one["ID"])} for one in members]
        if "member" in answer:
            found["member"] = answer["member"] | {"ID": self.number_of(answer["member"]["ID"])}
        return found

    def view_of(self, member: Member, has_alarm: bool) -> Json:
        status = member.need("maintenance/status")
        revision = member.revision()
        data = {"revision": revision, "keys": member.keys()}
        if self.ballast is not None:
            data["has its ballast"] = member.ballast() == self.ballast
        found = {"data": data, "cluster": self.number_of(status["header"]["cluster_id"])}
        found["is a learner"] = status.get("isLearner", False)
        found["probes"] = probes = {path: member.probe(path) for path in PROBES}
        for path, answer in probes.items():
            if not answer.startswith("200") and "NOSPACE" not in answer and "learner" not in answer:
                raise NoAnswer(f"{member.label}: {path}: {answer}")
        if has_alarm != ("NOSPACE" in probes["/health"]) or has_alarm != ("NOSPACE" in str(status.get("errors"))):
            raise NoAnswer(f"{member.label}: /health or the status disagrees with the list of alarms")
        if self.quota and self.ballast is None:
            found["dbSize is below half the quota"] = int(status["dbSize"]) < self.quota / 2
        if member.is_learner:
            found["linearizable read"] = member.ask("kv/range", count_only=True, **KEYS).get("error", "works")
            return found
        data |= {"leases": member.leases(), **member.history(revision)}
        found["members"] = self.comparable(member.need("cluster/member/list"))["members"]
        # Which members of etcd raise an alarm depends on the moments at which they write their files.
        found["alarms"] = sorted({alarm["alarm"] for alarm in member.alarms()})
        return found

    def view(self) -> Json:
        self.settle()
        self.await_quota()
        (alarms,) = self.until("the alarms are listed", lambda: [self.serving()[0].alarms()])
        has_alarm = any(alarm["alarm"] == "NOSPACE" for alarm in alarms)
        return {
            member.label: self.until(f"{member.label} answers", functools.partial(self.view_of, member, has_alarm))
            for member in self.running()
        }
