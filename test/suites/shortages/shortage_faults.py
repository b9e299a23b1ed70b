# SPDX-License-Identifier: Apache-2.0
#
# What runs out or fails, and how an operator mends it. Each fault adds the causes that `zraft health` may name for it.
import os
import random
import signal
import time

from harness import wait
from harness.etcd_json import ALL
from harness.nodes import Server
from shortage_site import Site
from shortage_writer import Writer

OF_DISK = {"disk_full", "disk_nearly_full", "no_commit"}
FILLING = 240  # seconds
FULL_AFTER = 3  # seconds of failed writes


class Faults:
    def __init__(self, site: Site, writer: Writer, dice: random.Random):
        self.site, self.writer, self.dice = site, writer, dice
        self.causes: set[str] = set()
        self.suspended: set[str] = set()

    def strike(self) -> None:
        kinds = [self.stop_nodes, self.stop_nodes, self.fill_disks, self.fill_disks, self.write_values, self.write_keys]
        self.dice.choice(kinds)()

    def some_nodes(self) -> list[Server]:
        return self.dice.sample(self.site.nodes, self.dice.randint(1, 3))

    def stop_nodes(self) -> None:
        ending = self.dice.choice([signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP])
        for node in [node for node in self.some_nodes() if node.name not in self.site.down]:
            self.site.tell(f"{node.name} gets {ending.name}")
            self.site.down.add(node.name)
            node.signal(ending)
            if ending == signal.SIGSTOP:
                self.suspended.add(node.name)
            else:
                node.ended()
        if len(self.site.down) > 1:
            self.causes |= {"no_leader", "not_running"}

    def fill_disks(self) -> None:
        """Another program takes the space, while the client's values are large enough to fill the log soon."""
        left = self.dice.choice([0, 1 << 20, 30 << 20])
        for node in self.some_nodes():
            self.site.tell(f"the disk of {node.name} is filled, but for {left} bytes")
            with open(self.site.disk_of(node) / "ballast", "ab") as ballast:
                space = os.fstatvfs(ballast.fileno())
                if (free := space.f_bavail * space.f_frsize) > left:
                    os.posix_fallocate(ballast.fileno(), ballast.tell(), free - left)
        self.causes |= OF_DISK | self.of_store()
        self.writer.shape = (1, 100, self.dice.choice([1000, 20_000]))

    def of_store(self) -> set[str]:
        return {"quota", "alarm"} if self.site.has_quota else set()

    def write_values(self) -> None:
        """They fill the quota, or else the disks."""
        self.causes |= self.of_store() or OF_DISK
        self.write_until_full((1, 100, self.dice.choice([200_000, 900_000])))

    def write_keys(self) -> None:
        """They stay in memory."""
        self.causes |= self.of_store() | {"memory"}
        self.write_until_full((100, 2000, 10))

    def write_until_full(self, shape: tuple[int, int, int]) -> None:
        self.site.tell(f"the client writes {shape} until it is refused")
        self.writer.shape, self.writer.is_hurried = shape, True

        def is_full() -> bool:
            self.site.check_processes()
            do_succeed, since = self.writer.streak()
            return not do_succeed and time.monotonic() - since > FULL_AFTER

        wait.until("something is full", is_full, FILLING)
        self.writer.is_hurried = False
        if self.dice.random() < 0.3:
            self.site.tell("the client turns to small values")
            self.writer.shape = (1, 100, 1000)

    def heal(self) -> None:
        """As docs/recovery.md and docs/etcd_recovery.md say."""
        site = self.site
        site.tell("the operator mends everything")
        self.writer.shape = (1, 100, 1000)
        for node in site.nodes:
            (site.disk_of(node) / "ballast").unlink(missing_ok=True)
            if node.name in self.suspended:
                node.signal(signal.SIGCONT)
            elif node.name in site.down:
                node.start()
        self.suspended.clear()
        site.down.clear()
        revision = site.call("kv/deleterange", ALL)["header"]["revision"]
        site.call("kv/compaction", {"revision": revision})
        for alarm in site.call("maintenance/alarm", {"action": "GET"}).get("alarms", []):
            site.call("maintenance/alarm", {**alarm, "action": "DEACTIVATE"})
        self.causes.clear()
