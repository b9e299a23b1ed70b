#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Runs the commands of a page, in order and in one shell, or checks them where a test cannot run them.
#
#   test/pages_test.py BUILD_DIRECTORY PAGE
#
# - Blocks marked `sh test` are run as they are. A line that ends in `# => TEXT` must print TEXT.
# - Commands in other blocks are run against four nodes, n1 to n4, with the group kv on the first three. The lines after
#   `$ COMMAND` are its output; numbers may differ. Synopses, builds and long runs are only checked: their programs,
#   subcommands, options, targets and presets must exist. So are the commands in the text.
# - `<!-- run: COMMAND -->` is run too, and not shown to readers. `start n1` and `stop n1` start and stop a node.
#
# `...` in an output stands for anything. The nodes of 192.0.2.0/24 and of port 7101 and above get free local ports, and
# port 2379 is the etcd port of n1.
import functools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tools"))

from harness.ports import own_prefix  # noqa: E402

TIMEOUT = 280  # seconds, for a page
# Programs that a test cannot run, because they change the machine. Nothing of them is checked.
FOREIGN = {"apt", "apt-get", "docker", "dpkg", "git", "journalctl", "podman", "systemctl"}
OURS = {"zraft", "zraftd", "zraft-sim"}
CHECKED = OURS | {"make", "cmake", "ctest"}
SCRIPT = re.compile(r"(\.ci|bench|fuzz|test|tools)/\S+$")
SYNOPSIS = re.compile(r"\.\.\.|[\[\]|]|(?<![\w$-])[A-Z][A-Z_]+\b")
FUNCTIONS = """
declare -A nodes
start() { zraftd --name $1 --listen 127.0.0.1:710${1#n} --data $1 --log_level error & nodes[$1]=$!; }
stop() { kill ${nodes[$1]}; wait ${nodes[$1]}; }
"""
CLUSTER = """
for node in n1 n2 n3 n4; do start $node; done
for number in 1 2 3 4; do
  until curl -s -o /dev/null http://127.0.0.1:810$number/livez; do
    ((SECONDS < 60)) || { echo "the node n$number has not started" >&2 && exit 1; }
  done
done
export ZRAFT_HOSTS=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
zraft create kv n1@127.0.0.1:7101 n2@127.0.0.1:7102 n3@127.0.0.1:7103
"""


class Wrong(Exception):
    pass


def program_of(command):
    """The program, without its directory if it is one of ours, and its arguments."""
    words = shlex.split(command.replace("[", " ").replace("]", " "), comments=True)
    while words and (words[0] == "sudo" or re.match(r"\w+=", words[0])):
        words.pop(0)
    program = words[0] if words else ""
    return program.removeprefix("build/release/bin/"), words[1:]


def is_command(text):
    program = text.split()[0].removeprefix("build/release/bin/")
    return program in CHECKED | FOREIGN | {"sudo", "curl", "export"} or SCRIPT.match(program) is not None


def output_after(lines):
    """The lines up to the next command, or to the end of the block."""
    output = []
    for line in lines:
        if line.strip().startswith("$ ") or line.startswith("```") or line and not line.startswith("    "):
            break
        output.append(line)
    return "\n".join(output)


def commands_of(text):
    """Yields (line number, kind, command, output) for each command. The kind is test, hidden, example or named."""
    fence, prose, lines = None, [], text.splitlines()
    for number, line in enumerate(lines, 1):
        shown = line.strip()
        is_prose = fence is None and not line.startswith(("```", "    "))
        prose.append(line if is_prose else "")
        if line.startswith("```"):
            fence = line[3:] if fence is None else None
        elif not shown or shown.startswith("# "):
            continue
        elif match := re.match(r"<!-- run: (.*) -->$", line):
            yield number, "hidden", match[1], None
        elif fence == "sh test":
            command, *printed = re.split(r" +# => ", line)
            yield number, "test", command, printed[0] if printed else None
        elif fence in ("", "sh", "console") or fence is None and not is_prose:
            if shown.startswith("$ "):
                yield number, "example", shown[2:], output_after(lines[number:])
            elif is_command(shown) or fence == "sh":
                for more in map(str.strip, lines[number:]):  # long commands and synopses
                    if not shown.endswith("\\") and not more.startswith("["):
                        break
                    shown = shown.removesuffix("\\") + " " + more
                yield number, "example", shown, None
    prose = "\n".join(prose)
    for match in re.finditer(r"`([^`]+)`", prose):
        if " " in match[1] and is_command(match[1]):
            yield prose.count("\n", 0, match.start()) + 1, "named", match[1], None


