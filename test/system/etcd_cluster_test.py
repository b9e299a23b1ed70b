# SPDX-License-Identifier: Apache-2.0
#
# Nodes with the settings of etcd form their cluster, change its members, and take over from the program in
# REAL_ETCD.
import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import time
import unittest

import wait
from processes import BIN, Node, SystemTest, die_with_parent, free_ports, kill_together

QUOTA = 1 << 20
READY = "ready to serve client requests"
REAL_ETCD = os.environ.get("REAL_ETCD")
GUIDE = pathlib.Path(__file__).parents[2] / "docs/etcd.md"
PRINTED = re.compile(r'ETCD_(INITIAL_CLUSTER\w*)="(.*)"')
ZRAFT = [str(BIN / "zraftd"), "etcd"]


class Member(Node):
    def __init__(self, name, place, scheme="http"):
        peer, client = free_ports(2)
        super().__init__(name, peer, place)
        self.peer_url, self.url = f"{scheme}://localhost:{peer}", f"http://localhost:{client}"
        self.program = ZRAFT
        self.environment = dict(os.environ)
        self.logged = 0

    def start(self, *more):
        self.logged = len(self.log())
        words = [f"--name={self.name}", f"--data-dir={self.data}", "--election-timeout=300", "--heartbeat-interval=30"]
        words += [f"--{flag}-peer-urls={self.peer_url}" for flag in ("listen", "initial-advertise")]
        words += [f"--{flag}-client-urls={self.url}" for flag in ("listen", "advertise")]
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.program, *words, *self.flags, *more],
                stdout=log,
                stderr=log,
                env=self.environment,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )

    def says(self, text):
        wait.until(f"{self.name} says {text}", lambda: text in self.log()[self.logged :])

    def follows_advice(self):
        """Moves away what the last message names."""
        advice = re.findall(r"move away (/\S+?)(?: and everything in (/\S+?))?[,.] ", self.log()[self.logged :])
        member, wal = advice[-1]
        for path in (member, *(pathlib.Path(wal).iterdir() if wal else ())):
            shutil.rmtree(path, ignore_errors=True)
            pathlib.Path(path).unlink(missing_ok=True)

    def probe(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.url.removeprefix("http://"))) as connection:
            connection.request("GET", f"/{path}")
            return connection.getresponse().status

    def get(self, url):
        with contextlib.closing(http.client.HTTPConnection(url.split("/")[2], timeout=wait.PATIENCE)) as connection:
            connection.request("GET", "/" + url.split("/")[3])
            return connection.getresponse().read().decode()

    def hashes_made(self):
        metrics = self.get(f"{self.url}/metrics")
        return int(re.search(r"^etcd_mvcc_hash_rev_duration_seconds_count (\d+)", metrics, re.MULTILINE)[1])

    def rehearse(self, *flags, variables=()):
        command = ["env", *variables, BIN / "zraftd", "rehearse", *flags, str(self.process.pid)]
        return subprocess.run(command, capture_output=True, text=True, timeout=wait.PATIENCE, check=False)

    def run(self, *words):
        command = ["etcdctl", "--endpoints", self.url, "-w", "json", *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=wait.PATIENCE, check=False)

    def ask(self, *words):
        ran = self.run(*words)
        assert ran.returncode == 0, ran.stderr
        return json.loads(ran.stdout or "{}")

    def members(self):
        return self.ask("member", "list")["members"]


