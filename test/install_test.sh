#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Tests that another project can use the installed package. Installs it to a temporary directory, builds the examples
# with find_package(zraft), and runs the counter and the simulated test of SQLite (test/system runs the others). Other
# projects add the source tree, with few or no packages; one is the counter of README.md, and one fetches it for the
# SQLite example. A C program is built in two ways: by a project without C++, and by the compiler with pkg-config, which
# also links examples in C++. Also tests the man pages, and the completions for bash and, if they are installed, for zsh
# and fish.
#
#   test/install_test.sh BUILD_DIRECTORY CXX [-Werror]
set -euo pipefail

source_dir=$(cd "$(dirname "$0")/.." && pwd)
build_dir=$(cd "$1" && pwd)
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
prefix=$place/prefix
werror=${3:-}
source "$source_dir/test/readme_counter.sh"
source "$source_dir/test/parent_project.sh"

cmake --install "$build_dir" --prefix "$prefix" >"$place/install.log"
diff <(cd "$prefix/include" && find . -type f | sed 's|^./||' | sort) \
  <(sed -n 's|^  \(zraft/.*\.h\)$|\1|p' "$source_dir/cmake/public_headers.cmake" | sort)

# The packages must run with the libgcc of Debian 12. They bring only their C++ library.
if objdump -T "$prefix"/bin/* "$prefix"/lib*/libzraft*.so | grep -E 'GCC_(1[3-9]|[2-9][0-9])\.'; then
  echo "install_test: the libgcc of Debian 12 lacks the symbols above" >&2
  exit 1
fi

# The targets of `make demo` build every library that is installed.
if [[ -f $build_dir/build.ninja ]]; then
  built=$(ninja -C "$build_dir" -t commands zraftd zraft-cli zraft_c)
  for library in $(find "$prefix" -type f -name 'libzraft_*' ! -name libzraft_uring.a -printf '%f\n'); do
    [[ $built == *"/$library "* ]] || { echo "install_test: make demo does not build $library" >&2 && exit 1; }
  done
fi

# build_against NAME ARGUMENT...: builds the project in $place/NAME into $place/build/NAME
build_against() {
  local name=$1 log=$place/$1.log
  shift
  cmake -S "$place/$name" -B "$place/build/$name" -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_PREFIX_PATH="$prefix" "$@" \
    >"$log" || { cat "$log" && exit 1; }
  cmake --build "$place/build/$name" || exit 1
}

