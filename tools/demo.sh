#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# `make demo` runs a replicated key-value store on three nodes on this machine. It kills the leader, and the others
# continue. The members write snapshots and truncate their logs. A node loses its disk, and returns by itself. A fourth
# node joins from a snapshot, and another one leaves. Deleted keys return from a continuous backup. The nodes run until
# Ctrl-C. Each step is checked, with a deadline.
#
#   ONCE=1    end after the last step, with status 0, or 1 and a message if a step failed
#   PORTS=N   the nodes listen on N to N+3 of 127.0.0.1, and their dashboards on N+1000 to N+1003. Default: 7101, or
#             the next free one of 7201, 7301, ..., so that the demo runs beside other nodes
#   DATA=DIR  data directory of the nodes (default ./demo-data, or ./demo-data-7201 with that port); it must not exist,
#             unless the demo created it
#             The etcd ports are 2379, 2479, 2579 and 2679, so that etcdctl finds the first without an option. Where
#             another program has one of them, the node runs without it.
#   BIN=DIR   directory of zraftd and zraft (default build/release/bin)
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

bin=${BIN:-build/release/bin}
patience=15 # seconds that any one step may take
declare -A pid=()
nodes=(n1 n2 n3)
newcomer=n4
# Small, so that the demo shows snapshots. The default is 100000 entries.
settings=(--max_log_count 500 --log_bytes_retained 4K)

