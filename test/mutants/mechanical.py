#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Measures how many bugs in zraft/raft the model checker and the tests of the core find, without choosing the bugs.
# universalmutator negates conditions, shifts comparisons and drops statements (mechanical.rules). Its mutants are tried
# in a random order, until the sample is complete. One counts only if it compiles, and gives other programs.
#
#   test/mutants/mechanical.py                  200 mutants; it takes hours, and goes on where it was interrupted
#   test/mutants/mechanical.py --tests-first    leave out the checker where a test has failed: no share of its own
#
# A survivor needs a law or a test, or shows code that can go. One that changes no behaviour belongs into
# mechanical_equivalent.txt, with the reason. Survivors are tried again with --again. Exits with 1 below 95 %.
import argparse
import hashlib
import json
import pathlib
import resource
import subprocess
import sys
import tempfile

import run as patches

TESTS = ["raft_tests", "thesis_tests", "core_tests"]
CHECKER = "zraft-model"
# These only check the core.
LAWS = {"invariants.cc", "core_laws.h"}
RESULTS = patches.SCRATCH / "mechanical.json"
PROGRAMS = patches.SCRATCH / "out" / "bin"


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


def digest(text):
    return hashlib.sha256(text).hexdigest()


def programs():
    return [digest((PROGRAMS / name).read_bytes()) for name in [*TESTS, CHECKER]]


def failure_of(command, seconds):
    """The last line that tells a failure, or "". A program that hangs or takes all memory has failed."""
    def limit():
        resource.setrlimit(resource.RLIMIT_AS, (4 << 30, 4 << 30))
        resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))

    ran = subprocess.run(command, check=False, capture_output=True, text=True, errors="replace", preexec_fn=limit)
    told = [line for line in ran.stdout.splitlines() if "FAILED" in line]
    return "" if ran.returncode == 0 else (told or [f"exit status {ran.returncode}"])[-1][:200]


def judge(unchanged, tests_first):
    """What the tests and the checker say of the tree; None: it does not count."""
    if patches.build(["zraft_raft"]).returncode != 0 or patches.build([*TESTS, CHECKER]).returncode != 0:
        return None
    if programs() == unchanged:
        return None
    failures = (failure_of([PROGRAMS / name, "--gtest_brief=1", "--gtest_fail_fast"], 60) for name in TESTS)
    result = {"tests": next(filter(None, failures), "")}
    if not (tests_first and result["tests"]):
        result["checker"] = failure_of([PROGRAMS / CHECKER, "quick", "pairs"], 900)
    return result


def report(sample):
    found = sum(any(result.values()) for result in sample.values())
    by_checker = [bool(result["checker"]) for result in sample.values() if "checker" in result]
    for name, result in sample.items():
        if not any(result.values()):
            print("SURVIVES", name)
    by_tests = sum(bool(result["tests"]) for result in sample.values())
    print(f"of {len(sample)} mutants, {found} were found; by the tests {by_tests}, "
          f"by the checker {sum(by_checker)} of the {len(by_checker)} that it got")
    return 0 if found >= 0.95 * len(sample) else 1


def main():
    parser = argparse.ArgumentParser(description="Plant random bugs in zraft/raft, and count those that are found.")
    parser.add_argument("--count", type=int, default=200, help="the size of the sample")
    parser.add_argument("--seed", default="1", help="chooses the sample")
    parser.add_argument("--tests-first", action="store_true", help="run the checker only where all tests pass")
    parser.add_argument("--again", action="store_true", help="try the survivors of earlier runs again")
    options = parser.parse_args()
    source = patches.prepare()
    if (built := patches.build([*TESTS, CHECKER])).returncode != 0:
        sys.exit(built.stdout)
    unchanged = programs()
    listed = (patches.HERE / "mechanical_equivalent.txt").read_text().splitlines()
    files = [path for path in (source / "zraft" / "raft").iterdir() if path.suffix in (".cc", ".h")]
    mutants = [(name, path, text) for path in files if path.name not in LAWS for name, text in mutants_of(path)]
    mutants.sort(key=lambda mutant: digest((options.seed + mutant[0]).encode()))
    known = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
    sample = {}
    for name, path, text in mutants:
        if len(sample) == options.count:
            break
        if name in listed:
            continue
        earlier = known.get(name)
        is_open = earlier and ((options.again and not any(earlier.values())) or
                               (not options.tests_first and "checker" not in earlier))
        if name not in known or is_open:
            original = path.read_text()
            try:
                path.write_text(text)
                known[name] = judge(unchanged, options.tests_first)
            finally:
                path.write_text(original)
            RESULTS.write_text(json.dumps(known, indent=1))
            print(name, "\n   ", known[name] or "does not count", flush=True)
        if known[name]:
            sample[name] = known[name]
    return report(sample)


if __name__ == "__main__":
    sys.exit(main())
