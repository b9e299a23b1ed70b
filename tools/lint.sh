#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Checks the files that were added after commit 85c0f8c. C++ files: clang-format and clang-tidy. Python files: ruff, and
# mypy for those that are not tests. Older files stay as they are.
set -euo pipefail
cd "$(dirname "$0")/.."
base=85c0f8c
if ! git cat-file -e "$base^{commit}" 2>/dev/null; then
  echo "lint: this clone does not contain $base; get its whole history: git fetch --unshallow" >&2
  exit 1
fi
tools/install_deps.sh build test clang lint
added() { git diff --find-renames=40% --diff-filter=A --name-only "$base" -- "$@"; }

python3 -m venv build/lint
build/lint/bin/pip --quiet install clang-tidy==23.1.8 ruff==0.17.9 mypy==2.5.0 msgpack==1.2.4 nanobind==3.1.0 \
  pytest==9.2.0

# Reading the headers takes most of the time, so the files of a folder are checked as one. Each folder is one unit of
# the build too, except for those whose files are programs.
tidy() {
  local units=build/lint/units file unit
  rm -rf "$units" && mkdir -p "$units"
  protoc --cpp_out="$units" zraft/etcd/messages/*.proto
  for file in "$@"; do
    [[ $file == *.cc ]] || continue
    unit=${file%/*}
    case $unit in fuzz | bench/drivers | examples/*) unit=$file ;; esac
    [[ $file != test/model/key.cc ]] || unit=$file  # it must be the first to include the core
    [[ $file != cli/no_bucket.cc ]] || unit=$file  # it replaces bucket.cc
    echo "#include \"$file\"" >>"$units/${unit//\//_}.cc"
  done
  local lines python
  python=$(build/lint/bin/python -c 'import nanobind, sysconfig
print("-isystem", nanobind.include_dir(), "-isystem", sysconfig.get_path("include"))')
  lines=$(printf '{"name":"%s"},' "$@")
  # shellcheck disable=SC2086  # several words
  find "$units" -maxdepth 1 -name '*.cc' -print0 |
    xargs -0 -P "$(nproc)" -I UNIT build/lint/bin/clang-tidy --quiet --header-filter='.*' \
      --line-filter="[${lines%,}]" --checks=-bugprone-suspicious-include UNIT \
      -- -std=c++23 "--gcc-install-dir=$(dirname "$(g++ -print-libgcc-file-name)")" \
      -I. "-I$units" "-DZRAFT_SOURCE_DIR=\"$PWD\"" '-DZRAFT_VERSION=""' -DFUSE_USE_VERSION=312 $python \
      2> >(grep -v ' warnings\? generated' >&2)
}

mapfile -t files < <(added '*.cc' '*.h')
if ((${#files[@]})); then
  clang-format-22 --dry-run --Werror "${files[@]}"
  tidy "${files[@]}"
fi

mapfile -t files < <(added '*.py' '*.pyi')
if ((${#files[@]})); then
  build/lint/bin/ruff check --line-length 120 "${files[@]}"
  mapfile -t files < <(added '*.py' '*.pyi' ':!test')
  ((${#files[@]} == 0)) || build/lint/bin/mypy --strict --follow-imports=silent "${files[@]}"
fi
