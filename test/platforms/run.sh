#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds and tests the last commit on the systems of docs/versions.md: all of them, or the named ones. Each is a new
# Debian, in which inside.sh runs. Needs root, a network and micromamba. All take four hours on two cores.
# first-run is only the start of debian-12: the two commands of README.md. (make test-platforms)
# With ZRAFT_SYSTEMS, the systems stay in this directory, and the next run builds only what has changed.
#
#   test/platforms/run.sh [first-run] [debian-12] [debian-13] [libc++] [aarch64] [newest] [conan] [vcpkg]
set -euo pipefail
source_dir=$(cd "$(dirname "$0")/../.." && pwd)
known=(first-run debian-12 debian-13 libc++ aarch64 newest conan vcpkg)
(($#)) || set -- "${known[@]:1}"
for name in "$@"; do
  [[ " ${known[*]} " == *" $name "* ]] || { echo "test-platforms: the systems are ${known[*]}" >&2 && exit 2; }
done
((EUID == 0)) || { echo "test-platforms: run this as root, because it installs new systems" >&2 && exit 2; }
"$source_dir/tools/install_deps.sh" systems
place=$(mktemp -d)
trap 'rm -rf --one-file-system "$place"' EXIT
systems=$(realpath -m "${ZRAFT_SYSTEMS:-$place}")

# install_system NAME ROOT
install_system() {
  local release=trixie forge=(--relocate-prefix /opt/forge)
  [[ $1 != debian-12 && $1 != first-run ]] || release=bookworm
  debootstrap --variant=minbase --include=make "$release" "$2" >"$place/log" || { cat "$place/log" && return 1; }
  printf '127.0.0.1 localhost\n::1 localhost\n' >"$2/etc/hosts"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$2/usr/sbin/policy-rc.d"  # No package starts a service.
  # Give pip in the new system the CA certificates of pip on the host, because both use the same proxy.
  if [[ -n ${PIP_CERT:-} ]]; then
    cp "$PIP_CERT" "$2/etc/pip-ca.crt"
    printf '[global]\ncert = /etc/pip-ca.crt\n' >"$2/etc/pip.conf"
  fi
  [[ $1 == newest ]] || "$source_dir/tools/install_toolchain.sh" "$2"
  case $1 in
    newest) "$source_dir/tools/newest_toolchain.sh" "$2/opt/forge" "${forge[@]}" ;;
    conan | vcpkg) "$source_dir/tools/conda_install.sh" "$2/opt/forge" "${forge[@]}" "$1" ;;
  esac
}

# try_system NAME
try_system() {
  local root=$systems/$1
  if [[ ! -d $root ]]; then
    mkdir -p "$systems"
    rm -rf --one-file-system "$root.new"
    install_system "$1" "$root.new"
    git init --quiet "$root.new/src/zraft"
    mv "$root.new" "$root"
  fi
  git -C "$root/src/zraft" fetch --quiet "$source_dir" HEAD
  git -C "$root/src/zraft" checkout --quiet --force --detach FETCH_HEAD
  # The mounts and all processes end with the test. Below a chroot, no test could make a user namespace.
  # shellcheck disable=SC2016  # arguments of that shell
  unshare --mount --pid --fork --kill-child sh -ec 'mount --bind "$1" "$1" && cd "$1"
    mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys
    pivot_root . mnt && umount --lazy /mnt && cd /src/zraft
    exec env -i HOME=/root LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin \
      test/platforms/inside.sh "$2"' sh "$root" "$1"
}

summary=()
failed=0
for name in "$@"; do
  printf '\n######## %s\n' "$name"
  begin=$SECONDS verdict=passed
  # In a condition, the shell would ignore the failures within the function.
  set +e
  (set -e && try_system "$name")
  (($? == 0)) || { verdict=FAILED && ((++failed)); }
  set -e
  summary+=("$name: $verdict after $((SECONDS - begin)) s")
  [[ -n ${ZRAFT_SYSTEMS:-} ]] || rm -rf --one-file-system "${systems:?}/$name"
done
printf '%s\n' "" "${summary[@]}" "test-platforms: $(($# - failed)) passed, $failed failed"
((failed == 0))
