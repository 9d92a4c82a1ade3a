import { expect, it } from 'vitest';
import { MAX_MEMBER_BYTES } from '../../../src/api/limits.js';
import type { Command } from '../../../src/api/request.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { toRequest } from '../../../src/kv/request.js';
import { command, longBudget, MemoryKeyspace, plain } from '../support/memory-keyspace.js';

const exec = (keyspace: MemoryKeyspace, ...commands: Command[]) =>
  plain(keyspace.execute(encodeExec({ watched: [], commands }, 0)));
const anError = expect.stringMatching(/^-ERR/);

it('runs each command in its database and continues after an error', () => {
  const incr = command('incr', 'n');
  const replies = exec(
    new MemoryKeyspace(),
    incr,
    command('incrby', 'n', 'x'),
    command('rkv.scan', '', ''),
    { ...incr, database: 1 },
    incr,
    command('get', 'n'),
  );
  expect(replies).toMatchObject({ 1: anError, 2: anError, 5: '2' });
});

it('writes nothing after RKV.ATOMIC if a command fails', () => {
  const keyspace = new MemoryKeyspace();
  const [atomic, incr] = [command('rkv.atomic'), command('incr', 'n')];
  expect(exec(keyspace, atomic, incr, command('incrby', 'n', 'x'), incr)).toEqual(anError);
  expect(keyspace.keys()).toEqual([]);
  expect(exec(keyspace, atomic, command('set', 'k', 'v'))).toEqual(['OK', 'OK']);
  const misplaced = encodeExec({ watched: [], commands: [incr, atomic] }, 0);
  expect(() => toRequest(misplaced)).toThrow('must be the first');
});

it('rolls back the writes of a command that fails midway', () => {
  const keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget();
  const failing = (key: string) =>
    command('hset', key, 'f', 'new', 'g', 'new', 'x'.repeat(MAX_MEMBER_BYTES + 1), 'v');
  expect(exec(keyspace, command('hset', 'h', 'f', 'old'), failing('h'), failing('other'))).toEqual([
    1,
    anError,
    anError,
  ]);
  expect(keyspace.mutations).toHaveLength(1);
  expect([keyspace.run('hgetall', 'h'), keyspace.run('hlen', 'h')]).toEqual([['f', 'old'], 1]);
});

it.each<[string, (keyspace: MemoryKeyspace) => unknown, unknown]>([
  ['unchanged', (keyspace) => keyspace.run('setnx', 'k', 2), ['OK']],
  ['rewritten', (keyspace) => keyspace.run('set', 'k', 1), null],
  ['deleted', (keyspace) => keyspace.run('del', 'k'), null],
  ['expired', (keyspace) => keyspace.advance(10), null],
])('checks a watched key that is %s', (_, change, expected) => {
  const keyspace = new MemoryKeyspace();
  keyspace.run('psetex', 'k', 10, 1);
  const [revision] = keyspace.run('rkv.revision', 'k') as [number];
  change(keyspace);
  const transaction = {
    watched: [{ database: 0, key: Buffer.from('k'), revision }],
    commands: [command('set', 'ran', 1)],
  };
  const request = encodeExec(transaction, 0);
  expect(toRequest(request)).toMatchObject({
    watched: transaction.watched,
    members: transaction.commands,
  });
  expect(plain(keyspace.execute(request))).toEqual(expected);
  expect(keyspace.run('exists', 'ran')).toBe(expected === null ? 0 : 1);
});

it.each(['9999999999', '1 0 k', '0 0 get 2 k', '0 256 get 1 k', '0 0 rkv.exec 1 0'])(
  'rejects the arguments %s',
  (text) => {
    expect(() => toRequest(command('rkv.exec', ...text.split(' ')))).toThrow('syntax error');
  },
);
