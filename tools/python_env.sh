#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Makes the virtual environment build/venv, with what builds and packs the package for Python and what the tests need,
# and prints the path of its interpreter. A second run needs no network.
#
#   tools/python_env.sh [PACKAGE...]        (further ones)
set -euo pipefail
cd "$(dirname "$0")/.."
[[ -x build/venv/bin/pip ]] || python3 -m venv build/venv >&2
build/venv/bin/pip --quiet --disable-pip-version-check install msgpack==1.2.4 nanobind==3.1.0 nanobind-backend==1.0.0 \
  pytest==9.2.0 grpcio==1.86.1 protobuf==7.37.1 pyyaml==6.0.5 "$@" >&2
echo "$PWD/build/venv/bin/python"
