import { expect, it } from 'vitest';
import { UNSUPPORTED_COMMANDS } from '../../src/kv/spec/unsupported.js';
import { RequestParser } from '../../src/redis/codec/request-parser.js';
import { checkRuleVersion, RESP_SPECS } from '../../src/redis/commands/table.js';
import { CommandRegistry, resolveCommand } from '../../src/redis/registry.js';
import { DEFAULT_RESP_LIMITS } from '../../src/redis/types.js';
import { encodeCommand } from './support/encode-command.js';

const registry = new CommandRegistry(RESP_SPECS);

/** Returns the command's full name, or the error. */
function resolve(...tokens: string[]): string {
  const parser = new RequestParser(DEFAULT_RESP_LIMITS);
  parser.push(encodeCommand(tokens));
  parser.next();
  const entry = resolveCommand(registry, parser.command);
  return typeof entry === 'string' ? entry : entry.fullName;
}

it('finds commands and subcommands in any case', () => {
  expect(resolve('gEt', 'k')).toBe('get');
  expect(resolve('CLIENT', 'No-Evict', 'on')).toBe('client|no-evict');
});

it('folds only letters, and matches no prototype property, empty name or long name', () => {
  for (const name of ['__proto__', 'constructor', '', 'GETX'.repeat(1000), 'GE', 'rkv\x0eget']) {
    expect(resolve(name, 'k')).toMatch(/^ERR unknown command/);
    expect(resolve('client', name)).toMatch(/^ERR unknown subcommand/);
  }
});

it('refuses the ACL rules for search commands while a node of 1.0.0 could meet them', () => {
  for (const rule of ['+@search', '-@search', '+ft.search', '-ft._list']) {
    expect(checkRuleVersion(rule, 13)).toContain('needs cluster version 14');
    expect(checkRuleVersion(rule, 14)).toBeNull();
  }
  expect(checkRuleVersion('+@read', 13)).toBeNull();
});

it.each(['+xnack', '-increx', '+xnack|key', '-ft.aggregate', '+ft.cursor|read', '-ft.aliasadd'])(
  'refuses the ACL rule %s while a node of version 14 could meet it',
  (rule) => {
    expect(checkRuleVersion(rule, 14)).toContain('needs cluster version 15');
    expect(checkRuleVersion(rule, 15)).toBeNull();
  },
);

it('lists no supported command as unsupported', () => {
  for (const name of UNSUPPORTED_COMMANDS.flatMap(({ commands }) => commands))
    expect(resolve(...name.split('|')), name).toMatch(/^ERR unknown/);
});
