# SPDX-License-Identifier: Apache-2.0
#
# The flags that all benchmarks have.
import argparse
import pathlib

import clusters

OWN_DIRECTORY = "bench-data"


def own_directory(parent: str) -> pathlib.Path:
    """A benchmark deletes its data before and after a run, so it must not work among the user's files."""
    return pathlib.Path(parent).resolve() / OWN_DIRECTORY


def count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"`{text}` is not a whole number of at least 1")
    return int(text)


def new_parser(description: str, rounds: int = 3, has_section: bool = True) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--rounds", type=count, default=rounds, metavar="N", help=f"default: {rounds}")
    parser.add_argument("--data", type=own_directory, default=str(clusters.ROOT), metavar="DIR",
                        help=f"work in DIR/{OWN_DIRECTORY}, which may be deleted; default: the repository")
    if has_section:
        parser.add_argument("--write", action="store_true", help="update bench/results.md")
    return parser
