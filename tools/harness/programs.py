# SPDX-License-Identifier: Apache-2.0
#
# The programs that tests and benchmarks run. zraftd and zraft are in ZRAFT_BIN. etcd comes from its Go modules into
# build/etcd, which stays for the next run.
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE = ROOT / "build/release/bin"
BIN = pathlib.Path(os.environ.get("ZRAFT_BIN", RELEASE)).resolve()
BUILT = ROOT / "build/etcd"
ETCD = "v3.7.4"
EARLIER = ("v3.5.21", "v3.6.4")
ETCD_MODULES = {"etcd": "server", "etcdctl": "etcdctl", "etcdutl": "etcdutl"}
# Runs the command that follows in a network of its own. All its processes end with it.
ALONE = [
    "unshare",
    *([] if os.geteuid() == 0 else ["--map-root-user"]),
    *("--net", "--pid", "--kill-child", "--mount-proc"),
    *("sh", "-c", 'PATH=$PATH:/usr/sbin ip link set lo up && "$@"; exit', "-"),
]


def need(command: Sequence[object], **more: Any) -> str:
    """Returns the output of a command. If it fails, ends this script with all that the command has printed."""
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **more)
    if ran.returncode != 0:
        sys.exit(f"{' '.join(ran.args)}:\n{ran.stdout}{ran.stderr}")
    return str(ran.stdout)


def output_of(command: Sequence[object], **more: Any) -> str:
    """Returns the output of a command, and shows its errors. Raises CalledProcessError if it fails."""
    return str(subprocess.check_output([str(word) for word in command], text=True, **more))


def conda_programs(*packages: str) -> pathlib.Path:
    """A directory with the programs of these packages of conda-forge. The first call installs them."""
    return pathlib.Path(need([ROOT / "tools/conda_programs.sh", *packages]).strip())


def build_go(module: pathlib.Path) -> pathlib.Path:
    """Builds the Go module in this directory, and returns the program, which has the name of the directory."""
    BUILT.mkdir(parents=True, exist_ok=True)
    need(["go", "build", "-o", BUILT / module.name, "."], cwd=module)
    return BUILT / module.name


def go_load() -> pathlib.Path:
    return build_go(ROOT / "tools/harness/load")


def go_source(place: pathlib.Path, module: str) -> pathlib.Path:
    """Begins a new Go module in `place`, and downloads MODULE@VERSION. Returns its directory in Go's cache."""
    place.mkdir(parents=True, exist_ok=True)
    (place / "go.mod").write_text("module suites\n\ngo 1.27\n")
    return pathlib.Path(json.loads(need(["go", "mod", "download", "-json", module], cwd=place))["Dir"])


def etcd_place(version: str = ETCD) -> pathlib.Path:
    return BUILT / f"programs-{version}"


def etcd_tools(*programs: str, version: str = ETCD) -> pathlib.Path:
    """A directory with these real programs; by default etcd, etcdctl and etcdutl. The first call builds them."""
    place = etcd_place(version)
    for program in programs or ETCD_MODULES:
        if not (place / program).exists():
            module = f"go.etcd.io/etcd/{ETCD_MODULES[program]}/v3"
            go_source(place, f"{module}@{version}")
            need(["go", "get", f"{module}@{version}"], cwd=place)
            need(["go", "build", "-mod=mod", "-o", program, module], cwd=place)
    return place


def earlier_etcds() -> list[str]:
    """The servers of 3.4, 3.5 and 3.6. Debian's is only unpacked, so that no service starts."""
    debian = BUILT / "debian"
    if not (debian / "usr").exists():
        debian.mkdir(parents=True, exist_ok=True)
        need(["sh", "-c", "apt-get -qq download etcd-server && dpkg -x ./*.deb ."], cwd=debian)
    built = [etcd_tools("etcd", version=version) / "etcd" for version in EARLIER]
    return [str(program) for program in (debian / "usr/bin/etcd", *built)]


def link_etcd(directory: pathlib.Path, system: str) -> pathlib.Path:
    """Makes the program `etcd` in this directory zraftd, or the real one."""
    program = BIN / "zraftd" if system == "zraft" else etcd_tools() / "etcd"
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "etcd").unlink(missing_ok=True)
    (directory / "etcd").symlink_to(program)
    return directory / "etcd"
