# Functions for benchmarks that send requests to a cluster of three members with h2load.
# shellcheck shell=bash
work=$(mktemp -d)
members=()
trap 'stop_cluster; rm -rf "$work"' EXIT
mapfile -t ports < <(PYTHONPATH=scripts python3 -c 'from lib.ports import free_ports; print(*free_ports(6), sep="\n")')

# Framed requests: a put of 256 bytes under the key `/key/00000000001`, and a read of this key.
{ printf '\0\0\0\1\025\012\020/key/00000000001\022\200\002'; printf 'v%.0s' {1..256}; } >"$work/Put"
printf '\0\0\0\0\022\012\020/key/00000000001' >"$work/Range"

# Starts each member with the given command. Sets `members` to the process ids, `leader` to the number of the leader, and
# `endpoint` to its URL.
start_cluster() {
  local i cluster='' client
  for i in 0 1 2; do cluster+="m$i=http://127.0.0.1:${ports[i]},"; done
  for i in 0 1 2; do
    client=http://127.0.0.1:${ports[i + 3]}
    "$@" --name "m$i" --data-dir "$work/m$i" --initial-cluster "${cluster%,}" \
      --listen-peer-urls "http://127.0.0.1:${ports[i]}" --initial-advertise-peer-urls "http://127.0.0.1:${ports[i]}" \
      --listen-client-urls "$client" --advertise-client-urls "$client" >"$work/log$i" 2>&1 &
    members+=($!)
  done
  for _ in $(seq 600); do
    for leader in 0 1 2; do
      endpoint=http://127.0.0.1:${ports[leader + 3]}
      ! curl -s "$endpoint/metrics" | grep '^etcd_server_is_leader 1' >/dev/null || return 0
    done
    sleep 0.2
  done
  cat "$work"/log* >&2
  exit 1
}

# Stops the members, and deletes their data.
stop_cluster() {
  kill "${members[@]}" 2>/dev/null || true
  wait
  members=()
  rm -rf "$work"/m?
}

# Sends $2 requests of the method $1 to the leader, over $3 connections with $3 concurrent calls on each (default: 1).
ask() {
  h2load -t1 -c"${3:-1}" -m"${3:-1}" -n "$2" -d "$work/$1" -H 'content-type: application/grpc' -H 'te: trailers' \
    "$endpoint/etcdserverpb.KV/$1" >"$work/load"
  grep -q "$2 succeeded, 0 failed, 0 errored" "$work/load" || { cat "$work/load" >&2; exit 1; }
}