cp -r "$source_dir"/examples/* "$place"
try_example() {
  build_against "$1" -DCMAKE_CXX_COMPILER="$cxx" -DCMAKE_CXX_FLAGS="-Wall -Wextra $werror -fno-rtti -DASIO_NO_TYPEID"
}

cxx=$2
try_example counter
"$place/counter/try.sh" "$place/build/counter/counter"
try_example lock
try_example election
try_example sqlite
"$place/build/sqlite/sqlite_test" 1 1

try_example own_io
"$place/build/own_io/own_io" "$place/log_of_own_io"

unwanted='rocksdb|protobuf|nghttp2|zstd|tcmalloc|etcd'
[[ ! -f $("$cxx" -print-file-name=liburing.a) ]] || unwanted+='|-luring'  # then the package has a copy
if grep -E "$unwanted" "$place"/build/{counter,sqlite}/build.ninja; then
  echo "install_test: a program that links zraft::host or zraft::testing needs the libraries above" >&2
  exit 1
fi

# The examples of earlier versions still build, and the counter still counts. A shallow clone does not have them.
for version in ef23f4b 85c0f8c 630555c6 f89d40df 87eda339; do
  git -C "$source_dir" cat-file -e "$version^{commit}" 2>/dev/null || continue
  ! git -C "$source_dir" diff --quiet "$version" -- examples ':!examples/sqlite' || continue  # as those above
  mkdir "$place/$version"
  git -C "$source_dir" archive "$version" examples | tar x -C "$place/$version" --strip-components=1
  for example in counter election lock; do
    build_against "$version/$example" -DCMAKE_CXX_COMPILER="$cxx"
  done
  "$place/$version/counter/try.sh" "$place/build/$version/counter/counter"
done

# The backend `rocksdb`, for programs that ask for it. Without RocksDB, CMake names the package that is missing.
mkdir "$place/store"
cat >"$place/store/CMakeLists.txt" <<'END'
cmake_minimum_required(VERSION 4.4)
project(store LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
find_package(zraft REQUIRED COMPONENTS rocksdb)
add_executable(store main.cc)
target_link_libraries(store PRIVATE zraft::rocksdb)
END
cat >"$place/store/main.cc" <<'END'
#include <zraft/machines/rocksdb_kv.h>
int main(int, char** argv) { return zraft::machines::RocksKv::open(argv[1]).has_value() ? 0 : 1; }
END
if said=$(cmake -S "$place/store" -B "$place/build/without" -G Ninja -DCMAKE_CXX_COMPILER="$cxx" \
  -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_FIND_USE_CMAKE_{SYSTEM,ENVIRONMENT}_PATH=OFF 2>&1) ||
  [[ $said != *librocksdb-dev* ]]; then
  echo "install_test: without RocksDB, CMake said: $said" >&2
  exit 1
fi
build_against store -DCMAKE_CXX_COMPILER="$cxx"
"$place/build/store/store" "$place/database"

# The source tree in other projects. With these options, CMake finds only what is below $sysroot.
sysroot=$place/sysroot
confined=("-DCMAKE_FIND_ROOT_PATH=$sysroot" -DCMAKE_FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY,PACKAGE}=ONLY)

# The Raft core needs no package. A unity build is faster.
mkdir "$place/core"
cat >"$place/core/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(core LANGUAGES CXX)
add_subdirectory($source_dir zraft)
add_executable(core main.cc)
target_link_libraries(core PRIVATE zraft::raft)
END
cat >"$place/core/main.cc" <<'END'
#include <zraft/raft/core.h>
int main() { return zraft::raft::Core({.self = {1}}, {}, {}).is_leader() ? 1 : 0; }
END
build_against core -DCMAKE_CXX_COMPILER="$cxx" -DCMAKE_UNITY_BUILD=ON "${confined[@]}"
"$place/build/core/core"
if cmake --build "$place/build/core" --target help | grep -E '^(micro|embedded|package):' ||
  grep -rl --include=cmake_install.cmake 'file(INSTALL' "$place/build/core"; then
  echo "install_test: these targets or install rules of zraft are part of the other project" >&2
  exit 1
fi

parent=$place/readme

# expect_compiled TARGET FOLDERS: the folders of zraft whose sources the target compiles match this pattern
expect_compiled() {
  local found
  found=$(ninja -C "$parent/tree" -t commands "$1" | sed -n "s|.* -c $parent/zraft/\(.*\)/[^/]*\$|\1|p" |
    sed 's|^zraft/||; s|/.*||' | sort -u | xargs)
  # shellcheck disable=SC2053
  [[ $found == $2 ]] || { echo "install_test: $1 of another project compiles: $found" >&2 && exit 1; }
}

# The counter of README.md. Without packages, CMake names those of the README. With them, it compiles no server.
write_counter "$parent"
ln -s "$source_dir" "$parent/zraft"
packages=$(line_of_readme 'apt install make' | sed 's/.* make //; s/ liburing-dev//')  # which is optional
if said=$(configure_parent "${confined[@]}") || [[ $(xargs <<<"$said") != *"install: $packages "* ]]; then
  echo "install_test: without packages, CMake said: $said" >&2
  exit 1
fi
mkdir -p "$sysroot/usr/include" "$sysroot/usr/lib"
ln -s "$(folder_of openssl/ssl.h)/openssl" "$(folder_of nlohmann/json.hpp)/nlohmann" "$sysroot/usr/include"
ln -s "$("$cxx" -print-file-name=libssl.so)" "$("$cxx" -print-file-name=libcrypto.so)" "$sysroot/usr/lib"
expect_configured
libraries='admin base client directories host kv monitoring net node raft roles session snapshots storage'
expect_compiled all "$libraries"
others='#include <(rocksdb|google|nghttp2|zstd|zlib|brotli)'
if (cd "$source_dir/zraft" && xargs grep -rE "$others" <<<"$libraries"); then
  echo "install_test: the libraries include the headers above, of packages that README.md does not name" >&2
  exit 1
fi
# To save minutes, the program links the installed libraries.
ninja -C "$parent/tree" CMakeFiles/counter.dir/counter.cc.o
mkdir "$parent/build"
# shellcheck disable=SC2046  # several words
"$cxx" "$parent/tree/CMakeFiles/counter.dir/counter.cc.o" -o "$parent/build/counter" \
  $(pkg-config --libs "$(find "$prefix" -name zraft.pc)")
run_counter "$parent"

# The SQLite example, with FetchContent in place of find_package, and with the same few packages. Only a project that
# links the simulator compiles it. To save minutes, only the example is compiled, and linked to the installed libraries.
(
  parent=$place/fetched
  cp -r "$place/sqlite" "$parent"
  ln -s "$source_dir" "$parent/zraft"
  ln -s "$(folder_of sqlite3.h)/sqlite3.h" "$sysroot/usr/include"
  ln -s "$("$cxx" -print-file-name=libsqlite3.so)" "$sysroot/usr/lib"
  block_of docs/reference.md cmake >"$parent/fetch.cmake"
  sed -i 's/^find_package(zraft.*/include(fetch.cmake)/' "$parent/CMakeLists.txt"
  expect_configured "${confined[@]}" -DZRAFT_URL=unused "-DFETCHCONTENT_SOURCE_DIR_ZRAFT=$parent/zraft"
  expect_compiled sqlite "$libraries"
  expect_compiled all "${libraries/session/session sim} testing"
  ninja -C "$parent/tree" CMakeFiles/sqlite_test.dir/test.cc.o
  PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name zraft.pc)")
  export PKG_CONFIG_PATH
  # shellcheck disable=SC2046  # several words
  "$cxx" "$parent/tree/CMakeFiles/sqlite_test.dir/test.cc.o" $(pkg-config --libs zraft_testing sqlite3) \
    -o "$parent/test"
  "$parent/test" 2 1
)

