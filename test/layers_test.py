#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Checks all source files and pages: the layers, as listed in docs/architecture.md, the access to the operating system,
# licenses, forbidden constructs, links and quoted code. Prints each violation as path:line with a description, and the
# number of violations.
import fnmatch
import pathlib
import re
import sys
import textwrap
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
CODE_FOLDERS = ["zraft", "server", "cli", "sim", "test", "fuzz", "bench", "examples", "python"]
CXX = {".h", ".cc", ".c"}
SCRIPTS = {".py", ".sh", ".cmake"}

# Headers that read a clock, start threads, open files or sockets, or draw random numbers.
WORLD = re.compile(
    r"<(thread|mutex|shared_mutex|condition_variable|future|latch|barrier|semaphore|stop_token|chrono|ctime|random"
    r"|filesystem|fstream|iostream|csignal|(time|fcntl|unistd|poll|signal|netdb)\.h"
    r"|sys/.*|netinet/.*|arpa/.*|linux/.*|liburing.*|openssl/.*)>")
# Only these files may include them.
MAY_TOUCH_WORLD = [
    "zraft/base/check.cc",  # prints failed checks
    "zraft/base/checksum.cc",  # asks which instructions the processor has
    "zraft/core/raft.h",  # uses the types of <chrono>, but reads no clock
    "zraft/node/thread_name.h",  # names the calling thread
    "zraft/node/absolute_path.h",  # reads the working directory
    "zraft/node/ring.h",  # opens a ring of io_uring, for the layers net and storage
    "zraft/node/room_signal.h",  # uses a lock between threads
    # the event loop, the sockets and the threads
    "zraft/net/event_loop.*", "zraft/net/tcp_*", "zraft/net/worker_pool.*",
    "zraft/net/address.cc",  # reads and writes IPv6 addresses
    "zraft/net/system_seed.cc",  # draws a random seed
    "zraft/net/standard_descriptors.cc",  # reserves the descriptor numbers of a closed stdin, stdout or stderr
    "zraft/net/broken_pipes.h",  # blocks SIGPIPE, and writes to stderr
    "zraft/net/tls*",  # OpenSSL, and the files of the certificates
    "zraft/storage/real_files.cc", "zraft/storage/*_io.*",  # files, io_uring, and the thread that replaces io_uring
    "zraft/directories/stopped_hosts.*",  # opens the directories of stopped hosts
    "zraft/roles/guard.h",  # uses a lock between threads
    "zraft/machines/store/value_*",  # use locks between threads
    "zraft/machines/rocksdb/*",  # the files and threads of RocksDB
    "zraft/host/embed*",  # connects the real seams to a host, and to the clients in the host's process
    "zraft/host/local_member.h", "zraft/host/replica.cc",  # block the caller's thread
    # the way from other threads to the shards, and the threads of a program's LocalMember handles
    "zraft/host/local/*",
    "zraft/client/blocking*", "zraft/client/client.h", "zraft/client/client_session.*",  # block the caller's thread
    "zraft/c/node_outcome.h",  # blocks the caller's thread
    "zraft/c/zraft_c_node.cc",  # runs the blocking functions of a node on a thread, for a caller with a callback
    "zraft/admin/leader_lines.cc",  # formats times
    "zraft/http/*",  # the sockets and the loop of the admin port, and the sockets of the etcd API
    "zraft/etcd/front_end.cc",  # reads the name of the machine, and keeps the addresses of the members in a file
    "zraft/etcd/auth/*",  # calls OpenSSL and bcrypt, and reads the JWT key files and the current date
    "zraft/etcd/files/sha256.cc", "zraft/etcd/cluster/initial_cluster.cc",  # OpenSSL
    # read the files of etcd, and read the clock for the progress messages
    "zraft/etcd/files/read_only.cc", "zraft/etcd/files/data_directory.cc",
    "zraft/etcd/files/old_files.cc",  # moves etcd's files out of the way after a migration
    # runs a thread that serializes imported data, and hands it chunk by chunk to the code that sends it
    "zraft/backup/import_source.cc",
    "zraft/backup/backup.cc",  # finds the directory of a backup, and connects the backup jobs to the real seams
    "zraft/archive/calendar.cc",  # uses the types of <chrono>, but reads no clock
    "server/*",  # signals, settings files, the timestamps of the log lines
    "cli/*",  # the terminal, signals, clocks, threads and files
    "sim/main.cc",  # measures how long a run takes
    # create directories on the real disk when the simulator tests a user's state machine
    "sim/mirror.*", "zraft/testing/simulation.cc",
]
# Headers that the core must not include (docs/architecture.md, row `raft`).
NOT_IN_RAFT = re.compile(r"<(thread|mutex|shared_mutex|condition_variable|future|atomic|chrono|filesystem|iostream)>")
SLEEP = re.compile(r"sleep_for|sleep_until|\b(u|nano|time\.)?sleep\s*\(|^\s*sleep\s")
# Exceptions: the helper that waits for real processes by polling with a deadline, and the chaos run and the careless
# operator, which use pauses as the length of faults and as the pace of their load.
MAY_SLEEP = ["test/system/wait*", "test/chaos/*", "test/suites/careless/*", "test/suites/shortages/shortage_writer.py",
             "test/suites/archive/archive.py"]
