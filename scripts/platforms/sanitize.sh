#!/bin/bash
# Runs the engine's tests with the patched LevelDB under AddressSanitizer and UndefinedBehaviorSanitizer.
# Needs GCC and a built checkout. Works in a copy, so the instrumented binary cannot end up in a package.
set -euo pipefail
cd "$(dirname "$0")/../.."
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -a ./*.json vitest.config.ts scripts src test "$copy"
mkdir "$copy/node_modules" "$copy/reports"
ln -s "$PWD"/node_modules/* "$copy/node_modules"
cd "$copy"

# Two checks are off. Snappy reads unaligned words on purpose, and classic-level copies an empty
# buffer with memcpy(to, NULL, 0), which is harmless because it never uses that pointer again.
cat >c++ <<'END'
#!/bin/sh
for arg; do
  shift
  [ "$arg" = -s ] || set -- "$@" "$arg"
done
exec env -u LD_PRELOAD g++ "$@" -O0 -g1 -fsanitize=address,undefined \
  -fno-sanitize=alignment,nonnull-attribute -fno-sanitize-recover=all
END
chmod +x c++

# Node.js does not free everything before it exits, so leak reports would be noise.
export ASAN_OPTIONS=detect_leaks=0:verify_asan_link_order=0:log_path=$copy/reports/asan
export UBSAN_OPTIONS=print_stacktrace=1:log_path=$copy/reports/ubsan
runtime="$(g++ -print-file-name=libasan.so) $(g++ -print-file-name=libstdc++.so)"
CXX=$copy/c++ LD_PRELOAD=$runtime node --import tsx --input-type=module --eval "
  import { buildClassicLevel } from './scripts/build/classic-level.ts';
  await buildClassicLevel(true);"

# The excluded test measures glibc's allocator, which AddressSanitizer replaces.
status=0
CI=true LD_PRELOAD=$runtime node node_modules/vitest/vitest.mjs run test/storage/engine \
  --testNamePattern '^(?!.*returns freed buffers)' "$@" || status=$?
# A test that expects a child process to fail would hide that child's report.
if grep -r '' reports; then exit 1; fi
exit $status
