#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs COUNT seeds from FIRST on in each mode of the simulator, on all cores:
#
#   tools/many_seeds.sh FIRST COUNT
#
# It builds a simulator of its own in build/seeds, optimized with a profile of a few seeds. That takes some minutes, and
# gives the same traces as any other build. A seed that ends its process leaves the rest of its portion out.
set -euo pipefail
cd "$(dirname "$0")/.."
if [[ $# != 2 || ! $1 =~ ^[1-9][0-9]*$ || ! $2 =~ ^[1-9][0-9]*$ ]]; then
  echo "usage: tools/many_seeds.sh FIRST COUNT" >&2
  exit 2
fi
first=$1
last=$(($1 + $2 - 1))
portion=100
modes=("" " --membership" " --sessions" " --forming")
sim=build/seeds/bin/zraft-sim

build() {
  cmake --preset release -B build/seeds -DZRAFT_TESTS=ON -DZRAFT_WERROR=OFF \
    -DCMAKE_CXX_FLAGS_RELWITHDEBINFO="-O2 -w -march=native -flto=auto $1" >/dev/null
  cmake --build build/seeds --target zraft-sim
}

build -fprofile-generate
find build/seeds -name '*.gcda' -delete
printf -- '--seeds 1..15%s\n' "${modes[@]}" | xargs -L 1 -P "$(nproc)" "$sim" >/dev/null
build -fprofile-use

for ((from = first; from <= last; from += portion)); do
  printf -- "--seeds $from..$((from + portion > last ? last : from + portion - 1))%s\n" "${modes[@]}"
done | xargs -L 1 -P "$(nproc)" sh -c '"$0" "$@" || exit 1' "$sim" | tee build/seeds/output || status=1
awk '/^[0-9]+ passed/ { sum += $1 } END { print "in all: " sum + 0 " of '$(($2 * ${#modes[@]}))' passed" }' \
  build/seeds/output
exit "${status:-0}"
