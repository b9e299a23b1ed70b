# SPDX-License-Identifier: Apache-2.0
#
# Runs the clients of load/, which use etcd's library for Go. programs.go_load() builds them.
import json
import os
import subprocess
from typing import Any, Self

from .nodes import Server
from .programs import BUILT


class Clients:
    """Clients of these nodes, in a process of their own while a `with` block runs."""

    def __init__(self, kind: str, *nodes: Server, **environment: str):
        command = [str(BUILT / "load"), kind, *(node.etcd for node in nodes)]
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=os.environ | environment
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()

    def step(self, *words: object) -> Any:
        """Asks for a step, and returns its result when it is done."""
        assert self.process.stdin is not None and self.process.stdout is not None
        print(*words, file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        if not line:
            raise AssertionError(f"the clients have failed at the step {words[0]!r}")
        return json.loads(line)
