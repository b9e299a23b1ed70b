#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares which certificates zraftd and etcd accept (test/etcd/certificates). Runs in a network of its own, because
# both look up the names in the certificates.
#
#   test/etcd/certificates.py [--seed N] [--rounds N]
from __future__ import annotations

import subprocess
import sys

from nodes import ALONE, BUILT, ROOT, need, processes


def main() -> int:
    BUILT.mkdir(parents=True, exist_ok=True)
    need(["go", "build", "-o", BUILT / "certificates", "."], cwd=ROOT / "test/etcd/certificates")
    words = [*ALONE, BUILT / "certificates", *sys.argv[1:], processes.BIN / "zraftd"]
    return subprocess.run([str(word) for word in words], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
