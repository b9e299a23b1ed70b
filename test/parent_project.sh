# SPDX-License-Identifier: Apache-2.0
#
# Functions for tests that add the source tree to another project. They need bash, and the variables cxx and parent: the
# compiler, and the folder of this project.

# configure_parent ARGUMENT...: prints what CMake says about the project
configure_parent() { cmake -S "$parent" -B "$parent/tree" -G Ninja -DCMAKE_CXX_COMPILER="$cxx" "$@" 2>&1; }

# expect_configured ARGUMENT...: leaves in $said what CMake says
expect_configured() { said=$(configure_parent "$@") || { echo "$said" && exit 1; }; }

# The folder in which the compiler finds this header.
folder_of() { "$cxx" -M -xc++ - <<<"#include <$1>" | tr ' ' '\n' | sed -n "s|/$1\$||p" | sed -n 1p; }
