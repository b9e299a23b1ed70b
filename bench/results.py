# SPDX-License-Identifier: Apache-2.0
#
# Keeps bench/results.md: for each benchmark a section with its newest run, and before them a table and a chart of the
# main results. Headings, the text before a run, and the first column of that table are written by hand.
import datetime
import os
import pathlib
import platform
import re
import statistics
import sys
import time
from dataclasses import dataclass

import plot

KNOWN_LOAD = "ZRAFT_BENCH_LOAD"  # a variable of the environment: the load before a series of benchmarks (run_all.py)
LOAD = float(os.environ.get(KNOWN_LOAD, os.getloadavg()[0]))  # of other programs, before the benchmark starts
LOAD_MAX = 1  # above it, figures are not published
SPREAD_MAX = 0.25
QUIET_WAIT = 300  # seconds. The average still contains a build that has just ended
PAGE = pathlib.Path(__file__).resolve().parent / "results.md"
RUN = "Measured with `{}` on "  # begins a run, which ends at the next heading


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


def command_of(argv):
    """Returns the command as the page would name it, without the flags that do not change what is measured."""
    words = re.sub(r" (--write|--alone|--data[ =]\S+)", "", " ".join([pathlib.Path(argv[0]).name, *argv[1:]]))
    return f"bench/{words}"


def prepare_to_write():
    """Ends the program unless its figures may be published: it runs a command of the page, on a quiet machine."""
    if (command := command_of(sys.argv)) not in commands_of(PAGE.read_text()):
        sys.exit(f"bench: no section of {PAGE} names `{command}`: measure without --write, or add a section")
    if not wait_until_quiet():
        sys.exit(f"bench: the load average is {LOAD:.1f}: stop the other programs, or measure without --write")


def machine():
    return (f"{datetime.date.today()} ({os.cpu_count()} cores, Linux {platform.release().split('-')[0]}, "
            f"load average {LOAD:.1f} before the run)")


def table(head, rows):
    return "\n".join("| " + " | ".join(cells) + " |" for cells in [head, ["---"] * len(head), *rows])


def spread(values, form="{:,.0f}"):
    """The median of the rounds, and half the distance between the lowest and the highest as a share of it. If that
    share is large, the median would be noise, and the result is the range instead."""
    values = list(values)
    median, half = statistics.median(values), (max(values) - min(values)) / 2
    lowest, highest = form.format(min(values)), form.format(max(values))
    if lowest == highest:
        return lowest
    if half > SPREAD_MAX * median:
        return f"{lowest} to {highest}"
    return f"{form.format(median)} ±{max(1, round(100 * half / median))}%"


def ratios(ours, theirs):
    """One for each round, because the speed of a machine changes between the rounds."""
    return [one / other for one, other in zip(ours, theirs, strict=True)]


@dataclass(frozen=True)
class Headline:
    """A row of the first table. `ours` and `theirs` have a figure for each round."""

    what: str
    rival: str
    ours: list[float]
    theirs: list[float]
    form: str = "{:,.0f}"
    is_more_better: bool = True

    def cells(self):
        lead = ratios(self.ours, self.theirs) if self.is_more_better else ratios(self.theirs, self.ours)
        ours, theirs = statistics.median(self.ours), statistics.median(self.theirs)
        ratio = ours / theirs if self.is_more_better else theirs / ours
        return [self.form.format(ours), f"{self.rival}: {self.form.format(theirs)}",
                f"**{ratio:.1f}** ({min(lead):.1f} to {max(lead):.1f})"]


def with_headline(page, headline):
    row = re.search(rf"(?m)^\| \[{re.escape(headline.what)}\]\(.*?\) (\|.*)$", page)
    if not row:
        sys.exit(f"bench: the first table of {PAGE} has no row [{headline.what}]: add it")
    return f"{page[:row.start(1)]}| {' | '.join(headline.cells())} |{page[row.end(1):]}"


def chart_of(page):
    rows = re.findall(r"(?m)^\| \[(.*?)\]\(.*?\) \| .*? \| (.*?): .*? \| \*\*(.*?)\*\* \((.*?) to (.*?)\) \|$", page)
    return plot.bars([(what, rival, *map(float, lead)) for what, rival, *lead in rows])


def commands_of(page):
    return re.findall("(?m)^" + RUN.format("(.*?)"), page)


def with_run(page, command, body):
    """Returns the page with a new run, which replaces the one before."""
    before, found, rest = page.partition(RUN.format(command))
    assert found, command
    _, found_next, following = rest.partition("\n#")
    return f"{before}{found}{body.strip()}\n{found_next}{following}"


def report(summary, body, write, headlines=()):
    """Prints a run and, with `write`, updates bench/results.md and its chart. The body begins with machine()."""
    command = command_of(sys.argv)
    if LOAD > LOAD_MAX:
        summary += f" (other programs were running: load average {LOAD:.1f})"
    print(f"{command}: {summary}\n\n{body}")
    if write:
        page = with_run(PAGE.read_text(), command, body)
        for headline in headlines:
            page = with_headline(page, headline)
        PAGE.write_text(page)
        PAGE.with_suffix(".svg").write_text(chart_of(page))
