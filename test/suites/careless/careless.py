#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# A careless operator, on real processes. A seed gives the way in which the nodes run (careless_site.py), and some
# episodes. In each, nodes fail (careless_mishaps.py) and the operator runs commands without looking
# (careless_deeds.py). Then the operator does what `zraft health` advises (careless_cure.py). careless_ledger.py knows
# which writes must still be there. With --guarded, clients without rights try every door (careless_guards.py).
#
#   test/suites/careless/careless.py [--seed N] [--rounds N] [--jobs N] [--episodes N] [--until-failure] [--guarded]
#
# A seed fixes the choices, but not the timing of the processes. So a failure keeps its files, with the story.
import argparse
import collections
import os
import pathlib
import random
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from careless_cure import cure
from careless_deeds import Operator, check_help
from careless_guards import Guards
from careless_ledger import Ledger
from careless_site import WAYS, Failure, Site
from harness.programs import ALONE, BIN, ROOT

STORY_LINES = 40


def play(seed: int, episodes: int, place: pathlib.Path, is_guarded: bool) -> None:
    """Runs in a network of its own."""
    dice = random.Random(seed)
    site = Site(WAYS[seed % len(WAYS)], place, is_guarded, has_users=seed % 2 == 0, has_spare=seed % 4 == 1)
    try:
        site.begin()
        ledger = Ledger(site)
        operator = Operator(site, ledger, dice)
        cure(site, ledger)
        operator.settle_in()
        guards = Guards(site, ledger) if is_guarded else None
        for episode in range(episodes):
            if guards is not None:
                guards.arm()
            site.tell(f"--- episode {episode + 1}")
            for _ in range(dice.randint(2, 5)):
                operator.step()
                site.check_processes()
            cure(site, ledger)
            if guards is not None:
                guards.check()
                cure(site, ledger)
        site.check_processes()
    except Failure as failure:
        site.tell(f"FAILURE {failure}")
        sys.exit(1)
    print(" ".join(site.counted))


def check(seed: int, episodes: int, counts: collections.Counter[str], is_guarded: bool) -> bool:
    place = ROOT / "build/careless" / f"{seed}-{os.getpid()}"
    place.mkdir(parents=True)
    command = [*ALONE, sys.executable, __file__, "--seed", str(seed), "--episodes", str(episodes), "--in", str(place)]
    ran = subprocess.run(command + ["--guarded"] * is_guarded, capture_output=True, text=True, check=False)
    if ran.returncode == 0:
        counts.update(ran.stdout.split())
        shutil.rmtree(place)
        return True
    story = (place / "story").read_text().splitlines()[-STORY_LINES:] if (place / "story").exists() else []
    print(f"seed {seed} fails; its files are in {place}", *(f"  {line:.500}" for line in story), ran.stderr, sep="\n")
    return False


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the first seed")
    parser.add_argument("--rounds", type=int, default=1, help="the number of seeds")
    parser.add_argument("--jobs", type=int, help="seeds at a time; by default three for each core, or one guarded")
    parser.add_argument("--episodes", type=int, default=3, help="of each seed")
    parser.add_argument("--until-failure", action="store_true", help="begin no seed after one has failed")
    parser.add_argument("--guarded", action="store_true", help="with TLS, roles and users")
    parser.add_argument("--in", dest="place", type=pathlib.Path, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.jobs is None:
        arguments.jobs = (1 if arguments.guarded else 3) * (os.cpu_count() or 1)
    if min(arguments.rounds, arguments.jobs, arguments.episodes) < 1:
        parser.error("--rounds, --jobs and --episodes must be at least 1")
    if not (BIN / "zraftd").exists():
        parser.error(f"{BIN / 'zraftd'} is not there: build it, or give its directory as ZRAFT_BIN")
    if arguments.place:
        play(arguments.seed, arguments.episodes, arguments.place, arguments.guarded)
        return 0
    check_help()
    seeds = range(arguments.seed, arguments.seed + arguments.rounds)
    counts: collections.Counter[str] = collections.Counter()
    passed: list[int] = []
    failed: list[int] = []

    def run(seed: int) -> None:
        if not (failed and arguments.until_failure):
            (passed if check(seed, arguments.episodes, counts, arguments.guarded) else failed).append(seed)

    with ThreadPoolExecutor(arguments.jobs) as pool:
        list(pool.map(run, seeds))
    print(", ".join(f"{what} {often}" for what, often in sorted(counts.items())))
    print(f"careless: {len(passed)} seeds pass" + (f"; these fail: {sorted(failed)}" if failed else ""))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
