import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';

const run = (...args: string[]) =>
  spawnSync(process.execPath, ['--import', 'tsx', ...args], { cwd: ROOT, encoding: 'utf8' });

it.each([
  ['an unknown option', ['scripts/mutants.ts', '--bogus'], "Unknown option '--bogus'"],
  ['an extra argument', ['scripts/sim.ts', '7'], "Unexpected argument '7'"],
  ['an invalid number', ['scripts/sim.ts', '--seed', 'x'], "whole number, not 'x'"],
  ['a part beyond the last', ['scripts/mutants.ts', '--part', '3/2'], "not '3/2'"],
  ['zero seeds', ['scripts/sim.ts', '--seeds', '0'], "at least 1, not '0'"],
  ['an unknown benchmark', ['scripts/bench.ts', '--only', 'nope'], "Unknown scenario 'nope'"],
  ['an unknown fault', ['scripts/faults.ts', '--only', 'nope'], "Unknown scenario 'nope'"],
  ['an unknown check', ['scripts/check.ts', 'nope'], "Unknown name 'nope'"],
  ['a missing generator', ['scripts/gen.ts'], 'The name is missing'],
])('exits with 2 and no stack trace for %s', (_, args, message) => {
  const { status, stdout, stderr } = run(...args);
  expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
  expect(stderr.trimEnd().split('\n')).toEqual([
    expect.stringContaining(message),
    expect.stringMatching('usage'),
  ]);
});

it('passes the arguments after the name of a check on to its script', () => {
  expect(run('scripts/check.ts', 'tarball', '--no-compiler-from', 'x')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("must be 'build' or 'install', not 'x'"),
  });
});

it('--help prints the usage', () => {
  expect(run('scripts/mutants.ts', '--help')).toMatchObject({
    status: 0,
    stdout: 'usage: npm run mutants -- [--only NAME] [--part K/N] [--quick] [--list]\n',
  });
});
