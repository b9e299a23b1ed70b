#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Reintroduces known bugs of other systems, one at a time, and shows which test finds each. A mutant is a small patch in
# this directory, named after its pitfall (test/pitfalls.md). The runner copies the tree to build/mutants, applies the
# patch, and builds it. Then it runs the unit tests of the changed layer and the layers above it, and the simulator.
# The mutants named careless_* go to test/suites/careless instead.
#
#   test/mutants/run.py                     all mutants; only unit tests where these find the bug
#   test/mutants/run.py P25 P28             mutants whose names begin with these words
#   test/mutants/run.py --simulator 60      also run the simulator on each, for at most 60 seconds
#   test/mutants/run.py --model             only the mutants of the core, and only the model checker
#   test/mutants/run.py --write             write the results into the table in README.md
#   test/mutants/run.py --check             only check that every patch applies; a test of the tree runs this
#
# Exits with 1 if a mutant survives.
import argparse
import filecmp
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from quick_build import CHECKER, Build, DoesNotCompile

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
HERE = pathlib.Path(__file__).resolve().parent
SCRATCH = ROOT / "build" / "mutants"
# The test programs of each layer, fastest first. The other layers are tested by host_tests.
TESTS = {
    "base": ["base_tests"],
    "raft": ["raft_tests", "thesis_tests", "node_tests"],
    "node": ["node_tests"],
    "session": ["session_tests", "host_tests"],
    "storage": ["storage_tests", "host_tests"],
    "net": ["net_tests", "net_real_tests", "host_tests"],
    "machines": ["machines_tests", "host_tests"],
    "host": ["host_tests", "embed_tests"],
    "client": ["client_tests"],
    "etcd": ["etcd_group_tests", "etcd_calls_tests"],
}
BEGIN, END = "<!-- mutants: written by test/mutants/run.py -->", "<!-- end of mutants -->"


def mutants(names):
    found = sorted(HERE.glob("*.patch"))
    return [one for one in found if not names or any(one.name.startswith(name) for name in names)]


def apply(patch, tree, *options):
    return subprocess.run(["patch", "-p1", "--silent", "--force", "--fuzz=0", *options, "-i", str(patch)], cwd=tree,
                          capture_output=True, text=True)


def what_it_does(patch):
    """The description at the beginning of the patch file."""
    return " ".join(line for line in patch.read_text().split("--- a/")[0].splitlines() if line).strip()


def check(patches):
    broken = [patch.name for patch in patches if apply(patch, ROOT, "--dry-run").returncode != 0]
    for name in broken:
        print(f"{name} does not apply: bring it up to date with the code that it changes")
    print(f"{len(patches) - len(broken)} passed, {len(broken)} failed")
    return 1 if broken or not patches else 0


def copy_tree(source):
    """Copies the tree. Unchanged files are not touched, so that the next build is short."""
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT,
                            capture_output=True, text=True, check=True)
    wanted = {source / name for name in listed.stdout.split("\0") if name and (ROOT / name).is_file()}
    for path in source.rglob("*"):
        if path.is_file() and path not in wanted:
            path.unlink()
    for path in sorted(wanted):
        original = ROOT / path.relative_to(source)
        if path.exists() and filecmp.cmp(path, original, shallow=False):
            continue
        path.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(original, path)


def configure(source):
    compiler = ["-DCMAKE_C_COMPILER=clang-22", "-DCMAKE_CXX_COMPILER=clang++-22"] if shutil.which("clang-22") else []
    subprocess.run(["cmake", "-S", str(source), "-B", str(SCRATCH / "out"), "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug",
                    "-DCMAKE_CXX_FLAGS_DEBUG=-O1 -g0", *compiler], check=True, stdout=subprocess.DEVNULL)


def build(targets):
    return subprocess.run(["cmake", "--build", str(SCRATCH / "out"), "--target", *targets], capture_output=True,
                          text=True)


def unit_tests(program, seconds):
    """The first test that fails, or None. A test that crashes or hangs has failed."""
    command = [str(SCRATCH / "out" / "bin" / program), "--gtest_brief=0", "--gtest_fail_fast"]
    try:
        run = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=seconds)
        if run.returncode == 0:
            return None
        output = run.stdout
    except subprocess.TimeoutExpired as late:
        output = (late.stdout or b"").decode(errors="replace")
    failed = re.findall(r"^\[  FAILED  \] ([\w/]+\.[\w/]+)", output, re.M)
    begun = re.findall(r"^\[ RUN      \] ([\w/]+\.[\w/]+)", output, re.M)
    return (failed or begun[-1:] or [program])[0]


def simulator(mode, seconds):
    """How the simulator detected the bug, or None if it did not."""
    command = [str(SCRATCH / "out" / "bin" / "zraft-sim"), *mode, "--seeds", "1..100000"]
    try:
        run = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=seconds)
        said = run.stdout + run.stderr  # the program ended early, because a check failed
    except subprocess.TimeoutExpired as late:
        said = (late.stdout or b"").decode(errors="replace")
        if "BROKEN" not in said:
            return None
    law = re.search(r"BROKEN (I\d+)", said)
    return f"simulator: {law.group(1)}" if law else "simulator"


