#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs zraft in etcd's place: with the manifests that kubeadm writes, with the compose file of deploy/, and in a swap
# below a running API server of Kubernetes. No container engine takes part: the command lines and probes run as
# processes (machines.py). ../run.py starts each test in a network of its own.
#
#   deployments.py TEST SYSTEM LOGS
import base64
import concurrent.futures
import itertools
import json
import pathlib
import re
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
import kubernetes
import yaml
from harness import wait
from harness.programs import ROOT, etcd_tools
from kubernetes import MAPS, config_map
from machines import PATIENCE, Container, Machine, Network, container_of_pod, start, stop, wait_for_probes

OBJECTS = 10_000
WRITERS = 16
EVENT_TTL = 90  # seconds; longer than a swap
EVENTS = "/api/v1/namespaces/suites/events"
PKI = "/etc/kubernetes/pki"
KUBEADM_TLS = [f"--cacert={PKI}/etcd/ca.crt"] + [
    f"--{flag}={PKI}/etcd/healthcheck-client.{ending}" for flag, ending in (("cert", "crt"), ("key", "key"))
]


def etcdctl(machine: Machine, *arguments: str) -> Any:
    return json.loads(machine.need(etcd_tools() / "etcdctl", "--command-timeout=30s", "--write-out=json", *arguments))


def expect_system(machine: Machine, system: str) -> None:
    is_zraft = "zraft" in machine.need("etcd", "--version")
    assert is_zraft == (system == "zraft"), f"{machine.name} does not run {system}"


def expect_cluster(members: Sequence[Container]) -> None:
    """The members know each other by addresses that work, and all have the key that the first of them writes."""
    first = members[0].machine
    assert len(etcdctl(first, "endpoint", "status", "--cluster")) == len(members)
    revision = etcdctl(first, "put", "greeting", "hello")["header"]["revision"]
    for member in members:
        (found,) = etcdctl(member.machine, "get", "greeting")["kvs"]
        assert (found["create_revision"], found["mod_revision"]) == (2, revision), found


def survives_new_containers(member: Callable[[int], Container]) -> None:
    """Three members form a cluster, and keep it when one and then all of them get new containers and addresses."""
    members = []
    for number in range(3):
        members.append(member(number))  # The names of the later ones are not known yet.
        members[-1].start()
    wait_for_probes(*members)
    expect_cluster(members)
    for numbers in ([0], [0, 1, 2]):
        stop(*(members[number] for number in numbers))
        for number in numbers:
            members[number].machine.switch_off()
        for number in numbers:
            members[number] = member(number)
            members[number].start()
        wait_for_probes(*members)
        expect_cluster(members)


def compose(network: Network, system: str) -> None:
    services = list(yaml.safe_load((ROOT / "deploy/compose.yml").read_text())["services"].items())
    stage = (ROOT / "deploy/Dockerfile").read_text().partition(f" AS {services[0][1]['build']['target']}\n")[2]
    command = json.loads(re.findall(r"^CMD (.*)", stage, re.MULTILINE)[0])

    def member(number: int) -> Container:
        name, service = services[number]
        probe = service["healthcheck"]["test"][1:]
        return Container(Machine(network, name, system), command, service["environment"], [probe])

    survives_new_containers(member)


def set_up_kubeadm(machine: Machine, *settings: dict[str, Any]) -> None:
    documents = [{"apiVersion": "kubeadm.k8s.io/v1beta4"} | one for one in settings]
    (machine.root / "etc/kubeadm.yml").write_text(yaml.safe_dump_all(documents))
    for program in ("kubeadm", "kube-apiserver"):
        (machine.root / "usr/local/bin" / program).symlink_to(kubernetes.install_with_kubeadm() / program)


def kubeadm_phase(machine: Machine, words: str) -> None:
    machine.need("kubeadm", *words.split(), "--config", "/etc/kubeadm.yml")


def registration(machine: Machine) -> dict[str, Any]:
    return {"nodeRegistration": {"name": machine.name, "criSocket": "unix:///var/lib/none.sock"}}


