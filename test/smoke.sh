#!/bin/sh
# Exercises a cluster from start to shutdown using only exit codes. Set RKV to test another build.
set -eu
run_rkv() { # RKV is split into words, but the default path may contain spaces
  if [ -n "${RKV:-}" ]; then $RKV "$@"; else node "$(dirname "$0")/../bin/run.js" "$@"; fi
}
RKV_HOME="$(mktemp -d)"
RKV_CLUSTER="smoke-$$"
export RKV_HOME RKV_CLUSTER
unset RKV_ENDPOINTS
trap 'run_rkv cluster down --wipe >/dev/null 2>&1 || true; rm -rf "$RKV_HOME"' EXIT
trap 'exit 130' INT TERM

fail() { echo "smoke: $*" >&2; exit 1; }
expect_exit() { # usage: expect_exit CODE ARGS...
  want=$1; shift; actual=0
  run_rkv "$@" >/dev/null 2>&1 || actual=$?
  [ "$actual" = "$want" ] || fail "rkv $* exits $actual, not $want"
}
expect_output() { # usage: expect_output TEXT ARGS...
  want=$1; shift
  actual=$(run_rkv "$@") || fail "rkv $* exits $?"
  [ "$actual" = "$want" ] || fail "rkv $* prints '$actual', not '$want'"
}

expect_exit 3 get k                          # no cluster yet
expect_exit 0 cluster up -n 3 -d             # returns when every shard has served a write and a read
expect_output OK set k v
expect_output v get k
expect_exit 1 get missing                    # key not found
expect_exit 1 set k w --if-absent            # the condition is false
expect_exit 0 cas k v w
expect_exit 1 cas k v x                      # the value has changed
expect_exit 2 get k --no-such-flag           # usage error
expect_exit 2 set "" v                       # an unset variable, most likely
expect_output 42 incr counter --by 42
expect_exit 0 mset user:1 a user:2 b user:3 c
expect_output 3 scan --prefix user: --count-only -o raw
expect_output 1 del k
expect_exit 1 get k

expect_exit 0 cluster kill 2                 # kill -9 of a node: the other two keep serving
expect_output 42 get counter
expect_output OK set meanwhile yes
expect_exit 0 cluster restart 2
expect_exit 0 health

expect_output 1 shard split 1                # a new cluster has one shard
expect_output "1 2 3 4" shard split 4
expect_output "1 2 3 4" shard split 4        # repeating it changes nothing
expect_exit 7 shard split 2                  # there are more shards already
expect_exit 0 mset user:1 d user:2 e user:4 f
expect_output 4 scan --prefix user: --count-only -o raw

expect_exit 0 cluster down                   # keeps the data
expect_exit 3 get counter
expect_exit 0 cluster up -d
expect_output 42 get counter
expect_output yes get meanwhile
