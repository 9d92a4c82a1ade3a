/**
 * Builds classic-level with classic-level.patch into dist/classic-level. It calls the compiler
 * directly, because node-gyp needs Python and make, and downloads headers.
 *
 * @see docs/internals/storage.md#the-patched-leveldb
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { cp, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { familySync } from 'detect-libc';
import { execa } from 'execa';
import { ROOT } from '../lib/paths.js';

const PATCH = join(import.meta.dirname, 'classic-level.patch');
const STOCK = join(ROOT, 'node_modules/classic-level');
const CACHE = join(ROOT, 'node_modules/.cache/rkv-classic-level');
const OUTPUT = join(ROOT, 'dist/classic-level');
const LEVELDB = 'deps/leveldb/leveldb-1.20';
const SNAPPY = 'deps/snappy/snappy';
/** Such as linux-arm64-musl.node or darwin-arm64.node. The released package has several. */
const BINARY = `${[process.platform, process.arch, familySync()].filter(Boolean).join('-')}.node`;
/** Trying each binary in turn would be unsafe, because musl also loads libraries built for glibc. */
const LOADER = `const system = [process.platform, process.arch, require('detect-libc').familySync()];
module.exports = require('./' + system.filter(Boolean).join('-') + '.node');
`;
const SCRIPTS = ['index.js', 'iterator.js', 'chained-batch.js'];
const COMPILER = process.env.CXX || 'c++';
/** The binding uses only Node-API, so the binary also loads in other versions of Node.js. */
const NODE_HEADERS = join(dirname(process.execPath), '../include/node');
/** Finds the dependencies of classic-level even if the package manager does not hoist them. */
const STOCK_REQUIRE = "require('node:module').createRequire(require.resolve('classic-level'))";

const PLATFORM_FLAGS: Partial<Record<NodeJS.Platform, { compile: string[]; link: string[] }>> = {
  // With `-z now`, a symbol that the system lacks fails the load instead of a later call.
  linux: { compile: ['-DOS_LINUX', '-Ideps/snappy/linux'], link: ['-shared', '-s', '-Wl,-z,now'] },
  darwin: {
    compile: ['-DOS_MACOSX', '-Ideps/snappy/mac'],
    link: ['-bundle', '-undefined', 'dynamic_lookup'],
  },
};
const COMPILE_FLAGS = [
  ...['-std=gnu++17', '-O2', '-w', '-fPIC', '-pthread', '-fvisibility=hidden'],
  ...['-fno-exceptions', '-fno-rtti', '-fno-strict-aliasing', '-D_FILE_OFFSET_BITS=64'],
  ...['-DNDEBUG', '-DSNAPPY', '-DHAVE_CONFIG_H', '-DLEVELDB_PLATFORM_POSIX'],
  ...[LEVELDB, `${LEVELDB}/include`, SNAPPY].map((dir) => `-I${dir}`),
];

/**
 * Writes dist/classic-level, compiling only if the cache has no binary for this patch.
 *
 * @param isRequired - Throw if it cannot be built. Otherwise rkv will use the stock binary.
 */
export async function buildClassicLevel(isRequired: boolean): Promise<void> {
  const hash = createHash('sha256');
  for (const input of [PATCH, import.meta.filename, join(STOCK, 'package.json')])
    hash.update(await readFile(input));
  const cached = join(CACHE, `${hash.digest('hex').slice(0, 16)}-${BINARY}`);
  await rm(OUTPUT, { recursive: true, force: true });
  if (!existsSync(cached)) {
    const missing = await findMissingPrerequisite();
    if (missing !== null && !isRequired) return;
    if (missing !== null) throw new Error(`The patched LevelDB needs ${missing}.`);
    try {
      await compile(cached);
    } catch (error) {
      if (isRequired) throw error;
      console.error(`Using the stock LevelDB, because the patched one did not compile: ${error}`);
      return;
    }
  }
  const licenses = ['LICENSE', `${LEVELDB}/LICENSE`, `${SNAPPY}/COPYING`];
  for (const file of licenses) await cp(join(STOCK, file), join(OUTPUT, file));
  for (const file of SCRIPTS) {
    const source = await readFile(`${cached}.${file}`, 'utf8');
    await writeFile(join(OUTPUT, file), source.replace(/\brequire(?=\('\w)/g, STOCK_REQUIRE));
  }
  await cp(cached, join(OUTPUT, BINARY));
  await writeFile(join(OUTPUT, 'package.json'), '{ "type": "commonjs" }\n');
  await writeFile(join(OUTPUT, 'binding.js'), LOADER);
}

async function findMissingPrerequisite(): Promise<string | null> {
  if (PLATFORM_FLAGS[process.platform] === undefined) return 'Linux or macOS';
  for (const program of [COMPILER, 'patch'])
    if ((await execa({ reject: false })`${program} --version`).failed)
      return `the program ${program}`;
  return existsSync(join(NODE_HEADERS, 'node_api.h')) ? null : `the headers in ${NODE_HEADERS}`;
}

/** Groups the sources into a few translation units, so that headers are parsed less often. */
async function listUnits(): Promise<{ sources: string[]; flags: string[] }[]> {
  const gyp = await readFile(join(STOCK, 'deps/leveldb/leveldb.gyp'), 'utf8');
  const leveldb = gyp.match(/\b(db|table|util)\/\w+\.cc/g) ?? [];
  const posix = ['util/env_posix.cc', 'port/port_posix.cc'];
  const snappy = ['snappy.cc', 'snappy-sinksource.cc', 'snappy-stubs-internal.cc'];
  return [
    { sources: leveldb.filter((source) => !posix.includes(source)), flags: [] },
    { sources: [...snappy, ...posix], flags: [] },
    {
      // Hardware CRC32C, which the stock build omits. This file checks the CPU before using it.
      sources: ['port/port_posix_sse.cc'],
      flags: process.arch === 'x64' ? ['-msse4.2', '-DLEVELDB_PLATFORM_POSIX_SSE'] : [],
    },
    {
      sources: ['binding.cc'],
      flags: ['-UNDEBUG', `-I${NODE_HEADERS}`, `-I${join(ROOT, 'node_modules/napi-macros')}`],
    },
  ];
}

async function compile(target: string): Promise<void> {
  const platform = PLATFORM_FLAGS[process.platform]!;
  await mkdir(CACHE, { recursive: true });
  const cwd = await mkdtemp(join(CACHE, 'build-'));
  const run = execa({ cwd });
  try {
    for (const part of ['binding.cc', 'deps', ...SCRIPTS])
      await cp(join(STOCK, part), join(cwd, part), { recursive: true });
    await run`patch -p1 --batch --fuzz=0 --input ${PATCH}`;
    const objects: string[] = [];
    for (const [i, { sources, flags }] of (await listUnits()).entries()) {
      await writeFile(join(cwd, `${i}.cc`), sources.map((name) => `#include "${name}"\n`).join(''));
      await run`${COMPILER} ${COMPILE_FLAGS} ${platform.compile} ${flags} -c ${i}.cc`;
      objects.push(`${i}.o`);
    }
    await run`${COMPILER} -pthread ${platform.link} ${objects} -o ${BINARY}`;
    await run`${process.execPath} --eval ${`require('./${BINARY}')`}`;
    for (const file of SCRIPTS) await rename(join(cwd, file), `${target}.${file}`);
    await rename(join(cwd, BINARY), target);
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
