# SPDX-License-Identifier: Apache-2.0
#
# Kills random members with kill -9 while clients write. Every acknowledged write must exist at the end, and no read may
# miss it. A write with an unknown outcome may exist or not.
#
#   ZRAFT_ROUNDS   number of kills (10)
#   ZRAFT_SEED     for the random choice of members; printed at the start
import os
import random
import unittest

import wait
from writers import WRITES_BETWEEN, WriterTest

ROUNDS = int(os.environ.get("ZRAFT_ROUNDS", "10"))
SEED = int(os.environ.get("ZRAFT_SEED", str(random.randrange(1_000_000))))


class Kill(WriterTest):
    def setUp(self):
        super().setUp()
        print(f"ZRAFT_SEED={SEED} ZRAFT_ROUNDS={ROUNDS}", flush=True)
        self.random = random.Random(SEED)

    def kill_some_and_start_them_again(self, number):
        victims = self.random.sample(self.nodes, self.random.choices([1, 2, 3], weights=[6, 2, 2])[0])
        names = ", ".join(node.name for node in victims)
        for node in victims:
            node.kill()
        if len(victims) == 1:
            self.wait_for_writes(f"without {names} in round {number}")
        for node in victims:
            node.start()
        self.wait_for_writes(f"after {names} came back in round {number}")

    def test_no_acknowledged_write_is_lost(self):
        self.start_group(3, "--max_segment_size", "64K", "--shards", "2")
        self.start_writers()
        for number in range(ROUNDS):
            self.kill_some_and_start_them_again(number)
        self.stop_writers()
        wait.until("all members have applied the same", self.all_applied_the_same)
        self.check_writes()

    def test_a_benchmark_writes_its_keys_although_the_leader_dies(self):
        self.start_group(3)
        leader = self.wait_for_leader()
        bench = self.begin_zraft("--timeout", "60", "bench", "--op", "get", "--keys", "100000", "--seconds", "0.1")
        wait.until("it writes", lambda: self.zraft("get", "key00000300").returncode == 0)
        leader.kill()
        # With a sanitizer on a busy machine, all the writes take longer than one wait may.
        for key in range(10_000, 100_000, 10_000):
            wait.until("it goes on", lambda key=key: self.zraft("get", f"key{key:08}").returncode == 0)
        said, _ = bench.communicate(timeout=wait.PATIENCE)
        self.assertEqual(bench.returncode, 0, said)
        self.expect("100000\n", 0, "count", "key")


if __name__ == "__main__":
    unittest.main(verbosity=2)
