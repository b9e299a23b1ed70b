# SPDX-License-Identifier: Apache-2.0
#
# The store of real nodes (docs/capacity.md): `zraft store` and its settings, a full store in each protocol, and
# counted revisions at a new member and after a restore.
import json
import re
import subprocess
import unittest

import wait
from admin_port import AdminTest
from processes import GROUP, free_ports

MIB = 1 << 20
VALUE = "v" * 100_000  # ten of them fill a quota of 1 MiB


class Store(AdminTest):
    def start_node(self):
        node = self.add_nodes(1)[0]
        node.admin_port, etcd_port = free_ports(2)
        node.admin, node.etcd = f"127.0.0.1:{node.admin_port}", f"127.0.0.1:{etcd_port}"
        node.start()
        return node

    def setUp(self):
        super().setUp()
        self.node = self.start_node()
        self.in_json("create", GROUP, self.node.peer, "--revisions", "counted")

    def in_json(self, *arguments):
        return json.loads(self.expect(None, 0, "--timeout", str(wait.PATIENCE), "--output", "json", *arguments).stdout)

    def etcdctl(self, *arguments):
        command = ["etcdctl", "--endpoints", self.node.etcd, "--command-timeout", f"{wait.PATIENCE}s", *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=2 * wait.PATIENCE, check=False)

    def metrics(self):
        text = self.ask(self.node, "GET", "/metrics")[1]
        return {name: int(size) for name, size in re.findall(r'(?m)^zraft_store_(\w+){group="kv"} (\d+)$', text)}

    def token(self, group):
        return int(self.expect(None, 0, "--group", group, "lock", "job", "--", "printenv", "ZRAFT_TOKEN").stdout)

    def test_each_setting_is_shown_and_a_bad_one_changes_nothing(self):
        new = self.in_json("store")
        self.assertGreater(new["quota_bytes"], 0)
        self.assertEqual(new, {
            "revisions": "counted", "revision": 1, "compacted": -1, "keys": 0, "data_bytes": 0, "history_bytes": 0,
            "quota_bytes": new["quota_bytes"], "is_default_quota": True, "retention": "default", "retention_amount": 0})
        self.expect("ok\n", 0, "put", "a", "1")
        self.assertRegex(self.expect(None, 0, "store", GROUP, "--quota", "8.0Gi").stdout,
                         r"^revision +2 \(counted\)\nkeys +1\ndata +114 B\nquota +8.0 GiB\nhistory +\d+ B\n"
                         r"retention +default: a quarter of the quota\n$")
        for option, value, kind, amount, text in (
                ("--retention-age", "8h", "age", 8 * 3600, "8h"),
                ("--retention-revisions", "1000", "revisions", 1000, "1000 revisions"),
                ("--retention-size", "512M", "size", 512 * MIB, "512.0 MiB"),
                ("--retention", "default", "default", 0, "default"),
                ("--retention", "off", "off", 0, "off")):
            self.assertRegex(self.expect(None, 0, "store", option, value).stdout, f"retention +{text}")
            shown = self.in_json("store")
            self.assertEqual((shown["retention"], shown["retention_amount"], shown["quota_bytes"], shown["revision"]),
                             (kind, amount, 8192 * MIB, 2))
        for words in ("--quota 5", "--quota -1G", "--retention-age 8", "--retention-revisions 0", "--retention on",
                      "--retention-age 1h --retention-size 1G"):
            self.assertIn(words.split()[0], self.expect("", 2, "store", *words.split()).stderr)
        self.assertEqual(self.in_json("store"), shown)
        shown = self.in_json("store", "--quota", "default")
        self.assertEqual((shown["is_default_quota"], shown["retention"]), (True, "off"))

        on_disk = ("create", "disk", self.node.peer, "--backend", "rocksdb")
        self.assertIn("rocksdb has no revisions", self.expect("", 2, *on_disk, "--revisions", "counted").stderr)
        self.in_json(*on_disk)
        for words in ((), ("--quota", "1G")):
            self.assertIn("needs the backend memory", self.expect("", 5, "store", "disk", *words).stderr)

    def test_a_benchmark_notices_the_puts_that_a_full_store_refuses(self):
        self.in_json("store", "--quota", "1M")
        # The put before the measurement fits, and then there is no room for a second key.
        measured = self.in_json("bench", "--keys", "1000000", "--value-bytes", "600000", "--clients", "1",
                                "--seconds", "2")
        self.assertGreater(measured["errors"], measured["operations"])
        self.assertIn("quota", self.expect("", 5, "bench", "--op", "watch", "--value-bytes", "600000").stderr)

    def test_a_full_store_refuses_each_protocol_until_a_key_is_deleted(self):
        self.in_json("store", "--quota", "1M")
        for number in range(10):
            self.assertEqual(self.ask(self.node, "PUT", f"/v1/kv/key{number}", VALUE)[0], 200)
        refused = self.expect(None, 5, "--output", "json", "put", "command", VALUE)
        self.assertEqual(json.loads(refused.stdout)["error"], "no_space")
        status, body = self.ask(self.node, "PUT", "/v1/kv/http", VALUE)
        self.assertEqual((status, json.loads(body)["error"]), (507, "no_space"))
        self.assertIn("etcdserver: mvcc: database space exceeded", self.etcdctl("put", "etcd", VALUE).stderr)
        self.assertIn("has reached its quota", self.expect(None, 5, "lock", "x" * 60_000, "--", "true").stderr)
        wait.until("the node warns", lambda: re.search("WARNING .* the store uses .* quota", self.node.log()))

        self.expect(VALUE + "\n", 0, "get", "key0")
        self.expect("ok\n", 0, "put", "key0", VALUE.upper())
        full = self.in_json("store")
        self.assertEqual((full["keys"], full["revision"], full["quota_bytes"]), (10, 12, MIB))
        self.assertGreater(full["history_bytes"], len(VALUE))
        sizes = {name: full[name] for name in ("data_bytes", "history_bytes", "quota_bytes")}
        wait.until(f"the metrics are {sizes}", lambda: self.metrics() == sizes)

        self.expect("ok\n", 0, "del", "key0")
        self.expect("ok\n", 0, "put", "command", VALUE)
        self.assertEqual(self.ask(self.node, "DELETE", "/v1/kv/key1")[0], 200)
        self.assertEqual(self.ask(self.node, "PUT", "/v1/kv/http", VALUE)[0], 200)
        self.assertEqual(self.etcdctl("del", "key2").stdout, "1\n")
        self.assertEqual(self.etcdctl("put", "etcd", VALUE).stdout, "OK\n")
        self.assertEqual(self.in_json("store")["revision"], 18)

    def test_a_new_member_and_a_restored_group_go_on_counting(self):
        self.expect("ok\n", 0, "put", "a", "1")
        before = self.in_json("store", "--quota", "64M", "--retention-age", "8h")
        self.in_json("snapshot", "take", GROUP)
        added = self.start_node()
        self.in_json("add", GROUP, added.peer)
        self.in_json("remove", GROUP, self.node.peer)
        self.assertEqual(self.in_json("store"), before)
        self.assertEqual(self.in_json("put", "b", "2")["version"], 3)

        file = str(self.place / "kv.bak")
        self.assertEqual(self.in_json("backup", GROUP, file)["backend"], "memory-counted")
        token_after_backup = self.token(GROUP)
        self.in_json("restore", file, "--group", "copy", self.node.peer)
        restored = self.in_json("store", "copy")
        for name in ("revisions", "quota_bytes", "is_default_quota", "retention", "retention_amount"):
            self.assertEqual(restored[name], before[name], name)
        self.assertEqual(self.in_json("--group", "copy", "get", "b")["version"], 3)
        self.assertEqual(self.in_json("--group", "copy", "put", "c", "3")["version"], restored["revision"] + 1)
        self.assertGreater(self.token("copy"), token_after_backup)


if __name__ == "__main__":
    unittest.main(verbosity=2)
