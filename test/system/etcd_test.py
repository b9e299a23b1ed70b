#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Unmodified clients of etcd use zraft: Debian's etcdctl, curl, and gRPC in Python. Each of three nodes serves all of
# them, and writes that are in flight when the leader is killed are applied once.
import base64
import json
import socket
import subprocess
import sys
import threading
import time
import unittest
import urllib.request

import etcd_clients
import wait
from processes import SystemTest, free_ports, kill_together

etcd_clients.use_python_with_grpc()

WRITERS = 4


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Etcd(SystemTest):
    def setUp(self):
        super().setUp()
        for node, port in zip(self.add_nodes(3), free_ports(3)):
            node.etcd = f"127.0.0.1:{port}"
        self.start_nodes(self.nodes)
        self.rpc = etcd_clients.messages(self.place)

    def connect(self, node):
        client = etcd_clients.Client(node.etcd, self.rpc)
        self.addCleanup(client.close)
        return client

    def run_etcdctl(self, node, *arguments, said=None):
        return subprocess.run(["etcdctl", "--endpoints", node.etcd, "--command-timeout", f"{wait.PATIENCE}s",
                               *arguments], input=said, check=False, capture_output=True, text=True,
                              timeout=2 * wait.PATIENCE)

    def etcdctl(self, node, *arguments, said=None):
        ran = self.run_etcdctl(node, *arguments, said=said)
        self.assertEqual(ran.returncode, 0, f"etcdctl {arguments}: {ran.stdout}{ran.stderr}")
        return ran.stdout

    def curl(self, node, path, **request):
        ran = subprocess.run(["curl", "--silent", "--show-error", "--fail-with-body", "--data", json.dumps(request),
                              f"http://{node.etcd}/v3/{path}"], check=False, capture_output=True, text=True,
                             timeout=wait.PATIENCE)
        self.assertEqual(ran.returncode, 0, f"curl {path}: {ran.stdout}{ran.stderr}")
        return json.loads(ran.stdout)


