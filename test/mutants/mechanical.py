#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures how many bugs in zraft/raft the model checker and the tests of the core find, without choosing the bugs.
# universalmutator negates conditions, shifts comparisons and drops statements (mechanical.rules). Its mutants are tried
# in a random order, until the sample is complete. One counts only if it compiles, and gives other programs.
#
#   test/mutants/mechanical.py                  200 mutants; it goes on where it was interrupted
#   test/mutants/mechanical.py --tests-first    leave out the checker where a test has failed: no share of its own
#
# A survivor needs a law or a test, or shows code that can go. One that changes no behaviour belongs into
# mechanical_equivalent.txt, with the reason. Survivors are tried again with --again. Exits with 1 below 95 %.
import argparse
import json
import pathlib
import resource
import signal
import subprocess
import sys
import tempfile

import run as patches
from quick_build import CHECKER, UNITS, Build, DoesNotCompile, digest

# These only check the core.
LAWS = {"invariants.cc", "core_laws.h"}
RESULTS = patches.SCRATCH / "mechanical.json"
# The runs of each judge: a program, its arguments, and its limit in seconds of processor time. The pairs run in parts,
# so that each feature comes early.
JUDGES = {
    "tests": [(name, ["--gtest_brief=1", "--gtest_fail_fast"], 30) for name in UNITS if name != CHECKER],
    "checker": [(CHECKER, ["quick"], 120), *((CHECKER, ["--part", f"{k}/7", "pairs"], 120) for k in range(1, 8))],
}


def mutator():
    home = patches.SCRATCH / "universalmutator"
    if not (home / "bin" / "mutate").exists():
        subprocess.run([sys.executable, "-m", "venv", home], check=True)
        subprocess.run([home / "bin" / "pip", "--quiet", "install", "universalmutator==1.14.1"], check=True)
    return home / "bin" / "mutate"


def mutants_of(path):
    """Each mutant of a file, as its name and its text. The name stays the same when other lines change."""
    lines = path.read_text().splitlines()
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([mutator(), path, "cpp", "--noCheck", "--noFastCheck", "--mutantDir", folder, "--only",
                        patches.HERE / "mechanical.rules"], check=True, cwd=folder, stdout=subprocess.DEVNULL)
        for file in pathlib.Path(folder).glob("*.mutant.*"):
            text = file.read_text()
            for at, (old, new) in enumerate(zip(lines, text.splitlines())):
                if old != new:
                    yield f"{path.name} #{lines[:at + 1].count(old)}: {old.strip()} => {new.strip()}", text
                    break


def shuffled_mutants(source, seed):
    files = [path for path in source.glob("zraft/raft/*") if path.suffix in (".cc", ".h") and path.name not in LAWS]
    mutants = {(name, path, text) for path in files for name, text in mutants_of(path)}
    return sorted(mutants, key=lambda mutant: digest((seed + mutant[0]).encode()))


def failure_of(command, seconds):
    """How the program has failed, or "". A program that hangs or takes all memory has failed."""
    def limit():
        resource.setrlimit(resource.RLIMIT_AS, (4 << 30, 4 << 30))
        resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 1))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

    ran = subprocess.run(command, check=False, capture_output=True, text=True, errors="replace", preexec_fn=limit)
    if ran.returncode == 0:
        return ""
    told = [line for line in ran.stdout.splitlines() if "FAILED" in line] or ran.stderr.splitlines() or [""]
    end = signal.Signals(-ran.returncode).name if ran.returncode < 0 else f"exit status {ran.returncode}"
    return f"{end}: {told[-1][:200]}"


def verdict_of(judge, build):
    """The first failure, or ""."""
    failures = (failure_of([build.program(name), *arguments], seconds) for name, arguments, seconds in JUDGES[judge])
    return next(filter(None, failures), "")


def is_found(result):
    return any(result.get(judge) for judge in JUDGES)


def complete(result, build, unchanged, options):
    """Adds the verdicts that are missing. "void" is the reason why a mutant does not count."""
    for judge in options.judges:
        if "void" in result or judge in result or (options.tests_first and is_found(result)):
            continue
        try:
            if [path.read_bytes() for path in build.core()] == unchanged:
                result["void"] = "the same machine code"
            else:
                result[judge] = verdict_of(judge, build)
        except DoesNotCompile as error:
            result["void"] = "does not compile: " + str(error).partition("error: ")[2].partition("\n")[0]


def report(sample):
    survivors = [name for name, result in sample.items() if not is_found(result)]
    for name in survivors:
        print("SURVIVES", name)
    print(f"of {len(sample)} mutants, {len(sample) - len(survivors)} were found")
    for judge in JUDGES:
        # After the first mutant that a judge has not seen, those that it has seen are no random sample.
        verdicts = [*(result.get(judge) for result in sample.values()), None]
        if seen := verdicts[:verdicts.index(None)]:
            print(f"the {judge} found {sum(map(bool, seen))} of the first {len(seen)}")
    return 0 if len(survivors) * 20 <= len(sample) else 1


def parse_options():
    parser = argparse.ArgumentParser(description="Plant random bugs in zraft/raft, and count those that are found.")
    parser.add_argument("--count", type=int, default=200, help="the size of the sample")
    parser.add_argument("--seed", default="1", help="chooses the sample")
    parser.add_argument("--judges", nargs="+", choices=JUDGES, default=list(JUDGES), help="run only these")
    parser.add_argument("--tests-first", action="store_true", help="run the checker only where all tests pass")
    parser.add_argument("--again", action="store_true", help="try the survivors of earlier runs again")
    return parser.parse_args()


def main():
    options = parse_options()
    source = patches.SCRATCH / "source"
    patches.copy_tree(source)
    build = Build(source, patches.SCRATCH / "quick")
    unchanged = [path.read_bytes() for path in build.core()]
    for judge in options.judges:
        if failure := verdict_of(judge, build):
            sys.exit(f"the tree fails without a mutant: {failure}")
    equivalent = (patches.HERE / "mechanical_equivalent.txt").read_text().splitlines()
    known = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
    sample = {}
    for name, path, text in shuffled_mutants(source, options.seed):
        if len(sample) == options.count:
            break
        if name in equivalent:
            continue
        result = known.setdefault(name, {})
        if options.again and not is_found(result):
            for judge in options.judges:
                result.pop(judge, None)
        earlier, original = dict(result), path.read_text()
        try:
            path.write_text(text)
            complete(result, build, unchanged, options)
        finally:
            path.write_text(original)
        if result != earlier:
            RESULTS.write_text(json.dumps(known, indent=1))
            print(name, "\n   ", result, flush=True)
        if "void" not in result:
            sample[name] = result
    return report(sample)


if __name__ == "__main__":
    sys.exit(main())
