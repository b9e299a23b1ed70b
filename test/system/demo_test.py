# SPDX-License-Identifier: Apache-2.0
#
# `make demo`, whose nodes are killed by the user at last.
import contextlib
import os
import pathlib
import signal
import subprocess
import unittest

import wait
from harness.ports import own_prefix
from processes import BIN, SystemTest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class Demo(SystemTest):
    def test_it_ends_with_its_last_node(self):
        log = self.place / "log"
        with open(log, "w") as out:
            demo = subprocess.Popen([ROOT / "tools/demo.sh"], stdout=out, stderr=out, start_new_session=True,
                                    env=os.environ | {"BIN": str(BIN), "DATA": str(self.place / "data"),
                                                      "PORTS": f"{own_prefix(1000)}1"})
        self.addCleanup(demo.wait)
        self.addCleanup(lambda: demo.poll() is None and os.killpg(demo.pid, signal.SIGKILL))
        wait.until("the demo is ready", lambda: "Stop the demo" in log.read_text(), 4 * wait.PATIENCE)
        for child in pathlib.Path(f"/proc/{demo.pid}/task/{demo.pid}/children").read_text().split():
            with contextlib.suppress(ProcessLookupError):  # not a node, but a command that has just ended
                os.kill(int(child), signal.SIGKILL)
        self.assertEqual(demo.wait(wait.PATIENCE), 0)
        self.assertIn("All nodes have stopped.", log.read_text())


if __name__ == "__main__":
    unittest.main(verbosity=2)
