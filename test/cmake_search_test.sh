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
cmake_minimum_required(VERSION 3.25)
project(parent LANGUAGES CXX)
add_subdirectory("$source_dir" zraft)
END

# A folder that the user has named comes first. A package beside a folder on PATH is none of the user's choice.
mkdir -p "$place/own" "$place/other/bin" "$place/other/lib/cmake/protobuf"
ln -s "$(folder_of yaml.h)/yaml.h" "$place/own"
echo 'message(FATAL_ERROR "the protobuf on PATH was taken")' >"$place/other/lib/cmake/protobuf/protobuf-config.cmake"
PATH=$PATH:$place/other/bin expect_configured "-DYAML_INCLUDE_DIR=$place/own"
grep -q -- "-isystem $place/own" "$parent/tree/build.ninja"

# A library of CMAKE_PREFIX_PATH is compiled with its own headers, even if the system has that library too.
mkdir -p "$place/other/include"
ln -s "$(folder_of zstd.h)/zstd.h" "$place/other/include"
ln -s "$("$cxx" -print-file-name=libzstd.so)" "$place/other/lib"
rm -r "$place/other/lib/cmake"
expect_configured --fresh "-DCMAKE_PREFIX_PATH=$place/other"
grep -q -- "-isystem $place/other/include" "$parent/tree/build.ninja"
grep -q "$place/other/lib/libzstd.so" "$parent/tree/build.ninja"

# A parent that asks for the server may bring headers where CMake does not look.
mkdir "$place/empty"
expect_configured --fresh -DZRAFT_SERVER=ON -DCMAKE_FIND_ROOT_PATH="$place/empty" \
  -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY "-DZLIB_INCLUDE_DIR=$(folder_of zlib.h)" \
  "-DOPENSSL_INCLUDE_DIR=$(folder_of openssl/ssl.h)" \
  "-DProtobuf_INCLUDE_DIR=$(folder_of google/protobuf/stubs/common.h)"
[[ $said == *CLI/CLI.hpp* ]]
echo "cmake_search_test: 3 passed, 0 failed"
