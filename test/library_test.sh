#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Uses the library of the last commit in a new Debian 12, with only the tools and packages that the pages name: first
# the Raft core through add_subdirectory, then the counter of README.md and the SQLite example through FetchContent.
# Needs root, micromamba and a network. With an argument, it uses and keeps the system in this directory.
#
#   test/library_test.sh [SYSTEM_DIRECTORY]        (make test-library)
set -euo pipefail

if [[ ${1:-} != --inside ]]; then
  place=$(mktemp -d)
  trap 'rm -rf --one-file-system "$place"' EXIT
  root=${1:-$place/root}
  [[ -d $root ]] || debootstrap --variant=minbase bookworm "$root" >"$place/log" || { cat "$place/log" && exit 1; }
  "$(dirname "$0")/../tools/install_toolchain.sh" "$root"
  rm -rf "$root/src"
  git clone --quiet --no-hardlinks "$(dirname "$0")/.." "$root/src/zraft"
  git -C "$root/src/zraft" checkout --quiet -B main
  # The mount and all processes end with the test.
  unshare --pid --fork --kill-child --mount-proc="$root/proc" chroot "$root" /src/zraft/test/library_test.sh --inside
  echo "library_test: 3 passed, 0 failed"
  exit
fi

source_dir=/src/zraft
source "$source_dir/test/readme_counter.sh"
export DEBIAN_FRONTEND=noninteractive PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
apt() { apt-get -qq -y --no-install-recommends "$@" >/dev/null; }
# A unity build is faster.
cmake() { if [[ $1 == -B ]]; then command cmake "$@" -DCMAKE_UNITY_BUILD=ON; else command cmake "$@"; fi; }
build=$(line_of_readme 'cmake -B')

apt update
apt install make
cd /src
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(core)
add_subdirectory(zraft)
add_executable(core core.cc)
target_link_libraries(core zraft::raft)
END
cat >core.cc <<'END'
#include <zraft/raft/core.h>
int main() { return zraft::raft::Core({.self = {1}}, {}, {}).is_leader() ? 1 : 0; }
END
eval "$build"
build/core

eval "$(line_of_readme 'apt install make') git"
write_counter /src/counter
cd /src/counter
{ echo 'set(ZRAFT_URL file:///src/zraft)' && block_of docs/reference.md cmake; } >fetch.cmake
sed -i 's/^add_subdirectory.*/include(fetch.cmake)/' CMakeLists.txt
eval "$build"
run_counter /src/counter

# In the same project, so that only the simulator is compiled anew.
apt install libsqlite3-dev
cp -r "$source_dir/examples/sqlite" .
sed -i '/^find_package(zraft/d' sqlite/CMakeLists.txt
echo 'add_subdirectory(sqlite)' >>CMakeLists.txt
eval "$build"
build/sqlite/sqlite_test 1 1
