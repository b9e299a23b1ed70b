#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the tests of `base` and `storage` with Debian's cross compiler, and runs them under qemu-user. On aarch64,
# `char` has no sign, and CRC32C has other instructions. Arguments go to the test programs.
set -euo pipefail
cd "$(dirname "$0")/../.."
place=$PWD/build/aarch64

# Unpacked here, because installing it would add an architecture to this machine.
if [[ ! -d $place/uring ]]; then
  mkdir -p "$place/apt/partial"
  apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o "Dir::State::lists=$place/apt"
    -o "Dir::Cache=$place/apt" -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update
  (cd "$place" && "${apt[@]}" download liburing-dev && dpkg-deb --extract liburing-dev_*.deb uring)
fi

cmake -S test/aarch64 -B "$place" -G Ninja -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 \
  -DCMAKE_C_COMPILER=aarch64-linux-gnu-gcc -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ -DCMAKE_CXX_FLAGS=-O1 \
  "-DURING=$place/uring" >/dev/null
cmake --build "$place"
# qemu reports the abort on stderr, which this test has filled.
skipped=Check.EndsTheProcessEvenIfStandardErrorIsBlocked
for layer in base storage; do
  qemu-aarch64 -L /usr/aarch64-linux-gnu "$place/${layer}_tests" --gtest_brief=1 "--gtest_filter=-$skipped" "$@"
done
