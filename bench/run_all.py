#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures every section of bench/results.md again, so that the page is from one day and one machine. Each section names
# its command. A benchmark that fails keeps its old section, and the others still run.
#
#   bench/run_all.py [--list]        (make bench-all)
#
# mypy: allow-untyped-calls
import argparse
import os
import subprocess
import sys
import time

import results


def main() -> None:
    parser = argparse.ArgumentParser(description="Measure every section of bench/results.md again.")
    parser.add_argument("--list", action="store_true", help="only print the commands")
    commands = [f"{command} --write" for command in results.commands_of(results.PAGE.read_text())]
    if parser.parse_args().list:
        print("\n".join(commands))
        return
    if not results.wait_until_quiet():
        sys.exit(f"bench: the load average is {results.LOAD:.1f}: stop the other programs")
    # The later load average is that of the benchmarks themselves, so they need not wait for it to fall.
    environment = os.environ | {results.KNOWN_LOAD: str(results.LOAD)}
    failed = []
    for command in commands:
        begun = time.monotonic()
        if subprocess.run(command.split(), cwd=results.PAGE.parent.parent, env=environment, check=False).returncode:
            failed.append(command)
        print(f"\n{time.monotonic() - begun:.0f} s: {command}\n", flush=True)
    if failed:
        sys.exit("bench: these commands have failed, and their sections are old:\n  " + "\n  ".join(failed))


if __name__ == "__main__":
    main()
