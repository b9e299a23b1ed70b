# SPDX-License-Identifier: Apache-2.0
#
# Starts the systems that the benchmarks measure, on this machine, and puts load on them: zraft, the limit without
# consensus (drivers/floor.cc), etcd, ZooKeeper, and one node of redis. All of them acknowledge a write when it is on
# disk, the first four when it is on the disks of a majority of three members.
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
import time
from dataclasses import dataclass

ROOT = pathlib.Path(__file__).resolve().parent.parent
BIN = ROOT / "build/release/bin"
BUILT = ROOT / "build/bench"
DRIVERS = ROOT / "bench/drivers"
FIRST_PORT = 17301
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


def output_of(command, **more):
    return subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True, **more).stdout


def wait_for_port(port, process, log):
    for _ in range(600):
        if process.poll() is not None:
            fail(f"a node ended instead of listening on port {port}:\n{log.read_text()[-2000:]}")
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.05)  # polls until the process listens
    fail(f"nothing listens on port {port} after 30 s:\n{log.read_text()[-2000:]}")


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def written_bytes(path):
    """Bytes that everybody has written to the disk of this path. /proc/PID/io counts whole folios of the page cache."""
    device = os.stat(path).st_dev
    fields = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return int(fields[6]) * 512


class Cluster:
    offset = 0  # of its ports
    binaries = BIN  # the directory of zraftd and zraft; a subclass can name another build

    def __init__(self, name, data):
        self.name, self.data, self.processes = name, data / name, []
        self.ports = [FIRST_PORT + self.offset + i for i in range(3)]
        shutil.rmtree(self.data, ignore_errors=True)
        self.data.mkdir(parents=True)

    def launch(self, port, command, **more):
        log = self.data / f"{port}.log"
        with open(log, "w") as out:
            process = subprocess.Popen([str(word) for word in command], stdout=out, stderr=out, **more)
        self.processes.append((process, port, log))

    def __enter__(self):
        try:
            self.start()
            for process, port, log in self.processes:
                wait_for_port(port, process, log)
            self.ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process, _, _ in self.processes:
            process.send_signal(signal.SIGTERM)
        for process, _, _ in self.processes:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        shutil.rmtree(self.data, ignore_errors=True)

    def ready(self):
        pass

    def hosts(self):
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def pids(self):
        return [process.pid for process, _, _ in self.processes]

    def run(self, load, seconds):
        """Puts the load on the cluster. Returns what the load generator measured."""
        return json.loads(output_of(self.load_command(load, seconds)))

    def measure(self, load, seconds):
        """Adds, for each operation: processor time of all members, of the busiest one and of the load generator, and
        bytes written to disk."""
        cpu, written = [cpu_seconds(pid) for pid in self.pids()], written_bytes(self.data)
        generator = resource.getrusage(resource.RUSAGE_CHILDREN)
        found = self.run(load, seconds)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        spent = [cpu_seconds(pid) - before for pid, before in zip(self.pids(), cpu)]
        operations = max(found["operations"], 1)
        found["cpu_us"], found["busiest_cpu_us"] = 1e6 * sum(spent) / operations, 1e6 * max(spent) / operations
        found["disk_bytes"] = (written_bytes(self.data) - written) / operations
        found["generator_cpu_us"] = 1e6 * (after.ru_utime + after.ru_stime - generator.ru_utime
                                           - generator.ru_stime) / operations
        return found


class Zraft(Cluster):
    settings = ["--admin_listen", "none"]
    # `zraft put` and the client libraries write in a session by default, and `zraft bench` only with this flag.
    bench_flags = ["--exactly-once"]

    def program(self, port):
        """The first words of the command that starts the node of this port."""
        return [self.binaries / "zraftd"]

    def start(self):
        for i, port in enumerate(self.ports):
            self.launch(port, [*self.program(port), "--name", f"n{i}", "--listen", f"127.0.0.1:{port}", "--data",
                               self.data / f"n{i}", *self.settings])

    def zraft(self, *words):
        return output_of([self.binaries / "zraft", "--hosts", self.hosts(), "--timeout", "60", *words])

    def create(self, group):
        self.zraft("create", group, *[f"n{i}@127.0.0.1:{port}" for i, port in enumerate(self.ports)])

    def ready(self):
        self.create("kv")
        self.zraft("put", "ready", "1")

    def load_command(self, load, seconds):
        return [self.binaries / "zraft", "--hosts", self.hosts(), "--output", "json", "bench", "--clients",
                load.clients, "--connections", load.connections, "--value-bytes", load.value_bytes, "--keys", load.keys,
                "--seconds", seconds, "--op", load.op, *self.bench_flags]


