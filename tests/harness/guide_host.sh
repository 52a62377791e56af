# Replaces the system commands of the operator's guide, so that a folder can act as a host (guide.py).
# The folder is the working directory, and its name is the host's address.
# shellcheck shell=bash

apt-get() { :; }
chown() { :; }

scp() {
  local target=${*: -1}
  target=${target#root@}
  cp "${@:1:$#-1}" "../${target%%:*}/${target#*:}"
}

# The server or the recorder holds a lock on the file `pid` as long as it runs.
is_running() { ! flock -n pid true; }

# shellcheck disable=SC2120  # the tests pass a signal
stop_server() {
  if is_running; then
    kill "$@" "$(cat pid)" || true  # a removed member ends by itself
    flock pid true
  fi
}

# Returns when the member serves clients, like a unit with Type=notify.
start_server() {
  (
    flock 9
    set -a
    export ETCD_DATA_DIR=$PWD/var/lib/quorate/default
    . etc/default/quorate
    exec quorate serve &
    echo $! >&9
  ) 9>pid >journal 2>&1
  until grep -q 'ready to serve client requests' journal; do
    is_running || { cat journal && return 1; }
    sleep 0.05
  done
}

# A reader keeps the recorder in another terminal, and types so slowly that the backup has caught up.
quorate() {
  if [[ $1 == backup && $2 == run ]]; then
    start_recorder "$@"
    return
  fi
  if [[ $1 == backup ]] && is_running; then
    wait_for_recorder "$3"
  fi
  command quorate "$@"
}

start_recorder() {
  stop_server
  (
    flock 9
    exec quorate "$@" &
    echo $! >&9
  ) 9>pid >journal 2>&1
  wait_for_recorder "$3"
}

# Returns at once if the cluster is down.
wait_for_recorder() {
  local revision
  revision=$(command quorate ctl get any -w fields 2>&1 | sed -n 's/^"Revision" : //p')
  until [[ ! $revision ]] || command quorate backup list "$1" 2>&1 | tail -n 1 | grep -q " to $revision$"; do
    is_running || { cat journal && return 1; }
    sleep 0.05
  done
}

systemctl() {
  case $* in
    'start quorate' | 'enable --now quorate') is_running || start_server ;;
    'stop quorate' | 'disable --now quorate') stop_server ;;
    'restart quorate') stop_server && start_server ;;
    *) echo "guide_host.sh does not know: systemctl $*" && return 1 ;;
  esac
}

journalctl() { cat journal; }