def copy_keys(source: Machine, target: Machine, *files: str) -> None:
    (target.root / f".{PKI}/etcd").mkdir(parents=True)
    for file in files:
        (target.root / f".{PKI}/{file}").hardlink_to(source.root / f".{PKI}/{file}")


def run_kubeadm(machine: Machine, etcd_flags: dict[str, str], api_flags: dict[str, str]) -> None:
    """Lets kubeadm write the certificates and manifests of a control plane, with these flags besides its own."""

    def extra(flags: dict[str, str]) -> dict[str, Any]:
        return {"extraArgs": [{"name": name, "value": value} for name, value in flags.items()]}

    node = {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": machine.address}}
    cluster = {
        "kind": "ClusterConfiguration",
        "kubernetesVersion": f"v{kubernetes.KUBEADM}",
        "controlPlaneEndpoint": f"{machine.address}:6443",
        "etcd": {"local": extra(etcd_flags)},
        "apiServer": extra(api_flags),
    }
    set_up_kubeadm(machine, node | registration(machine), cluster)
    for phase in ("certs all", "etcd local", "control-plane apiserver", "kubeconfig all"):
        kubeadm_phase(machine, f"init phase {phase}")


def static_pod(machine: Machine, name: str) -> Container:
    manifest = machine.root / f"etc/kubernetes/manifests/{name}.yaml"
    return container_of_pod(machine, yaml.safe_load(manifest.read_text()))


def start_api_server(machine: Machine) -> tuple[Container, kubernetes.Client]:
    server, client = static_pod(machine, "kube-apiserver"), kubernetes.Client(machine.address, 6443, None)
    user = yaml.safe_load((machine.root / "etc/kubernetes/super-admin.conf").read_text())["users"][0]["user"]
    pem = machine.root / "admin.pem"
    pem.write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
    client.context.load_cert_chain(pem)
    start(server)
    client.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "suites"}}, expected=201)
    return server, client


def kubeadm(network: Network, system: str) -> None:
    machine = Machine(network, "n1", system)
    run_kubeadm(machine, {}, {})
    etcd = static_pod(machine, "etcd")
    start(etcd)
    expect_system(machine, system)
    server, client = start_api_server(machine)
    for number in range(kubernetes.OBJECTS):
        client.ask("POST", MAPS, config_map(f"m{number:02}"), expected=201)
    kubernetes.changes(client, kubernetes.lists(client))

    # Only the authority of etcd opens the client port, and the port of the probes serves no keys.
    call = ["curl", "--fail", "--cacert", f"{PKI}/etcd/ca.crt", "--data", '{"key": "YQ=="}']
    url = "https://127.0.0.1:2379/v3/kv/range"
    for name, is_served in (("apiserver-etcd-client", True), ("apiserver-kubelet-client", False)):
        ran = machine.run(*call, "--cert", f"{PKI}/{name}.crt", "--key", f"{PKI}/{name}.key", url)
        assert (ran.returncode == 0) == is_served, f"{name}: {ran.stderr}"
    assert machine.run(*call, url).returncode != 0, "a client without a certificate is served"
    assert machine.run(*call, "http://127.0.0.1:2381/v3/kv/range").returncode != 0, "the metrics port serves keys"

    before = client.ask("GET", MAPS)["items"]
    stop(etcd)
    start(etcd)
    wait_for_probes(server)
    assert client.ask("GET", MAPS)["items"] == before


def join(first: Machine, machine: Machine) -> Container:
    """kubeadm adds a learner, writes its manifest, and promotes it when it has caught up."""
    authorities = [f"{name}.{ending}" for name in ("ca", "front-proxy-ca", "etcd/ca") for ending in ("crt", "key")]
    copy_keys(first, machine, *authorities, "sa.key", "sa.pub")
    (machine.root / "etc/join.conf").hardlink_to(first.root / "etc/kubernetes/super-admin.conf")
    settings = {
        "kind": "JoinConfiguration",
        "discovery": {"file": {"kubeConfigPath": "/etc/join.conf"}},
        "timeouts": {"discovery": "30s"},
        "controlPlane": {"localAPIEndpoint": {"advertiseAddress": machine.address}},
    }
    set_up_kubeadm(machine, settings | registration(machine))
    for phase in ("certs", "kubeconfig"):
        kubeadm_phase(machine, f"join phase control-plane-prepare {phase}")
    manifest = machine.root / "etc/kubernetes/manifests/etcd.yaml"
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        joining = pool.submit(kubeadm_phase, machine, "join phase etcd-join")

        def has_manifest() -> bool:
            assert not joining.done(), joining.exception()
            return manifest.exists() and "status:" in manifest.read_text()  # its last line

        wait.until("kubeadm writes the manifest", has_manifest, PATIENCE)
        member = static_pod(machine, "etcd")
        member.start()
        joining.result()
    wait_for_probes(member)
    return member


