/** A nested command that fails after editing a tree must leave no trace of its edits. */

import { beforeEach, expect, it, vi } from 'vitest';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { MEMBER_TOO_LARGE } from '../../../src/kv/handler/errors.js';
import { Tree } from '../../../src/storage/tree/tree.js';
import {
  command,
  longBudget,
  MemoryKeyspace,
  plain,
  type Token,
} from '../support/memory-keyspace.js';

type Line = [string, ...Token[]];

const numbers = (from: number): number[] => Array.from({ length: 200 }, (_, i) => from + i);
/** This member is refused only when it is inserted, after the command's earlier edits. */
const TOO_LONG = 'x'.repeat(64 * 1024);
const CALL_ALL = `
  local replies, at = {}, 1
  while at <= #ARGV do
    local count = tonumber(ARGV[at])
    local reply = redis.pcall(unpack(ARGV, at + 1, at + count))
    replies[#replies + 1] = type(reply) == 'table' and reply.err and '-' .. reply.err or 0
    at = at + count + 1
  end
  return replies`;

// A member above the real limit would be refused as an argument, before any edit.
beforeEach(() => {
  const { edit } = Tree.prototype;
  const spy = vi.spyOn(Tree.prototype, 'edit').mockImplementation(function (this: Tree, change) {
    if (change.element?.name.includes(TOO_LONG)) throw MEMBER_TOO_LARGE;
    return edit.call(this, change);
  });
  return () => spy.mockRestore();
});

const inMulti = (lines: Line[]) =>
  encodeExec({ watched: [], commands: lines.map((line) => command(...line)) }, 0);
const inScript = (lines: Line[]) =>
  command('eval', CALL_ALL, 0, ...lines.flatMap((line) => [line.length, ...line]));

it.each(
  ['sadd', 'hset', 'zadd'].flatMap((add) => [
    [add, 'MULTI', inMulti] as const,
    [add, 'a script', inScript] as const,
  ]),
)('rolls back a failed %s in %s, and keeps the commands around it', (add, _, combine) => {
  const failing = (key: string): Line => [
    add,
    key,
    ...numbers(5000),
    ...(add === 'hset' ? [TOO_LONG, 1] : [1, TOO_LONG]),
  ];
  const lines: Line[] = [
    failing('{k}a'),
    [add, '{k}a', ...numbers(1000)],
    failing('{k}a'),
    ['rename', '{k}a', '{k}b'],
    failing('{k}a'),
    failing('{k}b'),
    [add, '{k}b', ...numbers(2000)],
    failing('{k}b'),
  ];
  const [actual, expected] = [new MemoryKeyspace(), new MemoryKeyspace()];
  for (const keyspace of [actual, expected]) keyspace.run(add, '{k}a', ...numbers(0));
  const replies = plain(actual.execute(combine(lines))) as unknown[];
  expect(replies.map((reply) => String(reply).includes('exceeds'))).toEqual(
    lines.map((line) => line.includes(TOO_LONG)),
  );
  for (const line of lines) if (!line.includes(TOO_LONG)) expected.run(...line);
  expect(actual.keys()).toEqual(['{k}b']);
  expect(actual.run('dump', '{k}b')).toBe(expected.run('dump', '{k}b'));
});

it('gets back the edited trees that a failed command had replaced', () => {
  const keyspace = new MemoryKeyspace();
  keyspace.run('rpush', 'list', ...numbers(0));
  keyspace.run('setrange', 'chunked', 20_000, 'a');
  const replies = keyspace.execute(
    inMulti([
      ['lpop', 'list'],
      ['append', 'chunked', 'b'],
      ['mset', 'list', 1, 'chunked', 2, TOO_LONG, 3],
      ['append', 'chunked', 'c'],
    ]),
  );
  expect(plain(replies)).toEqual(['0', 20_002, expect.stringContaining('exceeds'), 20_003]);
  expect(keyspace.run('lrange', 'list', 0, -1)).toEqual(numbers(0).slice(1).map(String));
  expect(keyspace.run('getrange', 'chunked', 19_999, -1)).toBe('\0abc');
});

it('does not repeat the earlier edits of a script for each failed command', () => {
  const script = `for i = 1, ARGV[1] do
      redis.call('hset', 'h', i, i)
      redis.pcall('hset', 'h', 'undone', 1, ARGV[2], 1)
    end
    return redis.call('hlen', 'h')`;
  const [few, many] = [100, 400].map((count) => {
    const keyspace = new MemoryKeyspace();
    keyspace.budget = longBudget();
    expect(keyspace.run('eval', script, 0, count, TOO_LONG)).toBe(count);
    return keyspace.steps;
  });
  expect(many).toBeLessThan(4.2 * few!);
});
