# SPDX-License-Identifier: Apache-2.0
#
# `zraft backup --continuous` to a directory, and restores from it. test/suites/archive has the bucket, and faults.
import base64
import json
import re
import shutil
import subprocess
import time
import unittest

import wait
from etcd_cluster_test import READY, EtcdClusterTest
from harness import etcd_json
from harness.archivers import Archiver
from harness.ports import free_address
from harness.programs import ROOT
from processes import GROUP, SystemTest, kill_together
from sqlite_test import TOTALS, SqliteExample


class WithArchive(SystemTest):
    def start_archiver(self, group=GROUP, *flags):
        self.archive = self.place / "archive"
        hosts = ",".join(node.address for node in self.nodes)
        archiver = Archiver(self.place, self.archive, hosts, ["--interval", "100ms", *flags])
        self.addCleanup(archiver.kill)
        archiver.start()
        archiver.catch_up(group)
        return archiver

    def restore(self, status, *words):
        return self.expect(None, status, "restore", str(self.archive), *map(str, words))

    def inspect(self, status=0):
        return json.loads(self.expect(None, status, "backup", "inspect", str(self.archive), "--output", "json").stdout)


class Store(WithArchive):
    def test_keys_leases_and_users_return_after_a_mistake_and_revisions_go_on_above_it(self):
        nodes = self.add_nodes(3)
        nodes[0].etcd = free_address()
        for node in nodes:
            node.start()
        peers = [node.peer for node in nodes]
        self.expect(None, 0, "create", GROUP, *peers, "--revisions", "counted")

        def call(path, **request):
            return etcd_json.call(nodes[0].etcd, path, **request)

        def state():
            users = call("auth/user/list").get("users")
            return call("kv/range", **etcd_json.ALL).get("kvs"), call("lease/leases").get("leases"), users

        archiver = self.start_archiver()
        call("lease/grant", ID=7, TTL=600)
        call("auth/user/add", name="alice", password="secret")
        call("kv/put", key="YQ==", value=base64.b64encode(b"large" * 20_000).decode(), lease=7)
        revision = call("kv/put", key="Yg==", value="Mg==")["header"]["revision"]
        before, moment = state(), time.time()
        archiver.catch_up()
        call("auth/user/delete", name="alice")
        call("lease/revoke", ID=7)
        highest = int(call("kv/deleterange", **etcd_json.ALL)["header"]["revision"])
        archiver.catch_up()

        told = self.restore(0, "--group", "copy", "--at", f"@{moment}", "--dry-run", *peers)
        self.assertIn("Nothing was changed", told.stdout)
        self.assertRegex(told.stderr, r'takes "@[\d.]+" as 20\d\d-.* (UTC|[+-]\d\d:\d\d)')
        for _ in range(2):
            self.restore(0, "--group", "copy", "--from", GROUP, "--revision", revision, "--if-needed", *peers)
        self.expect("2\n", 0, "--group", "copy", "get", "b")
        self.expect(None, 1, "get", "b")
        archiver.catch_up("copy")
        self.assertIn("the nearest is", self.restore(5, "--group", GROUP, "--revision", highest + 1, *peers).stderr)

        self.expect(None, 0, "destroy", GROUP)
        self.restore(0, "--group", GROUP, "--at", f"@{moment}", *peers)
        wait.until("the keys are back", lambda: etcd_json.count(nodes[0].etcd) == 2)
        self.assertEqual(state(), before)
        self.assertGreater(int(call("kv/put", key="Yw==", value="Mw==")["header"]["revision"]), highest)
        self.assertGreater(etcd_json.watch(nodes[0].etcd, highest, highest)[0], highest)
        wait.until("it has both groups kv", lambda: sum(len(one["ranges"]) for one in self.inspect()["groups"]) == 3)
        self.assertEqual(archiver.stop(), 0)
        self.assertEqual([(one["group"], one["ended"]) for one in self.inspect()["groups"]],
                         [("copy", False), (GROUP, True), (GROUP, False)])

    def test_a_damaged_object_is_named_and_the_states_before_it_remain(self):
        node, = self.add_nodes(1)
        node.start()
        self.expect(None, 0, "create", GROUP, node.peer, "--backend", "rocksdb")
        archiver = self.start_archiver()
        for value in "123":
            self.expect("ok\n", 0, "put", "key", value)
            archiver.catch_up()
        rules = (ROOT / "deploy/archive_alerts.yml").read_text()
        served = {name.split("{")[0] for name in archiver.metrics()}
        self.assertLessEqual(set(re.findall(r"\bzraft_\w+", rules)), served)
        node.kill()
        wait.until("the lag grows", lambda: archiver.metrics()["zraft_archive_lag_seconds"] > 0.5)
        node.start()
        archiver.catch_up()
        self.restore(0, "--group", "newest", "--from", GROUP, node.peer)
        archiver.catch_up("newest")
        self.expect("ok\n", 0, "put", "later", "4")
        self.assertEqual(archiver.stop(), 0)
        again = self.restore(0, "--group", "newest", "--from", GROUP, "--if-needed", node.peer).stdout
        self.assertEqual(again, "the group newest exists already, and was not restored again\n")
        self.expect("3\n", 0, "--group", "newest", "get", "key")
        self.assertIn("no revisions", self.restore(5, "--group", GROUP, "--revision", 1, node.peer).stderr)

        last = max(self.archive.glob("log/*/*"))
        last.unlink()
        self.assertEqual([one["object"] for one in self.inspect(6)["damage"]], [str(last)])
        refusal = self.restore(6, "--group", "other", "--from", GROUP, node.peer).stderr
        self.assertIn(f"{last} is missing", refusal)
        index = re.search(r"--index (\d+)", refusal)[1]
        told = self.restore(0, "--group", "other", "--from", GROUP, "--index", f"00{index}", node.peer).stdout
        self.assertIn(f"at index {index}:", told)

    def test_a_revision_needs_only_one_of_the_full_backups_before_it(self):
        node, = self.add_nodes(1)
        node.start()
        self.expect(None, 0, "create", GROUP, node.peer, "--revisions", "counted")
        archiver = self.start_archiver(GROUP, "--every", "1s")
        for value in (1, 2):
            self.expect("ok\n", 0, "put", "key", str(value))
            wait.until("a backup follows", lambda earlier=value: len(list(self.archive.glob("full/*.bak"))) > earlier)
        self.assertEqual(archiver.stop(), 0)
        sorted(self.archive.glob("full/*"))[1].unlink()
        for revision in (2, 3):
            self.restore(0, "--group", f"at{revision}", "--revision", revision, node.peer)
            self.expect(f"{revision - 1}\n", 0, "--group", f"at{revision}", "get", "key")

    def test_another_cluster_does_not_continue_the_archive(self):
        first, second = self.add_nodes(2)
        for node in (first, second):
            node.flags = ["--cluster", f"of-{node.name}"]
            node.start()
            self.expect(None, 0, "--hosts", node.address, "create", GROUP, node.peer)
        self.nodes = [first]
        self.assertEqual(self.start_archiver().stop(), 0)
        self.nodes = [first, second]
        archiver = Archiver(self.place, self.archive, second.address, ["--keep-for", "1s"])
        self.addCleanup(archiver.kill)
        archiver.start()
        wait.until("it refuses the node", lambda: archiver.metrics()["zraft_archive_silent_nodes"])
        self.assertEqual([one["ended"] for one in self.inspect()["groups"]], [False])

    def test_a_file_for_etcd_tells_its_revision_and_how_to_pass_all_others(self):
        node, = self.add_nodes(1)
        node.start()
        self.expect(None, 0, "create", GROUP, node.peer)
        archiver = self.start_archiver()
        self.expect("ok\n", 0, "put", "key", "1")
        version = json.loads(self.expect(None, 0, "get", "key", "--output", "json").stdout)["version"]
        archiver.catch_up()
        self.expect(None, 0, "destroy", GROUP)
        self.restore(0, "--group", GROUP, node.peer)
        self.expect("ok\n", 0, "put", "key", "2")
        highest = json.loads(self.expect(None, 0, "get", "key", "--output", "json").stdout)["version"]
        wait.until("it has both groups", lambda: sum(len(one["ranges"]) for one in self.inspect()["groups"]) == 2)
        file = self.place / "moment.db"
        told = json.loads(self.restore(0, "--revision", version, "--etcd-snapshot", file, "--output", "json").stdout)
        self.assertEqual(told["revision"], version)
        self.assertGreater(told["revision"] + told["bump_revision"], highest)

    def test_an_archive_of_the_first_format_is_restored(self):
        """Its second archiver was killed before an index counted its last write."""
        node, = self.add_nodes(1)
        node.start()
        self.archive = ROOT / "test/system/data/archive_1"
        self.assertEqual(len(self.inspect()["groups"]), 2)
        full, = self.archive.glob("full/*-kv.bak")
        both = self.expect(None, 5, "backup", "inspect", str(self.archive), str(full))
        self.assertIn("memory-counted", both.stdout)
        at = ["--at", "2027-01-09 15:27:32 UTC"]
        for number, (value, *flags) in enumerate([("3", "kv"), ("0", "kv", "--revision", 2), ("1", "kv", *at),
                                                  ("2", "disk"), ("1", "disk", *at)]):
            self.restore(0, "--group", f"copy{number}", "--from", *flags, node.peer)
            self.expect(f"{value}\n", 0, "--group", f"copy{number}", "get", "key")

    def test_it_needs_the_rights_of_a_backup(self):
        node, = self.add_nodes(1)
        certs = self.place / "certs"
        self.expect(None, 0, "certs", "create", str(certs), node.peer, "--client", "client", "--client", "reader")

        def tls(name, dash="-"):
            files = {"ca": "ca.crt", "cert": f"{name}.crt", "key": f"{name}.key"}
            return [f"--tls{dash}{kind}={certs / file}" for kind, file in files.items()]

        node.flags = tls(node.name, "_")
        node.start()
        self.expect(None, 0, *tls("client"), "create", GROUP, node.peer)
        self.expect(None, 0, *tls("client"), "role", "set", "client", "admin")
        self.expect(None, 0, *tls("client"), "role", "set", "reader", "read")
        archiver = self.start_archiver(GROUP, *tls("reader"))
        archiver.catch_up("_roles")
        self.expect(None, 0, *tls("client"), "role", "set", "reader", "write:kv")
        self.expect(None, 0, *tls("client"), "put", "key", "value")
        wait.until("it is refused", lambda: "may not read the log" in node.log())
        self.assertFalse(archiver.has_all_until(time.time() - 0.001, GROUP))


