#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the wheel of the package for Python as pip would. auditwheel checks that it needs only what each Linux has, and
# names the oldest one in the file's name.
#
#   tools/wheel.sh PACKAGES_DIRECTORY        (make packages)
set -euo pipefail
packages=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
python=$(tools/python_env.sh auditwheel==6.8.2 patchelf==0.19.3.0 scikit-build-core==1.2.1)
rm -rf build/wheel/plain
"$python" -m pip --quiet --disable-pip-version-check wheel --no-deps --no-build-isolation \
  --wheel-dir build/wheel/plain --config-settings build-dir=build/wheel .
PATH=${python%/*}:$PATH auditwheel repair --wheel-dir "$packages" build/wheel/plain/*.whl
