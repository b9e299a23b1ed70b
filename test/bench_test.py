#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# The page of results keeps the newest run of each benchmark, and one command repeats them all.
import pathlib
import re
import sys
import tempfile
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "bench"))
sys.dont_write_bytecode = True
import clusters
import peers
import results


class Results(unittest.TestCase):
    def test_only_the_command_of_a_section_may_replace_its_run(self):
        argv = ["/src/bench/libraries.py", "--data", "/disk", "--write"]
        self.assertIn(results.command_of(argv), results.commands_of(results.PAGE.read_text()))
        with unittest.mock.patch("sys.argv", [*argv, "--parts", "core"]), self.assertRaisesRegex(SystemExit, "no sect"):
            results.prepare_to_write()

    def test_a_later_run_replaces_the_one_before_and_keeps_the_headings_and_other_sections(self):
        page = "### A\n\nMeasured with `a` on {}\n\n## Others\n\nText.\n\n### B\n\nMeasured with `a -b` on Monday\n"
        self.assertEqual(results.with_run(page.format("Monday\n\n| old |"), "a", "Friday\n"), page.format("Friday"))

    def test_a_figure_has_the_spread_of_its_rounds(self):
        self.assertEqual(results.spread([1300, 900, 1000]), "1,000 ±20%")
        self.assertEqual(results.spread([2.5], "{:.1f} s"), "2.5 s")
        self.assertEqual(results.spread([21.1, 21.2]), "21")

    def test_unsteady_rounds_give_a_range(self):
        self.assertEqual(results.spread([10, 12, 40]), "10 to 40")
        self.assertEqual(results.spread([0, 0, 3]), "0 to 3")

    def test_a_main_result_has_the_ratio_of_the_medians_and_reaches_the_chart(self):
        start = results.Headline("Start", "etcd", [1, 2, 10], [4, 10, 20], is_more_better=False)
        page = results.with_headline("| [Start](#a) | | | |\n| [Puts](#b) | | | |\n", start)
        self.assertEqual(page, "| [Start](#a) | 2 | etcd: 10 | **5.0** (2.0 to 5.0) |\n| [Puts](#b) | | | |\n")
        self.assertIn('aria-label="Start: 5.0 times better than etcd"', results.chart_of(page))

    def test_the_chart_shows_the_first_table(self):
        self.assertEqual(results.PAGE.with_suffix(".svg").read_text(), results.chart_of(results.PAGE.read_text()))

    def test_the_figures_of_the_readme_are_main_results(self):
        figures = re.findall(r"(\d+\.\d)\stimes", (clusters.ROOT / "README.md").read_text())
        self.assertEqual(figures, re.findall(r"\*\*(\d+\.\d)\*\* \(", results.PAGE.read_text())[:2])

    def test_every_section_is_measured_again(self):
        page = results.PAGE.read_text()
        commands = results.commands_of(page)
        self.assertEqual(len(commands), page.count("\n### "))
        for program, *words in map(str.split, commands):
            source = (clusters.ROOT / program).read_text()
            self.assertIn("flags.new_parser(", source, program)
            for flag in (word for word in words if word.startswith("--")):
                self.assertIn(f'add_argument("{flag}"', source, program)

    def test_a_benchmark_deletes_nothing_else_in_the_directory_that_the_user_names(self):
        with tempfile.TemporaryDirectory() as disk:
            kept = [pathlib.Path(disk, "notes"), pathlib.Path(disk, "etcd", "member")]
            for path in kept:
                path.mkdir(parents=True)
            with (unittest.mock.patch("sys.argv", ["peers.py", "--data", disk]),
                  unittest.mock.patch("clusters.build_drivers"),
                  unittest.mock.patch("peers.measure", side_effect=KeyboardInterrupt),
                  self.assertRaises(KeyboardInterrupt)):
                peers.main()
            self.assertEqual([path for path in kept if path.exists()], kept)

    def test_any_build_is_measured_with_sessions(self):
        class Older(clusters.Zraft):
            binaries = pathlib.Path("older")

        with tempfile.TemporaryDirectory() as data:
            command = Older("older", pathlib.Path(data)).load_command(clusters.Load(), 1)
        self.assertEqual(command[0], pathlib.Path("older/zraft"))
        self.assertIn("--exactly-once", command)


if __name__ == "__main__":
    unittest.main()
