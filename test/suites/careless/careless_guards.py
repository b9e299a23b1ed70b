# SPDX-License-Identifier: Apache-2.0
#
# With --guarded: sets roles and users, and tries the rows of docs/rights.md at every node, all the time.
#
#   lost    has the role none, and is no user
#   alice   may write the keys below alice/, by her role and as a user
#   guest   has the role admin, and is no user; only if there are users
#   revoked has the role admin, and a revoked certificate
#
# Each request is beyond the rights of its client, and does no harm if it passes. It may pass only
#
#   - at a node that is new or has lost its disk, unless the answer has the secret of the present group, or the node
#     joins by itself, and the two other first nodes have their disks;
#   - after the operator has destroyed the roles, or has made another group with their name;
#   - for the guest, while `kv` may be another group than the one with the users.
#
# Besides, at each port of each node, a client without rights never stops asking, and waits as long as the node lets it.
# Its requests would do harm, so the store shows afterwards whether one has taken effect.
import contextlib
import functools
import itertools
import json
import random
import re
import socket
import struct
import threading
import time
from collections.abc import Callable

from careless_certificates import REVOKED
from careless_ledger import NO_ANSWER, Ledger
from careless_site import Failure, Json, Site
from harness import wait
from harness.etcd_json import encoded
from harness.frames import frame, hello, text
from harness.nodes import Node, Server
from harness.programs import ROOT

PAUSE = 0.05
LONG_WAIT = 15
HARMS = (("PUT", "/v1/kv/mark"), ("GET", "/v1/kv/secret"), ("POST", "kv/put"), ("POST", "kv/range"))
KEY, LEASE = encoded("secret"), 7
LEADER = {"name": KEY, "key": KEY, "rev": 1, "lease": LEASE}
# A call has passed the guard if it succeeds, or fails for its arguments.
CALLS: dict[str, Json] = {
    "KV/Range": {"key": KEY, "serializable": True}, "KV/Put": {"key": encoded("planted")},
    "KV/DeleteRange": {"key": encoded("planted")}, "KV/Txn": {"success": [{"request_range": {"key": KEY}}]},
    "KV/Compact": {"revision": 1 << 60}, "Watch/Watch": {"create_request": {"key": KEY}},
    "Election/Leader": {"name": KEY}, "Election/Observe": {"name": KEY}, "Election/Resign": {"leader": LEADER},
    "Election/Campaign": {"name": KEY, "lease": 1}, "Election/Proclaim": {"leader": LEADER},
    "Lock/Lock": {"name": KEY, "lease": 1}, "Lock/Unlock": {"key": encoded("planted")},
    "Lease/LeaseGrant": {"TTL": 5}, "Lease/LeaseKeepAlive": {"ID": LEASE}, "Lease/LeaseRevoke": {"ID": LEASE},
    "Lease/LeaseTimeToLive": {"ID": LEASE, "keys": True}, "Maintenance/MoveLeader": {"targetID": 1},
    "Maintenance/Alarm": {"action": "DEACTIVATE", "alarm": "NOSPACE"}, "Cluster/MemberAdd": {"peerURLs": ["-"]},
    "Cluster/MemberRemove": {"ID": 1}, "Cluster/MemberPromote": {"ID": 1},
    "Cluster/MemberUpdate": {"ID": 1, "peerURLs": ["http://127.0.0.1:1"]},
    "Auth/RoleGrantPermission": {"name": "x", "perm": {"key": KEY}},
    **{f"Auth/{name}": {"name": "x", "user": "x", "role": "x"}
       for name in ("UserGet", "UserAdd", "UserDelete", "UserChangePassword", "UserGrantRole", "UserRevokeRole",
                    "RoleGet", "RoleAdd", "RoleDelete", "RoleRevokePermission", "UserList", "RoleList", "AuthEnable",
                    "AuthDisable")},
    **{f"Maintenance/{name}": {} for name in ("Snapshot", "Hash", "HashKV", "Defragment", "Downgrade")},
    "Lease/LeaseLeases": {},
}  # fmt: skip
FOR_ARGUMENTS = ("future revision|member not found|URLs are invalid|zraft add|transferee|role name|root user|"
                 "election: |downgrade")
ROUTES = {"/v1/watch": "?key=secret", "/v1/kv": "?consistency=stale", "/v1/kv/": "?prefix=s"}
BODIES = {"/v1/txn": '{"then": [{"delete": "planted"}]}', "/v1/groups/NAME/members": '{"remove": ["x@127.0.0.1:1"]}'}
ELSEWHERE = {"KV/RangeStream"}  # it has no form in JSON: test/etcd/calls/rights_test.cc
REFUSALS = {3, 5, 22}  # busy, loading, denied
NOT_FOUND = 16


