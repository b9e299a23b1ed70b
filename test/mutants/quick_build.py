# SPDX-License-Identifier: Apache-2.0
#
# Builds the tests of the core and the model checker for a mutant of zraft/raft, one compiler at a time.
# CMake would compile everything twice for a mutated header: for the mutant, and after it. Here an object is named after
# the contents of its sources, so those of the unchanged tree stay. The system's headers are precompiled.
import hashlib
import re
import subprocess

COMPILER = ["clang++-22", "-std=c++23", "-w", "-Wfatal-errors", "-fno-pie"]
SYSTEM_HEADERS = ["algorithm", "array", "chrono", "deque", "expected", "functional", "map", "memory", "optional",
                  "ranges", "set", "span", "string", "variant", "vector", "gtest/gtest.h"]
CHECKER = "zraft-model"
# The units of each program, besides zraft/base and zraft/raft. key.cc must be the first to include the core.
MODEL = [r"test/model/(?!main|key)\w+", "test/model/key"]
UNITS = {
    "raft_tests": [r"test/raft/\w+", *MODEL],
    "thesis_tests": [r"test/thesis/\w+|test/raft/(cluster_laws|core_cluster)"],
    "core_tests": [r"test/core/\w+", r"zraft/core/\w+"],
    CHECKER: ["test/model/main", *MODEL],
}


def digest(data):
    return hashlib.sha256(data).hexdigest()


class DoesNotCompile(Exception):
    pass


class Build:
    def __init__(self, source, out):
        """Requires: no mutant is applied to `source` yet."""
        self.source, self.out = source, out
        self.names = sorted(str(path.relative_to(source)) for path in source.rglob("*.cc"))
        self.headers = self.headers_of_core()
        out.mkdir(exist_ok=True)

    def program(self, name):
        # The core comes first, so that the linker takes its optimised copies of inline functions.
        objects = [*self.core(), self.unit(self.matching(r"zraft/base/\w+"))]
        objects += [self.unit(self.matching(pattern)) for pattern in UNITS[name]]
        self.compile(["-fuse-ld=lld", "-no-pie", "-Wl,--threads=1", *objects, "-lgtest_main", "-lgtest",
                      "-ltcmalloc_minimal", "-o", self.out / name])
        return self.out / name

    def core(self):
        names = self.matching(r"zraft/raft/\w+")
        if self.headers_of_core() != self.headers:
            return [self.unit(names)]
        return [self.unit([name]) for name in names]

    def headers_of_core(self):
        return {path: path.read_text() for path in self.source.glob("zraft/raft/*.h")}

    def matching(self, pattern):
        return [name for name in self.names if re.fullmatch(pattern, name.removesuffix(".cc"))]

    def with_includes(self, names):
        texts, due = {}, list(names)
        while due:
            if (name := due.pop()) not in texts:
                texts[name] = (self.source / name).read_text()
                due += re.findall(r'^#include "(.*?)"', texts[name], re.MULTILINE)
        return texts

    def unit(self, names):
        """The object of these files together."""
        level = "-O2" if names[0].startswith(("zraft/", "test/model/")) else "-O0"
        target = self.out / (digest(repr([COMPILER, level, self.with_includes(names)]).encode()) + ".o")
        if not target.exists():
            self.compile([level, "-include-pch", self.precompiled(level), "-I.", f'-DZRAFT_SOURCE_DIR="{self.source}"',
                          "-c", "-xc++", "-", "-o", target], "".join(f'#include "{name}"\n' for name in names))
        return target

    def precompiled(self, level):
        header, target = self.out / f"system{level}.h", self.out / f"system{level}.pch"
        if not target.exists():
            header.write_text("".join(f"#include <{name}>\n" for name in SYSTEM_HEADERS))
            self.compile([level, "-fpch-instantiate-templates", "-xc++-header", header, "-o", target])
        return target

    def compile(self, arguments, text=""):
        ran = subprocess.run([*COMPILER, *arguments], cwd=self.source, input=text, capture_output=True, text=True,
                             check=False)
        if ran.returncode != 0:
            raise DoesNotCompile(ran.stderr)