class Etcdctl(Etcd):
    def test_each_node_serves_etcdctl(self):
        for node in self.nodes:
            with self.subTest(node.name):
                self.keys(node)
                self.history(node)
                self.lease(node)
                self.cluster(node)

    def keys(self, node):
        for key in ("a", "b", "c"):
            self.assertEqual(self.etcdctl(node, "put", f"k/{key}", key.upper()), "OK\n")
        self.assertEqual(self.etcdctl(node, "get", "--prefix", "k/"), "k/a\nA\nk/b\nB\nk/c\nC\n")
        self.assertEqual(self.etcdctl(node, "get", "k/b", "--from-key", "--limit", "1", "--print-value-only"), "B\n")
        self.assertEqual(self.etcdctl(node, "--user", "name:password", "get", "k/b"), "k/b\nB\n")
        self.assertEqual(self.etcdctl(node, "del", "--prev-kv", "k/a"), "1\nk/a\nA\n")
        txn = 'value("k/b") = "B"\nversion("k/a") = "0"\n\nput k/a new\nget k/a\n\ndel k/c\n\n'
        self.assertEqual(self.etcdctl(node, "txn", said=txn), "SUCCESS\n\nOK\n\nk/a\nnew\n")
        self.assertEqual(self.etcdctl(node, "txn", said=txn), "FAILURE\n\n1\n")
        self.assertEqual(self.etcdctl(node, "lock", "k/lock", "--", "echo", "held"), "held\n")
        self.assertEqual(self.etcdctl(node, "del", "--prefix", "k/"), "2\n")

    def history(self, node):
        self.etcdctl(node, "put", "h", "1")
        first = json.loads(self.etcdctl(node, "get", "h", "--write-out", "json"))["kvs"][0]["mod_revision"]
        watch = subprocess.Popen(["etcdctl", "--endpoints", node.etcd, "watch", "h", "--rev", str(first)],
                                 stdout=subprocess.PIPE, text=True)
        self.addCleanup(watch.stdout.close)
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)
        self.etcdctl(node, "put", "h", "2")
        self.etcdctl(node, "del", "h")
        self.assertEqual([watch.stdout.readline() for _ in range(8)],
                         ["PUT\n", "h\n", "1\n", "PUT\n", "h\n", "2\n", "DELETE\n", "h\n"])
        self.assertEqual(self.etcdctl(node, "get", "h", "--rev", str(first)), "h\n1\n")
        newest = json.loads(self.etcdctl(node, "get", "h", "--write-out", "json"))["header"]["revision"]
        self.etcdctl(node, "compaction", str(newest))
        refused = self.run_etcdctl(node, "get", "h", "--rev", str(first))
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("etcdserver: mvcc: required revision has been compacted", refused.stderr)

    def lease(self, node):
        lease = self.etcdctl(node, "lease", "grant", "100").split()[1]
        self.etcdctl(node, "put", "--lease", lease, "mine", "x")
        self.assertIn(f"lease {lease} keepalived with TTL(100)",
                      self.etcdctl(node, "lease", "keep-alive", "--once", lease))
        self.assertIn("attached keys([mine])", self.etcdctl(node, "lease", "timetolive", "--keys", lease))
        self.assertIn(lease, self.etcdctl(node, "lease", "list"))
        self.assertEqual(self.etcdctl(node, "lease", "revoke", lease), f"lease {lease} revoked\n")
        self.assertEqual(self.etcdctl(node, "get", "mine"), "")

    def test_members_have_their_url_while_dead_but_not_while_the_port_is_taken(self):
        asked, _, other = self.nodes
        url = f"http://{other.etcd}"
        other.kill()
        with socket.create_server(("127.0.0.1", int(other.etcd.split(":")[1]))):
            other.start()
            wait.until("the port is reported", lambda: "the etcd port is not available" in self.zraft("health").stdout)
            self.assertNotIn(url, self.etcdctl(asked, "member", "list"))
        wait.until("the port is open", lambda: url in self.etcdctl(asked, "member", "list"))
        wait.until("the group is healthy", lambda: self.zraft("health").returncode == 0)
        other.kill()
        asked.kill()
        asked.start()
        wait.until("the dead member has its URL", lambda: url in self.run_etcdctl(asked, "member", "list").stdout)

    def test_the_alarm_after_a_refused_write_can_be_disarmed(self):
        node = self.nodes[0]
        self.expect(None, 0, "store", "--quota", "1M")
        self.assertIn("space exceeded", self.run_etcdctl(node, "put", "large", said="v" * 1_200_000).stderr)
        wait.until("it is listed", lambda: "NOSPACE" in self.etcdctl(node, "alarm", "list"))
        self.assertIn("NOSPACE", self.etcdctl(node, "alarm", "disarm"))
        wait.until("it is gone", lambda: self.etcdctl(node, "alarm", "list") == "")

    def test_a_snapshot_is_a_file_of_etcd(self):
        for key in ("a", "b", "c"):
            self.etcdctl(self.nodes[0], "put", key, "x" * 10_000)
        for node in self.nodes:
            file = self.place / f"{node.name}.snapshot"
            self.etcdctl(node, "snapshot", "save", str(file))
            # This checks the sum and all pages.
            status = json.loads(self.etcdctl(node, "snapshot", "status", str(file), "--write-out", "json"))
            self.assertGreaterEqual(status["totalKey"], 3)
            self.etcdctl(node, "snapshot", "restore", str(file), "--data-dir", str(self.place / f"{node.name}.etcd"))
        restore = ("--group", "copy", "restore", str(file), *(node.peer for node in self.nodes), "--if-needed")
        self.expect(None, 0, "--timeout", str(wait.PATIENCE), *restore)
        self.assertIn("not restored again", self.expect(None, 0, *restore).stdout)

    def cluster(self, node):
        members = json.loads(self.etcdctl(node, "member", "list", "--write-out", "json"))["members"]
        self.assertEqual({one["name"] for one in members}, {one.name for one in self.nodes})
        self.assertEqual({url for one in members for url in one["clientURLs"]},
                         {f"http://{one.etcd}" for one in self.nodes})
        states = json.loads(self.etcdctl(node, "endpoint", "status", "--cluster", "--write-out", "json"))
        self.assertEqual(len(states), 3)
        self.assertEqual(len({one["Status"]["leader"] for one in states}), 1)
        self.assertIn(states[0]["Status"]["leader"], {one["Status"]["header"]["member_id"] for one in states})
        self.etcdctl(node, "endpoint", "health")


