#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Installs the package for Python as docs/python.md says, from the tree and from a git URL, each into a new environment.
# Then runs the counter of that page there.
set -euo pipefail
source_dir=$(cd "$(dirname "$0")/.." && pwd)
source "$source_dir/test/readme_counter.sh"
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$source_dir"
port=$(python3 -B -c 'import sys; sys.path.append("tools"); from harness.ports import free_port; print(free_port())')
python_counter "$port" >"$place/counter.py"
count=0
for origin in . "git+file://$source_dir"; do
  rm -rf "$place/venv"
  python3 -m venv "$place/venv"
  "$place/venv/bin/pip" --quiet --disable-pip-version-check install "$origin"
  found=$(cd "$place" && timeout 90 venv/bin/python counter.py 1)
  [[ $found == $((++count)) ]] || { echo "pip_test: from $origin, the counter printed '$found'" >&2 && exit 1; }
  "$place/venv/bin/zraft" --version
done
echo "pip_test: 2 passed, 0 failed"