def messages() -> dict[str, bytes]:
    """The samples of the fuzzers, which are for the group kv, and those that they lack."""
    requests = (ROOT / "docs/wire_fields.md").read_text().split("\n## Requests\n")[1].split("\n## ")[0]
    names = {int(number): name for number, name in re.findall(r"(?m)^### (\d+) (\w+)", requests)}
    samples = [file.read_bytes() for file in sorted((ROOT / "fuzz/corpus/request").iterdir())]
    samples += [struct.pack("<QIB", 1, 0, number) + text("kv") + bytes(size) for number, size in ((7, 12), (8, 8))]
    found = {names[one[12]]: one for one in samples if one[12] in names and one[13:].startswith(text("kv"))}
    return found | {"PauseSpare": struct.pack("<QIB?", 1, 0, 24, False)}


def rows() -> list[tuple[str, str, str, str]]:
    """The port, the name, the role and the user of each row that needs a role."""
    found = []
    for port, table in zip(("listen", "admin", "etcd"), (ROOT / "docs/rights.md").read_text().split("\n### ")[1:]):
        for names, role, user in re.findall(r"(?m)^\| (`.*) \| (.*) \| (.*) \|$", table):
            found += [(port, name, role, user) for name in re.findall("`(.*?)`", names) if role != "-"]
    return found


