#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares zraft with a real etcd under what operators do. A seed gives a runbook (runbook_plan.py). It runs three times
# side by side (runbook_steps.py): on etcd, on zraft, and with a swap from etcd to zraft. After each step, clients and
# probes must see the same (runbook_cluster.py), except for what runbook_differences.toml lists.
#
#   test/suites/runbooks/runbooks.py [--seed N] [--rounds N] [--jobs N] [--operations N] [--link MS/MBIT[/LOSS]]
import argparse
import fnmatch
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import tomllib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness.programs import ALONE, BIN, BUILT, etcd_tools
from harness.slow_links import Link
from runbook_plan import Step, plan

HERE = pathlib.Path(__file__).resolve().parent
KEPT = tomllib.loads((HERE / "runbook_differences.toml").read_text())["difference"]
RUNS = ("etcd", "zraft", "swap")
ATTEMPTS = 3
LOG_LINES = 8

Outcome = dict[str, Any]  # a line of runbook_steps.py


def run_once(run: str, steps: list[Step], place: pathlib.Path, link: str) -> list[Outcome]:
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir(parents=True)
    (place / "plan").write_text(json.dumps(steps))
    command = [*ALONE, sys.executable, str(HERE / "runbook_steps.py"), run, str(place), link]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    outcomes = [json.loads(line) for line in ran.stdout.splitlines()]
    if ran.returncode != 0:
        logs = {log.name: log.stat().st_size for log in place.glob("*.log")}
        outcomes.append({"failure": ran.stderr, "system": "unknown", "logs": logs})
    return outcomes


def differences(path: str, expected: Any, found: Any) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(expected, dict) and isinstance(found, dict):
        for name in expected | found:
            yield from differences(f"{path}: {name}", expected.get(name), found.get(name))
    elif expected != found:
        yield path, expected, found


def is_allowed(system: str, path: str, expected: Any, found: Any) -> bool:
    if path.endswith(": at least"):  # How much fits into etcd varies.
        return system == "etcd" or found >= expected
    if system == "etcd" or "data" in path.split(": "):  # No list excuses a difference in the data.
        return False
    seen = {"where": path, "etcd": str(expected), "zraft": str(found)}
    return any(all(fnmatch.fnmatchcase(seen[name], kept[name]) for name in seen) for kept in KEPT)


def faults_of(step: Step, expected: Outcome, found: Outcome) -> list[str]:
    if "failure" in found:
        return [found["failure"]]
    return [
        f"{path}\n    etcd  {json.dumps(of_etcd):.1500}\n    here  {json.dumps(here):.1500}"
        for path, of_etcd, here in differences(step["do"], expected["seen"], found["seen"])
        if not is_allowed(found["system"], path, of_etcd, here)
    ]


def describe(steps: list[Step], faults: list[str], outcome: Outcome, place: pathlib.Path) -> str:
    lines = [f"the run '{place.name}' fails in the last of these steps, on {outcome['system']}:"]
    for number, step in enumerate(steps, 1):
        lines.append(f"  {number:2} {step['do']} " + " ".join(f"{key}={step[key]}" for key in step if key != "do"))
    lines += [f"  ! {fault}" for fault in faults]
    for name, size in sorted(outcome["logs"].items()):
        ending = (place / name).read_bytes()[:size].decode(errors="replace").splitlines()[-LOG_LINES:]
        lines += [f"  --- {place / name}", *(f"  {line:.400}" for line in ending)]
    return "\n".join(lines)


def compare(steps: list[Step], place: pathlib.Path, link: str) -> tuple[list[str], bool, bool]:
    """A report for each run that fails, whether etcd has worked and agreed with itself, and whether only an election
    has left the outcome of a call unknown."""
    with ThreadPoolExecutor(len(RUNS)) as pool:
        outcomes = dict(zip(RUNS, pool.map(lambda run: run_once(run, steps, place / run, link), RUNS)))
    reports, failed = [], []
    for run in RUNS:
        for number, (expected, found) in enumerate(zip(outcomes["etcd"], outcomes[run])):
            if "failure" in expected and run != "etcd":
                break
            if faults := faults_of(steps[number], expected, found):
                reports.append(describe(steps[: number + 1], faults, found, place / run))
                failed.append(found)
                break
    is_etcd_steady = all(one["system"] != "etcd" for one in failed)
    return reports, is_etcd_steady, all(one.get("is_uncertain") for one in failed)


def check(seed: int, operations: int, link: str) -> bool | None:
    """Nothing if etcd itself fails each time, because that says nothing about zraft."""
    steps, place = plan(seed, operations), BUILT / "runbooks" / str(seed)
    began = time.monotonic()
    for attempt in range(1, ATTEMPTS + 1):
        reports, is_etcd_steady, is_uncertain = compare(steps, place, link)
        if not reports or (is_etcd_steady and not is_uncertain) or attempt == ATTEMPTS:
            break
        print("\n".join([f"seed {seed}: no verdict, so it runs again", *reports]))
    if reports:
        again = f"ZRAFT_BIN={BIN} {os.path.relpath(__file__)} --seed {seed} --operations {operations}"
        again += f" --link {link}" if link else ""
        print("\n".join(f"seed {seed}: {text}" for text in (*reports, f"to repeat it: {again}")))
        return False if is_etcd_steady else None
    shutil.rmtree(place)
    done = " ".join(step["do"] for step in steps if step["do"] != "write")
    print(f"seed {seed}: the same in {time.monotonic() - began:.0f} s: {done}")
    return True


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the first seed")
    parser.add_argument("--rounds", type=int, default=1, help="the number of seeds")
    parser.add_argument("--jobs", type=int, default=3, help="seeds at a time")
    parser.add_argument("--operations", type=int, default=8, help="of each seed")
    parser.add_argument("--link", default="", help="between the members: round trip in ms/Mbit/loss in %%")
    arguments = parser.parse_args()
    try:
        if arguments.link:
            Link.parse(arguments.link)
    except ValueError:
        parser.error("--link must be like 20/100 or 20/100/1")
    if min(arguments.rounds, arguments.jobs) < 1 or not 1 <= arguments.operations <= 40:
        parser.error("--rounds and --jobs must be at least 1, and --operations from 1 to 40")
    if not (BIN / "zraftd").exists():
        parser.error(f"{BIN / 'zraftd'} is not there: build it, or give its directory as ZRAFT_BIN")
    sys.stdout.reconfigure(line_buffering=True)
    etcd_tools()
    seeds = range(arguments.seed, arguments.seed + arguments.rounds)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        passed = list(pool.map(lambda seed: check(seed, arguments.operations, arguments.link), seeds))
    print(f"runbooks: {passed.count(True)} of {len(seeds)} seeds pass")
    for outcome, label in ((False, "these fail"), (None, "etcd itself fails these")):
        if outcome in passed:
            print(f"runbooks: {label}: {[seed for seed, own in zip(seeds, passed) if own is outcome]}")
    return 1 if False in passed or True not in passed else 0


if __name__ == "__main__":
    sys.exit(main())
