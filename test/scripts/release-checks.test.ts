import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';
import { type Check, listBenchmarks, listReleaseChecks } from '../../scripts/release/checks.js';

let checks: Check[];
beforeAll(() => {
  checks = [...listReleaseChecks(), ...listBenchmarks()];
});

it('has distinct names, which include the upgrade, the deployments and the soak test', () => {
  const names = checks.map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect(names).toEqual(
    expect.arrayContaining([
      'long/rolling-upgrade',
      'long/deployment/kubernetes',
      'tarball/with-compiler',
      'nightly/1',
    ]),
  );
  expect(checks.find(({ name }) => name === 'soak')?.command).toContain('--memory-mib');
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
  ['docs/api.md', ['tarball', 'nightly']],
  ['test/long/deployment/debian.ts', ['tarball', 'long']],
])('repeats only the release checks that may use %s', (path, users) => {
  const repeated = listReleaseChecks().filter(({ ignores }) => !ignores?.(path));
  expect([...new Set(repeated.map(({ name }) => name.split('/')[0]))]).toEqual(users);
});
