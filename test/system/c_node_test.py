# SPDX-License-Identifier: Apache-2.0
#
# examples/c_counter as three processes that are killed, and what libzraft_c_node shares with a program.
import pathlib
import re
import shutil
import subprocess
import unittest

from processes import BIN, SystemTest, die_with_parent, free_ports
from sqlite_test import Sqlite

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIBRARY = BIN.parent / "zraft/c/libzraft_c_node.so"
KILLS = 4
WRITES = 60  # of each process in each round


def output_of(*words, **more):
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, timeout=120, **more).stdout


class Counter(Sqlite):
    def start(self, program=BIN / "example_c_counter", options=("snapshot_entries", "50")):
        self.output_path = self.log_path.with_suffix(".out")
        self.lines_read = 0
        words = [program, ",".join(self.peers), "name", self.name, "listen", self.address, "data_dir", self.data]
        with open(self.log_path, "ab") as log, open(self.output_path, "wb") as output:
            self.process = subprocess.Popen([*words, *options], stdin=subprocess.PIPE, stdout=output, stderr=log,
                                            preexec_fn=die_with_parent)  # noqa: PLW1509 (no threads)


class NodeInC(SystemTest):
    def add(self, count):
        self.nodes += [Counter(f"n{number}", port, self.place) for number, port in enumerate(free_ports(count), 1)]
        for node in self.nodes:
            node.peers = [one.peer for one in self.nodes]
        return self.nodes

    def command_of(self, arguments, timeout=None, hosts=None):
        return super().command_of(["--group", "counter", *arguments], timeout, hosts)

    def test_each_command_is_applied_once_while_leaders_die(self):
        counts = []
        for node in self.add(3):
            node.start()
        for turn in range(KILLS):
            for node in self.nodes:
                node.send("")
                counts += map(int, node.read(1))
            leader = self.wait_for_leader()
            for node in self.nodes:
                node.send(*[""] * WRITES)
            counts += map(int, leader.read(5))
            leader.kill()
            counts += map(int, leader.output_path.read_text().split("\n")[leader.lines_read:-1])
            for node in self.nodes:
                if node is not leader:
                    counts += map(int, node.read(WRITES))
            if turn == 1:
                shutil.rmtree(leader.data)
            leader.start()
        self.assertEqual(len(counts), len(set(counts)))
        self.assertLessEqual(max(counts), len(counts) + KILLS)  # each kill may lose one answer
        for node in self.nodes:
            node.send("")
            self.assertGreater(int(node.read(1)[0]), max(counts))
        for node in self.nodes:
            node.process.stdin.close()
            self.assertEqual(node.ended(), 0, node.log())

    def test_the_header_suits_old_compilers_and_lists_all_that_the_library_exports(self):
        header = ROOT / "zraft/c/zraft_c_node.h"
        for compiler in (("cc", "-xc", "-std=c99", "-pedantic"), ("c++", "-xc++", "-std=c++98")):
            output_of(*compiler, "-Wall", "-Wextra", "-Werror", "-fsyntax-only", f"-I{ROOT}", "-",
                      input=f'#include "{header}"\n')
        declared = re.findall(r"(?m)^(?!typedef)\w[^(\n]*\b(zraft_\w+)\(", header.read_text())
        exported = output_of("nm", "--dynamic", "--defined-only", "--just-symbols", LIBRARY).split()
        self.assertEqual(sorted(exported), sorted(declared))

    def test_a_program_may_have_its_own_openssl_and_cxx_library(self):
        """The program defines each function of these libraries, as one that ends it. It also runs a second node in an
        exit handler, which stands for a node whose threads still run then."""
        if "ZRAFT_C_NODE_HAS_COPIES:INTERNAL=TRUE" not in (BIN.parent / "CMakeCache.txt").read_text():
            return self.assertRegex(output_of("readelf", "--dynamic", LIBRARY), r"libssl|lib(std)?c\+\+")
        self.assertNotRegex(output_of("readelf", "--dynamic", LIBRARY), r"libssl|libcrypto|libstdc\+\+|liburing")
        names = set()
        for name in ("libssl.so", "libcrypto.so", "libstdc++.so"):
            path = output_of("c++", f"-print-file-name={name}").strip()
            names |= set(re.findall(r"(?m) [TW] (\w+)@", output_of("nm", "--dynamic", path)))
        self.assertGreater(len(names), 5000)
        aliases = "".join(f'void {name}(void) __attribute__((alias("own")));\n' for name in names)
        (self.place / "own.c").write_text("void own(void) { __builtin_trap(); }\n" + aliases)
        (self.place / "main.c").write_text("""
            int count, counter(int, char**), atexit(void (*)(void));
            char** words;
            void _exit(int), again(void);
            void again(void) { _exit(counter(count, words)); }
            int main(int argc, char** argv) { return atexit(again) + counter(count = argc, words = argv); }
            """)
        program = self.place / "program"
        output_of("cc", "-c", "-Dmain=counter", f"-I{ROOT}", ROOT / "examples/c_counter/main.c", cwd=self.place)
        output_of("cc", "main.o", "main.c", "own.c", "-rdynamic", LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}", "-o",
                  program, cwd=self.place)
        certificates = self.place / "certs"
        output_of(BIN / "zraft", "certs", "create", certificates, "n1", "n2")
        for node in self.add(2):
            node.start(program, ["tls_ca", certificates / "ca.crt", "tls_cert", certificates / f"{node.name}.crt",
                                 "tls_key", certificates / f"{node.name}.key"])
        for count, node in enumerate(self.nodes, 1):
            node.send("")
            self.assertEqual(node.read(1), [str(count)])
        self.nodes[0].process.stdin.close()
        self.assertEqual(self.nodes[0].ended(), 0, self.nodes[0].log())


if __name__ == "__main__":
    unittest.main()