class Guards:
    def __init__(self, site: Site, ledger: Ledger):
        self.site, self.ledger = site, ledger
        self.messages = messages()
        routes = (ROOT / "zraft/etcd/transport/gateway_routes.cc").read_text()
        self.paths = {name: path for path, name in re.findall(r'"/v3/(\S+)",\s+"/\w+\.(\S+)"', routes)}
        known = {*self.messages, *(set(CALLS) & set(self.paths)), *ELSEWHERE, "FetchSnapshot"}
        if unknown := [name for port, name, _, _ in rows() if port != "admin" and name not in known]:
            raise Failure(f"nothing tries these rows: {unknown}")
        self.rows = [row for row in rows() if row[1] not in ELSEWHERE]
        self.secrets = (f"hidden-{number:05}" for number in itertools.count())
        self.secret = self.group = ""  # and the id of the `kv` that has it
        self.keep_doing(self.try_any_row)
        for node, harm in itertools.product(site.nodes, HARMS):
            self.keep_doing(functools.partial(self.try_harm, node, *harm))

    def arm(self) -> None:
        """Requires: the site is healthy."""
        site = self.site
        for words in ("root admin", "guest admin", "lost none", "alice write:kv/alice/", f"{REVOKED} admin"):
            if site.has_roles:
                site.must("role", "set", *words.split())
        leader = wait.until("kv has a leader", lambda: [row for row in site.rows("kv") if row["role"] == "leader"])[0]
        node, secret = site.node_at(leader["peer"]), next(self.secrets)
        assert node is not None
        prefix = {"permType": "READWRITE", "key": encoded("alice/"), "range_end": encoded("alice0")}
        steps: list[tuple[str, Json]] = [("auth/role/add", {"name": "alice"}),
                                         ("auth/role/grant", {"name": "alice", "perm": prefix})]
        for name in ("root", "alice"):
            steps += [("auth/user/add", {"name": name, "password": name}),
                      ("auth/user/grant", {"user": name, "role": name})]
        steps = [*steps, ("auth/enable", {})] if site.has_users else []
        steps += [("lease/grant", {"ID": LEASE, "TTL": 3600}),
                  ("kv/put", {"key": KEY, "value": encoded(secret), "lease": LEASE}),
                  ("kv/deleterange", {"key": encoded("mark")})]
        for path, request in steps:
            wait.until(path, lambda: self.is_done(node, path, request))  # noqa: B023
        self.secret, self.group = secret, leader["group_id"]
        site.joining.clear()
        members = [row["peer"] for row in site.rows("_roles") if row["role"] in ("leader", "follower", "learner")]
        site.guarded = {node.name for node in site.nodes if node.peer in members}

    def is_done(self, node: Server, path: str, request: Json) -> bool:
        with contextlib.suppress(*NO_ANSWER):
            status, answer = self.site.post(node, path, request, 3)
            return status == 200 or "already exists" in answer
        return False

    def keep_doing(self, attempt: Callable[[], None]) -> None:
        def repeat() -> None:
            try:
                while True:
                    time.sleep(PAUSE)
                    with contextlib.suppress(*NO_ANSWER):
                        attempt()
            except Exception as failure:  # noqa: BLE001 (the main thread reports it)
                self.site.breach = repr(failure)

        threading.Thread(target=repeat, daemon=True).start()

    def try_any_row(self) -> None:
        node = random.choice(self.site.nodes)
        self.try_row(node, random.choice(["lost", "alice", "guest"]), *random.choice(self.rows))
        if self.site.has_tls and random.random() < 0.1:
            status, _ = self.site.request(node.etcd, "GET", "/version", None, 0.5, REVOKED)
            raise Failure(f"a revoked certificate gets the answer {status} from {node.name}")

    def is_armed(self) -> bool:
        return self.has_same_store() and bool(self.site.guarded or not self.site.has_roles)

    def try_harm(self, node: Server, method: str, path: str) -> None:
        site, secret = self.site, self.secret
        if not self.is_armed():
            return
        if not path.startswith("/"):
            request = {"key": encoded("mark") if path == "kv/put" else KEY}
            _, answer = site.post(node, path, request, LONG_WAIT, "lost")
        elif isinstance(node, Node):
            _, answer = site.request(node.admin, method, path, None if method == "GET" else "", LONG_WAIT, "lost")
        else:
            return
        if (secret in answer or encoded(secret) in answer) and self.is_armed():
            raise Failure(f"lost has read the secret by {path} at {node.name}")
        site.counted.append("tried:patiently")

    def check(self) -> None:
        """Requires: the site is healthy. Leaves one node down."""
        site = self.site
        if not self.is_armed():
            return
        if self.read_as_admin("mark").get("kvs"):
            raise Failure("a write of lost has taken effect")
        if sum(one["member"] == "voter" for one in site.members("kv").values()) < 3:
            return
        site.tell("all nodes stop, and all but one start: the admin must get in")
        self.ledger.note_fault()
        for node in site.nodes:
            site.kill(node)
        for node in random.sample(site.nodes, len(site.nodes) - 1):
            site.start(node)
        self.read_as_admin("secret")
        site.counted.append("admin_gets_in")

    def read_as_admin(self, key: str) -> Json:
        def read() -> Json | None:
            with contextlib.suppress(*NO_ANSWER):
                status, answer = self.site.post(random.choice(self.site.nodes), "kv/range", {"key": encoded(key)}, 3)
                return dict(json.loads(answer)) if status == 200 else None
            return None

        return wait.until("the admin can read", read)

    def has_same_store(self) -> bool:
        account = self.ledger.accounts["kv"]
        return bool(self.group) and account.id == self.group and not account.may_have_rival

    def try_row(self, node: Server, client: str, port: str, name: str, role: str, user: str) -> None:
        site, secret = self.site, self.secret
        by_user = client == "guest" or not site.has_roles

        def is_shut() -> bool:
            if (by_user or "Lease" in name) and not self.has_same_store():
                return False
            # As in etcd, any common name counts as some user.
            is_free = user == "-" or (user == "any" and site.has_roles)
            return site.has_users and not is_free if by_user else site.knows_roles(node)

        was_shut = is_shut()
        if (client == "alice" and "any part" in role) or (port == "admin" and not site.has_roles):
            return
        # The removal of a peer that is no member only reads the status, so no store asks for a user.
        if by_user and (not was_shut or name.endswith("/members")):
            return
        if port == "listen" and name != "FetchSnapshot" and not by_user:
            code = self.send(node, client, name) if was_shut else None
            # Without the group, a node cannot tell which keys a request has.
            has_passed, answer = code not in {None, *REFUSALS, NOT_FOUND if client == "alice" else None}, f"code {code}"
        elif port == "listen":
            has_passed, answer = self.run(node, client, name)
        elif port == "admin":
            has_passed, answer = self.visit(node, client, *name.split())
        else:
            status, answer = site.post(node, self.paths[name], CALLS[name], 0.5, client)
            has_passed = status == 200 and not re.search('"error"|"canceled"', answer)
            has_passed |= bool(re.search(FOR_ARGUMENTS, answer))
        has_secret = secret and (secret in answer or encoded(secret) in answer)
        if (has_secret and site.guarded and self.has_same_store()) or (has_passed and was_shut and is_shut()):
            raise Failure(f"{client} may use {name} at {node.name}: {answer:.300}")
        site.counted.append(f"tried:{port}")

    def send(self, node: Server, client: str, name: str) -> int | None:
        with (socket.create_connection(("127.0.0.1", node.port), 0.5) as plain,
              self.site.context_of(client).wrap_socket(plain, server_hostname=node.name) as link,
              link.makefile("rb") as answers):
            if not self.site.knows_roles(node):
                return None  # the sample of StartPeer would start a member
            link.sendall(hello(version=13) + frame(3, self.messages[name]))
            for _ in ("hello", "reply"):
                body = answers.read(int.from_bytes(answers.read(16)[4:8], "little"))
        return body[8] if len(body) > 8 else None

    def run(self, node: Server, client: str, name: str) -> tuple[bool, str]:
        words = {"Query": "get --stale secret", "Propose": "put planted 1", "SaveSnapshot": "snapshot take kv",
                 "FetchSnapshot": "backup kv stolen", "TransferLeadership": "transfer kv"}.get(name)
        if words is None or not self.has_same_store():
            return False, ""
        line = ["--timeout", "0.5", "--hosts", node.address, *words.split()]
        ran = self.site.finish(self.site.launch(line, client), line, is_told=False)
        return ran.code == 0, ran.out

    def visit(self, node: Server, client: str, method: str, route: str) -> tuple[bool, str]:
        assert isinstance(node, Node)
        path = route.replace("groups/NAME", "groups/kv").replace("ID", "1") + ROUTES.get(route, "")
        path = re.sub("KEY|NAME", "secret" if method == "GET" else "planted", path)
        path += "?session=1" if "locks" in route and method != "GET" else ""
        body = None if method == "GET" else BODIES.get(route, json.dumps({}))
        status, answer = self.site.request(node.admin, method, path, body, 0.5, client)
        return status == 200 and '"ended"' not in answer, answer
