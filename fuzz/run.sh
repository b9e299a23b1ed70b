#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# fuzz/run.sh SECONDS [NAME...]: runs all fuzzers, or the named ones (for example `frame`), for SECONDS each. They start
# with the inputs in fuzz/corpus and those of earlier runs. Prints the last line of each fuzzer, and a total. Writes
# only to the build directory: found/<name> has inputs that reached new code, findings/ has inputs that revealed a bug.
# FUZZ_BUILD names another build directory, FUZZ_SEED the seed of the mutations (default: a new one). Exit status: 0 no
# bug found, 1 a bug was found, 2 nothing to run.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || { echo "usage: fuzz/run.sh SECONDS [NAME...]" >&2; exit 2; }
seconds=$1
shift
build=${FUZZ_BUILD:-build/fuzz}
[[ $seconds =~ ^[1-9][0-9]*$ ]] || { echo "fuzz/run.sh: \"$seconds\" is not a positive number of seconds" >&2; exit 2; }

# Long inputs make a fuzzer slow. Only the log and the files *.snap of etcd need them.
length_max() {
  case $1 in
    wal | etcd_snap) echo 16384 ;;
    *) echo 4096 ;;
  esac
}

names=("$@")
if [ ${#names[@]} -eq 0 ]; then
  for program in "$build"/bin/*_fuzz; do
    [ -x "$program" ] && names+=("$(basename "$program" _fuzz)")
  done
fi
[ ${#names[@]} -gt 0 ] || { echo "fuzz/run.sh: no fuzzers in $build/bin; build them with make fuzz" >&2; exit 2; }

total=0
failed=()
for name in "${names[@]}"; do
  [ -x "$build/bin/${name}_fuzz" ] || { echo "fuzz/run.sh: there is no $build/bin/${name}_fuzz" >&2; exit 2; }
  found=$build/found/$name
  findings=$build/findings/$name
  log=$build/findings/$name.log
  rm -rf "$findings"
  mkdir -p "$found" "$findings"
  # An allocation above 64 MiB, more than 1 GiB of memory, or an input that takes 10 s counts as a bug, too.
  if "$build/bin/${name}_fuzz" -max_total_time="$seconds" -max_len="$(length_max "$name")" -rss_limit_mb=1024 \
    -malloc_limit_mb=64 -timeout=10 -seed="${FUZZ_SEED:-0}" -print_final_stats=1 -artifact_prefix="$findings/" \
    "$found" "fuzz/corpus/$name" >"$log" 2>&1; then
    printf '%-12s %s\n' "$name" "$(grep -a '^Done ' "$log" | tail -n 1)"
  else
    failed+=("$name")
    printf '%-12s FOUND: %s\n' "$name" "$(grep -aE 'CHECK failed|runtime error|^SUMMARY|ERROR:' "$log" | head -n 1)"
    for input in "$findings"/*; do
      [ -f "$input" ] || continue
      printf '%-12s see %s; repeat it with: %s %s\n' "" "$log" "$build/bin/${name}_fuzz" "$input"
    done
  fi
  runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")
  total=$((total + ${runs:-0}))
done

if [ ${#failed[@]} -gt 0 ]; then
  echo "${#names[@]} fuzzers, $total executions: findings in ${failed[*]}; the inputs are in $build/findings"
  exit 1
fi
echo "${#names[@]} fuzzers, $total executions, nothing found"