def kubeadm_join(network: Network, system: str) -> None:
    first, *others = (Machine(network, f"n{number}", system) for number in (1, 2, 3))
    run_kubeadm(first, {}, {})
    etcd = static_pod(first, "etcd")
    start(etcd)
    _, client = start_api_server(first)
    for phase in ("upload-config all", "bootstrap-token"):
        kubeadm_phase(first, f"init phase {phase}")
    # kubeadm finds the members by the pods that their kubelets report.
    pod = yaml.safe_load((first.root / "etc/kubernetes/manifests/etcd.yaml").read_text())
    pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = pod["spec"]["nodeName"] = first.name
    client.ask("POST", "/api/v1/namespaces/kube-system/pods", pod, expected=201)
    client.ask("POST", MAPS, config_map("before"), expected=201)
    keys = stored(first, "configmaps/suites/")
    members = [join(first, machine) for machine in others]
    voters = [one["name"] for one in identity(first)[1] if not one.get("isLearner")]
    assert sorted(voters) == ["n1", "n2", "n3"], voters

    stop(etcd)
    wait_for_probes(*members)
    assert keys and all(stored(machine, "configmaps/suites/") == keys for machine in others)
    start(etcd)  # Its manifest still names only itself.
    assert identity(first) == identity(others[0])


class Writer(threading.Thread):
    """Creates objects, one after the other, and notes those that were acknowledged."""

    def __init__(self, client: kubernetes.Client):
        super().__init__(daemon=True)
        self.client, self.is_to_end = client, False
        self.written: dict[str, dict[str, Any]] = {}
        self.longest_pause = 0.0
        self.start()

    def run(self) -> None:
        last = time.monotonic()
        for name in (f"during-{number:06}" for number in itertools.count()):
            answer = self.client.begin("POST", MAPS, config_map(name))
            if answer.status == 201:
                self.written[name] = json.load(answer)
                self.longest_pause, last = max(self.longest_pause, time.monotonic() - last), time.monotonic()
            if self.is_to_end:
                return

    def wait_for_more(self) -> None:
        count = len(self.written) + 3
        wait.until("the API server writes", lambda: len(self.written) >= count, PATIENCE)


def three_members(network: Network) -> list[Container]:
    """Three real etcds with kubeadm's manifests. The API server on the first machine will use all of them."""
    machines = [Machine(network, f"n{number}", "etcd") for number in (1, 2, 3)]
    peers = ",".join(f"{one.name}=https://{one.address}:2380" for one in machines)
    servers = ",".join(f"https://{one.address}:2379" for one in machines)
    for machine in machines:
        if machine is not machines[0]:
            copy_keys(machines[0], machine, "etcd/ca.crt", "etcd/ca.key")
        run_kubeadm(machine, {"initial-cluster": peers}, {"etcd-servers": servers, "event-ttl": f"{EVENT_TTL}s"})
    members = [static_pod(machine, "etcd") for machine in machines]
    start(*members)
    return members


def lists_of_caches(client: kubernetes.Client) -> list[str]:
    """How often the API server has filled each of its caches with a list."""
    metrics = client.begin("GET", "/metrics").read().decode()
    return re.findall(r"^apiserver_watch_cache_initializations_total\{.*", metrics, re.MULTILINE)


def stored(machine: Machine, resource: str, revision: int = 0) -> list[dict[str, Any]]:
    """The keys with their values, revisions and leases. Lists of the API server would come from its cache."""
    answer = etcdctl(machine, *KUBEADM_TLS, "get", "--prefix", f"/registry/{resource}", f"--rev={revision}")
    return list(answer.get("kvs", []))


