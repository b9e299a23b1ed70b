#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# A random test of the continuous backup on real processes. A client writes against a ledger, while nodes and archivers
# are killed and stopped, and the bucket is disturbed. Random moments are then restored, and compared with the ledger.
# Odd seeds use a bucket of SeaweedFS, and even ones a directory. The rules of S3 are checked first.
#
#   test/suites/archive/archive.py [--rounds N] [--seed N] [--seconds S]
import argparse
import base64
import bisect
import contextlib
import datetime
import json
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from archive_bucket import BUCKET, KEYS, Bucket
from harness import etcd_json, wait
from harness.archivers import Archiver
from harness.cluster import Cluster
from harness.nodes import Node, Server
from harness.ports import free_address, free_port
from harness.programs import BIN

KEY_COUNT = 40
MOMENTS = 8  # restored in each round
PATIENCE = 120


class Nodes(Cluster):
    """Three members, and a fourth node for the restores, which the archivers do not know."""

    def new_nodes(self) -> list[Server]:
        flags = ["--max_log_count", "200", "--log_bytes_retained", "16K", "--max_segment_size", "256K"]
        nodes = [Node(f"n{number}", free_port(), self.place, flags) for number in range(4)]
        for node in nodes:
            node.etcd = free_address()
        return list(nodes)

    def hosts(self) -> str:
        return ",".join(node.address for node in self.nodes[:3])

    def ready(self) -> None:
        self.zraft("create", "kv", *(node.peer for node in self.nodes[:3]), "--revisions", "counted")

    def attempt(self, *words: object) -> subprocess.CompletedProcess[str]:
        command = [str(word) for word in (BIN / "zraft", "--hosts", self.hosts(), "--timeout", 15, *words)]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)

    def restore(self, archive: str, *flags: object) -> dict[str, str] | str:
        """Returns the keys and values, or the refusal."""
        spare = self.nodes[3]
        ran = self.attempt("restore", archive, "--group", "kv", spare.peer, *flags)
        if ran.returncode != 0:
            return ran.stderr
        wait.until("the restored group serves", lambda: etcd_json.count(spare.etcd) is not None)
        found = etcd_json.call(spare.etcd, "kv/range", **etcd_json.ALL).get("kvs", [])
        subprocess.run([BIN / "zraft", "--hosts", spare.address, "destroy", "kv"], check=True, capture_output=True)
        return {item["key"]: item["value"] for item in found}


@dataclass
class Write:
    sent: float
    acknowledged: float
    revision: int


class Ledger:
    """The acknowledged writes of one client. The history of the store adds those with an unknown outcome."""

    def __init__(self, nodes: Nodes, seed: int):
        self.nodes, self.dice = nodes, random.Random(seed)
        self.writes: list[Write] = []
        self.values: dict[int, str] = {}  # by revision
        self.events: list[etcd_json.Json] = []
        self.stops = threading.Event()

    def write_until_stopped(self) -> None:
        while not self.stops.wait(self.dice.choice([0, 0, 0, 0.002, 0.01])):
            key = etcd_json.encoded(f"key{self.dice.randrange(KEY_COUNT)}")
            value = base64.b64encode(self.dice.randbytes(self.dice.choice([8, 8, 300, 20_000]))).decode()
            operations = [{"request_put": {"key": key, "value": value}}]
            if (other := etcd_json.encoded(f"key{self.dice.randrange(10 * KEY_COUNT)}")) != key:
                operations.append({"request_delete_range": {"key": other}})
            sent = time.time()
            with contextlib.suppress(OSError):
                answer = etcd_json.call(self.dice.choice(self.nodes.endpoints[:3]), "kv/txn", 1, success=operations)
                self.writes.append(Write(sent, time.time(), int(answer["header"]["revision"])))
                self.values[self.writes[-1].revision] = value

    def read_history(self) -> int:
        """Returns the last revision."""
        endpoint = self.nodes.endpoints[0]
        last = int(etcd_json.call(endpoint, "kv/put", key="ZW5k", value="MQ==")["header"]["revision"])
        self.events = etcd_json.watch(endpoint, 2, last)[1]
        puts = {int(one["kv"]["mod_revision"]): one["kv"]["value"] for one in self.events if "type" not in one}
        assert self.values.items() <= puts.items(), "the store lacks an acknowledged write"
        return last

    def state_at(self, revision: int) -> dict[str, str]:
        state = {one["kv"]["key"]: one["kv"].get("value") for one in self.events if revision_of(one) <= revision}
        return {key: value for key, value in state.items() if value is not None}

    def revisions_at(self, moment: float, last: int) -> range:
        """A state at this moment has the writes that were acknowledged a second before, and none that began later."""
        early = bisect.bisect([write.acknowledged for write in self.writes], moment - 1)
        late = bisect.bisect([write.sent for write in self.writes], moment)
        lowest = self.writes[early - 1].revision if early else 1
        return range(lowest, self.writes[late].revision if late < len(self.writes) else last + 1)


