# SPDX-License-Identifier: Apache-2.0
#
# etcd's users on real processes: tokens at every node, and the doors beside the etcd port.
import http.client
import json
import os
import signal
import ssl
import subprocess
import unittest
import urllib.error
import urllib.request

import etcd_cluster_test
import tls_test
import wait
from processes import GROUP, SystemTest, free_ports, kill_together

ROOT = "root:the secret of root"
ALICE = [
    ["user", "add", "alice:the secret of alice"],
    ["role", "add", "app"],
    ["role", "grant-permission", "app", "readwrite", "app/", "--prefix"],
    ["user", "grant-role", "alice", "app"],
]


def post(url, token="", context=None, **request):
    """The answer or the error in JSON."""
    try:
        asked = urllib.request.Request(url, json.dumps(request).encode(), {"Authorization": token})
        with urllib.request.urlopen(asked, timeout=wait.PATIENCE, context=context) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        with error:
            return json.load(error)


class InEtcdsPlace(SystemTest):
    cluster = etcd_cluster_test.EtcdClusterTest.cluster
    start_all = etcd_cluster_test.EtcdClusterTest.start_all

    def check_tokens(self, *flags):
        members = self.cluster(3, "--bcrypt-cost=4", "--log-level=debug", *flags)
        members[0].environment["GODEBUG"] = "http2debug=2"
        self.start_all(members)
        refused = self.zraft("get", "a", hosts=[f"localhost:{members[0].port}"])
        self.assertIn("serves only other nodes", refused.stderr)
        for words in (["user", "add", ROOT], *ALICE, ["auth", "enable", "-w", "simple"]):
            self.assertEqual(members[0].run(*words).returncode, 0)
        token = post(f"{members[0].url}/v3/auth/authenticate", name="alice", password="the secret of alice")["token"]

        members[0].ask("--user", ROOT, "get", "a")
        members[0].says("enabled authentication")
        members[0].says('header field "token" = (sensitive)')

        def put(member, key):
            return post(f"{member.url}/v3/kv/put", token, key=key).get("message", "done")

        for member in members:
            self.assertEqual((put(member, "YXBwLzE="), put(member, "YQ==")), ("done", "etcdserver: permission denied"))
        kill_together(members)
        self.start_all(members[1:])
        self.assertEqual([put(member, "YXBwLzE=") for member in members[1:]], ["done", "done"])
        self.assertIn("user name is empty", members[1].run("get", "app/1").stderr)
        metrics = urllib.request.urlopen(f"{members[1].url}/metrics", timeout=wait.PATIENCE).read()
        for written in (metrics, *(path.read_bytes() for path in self.place.rglob("*") if path.is_file())):
            self.assertFalse(b"the secret of" in written or token.encode() in written)

    def test_a_simple_token_outlasts_its_node_and_is_written_nowhere(self):
        self.check_tokens()

    def test_a_jwt_does_too(self):
        (self.place / "key").write_bytes(os.urandom(32))
        self.check_tokens(f"--auth-token=jwt,sign-method=HS256,priv-key={self.place / 'key'},ttl=10m")

    def test_a_jwt_changes_users_only_until_its_password_changes(self):
        (self.place / "key").write_bytes(os.urandom(32))
        [member] = self.cluster(1, f"--auth-token=jwt,sign-method=HS256,priv-key={self.place / 'key'}")
        self.start_all([member])
        for words in (["user", "add", ROOT], ["auth", "enable", "-w", "simple"]):
            self.assertEqual(member.run(*words).returncode, 0)
        token = post(f"{member.url}/v3/auth/authenticate", name="root", password="the secret of root")["token"]
        told = [post(f"{member.url}/v3/auth/user/{change}", token, name=name, password="new").get("message", "done")
                for change, name in (("add", "first"), ("changepw", "root"), ("add", "second"))]
        self.assertEqual(told, ["done", "done", "etcdserver: revision of auth store is old"])
        post(f"{member.url}/v3/lease/grant", token, ID=7, TTL=600)
        for call in ("revoke", "timetolive", "leases", "keepalive"):
            answer = post(f"{member.url}/v3/lease/{call}", token, ID=7)
            self.assertIn("revision of auth store is old", str(answer), call)

    def test_a_member_that_lags_takes_no_jwt_with_an_old_password(self):
        (self.place / "key").write_bytes(os.urandom(32))
        members = self.cluster(3, "--bcrypt-cost=4", f"--auth-token=jwt,sign-method=HS256,priv-key={self.place}/key")
        self.start_all(members)
        other, lagging = members[:2]
        for words in (["user", "add", ROOT], ["auth", "enable", "-w", "simple"]):
            self.assertEqual(other.run(*words).returncode, 0)
        token = post(f"{other.url}/v3/auth/authenticate", name="root", password="the secret of root")["token"]
        wait.until("it has the lease", lambda: "ID" in post(f"{lagging.url}/v3/lease/grant", token, ID=7, TTL=600))
        connection = http.client.HTTPConnection(lagging.url.removeprefix("http://"), timeout=wait.PATIENCE)
        self.addCleanup(connection.close)
        connection.connect()
        lagging.process.send_signal(signal.SIGSTOP)
        try:
            wait.until("the password has changed", lambda: "is old" in str(
                post(f"{other.url}/v3/auth/user/changepw", token, name="root", password="new")))
            connection.request("POST", "/v3/lease/revoke", json.dumps({"ID": 7}), {"Authorization": token})
        finally:
            lagging.process.send_signal(signal.SIGCONT)
        self.assertIn("revision of auth store is old", connection.getresponse().read().decode())

    def test_a_jwt_keeps_working_when_the_majority_has_just_been_lost(self):
        (self.place / "key").write_bytes(os.urandom(32))
        members = self.cluster(3, "--bcrypt-cost=4", f"--auth-token=jwt,sign-method=HS256,priv-key={self.place}/key")
        self.start_all(members)
        for words in (["user", "add", ROOT], ["auth", "enable", "-w", "simple"]):
            self.assertEqual(members[0].run(*words).returncode, 0)
        token = post(f"{members[0].url}/v3/auth/authenticate", name="root", password="the secret of root")["token"]
        self.assertIn("hash", post(f"{members[0].url}/v3/maintenance/hashkv", token))
        kill_together(members[1:])
        self.assertIn("hash", post(f"{members[0].url}/v3/maintenance/hashkv", token))


