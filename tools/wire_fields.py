# SPDX-License-Identifier: Apache-2.0
#
# Makes the tables of docs/wire_fields.md from the code: the order of the fields from the lists that encode and decode
# the messages (zraft/base/fields.h), and their types from the structs. Code of an unknown form is an error, so that no
# field is left out in silence.
import pathlib
import re
import zlib
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1] / "zraft"
LISTS = ["raft/message_fields.h", "net/wire_service.cc", "net/wire_bulk.cc", "net/wire_watch.cc", "node/opening.h"]
STRUCTS = ["raft/message.h", "raft/types.h", "net/wire.h", "net/wire_bulk.h", "net/status.h", "node/settled.h"]
STRUCTS += ["node/state_machine.h", "node/opening.h", "node/condition.h"]
VARIANTS = {"Peer messages": "Body", "Snapshots": "BulkMessage", "Requests": "AnyRequest", "Replies": "ReplyBody"}
TYPES = {
    "boolean": "bool",
    "u8": "Consistency What Obstacle Resource",  # like every enumeration
    "u16": "Version",
    "u64": "Term Index NodeId GroupId SessionId Round",
    "i64": "Duration Instant ClusterTime",
    "bytes": "string Bytes BytesView Piece",
    "error": "Error",
    "bytes with a [membership](log_format.md#items), or none": "Membership",
    "list of bytes": "Commands",
}
CONDITIONS = {
    r"std::identity\(\)|is_incomplete": "if true",
    r"\w+\.has_value\(\)": "if it has a value",
    r"!\w+\.empty\(\)": "unless empty",
    r"[\w.]+ != (?:0|[\w:]+\{\})": "unless 0",
    r"version >= versions::v(\d+)": r"if at least \1",
}


class Row(NamedTuple):
    field: str
    kind: str = ""  # empty: that of the field in its struct
    presence: str = ""


WRITE_FLAGS = [
    Row("flags", "u8", "always. 1: `is_ephemeral`, 2: `is_ordered`, 4: `opening`"),
    Row("skipped", "", "with flag 2"),
    Row("opening.after", "", "with flag 4"),
    Row("opening.timeout_ms", "", "with flag 4"),
]
# Functions whose code has no regular form, with a checksum of that code. After a change to one, describe it anew.
IRREGULAR = {
    "one_of": (83768765, []),  # see rows_of()
    "list_flags_of_write": (3919952370, WRITE_FLAGS),
    "list_end": (3488440798, []),  # see rows_of()
    "Membership": (762868024, []),  # see TYPES
    "Commands": (2415659963, []),
    "SnapshotOffered": (4117072842, [Row("error"), Row("manifest")]),
    "SnapshotChunk": (3181653832, [Row("file"), Row("chunk"), Row("data", "the rest of the frame")]),
}


def code_of(files: list[str]) -> str:
    text = "\n".join((ROOT / file).read_text() for file in files)
    return " ".join(re.sub(r"(?s)//.*?\n|/\*.*?\*/", " ", text).split())


def enclosed(text: str, start: int) -> tuple[str, int]:
    """The text inside the bracket at `start`, and the position after its end."""
    depth = 0
    for position in range(start, len(text)):
        depth += (text[position] in "({[") - (text[position] in ")}]")
        if depth == 0:
            return text[start + 1 : position].strip(), position + 1
    raise ValueError(f"no end of {text[start:]}")


def split(text: str, separator: str) -> list[str]:
    """Splits at the separators outside of brackets. With semicolons, a block also ends a statement."""
    parts, start, position = [], 0, 0
    while position < len(text):
        letter = text[position]
        position = enclosed(text, position)[1] if letter in "({[" else position + 1
        ends_block = letter == "{" and separator == ";" and text[start:].strip().startswith(("if ", "for "))
        if letter == separator or (ends_block and not text[position:].strip().startswith("else")):
            parts.append(text[start:position].strip().removesuffix(separator))
            start = position
    return [part for part in [*parts, text[start:].strip()] if part]


def in_words(predicate: str) -> str:
    """The condition under which a field at the end of a message is there."""
    for pattern, words in CONDITIONS.items():
        if found := re.fullmatch(rf"(?:\[\]\(.*\) \{{ return )?(?:{pattern})(?:; \}})?", predicate):
            return found.expand(words)
    raise ValueError(f"cannot describe {predicate}")


