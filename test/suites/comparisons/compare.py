#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares three nodes of zraft with a real etcd (compare/). The program is built from the Go modules of etcd.
#
#   test/suites/comparisons/compare.py [--seconds N | --rounds N] [--seed N] [--revisions index]
#
# Revisions are compared as numbers. With --revisions index, the group does not count them, and only their order counts.
import argparse
import pathlib
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness.etcd_cluster import EtcdCluster
from harness.programs import BUILT, build_go


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--rounds", type=int, default=0, help="repeatable, unlike a time")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--revisions", choices=("counted", "index"), default="counted")
    arguments = parser.parse_args()
    program = build_go(pathlib.Path(__file__).resolve().with_name("compare"))
    with EtcdCluster("zraft", BUILT / "compare.nodes", revisions=arguments.revisions) as cluster:
        words = [program, "--seed", arguments.seed, "--seconds", arguments.seconds, "--rounds",
                 arguments.rounds, f"--gaps={arguments.revisions == 'index'}", *cluster.endpoints]
        return subprocess.run([str(word) for word in words], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
