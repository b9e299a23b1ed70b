#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Prints a directory with the programs of these packages of conda-forge. The first call installs them below build/conda.
#
#   PATH=$(tools/conda_programs.sh PACKAGE[=VERSION]...):$PATH
set -euo pipefail
cd "$(dirname "$0")/.."
place=$PWD/build/conda/$(tr ' =' _- <<<"$*")
if [[ ! -e $place/is_complete ]]; then
  command -v micromamba >/dev/null || { echo "conda_programs: $* needs micromamba: install it" >&2 && exit 1; }
  rm -rf "$place"
  micromamba create --quiet --yes --prefix "$place" --override-channels --channel conda-forge "$@" >&2
  touch "$place/is_complete"
fi
echo "$place/bin"
