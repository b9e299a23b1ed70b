# SPDX-License-Identifier: Apache-2.0
#
# Tests that run at the same time never get the same port, and one test gets each port only once.
import subprocess
import sys
import unittest

HERE = sys.path[0]
sys.path.append(f"{HERE}/..")

import pages_test

TAKE = """
import processes
from harness.ports import own_prefix
pages = [own_prefix(1000, 2000) * 10 + distance for _ in range(10) for distance in (1, 1001, 2001)]
print(*pages, *processes.free_ports(970), flush=True)
input()
"""


class Ports(unittest.TestCase):
    def test_no_port_is_given_twice(self):
        tests = [subprocess.Popen([sys.executable, "-c", TAKE], cwd=HERE, text=True, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE) for _ in range(3)]
        taken = [port for test in tests for port in test.stdout.readline().split()]
        for test in tests:
            test.communicate("\n")
        self.assertEqual(len(taken), 3000)
        self.assertEqual(len(set(taken)), 3000)

    def test_the_ports_of_a_page_are_replaced_once(self):
        for prefix in range(2000, 3000):
            self.assertEqual(pages_test.with_own_ports("192.0.2.3:7101 host:8102 host:2379", prefix),
                             f"127.0.0.1:{prefix}3 host:{prefix + 100}2 host:{prefix + 200}1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
