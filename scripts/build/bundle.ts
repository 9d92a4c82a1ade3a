import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BuildOptions, build } from 'esbuild';
import { FAST_COMMANDS } from '../../src/cli/fast-commands.js';
import { listFiles, ROOT } from '../lib/paths.js';

/** These load native binaries from their own directories, so they cannot be bundled. */
const NATIVE_PACKAGES = ['level', 'classic-level', '@node-rs/xxhash'];
/** oclif loads these on demand to run TypeScript sources. The built CLI does not need them. */
const OPTIONAL_PACKAGES = ['ts-node', 'typescript', 'tsx', '@swc/*'];
/** Only features that rkv does not use load these: channelz, ORCA and Fastify's own compilers. */
const UNUSED_PACKAGES = [
  '@grpc/proto-loader',
  '@fastify/ajv-compiler',
  '@fastify/fast-json-stringify-compiler',
];

/** The library's dependencies that have no CommonJS build. */
const ESM_ONLY_PACKAGES = ['@peculiar/x509', 'd3-time-format', 'execa', 'tinyqueue'];

const manifest: {
  dependencies: Record<string, string>;
  exports: Record<string, string | { require: string; default: string }>;
} = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

const dependenciesExcept = (bundled: readonly string[]): string[] =>
  Object.keys(manifest.dependencies).filter((name) => !bundled.includes(name));

/** Defines the globals that bundled CommonJS code expects. */
const COMMONJS_SHIM = [
  "import { createRequire as shimCreateRequire } from 'node:module';",
  'const require = shimCreateRequire(import.meta.url);',
  'const __filename = import.meta.filename;',
  'const __dirname = import.meta.dirname;',
].join('\n');

const ESM_OPTIONS = {
  absWorkingDir: ROOT,
  outbase: ROOT,
  outdir: 'dist',
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  sourcemap: true,
  sourcesContent: false,
  metafile: true,
  banner: { js: COMMONJS_SHIM },
  external: [...NATIVE_PACKAGES, ...UNUSED_PACKAGES, ...OPTIONAL_PACKAGES],
  logLevel: 'warning',
} satisfies BuildOptions;

const COMMONJS_OPTIONS = {
  absWorkingDir: ROOT,
  bundle: true,
  format: 'cjs',
  platform: 'node',
  target: 'node26',
  // Neither Jest's loader nor a script that is restored from the code cache can call import().
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': 'bundleUrl' },
  banner: {
    js: "'use strict';\nconst bundleUrl = require('node:url').pathToFileURL(__filename).href;",
  },
  logLevel: 'warning',
  logOverride: { 'empty-import-meta': 'error' },
} as const;

/**
 * Bundles the CLI and the server into a few chunks. Unbundled, resolving hundreds of small modules
 * dominates startup time (CONTRIBUTING.md#bundles).
 *
 * A dynamic import of a bundled CommonJS package, such as yaml, has only a default export.
 *
 * The AWS SDK ships only in these chunks. As a dependency, it would add thousands of files to
 * every installation.
 */
export async function bundleCli(): Promise<void> {
  const commands = listFiles(join(ROOT, 'commands')).filter((path) => path.endsWith('.ts'));
  rmSync(join(ROOT, 'dist/chunks'), { recursive: true, force: true });
  const bundles = await Promise.all([
    build({
      ...ESM_OPTIONS,
      entryPoints: [...commands, 'src/cli/main.ts', 'src/cli/help.ts'],
      splitting: true,
      chunkNames: 'chunks/[name]-[hash]',
    }),
    // A command waits while its worker starts, and one file loads faster than dozens of shared chunks.
    build({ ...ESM_OPTIONS, entryPoints: ['src/cluster/txn/long/worker-main.ts'] }),
  ]);
  const inputs = bundles.flatMap(({ metafile }) => Object.keys(metafile.inputs));
  writeLicenses('dist/chunks', inputs);
}

/**
 * Builds the `require` targets of the package's exports, for loaders that cannot require an ES
 * module, such as Jest's. Node.js itself matches `module-sync` first, and so never loads two copies.
 * The targets share one bundle, so that there is one `RkvError` class.
 */
export async function bundleCommonJs(): Promise<void> {
  const entries = Object.values(manifest.exports).filter((entry) => typeof entry !== 'string');
  const loaders = entries.map((entry) => `() => require('${entry.default.replace('dist/', '')}')`);
  const { metafile } = await build({
    ...COMMONJS_OPTIONS,
    stdin: { contents: `module.exports = [${loaders.join()}];`, resolveDir: ROOT },
    outfile: 'dist/cjs/library.cjs',
    external: dependenciesExcept(ESM_ONLY_PACKAGES),
    metafile: true,
  });
  writeLicenses('dist/cjs', Object.keys(metafile.inputs));
  for (const [index, entry] of entries.entries()) {
    const file = join(ROOT, entry.require);
    writeFileSync(file, `module.exports = require('./library.cjs')[${index}]();\n`);
    writeFileSync(
      file.replace(/cjs$/, 'd.cts'),
      '// @ts-ignore With "module": "node16", TypeScript objects to the format but uses the types.\n' +
        `export * from '${entry.default.replace('./dist', '..')}';\n`,
    );
  }
}

/** Collects the license files of the packages that `inputs` belong to. */
function writeLicenses(outdir: string, inputs: readonly string[]): void {
  const packages = inputs.flatMap(
    (path) => /.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const licenses = [...new Set(packages)].sort().flatMap((dir) =>
    readdirSync(join(ROOT, dir))
      .filter((name) => /^(license|notice)/i.test(name))
      .map(
        (name) =>
          `${dir.split('node_modules/').at(-1)}\n\n${readFileSync(join(ROOT, dir, name), 'utf8')}`,
      ),
  );
  writeFileSync(join(ROOT, outdir, 'licenses.txt'), licenses.join('\n\n'));
}

/**
 * Bundles each group of `FAST_COMMANDS` into one CommonJS file, the form that `vm.Script`
 * can load from V8's code cache. Its modules are evaluated on first use.
 */
export async function bundleFastCommands(): Promise<void> {
  rmSync(join(ROOT, 'dist/fast'), { recursive: true, force: true });
  for (const [bundle, names] of Object.entries(FAST_COMMANDS)) {
    const loaders = names.map(
      (name) => `'${name}': () => import('./commands/${name.replace(' ', '/')}.js')`,
    );
    const contents = `export { main } from './src/cli/main.js';
      export const commands = { ${loaders.join()} };`;
    const rarelyUsed = bundle === 'data' ? ['yaml', 'cli-table3'] : [];
    await build({
      ...COMMONJS_OPTIONS,
      stdin: { contents, resolveDir: ROOT },
      outfile: `dist/fast/${bundle}.cjs`,
      external: [...rarelyUsed, ...NATIVE_PACKAGES, ...UNUSED_PACKAGES, ...OPTIONAL_PACKAGES],
    });
  }
  await build({
    ...COMMONJS_OPTIONS,
    entryPoints: ['src/cli/fast-commands.ts'],
    outfile: 'dist/find-command.cjs',
  });
}
