#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Writes an archive with etcd, zraftd and zraft for any Linux. The programs of a build are linked again, statically, so
# each is one file that needs nothing of the system.
#
#   tools/archive.sh BUILD_DIRECTORY PACKAGES_DIRECTORY        (make packages)
set -euo pipefail
umask 022
source_dir=$(cd "$(dirname "$0")/.." && pwd)
packages=$(cd "$2" && pwd)
cd "$1"
cached() { sed -n "s/^$1:[A-Z]*=//p" CMakeCache.txt; }
name=zraft-$(cached CMAKE_PROJECT_VERSION)-linux-$(dpkg --print-architecture)
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir -p "$place/$name/licenses"

# For other sources of host names in /etc/nsswitch.conf, glibc would load libraries of the system, which fit only its
# own version.
"$(cached CMAKE_C_COMPILER)" -x c -c -o "$place/lookup.o" - <<'END'
#include <nss.h>
__attribute__((constructor)) static void choose_lookup(void) { __nss_configure_lookup("hosts", "files dns"); }
END

# What the shared libraries of the build bring with them.
indirect=(-lbrotlicommon -lgflags -lsnappy -lbz2 -llz4 -lzstd -lz)
# A compiler that was built for an older glibc refers only weakly to the functions for threads, so they would be null.
compiler=$(cached CMAKE_CXX_COMPILER)
mapfile -t threads < <(for library in libstdc++.a libgcc_eh.a; do
  nm --quiet "$("$compiler" -print-file-name=$library)"
done | sed -nE 's/^ +w (_*pthread_\w+)$/-Wl,--undefined=\1/p' | sort -u)
link() {
  local inputs
  mapfile -t inputs < <(ninja -t commands -s "bin/$1" | tr -s ' ' '\n' | grep -E '\.(o|a|so)$|^-l' |
    sed '/libcurl/d; s/libzraft_bucket/libzraft_no_bucket/; s/\.so$/.a/')
  # The linker warns of each function that could load a library.
  "$compiler" -static-pie -s -o "$place/$name/$2" "$place/lookup.o" "${threads[@]}" -Wl,--trace \
    -Wl,--start-group "${inputs[@]}" "${indirect[@]}" -Wl,--end-group >>"$place/linked" 2>"$place/log" || {
    cat "$place/log" >&2 && exit 1
  }
}
# Scripts take only the file etcd out of an archive, so that is not the link.
link zraftd etcd
ln -s etcd "$place/$name/zraftd"
link zraft zraft

cp "$source_dir/LICENSE" "$place/$name"
# The libraries of the compiler may come from no package. They have the licence of Debian's.
linked=$(grep '^/.*\.a$' "$place/linked" | xargs realpath | grep '^/usr/lib/' | sort -u | xargs dpkg-query --search |
  cut -d: -f1)
for package in $linked libstdc++6 libcli11-dev libtomlplusplus-dev nlohmann-json3-dev; do
  cp "/usr/share/doc/$package/copyright" "$place/$name/licenses/$package"
done
cp -rL /usr/share/common-licenses "$place/$name/licenses"
tar --create --gzip --sort=name --owner=0 --group=0 --file "$packages/$name.tar.gz" --directory "$place" "$name"
echo "archive: $packages/$name.tar.gz"
