# SPDX-License-Identifier: Apache-2.0
#
# The API server of Kubernetes keeps its objects in zraft: pages of lists, watches, conflicts, compaction, writes
# while the leader of zraft is dead, and a restore from an archive. At last it restarts with more Secrets than fit into
# 256 MiB.
import base64
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import time
from collections.abc import Iterable, Iterator
from typing import Any

from harness import wait
from harness.archivers import Archiver
from harness.etcd_cluster import EtcdCluster
from harness.nodes import Server
from harness.ports import free_port
from harness.programs import conda_programs

KUBEADM = "1.34.3"
PATIENCE = 120
OBJECTS = 30
COMPACTION = 3  # seconds between two compactions
TOKEN = "suites"
MAPS = "/api/v1/namespaces/suites/configmaps"
SECRETS = "/api/v1/namespaces/suites/secrets"
SECRET_COUNT, SECRET_BYTES = 285, 1_000_000


class Client:
    """Calls an API server, with the token or with a certificate in `context`."""

    def __init__(self, host: str, port: int, token: str | None):
        self.host, self.port = host, port
        self.headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
        self.context = ssl.create_default_context()
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(self.host, self.port, timeout=PATIENCE, context=self.context)

    def create_all(self, path: str, objects: Iterable[Any]) -> list[dict[str, Any]]:
        """Returns the objects as they are stored. Uses one connection, because a handshake costs more than a write."""
        connection, created = self.connect(), []
        for one in objects:
            connection.request("POST", path, json.dumps(one), self.headers)
            answer = connection.getresponse()
            assert answer.status == http.client.CREATED, f"POST {path}: {answer.status} {answer.read()!r}"
            created.append(json.load(answer))
        return created

    def begin(self, method: str, path: str, body: Any = None) -> http.client.HTTPResponse:
        connection = self.connect()
        connection.request(method, path, None if body is None else json.dumps(body), self.headers)
        return connection.getresponse()

    def ask(self, method: str, path: str, body: Any = None, expected: int = 200) -> dict[str, Any]:
        answer = self.begin(method, path, body)
        text = answer.read().decode()
        assert answer.status == expected, f"{method} {path}: {answer.status} {text}"
        return dict(json.loads(text))

    def events(self, path: str) -> Iterator[tuple[str, dict[str, Any]]]:
        answer = self.begin("GET", path)
        while line := answer.readline():
            event = json.loads(line)
            yield event["type"], event["object"]


class ApiServer(Client):
    def __init__(self, cluster: EtcdCluster, program: pathlib.Path):
        self.place = cluster.place / "kubernetes"
        self.place.mkdir()
        super().__init__("127.0.0.1", free_port(), TOKEN)
        key = self.place / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        (self.place / "tokens").write_text(f"{TOKEN},admin,1,system:masters\n")
        self.server = Server("kubernetes", self.port, cluster.logs, [
            program,
            f"--etcd-servers={','.join(f'http://{one}' for one in cluster.endpoints)}",
            f"--etcd-compaction-interval={COMPACTION}s",
            "--endpoint-reconciler-type=none",
            "--bind-address=127.0.0.1",
            f"--secure-port={self.port}",
            f"--cert-dir={self.place}",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--service-account-issuer=https://suites",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--disable-admission-plugins=ServiceAccount",
            "--authorization-mode=RBAC",
            f"--token-auth-file={self.place}/tokens",
        ])

    def start(self) -> None:
        self.server.launch()
        wait.until("the API server is ready", self.is_ready, PATIENCE)

    def kill(self) -> None:
        self.server.kill()

    def is_ready(self) -> bool:
        assert self.server.is_running(), "the API server has ended; see kubernetes.log"
        try:
            return self.begin("GET", "/readyz").status == http.client.OK
        except OSError:
            return False


def install_with_kubeadm() -> pathlib.Path:
    """A directory with kubeadm and the API server of its version. That one is too old to read lists by RangeStream."""
    return conda_programs(*(f"kubernetes-{part}={KUBEADM}" for part in ("node", "server", "client")))


def install(place: pathlib.Path) -> pathlib.Path:
    place.mkdir(exist_ok=True)
    program = place / "kube-apiserver"
    if not program.exists():
        source = pathlib.Path(__file__).with_name("apiserver")
        subprocess.run(["go", "build", "-o", program, "."], cwd=source, check=True, env=dict(os.environ, GOFLAGS=""))
    return program


def config_map(name: str) -> dict[str, Any]:
    return {"metadata": {"name": name}, "data": {"text": "a" * 1000}}


