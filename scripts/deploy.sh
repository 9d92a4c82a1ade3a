#!/usr/bin/env bash
# Installs, upgrades and restarts an rkv cluster over ssh. See docs/deployment.md.
# The steps that run on the hosts are in deploy/host.sh.
set -euo pipefail

usage() {
  cat <<'EOF'
Usage: deploy.sh COMMAND INVENTORY [OPTIONS]

Commands:
  install   Create a cluster, or bring an existing one in line with the inventory
  upgrade   Like install, but fail if there is no cluster yet
  restart   Restart the nodes one at a time
  status    Show the status of the cluster
  prepare   Only create the release archive, certificates and admin password

Options:
  --package FILE      Tarball from `npm pack`; required by install, upgrade and prepare
  --state DIR         Holds the CA, keys and admin password (default: INVENTORY.state)
  --ssh-config FILE   Use this ssh configuration file
  --timeout SECONDS   How long to wait for a healthy cluster at each step (default: 300)
  --dry-run           Check the hosts and print the steps without changing anything

See configs/inventory.txt for the inventory format.
EOF
}

die() {
  printf 'deploy.sh: %s\n' "$1" >&2
  exit "${2:-1}"
}

parse_arguments() {
  local positional=()
  package='' state='' timeout=300 dry_run=false
  ssh_options=(-o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=10)
  while (($# > 0)); do
    case $1 in
      -h | --help) usage && exit ;;
      --dry-run) dry_run=true ;;
      --package | --state | --ssh-config | --timeout)
        (($# > 1)) || die "$1 needs a value" 2
        case $1 in
          --package) package=$2 ;;
          --state) state=$2 ;;
          --ssh-config) ssh_options+=(-F "$2") ;;
          --timeout) timeout=$2 ;;
        esac
        shift
        ;;
      -*) die "unknown option $1; see --help" 2 ;;
      *) positional+=("$1") ;;
    esac
    shift
  done
  ((${#positional[@]} == 2)) || die "expected a command and an inventory file; see --help" 2
  command=${positional[0]} inventory=${positional[1]}
  state=${state:-$inventory.state}
  [[ $timeout =~ ^[1-9][0-9]*$ ]] || die "--timeout takes a number of seconds" 2
  [[ -f $inventory ]] || die "cannot read the inventory $inventory" 2
  case $command in
    install | upgrade | prepare) [[ -f $package ]] || die "--package must name a tarball from npm pack" 2 ;;
    restart | status) [[ -z $package ]] || die "$command does not take --package; use upgrade" 2 ;;
    *) die "unknown command $command; see --help" 2 ;;
  esac
}

