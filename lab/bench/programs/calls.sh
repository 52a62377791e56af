#!/usr/bin/env bash
# ./dev bench calls: measures what one put and one read cost a cluster of three members, while one client sends one
# request at a time. It prints the leader's system calls and context switches, the CPU time of all members, and the
# threads of an idle member. CALLS_BINARY is the server (default: build/quorate), CALLS_REQUESTS the number of requests
# (default: 3000). CALLS_DETAILS=1 also prints the most frequent system calls.
# shellcheck disable=SC2012
set -euo pipefail
cd "$(dirname "$0")/../../.."

binary=${CALLS_BINARY:-build/quorate}
requests=${CALLS_REQUESTS:-3000}
[[ -n ${CALLS_BINARY:-} ]] || scripts/dev/build release quorate >/dev/null
source lab/bench/programs/cluster.sh

switches() { cat /proc/"$1"/task/*/status | awk '/ctxt_switches/ { sum += $2 } END { print sum }'; }
# Prints the CPU time of all members in clock ticks.
cpu() {
  for member in "${members[@]}"; do cut -d' ' -f14,15 "/proc/$member/stat"; done | awk '{ sum += $1 + $2 } END { print sum }'
}

start_cluster "$binary" serve
# An idle client from a second address, as in a real network. It ends when the cluster stops.
curl -s --interface 127.0.0.2 -d '{"create_request": {"key": "aWRsZQ=="}}' "$endpoint/v3/watch" >/dev/null &
sleep 12  # until the threads have ended that only the start needs
process=${members[leader]}
echo "threads of an idle member: $(ls "/proc/$process/task" | wc -l)" \
  "($(cat /proc/"$process"/task/*/comm | sort | uniq -c | awk '{ printf "%s%s %s", sep, $1, $2; sep = ", " }'))"
printf '%8s %14s %18s %22s\n' '' 'system calls' 'context switches' 'CPU of all members, us'
for method in Put Range; do
  ask "$method" 500
  before=$(switches "$process") ticks=$(cpu)
  ask "$method" "$requests"
  after=$(switches "$process") ticks=$(($(cpu) - ticks))
  strace -f -c -o "$work/calls" -p "$process" 2>/dev/null &
  tracer=$!
  sleep 1
  ask "$method" "$requests"
  kill -INT "$tracer"
  wait "$tracer" || true
  awk -v name="$method" -v n="$requests" -v switches=$((after - before)) -v ticks="$ticks" -v hz="$(getconf CLK_TCK)" \
    '$NF == "total" {
      printf "%8s %14.1f %18.1f %22.0f\n", name, $4 / n, switches / n, ticks / hz * 1e6 / n }' "$work/calls"
  [[ -z ${CALLS_DETAILS:-} ]] || head -15 "$work/calls"
done
