# SPDX-License-Identifier: Apache-2.0
#
# The nodes of one seed, what can happen to them, and the command `zraft`. The first three nodes begin with the groups,
# and the fourth is free, or their spare. A fifth one is no part of the site: backups are restored there, to look into
# them.
import contextlib
import http.client
import json
import os
import pathlib
import shlex
import shutil
import signal
import ssl
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import careless_certificates
from harness import wait
from harness.nodes import EtcdNode, Node, Server, initial_cluster
from harness.ports import is_listening
from harness.programs import BIN, need

WAYS = ("plain", "initial_cluster", "etcd")
ELECTION_MS = 400
TIMEOUT = "3"
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("ZRAFT_")}

Json = dict[str, Any]


class Failure(Exception):
    pass


@dataclass
class Ran:
    code: int
    out: str
    err: str

    def json(self) -> Json:
        return dict(json.loads(self.out or "{}"))


class Site:
    def __init__(self, way: str, place: pathlib.Path, is_guarded: bool, has_users: bool, has_spare: bool):
        self.way, self.place, self.began = way, place, time.monotonic()
        # With etcd's flags, there are users, and no roles. Half of those sites have TLS.
        self.has_roles, self.has_users = is_guarded and way != "etcd", is_guarded and (has_users or way == "etcd")
        self.has_tls = self.has_roles or (is_guarded and has_users)
        self.has_spare = has_spare and way != "etcd"
        self.guarded: set[str] = set()  # the nodes that must know of the roles
        self.joining: set[str] = set()  # the nodes that have lost their disks, and join again by themselves
        self.breach = ""
        self.contexts: dict[str, ssl.SSLContext] = {}
        self.groups = ["kv"] if way == "etcd" else ["kv", "orders"]
        self.nodes = [self.make_node(number) for number in range(1, 4 if way == "etcd" else 5)]
        self.scratch = Node("n9", 7109, place, self.tls_flags("n9"))
        self.down: set[str] = set()  # killed or stopped on purpose
        self.frozen: set[str] = set()
        self.cut: set[str] = set()
        self.counted: list[str] = []
        (place / "backups").mkdir()

    def make_node(self, number: int) -> Server:
        if self.way == "etcd":
            timing = ["--election-timeout", ELECTION_MS, "--heartbeat-interval", ELECTION_MS // 10, "--bcrypt-cost=4"]
            member = EtcdNode(f"n{number}", self.place, [BIN / "zraftd", "etcd"], timing, 7100 + number,
                              f"127.0.0.1:{2300 + number}")
            member.scheme = "https" if self.has_tls else "http"
            member.flags += self.etcd_tls_flags(member.name)
            return member
        flags = [f"--election_timeout={ELECTION_MS}", "--max_segment_size=256K", "--max_log_count=40"]
        flags += ["--spares=n4@127.0.0.1:7104", "--spare_after=4s"] * self.has_spare
        if self.way == "initial_cluster" and number <= 3:
            scheme = "https" if self.has_tls else "http"
            flags.append("--initial_cluster=" + ",".join(f"n{n}={scheme}://127.0.0.1:{7100 + n}" for n in (1, 2, 3)))
        node = Node(f"n{number}", 7100 + number, self.place, [*flags, *self.tls_flags(f"n{number}")])
        if self.has_tls:
            node.etcd = f"127.0.0.1:{2300 + number}"
        node.admin = f"127.0.0.1:{8100 + number}"
        return node

    def files_of(self, name: str) -> dict[str, pathlib.Path]:
        files = {"ca": "ca.crt", "cert": f"{name}.crt", "key": f"{name}.key"} if self.has_tls else {}
        return {kind: self.place / "tls" / file for kind, file in files.items()}

    def tls_flags(self, name: str) -> list[str]:
        flags = [f"--tls_{kind}={file}" for kind, file in self.files_of(name).items()]
        return flags + [f"--tls_crl={self.place}/tls/revoked.crl"] * self.has_tls

    def etcd_tls_flags(self, name: str) -> list[str]:
        names = {"ca": "trusted-ca-file", "cert": "cert-file", "key": "key-file"}
        files = self.files_of(name).items()
        flags = [f"--{side}{names[kind]}={file}" for kind, file in files for side in ("", "peer-")]
        return flags + [f"--{side}-crl-file={self.place}/tls/revoked.crl" for side in ("client", "peer")] * self.has_tls

    def begin(self) -> None:
        if self.has_tls:
            careless_certificates.create(self.place / "tls", [*(one.name for one in self.nodes), "n9"],
                                         ("root", "lost", "alice", "guest"))
        # The rules that cut a node off must come before the one for local addresses.
        need(["sh", "-c", "PATH=$PATH:/usr/sbin; ip rule add pref 100 lookup local && ip rule del pref 0"])
        etcd_nodes = [node for node in self.nodes if isinstance(node, EtcdNode)]
        for member in etcd_nodes:
            member.members = initial_cluster(etcd_nodes)
        self.tell(f"the way is {self.way}")
        for node in (*self.nodes, self.scratch):
            node.start()
        for group in self.groups[self.way != "plain" :]:
            self.must("create", group, *self.first_peers())

    def tell(self, line: str) -> None:
        with open(self.place / "story", "a") as story:
            story.write(f"{time.monotonic() - self.began:6.2f} {line}\n")

    def first_peers(self) -> list[str]:
        return [node.peer for node in self.nodes[:3]]

    def node_at(self, peer: str) -> Server | None:
        return next((node for node in self.nodes if peer.endswith(f":{node.port}")), None)

    def directory_of(self, node: Server) -> str:
        return str(node.data / "member/zraft" if self.way == "etcd" else node.data)

    # --- HTTP ---

    def context_of(self, client: str) -> ssl.SSLContext:
        if client not in self.contexts:
            files = self.files_of(client)
            context = ssl.create_default_context(cafile=files["ca"])
            context.load_cert_chain(files["cert"], files["key"])
            self.contexts[client] = context
        return self.contexts[client]

    def request(self, address: str, method: str, path: str, body: str | None, patience: float, client: str = "root",
                token: str = "") -> tuple[int, str]:
        """Returns the status, and the first line of the answer."""
        link = (http.client.HTTPSConnection(address, timeout=patience, context=self.context_of(client))
                if self.has_tls else http.client.HTTPConnection(address, timeout=patience))
        with contextlib.closing(link):
            link.request(method, path, body, {"Content-Type": "application/json", "Authorization": token})
            answer = link.getresponse()
            return answer.status, answer.readline().decode(errors="replace")

    def post(self, node: Server, path: str, request: Json, patience: float, client: str = "root") -> tuple[int, str]:
        """A call of etcd's API. Without roles, the password of a user is its name."""
        token = ""
        if self.has_users and not self.has_roles:
            login = json.dumps({"name": client, "password": client})
            _, answer = self.request(node.etcd, "POST", "/v3/auth/authenticate", login, patience)
            token = json.loads(answer).get("token")
        return self.request(node.etcd, "POST", f"/v3/{path}", json.dumps(request), patience, client, token or "")

    # --- the command ---

    def launch(self, words: Sequence[str], client: str = "root") -> subprocess.Popen[str]:
        variables = {**ENVIRONMENT, "ZRAFT_HOSTS": ",".join(node.address for node in self.nodes)}
        variables |= {f"ZRAFT_TLS_{kind.upper()}": str(file) for kind, file in self.files_of(client).items()}
        timeout = [] if "--timeout" in words else ["--timeout", TIMEOUT]
        return subprocess.Popen([str(BIN / "zraft"), *timeout, *words], stdin=subprocess.DEVNULL, cwd=self.place,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=variables)

    def finish(self, child: subprocess.Popen[str], words: Sequence[str], is_told: bool = True) -> Ran:
        try:
            out, err = child.communicate(timeout=60)
        except subprocess.TimeoutExpired as error:
            raise Failure(f"zraft {shlex.join(words)} does not end") from error
        if is_told:
            self.tell(f"zraft {shlex.join(words)} -> {child.returncode} {' '.join((err or out[:160]).split())}")
        if child.returncode < 0 and child.returncode != -signal.SIGKILL:
            raise Failure(f"zraft {shlex.join(words)} has crashed")
        return Ran(child.returncode, out, err)

    def run(self, *words: str, client: str = "root") -> Ran:
        return self.finish(self.launch(words, client), words)

    def must(self, *words: str) -> Ran:
        ran = self.run("--timeout", "20", *words)
        if ran.code != 0:
            raise Failure(f"zraft {shlex.join(words)} has failed")
        return ran

    def look(self, *words: str) -> Json:
        asked = ["--timeout", "1", "--output", "json", *words]
        return self.finish(self.launch(asked), asked, is_told=False).json()

    def rows(self, group: str) -> list[Json]:
        """Of the members that answer."""
        return [row for row in self.look("status", group).get("members", []) if row.get("backend")]

    def members(self, group: str) -> dict[str, Json]:
        """By peer. Empty: there is no leader."""
        return {member["peer"]: member for member in self.look("members", group).get("members", [])}

    def backups(self) -> set[pathlib.Path]:
        return {*self.place.glob("*.bak"), *self.place.glob("backups/*.bak")}

    # --- the nodes ---

    def is_whole(self) -> bool:
        return not (self.down or self.frozen or self.cut)

    def knows_roles(self, node: Server) -> bool:
        """Or knows that it does not know them."""
        others = {one.name for one in self.nodes[:3]} - {node.name}
        return node.name in self.guarded or (node.name in self.joining and others <= self.guarded)

    def is_reachable(self, node: Server) -> bool:
        return node.name not in self.down | self.frozen | self.cut

    def kill(self, node: Server) -> None:
        self.down.add(node.name)
        self.frozen.discard(node.name)
        node.kill()

    def freeze(self, node: Server) -> None:
        if node.is_running():
            self.frozen.add(node.name)
            node.signal(signal.SIGSTOP)

    def set_cut(self, node: Server, is_cut: bool) -> None:
        """Nothing reaches the port of the node for other nodes and for `zraft`."""
        if is_cut == (node.name in self.cut):
            return
        self.cut ^= {node.name}
        for end in ("dport", "sport"):
            rule = f"ip rule {'add' if is_cut else 'del'} pref 10 ipproto tcp {end} {node.port} unreachable"
            need(["sh", "-c", f"PATH=$PATH:/usr/sbin; {rule}"])

    def start(self, node: Server, *flags: str) -> None:
        """Also ends what else keeps the node from answering."""
        self.set_cut(node, False)
        if node.name in self.frozen:
            self.frozen.remove(node.name)
            node.signal(signal.SIGCONT)
        if node.name not in self.down:
            return
        self.down.remove(node.name)
        usual = node.flags
        node.flags = [*usual, *flags]
        node.launch()
        node.flags = usual
        wait.until(f"{node.name} listens", lambda: is_listening(node.port) or not node.is_running())

    def replace_disk(self, node: Server, by: pathlib.Path | None) -> None:
        self.kill(node)
        self.guarded.discard(node.name)
        joins = self.way == "initial_cluster" and node in self.nodes[:3] and by is None
        (self.joining.add if joins else self.joining.discard)(node.name)
        shutil.rmtree(node.data, ignore_errors=True)
        if by is not None:
            shutil.copytree(by, node.data)

    def rejoin(self, node: Server) -> None:
        """What a node with etcd's flags asks for when its data is of no use."""
        self.tell(f"{node.name} starts again without its data")
        self.replace_disk(node, None)
        self.start(node, "--initial-cluster-state", "existing")

    def check_processes(self) -> None:
        """As etcd does, a node with its flags ends when it was removed."""
        if self.breach:
            raise Failure(self.breach)
        for node in self.nodes:
            if node.name in self.down or node.is_running():
                continue
            if self.way != "etcd" or "permanently removed" not in node.log()[-2000:] or node.started().returncode < 0:
                raise Failure(f"{node.name} has ended with {node.started().returncode}: {node.log()[-600:]}")
            self.rejoin(node)
