# SPDX-License-Identifier: Apache-2.0
#
# The random requests of versions.py: all calls of etcd's JSON API that two servers with one member can answer alike.
# Few keys, leases and names make the requests meet.
import random
from collections.abc import Callable

from harness.etcd_json import Json, encoded

CALLERS = ("root", "root", "root", "alice", "alice", "alice", "nobody", "stranger")
KEYS = ("a", "a1", "a2", "a3", "b", "b1", "c")
LEASES = (1, 2, -3)
STREAMS = ("watch", "lease/keepalive")
READS = ("range", "get", "list", "status", "timetolive", "leases", "keepalive", "watch", "hash", "hashkv", "leader")


class Requests:
    def __init__(self, draw: random.Random, revision: int) -> None:
        self.draw = draw
        self.revision = revision
        self.lacks_space = False

    def note(self, request: Json, answer: Json) -> None:
        if "alarm" in request:
            self.lacks_space = request["action"] == "ACTIVATE"
        self.revision = max(self.revision, int(answer.get("header", {}).get("revision", 0)))

    @staticmethod
    def may_write(path: str) -> bool:
        return path.rpartition("/")[2] not in READS

    def some(self, chance: float, **fields: object) -> Json:
        return {name: value for name, value in fields.items() if self.draw.random() < chance}

    def key(self) -> str:
        return "" if self.draw.random() < 0.02 else encoded(self.draw.choice(KEYS))

    def keys(self) -> Json:
        return {"key": self.key()} | self.some(0.6, range_end=encoded(self.draw.choice((*KEYS, "b", "\0"))))

    def near(self) -> int:
        return self.revision + self.draw.randint(-6, 1)

    def lease(self) -> int:
        return self.draw.choice(LEASES)

    def range(self) -> Json:
        bounds = {f"{side}_{kind}_revision": self.near() for side in ("min", "max") for kind in ("mod", "create")}
        order = self.draw.choice(("NONE", "ASCEND", "DESCEND"))
        target = self.draw.choice(("KEY", "VERSION", "CREATE", "MOD", "VALUE"))
        usual = self.some(0.25, limit=self.draw.randint(1, 3), sort_order=order, sort_target=target)
        rare = self.some(0.1, revision=self.near(), keys_only=True, count_only=True, serializable=True)
        return self.keys() | usual | rare | self.some(0.05, **bounds)

    def put(self) -> Json:
        value = self.some(0.9, value=encoded(str(self.draw.randrange(1000))))
        usual = self.some(0.25, lease=self.lease(), prev_kv=True)
        return {"key": self.key()} | value | usual | self.some(0.05, ignore_value=True, ignore_lease=True)

    def delete(self) -> Json:
        return self.keys() | self.some(0.4, prev_kv=True)

    def comparison(self) -> Json:
        target, field, value = self.draw.choice((
            ("VERSION", "version", self.draw.randrange(3)), ("CREATE", "create_revision", self.near()),
            ("MOD", "mod_revision", self.near()), ("VALUE", "value", encoded("5")), ("LEASE", "lease", self.lease()),
        ))
        result = self.draw.choice(("EQUAL", "GREATER", "LESS", "NOT_EQUAL"))
        return self.keys() | {"target": target, field: value, "result": result}

    def txn(self, depth: int = 0) -> Json:
        kinds: dict[str, Callable[[], Json]] = {"range": self.range, "put": self.put, "delete_range": self.delete}
        if depth == 0:
            kinds["txn"] = lambda: self.txn(1)

        def branch() -> list[Json]:
            chosen = self.draw.choices(list(kinds), k=self.draw.randrange(3))
            return [{f"request_{kind}": kinds[kind]()} for kind in chosen]

        conditions = [self.comparison() for _ in range(self.draw.randrange(2))]
        return {"compare": conditions, "success": branch(), "failure": branch()}

    def account(self) -> tuple[str, Json]:
        """Changes only the user and the role bob."""
        name = self.draw.choice(("alice", "bob", "root", "none"))
        permission = self.keys() | {"permType": self.draw.choice(("READ", "WRITE", "READWRITE"))}
        password = self.draw.choice(({"password": "bob"}, {}, {"options": {"no_password": True}}))
        requests: list[tuple[str, Json]] = [
            ("user/add", {"name": "bob"} | password), ("user/add", {"name": ""}), ("user/delete", {"name": "bob"}),
            ("user/changepw", {"name": "bob", "password": "new"}), ("user/get", {"name": name}), ("user/list", {}),
            ("user/grant", {"user": "bob", "role": name}), ("user/revoke", {"name": "bob", "role": name}),
            ("role/add", {"name": "bob"}), ("role/add", {"name": ""}), ("role/delete", {"role": "bob"}),
            ("role/get", {"role": name}), ("role/list", {}), ("role/revoke", {"role": "bob"} | self.keys()),
            *[("role/grant", {"name": "bob", "perm": permission})] * 3, ("role/add", {"name": "bob"}), ("status", {}),
            ("authenticate", {"name": self.draw.choice(("bob", "none")), "password": self.draw.choice(("bob", ""))}),
        ]
        path, request = self.draw.choice(requests)
        return f"auth/{path}", request

    def operation(self) -> tuple[str, Json]:
        alarm = {"alarm": "NOSPACE", "memberID": 1}
        requests: list[tuple[str, Json]] = [
            ("maintenance/status", {}), ("maintenance/hash", {}), ("maintenance/alarm", {"action": "GET"}),
            ("maintenance/hashkv", self.some(0.5, revision=self.near())),
            ("maintenance/alarm", alarm | {"action": self.draw.choice(("ACTIVATE", "DEACTIVATE", "DEACTIVATE"))}),
            ("maintenance/transfer-leadership", {"targetID": 1}), ("cluster/member/list", {}),
            ("cluster/member/remove", {"ID": 1}), ("cluster/member/promote", {"ID": 1}),
            ("cluster/member/update", {"ID": 1, "peerURLs": ["http://127.0.0.1:1"]}),
            ("cluster/member/add", {"peerURLs": ["invalid"]}), ("election/leader", {"name": self.key()}),
            ("lock/unlock", {"key": self.key()}),
        ]
        return self.draw.choice(requests)

    def next(self) -> tuple[str, Json]:
        requests: list[tuple[int, tuple[str, Json]]] = [
            (20, ("kv/put", self.put())),
            (15, ("kv/range", self.range())),
            (15, ("kv/txn", self.txn())),
            (3, ("kv/deleterange", self.delete())),
            (2, ("kv/compaction", {"revision": self.near(), "physical": True})),
            (6, ("lease/grant", {"ID": self.lease(), "TTL": self.draw.choice((600, 600, 600, 10**10))})),
            (2, ("lease/revoke", {"ID": self.lease()})),
            (3, ("lease/keepalive", {"ID": self.lease()})),
            (3, ("lease/timetolive", {"ID": self.lease()} | self.some(0.5, keys=True))),
            (2, ("lease/leases", {})),
            (3, ("watch", {"create_request": self.keys() | self.some(0.3, start_revision=self.near(), watch_id=5)})),
            (14, self.account()),
            (12, self.operation()),
        ]
        return self.draw.choices([request for _, request in requests], [weight for weight, _ in requests])[0]