def check(cluster: EtcdCluster, place: pathlib.Path) -> None:
    """Raises AssertionError if Kubernetes does not work on this cluster."""
    server = ApiServer(cluster, install(place))
    try:
        server.start()
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "suites"}}, expected=201)
        for number in range(OBJECTS):
            server.ask("POST", MAPS, config_map(f"m{number:02}"), expected=201)
        old = lists(server)
        changes(server, old)
        leader = wait.until("there is a leader", cluster.leader)
        leader.kill()
        server.ask("POST", MAPS, config_map("while-the-leader-is-dead"), expected=201)
        leader.start()
        compaction(server, old)
        if cluster.system == "zraft":
            restoration(server, cluster)
        restart_with_secrets(server)
    finally:
        server.kill()


def lists(server: Client) -> str:
    """Reads all objects in pages, and returns their revision."""
    names: list[str] = []
    following, revision = "", ""
    while following or not names:
        page = server.ask("GET", f"{MAPS}?limit=7&continue={following}")
        names += [one["metadata"]["name"] for one in page["items"]]
        following, revision = page["metadata"].get("continue", ""), page["metadata"]["resourceVersion"]
        # Later pages show the state of the first one.
        server.ask("POST", MAPS, config_map(f"later-{len(names):02}"), expected=201)
    assert names == [f"m{number:02}" for number in range(OBJECTS)], names
    return str(revision)


def changes(server: Client, revision: str) -> None:
    first = server.ask("GET", f"{MAPS}/m00")
    changed = first | {"data": {"text": "b"}}
    server.ask("PUT", f"{MAPS}/m00", changed)
    server.ask("PUT", f"{MAPS}/m00", changed, expected=409)
    server.ask("DELETE", f"{MAPS}/m00")
    named = f"{MAPS}?watch=1&fieldSelector=metadata.name%3Dm00&resourceVersion={revision}"
    events = server.events(named)
    assert [next(events)[0] for _ in range(2)] == ["MODIFIED", "DELETED"]
    exact = server.ask("GET", f"{MAPS}?resourceVersionMatch=Exact&resourceVersion={revision}")
    assert exact["items"][-1]["data"]["text"] == "a" * 1000


def compaction(server: ApiServer, revision: str) -> None:
    exact = f"{MAPS}?resourceVersionMatch=Exact&resourceVersion={revision}&limit=1"
    wait.until("the old revision is compacted", lambda: server.begin("GET", exact).status == 410, PATIENCE)
    server.ask("GET", MAPS)


def restoration(server: Client, cluster: EtcdCluster) -> None:
    """The store goes back to a moment of its archive, and the caches of the running server follow."""

    def names(query: str) -> set[str]:
        answer = server.begin("GET", MAPS + query)
        return {one["metadata"]["name"] for one in json.load(answer).get("items", [])}

    archiver = Archiver(cluster.logs, cluster.place / "archive", cluster.hosts())
    try:
        archiver.start()
        archiver.catch_up()
        server.ask("POST", MAPS, config_map("before-the-mistake"), expected=201)
        before, moment = names(""), time.time()
        archiver.catch_up()
        server.ask("DELETE", MAPS)
        seen = server.ask("POST", MAPS, config_map("after-the-mistake"), expected=201)["metadata"]["resourceVersion"]
        assert archiver.stop() == 0
    finally:
        archiver.kill()
    cluster.zraft("destroy", "kv")
    peers = [node.peer for node in cluster.nodes]
    cluster.zraft("restore", cluster.place / "archive", "--group", "kv", f"--at=@{moment}", *peers)
    wait.until("the cache has the restored objects", lambda: names("?resourceVersion=0") == before, PATIENCE)
    assert names("") == before
    created = server.ask("POST", MAPS, config_map("after-the-restore"), expected=201)
    assert int(created["metadata"]["resourceVersion"]) > int(seen)
    assert next(server.events(f"{MAPS}?watch=1&resourceVersion={seen}"))[1]["code"] == http.client.GONE


def restart_with_secrets(server: ApiServer) -> None:
    """The server is ready only when it has read all Secrets into its cache."""
    data = {"text": base64.b64encode(b"a" * SECRET_BYTES).decode()}
    for number in range(SECRET_COUNT):
        server.ask("POST", SECRETS, {"metadata": {"name": f"s{number:03}"}, "data": data}, expected=201)
    server.kill()
    server.start()
    assert server.ask("GET", f"{SECRETS}?limit=1")["metadata"]["remainingItemCount"] == SECRET_COUNT - 1
    assert server.ask("GET", f"{SECRETS}/s{SECRET_COUNT - 1}?resourceVersion=0")["data"] == data
