#!/bin/sh
# Runs a command on at most one machine at a time, for example from cron:
#
#   RKV_ENDPOINTS=a:7410,b:7410,c:7410 sh examples/once.sh backup 10m ./backup.sh
#
# Choose a TTL longer than the command can take. If this machine dies, the lock expires after it.
set -eu
RKV="${RKV:-rkv}"
lock="lock:$1" ttl=$2 owner="$(uname -n):$$"
shift 2

code=0
$RKV set "$lock" "$owner" --if-absent --ttl "$ttl" >/dev/null 2>&1 || code=$?
case $code in
  0) ;;
  1) echo "another machine runs it" >&2; exit 0 ;;
  *) echo "cannot acquire the lock (exit $code)" >&2; exit "$code" ;;
esac
# Compare-and-delete: if the lock expired, another machine may hold it now.
trap '$RKV cad "$lock" "$owner" >/dev/null 2>&1 || true' EXIT
trap 'exit 130' INT TERM
"$@"
