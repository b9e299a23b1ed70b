# SPDX-License-Identifier: Apache-2.0
#
# Errors of users and of the environment: each message names the cause and the remedy, and no data is lost.
import contextlib
import json
import random
import shutil
import socket
import struct
import subprocess
import unittest

import wait
from processes import BIN, GROUP, SystemTest, free_ports
from small_disk import SmallDisk


class Settings(SystemTest):
    def arguments(self, name="n1", port=0, data="n1"):
        return ["--name", name, "--listen", f"127.0.0.1:{port}", "--data", str(self.place / data)]

    def test_an_unknown_flag_is_named(self):
        self.assertIn("unknown flag --nme", self.refuses_to_start(2, *self.arguments(), "--nme", "x"))

    def test_an_unknown_key_of_the_file_is_named_with_its_line(self):
        path = self.place / "zraftd.toml"
        path.write_text('name = "n1"\nelection_timeuot = 300\n')
        self.assertIn(f'{path}:2: unknown setting "election_timeuot"',
                      self.refuses_to_start(2, "--config", str(path)))
        self.refuses_to_start(2, "--config", str(path), "--check-config")

    def test_the_output_of_print_config_is_a_settings_file(self):
        path = self.place / "zraftd.toml"
        command = [str(part) for part in self.arguments()]
        printed = self.run_zraftd(*command, "--value_bytes_max", "2K", "--print-config")
        path.write_text(printed)
        self.assertEqual(self.run_zraftd("--config", str(path), "--print-config"), printed)
        self.assertIn("the settings are valid", self.run_zraftd("--config", str(path), "--check-config"))

    def run_zraftd(self, *arguments):
        return subprocess.run([str(BIN / "zraftd"), *arguments], check=True, capture_output=True, text=True).stdout


class Starting(SystemTest):
    def test_the_data_directory_of_another_node_is_refused_and_not_changed(self):
        node, = self.start_group(1)
        self.expect(None, 0, "put", "key", "value")
        node.kill()
        said = self.refuses_to_start(1, "--name", "other", "--listen", node.address, "--data", str(node.data))
        self.assertIn(str(node.data), said)
        self.assertIn("belongs to the node 'n1', and this is 'other': start with that name, or name another", said)
        node.start()
        self.expect("value\n", 0, "get", "key")

    def test_a_data_directory_in_use_is_refused(self):
        node, = self.start_group(1)
        said = self.refuses_to_start(1, "--name", "n1", "--listen", "127.0.0.1:0", "--data", str(node.data))
        self.assertIn(f"{node.data}/lock is held by another process: stop that process, or choose another", said)
        self.expect(None, 0, "put", "key", "value")

    def test_a_port_in_use_is_refused(self):
        node, = self.start_group(1)
        said = self.refuses_to_start(1, "--name", "n2", "--listen", node.address, "--data", str(self.place / "n2"))
        self.assertIn(f"cannot listen on {node.address}: Address already in use", said)

    def test_a_directory_without_data_of_zraft_is_refused(self):
        node, = self.start_group(1)
        node.kill()
        identity = node.data / "log" / "zraft.id"
        content = identity.read_bytes()
        identity.write_bytes(content.replace(b"format 1", b"format 7"))
        arguments = node.command()[1:]
        self.assertIn("zraft.id", self.refuses_to_start(1, *arguments))
        identity.unlink()
        self.assertIn("zraft.id", self.refuses_to_start(1, *arguments))
        identity.write_bytes(content)
        node.start()

    def test_an_unmounted_or_wrong_directory_is_refused_and_nothing_is_changed(self):
        places = {name: self.place / name for name in ("data", "log", "snapshots")}
        node, = self.add_nodes(1, "--log_dir", str(places["log"]), "--snapshot_dir", str(places["snapshots"]))
        node.data = places["data"]
        node.start()
        self.expect(None, 0, "create", GROUP, node.peer)
        self.expect(None, 0, "put", "key", "value")
        self.expect(None, 0, "snapshot", "take", GROUP)
        node.kill()
        for name, place in places.items():
            aside = self.place / "aside"
            place.rename(aside)
            place.mkdir()  # the directory looks as if the disk is not mounted
            said = self.refuses_to_start(1, *node.command()[1:])
            self.assertIn("Nothing was changed", said)
            self.assertIn(f"{'snapshot_dir' if name == 'snapshots' else 'log_dir' if name == 'log' else 'data'} ", said)
            shutil.rmtree(place)
            aside.rename(place)
        node.start()
        self.expect("value\n", 0, "get", "key")

    def test_a_log_that_lost_durable_entries_is_refused(self):
        node, = self.start_group(1)
        for number in range(5):
            self.expect(None, 0, "put", f"key{number}", "value" * 100)
        self.assertEqual(node.stop(), 0)
        segment = sorted((node.data / "log").glob("wal-*"))[0]
        content = segment.read_bytes()
        at = content.index(b"valuevalue")
        segment.write_bytes(content[:at] + b"V" + content[at + 1:])
        said = self.refuses_to_start(1, *node.command()[1:])
        self.assertIn(segment.name, said)
        segment.write_bytes(content)
        node.start()
        self.expect("value" * 100 + "\n", 0, "get", "key4")


