#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares three nodes of zraft with a real etcd (test/etcd/compare). The program is built from the Go modules of etcd.
#
#   test/etcd/compare.py [--seconds N | --rounds N] [--seed N] [--revisions index]
#
# Revisions are compared as numbers. With --revisions index, the group does not count them, and only their order counts.
from __future__ import annotations

import argparse
import pathlib
import shutil
import subprocess
import sys
import time

from nodes import Cluster

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BUILT = ROOT / "build/etcd"


def build() -> bool:
    """Whether there is a program. Without Go, or without its registry, there is none."""
    if shutil.which("go") is None:
        return False
    BUILT.mkdir(parents=True, exist_ok=True)
    ran = subprocess.run(["go", "build", "-o", BUILT / "compare", "."], cwd=ROOT / "test/etcd/compare", check=False)
    return ran.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--rounds", type=int, default=0, help="repeatable, unlike a time")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--revisions", choices=("counted", "index"), default="counted")
    arguments = parser.parse_args()
    if not build():
        print("skipped: this machine cannot build etcd; it needs a current Go and its registry")
        return 0
    with Cluster("zraft", BUILT / "compare.nodes", revisions=arguments.revisions) as cluster:
        words = [BUILT / "compare", "--seed", arguments.seed, "--seconds", arguments.seconds, "--rounds",
                 arguments.rounds, f"--gaps={arguments.revisions == 'index'}", *cluster.endpoints]
        return subprocess.run([str(word) for word in words], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
