#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures every section of bench/results.md again, so that the page is from one day and one machine. The heading of a
# section is its command. A benchmark that fails keeps its old section, and the others still run.
#
#   bench/run_all.py [--list]        (make bench-all)
#
# mypy: allow-untyped-calls
import argparse
import os
import re
import subprocess
import sys
import time

import results

# The commands that differ from their headings, most of them to take less time. These run even without a section.
COMMANDS = {
    "bench/libraries.py": "bench/libraries.py",
    "make bench-peers": "bench/peers.py --sizes --scale --seconds 2",
    "bench/idle_groups.py --groups 10000": "bench/idle_groups.py --groups 10000 --idle 20 --seconds 3",
    "bench/sessions.py --sessions 10000 --watchers 10000": "bench/sessions.py --seconds 15",
    "bench/etcd_client.py": "bench/etcd_client.py --seconds 3",
    "bench/kubernetes.py": "bench/kubernetes.py",
    "bench/larger_than_memory.py steps": "bench/larger_than_memory.py steps --systems zraft",
    "bench/larger_than_memory.py memory": "bench/larger_than_memory.py memory",
    "bench/larger_than_memory.py catch_up": "bench/larger_than_memory.py catch_up",
    "bench/swap_pause.py": "bench/swap_pause.py",
    "bench/sqlite_costs.py": "bench/sqlite_costs.py",
    "bench/networks.py": "bench/networks.py",
}


def commands_for(page: str) -> list[str]:
    headings = dict.fromkeys([*re.findall(r"(?m)^## `(.*)`$", page), *COMMANDS])
    return [f"{COMMANDS.get(heading, heading)} --write" for heading in headings]


def main() -> None:
    parser = argparse.ArgumentParser(description="Measure every section of bench/results.md again.")
    parser.add_argument("--list", action="store_true", help="only print the commands")
    commands = commands_for(results.PAGE.read_text())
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
