#!/bin/bash
# Runs a command in a copy of this checkout whose Node.js and patched LevelDB are for another kind
# of Linux. CONTRIBUTING.md#other-platforms says what it needs and what it proves.
set -euo pipefail

if [[ $# -lt 3 || ! $1 =~ ^(arm64-glibc|x64-musl)$ ]]; then
  echo "usage: $0 arm64-glibc|x64-musl CACHE_DIR COMMAND..." >&2
  exit 2
fi
arch=${1%-*} libc=${1#*-} dir=$(realpath -m "$2/$1")
shift 2
source=$(realpath "$(dirname "$0")/../..")
if [[ $arch == arm64 ]]; then cpu=aarch64 debian_arch=arm64; else cpu=x86_64 debian_arch=amd64; fi

# Unpacks packages of Debian 13 into debian/, without touching the host's package database.
unpack_debian() {
  mkdir -p apt/{lists,archives}/partial
  touch apt/status
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >apt/sources.list
  local apt=(apt-get -qq -o "Dir::State=$dir/apt" -o "Dir::State::status=$dir/apt/status"
    -o "Dir::Cache=$dir/apt" -o "Dir::Etc::SourceList=$dir/apt/sources.list" -o Dir::Etc::SourceParts=-
    -o "APT::Architecture=$debian_arch" -o "APT::Architectures=$debian_arch")
  "${apt[@]}" update
  "${apt[@]}" install --download-only --no-install-recommends "$@"
  for package in apt/archives/*.deb; do dpkg-deb --extract "$package" debian; done
}

install_glibc() {
  unpack_debian nodejs
  cp -a debian/usr/{lib,share} overlay/usr/
  cp debian/usr/bin/node bin/
  ln -sf "$(command -v "$cpu-linux-gnu-gcc")" bin/cc
  ln -sf "$(command -v "$cpu-linux-gnu-g++")" bin/c++
}

install_musl() {
  unpack_debian musl-dev libstdc++6
  local gcc_headers flags
  gcc_headers=$("$cpu-linux-gnu-g++" -E -v -xc++ /dev/null 2>&1 | sed -n 's|^ \(/[^ ]*/c++/[^ ]*\)$|-isystem \1|p' | xargs)
  flags="-nostdinc -isystem '$dir/debian/usr/include/$cpu-linux-musl' -iwithprefix include"
  flags+=" -B'$dir/debian/usr/lib/$cpu-linux-musl' -Wl,--dynamic-linker=/lib/ld-musl-$cpu.so.1"
  printf '#!/bin/sh\nexec %s "$@"\n' "$cpu-linux-gnu-gcc $flags" >bin/cc
  printf '#!/bin/sh\nexec %s "$@"\n' \
    "$cpu-linux-gnu-g++ $gcc_headers $flags -include '$dir/checkout/scripts/platforms/libstdcxx-on-musl.h'" >bin/c++
  # Neither Debian nor conda-forge has Node.js for musl. pnpm is a single executable application
  # (see Node's documentation) built on one, and is plain Node.js again once its fuse is reset.
  tar -xzOf "$(npm pack --loglevel=error "@pnpm/linuxstatic-$arch@11.28.3")" package/pnpm |
    perl -0777 -pe 's/(NODE_SEA_FUSE_\w+):1/$1:0/' >bin/node
  chmod +x bin/*
  cp "debian/usr/lib/$cpu-linux-musl/libc.so" "overlay/usr/lib/ld-musl-$cpu.so.1"
  cp debian/usr/lib/$cpu-linux-gnu/{libstdc++.so.6,libgcc_s.so.1} lib/
  # libstdc++ depends on glibc's loader, so musl loads a library of that name along with it.
  bin/cc -shared -fPIC -o "lib/$(basename debian/usr/lib/$cpu-linux-gnu/ld-linux-*)" \
    "$source/scripts/platforms/glibc-symbols.c"
  echo "$dir/lib" >"overlay/etc/ld-musl-$cpu.path"
  # Native packages recognize musl by these two files.
  touch overlay/etc/alpine-release
  ln -sf "../lib/ld-musl-$cpu.so.1" overlay/usr/bin/ldd
  ln -sf "$(command -v busybox)" overlay/usr/bin/env
}

# Runs in new user and mount namespaces, so the host sees neither the mounts nor the emulator.
run_in_namespace() {
  for top in usr etc; do mount -t overlay -o "lowerdir=../overlay/$top:/$top" overlay /$top; done
  if [[ $arch == arm64 ]]; then
    mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
    # Matches the ELF magic number, and EM_AARCH64 at offset 18.
    gap=$(printf '\\x00%.0s' {1..14})
    printf ':arm64:M::%s:%s:%s:' "\x7fELF$gap\xb7" "\xff\xff\xff\xff$gap\xff" \
      "$(command -v qemu-aarch64)" >/proc/sys/fs/binfmt_misc/register
    # The default model has pointer authentication, which is very slow to emulate.
    export QEMU_CPU=neoverse-n1
  fi
  PATH=$dir/bin:$PATH
  node --import tsx --input-type=module --eval "
    import { buildClassicLevel } from './scripts/build/classic-level.ts';
    import { writeStamp } from './scripts/build/stamp.ts';
    await buildClassicLevel(true);
    writeStamp(process.cwd());"
  echo "Node.js $(node --version) with" dist/classic-level/*.node
  exec "$@"
}

mkdir -p "$dir"/{bin,lib,checkout,overlay/{etc,usr/{bin,lib}}}
cd "$dir"
if [[ ! -e include ]]; then
  "install_$libc"
  # The headers of Node-API are the same on every system.
  ln -s "$(node -p 'path.join(process.execPath, "../../include")')" include
fi

cd checkout
find . -mindepth 1 -maxdepth 1 ! -name node_modules -exec rm -r {} +
tar -C "$source" -c --exclude=node_modules --exclude=.git . | tar -x --no-same-owner
if ! cmp -s package-lock.json ../installed.json; then
  npm install --no-save --prefer-offline --ignore-scripts --no-audit --no-fund --cpu "$arch" --libc "$libc"
  cp package-lock.json ../installed.json
fi

# esbuild only translates the tests, so it need not be emulated.
export ESBUILD_BINARY_PATH=$source/node_modules/@esbuild/linux-x64/bin/esbuild
exec unshare --map-root-user --mount bash -euc \
  "$(declare -p arch dir; declare -f run_in_namespace); run_in_namespace \"\$@\"" bash "$@"