def identity(machine: Machine) -> tuple[int, list[dict[str, Any]]]:
    answer = etcdctl(machine, *KUBEADM_TLS, "member", "list")
    return answer["header"]["cluster_id"], sorted(answer["members"], key=lambda member: member["ID"])


def swap(network: Network, system: str, steps: Sequence[Sequence[int]], keeps_watches: bool) -> None:
    """Each step has the numbers of the members that are swapped together."""
    members = three_members(network)
    first = members[0].machine
    server, client = start_api_server(first)
    maps = [config_map(f"m{number}") for number in range(OBJECTS)]
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        parts = pool.map(lambda part: client.create_all(MAPS, maps[part::WRITERS]), range(WRITERS))
        objects = {one["metadata"]["name"]: one for part in parts for one in part}
    event = {"metadata": {"name": "brief"}, "involvedObject": {"namespace": "suites"}}
    revision = int(client.ask("POST", EVENTS, event, expected=201)["metadata"]["resourceVersion"])
    keys, cluster, lists = stored(first, "", revision), identity(first), lists_of_caches(client)
    assert len(keys) > OBJECTS and any('"configmaps"' in line for line in lists)
    watched: list[tuple[str, dict[str, Any]]] = []
    newest = max(int(one["metadata"]["resourceVersion"]) for one in objects.values())

    def watch() -> None:
        for change in client.events(f"{MAPS}?watch=1&resourceVersion={newest}"):
            watched.append(change)  # noqa: PERF402 (the list is read while it grows)

    threading.Thread(target=watch, daemon=True).start()
    writer = Writer(client)

    for step in steps:
        writer.wait_for_more()
        swapped = [members[number] for number in step]
        stop(*swapped)
        for member in swapped:
            member.machine.install(system)
            member.start()
    wait_for_probes(*members, server)
    writer.wait_for_more()
    writer.is_to_end = True
    writer.join()

    assert [one["lease"] for one in stored(first, "events/suites/")], "the lease has ended too early"
    for member in members:
        expect_system(member.machine, system)
        assert stored(member.machine, "", revision) == keys, f"{member.machine.name} has other keys than etcd had"
    assert identity(first) == cluster, "the ids, names or addresses of the cluster have changed"
    relisted = set(lists) - set(lists_of_caches(client))
    print(f"{len(writer.written)} writes, none for {writer.longest_pause:.1f} s; {len(relisted)} lists were read again")
    if keeps_watches:
        assert not relisted, f"the API server has read lists again: {relisted}"
        wait.until("the watch has all writes", lambda: ("ADDED", [*writer.written.values()][-1]) in watched[::-1])
        seen = [one for kind, one in watched if kind == "ADDED" and one["metadata"]["name"] in writer.written]
        assert seen == [*writer.written.values()], "the watch has missed or repeated a write"
    wait.until("the lease of the event ends", lambda: client.begin("GET", f"{EVENTS}/brief").status == 404, PATIENCE)

    server.process.kill()
    server.process.wait()
    start(server)  # without its caches
    listed = {one["metadata"]["name"]: one for one in client.ask("GET", MAPS)["items"]}
    for name, one in (objects | writer.written).items():
        assert listed.get(name, {}) | {"kind": "ConfigMap", "apiVersion": "v1"} == one, f"{name} differs"


TESTS: dict[str, Callable[[Network, str], None]] = {
    "kubeadm": kubeadm,
    "kubeadm_join": kubeadm_join,
    "compose": compose,
    "swap_all_at_once": lambda network, system: swap(network, system, [[0, 1, 2]], True),
    "swap_one_then_the_rest": lambda network, system: swap(network, system, [[0], [1, 2]], True),
    # The last etcd runs without a majority. If that lasts for 30 seconds, the API server reads its lists again.
    "swap_one_by_one": lambda network, system: swap(network, system, [[0], [1], [2]], False),
}


def main() -> None:
    test, system, logs = sys.argv[1:]
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as place:
        TESTS[test](Network(pathlib.Path(place), pathlib.Path(logs)), system)


if __name__ == "__main__":
    main()
