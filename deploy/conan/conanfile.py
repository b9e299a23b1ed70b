# SPDX-License-Identifier: Apache-2.0
#
# A recipe for Conan 2 that builds this source tree. The libraries that zraft uses are Debian packages, so install them
# first:
#   tools/install_deps.sh library
#   conan create deploy/conan
# With `-o "zraft/*:server=True"`, the package has the programs too. They need `tools/install_deps.sh build`.
import os
import re

from conan import ConanFile
from conan.tools.cmake import CMake, cmake_layout
from conan.tools.files import copy, load


class Zraft(ConanFile):
    name = "zraft"
    license = "Apache-2.0"
    description = "Raft library with a replicated key-value and coordination server"
    package_type = "static-library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"server": [True, False]}
    default_options = {"server": False}
    generators = "CMakeToolchain"

    def tree(self):
        return os.path.join(self.recipe_folder, "..", "..")

    def set_version(self):
        text = load(self, os.path.join(self.tree(), "CMakeLists.txt"))
        self.version = re.search(r"project\(zraft VERSION ([\d.]+)", text)[1]

    def export_sources(self):
        # CMake also reads the benchmarks, which use one file of the tests, although it does not build them.
        for part in ("CMakeLists.txt", "LICENSE", "cmake/*", "zraft/*", "sim/*", "server/*", "cli/*", "deploy/*",
                     "tools/*", "bench/*", "test/storage/*"):
            copy(self, part, self.tree(), self.export_sources_folder)

    def layout(self):
        cmake_layout(self)

    def build(self):
        cmake = CMake(self)
        server = "ON" if self.options.server else "OFF"
        cmake.configure(variables={"ZRAFT_SERVER": server, "ZRAFT_TESTS": "OFF", "CMAKE_UNITY_BUILD": "ON"})
        cmake.build()

    def package(self):
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        CMake(self).install()

    def package_info(self):
        # Programs use the CMake package of zraft itself: find_package(zraft).
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = [os.path.join("lib", "cmake", "zraft")]