WORDS = [
    (re.compile(r"\bco_(await|return|yield)\b"), "a coroutine: take a callback"),
    (re.compile(r"^\s*throw\b"), "we throw nothing: give a Result"),
    (re.compile(r"#define (?!CHECK\(|UNREACHABLE\(|TOML_ASSERT\()"),
     "macros are CHECK and UNREACHABLE only"),
    (re.compile(r"(?<!static_)\bassert\("), "CHECK, not assert: it is always on"),
    (re.compile(r"\busing namespace std;|std::endl"), "not `using namespace std`, not std::endl"),
    (re.compile(r"\bfriend (class|struct) "), "`friend` is no architecture"),
    (re.compile(r"\bunordered_(map|set|multimap|multiset)\b"), "its order depends on the library: take an ordered one"),
    (re.compile(r"/(home|work|Users)/\w"), "a path of one machine"),
    (re.compile(r"\b(FIXME|XXX|HACK)\b"), "name a known flaw in words, or an issue as TODO #n"),
    (re.compile(r"\bTODO\b(?!.*#\d)"), "a TODO names its issue: TODO #n"),
]
# References to papers that are not in the repository. A link to docs/decisions.md is one that leads somewhere.
DEAD_REFERENCE = re.compile(r"RELIABILITY|\bDESIGN\b|ZRAFT_BEHAVIOUR|(?<!\[)\b[Dd]ecisions? \d")
# A test may be a friend, and may throw, as a user's state machine may.
ALLOWED_IN_TESTS = re.compile("we throw|`friend`")
# The model checker looks up millions of states and never lists them, and its keys need the private fields of the core.
ALLOWED_IN_MODEL = re.compile("its order depends|macros are")
SHOWS_COROUTINES = "test/embed/local_member_test.cc"  # as a user's program may have them


def part_of(text, name):
    match = re.search(rf"<!-- {name}:.*?-->(.*?)<!-- end of {name} -->", text, re.S)
    assert match, f"docs/architecture.md has no part marked `{name}`"
    return match.group(1)


def architecture():
    text = (ROOT / "docs/architecture.md").read_text()
    folders, sees = {}, {}
    for line in part_of(text, "layers").splitlines():
        cells = [cell.strip() for cell in line.strip().strip("|").split("|")]
        if len(cells) != 4 or cells[0] in ("layer", "---"):
            continue
        folders[cells[0]] = cells[1].strip("`")
        sees[cells[0]] = cells[2].split()
    return folders, sees


def sources():
    paths = [path for folder in CODE_FOLDERS for path in (ROOT / folder).rglob("*")]
    paths += list((ROOT / "tools").rglob("*")) + list((ROOT / "cmake").rglob("*"))
    paths += [ROOT / "CMakeLists.txt", ROOT / "Makefile", ROOT / ".ci/run"]
    for path in sorted(paths):
        name = path.name
        if path.is_file() and (path.suffix in CXX | SCRIPTS or name in ("CMakeLists.txt", "Makefile", "run")):
            yield path.relative_to(ROOT).as_posix(), path.read_text()


