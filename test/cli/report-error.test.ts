/** Error messages for unknown commands. */
import { expect, it } from 'vitest';
import { errorLine, toCliError } from '../../src/cli/report-error.js';

const COMMANDS = ['status', 'cluster:up', 'cluster:down'];

it.each([
  ['status:foo', 'Unexpected argument: foo'],
  ['cluster:down:mine', 'Unexpected argument: mine'],
  ['statsu:foo', "unknown command 'statsu' (try: rkv status)"],
  ['cluster:upp', "unknown command 'cluster upp' (try: rkv cluster up)"],
])('%s', (id, line) => {
  const thrown = Object.assign(new Error(`command ${id} not found`), { oclif: { exit: 2 } });
  expect(errorLine(toCliError(thrown, COMMANDS))).toBe(`rkv: ${line}`);
});
