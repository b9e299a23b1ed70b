# SPDX-License-Identifier: Apache-2.0
#
# The systems that the benchmarks measure on this machine, and the load on them: zraft, a baseline without consensus
# (drivers/floor.cc), etcd, ZooKeeper, and one node of redis. All of them acknowledge a write when it is on disk, the
# first four when it is on the disks of a majority of three members. tools/harness starts and stops their nodes.
import contextlib
import csv
import json
import os
import pathlib
import resource
import shutil
import signal
import socket
import subprocess
import sys
from dataclasses import dataclass

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "tools"))
from harness import cluster, programs, wait
from harness.clients import Clients
from harness.nodes import EtcdNode, Node, Server
from harness.ports import free_address, free_port, free_ports, port_of

ROOT, BIN, output_of = programs.ROOT, programs.RELEASE, programs.output_of
BUILT = ROOT / "build/bench"
DRIVERS = ROOT / "bench/drivers"
VALUE_BYTES = 256
CONNECTIONS = 8
KEYS = 10000
TICKS = os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True)
class Load:
    op: str = "put"
    clients: int = 64
    connections: int = CONNECTIONS
    value_bytes: int = VALUE_BYTES
    keys: int = KEYS


def fail(text):
    sys.exit(f"bench: {text}")


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def written_bytes(path):
    """Bytes that everybody has written to the disk of this path. /proc/PID/io counts whole folios of the page cache."""
    device = os.stat(path).st_dev
    fields = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return int(fields[6]) * 512


class Cluster(cluster.Cluster):
    binaries = BIN  # the directory of zraftd and zraft; a subclass can name another build
    ending = signal.SIGTERM
    patience = 60
    size = 3

    def __init__(self, name, data):
        super().__init__(data / name)
        self.name = name

    def __exit__(self, *problem):
        super().__exit__()
        if isinstance(problem[1], AssertionError):
            fail(problem[1])

    def new_nodes(self):
        return [self.new_node(f"n{i}") for i in range(self.size)]

    def etcd_hosts(self):
        return ",".join(self.endpoints)

    def run(self, load, seconds):
        """Puts the load on the cluster. Returns what the load generator measured."""
        return json.loads(output_of(self.load_command(load, seconds)))

    def measure(self, load, seconds):
        """Adds, for each operation: processor time of all members, of the busiest one and of the load generator, and
        bytes written to disk."""
        cpu, written = [cpu_seconds(pid) for pid in self.pids()], written_bytes(self.place)
        generator = resource.getrusage(resource.RUSAGE_CHILDREN)
        found = self.run(load, seconds)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        spent = [cpu_seconds(pid) - before for pid, before in zip(self.pids(), cpu)]
        operations = max(found["operations"], 1)
        found["cpu_us"], found["busiest_cpu_us"] = 1e6 * sum(spent) / operations, 1e6 * max(spent) / operations
        found["disk_bytes"] = (written_bytes(self.place) - written) / operations
        found["generator_cpu_us"] = 1e6 * (after.ru_utime + after.ru_stime - generator.ru_utime
                                           - generator.ru_stime) / operations
        return found


class Zraft(Cluster):
    settings = []
    # `zraft put` and the client libraries write in a session by default, and `zraft bench` only with this flag.
    bench_flags = ["--exactly-once"]

    def new_node(self, name):
        node = Node(name, free_port(), self.place, self.settings)
        node.bin, node.etcd = self.binaries, free_address()
        return node

    def ready(self):
        self.create("kv")
        self.zraft("put", "ready", "1")

    def load_command(self, load, seconds):
        return [self.binaries / "zraft", "--hosts", self.hosts(), "--output", "json", "bench", "--clients",
                load.clients, "--connections", load.connections, "--value-bytes", load.value_bytes, "--keys", load.keys,
                "--seconds", seconds, "--op", load.op, *self.bench_flags]


class Floor(Cluster):
    def new_nodes(self):
        leader, *followers = ports = free_ports(3)
        nodes = [Server(f"n{i}", port, self.place) for i, port in enumerate(ports)]
        for node in nodes:
            node.flags = [BUILT / "floor", "follower", node.port, node.data]
        nodes[0].flags = [BUILT / "floor", "leader", leader, nodes[0].data, *followers]
        return nodes

    def load_command(self, load, seconds):
        return [BUILT / "floor", "load", self.nodes[0].port, load.clients, load.connections, load.value_bytes, seconds]


class Etcd(Cluster):
    settings = ["--log-level", "error"]

    def program(self):
        return [etcd_program()]

    def new_node(self, name):
        return EtcdNode(name, self.place, self.program(), self.settings)

    def ready(self):
        for node in self.nodes:
            node.await_port(port_of(node.etcd))
        self.await_leader()

    def await_leader(self):
        self.run(Load("put", 1, 1), 0.1)

    def fill(self, keys, size):
        with Clients("large", *self.nodes) as clients:
            for step in (f"keys {keys}", f"size {size}", "fill"):
                clients.step(step)

    def load_command(self, load, seconds):
        return [BUILT / "etcd_load", self.etcd_hosts(), load.clients, load.connections, load.value_bytes, KEYS, seconds,
                load.op]


class ZraftByEtcd(Zraft):
    """zraft with the load generator of etcd, over the API of etcd."""
    load_command = Etcd.load_command


