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
command -v micromamba >/dev/null || { echo "install_toolchain: install micromamba, and try again" >&2 && exit 1; }

chroot "${root:-/}" sh -c 'apt-get -qq update &&
  DEBIAN_FRONTEND=noninteractive apt-get -qq -y install --no-install-recommends binutils libc6-dev' >/dev/null

# Each part has a directory of its own, so that CMake finds no library of conda-forge.
add() {
  local prefix=$root$place/$1
  [[ ! -e $prefix/is_complete ]] || return 0
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --relocate-prefix "$place/$1" --override-channels \
    --channel conda-forge "${@:2}" >/dev/null
  touch "$prefix/is_complete"
}
add gcc "gxx_impl_linux-$([[ $(uname -m) == x86_64 ]] && echo 64 || uname -m)=16"
add cmake cmake=4.4
add python python=3.15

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
