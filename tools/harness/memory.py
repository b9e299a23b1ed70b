# SPDX-License-Identifier: Apache-2.0
#
# Limits and measures the memory of servers. A cap is a cgroup of version 1 or 2, and needs the right to make one. It
# also limits the page cache that the server fills.
import contextlib
import os
import pathlib
import sys
import threading
from collections.abc import Sequence
from typing import Self

from .nodes import Server

CGROUPS = pathlib.Path("/sys/fs/cgroup")
SAMPLE_PAUSE = 0.05  # seconds


class Cap:
    """A cgroup that exists while a `with` block runs. Its processes must end before the block does."""

    def __init__(self, name: str, limit_bytes: int):
        own = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
        if "memory" in own:
            parent = CGROUPS / "memory" / own["memory"].lstrip("/")
            self.limits = {"memory.limit_in_bytes": limit_bytes, "memory.memsw.limit_in_bytes": limit_bytes}
        else:  # In version 2, a cgroup that has processes cannot limit its children.
            parent = CGROUPS / pathlib.Path(own[""]).parent.relative_to("/")
            self.limits = {"memory.max": limit_bytes, "memory.swap.max": 0}
        self.place = parent / f"zraft-{os.getpid()}-{name}"

    def __enter__(self) -> Self:
        limit, swap_limit = self.limits.items()
        try:
            self.place.mkdir()
            (self.place / limit[0]).write_text(str(limit[1]))
        except OSError as error:
            self.__exit__()
            sys.exit(f"cannot make a cgroup for the memory: {error}. Run this as root, or without a cap")
        if (self.place / swap_limit[0]).exists():
            (self.place / swap_limit[0]).write_text(str(swap_limit[1]))
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(OSError):
            self.place.rmdir()

    def wrapper(self) -> list[str]:
        """Runs the command that follows under this cap, with the same process id."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.place / "cgroup.procs")]


class PeakMemory:
    """Samples the anonymous memory of servers while a `with` block runs. The kernel cannot take that memory back."""

    def __init__(self, nodes: Sequence[Server]):
        self.nodes = nodes
        self.bytes = 0  # of the largest server
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.thread.join()
        self.sample()

    def run(self) -> None:
        while not self.is_over.wait(SAMPLE_PAUSE):
            self.sample()

    def sample(self) -> None:
        for node in self.nodes:
            with contextlib.suppress(OSError, IndexError, AssertionError):  # The server does not run.
                self.bytes = max(self.bytes, node.memory("RssAnon"))


def drop_from_page_cache(directory: pathlib.Path) -> None:
    """Afterwards, the files are read from the disk, as after a reboot. Requires: no process has mapped them."""
    for path in directory.rglob("*"):
        if path.is_file():
            with open(path, "rb") as file:
                os.fdatasync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
