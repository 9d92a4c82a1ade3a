import type { Interfaces } from '@oclif/core';
import { expect, it } from 'vitest';
import { normalizeArgv } from '../../src/cli/argv.js';
import { DataCommand } from '../../src/cli/data-command.js';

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

it.each(Object.entries<Interfaces.FlagInput[string]>(DataCommand.baseFlags))(
  'accepts the shared flag --%s before the command',
  (name, { type, char, aliases = [] }) => {
    const spellings = [name, ...aliases].map((long) => `--${long}`);
    for (const flag of char === undefined ? spellings : [...spellings, `-${char}`]) {
      for (const given of [type === 'boolean' ? [flag] : [flag, 'x'], [`${flag}=true`]])
        expect(normalizeArgv([...given, 'get', 'k'])).toEqual(['get', 'k', ...given]);
    }
  },
);
