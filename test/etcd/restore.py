#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Restores snapshots of zraft to a real etcd, which then overwrites, deletes, compacts, and ends leases. The sizes are
# those around which the tree of the file gets another page or another level.
#
#   test/etcd/restore.py [DIRECTORY]      with etcd and etcdutl; default: builds them
import base64
import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

from nodes import ROOT, Cluster, clusters, processes, wait

BUILT = ROOT / "build/etcd"
VALUE = "v" * 2100  # fills a leaf
CHILDREN = 123  # of a branch
SIZES = [0, 1, 2, 3, *(full * CHILDREN + more for full in (1, 2, 3) for more in (-1, 0, 1, 2)), CHILDREN**2 + 1]
ALL = {"key": "AA==", "range_end": "AA=="}


def build_programs(version: str = clusters.ETCD, only_server: bool = False) -> pathlib.Path:
    place = BUILT / f"programs-{version}"
    modules = {"etcd": "go.etcd.io/etcd/server/v3"} | ({} if only_server else {"etcdutl": "go.etcd.io/etcd/etcdutl/v3"})
    if not all((place / name).exists() for name in modules):
        place.mkdir(parents=True, exist_ok=True)
        (place / "go.mod").write_text("module programs\n")
        subprocess.run(["go", "get", *(f"{one}@{version}" for one in modules.values())], cwd=place, check=True)
        for name, module in modules.items():
            subprocess.run(["go", "build", "-mod=mod", "-o", name, module], cwd=place, check=True)
    return place


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def key_of(number: int) -> str:
    return encoded(f"key{number:06}")


def call(endpoint: str, path: str, **request: Any) -> dict[str, Any]:
    with urllib.request.urlopen(f"http://{endpoint}/v3/{path}", json.dumps(request).encode(), wait.PATIENCE) as answer:
        return json.load(answer)


def count(endpoint: str) -> int | None:
    """The number of keys, or nothing if there is no answer."""
    with contextlib.suppress(OSError):
        return int(call(endpoint, "kv/range", count_only=True, **ALL).get("count", 0))
    return None


@contextlib.contextmanager
def restored(programs: pathlib.Path, source: str) -> Iterator[str]:
    """Runs an etcd with a snapshot of this node, and gives its address."""
    client, peer = (f"127.0.0.1:{port}" for port in processes.free_ports(2))
    with tempfile.TemporaryDirectory() as place, open(BUILT / "restore/etcd.log", "wb") as log:
        file = f"{place}/snapshot"
        member = ["--data-dir", f"{place}/data", "--initial-cluster", f"default=http://{peer}"]
        member += ["--initial-advertise-peer-urls", f"http://{peer}"]
        for command in (
            ["etcdctl", "--endpoints", source, "snapshot", "save", file],
            [programs / "etcdutl", "snapshot", "restore", file, *member],
        ):
            subprocess.run(command, check=True, stdout=log, stderr=log)
        member += ["--listen-peer-urls", f"http://{peer}", "--heartbeat-interval", "20", "--election-timeout", "200"]
        member += ["--listen-client-urls", f"http://{client}", "--advertise-client-urls", f"http://{client}"]
        with subprocess.Popen([programs / "etcd", "--unsafe-no-fsync", *member], stdout=log, stderr=log) as etcd:
            try:
                wait.until("etcd answers", lambda: count(client) is not None)
                yield client
            finally:
                etcd.kill()


def expect_after(etcd: str, path: str, request: dict[str, str], keys: int) -> None:
    """Only the compaction removes a change from the file."""
    call(etcd, "kv/compaction", revision=call(etcd, path, **request)["header"]["revision"], physical=True)
    if count(etcd) != keys:
        sys.exit(f"restore: etcd has {count(etcd)} keys after {path}, and not {keys}")


def check_leases(programs: pathlib.Path, node: processes.Node) -> None:
    for lease in (5, -6, 0):
        granted = call(node.etcd, "lease/grant", ID=lease, TTL=5)["ID"]
        call(node.etcd, "kv/put", key=encoded(f"lease {lease}"), lease=granted)
    command = [processes.BIN / "zraft", "--hosts", node.address, "lock", "job", "--", "cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE):
        wait.until("the session has its key", lambda: count(node.etcd) == 4)
        with restored(programs, node.etcd) as etcd:
            if count(etcd) != 4:
                sys.exit(f"restore: etcd has {count(etcd)} keys of 4 with leases")
            wait.until("etcd has ended all leases", lambda: count(etcd) == 0)
    wait.until("zraft has ended all leases", lambda: count(node.etcd) == 0)


def check_sizes(programs: pathlib.Path, node: processes.Node) -> None:
    for before, size in zip([0, *SIZES], SIZES):
        for first in range(before, size, 100):
            numbers = range(first, min(first + 100, size))
            puts = [{"request_put": {"key": key_of(number), "value": encoded(VALUE)}} for number in numbers]
            call(node.etcd, "kv/txn", success=puts)
        print(f"restore: {size} keys", flush=True)
        keys = max(size, 1)
        with restored(programs, node.etcd) as etcd:
            expect_after(etcd, "kv/put", {"key": key_of(keys - 1)}, keys)
            expect_after(etcd, "kv/deleterange", {"key": key_of(keys // 2), "range_end": "AA=="}, keys // 2)
            expect_after(etcd, "kv/put", {"key": key_of(keys)}, keys // 2 + 1)
            expect_after(etcd, "kv/deleterange", ALL, 0)
            call(etcd, "maintenance/defragment")


def main() -> None:
    programs = pathlib.Path(sys.argv[1]) if sys.argv[1:] else build_programs()
    with Cluster("zraft", BUILT / "restore") as cluster:
        check_leases(programs, cluster.nodes[1])
        check_sizes(programs, cluster.nodes[1])


if __name__ == "__main__":
    main()
