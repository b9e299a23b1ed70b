#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Installs the newest GCC, CMake and libraries of conda-forge into a directory, and prints their versions. They stand in
# for Fedora, Arch and the next Ubuntu. To build with them, put DIRECTORY/bin first on PATH, and DIRECTORY into
# CMAKE_PREFIX_PATH. Needs micromamba, which gets the other arguments.
#
#   tools/newest_toolchain.sh DIRECTORY [ARGUMENT...]
set -euo pipefail
place=$(realpath -m "$1")
shift

packages=(gcc gxx binutils sysroot_linux-64 cmake ninja pkg-config python openssl nlohmann_json liburing zstd rocksdb
  zlib brotli libprotobuf libnghttp2 libxcrypt yaml cli11 tomlplusplus gperftools gtest libsqlite asio libcurl)
"$(dirname "$0")/conda_install.sh" "$place" "$@" "${packages[@]}"
for package in "${packages[@]}"; do
  basename "$place/conda-meta/$package"-[0-9]*.json | sed 's/-[^-]*$//'
done | xargs