class Floor(Cluster):
    offset = 10

    def start(self):
        leader, *followers = self.ports
        for port in followers:
            self.launch(port, [BUILT / "floor", "follower", port, self.data / f"log{port}"])
        self.launch(leader, [BUILT / "floor", "leader", leader, self.data / f"log{leader}", *followers])

    # Each client has a connection of its own. With shared ones, this program would measure how many requests fit into a
    # packet: 256 clients on 8 connections reach three times as many writes.
    def load_command(self, load, seconds):
        return [BUILT / "floor", "load", self.ports[0], load.clients, load.clients, load.value_bytes, seconds]


class Etcd(Cluster):
    offset = 20

    def program(self):
        return [etcd_program()]

    def start(self):
        initial = ",".join(f"n{i}=http://127.0.0.1:{port + 5}" for i, port in enumerate(self.ports))
        for i, port in enumerate(self.ports):
            mine, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{port + 5}"
            self.launch(port, [*self.program(), "--name", f"n{i}", "--data-dir", self.data / f"n{i}", "--log-level",
                               "error", "--listen-client-urls", mine, "--advertise-client-urls", mine,
                               "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                               "--initial-cluster", initial])

    def ready(self):
        self.run(Load("put", 1, 1), 0.1)  # waits for a leader

    def load_command(self, load, seconds):
        return [BUILT / "etcd_load", self.hosts(), load.clients, load.connections, load.value_bytes, KEYS, seconds,
                load.op]


class ZraftByEtcd(Zraft):
    """zraft with the load generator of etcd, over the API of etcd."""
    offset = 50

    def program(self, port):
        return [*super().program(port), "--etcd_listen", f"127.0.0.1:{port + 5}"]

    def endpoints(self):
        return ",".join(f"127.0.0.1:{port + 5}" for port in self.ports)

    def load_command(self, load, seconds):
        return [BUILT / "etcd_load", self.endpoints(), load.clients, load.connections, load.value_bytes, KEYS, seconds,
                load.op]


class ZooKeeper(Cluster):
    offset = 30

    def start(self):
        members = "\n".join(f"server.{i + 1}=127.0.0.1:{port + 3}:{port + 6}" for i, port in enumerate(self.ports))
        for i, port in enumerate(self.ports):
            place = self.data / f"n{i}"
            place.mkdir()
            (place / "myid").write_text(f"{i + 1}\n")
            (place / "zoo.cfg").write_text(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={place}\n"
                                           f"clientPort={port}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\n"
                                           f"admin.enableServer=false\n{members}\n")
            self.launch(port, ["java", "-cp", zookeeper_classes(),
                               "org.apache.zookeeper.server.quorum.QuorumPeerMain", place / "zoo.cfg"])

    def ready(self):
        """A server without a leader accepts connections, and closes them."""
        for _, port, log in self.processes:
            deadline = time.monotonic() + 60
            while not self.is_serving(port):
                if time.monotonic() > deadline:
                    fail(f"ZooKeeper has no leader after 60 s:\n{log.read_text()[-2000:]}")
                time.sleep(0.05)  # polls until there is a leader

    def is_serving(self, port):
        with socket.create_connection(("127.0.0.1", port)) as link:
            link.sendall(b"srvr")
            return b"Mode: " in link.recv(4096)

    def load_command(self, load, seconds):
        return [BUILT / "zookeeper_load", self.hosts(), load.clients, load.connections, load.value_bytes, KEYS,
                seconds, load.op]


class Redis(Cluster):
    """One node, without replicas. Its load generator runs for a number of requests, not for a time."""
    offset = 40

    def start(self):
        self.ports = self.ports[:1]
        # Debian's redis-tools contains the server under this name. The package redis-server would start a service.
        self.launch(self.ports[0], ["redis-server", "--port", self.ports[0], "--bind", "127.0.0.1", "--dir", self.data,
                                    "--appendonly", "yes", "--appendfsync", "always", "--save", ""],
                    executable="/usr/bin/redis-check-rdb")

    def run(self, load, seconds):
        rate = float(self.requests(load, 2000)["rps"])
        found = self.requests(load, max(1000, int(rate * seconds)))
        return {"operations": max(1000, int(rate * seconds)), "errors": 0, "per_second": float(found["rps"]),
                "p50_ms": float(found["p50_latency_ms"]), "p99_ms": float(found["p99_latency_ms"])}

    def requests(self, load, count):
        lines = output_of(["redis-benchmark", "-p", self.ports[0], "-c", load.connections, "-P",
                           load.clients // load.connections, "-d", load.value_bytes, "-r", KEYS, "-n", count, "-t",
                           {"put": "set", "get": "get"}[load.op], "--csv"], stderr=subprocess.DEVNULL).splitlines()
        return next(csv.DictReader(lines))


ETCD = "v3.7.4"
ZOOKEEPER = "3.9.6"


def etcd_program():
    built = BUILT / "etcd/etcd"
    return built if built.exists() else "etcd"


def zookeeper_classes():
    jars = BUILT / "zookeeper"
    return f"{jars}/*" if jars.exists() else "/usr/share/java/zookeeper.jar"


def is_done(command, **more):
    return subprocess.run([str(word) for word in command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          check=False, **more).returncode == 0


def fetch_etcd():
    """Builds the current etcd from the Go modules. Without this registry, Debian's is used."""
    place = BUILT / "etcd"
    if not (place / "etcd").exists():
        shutil.rmtree(place, ignore_errors=True)
        place.mkdir(parents=True)
        (place / "main.go").write_text("""package main

import (
  "os"

  "go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
""")
        if not (is_done(["go", "mod", "init", "etcd"], cwd=place)
                and is_done(["go", "get", f"go.etcd.io/etcd/server/v3@{ETCD}"], cwd=place)
                and is_done(["go", "mod", "tidy"], cwd=place)
                and is_done(["go", "build", "-o", "etcd", "."], cwd=place)):
            shutil.rmtree(place)


def programs_of(commit):
    """Builds zraftd and zraft of an earlier commit, once. Returns their directory."""
    clone = BUILT / commit
    if not clone.exists():
        output_of(["git", "clone", "--quiet", "--shared", ROOT, clone])
        output_of(["git", "checkout", "--quiet", commit], cwd=clone)
    programs = clone / "build/release/bin"
    if not all((programs / name).exists() for name in ("zraftd", "zraft")):
        output_of([clone / "tools/install_deps.sh", "build"])
        output_of(["cmake", "--preset", "release", "-DZRAFT_TESTS=OFF"], cwd=clone)
        output_of(["cmake", "--build", "--preset", "release", "--target", "zraftd", "zraft-cli"], cwd=clone)
    return programs


def build_go_load(program):
    """Builds the clients that use etcd's library for Go, and etcd."""
    if shutil.which("go") is None:
        fail("the client is written in Go: install Go")
    fetch_etcd()
    output_of(["go", "build", "-o", program, "."], cwd=ROOT / "tools/harness/load")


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
    """Builds the load generators of the other systems, and the floor."""
    BUILT.mkdir(parents=True, exist_ok=True)
    fetch_etcd()
    fetch_zookeeper()
    for program in (etcd_program(), "java", "redis-benchmark", "g++"):
        if shutil.which(program) is None:
            fail(f"{program} is not installed: run `tools/install_deps.sh bench`")
    cxx = ["g++", "-std=c++20", "-O2"]
    output_of([*cxx, "-o", BUILT / "floor", DRIVERS / "floor.cc"])
    output_of([*cxx, "-o", BUILT / "zookeeper_load", DRIVERS / "zookeeper_load.cc"])
    output_of([*cxx, "-o", BUILT / "etcd_load", DRIVERS / "etcd_load.cc", "-lnghttp2"])
