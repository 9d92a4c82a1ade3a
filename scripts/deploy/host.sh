#!/bin/sh
# The steps of deploy.sh that run on a host, as root. Each can be repeated after an interruption.
# Usage: host.sh STEP [ARGUMENT...]
set -eu
# The search path of systemd services, so that the checks see the Node.js that the node will use.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022

die() {
  echo "$1" >&2
  exit 1
}

# inspect ID: checks the prerequisites, then prints INITIALIZED CA_HASH FINGERPRINT RELEASE...
inspect() {
  for program in node systemctl useradd tar gzip; do
    command -v $program >/dev/null || die "$program is not installed in $PATH"
  done
  printf 'v26.15\n%s\n' "$(node --version)" | sort -cV 2>/dev/null || die "Node.js 26.15 or later is required"
  if [ -f /etc/rkv/rkv.yaml ]; then
    grep -qx "nodeId: $1" /etc/rkv/rkv.yaml || die "/etc/rkv/rkv.yaml does not belong to node $1"
  fi
  if [ ! -d /opt/rkv/releases ] && [ -n "$(find /var/lib/rkv/ -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.*' 2>/dev/null)" ]; then
    die "/var/lib/rkv holds data from an installation that deploy.sh does not manage"
  fi
  initialized=no ca=none
  if grep -qs ^RKV_JOIN= /etc/rkv/rkv.env; then initialized=yes; fi
  if [ -f /etc/rkv/ca.crt ]; then ca=$(sha256sum /etc/rkv/ca.crt | cut -c-16); fi
  echo $initialized "$ca" "$(grep -s . /opt/rkv/fingerprint || echo none)" /opt/rkv/releases/*
}

# Prints running or stopped. systemd also calls a node active between the crashes of a restart loop.
probe() {
  node -e '
    const socket = net.connect(7410, "127.0.0.1", () => { console.log("running"); socket.destroy(); });
    socket.on("error", (error) => console.log(error.code === "ECONNREFUSED" ? "stopped" : "running"));'
}

# upload RELEASE: unpacks the archive on standard input next to the running release.
upload() {
  rm -rf /opt/rkv/incoming
  mkdir -p /opt/rkv/incoming /opt/rkv/releases
  tar -C /opt/rkv/incoming --no-same-owner -xzf -
  chmod -R u=rwX,go=rX /opt/rkv/incoming
  (cd /opt/rkv/incoming/node_modules/rkv && node -e 'require("level")') ||
    die "the LevelDB binding does not load on this host"
  sync -f /opt/rkv/incoming
  mv -T /opt/rkv/incoming "/opt/rkv/releases/$1"
}

# activate RELEASE FINGERPRINT: installs the configuration archive on standard input and restarts.
activate() {
  id rkv >/dev/null 2>&1 ||
    useradd --system --user-group --home-dir /var/lib/rkv --shell /usr/sbin/nologin rkv
  rm -rf /opt/rkv/fingerprint /etc/rkv/incoming
  install -d -m 750 -g rkv /etc/rkv /etc/rkv/incoming
  tar -C /etc/rkv/incoming -xmf - --no-same-owner
  chgrp rkv /etc/rkv/incoming/*
  chmod 640 /etc/rkv/incoming/*
  mv /etc/rkv/incoming/* /etc/rkv
  rm -r /etc/rkv/incoming

  current=$(readlink /opt/rkv/current || true)
  if [ -n "$current" ] && [ "$current" != "releases/$1" ]; then ln -sfn "$current" /opt/rkv/previous; fi
  ln -sfn "releases/$1" /opt/rkv/current
  package=/opt/rkv/current/node_modules/rkv
  ln -sfn $package/bin/run.js /usr/local/bin/rkv
  install -D -m 644 $package/configs/systemd/rkv.service /etc/systemd/system/rkv.service
  systemctl daemon-reload
  systemctl enable --quiet rkv
  restart
  echo "$2" >/opt/rkv/fingerprint
}

restart() { systemctl restart rkv; }

# finish MEMBERSHIP: stops the node from bootstrapping again, and keeps only two releases.
finish() {
  echo "$1" >/etc/rkv/rkv.env
  cd /opt/rkv
  for release in releases/*; do
    { readlink current && readlink previous; } | grep -qx "$release" || rm -rf "$release"
  done
}

# cli ARGUMENT...: runs rkv against this node, with the admin password on standard input.
cli() {
  host=$(sed -n "s/^advertiseHost: '\(.*\)'/\1/p" /etc/rkv/rkv.yaml)
  RKV_PASSWORD=$(cat) rkv "$@" --endpoints 127.0.0.1:7410 --server-name "$host" \
    --cacert /etc/rkv/ca.crt --client-cert /etc/rkv/node.crt --client-key /etc/rkv/node.key
}

logs() { systemctl status --no-pager --full --lines=15 rkv; }

"$@"
