#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the counter of README.md by the commands of that page, in build/readme, and runs it. Unlike the presets, that
# build compiles each source file alone.
set -euo pipefail
source_dir=$(cd "$(dirname "$0")/.." && pwd)
source "$source_dir/test/readme_counter.sh"
place=$source_dir/build/readme
rm -rf "$place"
write_counter "$place"
ln -s "$source_dir" "$place/zraft"
trap 'rm -f "$place/zraft"' EXIT
cd "$place"
CMAKE_BUILD_PARALLEL_LEVEL=$(nproc)
export CMAKE_BUILD_PARALLEL_LEVEL
build=$(line_of_readme 'cmake -B')
eval "$build" >build.log
run_counter "$place"
echo "readme_test: 1 passed, 0 failed"
