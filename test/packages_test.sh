#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Checks the Debian packages with lintian, installs them into a new Debian of this machine's release, uses them as
# docs/operations.md shows, and removes them. In copies of that system, installs etcd-server over Debian's and without
# it, and runs the commands of deploy/Dockerfile that make and start the image. Uses the archive in Debian 11, which has
# older libraries, and the wheel in Debian 12 and 13.
# Neither systemd nor a container engine runs: the test starts the commands of their files. package_upgrade_test.sh has
# a real systemd.
# Needs root, micromamba and a network. With a second argument, the new systems are kept in this directory, and the next
# run uses copies of them.
#
#   test/packages_test.sh PACKAGES_DIRECTORY [SYSTEMS_DIRECTORY]        (make test-packages)
set -euo pipefail

# All mounts and processes of the test end with it.
if [[ -z ${ZRAFT_IS_UNSHARED:-} ]]; then
  exec env ZRAFT_IS_UNSHARED=1 unshare --mount --pid --fork --kill-child "$0" "$@"
fi
packages=$(cd "$1" && pwd)
source_dir=$(cd "$(dirname "$0")/.." && pwd)
source "$source_dir/test/readme_counter.sh"
place=$(mktemp -d)
root=$place/root
systems=${2:-$place}
release=$(source /etc/os-release && echo "$VERSION_CODENAME")  # the packages need its libraries
trap 'umount "$root/proc" 2>/dev/null || true; rm -rf --one-file-system "$place"' EXIT