def careless_operator():
    """The first seed of the careless operator that fails; "" if none does."""
    if (built := build(["zraftd", "zraft-cli"])).returncode != 0:
        return "does not compile: " + built.stdout[-600:]
    command = [ROOT / "test/suites/careless/careless.py", "--seed", "1", "--rounds", "300", "--until-failure"]
    run = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "ZRAFT_BIN": SCRATCH / "out/bin"})
    failed = re.search(r"these fail: \[(\d+)", run.stdout)
    return f"careless operator, seed {failed[1]}" if failed else ""


def model_checker(patch, source):
    """The profile that finds the mutant, and the law that it breaks; "" if none does."""
    quick = Build(source, SCRATCH / "quick")
    if apply(patch, source).returncode != 0:
        return "does not apply"
    try:
        run = subprocess.run([quick.program(CHECKER), "--minutes", "20", "quick", "pairs"],
                             capture_output=True, text=True, errors="replace")
    except DoesNotCompile as error:
        return "does not compile: " + str(error)[-600:]
    finally:
        apply(patch, source, "-R")
    (SCRATCH / f"{patch.stem}.txt").write_text(run.stdout)
    failed = re.findall(r"^([\w+]+)[^:\n]*: FAILED \((.*)\)", run.stdout, re.M)
    return "`{}`: {}".format(*failed[-1]).replace("BROKEN: ", "") if run.returncode == 1 else ""


def try_one(patch, source, options):
    """The test that finds the mutant, and the seconds until then; "" if none does."""
    applied = apply(patch, source)
    if applied.returncode != 0:
        return "does not apply: " + applied.stdout.strip(), 0
    layers = re.findall(r"^\+\+\+ b/zraft/(\w+)/", patch.read_text(), re.M)
    programs = list(dict.fromkeys(program for layer in layers for program in TESTS.get(layer, ["host_tests"])))
    try:
        finders, began = [], time.monotonic()
        if patch.name.startswith("careless_"):
            return careless_operator(), time.monotonic() - began
        for program in programs:
            built = build([program])
            if built.returncode != 0:
                return "does not compile: " + built.stdout[-600:], 0
            began = time.monotonic()
            if found := unit_tests(program, options.seconds):
                finders.append(f"`{found}`")
                break
        if options.simulator and build(["zraft-sim"]).returncode == 0:
            for mode in [[], ["--membership"], ["--sessions"], ["--forming"]]:
                if found := simulator(mode, options.simulator / 4):
                    finders.append(found)
                    break
        return ", ".join(finders), time.monotonic() - began
    finally:
        apply(patch, source, "-R")


# Keeps the rows of mutants that were not run, unless their patches no longer exist.
def write_table(rows, column):
    page = HERE / "README.md"
    text = page.read_text()
    before, rest = text.split(BEGIN)
    present, after = rest.split(END)
    known = {patch.stem for patch in mutants([])}
    cells = {line.split()[1]: [cell.strip() for cell in line.split("|")[1:-1]] + [""]
             for line in present.splitlines() if line.startswith("| ")}
    for name, what, found in rows:
        row = cells.setdefault(name, [name, "", "", ""])
        row[1], row[column] = what, found or "nobody"
    table = ["| mutant | the bug | found by | profile of the model checker |", "|---|---|---|---|"]
    table += ["| " + " | ".join(row[:4]) + " |" for name, row in sorted(cells.items()) if name in known]
    page.write_text(before + BEGIN + "\n\n" + "\n".join(table) + "\n\n" + END + after)


def main():
    parser = argparse.ArgumentParser(description="Put old bugs back and show which test finds each.")
    parser.add_argument("names", nargs="*", help="beginnings of the mutants' names; all without any")
    parser.add_argument("--check", action="store_true", help="only check that every patch applies")
    parser.add_argument("--seconds", type=int, default=120, help="time limit of a test program")
    parser.add_argument("--simulator", type=int, default=0, metavar="SECONDS", help="also run the simulator")
    parser.add_argument("--model", action="store_true", help="only the mutants of the core, in the model checker")
    parser.add_argument("--write", action="store_true", help="write the table in README.md")
    options = parser.parse_args()
    patches = mutants(options.names)
    if options.check:
        return check(patches)
    source = SCRATCH / "source"
    copy_tree(source)
    if not options.model:
        configure(source)
    rows = []
    for patch in patches:
        if options.model and "+++ b/zraft/raft/" not in patch.read_text():
            continue
        began = time.monotonic()
        found, seconds = (model_checker(patch, source), 0) if options.model else try_one(patch, source, options)
        seconds = seconds or time.monotonic() - began
        rows.append((patch.stem, what_it_does(patch), found))
        print(f"{patch.stem}: {found or 'SURVIVES'} ({seconds:.1f} s)", flush=True)
    if options.write:
        write_table(rows, 3 if options.model else 2)
    survivors = [name for name, _, found in rows if not found or found.startswith("does not")]
    print(f"{len(rows) - len(survivors)} passed, {len(survivors)} failed")
    return 1 if survivors else 0


if __name__ == "__main__":
    os.environ.setdefault("CCACHE_BASEDIR", str(SCRATCH))
    sys.exit(main())
