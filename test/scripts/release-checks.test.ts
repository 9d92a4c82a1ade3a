import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { listFiles, ROOT, repositoryPath } from '../../scripts/lib/paths.js';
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
      'nightly/sim/seeds',
      'nightly/load/long-commands',
    ]),
  );
  expect(checks.find(({ name }) => name === 'soak')?.command).toContain('--memory-mib');
});

it('finds every nightly test, because no helper applies the tag', () => {
  const helpers = listFiles(join(ROOT, 'test')).filter((file) => /(?<!\.test)\.ts$/.test(file));
  const mentions = helpers.filter((file) => /['"`]nightly['"`]/.test(readFileSync(file, 'utf8')));
  expect(mentions.map(repositoryPath)).toEqual(['test/support/failure-reporter.ts']);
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
  ['test/support/dependencies.ts', ['tarball', 'nightly', 'long']],
])('repeats only the release checks that may use %s', (path, users) => {
  const repeated = listReleaseChecks().filter(({ ignores }) => !ignores?.(path));
  expect([...new Set(repeated.map(({ name }) => name.split('/')[0]))]).toEqual(users);
});

it('repeats no other test file after a change to one', () => {
  const repeated = listReleaseChecks().filter(
    ({ name, ignores }) => !name.startsWith('tarball/') && !ignores?.('test/sim/seeds.test.ts'),
  );
  expect(repeated.map(({ name }) => name)).toEqual(['nightly/sim/seeds']);
});
