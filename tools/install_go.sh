#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Prints the directory of a `go` that can build etcd. If the machine has none, installs one into build/go. Debian 12's
# Go is too old for etcd, but it can download a newer one, which the makers of Go publish as a module.
#
#   PATH=$(tools/install_go.sh):$PATH
set -euo pipefail
cd "$(dirname "$0")/.."
version=1.27.5

# A Go that is too old for a module refuses it, unless it is older than 1.21. Those do not know GOTOOLCHAIN.
if [[ -n $(go env GOTOOLCHAIN 2>/dev/null) ]] && go list -C test/suites/robustness -m >/dev/null 2>&1; then
  dirname "$(command -v go)"
  exit 0
fi
place=$PWD/build/go/$version
if [[ ! -d $place ]]; then
  tools/install_deps.sh go >&2
  module=golang.org/toolchain@v0.0.1-go$version.linux-$(/usr/bin/go env GOARCH)
  (cd / && /usr/bin/go mod download "$module")
  rm -rf "$place.new" && mkdir -p build/go
  cp -r --no-preserve=mode "$(/usr/bin/go env GOMODCACHE)/$module" "$place.new"
  # A module can contain neither executable files nor further modules.
  chmod -R +x "$place.new/bin" "$place.new/pkg/tool"
  find "$place.new" -name _go.mod -execdir mv _go.mod go.mod ';'
  mv "$place.new" "$place"
fi
echo "$place/bin"
