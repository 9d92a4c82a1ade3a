import { expect, it } from 'vitest';
import { normalizeArgv } from '../../src/cli/argv.js';

it.each([
  ['--cluster x get k', 'get k --cluster x'],
  ['--name=x -ojson cluster down --wipe', 'cluster down --name=x -ojson --wipe'],
  ['--json --cluster get set -- -k -v', 'set --json --cluster get -- -k -v'],
  ['--cluster x help get', 'get --help'],
  ['--cluster x --version', '--version --cluster x'],
  ['get help', 'get help'],
])('rewrites "%s" to "%s"', (typed, expected) => {
  expect(normalizeArgv(typed.split(' ')).join(' ')).toBe(expected);
});
