# SPDX-License-Identifier: Apache-2.0
#
# Stands in for machines and containers, so that command lines run as they are written. A machine is a set of namespaces
# with its own address, /etc, /var/lib and /usr/local/bin. The caller must have a network of its own (ALONE).
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from typing import IO, Any

from harness import wait
from harness.programs import link_etcd

PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PATIENCE = 120


def shell(script: str, *wrapper: str) -> None:
    subprocess.run([*wrapper, "sh", "-ec", script], env={"PATH": PATH}, check=True)


class Network:
    """A bridge with the addresses 192.0.2.0/24, and the file /etc/hosts that all its machines share."""

    def __init__(self, place: pathlib.Path, logs: pathlib.Path):
        self.place, self.logs, self.hosts = place, logs, place / "hosts"
        self.addresses = {"localhost": "127.0.0.1"}
        self.count = 0
        self.hosts.touch()
        # Without an address of its own, the bridge takes that of a machine, and changes it when that machine goes.
        shell("ip link add machines up address 02:00:00:00:00:fe type bridge\n"
              "ip address add 192.0.2.254/24 dev machines")

    def new_address(self, name: str) -> str:
        self.count += 1
        self.addresses[name] = f"192.0.2.{self.count}"
        self.write_hosts()
        return self.addresses[name]

    def forget(self, name: str) -> None:
        self.addresses[name] = "#"  # The lines keep their places, so a reader never sees half of one.
        self.write_hosts()

    def write_hosts(self) -> None:
        with open(self.hosts, "r+") as hosts:  # A reader never sees it empty.
            hosts.writelines(f"{address:15} {host}\n" for host, address in self.addresses.items())


class Machine:
    """Has a new address, and the files of an earlier machine with this name. Its program `etcd` is that of `system`."""

    def __init__(self, network: Network, name: str, system: str):
        self.name, self.address, self.logs = name, network.new_address(name), network.logs
        self.root = network.place / name
        self.install(system)
        if not (self.root / "etc").exists():
            for directory in ("etc", "var/lib/etcd"):
                (self.root / directory).mkdir(parents=True)
            (self.root / "etc/hosts").hardlink_to(network.hosts)
            shutil.copy("/etc/ld.so.cache", self.root / "etc")  # It leads to the libraries of the compiler.
            (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
            (self.root / "usr/local/bin/etcdctl").symlink_to("/usr/bin/etcdctl")  # Debian's, as in the image
        # The namespaces exist as long as this process waits for its input.
        self.holder = subprocess.Popen(
            ["unshare", "--net", "--mount", "sh", "-c", "echo; read line"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self.holder.stdout is not None and self.holder.stdout.readline(), "unshare has failed"
        self.enter = ["nsenter", "--net", "--mount", "--target", str(self.holder.pid)]
        self.link = f"veth{network.count}"
        shell(f"ip link add {self.link} up master machines type veth peer eth0 netns {self.holder.pid}")
        shell(
            f"ip link set lo up; ip link set eth0 up; ip address add {self.address}/24 dev eth0\n"
            f"for directory in /etc /var/lib /usr/local/bin; do mount --bind {self.root}$directory $directory; done",
            *self.enter,
        )

    def install(self, system: str) -> None:
        link_etcd(self.root / "usr/local/bin", system)

    def switch_off(self) -> None:
        shell(f"ip link delete {self.link}")
        self.holder.communicate()

    def run(
        self, *command: object, environment: Mapping[str, str] = {}, stdin: IO[str] | None = None
    ) -> subprocess.CompletedProcess[str]:
        words, variables = [*self.enter, *map(str, command)], {"PATH": PATH, **environment}
        return subprocess.run(words, env=variables, stdin=stdin, capture_output=True, text=True, check=False)

    def need(self, *command: object) -> str:
        ran = self.run(*command)
        assert ran.returncode == 0, f"{self.name}: {' '.join(map(str, command))}: {ran.stdout}{ran.stderr}"
        return ran.stdout


class Container:
    """A command on a machine, and the commands that say whether it works."""

    def __init__(
        self, machine: Machine, command: Sequence[str], environment: Mapping[str, str], probes: Sequence[Sequence[str]]
    ):
        self.machine, self.command, self.environment, self.probes = machine, list(command), environment, probes
        self.log = machine.logs / f"{machine.name}.{os.path.basename(command[0])}.log"

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [*self.machine.enter, *self.command],
                env={"PATH": PATH, **self.environment},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def passes_probes(self) -> bool:
        assert self.process.poll() is None, f"{self.command[0]} has ended; see {self.log}"
        return all(self.machine.run(*probe, environment=self.environment).returncode == 0 for probe in self.probes)


def start(*containers: Container) -> None:
    for one in containers:
        one.start()
    wait_for_probes(*containers)


def wait_for_probes(*containers: Container) -> None:
    for one in containers:
        wait.until(f"{one.log.stem} passes its probes", one.passes_probes, PATIENCE)


def stop(*containers: Container) -> None:
    for one in containers:
        one.process.terminate()
    for one in containers:
        one.process.wait(PATIENCE)


def container_of_pod(machine: Machine, pod: Mapping[str, Any], variables: Mapping[str, str] = {}) -> Container:
    """The first container of a pod, as a kubelet starts and probes it. `variables` are those of its envFrom."""
    container = pod["spec"]["containers"][0]
    environment = dict(variables)

    def expanded(text: str) -> str:
        return re.sub(r"\$\((\w+)\)", lambda name: environment.get(name[1], name[0]), text)

    for variable in container.get("env", []):
        if "value" in variable:
            environment[variable["name"]] = expanded(variable["value"])
        else:
            field = variable["valueFrom"]["fieldRef"]["fieldPath"].removeprefix("metadata.")
            environment[variable["name"]] = pod["metadata"][field]
    ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
    probes = []
    for kind in ("startupProbe", "livenessProbe", "readinessProbe"):
        if kind not in container:
            continue
        get, seconds = container[kind]["httpGet"], container[kind].get("timeoutSeconds", 1)
        host, port = get.get("host", machine.address), ports.get(get["port"], get["port"])
        url = f"{get.get('scheme', 'http').lower()}://{host}:{port}{get['path']}"
        probes.append(["curl", "--fail", "--insecure", "--max-time", str(seconds), url])
    command = [expanded(word) for word in container["command"] + container.get("args", [])]
    return Container(machine, command, environment, probes)
