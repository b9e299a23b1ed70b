# SPDX-License-Identifier: Apache-2.0
#
# zraftd under the name etcd, with the flags of etcd: its sockets, its certificates and its log.
import json
import os
import pathlib
import socket
import subprocess
import unittest

import wait
from processes import BIN, Node, SystemTest, free_ports

READY = "ready to serve client requests"
PUT = ("--data", '{"key":"YQ==","value":"Yg=="}')
GET = ("--data", '{"key":"YQ=="}')


def curl(url: str, *more: str) -> str:
    """The body of the answer. Empty: there was none."""
    command = ["curl", "--silent", "--max-time", str(wait.PATIENCE), url, *more]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


class Member(Node):
    def __init__(self, name: str, place: pathlib.Path, scheme: str) -> None:
        peer_port, client_port = free_ports(2)
        super().__init__(name, peer_port, place)
        self.peer_url = f"{scheme}://{self.address}"
        self.client = f"127.0.0.1:{client_port}"
        self.client_urls = f"{scheme}://{self.client}"

    def command(self) -> list[str]:
        return [
            str(self.data.parent / "etcd"),
            f"-name={self.name}",
            f"--data-dir={self.data}",
            f"--listen-peer-urls={self.peer_url}",
            f"--initial-advertise-peer-urls={self.peer_url}",
            f"--listen-client-urls={self.client_urls}",
            f"--advertise-client-urls={self.client_urls}",
            "--election-timeout=300",
            "--heartbeat-interval=50",
            *self.flags,
        ]

    def await_line(self, text: str, count: int = 1) -> None:
        wait.until(f"{self.name} logs {text}", lambda: self.log().count(text) >= count)


class EtcdFlags(SystemTest):
    def setUp(self) -> None:
        super().setUp()
        os.symlink(BIN / "zraftd", self.place / "etcd")

    def add_members(self, count: int, scheme: str, *flags: str) -> list[Member]:
        members = [Member(f"e{number}", self.place, scheme) for number in range(count)]
        cluster = ",".join(f"{member.name}={member.peer_url}" for member in members)
        for member in members:
            member.flags = [f"--initial-cluster={cluster}", *flags]
        self.nodes += members
        return members

    def test_one_port_has_both_schemes_beside_a_unix_socket_and_a_port_for_probes(self) -> None:
        probes = f"http://127.0.0.1:{free_ports(1)[0]}"
        (member,) = self.add_members(1, "http", "--auto-tls", f"--listen-metrics-urls={probes}")
        member.client_urls += f",https://{member.client},unix://{self.place}/socket"
        member.start()
        member.await_line(READY)
        self.assertIn("revision", curl(f"http://{member.client}/v3/kv/put", *PUT))
        certificate = member.data / "member/zraft/certs/client.crt"
        made = certificate.read_text()
        member.kill()  # which leaves the socket behind
        member.start()
        member.await_line(READY, 2)
        self.assertEqual(certificate.read_text(), made)
        for url, *more in (
            (f"https://{member.client}", "--cacert", str(certificate), "--tls-max", "1.2"),
            ("http://localhost", "--unix-socket", f"{self.place}/socket"),
        ):
            self.assertIn('"Yg=="', curl(f"{url}/v3/kv/range", *GET, *more))
        self.assertEqual(curl(f"{probes}/livez"), "ok\n")
        self.assertIn("Not Found", curl(f"{probes}/v3/kv/range", *GET))
        self.assertEqual(member.stop(), 0)
        self.assertFalse((self.place / "socket").exists())
        for line in member.log().splitlines():
            self.assertEqual(list(json.loads(line)), ["level", "ts", "caller", "msg"])

    def test_peers_share_one_certificate_and_clients_have_another_ca(self) -> None:
        peers, clients = self.place / "peers", self.place / "clients"
        for directory in (peers, clients):
            self.assertEqual(self.zraft("certs", "create", str(directory), "all").returncode, 0)
        flags = [
            f"--{prefix}{flag}-file={directory / name}"
            for prefix, directory in (("peer-", peers), ("", clients))
            for flag, name in (("cert", "all.crt"), ("key", "all.key"), ("trusted-ca", "ca.crt"))
        ]
        members = self.add_members(2, "https", *flags)
        for member in members:
            member.start()
        trust = ("--cacert", f"{clients}/ca.crt")
        for member in members:  # one of them forwards the write
            member.await_line(READY)
            url = f"https://{member.client}/v3/kv/put"
            for directory in (clients, peers):
                answer = curl(url, *PUT, *trust, "--cert", f"{directory}/all.crt", "--key", f"{directory}/all.key")
                self.assertEqual("revision" in answer, directory == clients)
            self.assertEqual(curl(url, *PUT, *trust), "")

    def test_calls_wait_for_a_free_stream(self) -> None:
        (member,) = self.add_members(1, "https", "--auto-tls", "--peer-auto-tls", "--max-concurrent-streams=1")
        member.start()
        member.await_line(READY)
        url = f"https://{member.client}/v3"
        command = ["curl", "-skN", f"{url}/watch", "--data", '{"create_request":{"key":"YQ=="}}']
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as watch:
            created = watch.stdout.readline() if watch.stdout else ""
            late = curl(f"{url}/kv/put", *PUT, "-k", "-H", "grpc-timeout: 200m")
            watch.kill()
        self.assertIn("created", created)
        self.assertIn("deadline exceeded", late)
        self.assertIn('"revision":"2"', curl(f"{url}/kv/put", *PUT, "-k"))

    def test_roles_limit_a_client_without_a_certificate(self) -> None:
        certs = self.place / "certs"
        self.zraft("certs", "create", str(certs), "n1")
        files = ("--tls-ca", f"{certs}/ca.crt", "--tls-cert", f"{certs}/n1.crt", "--tls-key", f"{certs}/n1.key")
        (node,) = self.add_nodes(1, *files)
        node.etcd = f"http://127.0.0.1:{free_ports(1)[0]}"
        node.start()
        self.expect(None, 0, *files, "create", "kv", node.peer)
        wait.until("a write succeeds", lambda: "revision" in curl(f"{node.etcd}/v3/kv/put", *PUT))
        self.expect(None, 0, *files, "role", "set", "*", "read")
        wait.until("a write is refused", lambda: '"code":7' in curl(f"{node.etcd}/v3/kv/put", *PUT))
        self.assertIn('"Yg=="', curl(f"{node.etcd}/v3/kv/range", *GET))

    def test_a_port_that_is_in_use_ends_the_process(self) -> None:
        (member,) = self.add_members(1, "http", f"--log-outputs={self.place}/file")
        with socket.create_server(("127.0.0.1", int(member.client.split(":")[1]))):
            ended = subprocess.run(member.command(), capture_output=True, timeout=wait.PATIENCE, check=False)
        self.assertEqual((ended.returncode, ended.stderr), (1, b""))
        self.assertIn(f"cannot listen on {member.client}", (self.place / "file").read_text())


if __name__ == "__main__":
    unittest.main(verbosity=2)
