/**
 * A command with many members works in name order. Its model is the same command, sent once for each
 * member in the given order.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { command, longBudget, MemoryKeyspace, type Token } from '../support/memory-keyspace.js';

/** Builds a command for some members, which are numbers. */
type Template = (members: readonly number[]) => [name: string, ...args: Token[]];

interface DataType {
  readonly setUp?: readonly (readonly [string, ...Token[]])[];
  readonly writes: readonly Template[];
  /** Together, they show the whole state. */
  readonly reads: readonly (readonly [string, ...Token[]])[];
}

const ALL = Array.from({ length: 150 }, (_, i) => i + 1);
const counted = (word: string, items: readonly number[]): Token[] => [word, items.length, ...items];
const withValues = (members: readonly number[]): Token[] => members.flatMap((m) => [m, `v${m}`]);
const withScores = (members: readonly number[], modulus: number): Token[] =>
  members.flatMap((m) => [m % modulus, m]);
const setWithOptions =
  (...options: Token[]): Template =>
  (ms) => ['hsetex', 'k', ...options, 'FIELDS', ms.length, ...withValues(ms)];

const TYPES: Record<string, DataType> = {
  hash: {
    writes: [
      (ms) => ['hset', 'k', ...withValues(ms)],
      (ms) => ['hdel', 'k', ...ms],
      (ms) => ['hgetdel', 'k', ...counted('FIELDS', ms)],
      (ms) => ['hpexpire', 'k', 25, ...counted('FIELDS', ms)],
      (ms) => ['hpexpire', 'k', 500, 'GT', ...counted('FIELDS', ms)],
      (ms) => ['hpexpire', 'k', 0, ...counted('FIELDS', ms)],
      (ms) => ['hpersist', 'k', ...counted('FIELDS', ms)],
      (ms) => ['hgetex', 'k', 'PX', 45, ...counted('FIELDS', ms)],
      setWithOptions('PX', 15),
      setWithOptions('KEEPTTL'),
    ],
    reads: [
      ['hgetall', 'k'],
      ['hlen', 'k'],
      ['object|encoding', 'k'],
      ['hpttl', 'k', ...counted('FIELDS', ALL)],
    ],
  },
  'sorted set': {
    writes: [
      (ms) => ['zadd', 'k', ...withScores(ms, 7)],
      (ms) => ['zadd', 'k', 'GT', 'CH', ...withScores(ms, 11)],
      (ms) => ['zadd', 'k', 'XX', 'CH', ...withScores(ms, 1000)],
      (ms) => ['zrem', 'k', ...ms],
    ],
    reads: [
      ['zrange', 'k', 0, -1, 'WITHSCORES'],
      ['zmscore', 'k', ...ALL],
    ],
  },
  set: {
    writes: [(ms) => ['sadd', 'k', ...ms], (ms) => ['srem', 'k', ...ms]],
    reads: [['smembers', 'k']],
  },
  stream: {
    setUp: [
      ...ALL.map((id) => ['xadd', 'k', id, 'f', id] as const),
      ['xgroup|create', 'k', 'g', 0],
      ['xgroup|create', 'k', 'h', 0],
      ['xreadgroup', 'GROUP', 'g', 'a', 'COUNT', 130, 'CLAIM', 0, 'STREAMS', 'k', '>'],
      ['xreadgroup', 'GROUP', 'h', 'a', 'COUNT', 20, 'STREAMS', 'k', '>'],
      ['xgroup|setid', 'k', 'h', '$'],
    ],
    writes: [
      (ms) => ['xack', 'k', 'g', ...ms],
      (ms) => ['xclaim', 'k', 'g', 'b', 15, ...ms],
      (ms) => ['xclaim', 'k', 'g', 'a', 0, ...ms, 'FORCE', 'JUSTID'],
      (ms) => ['xnack', 'k', 'g', 'SILENT', ...counted('IDS', ms), 'FORCE'],
      (ms) => ['xdel', 'k', ...ms],
      (ms) => ['xdelex', 'k', 'DELREF', ...counted('IDS', ms)],
      (ms) => ['xackdel', 'k', 'g', 'ACKED', ...counted('IDS', ms)],
    ],
    reads: [
      ['xinfo|stream', 'k', 'FULL', 'COUNT', 0],
      ['xreadgroup', 'GROUP', 'g', 'c', 'COUNT', 5, 'CLAIM', 0, 'STREAMS', 'k', '>'],
    ],
  },
};

/** Combines the replies for single members like the command: counts add up, and arrays are joined. */
function combine(name: string, replies: readonly unknown[]): unknown {
  if (name === 'hsetex') return replies[0];
  if (Array.isArray(replies[0])) return replies.flat();
  return replies.reduce((sum: number, count) => sum + Number(count), 0);
}

const member = fc.integer({ min: 1, max: ALL.length });
const members = fc.oneof(
  fc.array(member, { minLength: 1, maxLength: 60, size: 'max' }),
  // Neighbors, which are deleted as a range.
  member.map((first) => ALL.slice(first - 1, first + 40)),
);

it.each(Object.entries(TYPES))('writes to a %s as if member by member', async (_, type) => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...type.writes), members), { maxLength: 8 });
  const property = fc.property(fc.constantFrom(64, 1024), steps, (pageBytes, steps) => {
    const [batched, model] = [new MemoryKeyspace(pageBytes), new MemoryKeyspace(pageBytes)];
    const commands = type.setUp?.map((tokens) => command(...tokens)) ?? [];
    for (const each of [batched, model]) each.execute(encodeExec({ watched: [], commands }, 0));
    for (const [template, members] of steps) {
      const replies = members.map((member) => model.run(...template([member])));
      const tokens = template(members);
      expect(batched.run(...tokens)).toEqual(combine(tokens[0], replies));
      for (const read of type.reads) expect(batched.run(...read)).toEqual(model.run(...read));
      for (const each of [batched, model]) each.advance(10);
    }
  });
  await fc.assert(property, { numRuns: 15 });
});

it('rolls back a command that fails after it has written some of its members', () => {
  const keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget();
  keyspace.run('hset', 'k', ...withValues(ALL.slice(0, 100)));
  const commands = [
    command('hdel', 'k', 1, 2),
    command('hset', 'k', ...ALL.flatMap((m) => [m, m === 99 ? Buffer.alloc(2 ** 25) : 'new'])),
    command('hdel', 'k', 3),
  ];
  expect(keyspace.execute(encodeExec({ watched: [], commands }, 0))).toMatchObject([
    2,
    { kind: 'error' },
    1,
  ]);
  expect(keyspace.run('hgetall', 'k')).toEqual(withValues(ALL.slice(3, 100)).map(String));
});

it.each([
  ['hpexpire', (ms: number[]) => [1000, ...counted('FIELDS', ms)]],
  ['hsetex', (ms: number[]) => ['PX', 1000, 'FIELDS', ms.length, ...withValues(ms)]],
])('appends the expiry index of %s leaf by leaf', (name, argsOf) => {
  const keyspace = new MemoryKeyspace(1024);
  const fields = Array.from({ length: 1000 }, (_, i) => (i * 7919) % 1000);
  keyspace.run('hset', 'k', ...withValues(fields));
  keyspace.run(name, 'k', ...argsOf(fields));
  const [mutation] = keyspace.mutations;
  expect(mutation?.kind === 'tree' && mutation.edits.length).toBeLessThan(1200);
});
