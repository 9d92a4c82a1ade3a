/** The part of `npm run check tarball` that uses the package under an alias, with Jest, Yarn and pnpm. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { ROOT } from '../lib/paths.js';
import type { Scope } from '../lib/scope.js';

const PROJECT = join(ROOT, 'test/consumer');
/** Ends a command that a leaked handle keeps alive. */
const TIMEOUT_MS = 15 * 60_000;
/** Pairs of TypeScript's `module` and `moduleResolution`, each of which finds other declarations. */
const MODULE_MODES = [
  ['commonjs', 'node10'],
  ['node16', 'node16'],
  ['esnext', 'bundler'],
] as const;

async function checkJest(cwd: string): Promise<void> {
  const run = execa({ cwd, preferLocal: true, timeout: TIMEOUT_MS });
  await run`jest --cacheDirectory cache plain.spec`;
  await run`jest --cacheDirectory cache --preset ts-jest typed.spec`;
  for (const [module, resolution] of MODULE_MODES) {
    await run`tsc --noEmit --strict --skipLibCheck --target es2022 --module ${module}
      --moduleResolution ${resolution} typed.spec.ts`;
  }
  const code = "import('rkv').then(({ connect }) => assert.equal(connect, require('rkv').connect))";
  await run`node --eval ${code}`;
  console.log('Ran clusters under Jest, from JavaScript and TypeScript');
}

/** @throws If a tool cannot install `tarball`, or cannot run a cluster of release `version`. */
export async function checkConsumers(
  scope: Scope,
  tarball: string,
  version: string,
): Promise<void> {
  const tools = scope.tempDir('consumer');
  cpSync(PROJECT, tools, { recursive: true });
  const renamed = join(tools, 'renamed.tgz');
  await execa`sh ${join(ROOT, 'scripts/release/rename-package.sh')} ${tarball} @example/renamed ${renamed}`;
  const alias = `rkv@file:${renamed}`;
  await execa({ cwd: tools })`npm install --prefer-offline --no-audit ${alias}`;
  await checkJest(tools);

  const { stdout: registry } = await execa`npm config get registry`;
  for (const name of ['yarn', 'pnpm']) {
    const cwd = scope.tempDir(name);
    const manager = join(tools, 'node_modules/.bin', name);
    const run = execa({ cwd, timeout: TIMEOUT_MS, env: { YARN_NPM_REGISTRY_SERVER: registry } });
    cpSync(join(PROJECT, 'application.mjs'), join(cwd, 'application.mjs'));
    writeFileSync(join(cwd, 'package.json'), '{ "private": true }');
    await run`${manager} add ${alias}`;
    assert.equal(existsSync(join(cwd, '.pnp.cjs')), name === 'yarn');
    await run`${manager} exec node application.mjs`;
    const { stdout } =
      await run`${manager} rkv cluster run -n 1 --wait-timeout 120s -- rkv status --json`;
    assert(stdout.includes(version), `Expected a node of ${version}, got ${stdout}`);
    console.log(`Ran clusters after ${name} add`);
  }
}
