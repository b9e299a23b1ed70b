# SPDX-License-Identifier: Apache-2.0
#
# Carries out the steps of a runbook on one system, as etcd's manual prescribes them. runbooks.py starts this program in
# namespaces of its own (ALONE), with a directory that has the file `plan`. The program adds the logs of the
# members, and prints a line of JSON for each step: what was seen, or why the run ends.
import base64
import contextlib
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
from collections.abc import Iterable
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.etcd_json import Json, encoded
from harness.nodes import initial_cluster
from harness.programs import etcd_tools, link_etcd, need
from harness.slow_links import Link, slow_links
from runbook_cluster import BALLAST, KEYS, PATIENCE, UNHEALTHY, Cluster, Failure, Member, NoAnswer, prefix
from runbook_plan import QUOTA, SMALL_QUOTA, Flags

TIMING = ["--heartbeat-interval=100", "--election-timeout=500"]
LEASES = (1, 2, -3)
BALLAST_LEASE = 99
BALLAST_WRITE_BYTES = 32 << 10
BALLAST_WRITES = 48  # one and a half times the quota
NOBODY = "12345"
UNUSED_URL = "http://127.0.0.1:9999"
NO_SPACE = "database space exceeded"


def random_write(draw: random.Random) -> tuple[str, Json]:
    key, other = (encoded(f"key/{number}") for number in sorted(draw.sample(range(10), 2)))
    put = {"key": key, "value": encoded(str(draw.randrange(1000))), "lease": draw.choice((0, 0, 0, 0, *LEASES))}
    is_new = {"key": key, "target": "VERSION", "result": "LESS", "version": 2}
    both = [{"request_put": put}, {"request_delete_range": {"key": other}}]
    writes: list[tuple[int, str, Json]] = [
        (10, "kv/put", put | {"prev_kv": True}),
        (3, "kv/deleterange", {"key": key, "range_end": other}),
        (4, "kv/txn", {"compare": [is_new], "success": both, "failure": both[1:]}),
        (1, "kv/txn", {"compare": [is_new] * 150, "success": both}),  # needs --max-txn-ops
        (3, "lease/grant", {"ID": draw.choice(LEASES), "TTL": draw.randrange(3000, 4000)}),
        (1, "lease/revoke", {"ID": draw.choice(LEASES)}),
    ]
    return draw.choices(writes, [weight for weight, *_ in writes])[0][1:]


