#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the Debian package that puts zraftd in etcd's place, next to the package zraft-server.
#
#   tools/etcd_package.sh PACKAGES_DIRECTORY        (make packages)
#
# It has the name of Debian's package and a higher version, so it is an upgrade. A package with another name would
# leave Debian's to be purged, which deletes /var/lib/etcd. CPack cannot give one package a version of its own.
set -euo pipefail
umask 022
deploy=$(cd "$(dirname "$0")/../deploy" && pwd)
server=$(echo "$1"/zraft-server_*.deb)
server_version=$(dpkg-deb --field "$server" Version)
maintainer=$(dpkg-deb --field "$server" Maintainer)
version=${server_version/-/+zraft-}
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
root=$place/root
doc=$root/usr/share/doc/etcd-server

install -D -t "$root/DEBIAN" "$deploy"/debian/etcd/{postinst,prerm,postrm}
sed "s|@VERSION@|1:$version|; s|@SERVER_VERSION@|$server_version|; s|@MAINTAINER@|$maintainer|" \
  "$deploy/debian/etcd/control" >"$root/DEBIAN/control"
install -D -m 644 -t "$root/lib/systemd/system" "$deploy/systemd/etcd.service"
install -D -m 644 "$deploy/systemd/etcd.sysusers" "$root/usr/lib/sysusers.d/etcd.conf"
install -D -m 644 "$deploy/systemd/etcd.tmpfiles" "$root/usr/lib/tmpfiles.d/etcd.conf"
install -D -m 644 "$deploy/debian/etcd/needrestart.conf" "$root/etc/needrestart/conf.d/etcd-server.conf"
echo /etc/needrestart/conf.d/etcd-server.conf >"$root/DEBIAN/conffiles"
install -D -m 644 -t "$doc" "$deploy/debian/copyright"
dpkg-deb --fsys-tarfile "$server" | tar -xO ./usr/share/doc/zraft-server/changelog.Debian.gz | gzip -d |
  sed "1s|(.*)|(1:$version)|" | gzip -9n >"$doc/changelog.Debian.gz"
mkdir -p "$root/usr/bin" "$root/usr/share/man/man8"
ln -s zraftd "$root/usr/bin/etcd"
ln -s zraftd.8.gz "$root/usr/share/man/man8/etcd.8.gz"
(cd "$root" && find lib usr -type f -exec md5sum {} + >DEBIAN/md5sums)
dpkg-deb --root-owner-group --build "$root" "$1/etcd-server_${version}_all.deb"
