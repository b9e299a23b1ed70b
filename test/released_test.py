#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Programs and scripts that were written for commit 85c0f8c must work with every later build (docs/versions.md). Builds
# the examples of that commit against the installed package, and runs them. Runs the commands of its pages docs/cli.md
# and docs/http.md, and compares the answers with those that the pages show. An answer in JSON may have more fields.
# Commit f0706b5 has the same examples, so only its pages and its file of settings are added.
#
# The pages also describe forms, such as `get KEY [--stale]`. The files in released/ have commands for each form, and
# what they print. A form without a command there needs a reason in LEFT_OUT.
#
#   test/released_test.py BUILD_DIRECTORY [TEST...]
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable, Iterator
from typing import Any

import pages_test
from pages_test import ROOT, Shell, Wrong, is_like

COMMIT = "85c0f8c"
LATER_COMMIT = "f0706b5"
TIMEOUT = pages_test.TIMEOUT  # seconds
LEFT_OUT = {
    "--output": "every command runs with it too",
    "make bench-peers": "measures this source tree",
    "status 0": "every other command has it",
    "status 4": "a majority must stop while a write is in flight; see test/client",
    "denied 403": "needs TLS; see test/system/tls_test.py",
    "busy 503": "needs more requests at a time than a node accepts; see test/http",
    "timeout 504": "needs a lost majority, and ten seconds",
    "timeout_unknown_outcome 504": "the same",
}
RARE_JSON = {
    '{"index":90,"bytes":300,"bytes_total":400,"percent":75,"bytes_per_second":50,"seconds_left":2}':
        "needs a snapshot that takes seconds",
    '{"kind":"note","text":"..."}': "needs a loss of power during a write; see test/cli/inspect_test.cc",
}
OWN_NAMES = ("kv", "state")  # names in the JSON of the page: of a group, and of a file of some state machine
JSON_STRING = r'"(?:[^"\\]|\\.)*"'


def value_of(example: str) -> Any:
    """The JSON that a page shows, in which `...` stands for anything, and N for a number."""
    def complete(match: re.Match[str]) -> str:
        return {":...": ':"..."', "[...]": '["..."]', "N": "0"}.get(match[0], match[0] if match[0][0] == '"' else "")

    text = re.sub(JSON_STRING + r"|:\.\.\.|\[\.\.\.\]|,?\.\.\.|\bN\b", complete, example)
    return json.loads(text if text.startswith("{") else f"{{{text}}}")


def has(found: Any, promised: Any) -> bool:
    """Whether an answer has all that an example has. Numbers may differ, also in strings."""
    if promised in ("...", *OWN_NAMES):
        return True
    if isinstance(promised, dict):
        return isinstance(found, dict) and all(key in found and has(found[key], promised[key]) for key in promised)
    if isinstance(promised, list):
        return isinstance(found, list) and bool(found) == bool(promised) and \
            all(any(has(one, wanted) for one in found) for wanted in promised)
    if isinstance(promised, str):
        return isinstance(found, str) and is_like(found, promised, False)
    if isinstance(promised, bool) or promised is None:
        return found is promised
    return isinstance(found, (int, float)) and not isinstance(found, bool)


def contains(found: Any, promised: Any) -> bool:
    inner = found.values() if isinstance(found, dict) else found if isinstance(found, list) else []
    return has(found, promised) or any(contains(one, promised) for one in inner)


def is_answer(found: str, promised: str | None) -> bool:
    if promised and promised.strip().startswith("{"):
        return found.startswith("{") and has(json.loads(found), value_of(promised.strip()))
    return promised is None or is_like(found, promised, False)


def forms_of(page: str) -> Iterator[str]:
    """The forms that a page describes in blocks, sentences and tables."""
    for _, kind, command, _ in pages_test.commands_of(page):
        if pages_test.is_only_checked(kind, command):
            yield " ".join(command.split())
    for line in page.splitlines():
        if line.startswith("| `"):
            yield from re.findall(r"`([a-z][a-z-]* [^`]*[A-Z][^`]*)`", line)  # commands with a placeholder
            yield from re.findall(r"`(--[a-z-]+|ZRAFT_\w+)", line)
        elif re.match("    (put|watch) ", line):  # the commands of a session
            yield from re.split("  +", line.strip())


def variants_of(form: str) -> Iterator[list[str]]:
    """The words of the form without its optional parts, and with each of them."""
    parts = re.split(r"\[(.*?)\]", form.replace("\\|", "|").replace("...", ""))
    yield " ".join(parts[::2]).split()
    for place in range(1, len(parts), 2):
        for choice in parts[place].split(" | "):
            yield " ".join([*parts[:place:2], choice, *parts[place + 1::2]]).split()


