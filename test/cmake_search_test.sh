#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests where CMake takes the libraries from when another project adds the source tree. It compiles nothing.
#
#   test/cmake_search_test.sh CXX
set -euo pipefail
trap 'echo "cmake_search_test: failed in line $LINENO" >&2' ERR

source_dir=$(cd "$(dirname "$0")/.." && pwd)
cxx=$1
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
source "$source_dir/test/parent_project.sh"
parent=$place/parent
mkdir "$parent"
cat >"$parent/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(parent LANGUAGES CXX)
add_library(util INTERFACE)
include_directories(\$<TARGET_PROPERTY:util,INTERFACE_INCLUDE_DIRECTORIES>)
add_subdirectory("$source_dir" zraft)
END

# A folder that the user has named comes first. A package beside a folder on PATH is none of the user's choice.
mkdir -p "$place/own" "$place/other/bin" "$place/other/lib/cmake/protobuf"
ln -s "$(folder_of yaml.h)/yaml.h" "$place/own"
echo 'message(FATAL_ERROR "the protobuf on PATH was taken")' >"$place/other/lib/cmake/protobuf/protobuf-config.cmake"
PATH=$PATH:$place/other/bin expect_configured "-DYAML_INCLUDE_DIR=$place/own"
grep -q -- "-isystem $place/own" "$parent/tree/build.ninja"

# What an earlier search has left in the cache does not replace the protoc of a package file.
cat >"$place/other/lib/cmake/protobuf/protobuf-config.cmake" <<END
add_library(protobuf::libprotobuf INTERFACE IMPORTED)
add_executable(protobuf::protoc IMPORTED)
set_target_properties(protobuf::protoc PROPERTIES IMPORTED_LOCATION $place/other/bin/protoc)
END
expect_configured "-DProtobuf_DIR=$place/other/lib/cmake/protobuf"
grep -q "$place/other/bin/protoc --proto_path" "$parent/tree/build.ninja"

# A library of CMAKE_PREFIX_PATH is compiled with its own headers, even if the system has that library too.
mkdir -p "$place/prefix/include" "$place/prefix/lib64"
ln -s "$(folder_of zstd.h)/zstd.h" "$place/prefix/include"
ln -s "$("$cxx" -print-file-name=libzstd.so)" "$place/prefix/lib64"
expect_configured --fresh "-DCMAKE_PREFIX_PATH=$place/prefix" -DZRAFT_INSTALL=ON -DCMAKE_INSTALL_LIBDIR=lib
grep -q -- "-isystem $place/prefix/include" "$parent/tree/build.ninja"
grep -q "$place/prefix/lib64/libzstd.so" "$parent/tree/build.ninja"

# The installed package leads to this library. Empty files stand for what was not compiled.
grep -q -- "-L'$place/prefix/lib64'" "$(find "$parent/tree" -name zraft_backup.pc)"
(
  package=$place/installed/lib/cmake/zraft
  mkdir -p "$package" "$place/installed/include" "$place/user"
  find "$parent/tree" \( -name 'zraftConfig*.cmake' -o -name 'zraftTargets*.cmake' \) -exec cp {} "$package" \;
  grep -oh 'libzraft_[a-z_.0-9]*' "$package"/* | (cd "$place/installed/lib" && xargs touch)
  parent=$place/user
  touch "$parent/main.cc"
  cat >"$parent/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
find_package(zraft REQUIRED PATHS $package NO_DEFAULT_PATH)
add_executable(user main.cc)
target_link_libraries(user PRIVATE zraft::backup)
END
  expect_configured
  grep -q -- "-Wl,-rpath,'$place/prefix/lib64' -lzstd" "$parent/tree/build.ninja"
)

# A parent that asks for the server may bring headers where CMake does not look.
mkdir "$place/empty"
expect_configured --fresh -DZRAFT_SERVER=ON -DCMAKE_FIND_ROOT_PATH="$place/empty" \
  -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY "-DZLIB_INCLUDE_DIR=$(folder_of zlib.h)" \
  "-DOPENSSL_INCLUDE_DIR=$(folder_of openssl/ssl.h)" \
  "-DProtobuf_INCLUDE_DIR=$(folder_of google/protobuf/stubs/common.h)"
[[ $said == *CLI/CLI.hpp* ]]
echo "cmake_search_test: 5 passed, 0 failed"
