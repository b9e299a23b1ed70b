# SPDX-License-Identifier: Apache-2.0
#
# Makes loopback a long and slow link, so that programs which use 127.0.0.1 need no change. Its traffic passes
# bench/drivers/slow_link.cc. Only for a process with a network of its own (programs.ALONE).
import contextlib
import os
import pathlib
import socket
import subprocess
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from . import wait
from .nodes import die_with_parent
from .programs import BIN, need

DEVICE = "slow"


@dataclass(frozen=True)
class Link:
    round_trip_ms: float
    mbit: float
    loss_percent: float = 0

    @classmethod
    def parse(cls, text: str) -> Link:
        """ROUND_TRIP_MS/MBIT or ROUND_TRIP_MS/MBIT/LOSS_PERCENT."""
        numbers = [float(word) for word in text.split("/")]
        if len(numbers) not in (2, 3) or min(numbers) < 0 or numbers[1] == 0:
            raise ValueError(text)
        return cls(*numbers)

    def __str__(self) -> str:
        loss = f", {self.loss_percent:g} % loss" if self.loss_percent else ""
        return f"{self.round_trip_ms:g} ms, {self.mbit:g} Mbit/s{loss}"

    @property
    def bytes_per_second(self) -> float:
        return self.mbit * 1e6 / 8


def ip(*commands: str) -> str:
    return need(["ip", "-batch", "-"], input="\n".join(commands), env={"PATH": f"{os.environ['PATH']}:/usr/sbin"})


@contextlib.contextmanager
def slow_links(link: Link, near_ports: Iterable[int | str] = ()) -> Iterator[None]:
    """Connections to `near_ports`, or to ranges such as "2000-2049", stay as fast as they are."""
    assert [name for _, name in socket.if_nameindex() if "UP" in ip(f"link show {name}")] == ["lo"], "not alone"
    command = [str(word) for word in (BIN / "slow_link", DEVICE, link.round_trip_ms, link.mbit, link.loss_percent)]
    near = [f"pref 10 {side} {port} lookup local" for port in near_ports for side in ("sport", "dport")]
    rules = [*near, "pref 20 iif lo lookup 7", "pref 30 lookup local"]
    with subprocess.Popen(command, preexec_fn=die_with_parent) as process:  # noqa: PLW1509 (it takes no lock)
        try:
            wait.until("the slow link exists", lambda: DEVICE in dict(socket.if_nameindex()).values())
            for setting, value in (("route_localnet", 1), ("accept_local", 1), ("rp_filter", 0)):
                for device in (DEVICE, "all"):
                    pathlib.Path(f"/proc/sys/net/ipv4/conf/{device}/{setting}").write_text(str(value))
            ip(f"link set {DEVICE} txqueuelen 10000 up", f"route add 127.0.0.1 dev {DEVICE} src 127.0.0.1 table 7",
               *(f"rule add {rule}" for rule in rules), "rule delete pref 0")
            yield
            ip("rule add pref 0 lookup local", *(f"rule delete {rule}" for rule in rules))
        finally:
            process.kill()
