#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Prints a directory with the programs of these packages of conda-forge. The first call installs them below build/conda.
#
#   PATH=$(tools/conda_programs.sh PACKAGE[=VERSION]...):$PATH
set -euo pipefail
cd "$(dirname "$0")/.."
place=$PWD/build/conda/$(tr ' =' _- <<<"$*")
tools/conda_install.sh "$place" "$@"
echo "$place/bin"
