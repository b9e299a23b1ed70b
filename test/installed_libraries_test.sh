#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds and installs only the libraries, by the commands of docs/reference.md, into a temporary directory. Then builds
# and runs the counter of README.md with them.
set -euo pipefail
source_dir=$(cd "$(dirname "$0")/.." && pwd)
source "$source_dir/test/readme_counter.sh"
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$source_dir"
CMAKE_BUILD_PARALLEL_LEVEL=$(nproc)
export CMAKE_BUILD_PARALLEL_LEVEL CMAKE_INSTALL_PREFIX=$place/prefix
rm -rf build/library
commands=$(grep '^    cmake .*build/library' docs/reference.md)
# A unity build is faster.
bash -ec "${commands/cmake -B/cmake -DCMAKE_UNITY_BUILD=ON -B}" >"$place/log" || { cat "$place/log" && exit 1; }
run_installed_counter "$place/counter" "-DCMAKE_PREFIX_PATH=$place/prefix"
echo "installed_libraries_test: 1 passed, 0 failed"