# Only packages in Debian close bugs, name their soname and support cross compilation. CPack runs ldconfig in its own
# scripts instead of a trigger. etcd-server removes the links to an init script that it has only inherited.
ignored=initial-upload-closes-no-bugs,package-name-doesnt-match-sonames,pkg-config-unavailable-for-cross-compilation
ignored+=,lacks-ldconfig-trigger,maintscript-calls-ldconfig,postrm-contains-additional-updaterc.d-calls
ignored+=,embedded-library  # libzraft_c_node must not meet the OpenSSL of a program
ignored+=,package-has-unnecessary-activation-of-ldconfig-trigger  # CPack adds it for the private C++ library
lintian --fail-on error,warning --suppress-tags "$ignored" "$packages"/*.deb

# Makes $root a new system of this release of Debian, with the packages in /packages.
new_system() {
  if [[ ! -d $systems/$1 ]]; then
    debootstrap --variant=minbase --include=iproute2,man-db "$1" "$systems/$1" >"$place/log" || {
      cat "$place/log" && exit 1
    }
  fi
  [[ ! -d $root ]] || umount "$root/proc"
  rm -rf --one-file-system "$root"
  cp -a "$systems/$1" "$root"
  mount -t proc proc "$root/proc"
  echo '127.0.0.1 localhost' >"$root/etc/hosts"
  cp -r "$packages" "$root/packages"
  cp "$source_dir/test/packages_in_place.sh" "$root/root/in_place.sh"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"  # No package starts a service.
}

# The packages must work without the C++ library of a newer compiler, so only the checks that compile get one.
add_toolchain() { PATH=$callers_path "$source_dir/tools/install_toolchain.sh" "$root"; }
callers_path=$PATH

# Runs the script from stdin in the system $root.
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
inside() {
  "$@" chroot "$root" sh -eux 2>"$place/log" || {
    cat "$place/log" && exit 1
  }
}
# A network and processes of its own, which end with the script.
alone=(unshare --net --pid --fork --kill-child --mount-proc="$root/proc")

new_system "$release"
cp -r "$source_dir/examples" "$source_dir/test/c/c_client.c" "$root/root"
inside env <<'END'
apt-get -qq update
apt-get -qq -y install --no-install-recommends /packages/zraft*.deb /packages/libzraft*.deb libc6-dev pkgconf \
  >/root/installed
grep 'edit /etc/zraft/zraftd.toml' /root/installed
test ! -e /etc/systemd/system/multi-user.target.wants/zraftd.service
test "$(stat -c '%U %a' /var/lib/zraft)" = 'zraft 700'
systemd-analyze verify --man=no /lib/systemd/system/zraftd.service
zraftd --config /etc/zraft/zraftd.toml --check-config
man -w zraft zraftd zraftd.toml
END
add_toolchain
inside env PATH="/usr/local/bin:$PATH" <<'END'
cd /root
g++ -std=c++23 examples/lock/main.cc $(pkgconf --cflags --libs zraft) -o lock
gcc -D_POSIX_C_SOURCE=200809L c_client.c $(pkgconf --cflags --libs zraft_c) -o c_client
ldd c_client | grep /libzraft_c.so.0
gcc examples/c_counter/main.c $(pkgconf --cflags --libs zraft_c_node) -o c_counter
rm /etc/ld.so.conf.d/00-toolchain.conf
ldconfig
END

# A node with TLS, in a network of its own.
inside unshare --net <<'END'
ip link set lo up
ip address add 192.0.2.1/24 dev lo
cd /root
rm -rf certs
zraft certs create certs n1
install -o root -g zraft -m 640 certs/ca.crt certs/n1.crt certs/n1.key /etc/zraft
sed -i 's|^listen = .*|listen = "192.0.2.1:7101"|
  s|^tls_ca = .*|tls_ca = "/etc/zraft/ca.crt"|
  s|^tls_cert = .*|tls_cert = "/etc/zraft/n1.crt"|
  s|^tls_key = .*|tls_key = "/etc/zraft/n1.key"|' /etc/zraft/zraftd.toml
runuser -u zraft -- zraftd --config /etc/zraft/zraftd.toml 2>/root/log &
export ZRAFT_HOSTS=192.0.2.1:7101
export ZRAFT_TLS_CA=certs/ca.crt ZRAFT_TLS_CERT=certs/client.crt ZRAFT_TLS_KEY=certs/client.key
zraft --timeout 20 create kv n1@192.0.2.1:7101
zraft put greeting hello
test "$(zraft get greeting)" = hello
zraft health
kill $!
wait $! || true  # runuser was ended by the signal
END

inside env <<'END'
echo '# edited' >>/etc/zraft/zraftd.toml
apt-get -qq -y install --reinstall /packages/zraft-server_*.deb >/dev/null
grep '# edited' /etc/zraft/zraftd.toml
apt-get -qq -y purge zraft-server zraft libzraft >/root/removed
grep 'the data of the node remains in /var/lib/zraft' /root/removed
test -d /var/lib/zraft/log
test ! -e /etc/zraft/zraftd.toml
test ! -e /usr/bin/zraft
END

# Debian's etcd has settings and data. zraft is installed over it, and serves the data with either unit.
new_system "$release"
inside env <<'END'
apt-get -qq update
apt-get -qq -y install --no-install-recommends systemd etcd-server etcd-client socat >/dev/null
cp /lib/systemd/system/etcd.service /root/debian.service
echo 'ETCD_LISTEN_CLIENT_URLS="http://127.0.0.1:12379"' >>/etc/default/etcd
echo 'DAEMON_ARGS="--advertise-client-urls http://127.0.0.1:12379"' >>/etc/default/etcd
cp /etc/default/etcd /root/settings
END
inside "${alone[@]}" env ETCDCTL_ENDPOINTS=127.0.0.1:12379 <<'END'
. /root/in_place.sh
start_unit /root/debian.service
etcdctl put old value
stop_unit
END
inside env <<'END'
. /root/in_place.sh
note_calls_of_systemctl
apt-get -qq -y install --no-install-recommends /packages/etcd-server_*.deb /packages/zraft-server_*.deb >/root/installed
grep 'systemctl restart etcd' /root/installed
lacks 'zraftd.toml' /root/installed
lacks '(start|stop) etcd' /root/systemctl
etcd --version | grep zraft
cmp /etc/default/etcd /root/settings
test -e /etc/systemd/system/multi-user.target.wants/etcd.service
systemd-analyze verify --man=no /lib/systemd/system/etcd.service
END
inside "${alone[@]}" env ETCDCTL_ENDPOINTS=127.0.0.1:12379 <<'END'
. /root/in_place.sh
start_unit /root/debian.service
has_value old
etcdctl put new value
stop_unit
start_unit /lib/systemd/system/etcd.service
has_value old
has_value new
stop_unit
END
inside env <<'END'
. /root/in_place.sh
apt-get -qq -y install --reinstall /packages/etcd-server_*.deb >/dev/null
lacks '(start|stop) etcd' /root/systemctl
find /var/lib/etcd -type f -exec md5sum {} + >/root/data
grep member/zraft /root/data
apt-get -qq -y purge --autoremove etcd-server >/dev/null
grep 'stop etcd.service' /root/systemctl
md5sum --quiet --check /root/data
test "$(stat -c %U /var/lib/etcd)" = etcd
test ! -L /usr/bin/etcd
test ! -L /etc/systemd/system/multi-user.target.wants/etcd.service
test -z "$(ls /var/lib/dpkg/info | grep etcd-server)"  # Nothing is left that a later purge could run.
END

# The same package where etcd never was.
new_system "$release"
inside env <<'END'
. /root/in_place.sh
apt-get -qq update
apt-get -qq -y install --no-install-recommends systemd etcd-client socat >/dev/null
note_calls_of_systemctl
apt-get -qq -y install --no-install-recommends /packages/etcd-server_*.deb /packages/zraft-server_*.deb >/dev/null
grep ' start etcd.service' /root/systemctl
test "$(stat -c '%U %a' /var/lib/etcd)" = 'etcd 700'
man -w etcd
END
inside "${alone[@]}" <<'END'
. /root/in_place.sh
start_unit /lib/systemd/system/etcd.service
etcdctl put new value
has_value new
test -d /var/lib/etcd/default/member/zraft
stop_unit
END

# The archive. One member finds the other in /etc/hosts, and is found by DNS.
new_system bullseye
inside env <<'END'
apt-get -qq update
apt-get -qq -y install --no-install-recommends dnsmasq-base etcd-client libnss-myhostname procps socat >/dev/null
tar -xf /packages/zraft-*.tar.gz -C /usr/local/bin --strip-components=1 --wildcards '*/etcd' '*/zraft' '*/zraftd'
echo 'hosts: myhostname files dns' >/etc/nsswitch.conf
echo '127.0.0.2 n2.example' >>/etc/hosts
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
END
inside "${alone[@]}" env PATH="/usr/local/bin:$PATH" ETCDCTL_API=3 <<'END'
. /root/in_place.sh
cd /root
dnsmasq --no-resolv --no-hosts --host-record=n1.example,127.0.0.1
for n in 1 2; do
  etcd --name n$n --initial-cluster n1=https://n1.example:2380,n2=https://n2.example:2380 --peer-auto-tls \
    --listen-peer-urls https://127.0.0.$n:2380 --initial-advertise-peer-urls https://n$n.example:2380 \
    --listen-client-urls http://127.0.0.$n:2379 --advertise-client-urls http://127.0.0.$n:2379 &