# Sets `settings` and the arrays `hosts`, `zones` and `logins`, which are indexed by node ID.
read_inventory() {
  local line number=0 id host zone login extra
  local name='^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$'
  hosts=() zones=() logins=() settings=''
  while IFS= read -r line || [[ -n $line ]]; do
    number=$((number + 1))
    local at="$inventory:$number"
    read -r id host zone login extra <<<"${line%%[#$'\r']*}"
    case $id in
      '') continue ;;
      nodeId: | dataDir: | labels: | bootstrap: | join: | listen*: | advertise*: | tls*File: | adminPasswordFile:)
        die "$at: ${id%:} is set by this script" 2
        ;;
      [a-z]*:) settings+=$line$'\n' && continue ;;
    esac
    [[ -n $zone && -z $extra ]] || die "$at: expected ID HOST ZONE [SSH_DESTINATION]" 2
    [[ $id =~ ^[1-9][0-9]{0,4}$ && $id -le 65535 ]] || die "$at: invalid node ID '$id'" 2
    [[ $host =~ $name ]] || die "$at: '$host' is not a DNS name or an IPv4 address" 2
    [[ $zone =~ $name ]] || die "$at: invalid zone '$zone'" 2
    [[ $login != -* ]] || die "$at: invalid ssh destination '$login'" 2
    [[ -z ${hosts[id]-} ]] || die "$at: node $id is listed twice" 2
    [[ " ${hosts[*]-} " != *" $host "* ]] || die "$at: $host is listed twice" 2
    [[ " ${logins[*]-} " != *" ${login:=$host} "* ]] || die "$at: $login is listed twice" 2
    hosts[id]=$host zones[id]=$zone logins[id]=$login
  done <"$inventory"
  ((${#hosts[@]} > 0)) || die "$inventory lists no nodes" 2
}

# Prints a short hash of standard input. Node.js is used because macOS has no sha256sum.
digest() {
  node -p 'crypto.createHash("sha256").update(fs.readFileSync(0)).digest("hex").slice(0, 16)'
}

# remote ID STEP [ARGUMENT...]: runs a step of host.sh as root.
remote() {
  local login=${logins[$1]} quoted='' argument escaped_quote="'\\''"
  shift
  for argument in "$(<"$(dirname "$0")/deploy/host.sh")" host.sh "$@"; do
    argument=${argument//\'/$escaped_quote}
    quoted+=" '$argument'"
  done
  # shellcheck disable=SC2029 # The arguments are quoted for the remote shell.
  ssh "${ssh_options[@]}" "$login" "\$([ \$(id -u) = 0 ] || echo sudo) sh -c$quoted"
}

# step DESCRIPTION COMMAND...: every change goes through here, so that --dry-run skips it.
step() {
  if $dry_run; then
    echo "[dry run] $1"
  else
    echo "$1"
    "${@:2}"
  fi
}

describe() { echo "node $1 (${hosts[$1]})"; }

# Checks every host before any is changed. Sets `cluster_exists`, and `releases` and `fingerprints`
# to what each host has.
inspect_hosts() {
  local id report initialized ca local_ca=none
  [[ ! -f $state/ca.crt ]] || local_ca=$(digest <"$state/ca.crt")
  cluster_exists=false releases=() fingerprints=()
  for id in "${!hosts[@]}"; do
    report=$(remote "$id" inspect "$id" </dev/null) || die "cannot use $(describe "$id"); nothing was changed"
    read -r initialized ca "fingerprints[$id]" "releases[$id]" <<<"${report##*$'\n'}"
    [[ $ca == none || $ca == "$local_ca" ]] ||
      die "$(describe "$id") trusts a CA other than $state/ca.crt; pass the cluster's --state directory"
    [[ $initialized == no ]] || cluster_exists=true
  done
  if $cluster_exists; then
    [[ -f $state/admin-password ]] || die "write the admin password to $state/admin-password"
  elif [[ $command != install ]]; then
    die "these hosts have no cluster yet; run install"
  fi
}

# Dependencies are installed once, here, so that all hosts run the same code and need no registry.
# The LevelDB binding includes its binaries for all platforms.
build_release() {
  rm -rf "$release_dir"
  mkdir -p "$release_dir"
  cp "$package" "$release_dir/rkv.tgz"
  echo '{"private": true}' >"$release_dir/package.json"
  (cd "$release_dir" && npm install --ignore-scripts --no-audit --no-fund --prefer-offline --loglevel=error rkv@file:rkv.tgz >/dev/null)
  rkv version >/dev/null || die "$package is not a working rkv package"
  tar -C "$release_dir" -cf - node_modules | gzip -1 >"$release_dir.partial"
  mv "$release_dir.partial" "$release_dir.tgz"
}

rkv() { node "$release_dir/node_modules/rkv/bin/run.js" "$@"; }
create_certificate() { rkv cert "$@" --dir "$state" >/dev/null; }
create_password() { node -p 'crypto.randomBytes(24).toString("hex")' >"$state/admin-password"; }

prepare() {
  local host
  release=$(digest <"$package")
  release_dir=$state/releases/$release
  [[ -f $release_dir.tgz ]] || step "Build release $release from $package" build_release
  [[ -f $state/ca.crt ]] || step "Create a CA in $state" create_certificate ca
  [[ -s $state/admin-password ]] || step "Create $state/admin-password" create_password
  for host in "${hosts[@]}"; do
    [[ -f $state/$host.crt ]] || step "Create a certificate for $host" create_certificate node "$host" --host "$host"
  done
}

node_config() {
  cat <<EOF
# Generated by deploy.sh. Set options in the inventory instead of editing this file.
nodeId: $1
dataDir: /var/lib/rkv
advertiseHost: '${hosts[$1]}'
labels:
  zone: '${zones[$1]}'
listenGrpc: '0.0.0.0:7410'
listenRedis: '0.0.0.0:7411'
listenHttp: '0.0.0.0:7412'
listenPeer: '0.0.0.0:7413'
listenRedisCluster: '0.0.0.0:7414'
listenSentinel: '0.0.0.0:7415'
tlsCaFile: /etc/rkv/ca.crt
tlsCertFile: /etc/rkv/node.crt
tlsKeyFile: /etc/rkv/node.key
adminPasswordFile: /etc/rkv/admin-password
$settings
EOF
}

# Tells an empty node how to become a member. Once the cluster exists, no node may bootstrap.
membership() {
  local id bootstrap='' join=''
  for id in "${!hosts[@]}"; do
    bootstrap+=",$id=${hosts[id]}:7413" join+=",${hosts[id]}:7413"
  done
  if $cluster_exists; then echo "RKV_JOIN=${join#,}"; else echo "RKV_BOOTSTRAP=${bootstrap#,}"; fi
}

# Identifies what a node should be running. The certificate may not exist yet in a dry run.
fingerprint() {
  {
    echo "$release"
    node_config "$1"
    [[ ! -f $state/${hosts[$1]}.crt ]] || cat "$state/${hosts[$1]}.crt"
  } | digest
}

upload_release() { remote "$1" upload "$release" <"$release_dir.tgz"; }

# Secrets travel on standard input, so that they never appear in a process list.
activate() {
  local dir=$work/$1
  mkdir "$dir"
  node_config "$1" >"$dir/rkv.yaml"
  membership >"$dir/rkv.env"
  cp "$state/ca.crt" "$state/admin-password" "$dir"
  cp "$state/${hosts[$1]}.crt" "$dir/node.crt"
  cp "$state/${hosts[$1]}.key" "$dir/node.key"
  tar -C "$dir" -cf - . | remote "$1" activate "$release" "$(fingerprint "$1")"
}

restart() { remote "$1" restart </dev/null; }
remote_rkv() { remote "$1" cli "${@:2}" <"$state/admin-password"; }

# Asking the node itself proves that it is a member and accepts clients.
check_health() {
  local verdict
  verdict=$(remote_rkv "$1" health --wait "${timeout}s" 2>&1) && return
  remote "$1" logs </dev/null >&2 || true
  die "stopped at $(describe "$1"): $verdict
No further node was restarted. Fix the cause and rerun, or rerun with the previous package and
inventory to roll back. If a broken node is still running, stop it first: systemctl stop rkv"
}

wait_for_health() { step "Wait until $(describe "$1") reports a healthy cluster" check_health "$1"; }

# roll_out ACTION: applies `activate` or `restart` to the nodes. Stopped nodes go first and together,
# since that cannot cost a quorum. A running node is restarted only while the cluster is healthy.
roll_out() {
  local id service stopped='' outdated=''
  for id in "${!hosts[@]}"; do
    service=$(remote "$id" probe </dev/null)
    if [[ $service == *stopped ]]; then
      stopped+=" $id"
    elif [[ $1 == restart || ${fingerprints[id]} != "$(fingerprint "$id")" ]]; then
      outdated+=" $id"
    else
      echo "Skip $(describe "$id"), which is up to date"
    fi
  done
  for id in $stopped; do step "Start $(describe "$id")" "$1" "$id"; done
  for id in ${stopped:-$first_node}; do wait_for_health "$id"; done
  for id in $outdated; do
    step "Restart $(describe "$id")" "$1" "$id"
    wait_for_health "$id"
  done
}

finish() {
  local id
  cluster_exists=true
  for id in "${!hosts[@]}"; do remote "$id" finish "$(membership)" </dev/null; done
  cat <<EOF

The cluster is healthy. Keep $state safe. To connect:
  export RKV_ENDPOINTS=$(printf '%s:7410\n' "${hosts[@]}" | paste -sd, -)
  export RKV_CACERT=$(printf %q "$state/ca.crt")
  export RKV_PASSWORD_FILE=$(printf %q "$state/admin-password")
EOF
}

deploy() {
  local id
  inspect_hosts
  prepare
  for id in "${!hosts[@]}"; do
    [[ ${releases[id]} == *"$release"* ]] || step "Upload release $release to $(describe "$id")" upload_release "$id"
  done
  roll_out activate
  step "Record the members and remove old releases" finish
}

show_status() {
  local id
  for id in "${!hosts[@]}"; do remote_rkv "$id" status -o table && return; done
  die "no node reports an available cluster"
}

umask 077
parse_arguments "$@"
read_inventory
for first_node in "${!hosts[@]}"; do break; done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
case $command in
  install | upgrade) deploy ;;
  prepare) prepare ;;
  status) show_status ;;
  restart)
    inspect_hosts
    roll_out restart
    ;;
esac
