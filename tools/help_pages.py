#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Writes the man pages and the shell completions of a program. All texts come from its --help and, for
# zraftd.toml(5), from server/zraftd.toml, which test/server compares with the table of settings.
#
#   tools/help_pages.py PROGRAM SHARE_DIRECTORY ZSH_DIRECTORY      (PROGRAM: the path of zraft or zraftd)
import pathlib
import re
import subprocess
import sys
import textwrap

ROOT = pathlib.Path(__file__).resolve().parent.parent
COLUMN = 30  # of the descriptions in --help
SECTIONS = ("Positionals", "Options", "Subcommands")
SEE_ALSO = {"zraft": "zraftd(8)", "zraftd": "zraft(1), zraftd.toml(5)", "zraftd.toml": "zraftd(8)"}


class Command:
    """A command or subcommand. `sections` has pairs of a term and its description."""

    def __init__(self, program, path=()):
        ran = subprocess.run([program, *path, "--help"], check=True, capture_output=True, text=True)
        self.path = path
        head, _, rest = ran.stdout.partition("\nUsage: ")
        usage, _, rest = rest.partition("\n")
        self.about = head.splitlines()
        self.usage = usage if not path else " ".join((pathlib.Path(program).name, *path[:-1], usage))
        self.sections = {name: self.entries(rest, name) for name in SECTIONS}
        self.notes = rest[rest.index("\nExit status:") + 1:] if "\nExit status:" in rest else ""
        details = rest.partition("\nDetails:\n")[2].partition("\nExit status:")[0]
        self.details = [textwrap.dedent(block) for block in details.strip("\n").split("\n\n") if block]
        self.commands = [Command(program, (*path, term)) for term, _ in self.sections["Subcommands"]]

    @staticmethod
    def entries(text, section):
        found = re.search(rf"^{section}:\n((?: .*\n)*)", text, re.M)
        lines = [line for line in (found[1].splitlines() if found else []) if not line.startswith(" -- ")]  # tasks
        entries = []
        for line, after in zip(lines, [*lines[1:], ""]):
            if after.startswith(" " * COLUMN):  # a long term, and its description on the next line
                entries.append((line.strip(), after.strip()))
            elif not line.startswith(" " * COLUMN):
                entries.append((line[:COLUMN].strip(), line[COLUMN:].strip()))
        return entries

    def all(self):
        yield self
        for command in self.commands:
            yield from command.all()

    def options(self):
        """Triples: the long name, the placeholder of its value or "", and the description."""
        for term, about in self.sections["Options"]:
            match = re.search(r"(--[\w-]+)(?: (?!Excludes|\(Env)(\S+))?", term)
            yield match[1], match[2] or "", about


# --- man pages ---

def roff(text):
    text = text.replace("\\", r"\e").replace("-", r"\-")
    return re.sub(r"^([.'])", r"\\&\1", text, flags=re.M)


def page(name, section, about, body):
    title = f'.TH {name.upper()} {section} "" "zraft" "zraft"\n.SH NAME\n{name} \\- {roff(about)}\n'
    return title + body + f".SH SEE ALSO\n{roff(SEE_ALSO[name])}\n"


def terms(entries):
    return "".join(f".TP\n\\fB{roff(term)}\\fR\n{roff(about)}\n" for term, about in entries)


def program_page(top, section):
    name = top.usage.split()[0]
    body = f".SH SYNOPSIS\n.B {roff(top.usage)}\n.SH DESCRIPTION\n" + "\n.br\n".join(map(roff, top.about)) + "\n"
    body += ".SH OPTIONS\n" + terms(top.sections["Options"])
    commands = [command for command in top.all() if command.path]
    body += ".SH COMMANDS\n" if commands else ""
    for command in commands:
        own = [entry for entry in command.sections["Options"] if "--help" not in entry[0]]
        body += f".SS {roff(command.usage)}\n{roff(' '.join(command.about))}\n"
        body += terms(command.sections["Positionals"] + own)
        for block in command.details:
            rows = [re.split(r"  +", line, maxsplit=1) for line in block.splitlines()]
            body += terms(rows) if len(rows[0]) == 2 else f".PP\n{roff(block)}\n"
    if top.notes:
        title, _, notes = top.notes.partition(":\n")
        body += f".SH {title.upper()}\n.nf\n{roff(notes.strip(chr(10)))}\n.fi\n"
    return page(name, section, top.about[0].rstrip("."), body)


def settings_page():
    head, *settings = re.split(r"\n\n", (ROOT / "server/zraftd.toml").read_text().strip())
    introduction = [line.removeprefix("#").strip() for line in head.splitlines()[2:]]
    body = ".SH DESCRIPTION\n.nf\n" + roff("\n".join(introduction)) + "\n.fi\n.SH SETTINGS\n"
    for setting in settings:
        *about, assignment = setting.splitlines()
        body += terms([(assignment, "\n".join(line.removeprefix("# ") for line in about))])
    return page("zraftd.toml", 5, "settings of zraftd", body)


