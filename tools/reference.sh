#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the reference of the public headers as HTML. Fails if a public class, function or field is not documented.
#
#   tools/reference.sh OUTPUT_DIRECTORY
set -euo pipefail

mkdir -p "$1"
output=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."
{
  cat docs/reference/Doxyfile
  echo "OUTPUT_DIRECTORY = $output"
  sed -n 's/^project(zraft VERSION \([^ ]*\).*/PROJECT_NUMBER = \1/p' CMakeLists.txt
  sed -n 's/^  \(zraft.*\.h\)$/INPUT += \1/p' cmake/public_headers.cmake
} | doxygen -
