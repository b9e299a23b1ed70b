#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# The life of a member in etcd's place, under a real systemd in a new Debian: it begins with Debian's etcd, gets the
# packages of an earlier release, and is upgraded with the commands of docs/versions.md. Its peer certificate names only
# its address. Needs root, systemd-nspawn, and a network for apt; the booted system has no network.
#
#   test/package_upgrade_test.sh OLD_PACKAGES NEW_PACKAGES        (make test-package-upgrade FROM=COMMIT)
set -euo pipefail

# All mounts and processes of the test end with it.
if [[ -z ${ZRAFT_IS_UNSHARED:-} ]]; then
  exec env ZRAFT_IS_UNSHARED=1 unshare --mount --pid --fork --kill-child --mount-proc "$0" "$@"
fi
source_dir=$(cd "$(dirname "$0")/.." && pwd)
place=$(mktemp -d)
root=$place/root
trap 'kill $(jobs -p) 2>/dev/null && wait; rm -rf --one-file-system "$place"' EXIT
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
quietly() { "$@" >"$place/log" 2>&1 || { cat "$place/log" && exit 1; }; }

quietly debootstrap --variant=minbase --include=iproute2,openssl,systemd,systemd-sysv \
  "$(source /etc/os-release && echo "$VERSION_CODENAME")" "$root"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
cp -r "$1" "$root/old"
cp -r "$2" "$root/new"
cp "$source_dir/test/packages_in_place.sh" "$root/root/in_place.sh"
quietly chroot "$root" sh -euxc 'apt-get -qq update
  apt-get -qq -y install --download-only --no-install-recommends etcd-server etcd-client
  for release in old new; do
    apt-get -qq -y install --download-only --no-install-recommends /$release/zraft_*.deb /$release/zraft-server_*.deb
  done'
printf 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\n' >"$root/etc/apt/apt.conf.d/90test"

systemd-nspawn --quiet --boot --register=no --keep-unit --private-network --console=pipe --directory "$root" \
  </dev/null >"$place/boot" 2>&1 &
deadline=$((SECONDS + 60))
until [[ -d /proc/${init:-none}/root/run/systemd/system ]]; do
  ((SECONDS < deadline)) || { cat "$place/boot" && exit 1; }
  init=$(pgrep --exact systemd --oldest || true)
done

# The commands of the manual for etcd's place, and those for the other nodes, which an operator may run by mistake.
in_place=$(grep -A1 '^apt install .*etcd-server' "$source_dir/docs/versions.md")
mistaken=$(grep '^apt install ./zraft-server' "$source_dir/docs/versions.md")
quietly nsenter --target "$init" --all env in_place="$in_place" mistaken="$mistaken" sh -eux <<'END'
. /root/in_place.sh
main_process() { systemctl show --property MainPID --value etcd; }
says() { systemctl show --property StatusText --value etcd | grep "$1"; }
group_version() { zraft --output json status | grep -o '"group_version":[0-9]*' | cut -d: -f2; }
mkdir /etc/tls && cd /etc/tls
new='req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2'
openssl $new -subj /CN=ca -keyout ca.key -out ca.crt
openssl $new -subj /CN=etcd -keyout peer.key -out peer.crt -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
  -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=serverAuth,clientAuth
chmod a+r peer.key
cat >/etc/default/etcd <<'SETTINGS'
ETCD_NAME=m1
ETCD_LISTEN_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_CLUSTER=m1=https://127.0.0.1:2380
ETCD_PEER_CERT_FILE=/etc/tls/peer.crt
ETCD_PEER_KEY_FILE=/etc/tls/peer.key
ETCD_PEER_TRUSTED_CA_FILE=/etc/tls/ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true
SETTINGS
export ZRAFT_HOSTS=127.0.0.1:2380 ZRAFT_TLS_CA=/etc/tls/ca.crt ZRAFT_TLS_CERT=/etc/tls/peer.crt
export ZRAFT_TLS_KEY=/etc/tls/peer.key
apt-get -o Dpkg::Options::=--force-confold install etcd-server etcd-client </dev/null
eventually etcdctl put of_etcd value

apt-get install /old/etcd-server_*.deb /old/zraft-server_*.deb /old/zraft_*.deb </dev/null
systemctl restart etcd
eventually etcdctl put of_old value
before=$(main_process)

cd /new
eval "$mistaken" </dev/null
dpkg --status etcd-server | grep -x 'Status: install ok installed'
test "$(main_process)" = "$before"
zraft health
old_version=$(group_version)

eval "$in_place" </dev/null
test "$(main_process)" != "$before"
eventually says 'clients can read and write'
zraft health
zraft upgrade kv
test "$(group_version)" -gt "$old_version"
has_value of_etcd
has_value of_old

# Without its package, the unit must not look active.
apt-get remove etcd-server </dev/null
systemctl restart etcd && exit 1
systemctl is-active etcd && exit 1
apt-get install /new/etcd-server_*.deb </dev/null
systemctl start etcd
eventually has_value of_old
END
echo "package_upgrade_test: passed"
