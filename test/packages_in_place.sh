# SPDX-License-Identifier: Apache-2.0
#
# Functions for the scripts that test/packages_test.sh runs inside its systems, with sh.
ip link show lo | grep -q UP || ip link set lo up

eventually() (
  set +x
  deadline=$(($(date +%s) + 60))
  until "$@" 2>/root/last_try; do
    [ "$(date +%s)" -lt $deadline ] || { cat /root/last_try && exit 1; }
  done
)

lacks() { [ "$(grep -cE "$1" "$2")" = 0 ]; }

has_value() { [ "$(etcdctl get "$1" --print-value-only)" = value ]; }

# Makes the scripts of packages believe that systemd runs. Their commands for it go to /root/systemctl.
note_calls_of_systemctl() {
  rm /usr/sbin/policy-rc.d
  mkdir -p /run/systemd/system
  mv /usr/bin/systemctl /root/real_systemctl
  install /dev/stdin /usr/bin/systemctl <<'END'
#!/bin/sh
echo "$*" >>/root/systemctl
case "$*" in
  *preset* | *enable*) exec /root/real_systemctl --root=/ "$@" ;;
esac
END
}

# Starts the service in this file as systemd does, with its variables and its user, and waits for its READY=1.
start_unit() {
  grep -x Type=notify "$1"
  rm -f /run/notify
  socat -u UNIX-RECV:/run/notify,mode=666 CREATE:/root/notified &
  receiver=$!
  eventually test -S /run/notify -a -e /root/notified
  (
    export NOTIFY_SOCKET=/run/notify $(sed -n "s/^Environment=//p" "$1" | sed "s/%H/$(uname -n)/")
    settings=$(sed -n 's/%p/etcd/; s/^EnvironmentFile=-//p' "$1")
    set -a
    [ ! -e "$settings" ] || . "$settings"
    user=$(sed -n 's/^User=//p' "$1")
    eval exec setpriv --reuid "$user" --regid "$user" --init-groups "$(sed -n 's/^ExecStart=//p' "$1")"
  ) &
  service=$!
  eventually grep -q READY=1 /root/notified
  kill $receiver
  wait $receiver || true
  rm /root/notified
}

# For systemd, the end by this signal is a success too.
stop_unit() {
  kill $service
  wait $service || [ $? = 143 ]
}
