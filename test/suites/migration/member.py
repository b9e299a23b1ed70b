# SPDX-License-Identifier: Apache-2.0
#
# A cluster of one member, which runs as etcd or as zraft on one directory after the other.
import contextlib
import pathlib
import subprocess
import urllib.error
from collections.abc import Iterator, Sequence

from harness import wait
from harness.etcd_json import call, encoded
from harness.nodes import EtcdNode


class Member(EtcdNode):
    def __init__(self, place: pathlib.Path) -> None:
        super().__init__("default", place, [], ["--heartbeat-interval", "20", "--election-timeout", "200"])
        self.place = place

    def on(self, data: str) -> list[str]:
        """Takes this directory from now on, and returns the flags that name it and the member."""
        self.data = self.place / data
        return self.identity()

    def is_ready(self) -> bool:
        try:
            return "header" in call(self.etcd, "kv/range", key=encoded("a"))
        except OSError as problem:
            return isinstance(problem, urllib.error.HTTPError) and b"user name is empty" in problem.read()

    @contextlib.contextmanager
    def running(self, program: Sequence[object], data: str) -> Iterator[subprocess.Popen[bytes]]:
        self.program = program
        self.on(data)
        self.log_path.unlink(missing_ok=True)
        self.launch()
        try:
            wait.until(f"{program[0]} answers", self.is_ready)
            yield self.started()
        except BaseException:
            print(self.log()[-3000:])
            raise
        finally:
            self.kill()