def is_shown(variant: list[str], command: str) -> bool:
    """Whether the command has the words of the variant, in this order. A placeholder such as KEY is any word."""
    given = iter(re.split(r"[\s'\"=;]+", command))
    return all(any(word in wanted.split("|") or re.fullmatch(r"(?!ZRAFT)[^a-z]*[A-Z].*|\d+", wanted) for word in given)
               for wanted in variant)


def transcript(name: str) -> list[tuple[str, str]]:
    """The commands in released/NAME, each with the lines after it."""
    text = (ROOT / "test" / "released" / name).read_text()
    return re.findall(r"(?m)^\$ (.*)\n((?:[^$#\n].*\n)*)", text)


class Released(unittest.TestCase):
    build = pathlib.Path()

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="zraft-released-", ignore_cleanup_errors=True)
        self.addCleanup(directory.cleanup)
        self.place = pathlib.Path(directory.name)
        self.unpack(COMMIT)

    def unpack(self, commit: str) -> None:
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit, "examples", "docs", "server/zraftd.toml"],
                                 stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "x", "-C", self.place], input=archive.stdout, check=True)

    def page(self, name: str) -> str:
        return (self.place / "docs" / name).read_text()

    def start_cluster(self, name: str = "cluster") -> Shell:
        (self.place / name).mkdir()
        shell = Shell(self.build, self.place / name)
        self.addCleanup(self.end, shell)
        shell.run(pages_test.FUNCTIONS + pages_test.CLUSTER)
        return shell

    def end(self, shell: Shell) -> None:
        with shell.errors, shell.bash:
            shell.end()

    def run_in(self, shell: Shell, command: str, run: Callable[[str], str] | None = None) -> str:
        try:
            return (run or shell.run)(command)
        except Wrong as wrong:
            self.fail(f"{command}\n{wrong}\n{(shell.place / 'errors').read_text()[-2000:]}")

    def check_page(self, name: str) -> None:
        shell = self.start_cluster(name)
        for number, kind, command, promised in pages_test.commands_of(self.page(name)):
            if kind == "hidden":
                is_start = command.startswith("start ")
                self.run_in(shell, f"{command}; until zraft health; do :; done" if is_start else command)
            elif not pages_test.is_only_checked(kind, command):
                found = self.run_in(shell, command, shell.run_example)
                self.assertTrue(is_answer(found, promised), f"{name}:{number}: {command}: {found}\nnot {promised}")

    def check_transcript(self, name: str) -> None:
        shell = self.start_cluster()
        for command, promised in transcript(name):
            found = self.run_in(shell, command)
            is_right = not promised or is_like(" ".join(found.split()), " ".join(promised.split()), True)
            self.assertTrue(is_right, f"{command}: {found}\nnot {promised}")

    def answers_in_json(self) -> list[tuple[str, Any]]:
        """What the commands print with `--output json`."""
        shell = self.start_cluster("json")
        self.run_in(shell, f"""mkdir json; echo 'exec {self.build}/bin/zraft --output json "$@"' >json/zraft""")
        self.run_in(shell, "chmod +x json/zraft; PATH=$PWD/json:$PATH")
        return [(command, json.loads(line)) for command, _ in transcript("cli.txt")
                for line in self.run_in(shell, command).splitlines() if line.startswith("{")]

    def test_page_of_the_command_line(self) -> None:
        self.check_page("cli.md")

    def test_page_of_http(self) -> None:
        self.check_page("http.md")

    def test_later_commit(self) -> None:
        self.unpack(LATER_COMMIT)
        self.test_file_with_every_setting()
        self.test_paths_and_metrics()
        self.check_page("cli.md")
        self.check_page("http.md")

    def test_requests(self) -> None:
        self.check_transcript("http.txt")

    def test_commands(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            in_json = pool.submit(self.answers_in_json)
            self.check_transcript("cli.txt")
        answers: dict[str, list[Any]] = {}  # of each command in a row, also for a row without a name below it
        for names, text in re.findall(r"(?m)^\| (.*?) ?\| (.*) \|$", self.page("cli.md").partition("\n## JSON\n")[2]):
            examples = [example for example in re.findall(r'`(\{.*?\}|"\w+":.*?)`', text) if example not in RARE_JSON]
            answers = {name: [answer for command, answer in in_json.result()
                              if re.search(rf"zraft( --\S+ \S+)* {name}\b", command)]
                       for name in re.findall("`(.*?)`", names)} or answers
            for example in examples:
                with self.subTest(example=example):
                    self.assertTrue(any(contains(every, value_of(example)) for every in answers.values()), answers)
            for name, own in answers.items():
                with self.subTest(command=name):
                    self.assertTrue(any(contains(own, value_of(example)) for example in examples), own)

    def test_each_form_has_a_command(self) -> None:
        shown = [command + " " + promised for name in ("cli.txt", "http.txt") for command, promised in transcript(name)]
        for form in [*forms_of(self.page("cli.md")), *forms_of(self.page("http.md"))]:
            for variant in variants_of(form):
                with self.subTest(form=form, variant=" ".join(variant)):
                    is_left_out = any(part in " ".join(variant) for part in LEFT_OUT)
                    self.assertTrue(is_left_out or any(is_shown(variant, command) for command in shown))
        statuses = [f"status {status}" for status in re.findall(r"(?m)^\| (\d) \|", self.page("cli.md"))]
        codes = [f"{code} {status}" for status, code in re.findall(r"(?m)^\| (\d+) \| `(\w+)`", self.page("http.md"))]
        for wanted in {*statuses, *codes} - LEFT_OUT.keys():
            with self.subTest(wanted=wanted):
                self.assertRegex("\n".join(shown), wanted.replace(" ", '(",.*)? '))

    def test_paths_and_metrics(self) -> None:
        shell = self.start_cluster()
        for path in re.findall(r"(?m)^\| `(/.*?)`", self.page("http.md")):
            path = path.replace("GROUP", "kv").replace("=N", "=0")
            self.run_in(shell, f"until curl -sf 'http://127.0.0.1:8101{path}'; do :; done >answer")
        self.run_in(shell, "zraft put a 1 && zraft get a")
        metrics = self.run_in(shell, "for n in 1 2 3; do curl -s http://127.0.0.1:810$n/metrics; done")
        names = "\n".join(re.findall(r"(?m)^\| (`.*?) \| ", self.page("http.md")))
        for name, labels in re.findall(r"`((?:zraft|process)_\w+)(?:{(.*?)})?`", names):
            with self.subTest(metric=name):
                series = re.findall(rf"(?m)^{name}(?:_\w+)?((?:{{.*}})?) \S+$", metrics)
                self.assertTrue(any(all(f'{label}="' in one for label in labels.split(",") if label) for one in series))

    def test_program_in_the_page_of_http(self) -> None:
        """The page leaves one function to its reader."""
        shell = self.start_cluster()
        work = "done = []\ndef do_a_part_of_the_work(token):\n    done.append(token)\n    return len(done) < 3\n"
        program = re.findall(r"(?s)```python\n(.*?)```", self.page("http.md"))[0]
        (shell.place / "program.py").write_text(work + program + "print(done)\n")
        self.run_in(shell, "sed -i s/:[8]101/:8101/ program.py")  # the shell replaces the second port
        self.assertRegex(self.run_in(shell, "python3 program.py"), r"\[(\d+), \1, \1\]")

    def test_file_with_every_setting(self) -> None:
        settings = re.sub(r"(?m)^# ?([a-z_]+ = )", r"\1", (self.place / "server/zraftd.toml").read_text())
        (self.place / "zraftd.toml").write_text(settings)
        subprocess.run([self.build / "bin/zraftd", "--check-config", "--config", self.place / "zraftd.toml"],
                       check=True)

    def build_example(self, source: pathlib.Path) -> None:
        """With the command in its CMakeLists.txt."""
        command = re.findall("# +(cmake .*)", (source / "CMakeLists.txt").read_text())[0]
        ran = subprocess.run(command.replace("/where/zraft/was/installed", str(self.place / "installed")), shell=True,
                             cwd=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(ran.returncode, 0, ran.stdout)
        (self.place / "bin" / f"example_{source.name}").symlink_to(source / "build" / source.name)

    def test_programs(self) -> None:
        subprocess.run(["cmake", "--install", self.build, "--prefix", self.place / "installed"],
                       stdout=subprocess.DEVNULL, check=True)
        shutil.copytree(self.place / "installed" / "bin", self.place / "bin")
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(self.build_example, (path.parent for path in self.place.glob("examples/*/CMakeLists.txt"))))
        begin = time.monotonic()
        commands = [(self.place / "examples/counter/try.sh", self.place / "bin/example_counter"),
                    (sys.executable, ROOT / "test/system/examples_test.py"),
                    (sys.executable, ROOT / "test/system/accounts_test.py",
                     "Accounts.test_transfers_are_applied_once_while_leaders_die")]
        environment = os.environ | {"ZRAFT_BIN": str(self.place / "bin")}
        all_running = [subprocess.Popen([*map(str, command)], env=environment) for command in commands]
        for running in all_running:
            self.addCleanup(running.kill)
        for running in all_running:
            self.assertEqual(running.wait(TIMEOUT), 0, running.args)
        print(f"the examples were built, and then ran for {time.monotonic() - begin:.0f} s", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: test/released_test.py BUILD_DIRECTORY [TEST...]")
    Released.build = pathlib.Path(sys.argv[1]).resolve()
    unittest.main(argv=sys.argv[:1] + sys.argv[2:], verbosity=2)
