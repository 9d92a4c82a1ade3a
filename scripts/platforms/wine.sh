#!/bin/sh
# Runs a copy of this checkout with Node.js for Windows, under Wine.
#
#   wine.sh DIR            npm ci, then the quick start
#   wine.sh DIR COMMAND    one cmd.exe command line, such as 'npm test'
#
# DIR keeps Node.js, the Wine prefix and the copy between runs. Needs wine, binutils and micromamba.
set -eu

mkdir -p "${1:?usage: wine.sh DIR [COMMAND]}"
dir=$(cd "$1" && pwd)
command=${2:-npm ci && npm run check quick-start}
root=$(cd "$(dirname "$0")/../.." && pwd)
# On drive Z:, programs would see the host's /proc and /tmp.
drive=$dir/prefix/drive_c
export WINEPREFIX="$dir/prefix" WINEPATH='C:\node' WINEDEBUG=-all WINEDLLOVERRIDES='mscoree=;mshtml='

if [ ! -f "$dir/node/bcryptprimitives.dll" ]; then
  micromamba create -q -y -p "$dir/node" --platform win-64 -c conda-forge nodejs=26
  # Programs written in Rust and Go need this function, which Wine 8 lacks.
  printf 'EXPORTS\nProcessPrng=advapi32.SystemFunction036\n' > "$dir/prng.def"
  ld -m i386pep --shared -e 0 "$dir/prng.def" -o "$dir/node/bcryptprimitives.dll"
fi
if [ ! -d "$drive/rkv" ]; then
  wine winecfg -v win10
  cp -n "$dir/node/bcryptprimitives.dll" "$drive/windows/system32/" || true
  ln -sfn "$dir/node" "$drive/node"
  mkdir "$drive/rkv"
fi
git -C "$root" ls-files -z --cached --others --exclude-standard |
  tar -C "$root" --null -T - -cf - | tar -C "$drive/rkv" --keep-newer-files --warning=no-ignore-newer -xf -

# Wine 8 fails a connection whose keep-alive time was set in advance, as npm does.
echo "require('node:net').Socket.prototype.setKeepAlive = function () { return this; };" > "$drive/wine.cjs"
# libuv aborts when it reads an empty title, which Wine gives to a hidden console.
export NODE_OPTIONS='--require C:/wine.cjs --title=node'

# Node.js cannot use a pipe or file that it inherits from Linux, so cmd.exe redirects the output.
job=job-$$
trap 'rm -f "$drive/$job".*' EXIT
: > "$drive/$job.log"
cat > "$drive/$job.cjs" <<'END'
const options = { shell: true, stdio: 'inherit' };
process.exit(require('node:child_process').spawnSync(process.env.WINE_COMMAND, options).status ?? 1);
END
printf '@node C:\\%s.cjs <NUL >>C:\\%s.log 2>&1\r\n@exit %%errorlevel%%\r\n' "$job" "$job" > "$drive/$job.bat"
cd "$drive/rkv"
[ -z "${NODE_EXTRA_CA_CERTS:-}" ] || export NODE_EXTRA_CA_CERTS="Z:$NODE_EXTRA_CA_CERTS"
WINE_COMMAND=$command wine cmd /c "C:\\$job.bat" < /dev/null > /dev/null 2>&1 &
tail -n +1 -f --pid=$! "$drive/$job.log"
wait $!