class EtcdClusterTest(SystemTest):
    def flags_of_usual_certificate(self):
        """Go takes this certificate for peers. By OpenSSL's own rules, its key is too short and may not sign."""
        extensions = ["subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1", "keyUsage=keyEncipherment"]
        extensions += ["extendedKeyUsage=serverAuth,clientAuth", "basicConstraints=CA:false"]
        for name, more in (("ca", []), ("peer", ["-CA", "ca.crt", "-CAkey", "ca.key"])):
            words = f"openssl req -x509 -newkey rsa:1024 -nodes -keyout {name}.key -out {name}.crt -subj /CN={name}"
            more += [word for one in extensions if more for word in ("-addext", one)]
            subprocess.run([*words.split(), *more], cwd=self.place, capture_output=True, check=True)
        files = {"cert": "peer.crt", "key": "peer.key", "trusted-ca": "ca.crt"}
        return ["--peer-client-cert-auth", *(f"--peer-{kind}-file={self.place / name}" for kind, name in files.items())]

    def cluster(self, count, *flags, scheme="http"):
        members = [Member(f"m{number}", self.place, scheme) for number in range(count)]
        for member in members:
            member.flags = ["--initial-cluster=" + ",".join(f"{one.name}={one.peer_url}" for one in members), *flags]
        self.nodes += members
        return members

    def start_all(self, members):
        for member in members:
            member.start()
        for member in members:
            member.says(READY)

    def test_a_healthy_member_has_published_its_client_url(self):
        unready = self.cluster(3)
        for member in unready:
            member.start()

        def all_were_healthy():
            for member in list(unready):
                with contextlib.suppress(ConnectionRefusedError):
                    if member.probe("health") == 200:
                        self.assertIn(member.url, member.get(f"{member.peer_url}/members"))
                        unready.remove(member)
            return not unready

        wait.until("all are healthy", all_were_healthy)

    def test_members_come_and_go(self):
        (first,) = self.cluster(1, "--strict-reconfig-check=false")
        self.start_all([first])
        cluster = first.ask("put", "a", "1")["header"]["cluster_id"]
        second = Member("second", self.place)
        self.nodes.append(second)
        added = first.ask("member", "add", "second", "--learner", "--peer-urls", second.peer_url)["member"]["ID"]
        asked_at = time.monotonic()
        self.assertIn("in sync with leader", first.run("member", "promote", f"{added:x}").stderr)
        self.assertGreater(time.monotonic() - asked_at, 0.9, "the promotion did not wait for the learner")
        second.flags = [f"{first.flags[0]},second={second.peer_url}", "--initial-cluster-state=existing"]
        self.start_all([second])

        def promote():  # on a busy machine, the learner may need longer than one call waits
            ran = first.run("member", "promote", f"{added:x}", "-w", "simple")
            return "in sync with leader" not in ran.stderr and ran.stdout + ran.stderr

        self.assertIn("promoted", wait.until("the learner is in step", promote))
        listed = {"ID": added, "name": "second", "peerURLs": [second.peer_url], "clientURLs": [second.url]}
        self.assertIn(listed, first.members())
        listed_for_peers = {"id": added} | {name: value for name, value in listed.items() if name != "ID"}
        self.assertIn(listed_for_peers, json.loads(first.get(f"{first.peer_url}/members")))
        self.assertNotIn("still runs etcd", first.log())

        first.kill()
        second.stop()
        second.start("--force-new-cluster")
        second.says(READY)
        self.assertEqual(second.members(), [listed])
        header = second.ask("put", "a", "2")["header"]
        self.assertEqual((header["cluster_id"], header["revision"]), (cluster, 3))

    def test_members_that_a_forced_start_has_left_out_stop_for_good(self):
        forced, *others = members = self.cluster(3)
        self.start_all(members)
        forced.ask("put", "a", "1")
        kill_together(members)
        forced.start("--force-new-cluster")
        forced.says(READY)
        others[0].start()
        others[1].start("--force-new-cluster")
        for member in others:
            self.assertEqual(member.ended(), 0)
        forced.stop()
        others[0].start()
        others[1].start("--force-new-cluster")
        for member in others:
            self.assertEqual(member.ended(), 0)
            member.says("permanently removed")

        self.start_all([forced])
        second = others[0]
        second.follows_advice()
        printed = forced.run("member", "add", second.name, "--peer-urls", second.peer_url, "-w", "simple").stdout
        second.flags = [f"--{name.lower().replace('_', '-')}={value}" for name, value in PRINTED.findall(printed)]
        self.start_all([second])
        self.assertEqual(second.ask("get", "a")["count"], 1)

    def test_two_members_that_were_forced_apart_are_not_ready(self):
        members = self.cluster(2)
        self.start_all(members)
        kill_together(members)
        for member in members:
            member.start("--force-new-cluster")
            member.says(READY)
            member.stop()
        self.start_all(members[:1])
        self.start_all(members[1:])
        members[1].says("has this cluster's id")
        wait.until("the probe fails", lambda: members[1].probe("readyz") == 503)
        self.assertEqual(members[1].probe("livez"), 200)

    def test_the_advice_for_damaged_files_works_with_a_wal_dir(self):
        *_, hurt = members = self.cluster(3)
        wal = self.place / "wal"
        hurt.flags.append(f"--wal-dir={wal}")
        self.start_all(members)
        hurt.ask("put", "a", "1")
        for lost in (hurt.data / "member", wal / "zraft", wal / "zraft/log/wal-0000000000000001"):
            hurt.stop()
            lost.rename(self.place / f"lost-{lost.name}")
            hurt.start()
            self.assertEqual(hurt.ended(), 1)
            self.assertNotRegex(hurt.log()[hurt.logged :], "log.dir|snapshot.dir")
            hurt.follows_advice()
            self.start_all([hurt])
            self.assertEqual(hurt.ask("get", "a")["count"], 1)

    def test_a_single_member_whose_folder_is_gone_does_not_begin_empty_unasked(self):
        (node,) = self.cluster(1)
        self.start_all([node])
        node.stop()
        shutil.rmtree(node.data / "member/zraft")
        for _ in range(2):
            node.start()
            node.says("its data is gone")
            node.stop()
        node.follows_advice()
        self.start_all([node])

    def test_an_explicit_quota_raises_the_alarm_and_systemd_hears_of_the_start(self):
        (node,) = self.cluster(1, "--quota-backend-bytes=50000")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            node.environment["NOTIFY_SOCKET"] = str(self.place / "notify")
            systemd.bind(node.environment["NOTIFY_SOCKET"])
            systemd.settimeout(wait.PATIENCE)
            node.start()
            self.assertEqual(systemd.recv(100), b"READY=1")
            wait.until("systemd is told", lambda: systemd.recv(1000) == b"STATUS=clients can read and write")
        wait.until("the store is full", lambda: "database space exceeded" in node.run("put", "a", "v" * 20000).stderr)
        self.assertEqual(node.ask("alarm", "list")["alarms"], [{"memberID": node.members()[0]["ID"], "alarm": 1}])
        node.run("compact", str(node.ask("del", "a")["header"]["revision"]))
        node.stop()
        self.start_all([node])
        self.assertIn("database space exceeded", node.run("put", "b", "1").stderr)
        node.ask("alarm", "disarm")
        node.ask("put", "b", "1")

    def test_the_client_port_has_a_dashboard_and_the_metrics_of_the_alerts(self):
        (node,) = self.cluster(1)
        self.start_all([node])
        page = node.get(f"{node.url}/metrics")
        deployed = "".join((GUIDE.parents[1] / "deploy" / name).read_text() for name in ("alerts.yml", "grafana.json"))
        for name in set(re.findall(r"\bzraft_\w+", deployed)) - {"zraft_certificate_expiry_timestamp_seconds"}:
            self.assertIn(f"# TYPE {name.removesuffix('_bucket')} ", page)
        names = re.findall(r"(?m)^# TYPE (\w+)", page)
        self.assertEqual(len(names), len(set(names)))
        self.assertIn("<title>zraft</title>", node.get(f"{node.url}/dashboard"))
        overview = json.loads(node.get(f"{node.url}/overview"))
        self.assertTrue(overview["is_read_only"] and overview["state"]["can_write"], overview)
        self.assertEqual(len(overview["members"]), 1)
        for words in (["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            self.assertEqual(node.run(*words).returncode, 0, words)
        of_stranger = node.get(f"{node.url}/overview")
        self.assertTrue(json.loads(of_stranger)["state"]["can_write"])
        self.assertNotIn("127.0.0.1", of_stranger)

    def test_health_and_upgrade_accept_the_certificates_that_the_members_accept(self):
        usual = [f"--tls-{kind}={self.place / name}" for kind, name in
                 (("cert", "peer.crt"), ("key", "peer.key"), ("ca", "ca.crt"))]
        for flags, options in (([*self.flags_of_usual_certificate(), "--tls-max-version=TLS1.2"], usual),
                               (["--peer-auto-tls"], ["--tls-identity=none"])):
            self.nodes = []
            members = self.cluster(2, *flags, scheme="https")
            self.start_all(members)
            wait.until("it is healthy", lambda options=options: self.zraft(*options, "health").returncode == 0)
            self.expect(None, 0, *options, "upgrade", "kv")
            self.assertNotEqual(self.zraft(*options, "put", "a", "1", timeout=1).returncode, 0)
            for member in members:
                member.kill()
                shutil.rmtree(member.data)

    def test_a_flag_that_is_removed_takes_effect_and_only_the_request_limits_a_key(self):
        (node,) = self.cluster(1)
        node.start("--quota-backend-bytes=50000")
        node.says(READY)
        self.assertIn("database space exceeded", node.run("put", "k" * 100000, "v").stderr)
        node.stop()
        self.start_all([node])
        node.ask("alarm", "disarm")
        node.ask("put", "k" * 100000, "v")
        self.assertEqual(node.ask("endpoint", "status")[0]["Status"]["dbSize"], 100037)

    def test_defrag_returns_when_the_disk_is_freed(self):
        (node,) = self.cluster(1)
        self.start_all([node])
        for number in range(80):
            node.ask("put", f"{number % 4}/{number}", "v" * 100_000)

        def bytes_after_defrag():
            self.assertEqual(node.run("defrag").returncode, 0)
            return sum(part.stat().st_size for part in node.data.rglob("zraft.part-*"))

        self.assertAlmostEqual(bytes_after_defrag(), 8_000_000, delta=100_000)
        # The store would leave so little waste alone.
        node.run("compact", str(node.ask("del", "--prefix", "0/")["header"]["revision"]))
        self.assertAlmostEqual(bytes_after_defrag(), 6_000_000, delta=100_000)

    def test_plain_zraftd_does_not_start_empty_on_a_directory_of_etcd(self):
        (self.place / "member/snap").mkdir(parents=True)
        (self.place / "member/snap/db").touch()
        said = self.refuses_to_start(1, "--name=n1", "--listen=127.0.0.1:0", f"--data={self.place}")
        self.assertIn("has data of etcd", said)

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_the_swap_of_the_guide(self):
        """Stands in for apt and systemd; test/packages_test.sh installs the real packages."""
        members = self.cluster(3, f"--quota-backend-bytes={QUOTA}", *self.flags_of_usual_certificate(), scheme="https")
        for member in members:
            member.program = [REAL_ETCD]
        self.start_all(members)
        members[0].ask("put", "a", "1")
        while (size := members[0].ask("endpoint", "status")[0]["Status"]["dbSize"]) < QUOTA * 0.9:
            lease = members[0].ask("lease", "grant", "600")["ID"]
            # A put lets etcd's file grow by several times its size, which must not carry it over the quota.
            members[0].ask("put", f"{lease}", "v" * (30_000 if size < QUOTA * 0.5 else 4_000), f"--lease={lease:x}")
            members[0].run("snapshot", "save", str(self.place / "flushed.db"))  # etcd's size lags until it commits
        before = members[0].ask("get", "a")["kvs"]
        block = re.search(r"whole\smigration:\n\n(.*?)\n\n", GUIDE.read_text(), re.DOTALL)[1]
        environment = os.environ | {"ETCDCTL_ENDPOINTS": members[0].url}
        for command in (line.partition("#")[0].strip() for line in block.splitlines()):
            if command.endswith("zraftd rehearse $(pidof etcd)"):
                for member in members:
                    rehearsed = member.rehearse()
                    self.assertEqual(rehearsed.returncode, 0, rehearsed.stdout + rehearsed.stderr)
                    self.assertIn("pauses its writes for up to", rehearsed.stdout)
                self.assertEqual([member.hashes_made() for member in members], [0, 0, 0])
                self.assertIn("it has the hash of etcd", members[0].rehearse("--hashes").stdout)
                self.assertEqual([member.hashes_made() for member in members], [1, 1, 1])
            elif command.startswith("apt install "):
                for member in members:
                    member.program = ZRAFT if "etcd-server" in command else member.program
            elif command == "systemctl restart etcd":
                members[0].stop()
                members[0].start()
                members[0].says("verdict: this member will serve after the swap")
            elif command == "systemctl kill -s KILL etcd; systemctl restart etcd":
                kill_together(members[1:])
                for member in members[1:]:
                    member.start()
                for member in members:
                    member.says(READY)
            else:
                said = subprocess.check_output(
                    command.split(), cwd=self.place, env=environment, text=True, timeout=wait.PATIENCE
                )
        self.assertTrue((self.place / "before.db").exists())
        for member in members:
            self.assertIn(member.url, said)
            self.assertTrue((member.data / "member/zraft").is_dir())
            self.assertEqual(member.ask("get", "a")["kvs"], before)
            member.ask("put", "b", "2")

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_zraft_takes_over_from_members_that_differ_and_keeps_etcd_out(self):
        members = self.cluster(3)
        for member in members:
            member.program = [REAL_ETCD]
        self.start_all(members)
        members[1].ask("put", "a", "1")
        members[0].kill()
        wait.until("two members write", lambda: members[1].run("put", "b", "2").returncode == 0)
        before, listed = members[1].ask("get", "", "--prefix"), members[1].members()
        for member in members:
            member.kill()
            member.program = ZRAFT
        self.start_all(members[:2])
        self.start_all(members[2:])
        after = members[1].ask("get", "", "--prefix")
        self.assertGreater(after["header"].pop("raft_term"), before["header"].pop("raft_term"))
        self.assertEqual((after, members[0].members()), (before, listed))

        member = members[0]
        member.stop()
        self.assertFalse((member.data / "member/snap/db").exists())
        for _ in range(2):
            member.program = [REAL_ETCD]
            member.start()
            self.assertNotEqual(member.ended(), 0)
            member.says(".touch")
            shutil.rmtree(member.data / "member/snap", ignore_errors=True)  # not every etcd makes it again
        member.program = ZRAFT
        self.start_all([member])

        member = members[1]
        member.stop()
        for folder in (member.data / "member/snap", member.data / "member/wal"):
            shutil.copytree(folder / "before-zraft", folder, dirs_exist_ok=True)
        member.start()
        self.assertEqual(member.ended(), 1)
        member.says("its files were restored there")

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_the_rehearsal_approves_only_the_files_of_the_running_etcd(self):
        (node,) = self.cluster(1)
        node.program = [REAL_ETCD]
        self.start_all([node])
        node.stop()
        old = shutil.copytree(node.data, self.place / "old")
        self.start_all([node])
        ran = subprocess.run([*ZRAFT, "--rehearse", f"--data-dir={old}"], capture_output=True, text=True, check=False)
        self.assertRegex(ran.stdout, f"PROBLEM +etcd runs at {node.peer_url}, but not on the files in {old}")
        node.stop()
        if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode != 0:
            return
        with_volume = f'mount --bind {old} {node.data} && exec "$@"'
        node.program = ["unshare", "--mount", "sh", "-c", with_volume, "-", REAL_ETCD]
        self.start_all([node])
        self.assertIn(f"etcd sees other files at {node.data}", node.rehearse().stderr)
        node.stop()
        (logs := self.place / "logs").mkdir()
        (link := self.place / "link").symlink_to(logs)
        node.program[4] = f'mount -t tmpfs none {logs} && cd {self.place} && exec "$@"'
        for folder in (logs, link, link.name):
            node.start("--logger=zap", f"--log-outputs={folder}/etcd.log")
            wait.until("etcd serves", lambda: node.run("get", "a").returncode == 0)
            self.assertIn(f"etcd sees other files at {folder}/etcd.log", node.rehearse().stderr)
            node.stop()
        node.program[4] = f'mount --bind {shutil.copy("/etc/hosts", self.place)} /etc/hosts && exec "$@"'
        self.start_all([node])
        self.assertRegex(node.rehearse().stdout, "(?s)warning +etcd sees other files at /etc/hosts .* will serve")

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_the_rehearsal_objects_to_what_would_end_the_start(self):
        (node,) = self.cluster(1)
        wal = self.place / "wal"
        node.environment["ETCD_WAL_DIR"] = str(wal)
        for node.program in ([REAL_ETCD], ZRAFT):
            self.start_all([node])
            node.ask("put", "a", "1")
            node.stop()
        for folder in (node.data / "member", node.data / "member/snap"):
            shutil.rmtree(folder / ".touch")
        for folder in (node.data / "member/snap", wal):
            shutil.copytree(folder / "before-zraft", folder, dirs_exist_ok=True)
        node.program = [REAL_ETCD]
        self.start_all([node])
        self.assertRegex(node.rehearse().stdout, "PROBLEM +etcd has run on")
        shutil.rmtree(node.data / "member/zraft")
        self.assertRegex(node.rehearse().stdout, "PROBLEM +files of an earlier zraft are in the way")
        shutil.rmtree(wal / "zraft")
        self.assertIn("will serve", node.rehearse().stdout)
        self.assertFalse((node.data / "member/zraft").exists() or (wal / "zraft").exists())
        own = f"{node.ask('member', 'list')['members'][0]['ID']:x}"
        node.ask("member", "update", own, f"--peer-urls={node.peer_url},http://localhost:0")
        self.assertRegex(node.rehearse().stdout, f"PROBLEM +invalid peer URL .* member update {own}")

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_the_rehearsal_takes_the_variables_of_zraft_from_its_caller(self):
        (node,) = self.cluster(1)
        node.program = [REAL_ETCD]
        node.environment["ZRAFT_ETCD_OPEN_CALLS"] = "typo"
        self.start_all([node])
        self.assertIn('invalid value "typo"', node.rehearse().stderr)
        rehearsed = node.rehearse(variables=["ZRAFT_ETCD_OPEN_CALLS=status", "ETCD_WAL_DIR=/nowhere"])
        self.assertEqual(rehearsed.returncode, 0, rehearsed.stdout + rehearsed.stderr)

    @unittest.skipUnless(REAL_ETCD, "REAL_ETCD names no program")
    def test_a_swapped_minority_rehearses_and_can_go_back(self):
        first, *_ = members = self.cluster(3)
        for member in members:
            member.program = [REAL_ETCD]
        self.start_all(members)
        first.ask("put", "a", "1")
        first.stop()
        first.program = ZRAFT
        first.start()
        first.says("verdict: this member will serve")
        self.assertEqual(members[1].hashes_made(), 0)
        first.stop()
        first.start("--force-new-cluster")
        first.says("still takes this node for a member")
        first.says("verdict: do not swap")
        first.stop()
        first.program = [REAL_ETCD]
        self.start_all([first])
        self.assertEqual(first.ask("get", "a")["count"], 1)

        members[2].stop()
        rehearsed = first.rehearse()
        self.assertEqual(rehearsed.returncode, 1)
        self.assertRegex(rehearsed.stdout, f"PROBLEM +{members[2].peer_url} cannot be reached")

        first.stop()
        first.program = ZRAFT
        first.start()
        first.says("verdict: do not swap")
        members[2].start()
        first.says("verdict: this member will serve")


if __name__ == "__main__":
    unittest.main()