class ZooKeeper(Cluster):
    def new_nodes(self):
        nodes = [Server(f"n{i}", free_port(), self.place) for i in range(self.size)]
        members = "\n".join(f"server.{i + 1}={free_address()}:{free_port()}" for i in range(self.size))
        for i, node in enumerate(nodes):
            node.data.mkdir()
            (node.data / "myid").write_text(f"{i + 1}\n")
            (node.data / "zoo.cfg").write_text(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={node.data}\n"
                                               f"clientPort={node.port}\nclientPortAddress=127.0.0.1\n"
                                               f"maxClientCnxns=0\nadmin.enableServer=false\n{members}\n")
            node.flags = ["java", "-cp", zookeeper_classes(), "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                          node.data / "zoo.cfg"]
        return nodes

    def ready(self):
        """A server without a leader accepts connections, and closes them."""
        wait.until("ZooKeeper has a leader", lambda: all(self.is_serving(node.port) for node in self.nodes), 60)

    def is_serving(self, port):
        with socket.create_connection(("127.0.0.1", port)) as link:
            link.sendall(b"srvr")
            return b"Mode: " in link.recv(4096)

    def load_command(self, load, seconds):
        return [BUILT / "zookeeper_load", self.hosts(), load.clients, load.connections, load.value_bytes, KEYS,
                seconds, load.op]


class Redis(Cluster):
    """One node, without replicas. Its load generator runs for a number of requests, not for a time."""

    def new_nodes(self):
        # Debian's redis-tools contains the server under this name. The package redis-server would start a service.
        (self.place / "redis-server").symlink_to("/usr/bin/redis-check-rdb")
        port = free_port()
        return [Server("n0", port, self.place, [self.place / "redis-server", "--port", port, "--bind", "127.0.0.1",
                                                "--dir", self.place, "--appendonly", "yes", "--appendfsync", "always",
                                                "--save", ""])]

    def run(self, load, seconds):
        rate = float(self.requests(load, 2000)["rps"])
        found = self.requests(load, max(1000, int(rate * seconds)))
        return {"operations": max(1000, int(rate * seconds)), "errors": 0, "per_second": float(found["rps"]),
                "p50_ms": float(found["p50_latency_ms"]), "p99_ms": float(found["p99_latency_ms"])}

    def requests(self, load, count):
        lines = output_of(["redis-benchmark", "-p", self.nodes[0].port, "-c", load.connections, "-P",
                           load.clients // load.connections, "-d", load.value_bytes, "-r", KEYS, "-n", count, "-t",
                           {"put": "set", "get": "get"}[load.op], "--csv"], stderr=subprocess.DEVNULL).splitlines()
        return next(csv.DictReader(lines))


ZOOKEEPER = "3.9.6"


def etcd_program():
    built = programs.etcd_place() / "etcd"
    return built if built.exists() else "etcd"


def zookeeper_classes():
    jars = BUILT / "zookeeper"
    return f"{jars}/*" if jars.exists() else "/usr/share/java/zookeeper.jar"


def is_done(command, **more):
    return subprocess.run([str(word) for word in command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          check=False, **more).returncode == 0


def fetch_etcd():
    """Builds the current etcd from the Go modules. Without this registry, Debian's is used."""
    with contextlib.suppress(SystemExit):
        programs.etcd_tools("etcd")


def programs_of(commit):
    """Builds zraftd and zraft of an earlier commit, once. Returns their directory."""
    clone = BUILT / commit
    if not clone.exists():
        output_of(["git", "clone", "--quiet", "--shared", ROOT, clone])
        output_of(["git", "checkout", "--quiet", commit], cwd=clone)
    built = clone / "build/release/bin"
    if not all((built / name).exists() for name in ("zraftd", "zraft")):
        output_of([clone / "tools/install_deps.sh", "build"])
        output_of(["cmake", "--preset", "release", "-DZRAFT_TESTS=OFF"], cwd=clone)
        output_of(["cmake", "--build", "--preset", "release", "--target", "zraftd", "zraft-cli"], cwd=clone)
    return built


def build_go_load():
    """Builds the clients that use etcd's library for Go, and etcd."""
    if shutil.which("go") is None:
        fail("the client is written in Go: install Go")
    fetch_etcd()
    programs.go_load()


def fetch_zookeeper():
    """The current ZooKeeper, from Maven. Without this registry, Debian's is used."""
    jars = BUILT / "zookeeper"
    if not jars.exists():
        project = BUILT / "pom.xml"
        project.write_text(f"""<project><modelVersion>4.0.0</modelVersion>
<groupId>bench</groupId><artifactId>bench</artifactId><version>1</version><dependencies><dependency>
<groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>{ZOOKEEPER}</version>
</dependency><dependency><groupId>io.dropwizard.metrics</groupId><artifactId>metrics-core</artifactId>
<version>4.1.12.1</version></dependency><dependency><groupId>org.xerial.snappy</groupId>
<artifactId>snappy-java</artifactId><version>1.1.10.5</version></dependency></dependencies></project>""")
        if not is_done(["mvn", "-q", "-f", project, "dependency:copy-dependencies", f"-DoutputDirectory={jars}"]):
            shutil.rmtree(jars, ignore_errors=True)


def build_drivers():
    """Builds the load generators of the other systems, and the baseline."""
    BUILT.mkdir(parents=True, exist_ok=True)
    fetch_etcd()
    fetch_zookeeper()
    for program in (etcd_program(), "java", "redis-benchmark", "g++"):
        if shutil.which(program) is None:
            fail(f"{program} is not installed: run `tools/install_deps.sh bench`")
    cxx = ["g++", "-std=c++23", "-O2"]
    output_of([*cxx, "-o", BUILT / "floor", DRIVERS / "floor.cc"])
    output_of([*cxx, "-o", BUILT / "zookeeper_load", DRIVERS / "zookeeper_load.cc"])
    build_etcd_load()


def build_etcd_load():
    BUILT.mkdir(parents=True, exist_ok=True)
    output_of(["g++", "-std=c++23", "-O2", "-o", BUILT / "etcd_load", DRIVERS / "etcd_load.cc", "-lnghttp2"])
