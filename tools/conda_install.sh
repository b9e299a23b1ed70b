#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Installs packages of conda-forge into a directory, unless the same call has finished there before. Needs micromamba,
# which gets the other arguments.
#
#   tools/conda_install.sh DIRECTORY [OPTION...] PACKAGE[=VERSION]...
set -euo pipefail
place=$1
shift
mkdir -p "$(dirname "$place")"
exec 9>"$place.lock"
flock 9
[[ ! -e $place/is_complete || $(<"$place/is_complete") != "$*" ]] || exit 0
command -v micromamba >/dev/null || { echo "conda_install: install micromamba, and try again" >&2 && exit 1; }
# Removes what an earlier call has left. micromamba refuses a directory with other files.
[[ ! -d $place/conda-meta ]] || rm -rf "$place"
# With --quiet, micromamba would not say why it fails.
said=$(micromamba create --yes --prefix "$place" --override-channels --channel conda-forge "$@" 2>&1) ||
  { printf '%s\n' "$said" "conda_install: cannot install into $place" >&2 && exit 1; }
echo "$*" >"$place/is_complete"