class Json(Etcd):
    def test_each_node_serves_json(self):
        for node in self.nodes:
            with self.subTest(node.name):
                self.check(node)

    def check(self, node):
        key, value = encoded("j"), encoded("1")
        lease = self.curl(node, "lease/grant", TTL=100)["ID"]
        put = self.curl(node, "kv/put", key=key, value=value, lease=lease)
        revision = put["header"]["revision"]
        self.assertEqual(self.curl(node, "kv/range", key=key)["kvs"], [
            {"key": key, "value": value, "lease": lease, "version": "1", "create_revision": revision,
             "mod_revision": revision}])
        watch = subprocess.Popen(["curl", "--silent", "--no-buffer", f"http://{node.etcd}/v3/watch", "--data",
                                  json.dumps({"create_request": {"key": key, "start_revision": revision}})],
                                 stdout=subprocess.PIPE, text=True)
        self.addCleanup(watch.stdout.close)
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)
        self.assertTrue(json.loads(watch.stdout.readline())["result"]["created"])
        self.assertEqual(json.loads(watch.stdout.readline())["result"]["events"][0]["kv"]["value"], value)
        txn = self.curl(node, "kv/txn", compare=[{"key": key, "target": "VERSION", "version": "1"}],
                        success=[{"request_delete_range": {"key": key}}])
        self.assertTrue(txn["succeeded"])
        self.assertEqual(txn["responses"][0]["response_delete_range"]["deleted"], "1")
        self.assertEqual(json.loads(watch.stdout.readline())["result"]["events"][0]["type"], "DELETE")
        self.curl(node, "lease/revoke", ID=lease)


class Metrics(Etcd):
    def metrics(self, node):
        with urllib.request.urlopen(f"http://{node.etcd}/metrics", timeout=wait.PATIENCE) as page:
            lines = [line.rsplit(" ", 1) for line in page.read().decode().splitlines() if not line.startswith("#")]
        return {name: float(value) for name, value in lines}

    def test_waiting_for_a_lock_is_not_slowness(self):
        node = self.nodes[0]
        lease = self.curl(node, "lease/grant", TTL=600)["ID"]
        self.curl(node, "lock/lock", name=encoded("lock"), lease=lease)
        self.curl(node, "election/campaign", name=encoded("election"), lease=lease)
        found = self.metrics(node)
        for method, has_duration in (("LeaseGrant", True), ("Lock", False), ("Campaign", False)):
            own = {name.partition("{")[0] for name in found if f'grpc_method="{method}"' in name and found[name] > 0}
            self.assertIn("grpc_server_handled_total", own)
            self.assertEqual("grpc_server_handling_seconds_count" in own, has_duration, method)

    def test_without_an_admin_port_only_the_metrics_port_shows_the_groups(self):
        node, metrics = self.nodes[0], f"http://127.0.0.1:{free_ports(1)[0]}"
        node.stop()
        node.admin = "none"
        node.flags += ["--etcd_metrics_listen", metrics, "--ports_required=true"]
        node.start()
        node.await_port(int(metrics.rpartition(":")[2]))
        for url, is_shown in ((metrics, True), (f"http://{node.etcd}", False)):
            with urllib.request.urlopen(f"{url}/metrics", timeout=wait.PATIENCE) as page:
                self.assertEqual(b"zraft_has_leader" in page.read(), is_shown, url)

    def test_the_metrics_of_etcd_follow_what_happens(self):
        node, other, _ = self.nodes
        self.etcdctl(node, "put", "a", "v" * 5000)
        self.curl(node, "kv/put", key=encoded("b"))
        self.etcdctl(node, "del", "b")
        self.assertNotEqual(self.run_etcdctl(node, "get", "a", "--rev", "999").returncode, 0)
        member = f"{int(self.curl(other, 'maintenance/status')['header']['member_id']):x}"
        round_trips = f'etcd_network_peer_round_trip_time_seconds_count{{To="{member}"}}'
        wait.until("a round trip is measured", lambda: self.metrics(node)[round_trips] > 0)
        found = self.metrics(node)
        call = 'grpc_method="{}",grpc_service="etcdserverpb.KV",grpc_type="unary"}}'.format
        exact = {"etcd_mvcc_put_total": 2, "etcd_mvcc_delete_total": 1, "etcd_debugging_mvcc_keys_total": 1,
                 "etcd_server_has_leader": 1, "etcd_server_is_learner": 0, "etcd_server_proposals_failed_total": 0,
                 "grpc_server_started_total{" + call("Put"): 2, "grpc_server_handling_seconds_count{" + call("Put"): 2,
                 'grpc_server_handled_total{grpc_code="OutOfRange",' + call("Range"): 1}
        self.assertEqual({name: found[name] for name in exact}, exact)
        least = {"etcd_mvcc_db_total_size_in_bytes": 5000, "etcd_network_client_grpc_received_bytes_total": 5000,
                 "etcd_server_leader_changes_seen_total": 1, "etcd_disk_wal_fsync_duration_seconds_count": 1}
        self.assertEqual([name for name in least if found[name] < least[name]], [])
        self.assertGreater(sum(value for name, value in found.items() if "peer_sent_bytes" in name or
                               "peer_received_bytes" in name), 5000)
        kill_together(self.nodes[1:])
        wait.until("the loss of the majority shows", lambda: self.metrics(node)["etcd_server_has_leader"] == 0)
        failures = f'etcd_network_peer_sent_failures_total{{To="{member}"}}'
        wait.until("messages are dropped", lambda: self.metrics(node)[failures] > found[failures])


