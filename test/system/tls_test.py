# SPDX-License-Identifier: Apache-2.0
#
# A cluster with TLS: it serves clients that have a certificate, and strangers change nothing. Each refusal says why.
# Also: without TLS, a node does not listen where other machines can connect.
import http.client
import json
import os
import re
import socket
import ssl
import stat
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import wait
from processes import GROUP, SystemTest, free_ports, kill_together
from harness.frames import frame, hello

PEER = 2
VARIABLES = ("ZRAFT_TLS_CA", "ZRAFT_TLS_CERT", "ZRAFT_TLS_KEY")


class Tls(SystemTest):
    def setUp(self):
        super().setUp()
        self.certs = self.place / "certs"
        for variable in VARIABLES:
            self.addCleanup(os.environ.pop, variable, None)

    def create_certs(self, *names, place=None):
        ran = self.zraft("certs", "create", str(place or self.certs), *names)
        self.assertEqual(ran.returncode, 0, ran.stderr)

    def files(self, name, place=None):
        place = place or self.certs
        return place / "ca.crt", place / f"{name}.crt", place / f"{name}.key"

    def be(self, name, place=None):
        """The next commands use this certificate. None: no TLS."""
        for variable, file in zip(VARIABLES, self.files(name, place)):
            os.environ[variable] = str(file) if name else ""

    def flags(self, name, place=None):
        flags = zip(("--tls_ca", "--tls_cert", "--tls_key"), map(str, self.files(name, place)))
        return [word for pair in flags for word in pair]

    def start_cluster(self):
        nodes = self.add_nodes(3)
        self.create_certs(*(node.name for node in nodes))
        for node in nodes:
            node.flags = self.flags(node.name)
        nodes[0].admin, nodes[0].etcd = (f"127.0.0.1:{port}" for port in free_ports(2))
        for node in nodes:
            node.start()
        self.be("client")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "create", GROUP, *(node.peer for node in nodes))
        return nodes

    def refusal(self):
        ran = self.zraft("get", "key", timeout=1.5)
        self.assertEqual(ran.returncode, 3, ran.stderr)
        return ran.stderr

    def tls(self, name):
        authority, certificate, key = self.files(name)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(authority)
        context.load_cert_chain(certificate, key)
        return context

    def say(self, node, context, data):
        """Sends frames, and returns when the node has closed the connection."""
        context.check_hostname = False
        with socket.create_connection(("127.0.0.1", node.port), wait.PATIENCE) as plain:
            with context.wrap_socket(plain) as link:
                link.sendall(data)
                try:
                    while link.recv(4096):
                        pass
                except (ssl.SSLError, ConnectionError):
                    pass

    def test_only_clients_with_a_certificate_are_served(self):
        nodes = self.start_cluster()
        self.expect("ok\n", 0, "put", "key", "value")
        self.expect("value\n", 0, "get", "key")
        self.expect(None, 0, "backup", GROUP, str(self.place / "kv.bak"))
        self.expect(None, 0, "--group", "copy", "restore", str(self.place / "kv.bak"), *(node.peer for node in nodes))
        self.expect("value\n", 0, "--group", "copy", "get", "key")
        for path in nodes[0].data.rglob("*"):
            wanted = 0o700 if path.is_dir() else 0o600
            self.assertEqual(stat.S_IMODE(path.stat().st_mode), wanted, path)

        self.be(None)
        self.assertIn("requires TLS; set tls_cert, tls_key and tls_ca", self.refusal())
        others = self.place / "others"
        self.create_certs("n1", place=others)
        self.be("client", others)
        self.assertIn("has a certificate issued by an unknown CA", self.refusal())

        # A client that claims to be a node, and sends what a node may send.
        term = self.wait_for_leader_as("client")
        self.say(nodes[0], self.tls("client"), hello(role=1) + frame(PEER, b"\0" * 100))
        wait.until("the node says why", lambda: "its certificate is only for clients" in nodes[0].log())
        self.assertEqual(self.wait_for_leader_as("client"), term)

        self.check_admin_port(nodes[0])

    def wait_for_leader_as(self, name):
        self.be(name)
        leader = self.wait_for_leader()
        return self.status()[leader.name]["term"]

    def check_admin_port(self, node):
        host, port = node.admin.split(":")
        link = http.client.HTTPSConnection(host, int(port), timeout=wait.PATIENCE, context=self.tls("client"))
        link.request("GET", "/v1/kv/key")
        self.assertIn(b'"value":"value"', link.getresponse().read())
        link.close()
        stranger = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        stranger.load_verify_locations(self.files("client")[0])
        link = http.client.HTTPSConnection(host, int(port), timeout=wait.PATIENCE, context=stranger)
        self.addCleanup(link.close)
        with self.assertRaises((ssl.SSLError, ConnectionError, http.client.HTTPException)):
            link.request("GET", "/v1/kv/key")
            link.getresponse()

    def shown_by(self, port):
        """The certificate that a node shows on this port."""
        context = self.tls("client")
        context.check_hostname = False
        with socket.create_connection(("127.0.0.1", port), wait.PATIENCE) as plain:
            with context.wrap_socket(plain) as link:
                return ssl.DER_cert_to_PEM_cert(link.getpeercert(True))

    def test_every_port_uses_new_certificates_without_a_restart(self):
        node = self.start_cluster()[0]
        self.expect("ok\n", 0, "put", "key", "value")
        admin_port = int(node.admin.split(":")[1])
        _, certificate, key = self.files(node.name)
        certificate.unlink()
        key.unlink()
        self.create_certs(node.name)
        new = certificate.read_text()
        wait.until("the node shows its new certificate", lambda: self.shown_by(node.port) == new)
        self.assertEqual(self.shown_by(admin_port), new)

        certificate.write_text("damaged")
        refusal = f"previous ones stay in use: tls_cert: {certificate} has no certificate"
        wait.until("the node reports the damage", lambda: self.shown_by(admin_port) and refusal in node.log())
        self.assertEqual(self.shown_by(admin_port), new)
        self.assertEqual(self.shown_by(node.port), new)
        # The first request for this group over HTTP: the node connects to itself, and to the leader.
        status, answer = self.ask_http("client", node, "GET", "/v1/kv/key")
        self.assertEqual(status, 200, answer)

    def ask_http(self, name, node, method, path, body=None):
        """Returns the status and the answer."""
        host, port = node.admin.split(":")
        link = http.client.HTTPSConnection(host, int(port), timeout=wait.PATIENCE, context=self.tls(name))
        self.addCleanup(link.close)
        link.request(method, path, body, {"Content-Type": "application/json"})
        answer = link.getresponse()
        return answer.status, answer.read().decode()

    def expect_denied(self, *arguments):
        ran = self.zraft(*arguments)
        self.assertEqual(ran.returncode, 5, ran.stdout + ran.stderr)
        return ran.stderr

    def test_a_client_may_do_what_its_roles_allow(self):
        nodes = self.start_cluster()
        self.create_certs("--client", "alice")
        self.expect("ok\n", 0, "put", "secret", "value")
        refusal = self.expect_denied("--timeout", str(wait.PATIENCE), "role", "set", "alice", "read")
        self.assertIn("first run: zraft role set client admin", refusal)
        self.expect("CLIENT  ROLES\nclient  admin\n", 0, "role", "set", "client", "admin")
        self.be("alice")
        self.assertIn('alice may not read "secret" in the group kv', self.expect_denied("get", "secret"))

        self.be("client")
        self.assertIn("n1 may do everything", self.expect(None, 0, "role", "set", "n1", "none").stderr)
        self.expect(None, 0, "role", "set", "n1", "read:_roles")
        self.assertIn("its certificate is an admin again", self.expect(None, 0, "role", "remove", "n1").stderr)
        self.assertEqual(self.expect(None, 0, "role", "set", "alice", "write:kv/app/").stderr, "")
        self.be("alice")
        self.expect("ok\n", 0, "put", "app/key", "value")
        self.expect("app/key\tvalue\n", 0, "scan", "app/")
        self.expect(None, 0, "lock", "app/lock", "--", "true")
        for command in (("get", "secret"), ("put", "secret", "x"), ("scan", ""), ("lock", "lock", "--", "true"),
                        ("txn", "if", "secret", "value", "put", "app/key", "x"), ("watch", "secret"),
                        ("backup", GROUP, str(self.place / "kv.bak")), ("role", "set", "alice", "admin"),
                        ("remove", GROUP, nodes[0].peer), ("destroy", GROUP)):
            with self.subTest(command):
                self.assertIn("alice may not", self.expect_denied(*command))

        self.assertEqual(self.ask_http("alice", nodes[0], "GET", "/v1/kv/app/key")[0], 200)
        self.assertEqual(self.ask_http("alice", nodes[0], "PUT", "/v1/kv/app/key", "value")[0], 200)
        for method, path, body in (("GET", "/v1/kv/secret", None), ("GET", "/v1/kv?prefix=s", None),
                                   ("PUT", "/v1/kv/secret", "x"), ("DELETE", "/v1/kv/secret", None),
                                   ("GET", "/log", None),
                                   ("GET", "/v1/watch?prefix=", None), ("POST", "/v1/groups/kv/leader", "{}"),
                                   ("POST", "/v1/txn", '{"then": [{"delete": "secret"}]}')):
            with self.subTest(f"{method} {path}"):
                status, answer = self.ask_http("alice", nodes[0], method, path, body)
                self.assertEqual(status, 403, answer)
                self.assertIn("alice may not", answer)

        self.be("client")
        self.expect(None, 0, "destroy", "_roles", nodes[0].peer)
        self.assertIn(self.ask_http("alice", nodes[0], "GET", "/v1/kv/secret")[0], (403, 503))
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "replace", "_roles", nodes[0].peer, nodes[0].peer)
        self.expect("value\n", 0, "get", "secret")
        self.expect(None, 0, "role", "set", "alice", "none")
        self.be("alice")
        self.assertIn("it has only the roles none", self.expect_denied("get", "app/key"))
        self.check_audit_of_http(nodes)
        for node in nodes:
            node.stop()
            node.start()
        refusal = self.expect_denied("--timeout", str(wait.PATIENCE), "get", "app/key")
        self.assertIn("it has only the roles none", refusal)
        logs = "".join(node.log() for node in nodes)
        self.assertRegex(logs, r'audit: client at .*: write "roles" in the group _roles: done')
        self.assertRegex(logs, r"audit: refused a request from .*: alice may not")

    def etcdctl(self, name, node, *arguments):
        authority, certificate, key = self.files(name)
        return subprocess.Popen(["etcdctl", "--endpoints", node.etcd, "--cacert", authority, "--cert", certificate,
                                 "--key", key, "--command-timeout", f"{wait.PATIENCE}s", *arguments],
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def test_clients_of_etcd_have_the_same_roles(self):
        def told(*arguments):
            return self.etcdctl("alice", node, *arguments).communicate(timeout=wait.PATIENCE)[0]

        node = self.start_cluster()[0]
        self.create_certs("--client", "alice")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "role", "set", "client", "admin")
        self.expect(None, 0, "role", "set", "alice", "write:kv/app/")
        self.assertEqual(told("put", "app/key", "value"), "OK\n")
        self.assertEqual(told("get", "--prefix", "app/"), "app/key\nvalue\n")
        for command in (("get", "secret"), ("put", "secret", "x"), ("get", "--from-key", "app/"),
                        ("del", "--prefix", "a"), ("watch", "secret"), ("compaction", "1"), ("defrag",),
                        ("role", "add", "x"), ("user", "list")):
            with self.subTest(command):
                self.assertIn("permission denied", told(*command))
        adding = self.etcdctl("client", node, "member", "add", "n4", "--peer-urls", "https://127.0.0.1:1")
        self.assertIn("run: zraft add kv", adding.communicate(timeout=wait.PATIENCE)[0])
        revision = json.loads(told("get", "app/key", "--write-out", "json"))["kvs"][0]["mod_revision"]
        watch = self.etcdctl("alice", node, "watch", "app/key", "--rev", str(revision))
        self.addCleanup(watch.kill)
        self.assertEqual(watch.stdout.readline(), "PUT\n")  # It runs.
        self.expect(None, 0, "role", "set", "alice", "none")
        self.assertIn("canceled by the server", watch.communicate(timeout=wait.PATIENCE)[0])

    def check_audit_of_http(self, nodes):
        """A change over HTTP has one line, with its outcome, in the logs of all nodes."""
        host, port = nodes[0].admin.split(":")
        link = http.client.HTTPSConnection(host, int(port), timeout=wait.PATIENCE, context=self.tls("client"))
        self.addCleanup(link.close)
        # The refusal of an earlier request on the same connection is not the outcome of the change.
        for method, path, wanted in (("GET", "/nosuch", 404), ("POST", "/v1/groups/kv/leader", 200)):
            body = None if method == "GET" else json.dumps({"to": nodes[1].peer})
            link.request(method, path, body, {"Content-Type": "application/json"})
            answer = link.getresponse()
            text = answer.read()
            self.assertEqual(answer.status, wanted, text)
        status, answer = self.ask_http("client", nodes[0], "POST", "/v1/groups/kv/leader", '{"to": "n9@127.0.0.1:1"}')
        self.assertNotEqual(status, 200, answer)

        def lines():
            return re.findall(r"audit: (.*) at 127\.0\.0\.1:\d+: transfer the leadership in the group kv: (.*?)[,\n]",
                              "".join(node.log() for node in nodes))

        wait.until("both changes are logged", lambda: len(lines()) >= 2)
        self.assertEqual([client for client, _ in lines()], ["client", "client"])
        self.assertEqual([outcome == "done" for _, outcome in lines()], [True, False])

    def test_sessions_over_http_belong_to_their_client(self):
        node = self.start_cluster()[0]
        self.create_certs("--client", "alice", "--client", "bob")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "role", "set", "client", "admin")
        self.expect(None, 0, "role", "set", "*", "write")
        status, answer = self.ask_http("alice", node, "POST", "/v1/sessions?timeout=60")
        self.assertEqual(status, 200, answer)
        path = f"/v1/sessions/{json.loads(answer)['session']}"
        status, answer = self.ask_http("bob", node, "DELETE", path)
        self.assertEqual(status, 403, answer)
        self.assertEqual(self.ask_http("alice", node, "PUT", path)[0], 200)
        self.assertEqual(self.ask_http("client", node, "DELETE", path)[0], 200)
        self.assertEqual(self.ask_http("alice", node, "PUT", path)[0], 404)

    def test_a_wait_for_a_lock_over_http_ends_with_the_role(self):
        def lock():
            session = json.loads(self.ask_http("alice", node, "POST", "/v1/sessions?timeout=600")[1])["session"]
            return self.ask_http("alice", node, "POST", f"/v1/locks/job?session={session}&wait=600")[0]

        def waiting():
            return json.loads(self.ask_http("client", node, "GET", "/v1/locks/job")[1])["waiting"]

        node = self.start_cluster()[0]
        self.create_certs("--client", "alice")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), "role", "set", "client", "admin")
        self.expect(None, 0, "role", "set", "alice", "write")
        wait.until("she has her role", lambda: self.ask_http("alice", node, "GET", "/v1/locks/job")[0] == 200)
        self.assertEqual(lock(), 200)
        with ThreadPoolExecutor() as pool:
            second = pool.submit(lock)
            wait.until("it waits", waiting)
            self.expect(None, 0, "role", "set", "alice", "none")
            self.assertEqual(second.result(), 403)
        self.assertEqual(waiting(), 0, "it has left the queue before its refusal")

    def test_a_new_group_brings_the_roles_to_its_new_nodes(self):
        old = self.start_cluster()[0]
        patient, backup = ("--timeout", str(wait.PATIENCE)), str(self.place / "kv.bak")
        self.expect(None, 0, *patient, "role", "set", "client", "admin")
        self.expect(None, 0, *patient, "backup", GROUP, backup)
        self.create_certs("n4", "n5", "--client", "alice")
        new = self.add_nodes(2)
        for node in new:
            node.flags = self.flags(node.name)
            node.start()
        self.expect(None, 0, *patient, "create", "made", old.peer, new[0].peer)
        self.expect(None, 0, *patient, "restore", backup, "--group", "restored", new[1].peer, old.peer)
        self.be("alice")
        for group in ("made", "restored"):
            self.assertIn("alice may not", self.expect_denied("--group", group, "get", "--stale", "key"))

    def test_only_an_admin_pauses_an_idle_spare(self):
        member, spare = nodes = self.add_nodes(2)
        self.create_certs(member.name, spare.name)
        self.create_certs("--client", "alice")
        for node in nodes:
            node.flags = [*self.flags(node.name), f"--spares={spare.peer}"]
            node.start()
        self.be("client")
        patient = ("--hosts", member.address, "--timeout", str(wait.PATIENCE))
        self.expect(None, 0, *patient, "create", GROUP, member.peer)
        self.expect(None, 0, *patient, "role", "set", "client", "admin")
        self.be("alice")
        self.assertIn("alice may not", self.expect_denied("spares", "pause"))
        self.assertIn("cannot know the roles", self.expect_denied("--hosts", spare.address, "spares", "pause"))
        self.be("client")
        self.assertIn("ready", self.expect(None, 0, "spares").stdout)
        self.assertIn("paused", self.expect(None, 0, "spares", "pause").stdout)

    def test_the_first_role_gives_no_vote_to_a_node_that_has_none(self):
        nodes = self.start_cluster()
        patient = ("--timeout", str(wait.PATIENCE))
        for node in nodes[1:]:
            self.expect(None, 0, *patient, "demote", GROUP, node.peer)
        self.expect(None, 0, *patient, "role", "set", "client", "admin")
        members = json.loads(self.expect(None, 0, *patient, "--output", "json", "members", "_roles").stdout)["members"]
        self.assertEqual(sorted(one["member"] for one in members), ["learner", "learner", "voter"])

    def test_a_node_that_has_left_does_not_become_an_admin_in_silence(self):
        nodes = self.start_cluster()
        patient = ("--timeout", str(wait.PATIENCE))
        self.expect(None, 0, *patient, "role", "set", "client", "admin")
        for group in (GROUP, "_roles"):
            self.expect(None, 0, *patient, "remove", group, nodes[2].peer)
        self.assertIn("zraft role set n3 none", self.expect(None, 0, *patient, "role", "remove", "n3").stderr)
        kill_together(nodes)
        recovered = self.expect(None, 0, "recover", "_roles", "--data", str(nodes[0].data), "--apply")
        self.assertIn("zraft role set n2 none", recovered.stderr)

    def test_each_file_of_certificates_has_a_metric_of_its_expiry(self):
        node = self.add_nodes(1)[0]
        self.create_certs(node.name)
        own = self.flags(node.name)
        node.flags = [*own, *(word.replace("--tls_", "--etcd_tls_") for word in own)]
        node.admin, node.etcd = (f"127.0.0.1:{port}" for port in free_ports(2))
        node.start()
        node.await_port(int(node.admin.split(":")[1]))
        metrics = self.ask_http("client", node, "GET", "/metrics")[1]
        self.assertCountEqual(re.findall(r'expiry_timestamp_seconds{setting="(\w+)"} [1-9]', metrics),
                              ["tls_ca", "tls_cert", "etcd_tls_ca", "etcd_tls_cert"])

    def test_the_check_of_the_settings_shows_what_they_leave_open(self):
        self.create_certs("n1")
        node = ("--name", "n1", "--data", str(self.place / "n1"), "--listen", "127.0.0.1:7101", "--check-config")
        said = self.refuses_to_start(0, *node, *self.flags("n1"), "--etcd_listen", "http://127.0.0.1:2379")
        self.assertIn("warning: another port demands certificates, but 127.0.0.1:2379 of etcd_listen does not", said)
        self.addCleanup(os.environ.pop, "ETCD_NAME")
        os.environ["ETCD_NAME"] = "n1\r"
        self.assertIn("ETCD_NAME ends with a carriage return", self.refuses_to_start(2, "etcd", "--check-config"))

    def test_a_node_needs_its_certificate_or_insecure_to_start(self):
        self.create_certs("n1", "n2")
        node = ("--name", "n2", "--data", str(self.place / "n2"), "--listen")
        said = self.refuses_to_start(1, *node, "127.0.0.1:0", *self.flags("n1"))
        self.assertIn("n1.crt is for n1, and this node is n2; use a certificate with the DNS name n2", said)
        said = self.refuses_to_start(2, *node, "0.0.0.0:7101")
        self.assertIn("listen is 0.0.0.0:7101, so other machines can connect, but TLS is off: set tls_cert, tls_key "
                      "and tls_ca (`zraft certs create` makes them), or pass --insecure on a trusted network", said)
        self.refuses_to_start(0, *node, "0.0.0.0:7101", "--insecure", "--check-config")
        self.refuses_to_start(0, *node, "0.0.0.0:7101", *self.flags("n2"), "--check-config")


if __name__ == "__main__":
    unittest.main(verbosity=2)
