#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Checks the headers that are installed (cmake/public_headers.cmake): each includes only others of them and the standard
# library, needs no page that is not installed, and compiles alone in a directory that has no other headers of zraft.
#
#   test/public_headers_test.py CXX [FLAG...]
import concurrent.futures
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
HEADERS = re.findall(r"^  (zraft/\S+\.h)$", (ROOT / "cmake/public_headers.cmake").read_text(), re.M)
COMPILER = sys.argv[1:] or ["c++"]
INCLUDE = re.compile(r'^\s*#\s*include\s*(.*?)\s*(?://.*)?$', re.M)
# <vector>, and the headers that C++ shares with C. Headers of other libraries have a folder or a suffix.
STANDARD = re.compile(r"<[a-z_]+>|<std(bool|def|int)\.h>")


class PublicHeaders(unittest.TestCase):
    def test_include_only_each_other_and_the_standard_library(self):
        self.assertGreater(len(HEADERS), 10)
        allowed = {f'"{header}"' for header in HEADERS}
        offences = [f"{header} includes {name}" for header in HEADERS
                    for name in INCLUDE.findall((ROOT / header).read_text())
                    if name not in allowed and not STANDARD.fullmatch(name)]
        self.assertEqual(offences, [])

    def test_give_reasons_and_not_the_numbers_of_docs_pitfalls(self):
        """A reader of an installed header does not have that page."""
        self.assertEqual([f"{header}: {number}" for header in HEADERS
                          for number in re.findall(r"\b(?:P\d\d|W-?\d\d)\b", (ROOT / header).read_text())], [])

    def test_compile_alone(self):
        with tempfile.TemporaryDirectory() as directory:
            for header in HEADERS:
                target = pathlib.Path(directory, header)
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / header, target)

            def errors_of(header):
                command = [*COMPILER, "-std=c++23", "-Wall", "-Wextra", "-Wpedantic", "-fsyntax-only", "-I.", "-xc++",
                           "-"]
                done = subprocess.run(command, cwd=directory, input=f'#include "{header}"\n', text=True,
                                      capture_output=True, check=False)
                return done.stderr if done.returncode else ""

            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                self.assertEqual("".join(pool.map(errors_of, HEADERS)), "")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v"])
