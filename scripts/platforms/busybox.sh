#!/bin/sh
# Runs a command with BusyBox as sh, env, ps and the other standard tools, as on Alpine, but still
# with glibc. The default is the quick start and the smoke test. Needs a built checkout, busybox,
# and root or user namespaces.
# Usage: scripts/platforms/busybox.sh [COMMAND...]
set -eu

if [ "${1-}" != --in-namespace ]; then
  applets=$(mktemp -d)
  trap 'rm -rf "$applets"' EXIT
  unshare --map-root-user --mount sh "$0" --in-namespace "$applets" "$@"
  exit
fi

applets=$2
shift 2
busybox=$(command -v busybox)
"$busybox" --install -s "$applets"
# Shebangs and child processes name these by absolute path.
for program in /usr/bin/env /bin/sh /bin/ps; do
  [ ! -e $program ] || mount --bind "$busybox" $program
done
PATH=$applets:$PATH
[ $# = 0 ] || exec "$@"

cd "$(dirname "$0")/../.."
npm run check quick-start
RKV=bin/run.js sh test/smoke.sh
