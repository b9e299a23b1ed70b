#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Installs the GCC, CMake and Python that zraft needs on a Debian that lacks them: from conda-forge into /opt/toolchain,
# with commands in /usr/local/bin. The compiler uses Debian's headers and libraries. Needs root and micromamba. With an
# argument, it installs into the system in that directory.
#
#   tools/install_toolchain.sh [ROOT]
set -euo pipefail
root=${1:-}
place=/opt/toolchain

# Each part has a directory of its own, so that CMake finds no library of conda-forge.
add() { "$(dirname "$0")/conda_install.sh" "$root$place/$1" --relocate-prefix "$place/$1" "$2"; }
add gcc "gxx_impl_linux-$([[ $(uname -m) == x86_64 ]] && echo 64 || uname -m)=16"
add cmake cmake=4.4
add python python=3.15

chroot "${root:-/}" sh -c 'apt-get -qq update &&
  DEBIAN_FRONTEND=noninteractive apt-get -qq -y install --no-install-recommends binutils libc6-dev' >/dev/null

bin=$root/usr/local/bin
for name in cc c++ gcc g++; do
  rm -f "$bin/$name"
  printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$place/gcc/bin/$(uname -m)-conda-linux-gnu-$name" |
    install /dev/stdin "$bin/$name"
done
ln -sf "$place"/cmake/bin/{cmake,ctest,cpack} "$place/python/bin/python3" "$bin"
# The programs that this compiler makes need its C++ library.
echo "$place/gcc/lib" >"$root/etc/ld.so.conf.d/00-toolchain.conf"
ldconfig -r "${root:-/}"