done
eventually etcdctl put new value
ETCDCTL_ENDPOINTS=127.0.0.2:2379 has_value new
test "$(pgrep --count -f '^etcd')" = 2
zraftd --name plain --listen 127.0.0.1:7101 --data plain --etcd-listen none &
export ZRAFT_HOSTS=n1.example:7101
zraft --timeout 20 create kv plain@n1.example:7101 --backend rocksdb
zraft put greeting hello
test "$(zraft get greeting)" = hello
END

# The wheel, in an empty environment on each Debian. pip fetches only what the wheel names.
for system in bookworm trixie; do
  new_system "$system"
  add_toolchain
  inside env <<'END'
rm /etc/ld.so.conf.d/00-toolchain.conf
ldconfig
/usr/local/bin/python3 -m venv /root/empty
END
  "$source_dir/build/venv/bin/pip" --quiet download --only-binary :all: --dest "$root/root/wheels" \
    "$packages"/zraft-*.whl
  python_counter 7101 >"$root/root/counter.py"
  inside unshare --net <<'END'
ip link set lo up
cd /root
! command -v cc || exit 1
empty/bin/pip --quiet install --no-index wheels/*.whl
test "$(empty/bin/python counter.py 1)" = 1
test "$(empty/bin/python counter.py 1)" = 2
empty/bin/zraft certs create certs n1
END
done

# The last RUN of the Dockerfile, and the words of ENTRYPOINT and CMD in its last stage and in the stage etcd.
new_system "$release"
lines=$(sed -z 's/\\\n//g' "$source_dir/deploy/Dockerfile")
sed -n 's/^RUN --mount=[^ ]* //p' <<<"$lines" | inside env >/dev/null
start_of() { sed -n "/^FROM $1\$/,/^\$/ s/^ENTRYPOINT\|^CMD//p" <<<"$lines" | tr -d '[],"\n'; }
directory=$(sed -n 's/^WORKDIR //p' <<<"$lines")
inside "${alone[@]}" env start="$(start_of 'programs AS etcd')" directory="$directory" <<'END'
. /root/in_place.sh
mkdir -p "$directory" && cd "$directory"
$start &
eventually /usr/local/bin/etcdctl endpoint health
etcdctl put new value
has_value new
test -d /var/lib/etcd/default.etcd/member/zraft
END
inside unshare --net env start="$(start_of programs)" <<'END'
ip link set lo up
cd /root
zraft certs create certs n1
install -D -o zraft -m 400 -t /etc/zraft/certs certs/ca.crt certs/n1.crt certs/n1.key
runuser -u zraft -- $start 2>/root/log &
export ZRAFT_HOSTS=127.0.0.1:7101
export ZRAFT_TLS_CA=certs/ca.crt ZRAFT_TLS_CERT=certs/client.crt ZRAFT_TLS_KEY=certs/client.key
zraft --timeout 20 create kv n1@127.0.0.1:7101
zraft put greeting hello
kill $!
wait $! || true
END
echo "packages_test: 6 passed, 0 failed"
