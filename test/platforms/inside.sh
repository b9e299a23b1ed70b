#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# What test/platforms/run.sh does in each new Debian, as root, in the source tree. Only `make` and the toolchain are
# installed at first.
set -euo pipefail
source_dir=$PWD
source test/readme_counter.sh
export DEBIAN_FRONTEND=noninteractive
add() { apt-get -qq -y --no-install-recommends install "$@" >/dev/null; }

# The commands of README.md, which install what they need, but no browser and no service.
first_run() {
  make demo ONCE=1
  make test
  ! dpkg-query --show chromium prometheus doxygen etcd-server 2>/dev/null | grep $'\t.' || return 1
}

everything() {
  first_run
  make test-extended
  make packages
  add ./build/packages/zraft*.deb
  zraftd --config /etc/zraft/zraftd.toml --check-config
  tar -xf build/packages/zraft-*.tar.gz -C /tmp --strip-components=1 --wildcards '*/etcd'
  /tmp/etcd --version
  g++ --version | sed -n 1p
}

# The libraries, without liburing. Debian's GoogleTest and RocksDB need libstdc++, so the one is built, and the other is
# left out.
libcxx() {
  add clang-22 libc++-22-dev libc++abi-22-dev ninja-build libssl-dev nlohmann-json3-dev libzstd-dev \
    libsqlite3-dev googletest strace
  export CC=clang-22 CXX=clang++-22 CXXFLAGS=-stdlib=libc++ CMAKE_GENERATOR=Ninja
  cmake -S /usr/src/googletest -B build/googletest -DBUILD_GMOCK=OFF -DCMAKE_CXX_STANDARD=23 >/dev/null
  cmake --build build/googletest --target install >/dev/null
  cmake --preset release -DZRAFT_TESTS=libraries -DZRAFT_QUICK=ON -DZRAFT_WERROR=ON
  cmake --build --preset release -- -k 0
  ldd build/release/bin/embed_tests | grep -F libc++.so
  ctest --preset release -j "$(nproc)" --no-tests=error
  cmake --install build/release --prefix /opt/zraft >/dev/null
  run_installed_counter /src/counter -DCMAKE_PREFIX_PATH=/opt/zraft
}

# The libraries, under qemu-user. On aarch64, `char` has no sign, and CRC32C has other instructions.
aarch64() {
  dpkg --add-architecture arm64 && apt-get -qq update
  tools/install_deps.sh aarch64
  add nlohmann-json3-dev lib{ssl,uring,zstd,rocksdb,sqlite3,gtest}-dev:arm64
  cmake --preset release -DZRAFT_TESTS=libraries -DZRAFT_QUICK=ON -DCMAKE_SYSTEM_NAME=Linux \
    -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_C_COMPILER=clang-22 -DCMAKE_CXX_COMPILER=clang++-22 \
    -DCMAKE_{C,CXX}_COMPILER_TARGET=aarch64-linux-gnu -DCMAKE_CROSSCOMPILING_EMULATOR=qemu-aarch64
  cmake --build --preset release -- -k 0
  # qemu reports the abort on stderr, which the one test has filled. The other traces the calls of the processor's own
  # programs.
  ctest --preset release -j "$(nproc)" --no-tests=error \
    -E 'EndsTheProcessEvenIfStandardErrorIsBlocked|net_real_zero_copy'
}

# expect_refusal WORD...: `make demo` fails, and says all these words.
expect_refusal() {
  local said word
  ! said=$(make demo ONCE=1 2>&1) || { echo "make demo has not failed" >&2 && return 1; }
  for word in "$@"; do
    [[ $said == *"$word"* ]] || { echo "make demo has not named $word: $said" >&2 && return 1; }
  done
}

# Stands for other distributions: no apt, no compiler or library of Debian. It has only the programs that tests run.
newest() {
  if command -v apt-get >/dev/null; then
    add procps strace patch curl doxygen chromium prometheus etcd-client
    rm /usr/bin/apt-get
  fi
  expect_refusal g++ cmake ninja
  # In a copy of the tree, which has no build of an earlier run.
  rm -rf /src/copy /opt/empty
  mkdir /src/copy /opt/empty
  find . -mindepth 1 -maxdepth 1 ! -name build ! -name .git -exec cp -r {} /src/copy \;
  mount --bind /opt/empty /opt/forge/include/rocksdb
  mount --bind /opt/empty /opt/forge/include/toml++
  (cd /src/copy && PATH=/opt/forge/bin:$PATH CMAKE_PREFIX_PATH=/opt/forge expect_refusal rocksdb/db.h toml++/toml.h)
  umount /opt/forge/include/{rocksdb,toml++}
  export PATH=/opt/forge/bin:$PATH CMAKE_PREFIX_PATH=/opt/forge
  make demo ONCE=1
  make test test-extended
}

# Each recipe first gets the packages of the libraries alone, as its comment says.
conan_recipe() {
  export PATH=$PATH:/opt/forge/bin
  tools/install_deps.sh library
  conan profile detect --force
  cd /src  # Conan writes presets into a source tree
  conan create zraft/deploy/conan
  conan install --requires 'zraft/[*]' --generator CMakeToolchain --generator CMakeDeps --output-folder /src/conan
  run_installed_counter /src/counter -DCMAKE_TOOLCHAIN_FILE=/src/conan/conan_toolchain.cmake
  zraft/tools/install_deps.sh build
  local server=(-o 'zraft/*:server=True' -s build_type=Debug)
  conan create zraft/deploy/conan "${server[@]}"
  conan install --requires 'zraft/[*]' "${server[@]}" --deployer direct_deploy --output-folder /src/conan
  /src/conan/direct_deploy/zraft/bin/zraftd --version
  conan --version
}

vcpkg_port() {
  export PATH=$PATH:/opt/forge/bin VCPKG_ROOT=/opt/forge/share/vcpkg VCPKG_FORCE_SYSTEM_BINARIES=1
  export VCPKG_DISABLE_METRICS=1
  tools/install_deps.sh library
  add ninja-build git curl zip unzip pkgconf
  vcpkg remove zraft  # of an earlier run, which vcpkg would not build again
  vcpkg install zraft --overlay-ports=deploy/vcpkg --editable
  run_installed_counter /src/counter "-DCMAKE_TOOLCHAIN_FILE=$VCPKG_ROOT/scripts/buildsystems/vcpkg.cmake"
  tools/install_deps.sh build
  vcpkg install 'zraft[server]' --overlay-ports=deploy/vcpkg --editable --recurse
  "$VCPKG_ROOT"/installed/*/tools/zraft/zraftd --version
  vcpkg version
}

! command -v apt-get >/dev/null || apt-get -qq update
case $1 in
  first-run) first_run ;;
  debian-*) everything ;;
  libc++) libcxx ;;
  aarch64) aarch64 ;;
  newest) newest ;;
  conan) conan_recipe ;;
  vcpkg) vcpkg_port ;;
esac
