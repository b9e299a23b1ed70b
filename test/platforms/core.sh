#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds zraft::core as a user does, without exceptions and RTTI, installs it, and runs a program in C++17 and the tests
# of test/core against it. Prints how long the library took to build. Windows programs run under Wine.
#
#   test/platforms/core.sh [libstdc++] [libc++] [mingw]
set -euo pipefail
cd "$(dirname "$0")/../.."
(($#)) || set -- libstdc++ libc++ mingw
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/user"
cat >"$place/user/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
find_package(zraft REQUIRED COMPONENTS core)
add_executable(user main.cc)
set_target_properties(user PROPERTIES CXX_STANDARD 17 CXX_EXTENSIONS OFF)
target_compile_options(user PRIVATE -Wall -Wextra -Wpedantic -Werror)
target_link_libraries(user PRIVATE zraft::core)

set(gtest /usr/src/googletest/googletest)
file(GLOB sources $PWD/test/core/*.cc)
add_executable(tests \${sources} \${gtest}/src/gtest-all.cc \${gtest}/src/gtest_main.cc)
set_target_properties(tests PROPERTIES CXX_STANDARD 23 UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 5)
target_include_directories(tests PRIVATE $PWD \${gtest} \${gtest}/include)
target_compile_definitions(tests PRIVATE ZRAFT_SOURCE_DIR="$PWD")
target_link_libraries(tests PRIVATE zraft::core)
END
cat >"$place/user/main.cc" <<'END'
#include <zraft/core/raft.h>
static_assert(__cplusplus == 201703L);
int main() {
  const auto raft = zraft::core::create({1, 1}, {{1}}, {}).raft;
  for (int turn = 0; turn < 5; ++turn) {
    for (const auto& write : raft->take({}).writes) raft->stored(write.number);
  }
  return raft->status().leads ? 0 : 1;
}
END

for system in "$@"; do
  flags="-fno-exceptions -fno-rtti" run=() suffix=
  case $system in
    libstdc++) tools/install_deps.sh build test && options=(-DZRAFT_CORE_ONLY=ON) ;;
    libc++)
      tools/install_deps.sh build test clang libcxx
      # On Debian 12, the shared libc++ may be Chromium's, which is older than the headers.
      options=(-DZRAFT_CORE_ONLY=ON -DCMAKE_CXX_COMPILER=clang++-22 -DCMAKE_EXE_LINKER_FLAGS=-static-libstdc++)
      flags+=" -stdlib=libc++"
      ;;
    mingw)
      tools/install_deps.sh build test mingw
      options=(-DCMAKE_SYSTEM_NAME=Windows -DCMAKE_EXE_LINKER_FLAGS=-static
        -DCMAKE_{C_COMPILER=x86_64-w64-mingw32-gcc,CXX_COMPILER=x86_64-w64-mingw32-g++}-posix)
      run=(env "WINEPREFIX=$place/wine" WINEDEBUG=-all wine) suffix=.exe
      ;;
    *) echo "core.sh: the systems are libstdc++, libc++ and mingw" >&2 && exit 2 ;;
  esac
  here=$place/${system//+/x}
  options+=(-G Ninja --no-warn-unused-cli "-DCMAKE_CXX_FLAGS=$flags" "-DCMAKE_INSTALL_PREFIX=$here/prefix")
  begun=$SECONDS
  cmake -B "$here/zraft" "${options[@]}" -DCMAKE_BUILD_TYPE=Release -DCCACHE=OFF -DZRAFT_WERROR=ON >/dev/null
  cmake --build "$here/zraft" --target install
  seconds=$((SECONDS - begun))
  cmake -S "$place/user" -B "$here/user" "${options[@]}" "-DCMAKE_PREFIX_PATH=$here/prefix" >/dev/null
  cmake --build "$here/user"
  "${run[@]}" "$here/user/user$suffix"
  "${run[@]}" "$here/user/tests$suffix" --gtest_brief=1
  # Its server writes files for some seconds after the last program.
  [[ $system != mingw ]] || WINEPREFIX=$place/wine wineserver --wait
  echo "core.sh: $system passes; the library was built in $seconds s"
done