# Where all packages are installed, it still compiles no server, but can link RocksDB and ask for the programs.
# A project that links no library gets the programs without asking.
echo 'target_link_libraries(counter zraft::rocksdb zraft::backup)' >>"$parent/CMakeLists.txt"
expect_configured -DCMAKE_FIND_ROOT_PATH=/
with_backup=${libraries/base/backup base}
expect_compiled all "${with_backup/kv/kv machines}"
expect_compiled zraftd '* etcd * server *'
expect_compiled zraft-cli '* cli *'
sed -i /target_link_libraries/d "$parent/CMakeLists.txt"
expect_configured
expect_compiled all '* cli * server *'

# It prints its usage without connecting, so no cluster is needed.
expect_usage() {
  local said
  said=$("$@" 2>&1) && exit 1
  [[ $said == *"usage: c_client"* ]] || { echo "install_test: $1 said: $said" >&2 && exit 1; }
}
mkdir "$place/c_client"
cp "$source_dir/test/c/c_client.c" "$place/c_client"
cat >"$place/c_client/CMakeLists.txt" <<'END'
cmake_minimum_required(VERSION 4.4)
project(c_client LANGUAGES C)
find_package(zraft REQUIRED)
add_executable(c_client c_client.c)
target_link_libraries(c_client PRIVATE zraft::c)
END
build_against c_client
expect_usage "$place/build/c_client/c_client"
library=$(dirname "$(find "$prefix" -name libzraft_c.so)")
export PKG_CONFIG_PATH=$library/pkgconfig
# shellcheck disable=SC2046  # several words
cc -std=c99 -D_POSIX_C_SOURCE=200809L -Wall -Wextra -pedantic $werror "$place/c_client/c_client.c" \
  $(pkg-config --cflags --libs zraft_c) -Wl,-rpath,"$library" -o "$place/by_hand"