class Requests(SystemTest):
    def fails_with(self, words, *arguments):
        ran = self.zraft(*arguments)
        self.assertNotIn(ran.returncode, (0, 1), ran.stdout + ran.stderr)
        self.assertIn(words, ran.stderr)
        return ran.returncode

    def test_keys_and_values_beyond_the_limits_are_refused_and_not_written(self):
        self.start_group(3, "--key_bytes_max", "10", "--value_bytes_max", "20")
        self.expect(None, 0, "put", "k" * 10, "v" * 20)
        self.fails_with("key_bytes_max", "put", "k" * 11, "v")
        self.fails_with("value_bytes_max", "put", "key", "v" * 21)
        self.fails_with("value_bytes_max", "cas", "k" * 10, "v" * 20, "v" * 21)
        self.expect("1\n", 0, "count", "")

    def test_a_group_that_exists_is_not_created_again(self):
        nodes = self.start_group()
        self.expect(None, 0, "put", "key", "value")
        self.fails_with(GROUP, "create", GROUP, *(node.peer for node in nodes))
        self.expect("value\n", 0, "get", "key")

    def test_a_group_is_created_on_all_nodes_or_on_none(self):
        nodes = self.add_nodes(3)
        for node in nodes[:2]:
            node.start()
        self.fails_with(nodes[2].address, "create", GROUP, *(node.peer for node in nodes))
        nodes[2].start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        self.expect(None, 0, "put", "key", "value")

    def test_nodes_of_different_clusters_get_no_common_group(self):
        nodes = self.add_nodes(3, "--cluster", "prod")
        nodes[2].flags = ["--cluster", "test"]
        for node in nodes:
            node.start()
        stranger = f"{nodes[2].address} belongs to the cluster test, and "
        self.fails_with(stranger, "create", GROUP, *(node.peer for node in nodes))
        self.assertNotIn("was created", "".join(node.log() for node in nodes))
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes[:2]))
        self.fails_with(stranger, "add", GROUP, nodes[2].peer)
        self.expect(None, 0, "put", "key", "value")
        self.assertNotIn("was created", nodes[2].log())

    def test_an_unknown_backend_or_group_is_named(self):
        node, = self.start_group(1)
        self.fails_with("nonsense", "create", "other", node.peer, "--backend", "nonsense")
        self.fails_with("elsewhere", "--group", "elsewhere", "put", "key", "value")

    def test_invalid_data_on_the_port_is_harmless(self):
        node, = self.start_group(1)
        chance = random.Random(7)
        header = struct.pack("<HBBI", 0x465A, 1, 1, 0xFFFFFFFF)
        for garbage in (b"GET / HTTP/1.1\r\n\r\n", b"\0" * 100, header, header + b"\0" * 8,
                        *(chance.randbytes(chance.randrange(1, 5000)) for _ in range(50))):
            with socket.create_connection(("127.0.0.1", node.port)) as raw:
                raw.sendall(garbage)
                raw.shutdown(socket.SHUT_WR)
                raw.settimeout(wait.PATIENCE)
                try:
                    while raw.recv(4096):
                        pass
                except ConnectionResetError:
                    pass
        self.assertTrue(node.is_running())
        self.expect(None, 0, "put", "key", "value")
        self.assertIn("data that is not a zraft frame", node.log())


class FewDescriptors(SystemTest):
    def test_idle_links_leave_file_descriptors_for_the_log(self):
        nodes = self.add_nodes(3, "--max_segment_size", "64K")
        for node in nodes:
            node.wrapper = ["sh", "-c", 'ulimit -n 256 && exec "$0" "$@"']
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        writer = self.begin_zraft("bench", "--seconds", "5", "--connections", "1", "--value-bytes", "10000",
                                  "--keys", "20")
        wait.until("it writes", lambda: self.zraft("count", "").stdout == "20\n")
        segments = set((nodes[0].data / "log").glob("wal-*"))
        with contextlib.ExitStack() as idle:
            for node in nodes:
                for _ in range(300):
                    idle.enter_context(socket.create_connection(("127.0.0.1", node.port)))
            said, _ = writer.communicate(timeout=wait.PATIENCE)
        self.assertEqual(writer.returncode, 0, said)
        new = set((nodes[0].data / "log").glob("wal-*")) - segments
        self.assertGreater(len(new), 5, "it opened more files for the log")
        for node in nodes:
            self.assertTrue(node.is_running())