class Grpc(Etcd):
    def test_each_node_serves_a_client_in_python(self):
        for node in self.nodes:
            with self.subTest(node.name):
                self.check(self.connect(node))

    def check(self, client):
        client.KV.Range(key=b"g")  # a watch begins where its member is, which may be before the previous check's end
        watch = client.Watch.stream("Watch")
        self.addCleanup(watch.close)
        watch.send(create_request={"key": b"g", "prev_kv": True})
        self.assertTrue(watch.next().created)
        lease = client.Lease.LeaseGrant(TTL=100).ID
        client.KV.Put(key=b"g", value=b"\0\xff", lease=lease)
        self.assertEqual(client.KV.Range(key=b"g").kvs[0].value, b"\0\xff")
        renewals = client.Lease.stream("LeaseKeepAlive")
        self.addCleanup(renewals.close)
        renewals.send(ID=lease)
        self.assertEqual(renewals.next().TTL, 100)
        client.Lease.LeaseRevoke(ID=lease)
        events = [*watch.next().events, *watch.next().events]
        self.assertEqual([one.type for one in events], [0, 1])
        self.assertEqual(events[1].prev_kv.value, b"\0\xff")


    def test_a_node_without_a_leader_is_not_healthy(self):
        health = etcd_clients.messages(self.place, "health")
        client = etcd_clients.Client(self.nodes[0].etcd, health)
        self.addCleanup(client.close)
        watch = client.Health.stream("Watch")
        self.addCleanup(watch.close)
        watch.send()
        serving, not_serving = (health.HealthCheckResponse.ServingStatus.Value(name)
                                for name in ("SERVING", "NOT_SERVING"))
        while watch.next().status != serving:  # a new node does not know the leader yet
            pass
        self.assertEqual(client.Health.Check().status, serving)
        self.assertEqual(client.Health.List().statuses[""].status, serving)
        kill_together(self.nodes[1:])
        self.assertEqual(watch.next().status, not_serving)
        told = subprocess.run(["curl", "--silent", f"http://{self.nodes[0].etcd}/health"], capture_output=True,
                              check=True, text=True, timeout=wait.PATIENCE)
        self.assertEqual(json.loads(told.stdout), {"health": "false", "reason": "the group kv has no leader"})


class Writer(threading.Thread):
    """Puts new keys, one after the other, until it is stopped."""

    def __init__(self, client, name):
        super().__init__(daemon=True)
        self.client, self.name = client, name
        self.is_to_end = threading.Event()
        self.answered = []  # the time of each answer
        self.problem = None

    def run(self):
        try:
            while not self.is_to_end.is_set():
                self.client.KV.Put(key=f"w/{self.name}/{len(self.answered):06}".encode())
                self.answered.append(time.monotonic())
        except Exception as problem:  # noqa: BLE001 - for the thread of the test
            self.problem = problem


class LeaderIsKilled(Etcd):
    def test_writes_in_flight_are_answered_and_applied_once(self):
        leader = self.wait_for_leader()
        others = [node for node in self.nodes if node is not leader]
        writers = [Writer(self.connect(others[number % 2]), str(number)) for number in range(WRITERS)]
        for writer in writers:
            writer.start()
        wait.until("all writers write", lambda: all(writer.answered for writer in writers))
        leader.kill()
        killed = time.monotonic()
        wait.until("all writers go on",
                   lambda: all(writer.problem or writer.answered[-1] > killed for writer in writers))
        for writer in writers:
            writer.is_to_end.set()
            writer.join()
        self.assertEqual([writer.problem for writer in writers], [None] * WRITERS)
        found = self.connect(others[0]).KV.Range(key=b"w/", range_end=b"w0").kvs
        self.assertEqual([item.key.decode() for item in found],
                         [f"w/{writer.name}/{number:06}" for writer in writers
                          for number in range(len(writer.answered))])
        self.assertEqual({item.version for item in found}, {1})


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
