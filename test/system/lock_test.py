# SPDX-License-Identifier: Apache-2.0
#
# `zraft lock NAME -- COMMAND`: however it ends, nothing that the command has started works on when the next holder has
# the lock.
import os
import pathlib
import signal
import subprocess
import unittest

import wait
from processes import SystemTest

# Each leaves a worker that would outlive the command: in the background, in the foreground, in a session of its own.
SCRIPTS = {
    "background": "sleep 60 & echo $! >> pids; wait",
    "foreground": 'sh -c "echo \\$\\$ >> pids; exec sleep 60"; echo the next step >> pids',
    "detached": 'setsid sh -c "echo \\$\\$ >> pids; exec sleep 60" & wait',
}


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


class Lock(SystemTest):
    def setUp(self):
        super().setUp()
        self.node, = self.start_group(1)

    def begin(self, script):
        command, environment = self.command_of(("lock", "nightly", "--session-timeout", "2", "--", "sh", "-c", script))
        holder = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, cwd=self.place,
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(holder.wait)
        self.addCleanup(holder.kill)
        return holder

    def worker(self):
        file = self.place / "pids"
        text = wait.until("the worker runs", lambda: file.exists() and file.read_text())
        file.unlink()
        return int(text)

    def next_holder_is_alone(self, worker):
        ran = self.zraft("lock", "nightly", "--", "sh", "-c", f"! kill -0 {worker}")
        self.assertFalse(is_running(worker), f"two work at the same time: {ran}")

    def test_nothing_works_on_after_a_signal(self):
        for name, script in SCRIPTS.items():
            for number in (signal.SIGTERM, signal.SIGKILL, signal.SIGSTOP):
                with self.subTest(script=name, signal=number):
                    holder = self.begin(script)
                    worker = self.worker()
                    os.kill(holder.pid, number)
                    if number != signal.SIGSTOP:
                        holder.wait(wait.PATIENCE)
                    self.next_holder_is_alone(worker)
                    holder.send_signal(signal.SIGCONT)

    def test_nothing_works_on_after_the_lock_is_lost(self):
        for name, script in SCRIPTS.items():
            with self.subTest(script=name):
                holder = self.begin(script)
                worker = self.worker()
                self.node.signal(signal.SIGSTOP)
                self.assertEqual(holder.wait(wait.PATIENCE), 5)
                self.assertFalse(is_running(worker))
                self.node.signal(signal.SIGCONT)

    def test_what_a_command_leaves_behind_ends_with_it_except_for_daemons(self):
        # The shell ends only when the daemon has its own session.
        script = ("sleep 60 & echo $! >> pids; setsid -f sh -c 'echo $$ > daemon; exec sleep 60'; "
                  "until [ -s daemon ]; do :; done; exit 3")
        holder = self.begin(script)
        worker = self.worker()
        self.assertEqual(holder.wait(wait.PATIENCE), 3)
        self.next_holder_is_alone(worker)
        daemon = int((self.place / "daemon").read_text())
        self.assertTrue(is_running(daemon))
        os.kill(daemon, signal.SIGKILL)

    def test_who_kills_zraft_by_name_does_not_kill_the_supervisor(self):
        holder = self.begin(SCRIPTS["foreground"])
        self.worker()
        supervisor, = pathlib.Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text().split()
        for file in ("comm", "cmdline"):
            self.assertEqual(pathlib.Path(f"/proc/{supervisor}/{file}").read_text().strip("\0\n"), "lock-supervisor")

    def test_sigusr1_reaches_the_command_too(self):
        holder = self.begin("trap 'exit 4' USR1; " + SCRIPTS["background"])
        self.worker()
        holder.send_signal(signal.SIGUSR1)
        self.assertEqual(holder.wait(wait.PATIENCE), 4)

    def test_nohup_protects_from_sighup(self):
        self.begin(SCRIPTS["foreground"])
        self.worker()
        command, environment = self.command_of(("--output", "json", "lock", "nightly", "--", "true"))
        with subprocess.Popen(["nohup", *command], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as waiting:
            waiting.stdout.readline()  # it is in the queue
            waiting.send_signal(signal.SIGHUP)
            waiting.send_signal(signal.SIGTERM)
        self.assertEqual(waiting.returncode, 128 + signal.SIGTERM)

    def test_the_command_gets_the_token_and_its_status_counts(self):
        script = 'echo $ZRAFT_LOCK; [ "$ZRAFT_TOKEN" -gt 0 ] && exit 7'
        self.expect("nightly\n", 7, "lock", "nightly", "--", "sh", "-c", script)
        ran = self.expect("", 127, "lock", "nightly", "--", "/nosuch")
        self.assertIn("cannot run /nosuch: No such file or directory", ran.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
