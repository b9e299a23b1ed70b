#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares which certificates zraftd and etcd accept (certificates/). Runs in a network of its own, because
# both look up the names in the certificates.
#
#   test/suites/comparisons/certificates.py [--seed N] [--rounds N]
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness.programs import ALONE, BIN, build_go


def main() -> int:
    program = build_go(pathlib.Path(__file__).resolve().with_name("certificates"))
    words = [*ALONE, program, *sys.argv[1:], BIN / "zraftd"]
    return subprocess.run([str(word) for word in words], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
