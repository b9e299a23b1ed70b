#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs etcd's robustness tests on three nodes: its traffic under faults, and its validators (the Go files here).
#
#   test/suites/robustness/robustness.py [--seconds N | --rounds N] [--seed N] [--system etcd]
#   test/suites/robustness/robustness.py --mutants    builds zraftd with three bugs, which the validators must find
#
# Each round has a new cluster, a network of its own, and the next seed. A round is undecided if a check could not be
# made, for example within its time. That is no pass: the seed runs again, and fails if it stays undecided.
# The files of a round that has not passed stay in build/etcd.
import argparse
import collections
import importlib.util
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness.programs import ALONE, BIN, BUILT, ROOT, build_go, link_etcd

HERE = pathlib.Path(__file__).resolve().parent
DRIVER = BUILT / HERE.name
LONGEST = 900  # seconds for a round
ATTEMPTS = 3  # of a seed whose rounds are undecided
SUITE_SECONDS = 300
# Patches in test/mutants, and the checks of etcd that must refute them.
MUTANTS = {
    "etcd_a_watch_joins_the_feed_too_early": "watches",
    "reads_a_follower_does_not_wait_for_the_index": "linearizability",
    "P74_a_retry_is_applied_again": "linearizability",
}
MUTANT_SECONDS = 1200  # about one round in ten shows the stale read


@dataclass
class Round:
    seed: int
    verdict: str  # passed, undecided, refuted (by a validator of etcd) or failed (in another way)
    reason: str = ""
    plan: str = ""
    counts: dict[str, int] = field(default_factory=dict)


def run_round(seed: int, system: str, programs: pathlib.Path, place: pathlib.Path) -> Round:
    place.mkdir(parents=True)
    began = time.monotonic()
    command = [*ALONE, str(DRIVER), "--seed", str(seed), "--dir", str(place)]
    if system == "zraft":
        (place / "etcd").symlink_to(programs / "zraftd")
        command += ["--etcd", str(place / "etcd"), "--zraft", str(programs)]
    else:
        command += ["--etcd", str(link_etcd(place, system))]
    environment = os.environ | {"PATH": f"{os.environ['PATH']}:/usr/sbin"}
    try:
        with open(place / "driver.log", "w") as log:
            subprocess.run(command, stdout=log, stderr=log, env=environment, timeout=LONGEST, check=True)
        done = Round(seed, **json.loads((place / "result.json").read_text()))
    except subprocess.TimeoutExpired:
        done = Round(seed, "failed", f"the driver did not end within {LONGEST} s")
    except subprocess.CalledProcessError as problem:
        done = Round(seed, "failed", f"the driver ended with status {problem.returncode}")
    print(f"seed {seed}: {done.verdict} in {time.monotonic() - began:.0f} s; {done.plan}", flush=True)
    if done.verdict == "passed":
        shutil.rmtree(place)
    else:
        done.reason = f"{done.reason.removeprefix(f'{done.verdict}: ')}; see {place}"
        print(f"  {done.reason}", flush=True)
    return done


def rounds_from(first: int, system: str, programs: pathlib.Path, logs: pathlib.Path) -> Iterator[list[Round]]:
    """Yields the attempts of one seed after the other. All but the last attempt are undecided."""
    shutil.rmtree(logs, ignore_errors=True)
    for seed in itertools.count(first):
        attempts: list[Round] = []
        while len(attempts) < ATTEMPTS and all(one.verdict == "undecided" for one in attempts):
            attempts.append(run_round(seed, system, programs, logs / f"{seed}.{len(attempts) + 1}"))
        yield attempts


