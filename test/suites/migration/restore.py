#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Restores snapshots of zraft to a real etcd, which then overwrites, deletes, compacts, and ends leases. The sizes are
# those around which the tree of the file gets another page or another level.
#
#   test/suites/migration/restore.py [DIRECTORY]      with etcd and etcdutl; default: builds them
import contextlib
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.etcd_cluster import EtcdCluster
from harness.etcd_json import ALL, call, count, encoded
from harness.nodes import Server
from harness.programs import BIN, BUILT, etcd_tools, need
from member import Member

VALUE = "v" * 2100  # fills a leaf
CHILDREN = 123  # of a branch
SIZES = [0, 1, 2, 3, *(full * CHILDREN + more for full in (1, 2, 3) for more in (-1, 0, 1, 2)), CHILDREN**2 + 1]


def key_of(number: int) -> str:
    return encoded(f"key{number:06}")


@contextlib.contextmanager
def restored(programs: pathlib.Path, source: str) -> Iterator[str]:
    """Runs an etcd with a snapshot of this node, and gives its address."""
    with tempfile.TemporaryDirectory() as place:
        member, file = Member(pathlib.Path(place)), f"{place}/snapshot"
        member.log_path = BUILT / "restore/etcd.log"
        need(["etcdctl", "--endpoints", source, "snapshot", "save", file])
        need([programs / "etcdutl", "snapshot", "restore", file, *member.on("data")])
        with member.running([programs / "etcd", "--unsafe-no-fsync"], "data"):
            yield member.etcd


def expect_after(etcd: str, path: str, request: dict[str, str], keys: int) -> None:
    """Only the compaction removes a change from the file."""
    call(etcd, "kv/compaction", revision=call(etcd, path, **request)["header"]["revision"], physical=True)
    if count(etcd) != keys:
        sys.exit(f"restore: etcd has {count(etcd)} keys after {path}, and not {keys}")


def check_leases(programs: pathlib.Path, node: Server) -> None:
    for lease in (5, -6, 0):
        granted = call(node.etcd, "lease/grant", ID=lease, TTL=5)["ID"]
        call(node.etcd, "kv/put", key=encoded(f"lease {lease}"), lease=granted)
    command = [BIN / "zraft", "--hosts", node.address, "lock", "job", "--", "cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE):
        wait.until("the session has its key", lambda: count(node.etcd) == 4)
        with restored(programs, node.etcd) as etcd:
            if count(etcd) != 4:
                sys.exit(f"restore: etcd has {count(etcd)} keys of 4 with leases")
            wait.until("etcd has ended all leases", lambda: count(etcd) == 0)
    wait.until("zraft has ended all leases", lambda: count(node.etcd) == 0)


def check_sizes(programs: pathlib.Path, node: Server) -> None:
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
    programs = pathlib.Path(sys.argv[1]) if sys.argv[1:] else etcd_tools("etcd", "etcdutl")
    with EtcdCluster("zraft", BUILT / "restore") as cluster:
        check_leases(programs, cluster.nodes[1])
        check_sizes(programs, cluster.nodes[1])


if __name__ == "__main__":
    main()
