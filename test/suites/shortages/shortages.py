#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Fills disks, memory and quotas and stops nodes, on real processes, while a client writes. Even seeds run zraftd with
# its own settings, and odd seeds with etcd's flags. After each change, the client's writes settle, and then:
#
#   - if they have failed for ten seconds, `zraft health` names a cause that is true, and a critical alert of a real
#     Prometheus is pending or fires;
#   - if they succeed, no probe, alarm, alert, status or page says that they cannot.
#
#   test/suites/shortages/shortages.py [--seed N] [--rounds N] [--jobs N] [--episodes N]
#
# A seed fixes the choices, but not the timing of the processes. So a failure keeps its story and the nodes' logs.
import argparse
import os
import pathlib
import random
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from harness import wait
from harness.programs import ALONE, BIN, ROOT
from shortage_faults import Faults
from shortage_site import Failure, Site
from shortage_witnesses import Witnesses
from shortage_writer import Writer

LONG_FAILURE = 10  # seconds
STEADY_SUCCESS = 4  # seconds; longer than the witnesses take to notice a change
SETTLING = 120
STORY_LINES = 30


def judge(site: Site, writer: Writer, witnesses: Witnesses, causes: set[str]) -> str:
    """Returns "fail" or "succeed". A look counts only if the writes have fared alike before and during it."""
    changed = time.monotonic()

    def look() -> str:
        site.check_processes()
        do_succeed, since = writer.streak()
        if time.monotonic() - max(since, changed) < (STEADY_SUCCESS if do_succeed else LONG_FAILURE):
            return ""
        complaint = witnesses.against_success() if do_succeed else witnesses.against_failure(causes)
        writer.await_attempt()
        if writer.streak() != (do_succeed, since):
            return ""
        if complaint:
            raise Failure(f"writes {'succeed' if do_succeed else 'fail: ' + writer.error}, but {complaint}")
        site.tell(f"writes {'succeed' if do_succeed else 'fail: ' + writer.error}")
        return "succeed" if do_succeed else "fail"

    return wait.until("the writes settle", look, SETTLING)


def play(seed: int, episodes: int, place: pathlib.Path) -> None:
    """Runs in a network of its own, and with mounts of its own."""
    dice = random.Random(seed)
    site = Site(place, has_etcd_flags=seed % 2 == 1, has_quota=dice.random() < 0.5)
    try:
        site.begin()
        writer, witnesses = Writer(site), Witnesses(site)
        faults = Faults(site, writer, dice)
        for _ in range(episodes):
            for _ in range(dice.randint(1, 2)):
                faults.strike()
                print(judge(site, writer, witnesses, faults.causes))
            faults.heal()
            wait.until("writes succeed again", lambda: writer.streak()[0], SETTLING)
            print(judge(site, writer, witnesses, set()))
    except (Failure, wait.TookTooLong) as failure:
        site.tell(f"FAILURE {failure}")
        sys.stdout.flush()
        os._exit(1)  # the writer's thread may be in a request


def check(seed: int, episodes: int) -> list[str] | None:
    """Returns the verdicts, or nothing if the seed fails."""
    place = ROOT / "build/shortages" / f"{seed}-{os.getpid()}"
    place.mkdir(parents=True)
    command = [*ALONE, sys.executable, __file__, "--seed", str(seed), "--episodes", str(episodes), "--in", str(place)]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    if ran.returncode == 0:
        shutil.rmtree(place)
        return ran.stdout.split()
    story = (place / "story").read_text().splitlines()[-STORY_LINES:] if (place / "story").exists() else []
    print(f"seed {seed} fails; its files are in {place}", *(f"  {line:.700}" for line in story), ran.stderr, sep="\n")
    return None


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the first seed")
    parser.add_argument("--rounds", type=int, default=2, help="the number of seeds")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="seeds at a time")
    parser.add_argument("--episodes", type=int, default=4, help="of each seed")
    parser.add_argument("--in", dest="place", type=pathlib.Path, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.jobs, arguments.episodes) < 1:
        parser.error("--rounds, --jobs and --episodes must be at least 1")
    if not (BIN / "zraftd").exists():
        parser.error(f"{BIN / 'zraftd'} is not there: build it, or give its directory as ZRAFT_BIN")
    if not shutil.which("prometheus"):
        parser.error("Prometheus is missing: run tools/install_deps.sh extended_test")
    if arguments.place:
        play(arguments.seed, arguments.episodes, arguments.place)
        return 0
    seeds = range(arguments.seed, arguments.seed + arguments.rounds)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(lambda seed: check(seed, arguments.episodes), seeds))
    failed = [seed for seed, verdicts in zip(seeds, results) if verdicts is None]
    verdicts = [verdict for found in results for verdict in found or []]
    print(f"shortages: {len(seeds) - len(failed)} seeds pass, with {verdicts.count('fail')} looks at failing writes "
          f"and {verdicts.count('succeed')} at succeeding ones" + (f"; these fail: {failed}" if failed else ""))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
