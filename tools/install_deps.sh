#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Installs the Debian packages for the given groups of tasks. Installs only missing packages, so a second run does
# nothing and needs neither root nor a network. Without apt or without root, the first five groups are left to CMake
# and the tests, which name what is really missing.
#
#   tools/install_deps.sh [library] [build] [test] [extended_test] [docs] [clang] [lint] [chaos] [bench] [micro]
#     [profile] [packages] [package_test] [systems] [etcd_test] [go] [aarch64] [libcxx] [mingw]      (no group: build)
set -euo pipefail

library=(binutils libc6-dev make libssl-dev liburing-dev nlohmann-json3-dev)
build=("${library[@]}" ninja-build ccache libcli11-dev libbrotli-dev
  libtomlplusplus-dev librocksdb-dev libzstd-dev libgoogle-perftools-dev libnghttp2-dev
  libprotobuf-dev protobuf-compiler libyaml-dev libcrypt-dev libcurl4-openssl-dev)
test=(libgtest-dev pkgconf procps strace patch curl openssl etcd-client libsqlite3-dev libasio-dev)
docs=(doxygen)
extended_test=("${docs[@]}" chromium prometheus)
clang=(clang-22 lld-22 libclang-rt-22-dev llvm-22)
lint=(clang-format-22 libfuse3-dev)
chaos=(iproute2)
packages=(dpkg-dev file)
package_test=(debootstrap lintian systemd-container)
systems=(debootstrap git)
etcd_test=(iproute2 python3-venv)
# redis-tools contains the server too, and does not start a service.
bench=(etcd-server iproute2 golang-go maven zookeeper libnghttp2-dev redis-tools strace libsqlite3-dev
  libfuse3-dev fuse3)
micro=(libbenchmark-dev)
profile=(linux-perf)
go=(golang-go ca-certificates)
aarch64=(ninja-build clang-22 g++-aarch64-linux-gnu qemu-user)
libcxx=(libc++-22-dev libc++abi-22-dev)
mingw=(g++-mingw-w64-x86-64-posix wine wine64)

wanted=()
for group in "${@:-build}"; do
  case "$group" in
    library) wanted+=("${library[@]}") ;;
    build) wanted+=("${build[@]}") ;;
    test) wanted+=("${test[@]}") ;;
    docs) wanted+=("${docs[@]}") ;;
    extended_test) wanted+=("${extended_test[@]}") ;;
    clang) wanted+=("${clang[@]}") ;;
    lint) wanted+=("${lint[@]}") ;;
    chaos) wanted+=("${chaos[@]}") ;;
    bench) wanted+=("${bench[@]}") ;;
    micro) wanted+=("${micro[@]}") ;;
    profile) wanted+=("${profile[@]}") ;;
    go) wanted+=("${go[@]}") ;;
    aarch64) wanted+=("${aarch64[@]}") ;;
    libcxx) wanted+=("${libcxx[@]}") ;;
    mingw) wanted+=("${mingw[@]}") ;;
    packages) wanted+=("${packages[@]}") ;;
    package_test) wanted+=("${package_test[@]}") ;;
    systems) wanted+=("${systems[@]}") ;;
    etcd_test) wanted+=("${etcd_test[@]}") ;;
    *)
      echo "install_deps: there is no group '$group'; the groups are in the comment at the start of this file" >&2
      exit 2
      ;;
  esac
done

groups=$*
missing=()

# Ends the script where it cannot install. A build may succeed all the same, and only its tools must be named here.
end_without_installing() {
  local lacking=()
  if [[ ! " $groups" =~ ^( (library|build|test|extended_test|docs)?)*$ ]]; then
    echo "install_deps: this task needs Debian's packages: ${missing[*]:-${wanted[*]}}" >&2
    exit 1
  fi
  command -v "${CXX:-c++}" >/dev/null || command -v g++ >/dev/null || command -v clang++ >/dev/null || lacking+=(g++)
  command -v cmake >/dev/null || lacking+=(cmake)
  [[ " ${wanted[*]} " != *" ninja-build "* ]] || command -v ninja >/dev/null || lacking+=(ninja)
  if ((${#lacking[@]})); then
    echo "install_deps: install ${lacking[*]}, and try again; CMake then names the libraries that are missing" >&2
    exit 1
  fi
  exit 0
}

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
  echo "install_deps: this system has no apt-get, so nothing is installed" >&2
  end_without_installing
fi

if [[ " ${wanted[*]} " == *" libc6-dev "* ]] && ! command -v cmake >/dev/null; then
  echo "install_deps: install GCC 16 and CMake 4.4, for example with tools/install_toolchain.sh" >&2
  exit 1
fi

for package in "${wanted[@]}"; do
  status=$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null || true)
  [[ "$status" == installed ]] || missing+=("$package")
done
if [[ ${#missing[@]} -eq 0 ]]; then
  exit 0
fi

as_root=()
if [[ $EUID -ne 0 ]]; then
  if ! command -v sudo >/dev/null; then
    echo "install_deps: without root or sudo, these packages cannot be installed: ${missing[*]}" >&2
    end_without_installing
  fi
  as_root=(sudo)
fi

echo "install_deps: installing ${missing[*]}"
"${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq update
# On a new machine, automatic updates often hold the lock of dpkg.
"${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 \
  install --no-install-recommends "${missing[@]}" >/dev/null || {
  echo "install_deps: apt-get could not install ${missing[*]}" >&2
  echo "install_deps: its messages are above. Debian 12 and 13 have all of these packages" >&2
  exit 1
}

# Debian starts the services of these packages. Only their programs are needed.
for package in etcd-server prometheus; do
  if [[ " ${missing[*]} " == *" $package "* && -d /run/systemd/system ]]; then
    "${as_root[@]}" systemctl disable --now "${package%-server}"
  fi
done
