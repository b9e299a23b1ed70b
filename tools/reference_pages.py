#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares the generated pages of the manual with their sources: the --help of the programs, server/zraftd.toml, and the
# code of the wire's messages. With REWRITE=1, writes the pages instead.
#
#   tools/reference_pages.py DIRECTORY_OF_THE_PROGRAMS
import os
import pathlib
import re
import sys
import textwrap
from typing import Any

import help_pages
import wire_fields

ROOT = pathlib.Path(__file__).resolve().parents[1]
NOTICE = "<!-- Written by tools/reference_pages.py. Change its sources, not this page. -->"


def paragraph(text: str) -> str:
    return "\n" + textwrap.fill(" ".join(text.split()), 120, break_long_words=False, break_on_hyphens=False) + "\n"


def table(head: tuple[str, ...], rows: list[tuple[str, ...]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in [head, *rows]]
    return "\n" + "\n".join([lines[0], "|" + "---|" * len(head), *lines[1:]]) + "\n" if rows else ""


def argument_row(term: str, about: str) -> tuple[str, str]:
    """Rewrites a row of --help, such as `--group TEXT=kv (Env:ZRAFT_GROUP)`."""
    name, *words = re.split(r" \(Env:| Needs:| Excludes:", term)[0].split()
    name = "OLD NEW" if term.startswith("OLD_NEW ") else name
    value = re.split(r"[:=]", words[0])[0] if words and name.startswith("-") else ""
    choices = re.search(r"\{(.*)\}", term)
    value = choices[1].replace(",", "|") if choices else words[0] if value in ("HOST", "NAME@HOST") else value
    if default := re.search(r"=(\S+)", term):
        about += f" Default: `{default[1]}`."
    if bounds := re.search(r" in \[(\S+) - (\S+)\]", term):
        about += f" From {bounds[1]} to {bounds[2]}."
    if variable := re.search(r"\(Env:(\w+)\)", term):
        about += f" Variable: `{variable[1]}`."
    if name.startswith("-") and "REQUIRED" in words:
        about += " Required."
    return f"`{f'{name} {value}'.strip()}`", about


def arguments_of(command: Any) -> str:
    entries = command.sections["Positionals"] + command.sections["Options"]
    rows = [argument_row(term, about) for term, about in entries if about and "--help" not in term]
    return table(("argument", "meaning"), list(rows))


def details_of(command: Any) -> str:
    text = ""
    for block in command.details:
        rows = [tuple(re.split(r"  +", line, maxsplit=1)) for line in block.splitlines()]
        text += table(("", ""), rows) if len(rows[0]) == 2 else paragraph(block)
    return text


def commands_page(top: Any) -> str:
    statuses = [tuple(line) for line in re.findall(r"(?m)^  (\d)  (.*)$", top.notes)]
    text = paragraph(
        "This page has the `--help` of `zraft` and its commands. A PEER is a member, written as `NAME@HOST:PORT`. "
        "Put arguments that begin with a dash after `--`. [Scripts](cli.md) describes the output in JSON."
    )
    text += "\n## Options of all commands\n" + arguments_of(top)
    text += "\n## Exit status\n" + table(("status", "meaning"), statuses)
    for command in top.all():
        if command.path and not command.commands:
            text += f"\n## zraft {' '.join(command.path)}\n" + paragraph(" ".join(command.about))
            text += f"\n    {command.usage.replace(' [OPTIONS]', '')}\n" + arguments_of(command) + details_of(command)
    return text


def settings_page(server: Any) -> str:
    text = paragraph(
        "Give each setting of `zraftd` as a key in the file that `--config` names, or as a flag, which overrides the "
        "file. `name`, `listen` and `data` are required; the others are shown with their defaults. A size may have a "
        'unit, as in `"2G"` or `"1.5 GiB"`, and all units are powers of 1024. So may a time: `"500ms"`, `"7d"`.'
    )
    text += paragraph(next(line for line in server.about if line.startswith("Exit status:")))
    own = [argument_row(*entry) for entry in server.sections["Options"] if "-config" in entry[0]]
    rows: list[tuple[str, ...]] = []
    for setting in (ROOT / "server/zraftd.toml").read_text().strip().split("\n\n")[1:]:
        *about, assignment = setting.splitlines()
        meaning = " ".join(line.removeprefix("# ") for line in about)
        rows.append((f"`{assignment}`", re.sub(r"(?<=the characters )(a-z.*? -)", r"`\1`.", meaning)))
    return text + table(("flag", "meaning"), list(own)) + table(("setting", "meaning"), rows)


def fields_page() -> str:
    introduction = paragraph(
        "The number and the fields of the messages of the [wire format](wire_format.md), in their order. The column "
        "*present* is empty for a field that is always there. A field *at the end* is left out unless its condition "
        "holds, and then no further field follows. [message.h](../zraft/raft/message.h), "
        "[wire.h](../zraft/net/wire.h), [wire_bulk.h](../zraft/net/wire_bulk.h) and "
        "[status.h](../zraft/net/status.h) say what the fields mean."
    )
    return introduction + wire_fields.tables()


def main(programs: pathlib.Path) -> int:
    read_help: Any = help_pages.Command
    pages = {
        "commands.md": ("Commands", commands_page(read_help(programs / "zraft"))),
        "settings.md": ("Settings", settings_page(read_help(programs / "zraftd"))),
        "wire_fields.md": ("Fields of the messages", fields_page()),
    }
    outdated = []
    for name, (title, text) in pages.items():
        path, wanted = ROOT / "docs" / name, f"# {title}\n\n{NOTICE}\n{text}"
        if os.environ.get("REWRITE"):
            path.write_text(wanted)
        if not path.exists() or path.read_text() != wanted:
            outdated.append(name)
            print(f"docs/{name} is out of date; run this test with REWRITE=1", file=sys.stderr)
    return 1 if outdated else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
