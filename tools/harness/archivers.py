# SPDX-License-Identifier: Apache-2.0
#
# `zraft backup --continuous` as a server. Its port is that of its metrics.
import contextlib
import pathlib
import re
import time
from collections.abc import Sequence

from . import wait
from .etcd_json import WITHOUT_PROXY
from .nodes import Server
from .ports import free_port
from .programs import BIN


class Archiver(Server):
    def __init__(self, place: pathlib.Path, archive: object, hosts: str, flags: Sequence[object] = ()):
        port = free_port()
        super().__init__(f"archiver-{port}", port, place)
        self.flags = [BIN / "zraft", "--hosts", hosts, "backup", archive, "--continuous"]
        self.flags += ["--metrics-listen", self.address, *flags]

    def metrics(self) -> dict[str, float]:
        """By name and labels. Empty if it does not answer."""
        with contextlib.suppress(OSError), WITHOUT_PROXY.open(f"http://{self.address}/metrics") as page:
            return {name: float(value) for name, value in re.findall(r"(?m)^(zraft\S+) (\S+)$", page.read().decode())}
        return {}

    def has_all_until(self, moment: float, group: str) -> bool:
        assert self.is_running(), self.log()
        now, metrics = time.time(), self.metrics()
        has_full = f'zraft_archive_full_backup_age_seconds{{group="{group}"}}' in metrics
        return has_full and moment < now - metrics[f'zraft_archive_group_lag_seconds{{group="{group}"}}']

    def catch_up(self, group: str = "kv", patience: float = wait.PATIENCE) -> None:
        """Waits until the archive has all writes to this group so far."""
        moment = time.time()
        wait.until(f"the archive has all of {group}", lambda: self.has_all_until(moment, group), patience)