class Wire:
    def __init__(self) -> None:
        self.structs = code_of(STRUCTS)
        self.bodies: dict[str, str] = {}  # by the name of a message or a helper; "NAME+" has its later fields
        lists = code_of(LISTS)
        for found in re.finditer(r"void (list\w*|one_of)\(([^()]*)\) \{", lists):
            messages = re.match(r"(?:const )?(?:Is<(.*?)>|([\w:]+)&)", found[2])
            names = [found[1]]
            if found[1] in ("list", "list_added") and messages:
                suffix = "+" if found[1] == "list_added" else ""
                names = [name.split("::")[-1] + suffix for name in (messages[1] or messages[2]).split(", ")]
            for name in names:
                body = enclosed(lists, found.end() - 1)[0]
                self.bodies[name] = self.bodies.get(name, "") + body if name in IRREGULAR else body
        for name, (checksum, _) in IRREGULAR.items():
            if (now := zlib.crc32(self.bodies[name].encode())) != checksum:
                raise ValueError(f"the code of {name} has changed: check IRREGULAR, and set its checksum to {now}")
        self.parts: list[str] = []  # the structs that occur in fields

    def members_of(self, struct: str) -> dict[str, str]:
        body = enclosed(self.structs, self.structs.index(f"struct {struct} {{") + len(f"struct {struct} "))[0]
        found = re.findall(r"([\w:<>]+) (\w+)(?:\[\d\])?(?: = [^;]+)?;", body)
        return {name: kind for kind, name in found if kind != "return"}

    def kind_of(self, declared: str) -> str:
        declared = re.sub(r"\w+::", "", declared)
        if inner := re.fullmatch(r"(optional|vector)<(.*)>", declared):
            return ("optional " if inner[1] == "optional" else "list of ") + self.kind_of(inner[2])
        if number := re.fullmatch(r"(u?)int(\d+)_t", declared):
            return (number[1] or "i") + number[2]
        for kind, names in TYPES.items():
            if declared in names.split():
                return kind
        if declared not in self.parts:
            self.parts.append(declared)
        return declared

    def rows_of(self, struct: str, code: str, conditions: tuple[str, ...] = ()) -> Iterator[Row]:
        def row(argument: str, *more: str) -> Row:
            return Row(re.sub(r"^(self|peer|event)\.|\.bytes(?<=data\.bytes)$", "", argument), "", when(*more))

        def when(*more: str) -> str:
            return ", ".join((*conditions, *more))

        for statement in split(code, ";"):
            start = statement.index("(")
            head, (inside, end) = statement[:start].strip().split("::")[-1], enclosed(statement, start)
            arguments, rest = split(inside, ","), statement[end:].strip()
            if head == "if constexpr":
                if re.findall(r"(?:self|peer)\.(\w+)", inside)[0] in self.members_of(struct):
                    yield from self.rows_of(struct, rest.strip("{} "), conditions)
            elif head == "if":
                test = inside.replace("self.", "")
                since = re.fullmatch(r"version >= versions::v(\d+)", test)
                branches = [branch.strip("{} ") for branch in rest.split("} else {")]
                labels = [f"since version {since[1]}" if since else f"if `{test}`", f"unless `{test}`"]
                for branch, label in zip(branches, labels):
                    yield from self.rows_of(struct, branch, (*conditions, label))
            elif head == "fields":
                yield from map(row, arguments)
            elif head == "fields.limited":
                yield row(arguments[0])
            elif head == "fields.ending":
                yield row(arguments[0], "at the end, " + in_words(arguments[1]))
            elif head == "one_of":
                first, second = (row(argument).field for argument in arguments[:2])
                yield Row(first, "u8", when(f"at the end, as 1 for `{first}` or 2 for `{second}`, if one is set"))
            elif head == "list_end":
                last = row(arguments[1], "at the end, unless 0")
                yield Row("client", "", when(f"at the end, unless it is empty and `{last.field}` is 0"))
                yield last
            elif head == "fields.endings":
                yield from (row(one.removesuffix(".value"), "at the end, unless it and the later ones are 0")
                            for one in arguments)
            elif head in IRREGULAR:
                yield from IRREGULAR[head][1]
            elif head in self.bodies:
                yield from self.rows_of(struct, self.bodies[head], conditions)
            elif head != "fields.check" and not head.startswith("translate_"):
                raise ValueError(f"{struct}: cannot describe {statement}")

    def table(self, struct: str, rows: list[Row]) -> str:
        members, lines = self.members_of(struct), []
        members |= {f"opening.{name}": kind for name, kind in self.members_of("Opening").items()}
        for field, kind, presence in rows:
            kind = kind or self.kind_of(members[field.partition("[")[0]])
            lines.append(f"| `{field}` | {kind} | {presence} |\n")
        return "\n| field | type | present |\n|---|---|---|\n" + "".join(lines) if lines else "\nNo fields.\n"

    def describe(self, struct: str, with_later: bool = True) -> str:
        rows = IRREGULAR[struct][1] if struct in IRREGULAR else list(self.rows_of(struct, self.bodies[struct]))
        later = self.bodies.get(struct + "+", "") if with_later else ""
        if each := re.fullmatch(r"for \(auto& peer : status\.peers\) \{(.*)\}(.*)", later):
            further = self.table("PeerStatus", list(self.rows_of("PeerStatus", each[1])))
            last = self.table(struct, list(self.rows_of(struct, each[2].replace("status.", "self."))))
            return f"{self.table(struct, rows)}\nThen, for each of the `peers` in turn:\n{further}\nAnd last:\n{last}"
        entries = [Row("entries", "list of [records](log_format.md#records)")] if struct == "Append" else []
        return self.table(struct, [*rows, *entries, *self.rows_of(struct, later)])

    def alternatives(self, variant: str) -> list[str]:
        return str(re.findall(rf"using {variant} = std::variant<(.*?)>;", self.structs)[0]).split(", ")


def tables() -> str:
    wire, text, shown = Wire(), "", []
    for title, variant in VARIANTS.items():
        text += f"\n## {title}\n"
        for number, name in enumerate(wire.alternatives(variant), 1):
            text += f"\n### {number} {name}\n" + wire.describe(name)
            shown.append(name)
    event = re.findall(r"return encode_fields<WatchFields>\((event.*?)\);", code_of(LISTS))[0]
    text += "\n## Watch events\n" + wire.table("WatchEvent", list(wire.rows_of("WatchEvent", f"fields({event})")))
    text += "\n## Parts of messages\n"
    for name in wire.parts:  # grows meanwhile
        text += "" if name in shown else f"\n### {name}\n" + wire.describe(name, with_later=False)
    return text
