#!/usr/bin/env bash
# The Kubo of `ptwop-start --with-kubo`, which sources this file. It needs `say`, `$ipfs`, `$helpers`, `$launcher` and `$stopping`.
#
# The daemon runs whether or not Kubo does. While Kubo is down, the file `failure` in its repository has the cause in its first line
# and the remedy in the second. `ptwopctl doctor` shows both.
# shellcheck disable=SC2154

kubo_pid='' kubo_folder='' kubo_options=() kubo_network='' kubo_port=''
kubo_started=0 kubo_pause=0 kubo_due=0 kubo_failure=''
# Runs a command that gets SIGTERM when this shell ends, even by SIGKILL.
tied=(setpriv --pdeathsig TERM)

# lock_kubo DATA [OPTION OF kubo-init]: locks Kubo's repository in the data folder.
lock_kubo() {
  local lock
  export IPFS_PATH=$1/kubo
  [[ $IPFS_PATH == /* ]] || IPFS_PATH=$PWD/$IPFS_PATH
  kubo_options=("${@:2}")
  mkdir -p "${1%/*}/"
  (umask 077 && mkdir -p "$IPFS_PATH")
  # Kubo inherits the lock.
  exec {lock}<"$IPFS_PATH"
  if ! flock --nonblock "$lock" && ! await_previous_kubo "$1" "$lock"; then
    say "ptwop-start: another $launcher is using $1. Stop it, or choose another folder with --data."
    exit 73
  fi
}

# await_previous_kubo DATA LOCK: after `ptwopctl system stop`, Kubo outlasts the daemon for a moment. Fails if a daemon runs.
await_previous_kubo() {
  (umask 077 && flock --nonblock "$1/LOCK" true) || return
  say "Waiting for the previous Kubo to stop."
  flock --wait 60 "$2"
}

# Creates the repository if necessary, and starts Kubo. Otherwise sets `kubo_failure`, and returns an exit code.
spawn_kubo() {
  local said code=0
  kubo_started=$SECONDS
  said=$("$helpers/kubo-init" "$ipfs" --print ${kubo_options[@]+"${kubo_options[@]}"} 2>&1 </dev/null) || code=$?
  if ((code)); then
    kubo_failure=${said#kubo-init: }
    return "$code"
  fi
  [[ $said != *$'\n'* ]] || say "${said%$'\n'*}"
  read -r kubo_network kubo_port <<<"${said##*$'\n'}"
  # Kubo sets SO_REUSEPORT, so two of them would share a port in silence, and each would get some of the other's connections.
  if grep -Eqs ":$(printf %04X "${kubo_port:-0}") 0+:0000 0A " /proc/net/tcp{,6}; then
    kubo_failure="Kubo's port $kubo_port is in use, so Kubo was not started.
Stop the program that uses it, such as your ipfs.service, or change Addresses.Swarm in $IPFS_PATH/config.
If this folder is a restored copy and the original is running, start it with --kubo none instead."
    return 73
  fi
  rm -f "$IPFS_PATH/api" "$kubo_folder/api"  # left by a Kubo that was killed
  # In a session of its own, Ctrl-C does not reach it, so it outlasts the daemon.
  setsid "${tied[@]}" "$ipfs" --api "$PTWOP_KUBO" daemon --migrate --enable-gc >"$IPFS_PATH/log" 2>&1 &
  kubo_pid=$!
}

# Returns once Kubo's API responds, Kubo has failed, 30 s have passed, or `$stopping` is set. PTWOP_KUBO is the API's address.
# Exits if the port is in use, or if the repository is public against the user's choice.
start_kubo() {
  local code=0
  # Only this user can enter the socket's folder. The data folder's path could be too long for a socket.
  kubo_folder=$(mktemp -d /tmp/ptwop-kubo.XXXXXX)
  export PTWOP_KUBO=/unix$kubo_folder/api
  trap 'stop_kubo; rm -rf "$kubo_folder" "$IPFS_PATH/failure"' EXIT
  rm -f "$IPFS_PATH/failure"
  spawn_kubo || code=$?
  if ((code == 73 || code == 78)); then
    say "ptwop-start: $kubo_failure"
    exit "$code"
  fi
  while kubo_runs && [[ ! -e $IPFS_PATH/api ]] && ((SECONDS < kubo_started + 30)) && ! $stopping; do sleep 0.1 || true; done
  $stopping || kubo_runs || report_kubo_failure
}

kubo_runs() { kill -0 "$kubo_pid" 2>/dev/null; }

# Also schedules the next start. The pause grows to five minutes while Kubo keeps failing.
report_kubo_failure() {
  local cause code=0
  if [[ -n $kubo_pid ]]; then
    wait "$kubo_pid" 2>/dev/null || code=$?
    kubo_pid=''
    cause=$(grep -Eas -m 1 '^(Error|panic|fatal error):' "$IPFS_PATH/log") || cause="exit code $code"
    mv -f "$IPFS_PATH/log" "$IPFS_PATH/log.failed" || true
    kubo_failure="Kubo has exited (${cause:0:500}).
See $IPFS_PATH/log.failed. If one of Kubo's files is damaged, stop $launcher and run this command, which keeps the peer ID:
  $(printf '%q %q --repair=%q' "$helpers/kubo-init" "$ipfs" "$IPFS_PATH")"
  fi
  { head -n 1 <<<"$kubo_failure" && sed '1d; s/^ *//' <<<"$kubo_failure" | paste -s -d ' '; } >"$IPFS_PATH/failure" || true
  ((SECONDS < kubo_started + 300)) || kubo_pause=0
  kubo_pause=$((kubo_pause >= 150 ? 300 : 2 * kubo_pause + 1))
  kubo_due=$((SECONDS + kubo_pause))
  say "ptwop-start: $kubo_failure" "Local reads and writes work, but replication is paused. Kubo is started again in $kubo_pause s."
}

# Starts Kubo again if it has exited or has lost its socket. Call it every few seconds. Fails if the socket cannot be restored.
tend_kubo() {
  if kubo_runs; then
    [[ -e $IPFS_PATH/api ]] || return 0
    [[ -z $kubo_failure ]] || { say "ptwop-start: Kubo is running again."; kubo_failure=''; rm -f "$IPFS_PATH/failure"; }
    [[ ! -S $kubo_folder/api || ! -O $kubo_folder ]] || return 0
    say "ptwop-start: Kubo's socket $kubo_folder/api is gone, so Kubo is restarted."
    stop_kubo
  elif [[ -n $kubo_pid ]]; then
    report_kubo_failure
  fi
  ((SECONDS >= kubo_due)) && ! $stopping || return 0
  if [[ ! -d $kubo_folder || -L $kubo_folder || ! -O $kubo_folder ]] && ! mkdir -m 700 "$kubo_folder"; then
    say "ptwop-start: the folder of Kubo's socket cannot be created again, so ptwopd stops. Your data is kept. Run this command again."
    kubo_folder=''
    return 1
  fi
  spawn_kubo || $stopping || report_kubo_failure
}

# Another Ctrl-C interrupts `wait`, and a second SIGTERM makes Kubo exit at once.
stop_kubo() {
  while kubo_runs; do
    kill -TERM "$kubo_pid" 2>/dev/null || true
    wait "$kubo_pid" || true
  done
  kubo_pid=''
}

introduce_kubo() {
  if [[ -n $kubo_failure ]]; then
    say "Its Kubo is not running. \`$ctl doctor\` shows the cause and the remedy."
    return
  elif [[ $kubo_network == private ]]; then
    say "Its Kubo is private: it contacts only the members of your channels."
  else
    say "Its Kubo is not private, and joins the public IPFS network. --with-kubo=private says how to change that."
  fi
  say "Other machines reach its Kubo on port $kubo_port (TCP and UDP). To run Kubo's own commands:"
  say "  IPFS_PATH=$(printf %q "$IPFS_PATH") $(printf %q "$ipfs") id"
}
