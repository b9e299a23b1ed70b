#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Compares documents with the tree:
#   - every test, file, type and function that docs/protocol.md or glossary.md names in code type exists;
#   - every number of a pitfall (P28) or weak point (W-48) that is used anywhere has one entry in test/pitfalls.md, and
#     every entry has a test, or says why there is none.
import pathlib
import re
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent

TEST = re.compile(r"[A-Z]\w*\.[A-Z]\w*")
NAME = re.compile(r"[A-Za-z_]\w*(::\w+)?")
DECLARED = re.compile(r"\b(?:class|struct|enum class|enum|using)\s+(\w+)")
# The numbers at the beginning of a test's name: "P03_P89_EveryFailingCall...", "W52_...".
CARRIED = re.compile(r"([PW])(\d\d)_")
# The same numbers in comments and documents. P99.9 and "P99" are percentiles.
MENTIONED = re.compile(r"""(?<!["'])\b([PW])-?(\d\d)\b(?!\.\d)""")
TEXTS = {".h", ".cc", ".c", ".py", ".sh", ".txt", ".md", ".patch", ".cmake", ".toml"}
FOLDERS = ["zraft", "server", "cli", "sim", "test", "fuzz", "examples", "docs"]


def tests():
    """All tests of the tree, as Suite.Name."""
    found = set()
    for path in sorted((ROOT / "test").rglob("*_test.cc")):
        for match in re.finditer(r"^T(?:YPED_T)?EST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)", path.read_text(), re.M):
            found.add(f"{match.group(1)}.{match.group(2)}")
    return found


def number_of(match):
    return match.group(1) + ("-" if match.group(1) == "W" else "") + match.group(2)


def carried_by(test):
    out, name = [], test.split(".")[1]
    while match := CARRIED.match(name):
        out.append(number_of(match))
        name = name[match.end():]
    return out


class Page:
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.text = (ROOT / cls.page).read_text()
        cls.named = sorted(set(re.findall(r"`([^`\n]+)`", cls.text)))
        cls.tests = tests()
        cls.code = [path.read_text() for path in sorted((ROOT / "zraft").rglob("*")) if path.suffix in (".h", ".cc")]
        cls.words = {word for text in cls.code for word in re.findall(r"\w+", text)}
        cls.files_of = {}
        for text in cls.code:
            for name in DECLARED.findall(text):
                cls.files_of.setdefault(name, []).append(text)

    def expect_none(self, offences):
        self.assertEqual(len(offences), 0, "\n" + "\n".join(offences))

    def is_in_code(self, name):
        owner, _, member = name.rpartition("::")
        if not owner:
            return name in self.words
        return any(re.search(rf"\b{member}\b", text) for text in self.files_of.get(owner, []))

    def test_every_name_in_the_glossary_exists(self):
        offences = []
        for name in self.named:
            if name.startswith("zraft "):
                continue  # test/pages_test.py checks commands
            if "/" in name:
                if not (ROOT / name).exists():
                    offences.append(f"{self.page}: there is no file {name}")
            elif TEST.fullmatch(name):
                if name not in self.tests:
                    offences.append(f"{self.page}: there is no test {name}")
            elif not NAME.fullmatch(name) or not self.is_in_code(name):
                offences.append(f"{self.page}: nothing in zraft/ is called {name}")
        self.expect_none(offences)


class Protocol(Page, unittest.TestCase):
    page = "docs/protocol.md"


class Glossary(Page, unittest.TestCase):
    page = "docs/glossary.md"


class Pitfalls(unittest.TestCase):
    maxDiff = None
    page = "test/pitfalls.md"

    @classmethod
    def setUpClass(cls):
        cls.tests = tests()
        cls.carried = {number for test in cls.tests for number in carried_by(test)}
        cls.entries = {}  # number -> the texts of its entries
        for line in (ROOT / cls.page).read_text().splitlines():
            if match := re.match(r"- \*\*(P\d\d|W-\d\d)\*\* (.+)$", line):
                cls.entries.setdefault(match.group(1), []).append(match.group(2))

    def expect_none(self, offences):
        self.assertEqual(len(offences), 0, "\n" + "\n".join(offences))

    def test_every_number_that_is_used_has_one_entry(self):
        used = {number: "the name of a test" for number in self.carried}
        for path in sorted(path for folder in FOLDERS for path in (ROOT / folder).rglob("*")):
            if path.suffix in TEXTS and path.is_file():
                used |= {number_of(match): path.relative_to(ROOT) for match in MENTIONED.finditer(path.read_text())}
        count = {number: len(self.entries.get(number, [])) for number in used}
        self.expect_none([f"{self.page}: {number} has {count[number]} entries, not one; it is used in {where}"
                          for number, where in sorted(used.items()) if count[number] != 1])

    def test_every_entry_has_a_test_or_gives_a_reason(self):
        offences = []
        for number, texts in self.entries.items():
            named = re.findall(r"Test: `([^`]+)`", " ".join(texts))
            offences += [f"{self.page}: {number}: there is no test {name}" for name in named
                         if name not in self.tests and not (ROOT / name).is_file()]
            if number not in self.carried and not named and "Does not apply" not in texts[0]:
                offences.append(f"{self.page}: no test is named after {number}, and its entry names none")
        self.expect_none(offences)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
