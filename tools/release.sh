#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Makes the files of a release in build/dist. Runs the named parts in order. CONTRIBUTING.md has the steps of a release.
#
#   tag        check that the commit has the tag of its version, and that the chart and the changelog have that version;
#              remove the files of earlier releases
#   packages   the Debian packages, the archive and the wheel, for this machine's processor
#   image      the image with those Debian packages, as a file for `docker load`; needs Docker
#   manual     the site of the manual, and the Helm chart
#   checksums  SHA256SUMS, of all files in build/dist
#   draft      a draft of the release on GitHub, with these files; needs gh
set -euo pipefail
cd "$(dirname "$0")/.."
version=$(sed -n 's/^project(zraft VERSION \([^ ]*\).*/\1/p' CMakeLists.txt)
dist=$PWD/build/dist

refuse() { echo "release: $*" >&2 && exit 1; }

part_tag() {
  [[ $'\n'$(git tag --points-at HEAD)$'\n' == *$'\n'"v$version"$'\n'* ]] ||
    refuse "CMakeLists.txt has the version $version, so the commit needs the tag v$version"
  grep -qx "## $version" CHANGELOG.md || refuse "CHANGELOG.md needs the heading '## $version'"
  (($(grep -cxF -e "version: $version" -e "appVersion: $version" deploy/helm/zraft/Chart.yaml) == 2)) ||
    refuse "Chart.yaml needs $version as its version and its appVersion"
  find "$dist" -mindepth 1 -delete
}

part_packages() {
  tools/install_deps.sh build
  make packages
  cp build/packages/*.{deb,tar.gz,whl} "$dist"
}

part_image() {
  local packages=build/image_packages architecture
  architecture=$(dpkg --print-architecture)
  rm -rf "$packages" && mkdir "$packages"
  cp "$dist"/zraft{,-server}_"$version"-*_"$architecture".deb "$packages" || refuse "run the part packages first"
  docker build --file deploy/Dockerfile --build-context "packages=$packages" --tag "zraft:$version" .
  docker build --file deploy/Dockerfile --build-context "packages=$packages" --tag "zraft-etcd:$version" --target etcd .
  docker save "zraft:$version" "zraft-etcd:$version" | gzip >"$dist/zraft-image-$version-$architecture.tar.gz"
}

part_manual() {
  tools/install_deps.sh library
  make docs
  tar --create --gzip --sort=name --owner=0 --group=0 --file "$dist/zraft-manual-$version.tar.gz" \
    --directory build/docs --exclude=.doctrees --transform "s/^html/zraft-manual-$version/" html
  "$(tools/conda_programs.sh kubernetes-helm)/helm" package deploy/helm/zraft --destination "$dist"
}

part_checksums() {
  rm -f "$dist/SHA256SUMS"
  (cd "$dist" && sums=$(sha256sum -- *) && echo "$sums" >SHA256SUMS)
}

part_draft() {
  sed -n "/^## $version\$/,/^## /{/^## /!p}" CHANGELOG.md |
    gh release create "v$version" --draft --verify-tag --title "zraft $version" --notes-file - "$dist"/*
}

(($#)) || refuse "name the parts to make: tag packages image manual checksums draft"
for part; do
  declare -F "part_$part" >/dev/null || refuse "there is no part '$part'; see the start of tools/release.sh"
done
mkdir -p "$dist"
for part; do "part_$part"; done
