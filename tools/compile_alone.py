#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Checks that each C++ source file of the preset `dev` compiles alone. The other presets compile several files as one
# unit, in which one file can rely on the includes of another. Only the syntax is checked, so no code is generated.
#
#   tools/compile_alone.py [PATH...] [--except PATH...]
import argparse
import concurrent.futures
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = ROOT / "build/dev"


def commands_by_file() -> dict[pathlib.Path, list[str]]:
    """Configures the preset, and generates the headers of protobuf."""
    subprocess.run(["cmake", "--preset", "dev"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    protos = (ROOT / "zraft/etcd/messages").glob("*.proto")
    headers = [f"zraft/etcd/generated/zraft/etcd/messages/{proto.stem}.pb.h" for proto in protos]
    subprocess.run(["ninja", *headers], cwd=BUILD, check=True, stdout=subprocess.DEVNULL)
    entries = json.loads((BUILD / "compile_commands.json").read_text())
    return {pathlib.Path(entry["file"]): shlex.split(entry["command"]) for entry in entries}


def is_below(file: pathlib.Path, paths: list[pathlib.Path]) -> bool:
    return any(file.is_relative_to(path.resolve()) for path in paths)


def compiles(command: list[str]) -> bool:
    cache = ["ccache"] if shutil.which("ccache") else []
    ran = subprocess.run([*cache, *command, "-fsyntax-only"], cwd=BUILD, capture_output=True, text=True, check=False)
    print(ran.stderr, end="", file=sys.stderr)
    return ran.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("paths", nargs="*", type=pathlib.Path, default=[ROOT])
    parser.add_argument("--except", dest="skipped", nargs="+", type=pathlib.Path, default=[])
    wanted = parser.parse_args()
    skipped = [BUILD, *wanted.skipped]
    commands = [command for file, command in commands_by_file().items()
                if file.suffix == ".cc" and is_below(file, wanted.paths) and not is_below(file, skipped)]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(compiles, commands))
    print(f"compile_alone: {results.count(True)} passed, {results.count(False)} failed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
