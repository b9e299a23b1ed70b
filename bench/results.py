# SPDX-License-Identifier: Apache-2.0
#
# Keeps bench/results.md: for each benchmark a section with its newest run.
import datetime
import os
import pathlib
import platform
import sys
import time

KNOWN_LOAD = "ZRAFT_BENCH_LOAD"  # a variable of the environment: the load before a series of benchmarks (run_all.py)
LOAD = float(os.environ.get(KNOWN_LOAD, os.getloadavg()[0]))  # of other programs, before the benchmark starts
LOAD_MAX = 1  # above it, figures are not published
QUIET_WAIT = 300  # seconds. The average still contains a build that has just ended
PAGE = pathlib.Path(__file__).resolve().parent / "results.md"


def wait_until_quiet():
    """Waits for the end of the load before this run, and returns whether it ended."""
    global LOAD
    if KNOWN_LOAD in os.environ:
        return LOAD <= LOAD_MAX
    end = time.monotonic() + QUIET_WAIT
    if os.getloadavg()[0] > LOAD_MAX:
        print(f"waiting until the load average is {LOAD_MAX}", flush=True)
    while (LOAD := os.getloadavg()[0]) > LOAD_MAX and time.monotonic() < end:
        time.sleep(5)
    return LOAD <= LOAD_MAX


def require_quiet():
    """For a run whose figures are published."""
    if not wait_until_quiet():
        sys.exit(f"bench: the load average is {LOAD:.1f}: stop the other programs, or measure without --write")


def machine():
    return (f"{datetime.date.today()}: {os.cpu_count()} cores, Linux {platform.release().split('-')[0]}, "
            f"load average {LOAD:.1f} before the run")


def table(head, rows):
    return "\n".join("| " + " | ".join(cells) + " |" for cells in [head, ["---"] * len(head), *rows])


def with_run(page, command, body):
    """Returns the page with a new run, which replaces the one before. The heading of its section is the command."""
    heading = f"## `{command}`\n"
    before, found, rest = page.partition(heading)
    _, found_next, following = rest.partition("\n## ")
    after = f"\n## {following}" if found_next else ""
    separator = "" if found else "\n"
    return f"{before}{separator}{heading}\n{body.strip()}\n{after}"


def report(command, summary, body, write):
    """Prints a run and, with `write`, updates bench/results.md."""
    if LOAD > LOAD_MAX:
        summary += f" (other programs were running: load average {LOAD:.1f})"
    print(f"{command}: {summary}\n\n{body}")
    if write:
        PAGE.write_text(with_run(PAGE.read_text(), command, body))