def run(
    system: str, logs: pathlib.Path, seconds: float = SUITE_SECONDS, seed: int | None = None, rounds: int = 0
) -> tuple[list[str], dict[str, str]]:
    """Runs so many rounds, or else for so many seconds. Returns the names of the rounds that have passed, and those of
    the others with their messages."""
    build_go(HERE)
    began = time.monotonic()
    passed: list[str] = []
    failed: dict[str, str] = {}
    counts: collections.Counter[str] = collections.Counter()
    undecided = 0
    for attempts in rounds_from(int(time.time()) if seed is None else seed, system, BIN, logs):
        last = attempts[-1]
        undecided += sum(one.verdict == "undecided" for one in attempts)
        if last.verdict == "passed":
            passed.append(f"seed {last.seed}")
            counts.update(last.counts)
        else:
            failed[f"seed {last.seed}"] = last.reason
        if len(passed) + len(failed) == rounds or (not rounds and time.monotonic() - began >= seconds):
            break
    print(
        f"{system}: {len(passed)} rounds passed, {len(failed)} failed, {undecided} attempts were undecided, "
        f"{time.monotonic() - began:.0f} s. In the rounds that passed:"
    )
    for name, count in sorted(counts.items()):
        print(f"{count:12,} {name}", flush=True)
    return passed, failed


def is_refuted(name: str, programs: pathlib.Path, seed: int) -> bool:
    """Whether the check of etcd that is meant for this mutant finds it in these programs."""
    began = time.monotonic()
    for number, attempts in enumerate(rounds_from(seed, "zraft", programs, BUILT / f"robustness.{name}"), 1):
        seconds = time.monotonic() - began
        if attempts[-1].verdict == "refuted" and attempts[-1].reason.startswith(MUTANTS[name]):
            print(f"{name}: found in round {number}, after {seconds:.0f} s", flush=True)
            return True
        if seconds >= MUTANT_SECONDS:
            break
    print(f"{name}: SURVIVES", flush=True)
    return False


def find_mutants(seed: int) -> bool:
    """Builds each mutant in the copy of the tree that test/mutants/run.py uses. Returns whether all are found."""
    specification = importlib.util.spec_from_file_location("mutants", ROOT / "test/mutants/run.py")
    assert specification and specification.loader
    mutants = importlib.util.module_from_spec(specification)
    specification.loader.exec_module(mutants)
    os.environ.setdefault("CCACHE_BASEDIR", str(mutants.SCRATCH))
    build_go(HERE)
    source, found = mutants.prepare(), 0
    for name in MUTANTS:
        patch = mutants.HERE / f"{name}.patch"
        if mutants.apply(patch, source).returncode != 0:
            sys.exit(f"robustness: {patch} does not apply: bring it up to date with the code that it changes")
        try:
            built = mutants.build(["zraftd", "zraft-cli"])
            if built.returncode != 0:
                sys.exit(f"robustness: {name} does not compile:\n{built.stdout[-2000:]}")
            found += is_refuted(name, mutants.SCRATCH / "out/bin", seed)
        finally:
            mutants.apply(patch, source, "-R")
    print(f"{found} of {len(MUTANTS)} mutants are found")
    return found == len(MUTANTS)


def main() -> int:
    parser = argparse.ArgumentParser(description="Run etcd's robustness tests on three nodes.")
    extent = parser.add_mutually_exclusive_group()
    extent.add_argument("--seconds", type=float, default=SUITE_SECONDS, help="begin no round after this time")
    extent.add_argument("--rounds", type=int, default=0, help="run so many rounds")
    extent.add_argument("--mutants", action="store_true", help="show that the validators find three bugs")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="begin with this seed")
    parser.add_argument("--system", choices=("zraft", "etcd"), default="zraft")
    arguments = parser.parse_args()
    if arguments.seed < 0 or arguments.rounds < 0:
        parser.error("--seed and --rounds must not be negative")
    if arguments.mutants:
        if arguments.system != "zraft":
            parser.error("only zraft has mutants")
        return 0 if find_mutants(arguments.seed) else 1
    logs = BUILT / f"robustness.{arguments.system}.nodes"
    _, failed = run(arguments.system, logs, arguments.seconds, arguments.seed, arguments.rounds)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
