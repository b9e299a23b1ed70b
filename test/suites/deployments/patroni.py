# SPDX-License-Identifier: Apache-2.0
#
# Patroni keeps the leader of two PostgreSQL servers in zraft. The database must fail over when its primary is killed,
# and neither when the leader of zraft is, nor when zraft takes the place of etcd. PostgreSQL refuses to run as root, so
# root starts it as the user postgres.
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any

from harness import wait
from harness.etcd_cluster import EtcdCluster
from harness.ports import free_ports
from harness.programs import link_etcd

PATRONI = "4.1.5"
PYTHON = "/usr/bin/python3"  # The user postgres may not see another one.
PROGRAMS = pathlib.Path("/usr/lib/postgresql/15/bin")
SHORTEST = {"ttl": 20, "retry_timeout": 5}  # seconds; Patroni takes no shorter lease
DEFAULTS = {"ttl": 30, "retry_timeout": 10}
PATIENT = {"ttl": 55, "retry_timeout": 25}  # If all nodes of etcd stop together, they need up to 15 seconds for it.
PATIENCE = 120
USER = {"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {}


class Database:
    """A PostgreSQL server with its Patroni."""

    def __init__(self, name: str, cluster: EtcdCluster, times: dict[str, int]):
        self.name, self.place, self.log = name, cluster.place / name, cluster.logs / f"{name}.log"
        self.port, self.api = free_ports(2)
        self.data = self.place / "data"
        self.process: subprocess.Popen[bytes] | None = None
        self.place.mkdir()
        login = {"username": "postgres", "password": "x"}
        settings = {
            "scope": "suites",
            "name": name,
            "restapi": {"listen": f"127.0.0.1:{self.api}", "connect_address": f"127.0.0.1:{self.api}"},
            "etcd3": {"hosts": cluster.endpoints},
            "bootstrap": {"dcs": {"loop_wait": 1, **times}, "initdb": ["data-checksums"]},
            "postgresql": {
                "listen": f"127.0.0.1:{self.port}",
                "connect_address": f"127.0.0.1:{self.port}",
                "data_dir": str(self.data),
                "bin_dir": str(PROGRAMS),
                "pgpass": str(self.place / "pgpass"),
                "authentication": {"superuser": login, "replication": login},
                "parameters": {"unix_socket_directories": str(self.place)},
                "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
            },
        }
        (self.place / "patroni.json").write_text(json.dumps(settings))  # JSON is YAML.

    def start(self, patroni: pathlib.Path) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [patroni, self.place / "patroni.json"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, **USER
            )  # type: ignore[call-overload]

    def kill(self) -> None:
        if self.process is None:
            return
        self.process.kill()
        self.process.wait()
        if (self.data / "postmaster.pid").exists():
            try:
                os.kill(int((self.data / "postmaster.pid").read_text().split()[0]), signal.SIGKILL)
            except ProcessLookupError:
                pass

    def state(self) -> dict[str, Any]:
        """What Patroni says of this server; nothing if it does not answer."""
        connection = http.client.HTTPConnection("127.0.0.1", self.api, timeout=5)
        try:
            connection.request("GET", "/patroni")
            return dict(json.loads(connection.getresponse().read()))
        except (OSError, http.client.HTTPException):
            return {}
        finally:
            connection.close()

    def is_primary(self) -> bool:
        return self.state().get("role") == "primary" and self.state().get("state") == "running"

    def is_replica(self) -> bool:
        return self.state().get("role") == "replica" and self.state().get("replication_state") == "streaming"

    def sql(self, command: str) -> str:
        return subprocess.run(
            [PROGRAMS / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-Atc", command],
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()


def install(place: pathlib.Path) -> pathlib.Path:
    if not (place / "bin/patroni").exists():
        subprocess.run([PYTHON, "-m", "venv", place], check=True)
        packages = [f"patroni[etcd3]=={PATRONI}", "psycopg[binary]"]
        subprocess.run([place / "bin/python", "-m", "pip", "--quiet", "install", *packages], check=True)
    return place / "bin/patroni"


@contextlib.contextmanager
def primary_and_replica(cluster: EtcdCluster, patroni: pathlib.Path, times: dict[str, int]) -> Iterator[list[Database]]:
    databases = [Database(name, cluster, times) for name in ("d1", "d2")]
    first, second = databases
    if USER:
        subprocess.run(["chown", "-R", "postgres:postgres", *(one.place for one in databases)], check=True)
        cluster.place.chmod(0o755)
    try:
        first.start(patroni)
        wait.until("the first database is the primary", first.is_primary, PATIENCE)
        second.start(patroni)
        wait.until("the second database is its replica", second.is_replica, PATIENCE)
        first.sql("create table kept (number int)")
        first.sql("insert into kept values (1)")
        yield databases
    finally:
        for one in databases:
            one.kill()


@contextlib.contextmanager
def primary_stays(primary: Database, replica: Database, ttl: int) -> Iterator[None]:
    """Raises AssertionError if the primary loses its role during the block, or for the time of its lease after it."""

    def life() -> list[object]:
        return [primary.state().get(key) for key in ("timeline", "postmaster_start_time")]

    before = life()
    yield
    end = time.time() + ttl + 1
    wait.until(
        "the primary has confirmed its role for longer than its lease lasts",
        lambda: primary.state().get("dcs_last_seen", 0) > end,
        PATIENCE,
    )
    assert primary.is_primary() and replica.is_replica(), "the database has failed over"
    assert life() == before, "the primary has lost its role for a while"


def fail_over(primary: Database, replica: Database) -> None:
    primary.kill()
    wait.until("the second database is the primary", replica.is_primary, PATIENCE)
    replica.sql("insert into kept values (2)")
    assert replica.sql("select number from kept order by 1") == "1\n2", "the new primary has lost a row"


def check(cluster: EtcdCluster, place: pathlib.Path) -> None:
    """Raises AssertionError if a failover is missing, or one too many."""
    patroni = install(place)
    with primary_and_replica(cluster, patroni, SHORTEST) as (first, second):
        leader = wait.until("there is a leader", cluster.leader)
        with primary_stays(first, second, SHORTEST["ttl"]):
            leader.kill()
        leader.start()
        fail_over(first, second)
        first.start(patroni)
        wait.until("the first database is a replica", first.is_replica, PATIENCE)


def check_swap(cluster: EtcdCluster, place: pathlib.Path, system: str, steps: Sequence[Sequence[int]]) -> None:
    """The same while a cluster of etcd is swapped for this system. Each step has the numbers of the nodes to swap."""
    # Patroni refuses answers with a lower term than it has seen, so etcd's must not be that of a new cluster.
    for node in cluster.nodes * 3:
        cluster.make_leader(node)
    times = PATIENT if len(steps) == 1 else DEFAULTS
    with primary_and_replica(cluster, install(place), times) as (first, second):
        with primary_stays(first, second, times["ttl"]):
            for numbers in steps:
                cluster.swap(numbers, [link_etcd(cluster.place / "bin", system)])
                for node in cluster.nodes:
                    node.await_port(node.port)
        fail_over(first, second)
