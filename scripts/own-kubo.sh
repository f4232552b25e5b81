#!/usr/bin/env bash
# The Kubo of `ptwop-start --with-kubo`, which sources this file. It needs `say`, `$ipfs`, `$helpers`, `$launcher` and `$stopping`.
# shellcheck disable=SC2154

kubo_pid='' kubo_private='' kubo_network=''
# Runs a command that gets SIGTERM when this shell ends, even by SIGKILL.
tied=(setpriv --pdeathsig TERM)

# prepare_kubo DATA [--private]: locks Kubo's repository in the data folder, creating it if necessary.
prepare_kubo() {
  local lock
  export IPFS_PATH=$1/kubo
  mkdir -p "${1%/*}/"
  (umask 077 && mkdir -p "$IPFS_PATH")
  # Kubo inherits the lock.
  exec {lock}<"$IPFS_PATH"
  if ! flock --nonblock "$lock" && ! await_previous_kubo "$1" "$lock"; then
    say "ptwop-start: another $launcher is using $1. Stop it, or choose another folder with --data."
    exit 73
  fi
  "$helpers/kubo-init" "$ipfs" "${@:2}"
  kubo_network="Its Kubo is private: it contacts only the members of your channels."
  "$helpers/kubo-init" "$ipfs" --private &>/dev/null ||
    kubo_network="Its Kubo is not private, and joins the public IPFS network. --with-kubo=private says how to change that."
  kubo_port=$("$ipfs" config Addresses.Swarm | sed -n '/\/tcp\//{s,.*/tcp/\([0-9]*\).*,\1,p;q}')
  # Kubo sets SO_REUSEPORT, so two of them would share a port in silence, and each would get some of the other's connections.
  if grep -Eqs ":$(printf %04X "${kubo_port:-0}") 0+:0000 0A " /proc/net/tcp{,6}; then
    say "ptwop-start: Kubo's port $kubo_port is in use, so nothing was started. Stop the program that uses it,"
    say "such as your ipfs.service, or change Addresses.Swarm in $IPFS_PATH/config."
    exit 73
  fi
  rm -f "$IPFS_PATH/api"  # left by a Kubo that was killed
}

# await_previous_kubo DATA LOCK: after `ptwopctl system stop`, Kubo outlasts the daemon for a moment. Fails if a daemon runs.
await_previous_kubo() {
  (umask 077 && flock --nonblock "$1/LOCK" true) || return
  say "Waiting for the previous Kubo to stop."
  flock --wait 60 "$2"
}

# Returns once Kubo's API responds, or `$stopping` is set. PTWOP_KUBO is then the API's address.
start_kubo() {
  # Only this user can enter the socket's folder. The data folder's path could be too long for a socket.
  kubo_private=$(mktemp -d /tmp/ptwop-kubo.XXXXXX)
  export PTWOP_KUBO=/unix$kubo_private/api
  trap stop_kubo EXIT
  # In a session of its own, Ctrl-C does not reach it, so it outlasts the daemon.
  setsid "${tied[@]}" "$ipfs" --api "$PTWOP_KUBO" daemon --migrate --enable-gc >"$IPFS_PATH/log" 2>&1 &
  kubo_pid=$!
  until [[ -e $IPFS_PATH/api ]] || $stopping; do
    kubo_runs || kubo_failed
    sleep 0.1 || true
  done
}

kubo_runs() { kill -0 "$kubo_pid" 2>/dev/null; }

kubo_failed() {
  tail -n 15 "$IPFS_PATH/log" >&2
  say "ptwop-start: Kubo has exited, so ptwopd is not running either. Your data is kept. See $IPFS_PATH/log, then run this command again."
  exit 1
}

# Another Ctrl-C interrupts `wait`, and a second SIGTERM makes Kubo exit at once.
stop_kubo() {
  while kubo_runs; do
    kill -TERM "$kubo_pid" 2>/dev/null || true
    wait "$kubo_pid" || true
  done
  rm -rf "$kubo_private"
}

introduce_kubo() {
  say "$kubo_network"
  say "Other machines reach its Kubo on port $kubo_port (TCP and UDP). To run Kubo's own commands:"
  say "  IPFS_PATH=$(printf %q "$IPFS_PATH") $(printf %q "$ipfs") id"
}
