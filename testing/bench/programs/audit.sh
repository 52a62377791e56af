#!/usr/bin/env bash
# ./dev bench audit: counts the instructions that three members need together for one read and one put, without and with
# a record of each request in the audit log. Ten connections have ten concurrent calls each, and the store has 10,000 keys.
# The count does not include the kernel. The results are the medians of nine loads.
set -euo pipefail
cd "$(dirname "$0")/../../.."

scripts/dev/build release quorate >/dev/null
source testing/bench/programs/cluster.sh
requests=2000

fill_store() {
  local value first
  value=$(printf 'v%.0s' {1..256})
  for first in $(seq 0 100 9900); do
    { echo; seq -f "put /key/%011.0f $value" "$first" $((first + 99)); echo; echo; } |
      build/quorate ctl --endpoints "$endpoint" --command-timeout 1m txn >/dev/null
  done
}

# Prints the instructions of all members for one request of the method $1.
count() {
  # Empties RocksDB's memtable, because the cost of an access to a large memtable is random.
  build/quorate ctl --endpoints "$endpoint" --command-timeout 1m defrag --cluster >/dev/null
  ask "$1" 200 10
  rm -f "$work"/callgrind.*
  for member in "${members[@]}"; do callgrind_control --zero "$member" &>/dev/null; done
  ask "$1" $requests 10
  for member in "${members[@]}"; do callgrind_control --dump "$member" &>/dev/null; done
  awk -v n=$requests '/^totals:/ { sum += $2 } END { printf "%d\n", sum / n }' "$work"/callgrind.*
}

declare -A instructions
for prefix in '' /key/; do
  start_cluster valgrind --tool=callgrind --callgrind-out-file="$work/callgrind.%p" build/quorate serve \
    --election-timeout 5000 --heartbeat-interval 500 --audit-log "$work/audit" ${prefix:+--audit-keys "$prefix"}
  fill_store
  for method in Range Put; do
    instructions[$method$prefix]=$(for _ in {1..9}; do count $method; done | sort -n | sed -n 5p)
  done
  stop_cluster
done
for method in Range Put; do
  awk -v name=$method -v plain="${instructions[$method]}" -v audited="${instructions[$method/key/]}" 'BEGIN {
    printf "instructions for one %s: %d, and %d with a record (the record is %.1f %% of them)\n", name, plain, audited,
      100 - 100 * plain / audited }'
done
