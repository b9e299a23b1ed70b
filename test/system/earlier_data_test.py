# SPDX-License-Identifier: Apache-2.0
#
# Opens what earlier builds have stored: directories of three nodes that were killed, and backups. Each archive in data/
# is named after the commit that wrote it. To add one for a new release, built in build/release/bin:
#
#   python3 test/system/earlier_data_test.py --store test/system/data/COMMIT.tar.xz
import base64
import json
import pathlib
import socket
import sys
import tarfile
import unittest

import wait
from etcd_clients import call_in_json
from processes import GROUP, Node, SystemTest, can_bind

DATA = pathlib.Path(__file__).parent / "data"
GROUPS = {GROUP: "memory", "disk": "rocksdb"}
LEASES = (7, -5)
WITHOUT_HISTORY = ("ef23f4b", "85c0f8c")
WITHOUT_QUOTA = (*WITHOUT_HISTORY, "f0706b5")
FIRST_PORT = 23300  # of a block in processes.PORT_BLOCKS. The stored memberships name the next three


def own_stored_ports():
    with socket.socket() as owner:
        wait.until(f"port {FIRST_PORT} is free", lambda: can_bind(owner, FIRST_PORT))
        owner.detach()  # It stays bound until the process ends.


class EarlierData(SystemTest):
    def add_stored_nodes(self):
        self.nodes = [Node(f"n{n}", FIRST_PORT + n, self.place) for n in (1, 2, 3)]
        self.nodes[0].etcd = f"127.0.0.1:{FIRST_PORT + 4}"

    def scan(self, group):
        ran = self.zraft("--output", "json", "--group", group, "scan", "")
        return json.loads(ran.stdout) if ran.returncode == 0 else None

    def check(self, commit):
        with tarfile.open(DATA / f"{commit}.tar.xz") as archive:
            archive.extractall(self.place)
        self.add_stored_nodes()
        for start in (1, 2):
            for node in self.nodes:
                node.start()
            for group in GROUPS:
                expected = json.loads((self.place / f"{group}.expected.json").read_text())
                found = wait.until(f"{group} can be read", lambda group=group: self.scan(group))
                self.assertEqual(found, expected, f"{group} after start {start}")
            for node in self.nodes:
                node.kill()
        for node in self.nodes:
            node.start()
        for group in GROUPS:
            wait.until(f"{group} accepts writes",
                       lambda group=group: self.zraft("put", "--group", group, "new", "value").returncode == 0)
            copy = f"{group}-copy"
            self.expect(None, 0, "restore", str(self.place / f"{group}.bak"), "--group", copy,
                        *(node.peer for node in self.nodes))
            expected = json.loads((self.place / f"{group}.expected.json").read_text())
            self.assertEqual(wait.until(f"{copy} can be read", lambda copy=copy: self.scan(copy)), expected)
        self.check_etcd(has_history=commit not in WITHOUT_HISTORY, has_quota=commit not in WITHOUT_QUOTA)

    def call(self, path, **request):
        return call_in_json(self.nodes[0].etcd, path, **request)

    def range(self, key):
        return self.call("kv/range", key=key)

    def check_etcd(self, has_history, has_quota):
        if not has_history:
            self.assertIn(f"run zraft upgrade {GROUP}", self.range("new").get("message", ""))
        if not has_quota:
            self.assertRegex(self.expect(None, 0, "store").stdout, r"(?s)index.*quota +none, until `zraft upgrade`")
            self.assertIn(f"run zraft upgrade {GROUP}", self.expect("", 5, "store", "--quota", "1G").stderr)
        self.expect(None, 0, "upgrade", GROUP)
        self.assertRegex(self.expect(None, 0, "store", "--quota", "1G").stdout, "quota +1.0 GiB")
        found = wait.until("the version has risen", lambda: self.range("new").get("kvs"))
        self.assertEqual(base64.b64decode(found[0]["value"]), b"value")
        self.assertEqual(self.range("key001")["kvs"][0]["version"], "1")
        if has_history:
            # The archive has key007 only in its history.
            after = self.range("key008")["kvs"][0]["mod_revision"]
            self.assertNotIn("kvs", self.range("key007"))
            earlier = self.call("kv/range", key="key007", revision=after)["kvs"][0]
            self.assertEqual(base64.b64decode(earlier["value"]), b"value 7 of kv")
            for lease in LEASES:
                self.assertIn("kvs", self.range(f"leased{lease}"))
                self.call("lease/revoke", ID=lease)
                self.assertNotIn("kvs", self.range(f"leased{lease}"))

    def store(self, archive):
        """Fills two groups and stores them as this build leaves them after `kill -9`."""
        self.add_stored_nodes()
        for node in self.nodes:
            node.flags = ["--max_log_count", "40"]
            node.start()
        for group, backend in GROUPS.items():
            self.expect(None, 0, "--timeout", str(wait.PATIENCE), "create", group,
                        *(node.peer for node in self.nodes), "--backend", backend)
            if group == GROUP:
                for lease in LEASES:
                    self.call("lease/grant", ID=lease, TTL=86400)
                    self.assertIn("header", self.call("kv/put", key=f"leased{lease}", lease=lease))
            for number in range(100):
                self.expect("ok\n", 0, "put", "--group", group, f"key{number:03}", f"value {number} of {group}")
            self.expect(None, 0, "del", "--group", group, "key007")
            self.expect(None, 0, "backup", group, str(self.place / f"{group}.bak"))
            (self.place / f"{group}.expected.json").write_text(json.dumps(self.scan(group)))
        for node in self.nodes:
            node.kill()
        with tarfile.open(archive, "x:xz") as out:
            for path in sorted(self.place.iterdir()):
                if path.suffix != ".log":
                    out.add(path, path.name)


def test_of(commit):
    return lambda self: self.check(commit)


for stored in sorted(DATA.glob("*.tar.xz")):
    name = stored.name.split(".")[0]
    setattr(EarlierData, f"test_opens_data_of_{name}", test_of(name))


if __name__ == "__main__":
    own_stored_ports()
    if sys.argv[1:2] == ["--store"]:
        EarlierData.runTest = lambda self: self.store(pathlib.Path(sys.argv[2]).resolve())
        unittest.TextTestRunner().run(EarlierData("runTest"))
    else:
        unittest.main(verbosity=2)
