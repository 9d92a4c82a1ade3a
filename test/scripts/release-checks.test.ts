import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';
import { MUTANTS } from '../../scripts/mutants/table.js';
import { type Check, listChecks } from '../../scripts/release/checks.js';

let checks: Check[];
beforeAll(() => {
  checks = listChecks();
});

it('has distinct names, which include the upgrade, the deployments and the soak test', () => {
  const names = checks.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect(names).toEqual(
    expect.arrayContaining([
      'long/rolling-upgrade',
      'long/deployment/kubernetes',
      'faults/kill-loop',
    ]),
  );
  expect(checks.find(({ name }) => name === 'bench/soak')?.command).toContain('--memory-mib');
});

it('runs only scripts that exist', () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const used = checks.flatMap(({ command }) => /^npm run (\S+)/.exec(command)?.[1] ?? []);
  expect(Object.keys(scripts)).toEqual(expect.arrayContaining(used));
});

it('repeats a check after a change to the product, or to its own test', () => {
  for (const { name, command, ignores } of checks) {
    const ownTest = /test\/\S+\.test\.ts/.exec(command) ?? [];
    for (const path of ['src/index.ts', 'commands/serve.ts', 'package-lock.json', ...ownTest])
      expect(ignores?.(path) ?? false, `${name}: ${path}`).toBe(false);
  }
});

it.each([
  ['scripts/mutants/table.ts', ['mutants']],
  ['scripts/faults.ts', ['long', 'faults']],
  ['scripts/bench/stalls.ts', ['long', 'bench']],
  ['test/long/deployment/debian.ts', ['long']],
])('repeats only the groups that use %s, and those that check the whole tree', (path, users) => {
  const repeated = checks.filter(({ ignores }) => !ignores?.(path));
  const groups = new Set(repeated.map(({ name }) => name.split('/')[0]));
  expect([...groups]).toEqual(['tiers', 'tarball', ...users]);
});

it('can run the mutants in parts that have each of them once', async () => {
  const list = (part: string) =>
    execa({
      cwd: ROOT,
      lines: true,
    })`${process.execPath} --import tsx scripts/mutants.ts --list --part ${part}`;
  const parts = await Promise.all([list('1/2'), list('2/2')]);
  expect(parts.flatMap(({ stdout }) => stdout)).toEqual(MUTANTS.map(({ name }) => name));
});