# --- completions ---

def quoted(text):
    return "'" + text.replace("'", "'\\''") + "'"


def choices(placeholder):
    match = re.search(r"\{(.*)\}", placeholder)
    return match[1].split(",") if match else []


def find_command(top, words):
    """Shell code that sets `at` to the subcommand in `words`, for example snapshot/take."""
    paths = "|".join("/".join(command.path) for command in top.all() if command.path) or "-"
    return f"""  local at="" word
  for word in {words}; do
    case "${{at:+$at/}}$word" in {paths}) at="${{at:+$at/}}$word" ;; esac
  done
"""


def bash(name, top):
    values = {option: choices(takes) for one in top.all() for option, takes, _ in one.options() if takes}
    text = f"# Completion of {name} for bash, written by tools/help_pages.py\n_{name}() {{\n"
    text += find_command(top, '"${COMP_WORDS[@]:1:COMP_CWORD-1}"')
    text += '  local offers="" current=${COMP_WORDS[COMP_CWORD]}\n  case "${COMP_WORDS[COMP_CWORD-1]}" in\n'
    for option, offered in values.items():
        if offered:
            text += f'    {option}) offers="{" ".join(offered)}" ;;\n'
    free = "|".join(option for option, offered in values.items() if not offered)
    text += f'    {free}) ;;\n    *)\n      case "$at" in\n'
    for command in top.all():
        words = [term for term, _ in command.sections["Subcommands"]]
        words += [option for option, _, _ in offered_options(command, top)]
        text += f'        "{"/".join(command.path)}") offers="{" ".join(words)}" ;;\n'
    return text + f"""      esac
      ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$current")
}}
complete -o default -F _{name} {name}
"""


def offered_options(command, top):
    """Its own options, and those of the program, which every subcommand accepts."""
    own = list(command.options())
    names = [option for option, _, _ in own]
    return own + [option for option in top.options() if option[0] not in names and option[0] != "--version"]


def zsh(name, top):
    values = {option: choices(takes) for one in top.all() for option, takes, _ in one.options()}
    text = f"#compdef {name}\n# Written by tools/help_pages.py\n_{name}() {{\n"
    text += find_command(top, '"${(@)words[2,CURRENT-1]}"')
    text += '  local -a commands options\n  case "$at" in\n'
    for command in top.all():
        commands = " ".join(quoted(f"{term}:{about}") for term, about in command.sections["Subcommands"])
        options = " ".join(quoted(f"{option}:{about}") for option, _, about in offered_options(command, top))
        text += f'    "{"/".join(command.path)}") commands=({commands}) options=({options}) ;;\n'
    text += '  esac\n  case "$words[CURRENT-1]" in\n'
    for option, offered in values.items():
        text += f"    {option}) compadd -- {' '.join(offered)}; return ;;\n" if offered else ""
    return text + f"""  esac
  if [[ $words[CURRENT] == -* ]]; then
    _describe -o option options
  elif (( $#commands )); then
    _describe command commands
  else
    _files
  fi
}}
_{name} "$@"
"""


def fish(name, top):
    text = f"# Completion of {name} for fish, written by tools/help_pages.py\n"
    for command in top.all():
        seen = " ".join(f"; and __fish_seen_subcommand_from {word}" for word in command.path)
        nested = " ".join(term for term, _ in command.sections["Subcommands"])
        if nested:
            condition = f"not __fish_seen_subcommand_from {nested}{seen}"
            for term, about in command.sections["Subcommands"]:
                text += f"complete -c {name} -f -n {quoted(condition)} -a {term} -d {quoted(about)}\n"
        for option, takes, about in command.options():
            value = f" -x -a {quoted(' '.join(choices(takes)))}" if choices(takes) else " -r" if takes else ""
            condition = f" -n {quoted(seen[6:])}" if seen else ""
            if not (seen and option == "--help"):
                text += f"complete -c {name}{condition} -l {option[2:]}{value} -d {quoted(about)}\n"
    return text


def main(program, share, zsh_directory):
    top = Command(program)
    name, section = pathlib.Path(program).name, 1 if top.commands else 8
    files = {
        share / f"man/man{section}/{name}.{section}": program_page(top, section),
        share / f"bash-completion/completions/{name}": bash(name, top),
        share / f"fish/vendor_completions.d/{name}.fish": fish(name, top),
        zsh_directory / f"_{name}": zsh(name, top),
    }
    if name == "zraftd":
        files[share / "man/man5/zraftd.toml.5"] = settings_page()
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3]))