def revision_of(event: etcd_json.Json) -> int:
    return int(event["kv"]["mod_revision"])


def seconds_of(date: str) -> float:
    return datetime.datetime.fromisoformat(date).timestamp()


def inspect(nodes: Nodes, archive: str) -> dict[str, Any]:
    ran = nodes.attempt("backup", "inspect", archive, "--output", "json")
    assert ran.returncode == 0, ran.stderr
    return dict(json.loads(ran.stdout)["groups"][0])


def cause_faults(dice: random.Random, servers: list[Server], bucket: Bucket, seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        server, fault = dice.choice(servers), dice.choice(["kill", "kill", "stop", "bucket", "calm"])
        if fault == "bucket":
            bucket.proxy.disturbed_share = dice.choice([0.3, 1])
        elif fault != "calm":
            server.kill() if fault == "kill" else server.signal(signal.SIGSTOP)
        time.sleep(dice.choice([0.05, 0.5, 1, 3]))  # the length of the fault
        bucket.proxy.disturbed_share = 0
        server.signal(signal.SIGCONT) if server.is_running() else server.launch()
        time.sleep(dice.random())


def compare_moments(dice: random.Random, nodes: Nodes, archive: str, ledger: Ledger, last: int) -> str:
    group = inspect(nodes, archive)
    spans = [(seconds_of(one["from"]), seconds_of(one["to"])) for one in group["ranges"]]
    assert nodes.restore(archive) == ledger.state_at(last), "the newest state differs"
    compared = 0
    for _ in range(MOMENTS):
        first, end = dice.choices(spans, [max(end - first, 0.001) for first, end in spans])[0]
        moment = dice.uniform(first, max(first, end))
        inside = [write.revision for write in ledger.writes if first < write.sent and write.acknowledged < end]
        if inside and dice.random() < 0.5:
            revision = dice.choice(inside)
            found, revisions = nodes.restore(archive, "--revision", revision), range(revision, revision + 1)
        else:
            found, revisions = nodes.restore(archive, "--at", f"@{moment:.6f}"), ledger.revisions_at(moment, last)
        if isinstance(found, str):
            assert "cannot tell whether" in found or end <= first, found
            continue
        assert any(found == ledger.state_at(one) for one in reversed(revisions)), f"{revisions} at {moment} differs"
        compared += 1
    return f"{len(ledger.writes)} writes, {compared + 1} moments are exact, {len(group['gaps'])} gaps"


def run_round(seed: int, seconds: float, place: pathlib.Path, bucket: Bucket) -> str:
    dice = random.Random(seed)
    with Nodes(place / "nodes") as nodes, contextlib.ExitStack() as ending:
        archive = f"s3://{BUCKET}/round {seed}/ä+&=" if seed % 2 else str(nodes.place / "archive")
        kept = dice.choice([seconds / 2, 3600])
        flags = ["--keep-for", f"{kept}s", "--every", dice.choice(["2s", "1h"]), "--interval", "200ms"]
        archivers = [Archiver(place, archive, nodes.hosts(), flags) for _ in range(dice.choice([1, 2]))]
        for archiver in archivers:
            ending.callback(archiver.kill)
            archiver.start()
        archivers[0].catch_up()
        ledger = Ledger(nodes, seed)
        writer = threading.Thread(target=ledger.write_until_stopped, daemon=True)
        writer.start()
        cause_faults(dice, [*nodes.nodes[:3], *archivers, archivers[0]], bucket, seconds)
        ledger.stops.set()
        writer.join()
        wait.until("the group serves", lambda: etcd_json.count(nodes.endpoints[0]) is not None)
        last = ledger.read_history()
        archivers[0].catch_up(patience=PATIENCE)
        for archiver in archivers:
            archiver.kill()
        bucket.proxy.disturbed_share = 0.05
        summary = compare_moments(dice, nodes, archive, ledger, last)
        bucket.proxy.disturbed_share = 0
        return summary


def check_single_backups(nodes: Nodes, bucket: Bucket) -> None:
    """They are large enough for an upload in parts, and their folder needs a list of two pages."""
    for number in range(20):
        value = base64.b64encode(random.randbytes(1 << 20)).decode()
        etcd_json.call(nodes.endpoints[0], "kv/put", key=etcd_json.encoded(f"large{number}"), value=value)
    file, folder = f"s3://{BUCKET}/single/a b.bak", f"s3://{BUCKET}/hourly/"
    bucket.proxy.next_joins = ["error_with_200", "drop_answer"]
    assert file in nodes.zraft("backup", "kv", file) and not bucket.proxy.next_joins
    assert any("partNumber=3" in request for request in bucket.proxy.requests)
    assert "exists already" in nodes.attempt("backup", "kv", file).stderr
    assert "memory-counted" in nodes.zraft("backup", "inspect", file)
    assert len(nodes.restore(file)) == 20
    assert bucket.curl("PUT", "/hourly/a[1-1005]", "-d1").returncode == 0

    def make_backup() -> str:
        return str(json.loads(nodes.attempt("backup", folder, "--keep", 1, "--output", "json").stdout).get("file", ""))

    older = make_backup()
    newer = wait.until("the name has another second", make_backup)
    assert [nodes.attempt("backup", "inspect", one).returncode for one in (older, newer)] == [5, 0]
    assert any("continuation-token=" in request for request in bucket.proxy.requests)


def check_credentials_and_leftovers(nodes: Nodes, bucket: Bucket) -> None:
    archive = f"s3://{BUCKET}/rules"
    assert "NoSuchBucket" in nodes.attempt("backup", "s3://no-such-bucket/a", "--continuous").stderr
    leftover = "/rules/full/20260101T000000.000Z-00000000000000000001-0000000000000000001-00000000-kv.bak"
    assert bucket.curl("POST", f"{leftover}?uploads=").returncode == 0
    archiver = Archiver(nodes.place, archive, nodes.hosts())
    try:
        archiver.start()
        archiver.catch_up()
        wait.until("the old upload is removed", lambda: "<Upload>" not in bucket.curl("GET", "?uploads=").stdout)
        bucket.use_key("second", "a-wrong-secret")
        nodes.zraft("put", "a", "1")
        wait.until("the failure is loud", lambda: "SignatureDoesNotMatch" in archiver.log())
        refusal = nodes.attempt("backup", "inspect", archive)
        assert refusal.returncode == 5, refusal.stderr
        wait.until("the failure is counted", lambda: archiver.metrics()["zraft_archive_failures_total"])
        bucket.use_key("second")
        archiver.catch_up()
        assert bucket.proxy.key_id == "second" and archiver.stop() == 0
        assert not any(secret in archiver.log() + refusal.stderr for secret in [*KEYS.values(), "a-wrong-secret"])
    finally:
        archiver.kill()
    assert len(nodes.restore(archive)) == 21


def main() -> None:
    parser = argparse.ArgumentParser(description="Test the continuous backup under faults.")
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="of the first round")
    parser.add_argument("--seconds", type=float, default=20, help="of faults in each round")
    arguments = parser.parse_args()
    place = pathlib.Path(tempfile.mkdtemp(prefix="zraft-archive-"))
    print(f"archive: after a failure, the logs stay in {place}", flush=True)
    with Bucket(place, arguments.seed) as bucket:
        with Nodes(place / "nodes") as nodes:
            check_single_backups(nodes, bucket)
            check_credentials_and_leftovers(nodes, bucket)
        print("archive: the rules of S3 hold", flush=True)
        for seed in range(arguments.seed, arguments.seed + arguments.rounds):
            print(f"archive: --seed {seed}: ", end="", flush=True)
            print(run_round(seed, arguments.seconds, place, bucket), flush=True)
    shutil.rmtree(place)


if __name__ == "__main__":
    main()