class Checker:
    """Checks that the parts of a command exist."""

    def __init__(self, build):
        self.build = build

    @functools.lru_cache(None)
    def help_of(self, *words):
        ran = subprocess.run([self.build / "bin" / words[0], *words[1:], "--help"], capture_output=True, text=True)
        return ran.stdout + ran.stderr

    def check(self, command):
        for part in re.split(r" && ", command):
            program, words = program_of(part)
            if program in OURS:
                self.check_ours(program, words)
            elif program == "make":
                self.expect(words, r"^{}\b.*:|^{} \?=", (ROOT / "Makefile").read_text(), "make")
            elif program in ("cmake", "ctest"):
                presets = json.loads((ROOT / "CMakePresets.json").read_text())["configurePresets"]
                if "--preset" in words and words[words.index("--preset") + 1] not in [one["name"] for one in presets]:
                    raise Wrong("there is no such preset")
            elif SCRIPT.match(program):
                if not os.access(ROOT / program, os.X_OK):
                    raise Wrong(f"there is no program {program}")
                self.expect([word for word in words if word.startswith("--")], r"{}\b", (ROOT / program).read_text(),
                            program)

    @staticmethod
    def expect(words, pattern, text, where):
        for word in words:
            name = re.escape(word.split("=")[0])
            if not re.search(pattern.replace("{}", name), text, re.M):
                raise Wrong(f"{where} has no {word}")

    def check_ours(self, program, words):
        words = words[:words.index("--")] if "--" in words else words
        path, options = [program], self.help_of(program)
        for word in words:
            subcommands = self.help_of(*path).partition("Subcommands:")[2].partition("\n\n")[0]
            if re.search(rf"^  {re.escape(word)} ", subcommands, re.M):
                path.append(word)
                options += self.help_of(*path)
        if program == "zraft" and len(path) == 1 and not {"COMMAND", "--help"} & set(words):
            raise Wrong("zraft has no such subcommand")
        self.expect([word for word in words if word.startswith("--")], r"(^|[ ,]){}\b", options, " ".join(path))


def with_own_ports(command, prefix):
    """Replaces all ports in one pass, because a new port may look like one of the page."""
    own = {":710": f":{prefix}", ":810": f":{prefix + 100}", ":2379": f":{prefix + 200}1"}
    command = re.sub(r"192\.0\.2\.(\d):7101", r"127.0.0.1:710\1", command)
    return re.sub("|".join(own), lambda match: own[match[0]], command)


class Shell:
    """One bash, in a directory that looks like the tree after `make build`."""

    def __init__(self, build, place):
        (place / "build").mkdir()
        (place / "build" / "release").symlink_to(build)
        for name in ("examples", "tools", "server"):
            (place / name).symlink_to(ROOT / name)
        self.place, self.prefix, self.session = place, own_prefix(1000, 2000), None
        self.token = None
        self.errors = open(place / "errors", "w+")
        environment = os.environ | {"PATH": f"{build}/bin:{place}:{os.environ['PATH']}"}
        self.bash = subprocess.Popen(["bash"], cwd=place, env=environment, text=True, start_new_session=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors)
        self.timer = threading.Timer(TIMEOUT, self.end)
        self.timer.start()

    def end(self):
        self.timer.cancel()
        try:
            os.killpg(self.bash.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass

    def run(self, command):
        """Returns what the command prints. Fails if its exit status is not 0."""
        command = with_own_ports(command, self.prefix)
        self.bash.stdin.write(f"{{ {command}\n}} </dev/null\necho \"<status $?>\"\n")
        self.bash.stdin.flush()
        output = ""
        for line in self.bash.stdout:
            output += line
            if match := re.search(r"<status (\d+)>\n$", output):
                if match[1] != "0":
                    raise Wrong(f"exit status {match[1]}: {output[:match.start()]}")
                return output[:match.start()].strip()
        raise Wrong(f"the shell ended, or the page took longer than {TIMEOUT} s")

    def run_example(self, command):
        if self.session:
            command = re.sub(r"(sessions/|session=)\d+", rf"\g<1>{self.session[1]}", command)
        if self.token:
            command = re.sub(r"(token=)\d+", rf"\g<1>{self.token[1]}", command)
        for name in re.findall(r"\brun-the-\w+", command):
            (self.place / name).write_text("#!/bin/sh\n")
            (self.place / name).chmod(0o755)
        if re.match(r"zraft (watch(?!.* --once)|elect) ", command):  # these run until they are stopped
            command = f"timeout 0.5 {command} || [[ $? == 124 ]]"
        output = self.run(command)
        self.session = re.match(r'{"session":(\d+)', output) or self.session  # later commands of the page use its id
        self.token = re.search(r'"token":(\d+)', output) or self.token
        return output


def is_like(found, wanted, do_numbers_count):
    if not do_numbers_count:
        found, wanted = (" ".join(re.sub(r"\b[0-9a-f]{16}\b|\d+", "0", text).split()) for text in (found, wanted))
    return re.fullmatch(".*".join(map(re.escape, wanted.split("..."))), found, re.S) is not None


def is_only_checked(kind, command):
    program, _ = program_of(command)
    return kind == "named" or program in CHECKED - {"zraft"} | FOREIGN or SCRIPT.match(program) or \
        program == "zraft" and SYNOPSIS.search(command.split(" # ")[0])


def run_page(build, page, place):
    checker, shell, run, checked = Checker(build), None, 0, 0
    try:
        for number, kind, command, printed in commands_of((ROOT / page).read_text()):
            try:
                if kind in ("example", "named"):
                    checker.check(command)
                    if is_only_checked(kind, command):
                        checked += 1
                        continue
                if shell is None:
                    shell = Shell(build, place)
                    shell.run(FUNCTIONS + (CLUSTER if kind != "test" else ""))
                found = shell.run_example(command) if kind == "example" else shell.run(command)
                if printed is not None:
                    wanted = shell.run(f'echo "{printed}"') if kind == "test" else printed
                    if not is_like(found, wanted, kind == "test"):
                        raise Wrong(f"it prints\n{found}\nand the page says\n{wanted}")
                run += 1
            except Wrong as wrong:
                errors = (place / "errors").read_text()[-2000:] if shell else ""
                sys.exit(f"{page}:{number}: {command}\n{wrong}\n{errors}")
    finally:
        if shell is not None:
            shell.end()
    print(f"{page}: {run} commands run, {checked} checked")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        run_page(pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], pathlib.Path(directory))