class BesideZraftsClients(SystemTest):
    create_certs, files, be, flags = (getattr(tls_test.Tls, name) for name in ("create_certs", "files", "be", "flags"))

    def setUp(self):
        super().setUp()
        self.certs = self.place / "certs"
        self.addCleanup(self.be, None)
        nodes = self.add_nodes(3)
        self.create_certs(*(node.name for node in nodes), "--client", "root", "--client", "alice", "--client", "bob")
        for node in nodes:
            node.flags = [*self.flags(node.name), "--etcd_bcrypt_cost", "4", "--shards", "2"]
            node.admin, node.etcd = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.be("bob")
        self.start_nodes(nodes)
        self.expect(None, 0, "put", "secret", "value")
        for words in (["user", "add", "root", "--no-password"], *ALICE):
            self.etcdctl("bob", *words)

    def etcdctl(self, user, *words):
        files = [f"--{flag}={file}" for flag, file in zip(("cacert", "cert", "key"), self.files(user))]
        command = ["etcdctl", f"--endpoints=https://{self.nodes[1].etcd}", *files, *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=wait.PATIENCE, check=True).stdout

    def is_denied(self, *words):
        ran = self.zraft(*words)
        return ran.returncode != 0 and "etcd's authentication is on" in ran.stderr

    def test_the_native_port_gives_a_user_what_the_etcd_port_does(self):
        self.etcdctl("bob", "auth", "enable")
        backup = str(self.place / "backup")
        for user in ("bob", "alice", "n1"):
            self.be(user)
            for words in (["get", "secret"], ["put", "secret", "v"], ["watch", "secret"], ["backup", GROUP, backup]):
                self.assertTrue(self.is_denied(*words), (user, words))
        self.assertTrue(self.is_denied("store", "--quota", "1G"))
        self.assertTrue(self.is_denied("remove", GROUP, self.nodes[2].peer))
        context = ssl.create_default_context(cafile=self.certs / "ca.crt")
        context.load_cert_chain(*self.files("root")[1:])
        with self.assertRaises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(f"https://{self.nodes[0].admin}/v1/kv/secret", context=context)
        self.assertIn(b"authentication is on", refused.exception.read())

        self.be("alice")
        self.expect(None, 0, "put", "app/1", "1")
        watch = self.begin_zraft("watch", "app/1")
        self.addCleanup(watch.kill)
        wait.until("the watch is set", lambda: any(row["watches"] == "1" for row in self.status().values()))
        self.etcdctl("root", "user", "revoke-role", "alice", "app")
        self.etcdctl("root", "put", "app/1", "too late")
        rest = watch.communicate(timeout=wait.PATIENCE)[0]
        self.assertTrue("lacks a permission" in rest and "too late" not in rest, rest)

    def test_a_backup_has_the_users(self):
        self.etcdctl("bob", "auth", "enable")
        self.be("root")
        backup = str(self.place / "backup")
        self.expect(None, 0, "backup", GROUP, backup)
        self.expect(None, 0, "destroy", GROUP)
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "restore", backup, *(node.peer for node in self.nodes))
        self.expect("value\n", 0, "get", "secret")
        self.be("alice")
        self.expect(None, 0, "put", "app/1", "1")
        self.assertTrue(self.is_denied("get", "secret"))


if __name__ == "__main__":
    unittest.main()