port_of() { echo $((first_port + ${1#n} - 1)); }
address_of() { echo "127.0.0.1:$(port_of "$1")"; }
peer_of() { echo "$1@$(address_of "$1")"; }
etcd_of() { echo "127.0.0.1:$((2379 + (${1#n} - 1) * 100))"; } # 2379 is where clients look first
dashboard_of() { echo "http://127.0.0.1:$(($(port_of "$1") + 1000))"; }
settings_of() {
  local first=n1=http://$(address_of n1),n2=http://$(address_of n2),n3=http://$(address_of n3)
  echo "${settings[*]}" "$([[ $1 == "$newcomer" ]] || echo "--initial_cluster $first")"
}
say() { printf '\n== %s\n' "$*"; }
milliseconds() { echo $(($(date +%s%N) / 1000000)); }

fail() {
  printf '\ndemo: FAILED: %s\n' "$*" >&2
  for node in "${nodes[@]}"; do
    [[ -s $data/$node.log ]] && { echo "--- the last lines of $data/$node.log" && tail -n 5 "$data/$node.log"; } >&2
  done
  exit 1
}

is_running() { [[ -n ${pid[$1]:-} ]] && kill -0 "${pid[$1]}" 2>/dev/null; }
answers() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# used_port N: prints the first port in use of those that nodes on N to N+3 need. Fails if all are free.
used_port() {
  local port
  for port in "$1" $(($1 + 1)) $(($1 + 2)) $(($1 + 3)); do
    answers "$port" && echo "$port" && return
    answers $((port + 1000)) && echo $((port + 1000)) && return
  done
  return 1
}
first_free_port() {
  local port
  for port in {7101..7901..100}; do used_port "$port" >/dev/null || break; done
  echo "$port"
}

# until_true WHAT COMMAND...: repeats the command until it succeeds. Fails at the deadline.
until_true() {
  local what=$1 end=$(($(milliseconds) + patience * 1000))
  shift
  until "$@"; do
    (($(milliseconds) < end)) || fail "$what (waited $patience s)"
    sleep 0.05
  done
}

stop_all() {
  trap - EXIT INT TERM
  for node in "${!pid[@]}"; do kill -TERM "${pid[$node]}" 2>/dev/null; done
  local end=$(($(milliseconds) + 5000))
  for node in "${!pid[@]}"; do
    while is_running "$node" && (($(milliseconds) < end)); do sleep 0.05; done
    kill -KILL "${pid[$node]}" 2>/dev/null
    wait "${pid[$node]}" 2>/dev/null
  done
}

start() {
  local node=$1
  "$bin/zraftd" --name "$node" --listen "$(address_of "$node")" --data "$data/$node" \
    --etcd_listen "$(etcd_of "$node")" $(settings_of "$node") \
    >>"$data/$node.log" 2>&1 &
  pid[$node]=$!
  until_true "$node did not begin to listen on $(address_of "$node")" listens_or_died "$node"
}
listens_or_died() {
  is_running "$1" || fail "$1 ended instead of listening on $(address_of "$1")"
  answers "$(port_of "$1")"
}

# Prints the command as a user would type it, then runs it.
run() {
  local word
  printf '$ zraft'
  for word; do [[ $word == *[[:space:]]* ]] && printf ' "%s"' "$word" || printf ' %s' "$word"; done
  printf '\n'
  "$bin/zraft" "$@"
}

# status COLUMN NODE: prints one cell of the table of `zraft status`.
status() {
  "$bin/zraft" status 2>/dev/null | awk -v column="$1" -v node="$2" '
    NR == 1 { for (i = 1; i <= NF; i++) at[tolower($i)] = i; next }
    at[column] && index($0, node "@") { print $at[column]; exit }'
}
leader() {
  for node in "${nodes[@]}"; do [[ $(status role "$node") == leader ]] && echo "$node" && return; done
  return 1
}
# member_count: prints the number of members, as the leader knows it.
member_count() { "$bin/zraft" members kv 2>/dev/null | awk 'NR > 1' | wc -l; }
has_members() { [[ $(member_count) == "$1" ]]; }
# has_leader: sets `leading`, because the next question may meet an election.
has_leader() { leading=$(leader); }
has_vote() { [[ $(status role "$1") =~ ^(leader|follower)$ ]]; }
has_caught_up() {
  local chief behind
  chief=$(status applied "$(leader)") behind=$(status applied "$1")
  [[ -n $chief && $chief == "$behind" && $chief == $(status commit "$1") ]]
}
# has_snapshot NODE: true if the node has a snapshot and has removed the start of its log.
has_snapshot() { [[ $(status snapshot "$1") =~ ^[1-9] && $(status first "$1") -gt 1 ]]; }
expect_value() {
  local key=$1 wanted=$2 found
  found=$(run get "$key" | tee -a /dev/stderr | tail -n 1) || true
  [[ $found == "$wanted" ]] || fail "get $key gave '$found', not '$wanted'"
}

prepare() {
  for program in zraftd zraft; do
    [[ -x $bin/$program ]] || fail "$bin/$program does not exist; build it with \`make demo\`"
  done
  if port=$(used_port "$first_port"); then
    fail "port $port of 127.0.0.1 is in use; stop the program that uses it, or choose other ports with PORTS=N"
  fi
  if [[ -e $data && ! -e $marker ]]; then
    fail "$data was not created by the demo; move it away, or use another directory: make demo DATA=demo-data-2"
  fi
  rm -rf "$data"
  mkdir -p "$data" && touch "$marker" || fail "cannot create the directory $data"
}

trap 'exit 130' INT TERM
trap stop_all EXIT
first_port=${PORTS:-$(first_free_port)}
data=${DATA:-demo-data}
if [[ -z ${PORTS:-} && $first_port != 7101 ]]; then
  echo "demo: port 7101 or one after it is in use, so the nodes use ports from $first_port on"
  data=${DATA:-demo-data-$first_port} # another demo may use demo-data
fi
marker=$data/.made-by-zraft-demo
prepare
ZRAFT_HOSTS=$(IFS=,; echo "$(address_of n1),$(address_of n2),$(address_of n3)")
export ZRAFT_HOSTS ZRAFT_GROUP=kv

say "Start three nodes on this machine, with data in $data/"
for node in "${nodes[@]}"; do
  start "$node"
  echo "$node listens on $(address_of "$node"), process ${pid[$node]}"
done

say "They form the group kv by themselves, because their setting initial_cluster names all three"
for node in "${nodes[@]}"; do until_true "$node has no vote" has_vote "$node"; done
until_true "no leader was elected" has_leader
run members kv || fail "no members"

say "Write and read"
run put greeting hello || fail "the first write did not succeed" # not used again: README.md writes it meanwhile
run put colour blue || fail "the second write did not succeed"
expect_value colour blue
"$bin/zraft" store kv | grep -q '(counted)' || fail "the group does not count its revisions"

until_true "no leader is shown" has_leader
chief=$leading
say "Kill the leader, $chief (process ${pid[$chief]})"
kill -KILL "${pid[$chief]}"
wait "${pid[$chief]}" 2>/dev/null
begin=$(milliseconds)
run put news "$chief was killed" || fail "no write succeeded after the leader was killed"
echo "written $(($(milliseconds) - begin)) ms after the kill, including the start of the command"
echo "the earlier writes still exist:"
expect_value news "$chief was killed"
expect_value colour blue
until_true "no other leader is shown" has_leader
echo "$leading leads now"

say "Restart $chief"
start "$chief"
until_true "$chief did not catch up" has_caught_up "$chief"
echo "$chief has applied all entries of the leader"

say "Write many keys: the members write snapshots and truncate their logs"
run bench --op mixed --seconds 1 --clients 16 --keys 1000 || fail "the bench did not succeed"
if grep -qs '^ZRAFT_QUICK:BOOL=ON' "$bin/../CMakeCache.txt"; then
  echo "These programs were built quickly, and are slow. make build makes the fast ones."
fi
for node in "${nodes[@]}"; do until_true "$node has no snapshot" has_snapshot "$node"; done
run snapshot take kv || fail "no snapshot was taken"
run status || fail "no status"

say "Kill n3, and delete its data: it joins again by itself, and votes when it has caught up"
kill -KILL "${pid[n3]}"
wait "${pid[n3]}" 2>/dev/null
rm -r "${data:?}/n3" || fail "cannot delete the data of n3"
start n3
until_true "n3 did not get its vote back" has_vote n3
until_true "n3 did not catch up" has_caught_up n3
grep -o 'this node joins .*' "$data/n3.log" | tail -n 1
expect_value colour blue

say "Add a fourth node, $newcomer: it fetches a snapshot, because the log no longer has all entries"
start "$newcomer"
nodes+=("$newcomer")
ZRAFT_HOSTS+=,$(address_of "$newcomer")
run add kv "$(peer_of "$newcomer")" || fail "$newcomer was not added"
until_true "$newcomer did not catch up" has_caught_up "$newcomer"
installed=$(grep -o 'has installed the snapshot up to .*' "$data/$newcomer.log") || fail "$newcomer got no snapshot"
echo "$newcomer $installed"
until_true "no leader is shown" has_leader
leaving=$leading
if [[ $leaving == n1 ]]; then # n1 stays, because the commands in README.md use it
  "$bin/zraft" transfer kv "$(peer_of n2)" || fail "n2 did not take over the leadership"
  leaving=n2
fi
say "Remove $leaving, the current leader"
run remove kv "$(peer_of "$leaving")" || fail "$leaving was not removed"
until_true "no leader is shown" has_leader
until_true "the group does not have 3 members" has_members 3
run members kv || fail "no members"
run put news "$leaving has left" || fail "no write succeeded after $leaving was removed"
expect_value news "$leaving has left"
expect_value colour blue

say "Write a key that is deleted when its session ends, and watch it"
# begin OUTPUT COMMAND...: runs the command in the background until the demo ends.
begin() {
  local output=$1
  shift
  printf '$ zraft %s &\n' "$*"
  "$bin/zraft" "$@" >"$output" 2>&1 &
}
begin "$data/watch.txt" --output json watch --prefix who/
watching=$!
pid[watch]=$watching
until_true "the watch was not set" grep -q watching "$data/watch.txt"
begin "$data/elect.txt" elect who "the owner" --session-timeout 2
owner=$!
pid[owner]=$owner
until_true "nobody was elected" grep -q 'is elected' "$data/elect.txt"
run scan who/ || fail "no scan"
echo "Kill the owner of the key (process $owner)"
kill -KILL "$owner"
wait "$owner" 2>/dev/null
until_true "the key was not deleted with its session" grep -q '"expired":true' "$data/watch.txt"
[[ $("$bin/zraft" count who/) == 0 ]] || fail "the key was not deleted with its session"
echo "The key is deleted, and the watch reports it:"
tail -n 1 "$data/watch.txt"
kill "$watching"

say "Archive every write, delete keys by mistake, and get them back"
begin "$data/archiver.log" backup "$data/archive" --continuous
archiver=$!
pid[archiver]=$archiver
until_true "the archive has no full backup" grep -q 'can be restored' "$data/archiver.log"
run put colour green || fail "the write before the mistake did not succeed"
moment=$(date '+%F %T.%3N')
sleep 0.1
run del colour && run del news || fail "the keys were not deleted"
kill "$archiver"
wait "$archiver" || fail "the archiver did not stop in order"
unset "pid[archiver]"
run backup inspect "$data/archive" || fail "the archive is damaged"
run restore "$data/archive" --group before --from kv --at "$moment" "$(peer_of n1)" || fail "nothing was restored"
for key in colour news; do
  run put "$key" "$("$bin/zraft" --group before get "$key")" || fail "$key was not written again"
done
run destroy before || fail "the restored group was not destroyed"
expect_value colour green
expect_value news "$leaving has left"

say "Show the nodes"
run status || fail "no status"

if [[ -n ${ONCE:-} ]]; then
  printf '\ndemo: all steps succeeded\n'
  exit 0
fi
until_true "no leader is shown" has_leader
cat <<END

== Try it yourself, in another terminal
export ZRAFT_HOSTS=$ZRAFT_HOSTS
$bin/zraft put KEY VALUE
$bin/zraft get KEY
$bin/zraft scan '' --limit 10
$bin/zraft status
$bin/zraft members kv
$bin/zraft store kv
$bin/zraft delete-copy kv $(peer_of "$leaving")   # delete the data that $leaving still has
$bin/zraft add kv $(peer_of "$leaving")           # add it again
$bin/zraft transfer kv
kill -9 ${pid[$leading]}        # kill the leader, $leading, and continue to write
Clients of etcd see the same keys:
ETCDCTL_API=3 etcdctl --endpoints $(etcd_of n1) get greeting
curl http://$(etcd_of n1)/v3/kv/range -d '{"key": "$(printf greeting | base64)"}'
The logs of the nodes are in $data/n*.log. Stop the demo with Ctrl-C.

Dashboard: $(dashboard_of "$leading")
END
have_nodes() {
  for node in "${nodes[@]}"; do [[ -n ${pid[$node]:-} ]] && return; done
  return 1
}
while have_nodes; do
  wait -n
  for node in "${nodes[@]}"; do
    [[ -n ${pid[$node]:-} ]] || continue
    is_running "$node" && continue
    unset "pid[$node]"
    printf '%s has stopped; restart it with: %s\n' "$node" \
      "$bin/zraftd --name $node --listen $(address_of "$node") --data $data/$node $(settings_of "$node")"
  done
done
echo "All nodes have stopped."