def documents():
    return [*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").rglob("*.md")), ROOT / "examples/README.md"]


def prose_of(path):
    """The text without the blocks of code."""
    return re.sub(r"^```.*?^```$", "", path.read_text(), flags=re.M | re.S)


def headings(path):
    """The headings of a document, as links name them."""
    plain = (re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", line) for line in re.findall(r"^#+ (.*)$", prose_of(path), re.M))
    return {re.sub(r"[^\w\- ]", "", line.lower()).replace(" ", "-") for line in plain}


def matches(name, patterns):
    return any(fnmatch.fnmatch(name, pattern) for pattern in patterns)


def layer_of(name, folders):
    found = [layer for layer, folder in folders.items() if name.startswith(folder + "/")]
    return found[0] if found else None


class Layers(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folders, cls.sees = architecture()
        cls.sources = list(sources())
        cls.cxx = [(name, text) for name, text in cls.sources if pathlib.Path(name).suffix in CXX]

    def expect_none(self, offences):
        self.assertEqual(len(offences), 0, "\n" + "\n".join(offences))

    def test_the_sources_are_found(self):
        self.assertGreater(len(self.cxx), 50)
        for layer in ("base", "raft", "node", "storage", "net", "host", "client", "server", "cli", "sim"):
            self.assertIn(layer, self.sees)

    def test_every_library_folder_has_a_row_in_the_table(self):
        here = {f"zraft/{path.name}" for path in (ROOT / "zraft").iterdir() if path.is_dir()}
        self.assertEqual(here - set(self.folders.values()), set())

    def test_the_table_has_no_cycle(self):
        done = []
        while len(done) < len(self.sees):
            ready = [layer for layer, sees in self.sees.items()
                     if layer not in done and all(seen.split("/")[0] in done for seen in sees)]
            self.assertTrue(ready, f"a circle among {sorted(set(self.sees) - set(done))}")
            done += ready

    def test_every_include_is_allowed_by_the_table(self):
        offences = []
        for name, text in self.cxx:
            layer = layer_of(name, self.folders)
            for number, line in enumerate(text.splitlines(), 1):
                include = re.match(r'#include "((?:zraft/)?(\w+)/[^"]+)"', line)
                if layer is None or not include:
                    continue
                seen = layer_of(include.group(1), self.folders)
                short = include.group(1).removeprefix("zraft/")
                if seen != layer and seen not in self.sees[layer] and short not in self.sees[layer]:
                    offences.append(f"{name}:{number}: {layer} may not include {include.group(1)}")
        self.expect_none(offences)

    def test_only_listed_files_access_the_operating_system(self):
        offences = []
        for name, text in self.cxx:
            if layer_of(name, self.folders) is None or matches(name, MAY_TOUCH_WORLD):
                continue
            for number, line in enumerate(text.splitlines(), 1):
                if line.startswith("#include") and WORLD.search(line):
                    offences.append(f"{name}:{number}: {line}: the file is not in MAY_TOUCH_WORLD")
        self.expect_none(offences)

    def test_the_core_does_not_access_the_system(self):
        offences = []
        for name, text in self.cxx:
            if name.startswith(("zraft/raft/", "zraft/base/")) and NOT_IN_RAFT.search(text):
                offences.append(f"{name}: includes {NOT_IN_RAFT.search(text).group(0)}")
        self.expect_none(offences)

    def test_random_seeds_have_one_source(self):
        """Examples may draw their own, because they include only public headers."""
        self.expect_none([f"{name}: draws a random seed: call net::seed_of_the_system()" for name, text in self.cxx
                          if "random_device" in text and name != "zraft/net/system_seed.cc"
                          and not name.startswith("examples/")])

    def test_no_test_sleeps(self):
        offences = []
        for name, text in self.sources:
            if not name.startswith(("test/", "sim/")) or matches(name, MAY_SLEEP) or name == "test/layers_test.py":
                continue
            for number, line in enumerate(text.splitlines(), 1):
                if SLEEP.search(line.split("//")[0]):
                    offences.append(f"{name}:{number}: sleeps: poll with a deadline through test/system/wait")
        self.expect_none(offences)


class Writing(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.sources = list(sources())
        cls.cxx = [(name, text) for name, text in cls.sources if pathlib.Path(name).suffix in CXX]

    def expect_none(self, offences):
        self.assertEqual(len(offences), 0, "\n" + "\n".join(offences))

    def test_every_file_starts_with_its_license(self):
        wanted = "SPDX-License-Identifier: Apache-2.0"
        self.expect_none([f"{name}:1: no `{wanted}`" for name, text in self.sources
                          if wanted not in "\n".join(text.splitlines()[:2])])

    def test_every_header_has_its_guard(self):
        self.expect_none([f"{name}: no #pragma once" for name, text in self.cxx
                          if name.endswith(".h") and "\n#pragma once\n" not in text])

    def test_every_header_is_the_first_include_of_its_own_source(self):
        """Proves that each header compiles alone. cmake/tree_tests.cmake compiles headers without a source file."""
        names = {name for name, _ in self.cxx}
        offences = []
        for name, text in self.cxx:
            header = re.sub(r"\.cc$", ".h", name)
            first = re.search(r'^#include ["<](.*)[">]', text, re.M)
            if header != name and header in names and (not first or first.group(1) != header):
                offences.append(f"{name}: its first include is not {header}")
        self.expect_none(offences)

    def test_no_forbidden_words(self):
        offences = []
        for name, text in self.sources:
            if name == "test/layers_test.py":
                continue
            for number, line in enumerate(text.splitlines(), 1):
                for pattern, why in WORDS:
                    allowed = name.startswith("test/") and ALLOWED_IN_TESTS.match(why)
                    allowed = allowed or (name == SHOWS_COROUTINES and why.startswith("a coroutine"))
                    allowed = allowed or (name.startswith("test/model/") and ALLOWED_IN_MODEL.match(why))
                    if pattern.search(line) and not allowed:
                        offences.append(f"{name}:{number}: {line.strip()}: {why}")
        self.expect_none(offences)

    def test_every_test_folder_is_in_the_document(self):
        text = (ROOT / "docs/testing.md").read_text()
        folders = {path.relative_to(ROOT).parts[1] for path in (ROOT / "test").glob("*/*") if path.is_file()}
        self.expect_none([f"docs/testing.md: has no row for test/{folder}" for folder in sorted(folders)
                          if folder != "__pycache__" and f"`test/{folder}`" not in text])

    def test_no_reference_to_a_missing_paper(self):
        texts = [(name, text) for name, text in self.sources if name != "test/layers_test.py"]
        texts += [(path.relative_to(ROOT), path.read_text())
                  for path in [*documents(), *sorted((ROOT / "test").rglob("*.txt"))]]
        self.expect_none([f"{name}:{number}: {line.strip()}: give the reason, or name a page in docs/"
                          for name, text in texts for number, line in enumerate(text.splitlines(), 1)
                          if DEAD_REFERENCE.search(line)])

    def test_the_version_is_that_of_the_newest_changes(self):
        version = re.search(r"project\(zraft VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text()).group(1)
        newest = re.search(r"^## ([\d.]+)", (ROOT / "CHANGELOG.md").read_text(), re.M).group(1)
        self.assertEqual(version, newest)

    def test_the_links_in_the_documents_exist(self):
        offences = []
        for path in documents():
            for link in re.findall(r"\]\(([^)\s]+)\)", prose_of(path)):
                name, _, heading = link.partition("#")
                target = path.parent / name if name else path
                if not link.startswith("http") and (
                        not target.exists() or heading and target.suffix == ".md" and heading not in headings(target)):
                    offences.append(f"{path.relative_to(ROOT)}: links to {link}, which is not there")
        self.expect_none(offences)

    def test_the_pages_that_comments_name_exist(self):
        self.expect_none([f"{name}: names {page}, which does not exist" for name, text in self.sources
                          for page in re.findall(r"\b(?:docs|test|bench|server)/[\w/-]+\.md\b", text)
                          if not (ROOT / page).exists()])

    def test_the_readme_leads_to_every_document(self):
        found, new = set(), {ROOT / "README.md"}
        while new:
            found |= new
            links = {(path.parent / link).resolve() for path in new
                     for link in re.findall(r"\]\(([^)#:]+\.md)", path.read_text())}
            new = {path for path in links if path.exists()} - found
        missing = [path.relative_to(ROOT) for path in documents() if path not in found]
        self.expect_none([f"{path}: no link leads to it" for path in missing])

    def test_the_indexes_list_every_page_and_every_example(self):
        index, examples = ((ROOT / folder / "README.md").read_text() for folder in ("docs", "examples"))
        self.expect_none([f"docs/README.md: lacks {page.name}" for page in sorted((ROOT / "docs").glob("*.md"))
                          if page.name != "README.md" and f"]({page.name})" not in index] +
                         [f"examples/README.md: lacks {path.name}" for path in sorted((ROOT / "examples").iterdir())
                          if path.is_dir() and f"]({path.name}/" not in examples])

    def test_the_documents_quote_the_current_code(self):
        """A block that begins with ```LANGUAGE from FILE holds lines of that file, less their common indentation."""
        offences = []
        for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
            for file, quote in re.findall(r"^```\w+ from (\S+)\n(.*?)^```$", path.read_text(), re.M | re.S):
                source = (ROOT / file).read_text().splitlines(keepends=True)
                length = len(quote.splitlines())
                if not any(textwrap.dedent("".join(source[start:start + length])) == quote
                           for start in range(len(source))):
                    first = quote.splitlines()[0]
                    offences.append(f"{path.relative_to(ROOT)}: these lines are not in {file}: {first} ...")
        self.expect_none(offences)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