expect_usage "$place/by_hand"
build_against c_counter -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON --no-warn-unused-cli
# shellcheck disable=SC2046
cc "$place/c_counter/main.c" $(pkg-config --cflags --libs zraft_c_node) -o "$place/by_hand"
for example in lock counter; do
  # shellcheck disable=SC2046
  "$cxx" "$place/build/$example/CMakeFiles/$example.dir/main.cc.o" $(pkg-config --libs zraft) -o "$place/by_hand"
done
# shellcheck disable=SC2046
"$cxx" "$place/build/store/CMakeFiles/store.dir/main.cc.o" $(pkg-config --libs zraft_rocksdb) -o "$place/by_hand"
# shellcheck disable=SC2046
if said=$("$cxx" -std=c++20 -fsyntax-only $(pkg-config --cflags zraft) "$place/lock/main.cc" 2>&1) ||
  [[ $said != *"zraft needs C++23"* ]]; then
  echo "install_test: with C++20, the compiler said: $said" >&2
  exit 1
fi

# Each command of `zraft --help` is in the man page, and bash completes it.
share=$prefix/share
complete_with_bash() {
  bash -c 'source "$1" && shift && COMP_WORDS=("$@") && COMP_CWORD=$(($# - 1)) && _zraft && echo "${COMPREPLY[*]}"' \
    bash "$share/bash-completion/completions/zraft" "$@"
}
commands=$("$prefix/bin/zraft" --help | sed -n '/^Subcommands:/,/^$/s/^  \([a-z-]*\) .*/\1/p' | xargs)
for command in $commands; do
  grep -q "^\.SS zraft ${command//-/\\\\-} " "$share/man/man1/zraft.1" || {
    echo "install_test: zraft.1 does not describe $command" >&2
    exit 1
  }
done
grep -q '^\\fBelection_timeout = ' "$share/man/man5/zraftd.toml.5"
[[ $(complete_with_bash zraft "") == "$commands "* ]]
[[ $(complete_with_bash zraft snapshot t) == take ]]
[[ $(complete_with_bash zraft --output "") == "table json" ]]
if [[ -n $(type -p fish) ]]; then
  complete_with_fish() {
    # shellcheck disable=SC2016  # variables of fish
    fish -c 'source $argv[1]; complete -C $argv[2]' "$share/fish/vendor_completions.d/zraft.fish" "$1"
  }
  [[ $(complete_with_fish "zraft snapshot t") == take$'\t'* ]]
  [[ $(complete_with_fish "zraft create --back") == --backend$'\t'* ]]
  [[ $(complete_with_fish "zraft --output j") == json$'\t'* ]]
fi
if [[ -n $(type -p zsh) ]]; then
  complete_with_zsh() {  # the functions stand for those of the completion system, and print the offers
    zsh -fc 'compadd() { shift; print -- $@ }; _describe() { print -l -- ${(P)@[-1]} }; words=($@); CURRENT=$#words
      source $0' "$share/zsh/site-functions/_zraft" "$@"
  }
  [[ $(complete_with_zsh zraft snapshot t) == *take:Write* ]]
  [[ $(complete_with_zsh zraft create --back) == *--backend:Backend* ]]
  [[ $(complete_with_zsh zraft --output j) == "table json" ]]
fi
echo "install_test: 13 passed, 0 failed"
