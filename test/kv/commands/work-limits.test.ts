/** Short requests that ask for a lot of work must pay for it from the execution budget. */

import { expect, it } from 'vitest';
import { bulk } from '../../../src/api/reply.js';
import { crc64 } from '../../../src/common/checksum.js';
import { planWait } from '../../../src/kv/commands/blocking.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { CommandError } from '../../../src/kv/handler/errors.js';
import { toRequest } from '../../../src/kv/request.js';
import { encodeListpack } from '../../../src/kv/types/rdb/listpack.js';
import { encodeLength, encodeString } from '../../../src/kv/types/rdb/rdb-strings.js';
import { command, longBudget, MemoryKeyspace, type Token } from '../support/memory-keyspace.js';

const LONG = 'x'.repeat(16_000);
const repeat = <T>(count: number, ...items: T[]): T[] => new Array(count).fill(items).flat();

function restore(...chunks: Uint8Array[]): [string, ...Token[]] {
  const payload = Buffer.concat([...chunks, Buffer.of(11, 0), Buffer.alloc(8)]);
  payload.writeBigUInt64LE(crc64(payload.subarray(0, -8)), payload.length - 8);
  return ['restore', 'new', 0, payload];
}

const streamNode = (items: Parameters<typeof encodeListpack>[0]) => [
  ...encodeString(Buffer.alloc(16)),
  ...encodeString(encodeListpack(items)),
];

const keyspace = new MemoryKeyspace();
keyspace.run('xadd', 'x', '1-1', 'f', 'v');
keyspace.run('xgroup|create', 'x', LONG, 0);
keyspace.run('xgroup|create', 'x', 'g', 0);
for (let i = 0; i < 100; i++) {
  keyspace.run('xgroup|create', 'x', i, 0);
  keyspace.run('rkv.xsetpending', 'x', 'g', i, `${i}-1`, 0, 1);
}

// The minimums are a fraction of the measured cost of the 100 items.
it.each<[string, number, [string, ...Token[]]]>([
  ['long keys', 1000, ['exists', ...repeat(100, LONG)]],
  ['lookups of long names', 1000, ['xclaim', 'x', LONG, 'c', 0, ...repeat(100, '1-1')]],
  ['deletions of long names', 1000, ['xack', 'x', LONG, ...repeat(100, '9-9')]],
  ['failed commands', 100, ['rkv.exec', 0, ...repeat<Token>(100, 0, 'incrby', 2, 'n', 'x')]],
  ['groups', 200, ['xinfo|groups', 'x']],
  ['consumers', 200, ['xinfo|consumers', 'x', 'g']],
  ['pending entries', 100, ['xpending', 'x', 'g', '-', '+', 100]],
  [
    'empty stream nodes',
    200,
    restore(
      Buffer.of(21),
      encodeLength(100),
      ...repeat(100, ...streamNode([0, 0, 1, bulk('f'), 0])),
    ),
  ],
  [
    'deleted stream entries',
    200,
    restore(
      Buffer.of(21, 1),
      ...streamNode([0, 100, 1, bulk('f'), 0, ...repeat(100, 3, 0, 0, 1, 4)]),
    ),
  ],
  [
    'the items of a rejected hash',
    160,
    restore(Buffer.of(16), ...encodeString(encodeListpack(repeat(1000, 1)))),
  ],
])('charges for %s', (_, minStepsPerItem, [name, ...args]) => {
  const txn = new BufferedTxn(keyspace, 0);
  txn.run(toRequest(command(name, ...args)));
  expect(txn.steps).toBeGreaterThanOrEqual(100 * minStepsPerItem);
});

it('charges short edits for copying pages that hold long members', () => {
  for (let i = 0; i < 30; i++) keyspace.run('zadd', 'long', 0, `${LONG}${i}`);
  // Each command edits on both sides of the long members, and so copies their pages again.
  const script = "for i = 1, 100 do redis.call('zadd', KEYS[1], 1, i) end return 1";
  keyspace.run('eval', script, 1, 'short');
  const usualSteps = keyspace.steps;
  expect(keyspace.run('eval', script, 1, 'long')).toBe(1);
  expect(keyspace.steps - usualSteps).toBeGreaterThanOrEqual(100 * 2000);
});

it('captures no stack trace for a failed command', () => {
  expect(new CommandError('ERR no').stack).not.toContain('\n');
  expect(new Error('other').stack).toContain('\n');
});

it('keeps long keys and members apart that differ only at the end', () => {
  const [a, b] = [`${LONG}${LONG}a`, `${LONG}${LONG}b`];
  keyspace.run('mset', 'first', 0, a, 1, b, 2);
  expect(keyspace.run('mget', 'first', a, b, a)).toEqual(['0', '1', '2', '1']);
  expect(keyspace.run('zadd', 'z', 0, a, 0, b, 0, a)).toBe(2);
  expect(keyspace.run('zrem', 'z', a)).toBe(1);
  expect(keyspace.run('zrange', 'z', 0, -1)).toEqual([b]);
});

it('shares the group name among the keys of a blocking read', () => {
  const read = command('xreadgroup', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 'a', 'b', '>', '>');
  const [first, second] = planWait(read)!.conditions;
  expect(first![3]).toBe(second![3]);
});

it('matches a slow pattern within the budget of a long command', () => {
  const slow = new MemoryKeyspace();
  const [member, pattern] = [`${'a'.repeat(5000)}b`, `*${'a'.repeat(2500)}b`];
  slow.run('sadd', 's', member);
  expect(() => slow.run('sscan', 's', 0, 'MATCH', pattern)).toThrow(OVER_BUDGET);
  slow.budget = longBudget();
  expect(slow.run('sscan', 's', 0, 'MATCH', pattern)).toEqual(['0', [member]]);
});

it('deletes adjacent members with two edits, in whatever order they are given', () => {
  const members = Array.from({ length: 90 }, (_, i) => `member${10 + ((37 * i) % 90)}`);
  keyspace.run('sadd', 'adjacent', 'kept', ...members);
  expect(keyspace.run('srem', 'adjacent', ...members, ...members, 'missing')).toBe(90);
  expect(keyspace.mutations).toMatchObject([{ edits: [{ deleteCount: 1 }, { deleteCount: 89 }] }]);
});