class FullDisk(SystemTest):
    def test_a_node_without_space_for_its_first_file_reports_it_and_starts_later(self):
        disk = SmallDisk(self.place / "small", "60k")
        self.addCleanup(disk.end)
        node, = self.add_nodes(1)
        node.data = disk.directory / "n1"
        node.wrapper = disk.wrapper
        self.refused_for_want_of_room(node)  # its port may be open for a moment before
        self.assertEqual(node.ended(), 1)
        self.assertIn("No space left on device", node.log().splitlines()[-1])
        disk.grow("100m")
        node.start()
        self.expect(None, 0, "create", GROUP, node.peer)
        self.expect(None, 0, "put", "key", "value")

    def test_a_node_with_a_full_disk_continues_when_there_is_space(self):
        disk = SmallDisk(self.place / "small", "512k")
        self.addCleanup(disk.end)
        nodes = self.add_nodes(3, "--max_segment_size", "64K")
        nodes[2].data = disk.directory / "n3"
        nodes[2].wrapper = disk.wrapper
        nodes[2].etcd = f"127.0.0.1:{free_ports(1)[0]}"
        for node in nodes:
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        written = []

        def write_until_it_is_full():
            key = f"key{len(written)}"
            self.expect(None, 0, "put", key, key * 3000)
            written.append(key)
            return "cannot make the next segment of the log" in nodes[2].log()

        wait.until("the small disk is full", write_until_it_is_full)
        for _ in range(30):
            write_until_it_is_full()
        wait.until("the full disk is reported", lambda: "the disk of its log is full" in self.zraft("health").stdout)
        self.assertEqual(self.zraft("health").returncode, 1)
        probe = ["curl", "--silent", f"http://{nodes[2].etcd}/health"]
        wait.until("clients of etcd see it", lambda: b"ALARM NOSPACE" in subprocess.check_output(probe))
        self.assertTrue(nodes[2].is_running())
        nodes[2].kill()
        nodes[2].start()
        self.expect(None, 0, "put", "two", "go on")
        disk.grow("32m")
        wait.until("all members have applied the same", self.all_applied_the_same)
        for key in written:
            self.expect(key * 3000 + "\n", 0, "get", key)

    def test_full_disks_answer_reads_whoever_leads(self):
        nodes = self.add_nodes(3)
        disks = [SmallDisk(self.place / f"disk-{node.name}", "64m") for node in nodes]
        for node, disk in zip(nodes, disks):
            self.addCleanup(disk.end)
            node.data = disk.directory / node.name
            node.wrapper = disk.wrapper
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        self.expect(None, 0, "put", "first", "value")
        for disk in disks:
            subprocess.run([*disk.wrapper, "cp", "/dev/zero", disk.directory / "other"], stderr=subprocess.DEVNULL)
        # A nearly full disk already refuses writes that add data, but deletions still fill the log.
        deletions = [word for number in range(60) for word in ("del", f"{number:01000}")]
        wait.until("writes are refused", lambda: "log is full" in self.zraft("txn", *deletions).stderr)
        for node in nodes:
            self.zraft("transfer", GROUP, node.peer)
            self.expect("value\n", 0, "get", "first")

    def test_frequent_writes_of_a_small_state_need_no_large_disk(self):
        nodes = self.add_nodes(3)
        for node in nodes:
            disk = SmallDisk(self.place / f"disk-{node.name}", "8m")
            self.addCleanup(disk.end)
            node.data = disk.directory / node.name
            node.wrapper = disk.wrapper
            node.start()
        self.expect(None, 0, "create", GROUP, *(node.peer for node in nodes))
        written = 0
        while written < 40_000_000:
            ran = self.expect(None, 0, "--output", "json", "bench", "--seconds", "2", "--value-bytes", "10000",
                              "--keys", "20")
            written += json.loads(ran.stdout)["operations"] * 10_000
        for node in nodes:
            self.assertTrue(node.is_running())
        self.expect("20\n", 0, "count", "")

    def refused_for_want_of_room(self, node):
        """Starts the node on the full disk. It may refuse to start, or stop at its first write."""
        try:
            node.start()
        except AssertionError:
            return node.log().splitlines()[-1]
        return None


if __name__ == "__main__":
    unittest.main(verbosity=2)