class Operator(Cluster):
    """Has a method for each step of runbook_plan.py, which returns the answers that the operator gets."""

    def __init__(self, run: str, place: pathlib.Path, logs: pathlib.Path):
        super().__init__()
        self.place, self.logs = place, logs
        self.system = "zraft" if run == "zraft" else "etcd"
        self.system_after_swap = "etcd" if run == "etcd" else "zraft"
        self.program = link_etcd(place / "bin", self.system)
        self.flags: list[str] = []
        self.clusters = 0
        self.saved_ballast: str | None = None

    def set_flags(self, flags: Flags) -> None:
        self.flags = [f"--{name}={value}" for name, value in flags.items()]
        self.quota = int(str(flags.get(QUOTA, 0)))

    def initial_cluster(self) -> str:
        return initial_cluster(list(self.members.values()))

    def boot(self, member: Member, *more: str) -> None:
        member.members = member.members or self.initial_cluster()
        member.program = [self.program]
        member.flags = [*TIMING, *self.flags, *member.initial_flags, *more]
        member.should_run = True
        member.launch()  # Members start side by side, and some must end at once.

    def end(self, members: Iterable[Member], how: str) -> None:
        for member in members:
            member.should_run = False
            if how == "kill":
                member.kill()
            else:
                member.stop()

    def expect_exit(self, members: list[Member]) -> None:
        for member in members:
            member.should_run = False
        for member in members:
            self.until(f"{member.label}, which is no member, exits", lambda member=member: not member.is_running())

    def change(self, via: str, path: str, waits_for: tuple[str, ...] = (UNHEALTHY,), **request: Any) -> Json:
        """Calls until the answer is none of the refusals that end by themselves."""
        answer: Json = {}

        def is_final() -> bool:
            nonlocal answer
            answer = self.members[via].ask(f"cluster/member/{path}", **request)
            return not any(text in answer.get("error", "") for text in waits_for)

        try:
            wait.until(path, is_final, PATIENCE)
        except wait.TookTooLong:
            raise Failure(f"member {path} is still refused: {answer['error']}") from None
        return answer

    def must_change(self, via: str, path: str, *waits_for: str, **request: Any) -> Json:
        answer = self.change(via, path, (UNHEALTHY, *waits_for), **request)
        if "error" in answer:
            raise Failure(f"member {path}: {answer['error']}")
        return answer

    def new_cluster(self, names: list[str], flags: Flags) -> None:
        self.set_flags(flags)
        self.clusters += 1
        self.members = {name: Member(name, self.place, self.logs) for name in names}
        for member in self.members.values():
            member.initial_flags = [f"--initial-cluster-token=cluster{self.clusters}"]

    def form(self, names: list[str], flags: Flags) -> Json:
        self.new_cluster(names, flags)
        for member in self.members.values():
            self.boot(member)
        return {}

    def write(self, via: str, seed: int) -> Json:
        draw = random.Random(seed)
        writes = [random_write(draw) for _ in range(draw.randrange(1, 12))]
        seen: Json = {"data": {}, "errors": {}}
        for number, (path, request) in enumerate(writes):
            answer = self.comparable(self.members[via].ask(path, **request))
            seen["errors"][f"{number} {path}"] = answer.pop("error", None)
            seen["data"][f"{number} {path}"] = answer
        return seen

    def install(self, system: str) -> None:
        self.system = system
        link_etcd(self.program.parent, system)

    def try_swap(self, name: str, end: str) -> Json:
        """Swaps a minority, and goes back. On etcd and on zraft, these are two restarts."""
        member = self.members[name]
        for system in (self.system_after_swap, self.system):
            self.end([member], end)
            self.install(system)
            self.boot(member)
            self.until(f"{name} lives", lambda: member.probe("/livez").startswith("200"))
        return {}

    def swap(self, end: str, together: bool) -> Json:
        """On etcd and on zraft, this is a restart."""
        self.settle()
        had_alarm = bool(self.serving()[0].alarms())
        self.install(self.system_after_swap)
        running = self.running()
        for group in [running] if together else [[member] for member in running]:
            self.end(group, end)
            for member in group:
                self.boot(member)
        return self.raise_alarm_again() if had_alarm else {}

    def add(self, name: str, via: str, is_learner: bool, starts: bool) -> Json:
        member = Member(name, self.place, self.logs)
        # etcd derives the id from the URL and the second, and does not find a removed member that had the same.
        answer = self.must_change(via, "add", "member not found", peerURLs=[member.peer_url], isLearner=is_learner)
        member.id, member.is_learner = answer["member"]["ID"], is_learner
        member.initial_flags = ["--initial-cluster-state=existing"]
        self.members[name] = member
        if starts:
            if len(self.serving()) > 1 or is_learner:
                self.settle()  # A new etcd exits if the member that it asks does not know it yet.
            self.boot(member)
        return {"add": self.comparable(answer)}

    def promote(self, name: str, via: str) -> Json:
        self.settle()
        answer = self.must_change(via, "promote", "in sync with leader", ID=self.members[name].id)
        self.members[name].is_learner = False
        return self.comparable(answer)

    def update(self, name: str, via: str) -> Json:
        member = self.members[name]
        answer = self.must_change(via, "update", ID=member.id, peerURLs=[f"http://127.0.0.1:{member.port + 1}"])
        self.end([member], "stop")
        member.move(member.port + 1)
        self.boot(member)
        return self.comparable(answer)

    def remove(self, name: str, via: str, boots: bool) -> Json:
        member = self.members.pop(name)
        answer = self.must_change(via, "remove", ID=member.id)
        self.expect_exit([member])
        if boots:
            self.settle()
            self.boot(member)
            self.expect_exit([member])
        return {"remove": self.comparable(answer)}

    def wipe(self, name: str, via: str, boots: bool) -> Json:
        """A member loses its disk, may boot without it, and is replaced."""
        member, seen = self.members[name], {}
        self.end([member], "kill")
        shutil.rmtree(member.data)
        self.settle()
        if boots:
            self.boot(member)
            member.should_run = False
            revision = self.members[via].revision()
            self.until(f"{name} exits or catches up", lambda: not member.is_running() or member.revision() == revision)
            seen["without its data"] = "catches up" if member.is_running() else "exits"
            member.kill()
            shutil.rmtree(member.data, ignore_errors=True)
            self.settle()
        seen |= self.remove(name, via, boots=False)
        self.settle()
        return seen | self.add(name, via, is_learner=False, starts=True)

    def stop(self, name: str, end: str) -> Json:
        self.end([self.members[name]], end)
        return {}

    def start(self, name: str) -> Json:
        self.settle()
        self.boot(self.members[name])
        return {}

    def restart(self, name: str, end: str, change: str) -> Json:
        member = self.members[name]
        self.end([member], end)
        if change == "name":
            member.name += "x"
        elif change == "client URL":
            member.etcd = f"127.0.0.1:{int(member.etcd.rpartition(':')[2]) + 1}"
        elif change == "initial flags":
            member.members = f"{member.name}={member.peer_url},gone={UNUSED_URL}"
            member.initial_flags = ["--initial-cluster-token=other"]
        self.boot(member)
        return {}

    def reconfigure(self, end: str, together: bool, flags: Flags) -> Json:
        self.set_flags(flags)
        running = self.running()
        for group in [running] if together else [[member] for member in running]:
            self.end(group, end)
            for member in group:
                self.boot(member)
            self.settle()
        return {}

    def save(self, via: str) -> Json:
        self.settle()
        _, body = self.members[via].fetch("/v3/maintenance/snapshot", {})
        parts = [json.loads(line) for line in body.splitlines()]
        if not all("result" in part for part in parts):
            raise Failure(f"snapshot: {parts[-1]}")
        (self.place / "snapshot").write_bytes(b"".join(base64.b64decode(part["result"]["blob"]) for part in parts))
        self.saved_ballast = self.ballast
        return {}

    def restore(self, names: list[str], bump: int, flags: Flags, is_full: bool) -> Json:
        self.end(self.running(), "kill")
        for member in self.members.values():
            shutil.rmtree(member.data, ignore_errors=True)
        self.new_cluster(names, flags)
        self.ballast = self.saved_ballast
        for member in self.members.values():
            command = [etcd_tools() / "etcdutl", "snapshot", "restore", self.place / "snapshot", *member.initial_flags]
            command += ["--name", member.name, "--data-dir", member.data, "--initial-cluster", self.initial_cluster()]
            command += ["--initial-advertise-peer-urls", member.peer_url]
            command += ["--bump-revision", str(bump), "--mark-compacted"] if bump else []
            ran = subprocess.run(command, capture_output=True, text=True, check=False)
            if ran.returncode != 0:
                raise Failure(f"etcdutl snapshot restore: {ran.stderr[-1000:]}")
        for member in self.members.values():
            self.boot(member)
        self.settle()
        first = self.serving()[0]
        revision = first.revision()
        history = first.history(revision)
        seen = {"history": "none" if history["compacted"] == revision else json.dumps(history, sort_keys=True)}
        first.ask("kv/compaction", revision=revision)  # From here on, all runs have the same history.
        return seen | (self.raise_alarm_again() if is_full else {})

    def force_new_cluster(self, name: str, end: str, twice: bool, booting: list[str]) -> Json:
        """All other members fail. Some boot again later, and the flag may stay for a second start."""
        self.view()  # Afterwards, the survivor has stored that the last write is committed.
        survivor, old = self.members[name], [self.members[other] for other in booting]
        self.end([member for member in self.running() if member is not survivor], "kill")
        seen = {}
        if sum(not member.is_learner for member in self.members.values()) > 1:
            self.until(f"{name} has no leader", lambda: "leader" not in survivor.need("maintenance/status"))
            probes = {path: survivor.probe(path) for path in ("/livez", "/health", "/health?serializable=true")}
            seen = {"without a majority": {"probes": probes, "data": survivor.keys()}}
        self.members = {name: survivor}
        for _ in range(2 if twice else 1):
            self.end([survivor], end)
            self.boot(survivor, "--force-new-cluster")
            self.settle()
        for member in old:
            self.boot(member)
        self.expect_exit(old)
        return seen

    def compact(self, via: str, keeps: int) -> Json:
        member = self.members[via]
        revision = max(member.revision() - keeps, 1)
        return self.comparable(member.ask("kv/compaction", revision=revision, physical=True))

    def defragment(self, via: str) -> Json:
        return self.comparable(self.members[via].ask("maintenance/defragment"))

    def fill(self, via: str, keys: int, leased: bool) -> Json:
        """Writes until the quota refuses it. Deletions then take the place of the remaining writes, so that the
        revision does not depend on how much has fitted."""
        member = self.members[via]
        member.need("lease/grant", ID=BALLAST_LEASE, TTL=3000)
        spares = [encoded(f"spare/{number}") for number in range(BALLAST_WRITES)]
        member.need("kv/txn", success=[{"request_put": {"key": key}} for key in spares])
        last = member.revision() + BALLAST_WRITES
        put = {"value": encoded("b" * (BALLAST_WRITE_BYTES // keys)), "lease": BALLAST_LEASE if leased else 0}
        for taken in range(BALLAST_WRITES):
            puts = [{"request_put": put | {"key": encoded(f"ballast/{taken}/{key}")}} for key in range(keys)]
            if refusal := member.ask("kv/txn", success=puts).get("error"):
                break
            member.need("maintenance/hash")  # makes etcd write its file, whose size counts
        else:
            raise Failure(f"{BALLAST_WRITES * BALLAST_WRITE_BYTES} bytes fit into a quota of {self.quota}")
        self.until("the alarm is raised", member.alarms)
        for key in spares[: last - member.revision()]:
            member.need("kv/deleterange", key=key)
        self.settle()
        self.ballast = member.ballast()
        size = max(int(one.need("maintenance/status")["dbSize"]) for one in self.serving())
        stored = int(member.need("kv/range", count_only=True, **BALLAST).get("count", 0))
        seen = {"refusal": refusal, "dbSize is near the quota": 0.75 < size / self.quota < 1.5}
        return seen | {"at least": taken, "data": {"has all writes": stored >= taken * keys}}

    def raise_alarm_again(self) -> Json:
        self.settle()
        self.await_quota()
        member = self.serving()[0]
        seen = {"alarms before the next write": sorted({alarm["alarm"] for alarm in member.alarms()})}
        seen["next write"] = member.ask("kv/put", key=KEYS["key"], value=encoded("v" * SMALL_QUOTA)).get("error")
        self.until("the alarm is raised", member.alarms)
        return seen

    def clear_alarms(self, via: str) -> None:
        member = self.members[via]
        for alarm in member.alarms():
            member.need("maintenance/alarm", action="DEACTIVATE", **alarm)

    def disarm(self, via: str) -> Json:
        """The operator has made no room."""
        self.clear_alarms(via)
        return self.raise_alarm_again()

    def make_room(self, via: str) -> Json:
        member = self.members[via]
        for keys in (BALLAST, prefix("spare")):
            member.need("kv/deleterange", **keys)
        member.need("lease/revoke", ID=BALLAST_LEASE)
        member.need("kv/compaction", revision=member.revision(), physical=True)
        for one in self.serving():
            # Each etcd compacts in the background, and the file shrinks only by what it has dropped.
            self.until(f"the dbSize of {one.label} falls", lambda one=one: self.is_small_after_defragmenting(one))
        self.clear_alarms(via)
        self.ballast = None
        return {}

    def is_small_after_defragmenting(self, member: Member) -> bool:
        member.need("maintenance/defragment")
        return int(member.need("maintenance/status")["dbSize"]) < SMALL_QUOTA / 4

    def raise_quota(self, via: str, flags: Flags) -> Json:
        self.reconfigure("stop", False, flags)
        self.clear_alarms(via)
        return {}

    def err(self, mistake: str, name: str, via: str) -> Json:
        self.settle()
        member = self.members[name]
        path, request = {
            "add a bad URL": ("add", {"peerURLs": ["127.0.0.1"]}),
            "add a taken URL": ("add", {"peerURLs": [member.peer_url], "isLearner": True}),
            "add a learner too many": ("add", {"peerURLs": [UNUSED_URL], "isLearner": True}),
            "add without a quorum": ("add", {"peerURLs": [UNUSED_URL]}),
            "promote a voter": ("promote", {"ID": member.id}),
            "promote nobody": ("promote", {"ID": NOBODY}),
            "promote too early": ("promote", {"ID": member.id}),
            "update nobody": ("update", {"ID": NOBODY, "peerURLs": [UNUSED_URL]}),
            "update to a taken URL": ("update", {"ID": member.id, "peerURLs": [self.members[via].peer_url]}),
            "remove nobody": ("remove", {"ID": NOBODY}),
            "remove the quorum": ("remove", {"ID": member.id}),
        }[mistake]
        answer = self.change(via, path, () if "quorum" in mistake else (UNHEALTHY,), **request)
        if "error" not in answer:
            raise Failure(f"the mistake is not refused: {answer}")
        return {mistake: answer["error"]}

    def carry_out(self, step: Json, is_last: bool) -> Json:
        """Nothing looks at the cluster after writes, so that the next operation meets members that lag."""
        try:
            seen = {"answer": getattr(self, step["do"])(**{name: step[name] for name in step if name != "do"})}
            return {"seen": seen | (self.view() if step["do"] != "write" or is_last else {})}
        except NoAnswer as problem:
            is_whole = all(member.is_running() for member in self.running())
            return {"failure": f"no answer: {problem}", "is_uncertain": is_whole}
        except (Failure, subprocess.TimeoutExpired) as problem:
            return {"failure": str(problem)}


def main() -> None:
    run, logs, link = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3]
    steps = json.loads((logs / "plan").read_text())
    place = logs / "data"
    place.mkdir()
    # The mount ends with this process. Unlike tmpfs, ramfs reserves nothing for etcd's files of 64 MB.
    need(["mount", "-t", "ramfs", "ramfs", place])
    os.environ |= {"GOMAXPROCS": "1", "GOGC": "400"}  # etcd needs less processor time
    wait.PAUSE, wait.PATIENCE = 0.1, PATIENCE
    operator = Operator(run, place, logs)
    client_ports = [f"{port}-{port + 49}" for port in range(10_000, 15_000, 100)]
    with slow_links(Link.parse(link), client_ports) if link else contextlib.nullcontext():
        for step in steps:
            outcome = operator.carry_out(step, step is steps[-1])
            sizes = {log.name: log.stat().st_size for log in logs.glob("*.log")}
            print(json.dumps(outcome | {"system": operator.system, "logs": sizes}), flush=True)
            if "failure" in outcome:
                break


if __name__ == "__main__":
    main()
