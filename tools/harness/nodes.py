# SPDX-License-Identifier: Apache-2.0
#
# Servers on loopback, each with its own directory and log file. A server ends with the thread that has started it, even
# if the script is killed.
import ctypes
import functools
import pathlib
import re
import signal
import subprocess
from collections.abc import Sequence

from . import wait
from .ports import free_address, free_port, is_listening
from .programs import BIN

PR_SET_PDEATHSIG = 1


def die_with_parent() -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


@functools.cache
def serves_etcd(build: pathlib.Path) -> bool:
    """Builds before version 0.4 do not know the setting, and have no such port."""
    command = [str(build / "zraftd"), "--help"]
    return build == BIN or b"--etcd_listen" in subprocess.run(command, capture_output=True, check=False).stdout


class Server:
    """A process that can be started, stopped, killed, and restarted on the same directory. In this class, the flags are
    its whole command."""

    def __init__(self, name: str, port: int, place: pathlib.Path, flags: Sequence[object] = ()):
        self.name = name
        self.move(port)
        self.data = place / name
        self.log_path = place / f"{name}.log"
        self.flags = list(flags)
        self.etcd = "none"  # the address for clients of etcd
        self.process: subprocess.Popen[bytes] | None = None

    def move(self, port: int) -> None:
        self.port = port
        self.address = f"127.0.0.1:{port}"
        self.peer = f"{self.name}@{self.address}"

    def command(self) -> list[str]:
        return [str(word) for word in self.flags]

    def launch(self) -> None:
        """Starts the process, and does not wait for it."""
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)  # noqa: PLW1509 (it takes no lock)

    def start(self) -> None:
        self.launch()
        self.await_port(self.port)

    def await_port(self, port: int) -> None:
        wait.until(f"{self.name} listens", lambda: self.listens_or_died(port))

    def listens_or_died(self, port: int = 0) -> bool:
        if not self.is_running():
            raise AssertionError(f"{self.name} ended instead of listening:\n{self.log()}")
        return is_listening(port or self.port)

    def started(self) -> subprocess.Popen[bytes]:
        assert self.process is not None, f"{self.name} was never started"
        return self.process

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def signal(self, number: int) -> None:
        self.started().send_signal(number)

    def kill(self) -> None:
        """Kills the process with kill -9 and waits until it has ended."""
        if self.process is not None:
            self.process.kill()
            self.ended()

    def stop(self, patience: float | None = None) -> int:
        """Stops the process with SIGTERM and returns its exit status."""
        self.started().terminate()
        return self.ended(patience)

    def ended(self, patience: float | None = None) -> int:
        return self.started().wait(patience or wait.PATIENCE)

    def memory(self, kind: str = "VmRSS") -> int:
        """In bytes. VmRSS: all; RssAnon: without mapped files, which etcd has; VmHWM: the peak."""
        status = pathlib.Path(f"/proc/{self.started().pid}/status").read_text()
        return int(re.findall(rf"(?m)^{kind}:\s+(\d+) kB", status)[0]) * 1024

    def log(self) -> str:
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""


class Node(Server):
    """zraftd with its own flags."""

    def __init__(
        self, name: str, port: int, place: pathlib.Path, flags: Sequence[object] = (), wrapper: Sequence[str] = ()
    ):
        super().__init__(name, port, place, flags)
        self.wrapper = list(wrapper)
        self.admin = "none"
        self.bin = BIN

    def command(self) -> list[str]:
        etcd = ["--etcd-listen", self.etcd] if serves_etcd(self.bin) else []
        return [*self.wrapper, str(self.bin / "zraftd"), "--name", self.name, "--listen", self.address,
                "--data", str(self.data), "--admin-listen", self.admin, *etcd, *super().command()]


class EtcdNode(Server):
    """A program with the flags of etcd: etcd itself, zraftd under that name, or `zraftd etcd`. `port` is for peers."""

    def __init__(
        self, name: str, place: pathlib.Path, program: Sequence[object], flags: Sequence[object] = (), port: int = 0,
        etcd: str = "",
    ):
        super().__init__(name, port or free_port(), place, flags)
        self.program = program
        self.etcd = etcd or free_address()
        self.members = ""  # --initial-cluster; by default, this node alone
        self.proxy = ""  # the address at which the others reach it, if that is not its own
        self.scheme = "http"

    @property
    def peer_url(self) -> str:
        return f"{self.scheme}://{self.proxy or self.address}"

    def identity(self) -> list[str]:
        """The flags that `etcdutl snapshot restore` needs too."""
        return ["--name", self.name, "--data-dir", str(self.data), "--initial-advertise-peer-urls", self.peer_url,
                "--initial-cluster", self.members or initial_cluster([self])]

    def command(self) -> list[str]:
        url = f"{self.scheme}://{self.etcd}"
        return [*map(str, self.program), *self.identity(), "--listen-peer-urls", f"{self.scheme}://{self.address}",
                "--listen-client-urls", url, "--advertise-client-urls", url, *super().command()]


def initial_cluster(nodes: Sequence[EtcdNode]) -> str:
    return ",".join(f"{node.name}={node.peer_url}" for node in nodes)
