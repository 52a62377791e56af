#!/usr/bin/env bash
# ./dev bench typed: counts the instructions of all threads for one command of a counter with one member, as bytes and as
# a typed command. The count does not include the kernel. It is the difference between two runs of different lengths.
# Then measures the CPU time, which includes the kernel, as the median of 9 runs.
set -euo pipefail
cd "$(dirname "$0")/../../.."

scripts/dev/build release bench_typed
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
port=$(PYTHONPATH=scripts python3 -c 'from lib.ports import free_port; print(free_port())')

instructions() {
  valgrind --tool=callgrind --callgrind-out-file=/dev/null build/bin/bench_typed "$1" "$work/$1$2" "127.0.0.1:$port" "$2" 2>&1 |
    awk '/Collected/ { print $NF }'
}
for kind in bytes typed; do
  declare "$kind=$((($(instructions $kind 110000) - $(instructions $kind 10000)) / 100000))"
done
echo "instructions for one command: $bytes as bytes, $typed typed ($((100 * (typed - bytes) / bytes)) % more)"

TIMEFORMAT='%U %S'
for round in $(seq 9); do
  for kind in bytes typed; do
    { time build/bin/bench_typed $kind "$work/$kind-$round" "127.0.0.1:$port" 500000; } 2>&1 |
      awk '{ print ($1 + $2) * 2000 }' >>"$work/$kind"
    rm -r "${work:?}/$kind-$round"
  done
done
bytes=$(sort -n "$work/bytes" | sed -n 5p) typed=$(sort -n "$work/typed" | sed -n 5p)
echo "CPU time for one command: $bytes ns as bytes, $typed ns typed ($((100 * (typed - bytes) / bytes)) % more)"