class OnDisk(WithArchive, SqliteExample):
    locals().update({name: None for name in dir(SqliteExample) if name.startswith("test_")})

    def test_a_database_returns_to_a_moment_on_other_nodes(self):
        nodes = self.begin()
        archiver = self.start_archiver("sql")
        self.write(nodes[0])
        rows, moment = self.rows, time.time()
        archiver.catch_up("sql")
        self.write(nodes[1])
        self.assertEqual(archiver.stop(), 0)
        kill_together(nodes)
        restored, self.rows = self.add(2), rows
        self.restore(0, "--group", "sql", "--at", f"@{moment}", *(node.peer for node in restored))
        self.write(restored[0])
        for node in restored:
            self.expect_all_rows_at(node)
        kill_together(restored)
        self.start(*restored)
        restored[0].send(TOTALS)
        self.assertEqual(restored[0].read(2), ["ok", f"{self.rows}|{self.rows}"])


class InEtcdsPlace(WithArchive, EtcdClusterTest):
    locals().update({name: None for name in dir(EtcdClusterTest) if name.startswith("test_")})

    def test_a_moment_becomes_a_snapshot_of_etcd(self):
        members = self.cluster(2, *self.flags_of_usual_certificate(), scheme="https")
        self.start_all(members)
        files = {"cert": "peer.crt", "key": "peer.key", "ca": "ca.crt"}
        archiver = self.start_archiver(GROUP, *(f"--tls-{kind}={self.place / name}" for kind, name in files.items()))
        for words in ("user add root:secret", "user grant-role root root", "auth enable"):
            self.assertEqual(members[0].run(*words.split()).returncode, 0)
        root = "--user=root:secret"
        revision = members[0].ask(root, "put", "key", "kept")["header"]["revision"]
        members[0].ask(root, "del", "--prefix", "")
        archiver.catch_up()
        kill_together(members)

        file = self.place / "moment.db"
        told = self.restore(0, "--revision", revision, "--etcd-snapshot", file).stdout
        self.assertRegex(told, rf"at revision {revision}\. .* --bump-revision 10+\d+ --mark-compacted")
        self.assertIn("exists already", self.restore(5, "--etcd-snapshot", file).stderr)
        for member in members:
            shutil.rmtree(member.data)
            subprocess.run(["etcdctl", "snapshot", "restore", file, f"--name={member.name}", member.flags[0],
                            f"--data-dir={member.data}", f"--initial-advertise-peer-urls={member.peer_url}"],
                           check=True, capture_output=True)
            member.start()
        for member in members:
            member.says(READY)
        self.assertEqual(members[1].ask(root, "get", "key")["kvs"][0]["mod_revision"], revision)
        self.assertNotEqual(members[1].run("get", "key").returncode, 0)
        wait.until("it archives the new cluster", lambda: len(self.inspect()["groups"]) == 2)


if __name__ == "__main__":
    unittest.main(defaultTest=["Store", "OnDisk", "InEtcdsPlace"], verbosity=2)
