#!/bin/sh
# Copies a tarball from `npm pack` under another package name, since "rkv" is taken on npm.
set -eu
if [ $# != 3 ] || [ -z "$2" ] || [ "$2" = rkv ]; then
  echo 'Usage: rename-package.sh TARBALL NAME OUTPUT, where NAME is not rkv' >&2
  exit 2
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar -C "$work" -xzf "$1"
(cd "$work/package" && npm pkg set "name=$2")
# The original's list of entries keeps their order and adds no directories.
tar -tzf "$1" >"$work/entries"
tar -C "$work" -czf - -T "$work/entries" >"$3"
