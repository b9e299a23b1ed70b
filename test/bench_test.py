#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# The page of results keeps the newest run of each benchmark, and one command repeats them all.
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "bench"))
sys.dont_write_bytecode = True
import clusters
import results
import run_all


class Results(unittest.TestCase):
    def test_the_first_run_of_a_benchmark_begins_a_section(self):
        page = results.with_run("# Results\n", "make a", "| a |\n")
        self.assertEqual(page, "# Results\n\n## `make a`\n\n| a |\n")

    def test_a_later_run_replaces_the_one_before_and_keeps_other_sections(self):
        page = "# Results\n"
        for body in ("old", "new"):
            page = results.with_run(results.with_run(page, "make a", body), "make b", "other")
        self.assertEqual(page, "# Results\n\n## `make a`\n\nnew\n\n## `make b`\n\nother\n")

    def test_every_section_is_measured_again(self):
        commands = run_all.commands_for(results.with_run(results.PAGE.read_text(), "bench/one_put.py --seconds 9", ""))
        self.assertIn("bench/one_put.py --seconds 9 --write", commands)
        for program, *words in map(str.split, commands):
            source = (clusters.ROOT / program).read_text()
            for flag in (word for word in words if word.startswith("--")):
                self.assertIn(f'add_argument("{flag}"', source, program)

    def test_any_build_is_measured_with_sessions(self):
        class Older(clusters.Zraft):
            binaries = pathlib.Path("older")

        with tempfile.TemporaryDirectory() as data:
            command = Older("older", pathlib.Path(data)).load_command(clusters.Load(), 1)
        self.assertEqual(command[0], pathlib.Path("older/zraft"))
        self.assertIn("--exactly-once", command)


if __name__ == "__main__":
    unittest.main()
