import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { MAX_MEMBER_BYTES } from '../../../src/api/limits.js';
import type { Command } from '../../../src/api/request.js';
import { RkvError } from '../../../src/common/errors.js';
import { importRecords } from '../../../src/tools/migrate/import.js';
import { readNdjson } from '../../../src/tools/migrate/ndjson.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
beforeEach(() => {
  keyspace = new MemoryKeyspace();
});

interface Hooks {
  /** Runs before each request, with the number of earlier ones. */
  readonly before?: (index: number, command: Command) => unknown;
  readonly onUnsupported?: (error: RkvError) => void;
}

const rethrow = (error: unknown): never => {
  throw error;
};

const shardOf = (key: string | Uint8Array): number => Buffer.from(key).at(-1)! % 2;

function run(lines: readonly (object | string)[], { before, onUnsupported = rethrow }: Hooks = {}) {
  const bytes = Buffer.from(
    lines.map((line) => (typeof line === 'string' ? line : JSON.stringify(line))).join('\n'),
  );
  let index = 0;
  const execute = async (command: Command) => {
    await before?.(index++, command);
    return keyspace.execute(command);
  };
  const input = Readable.from([bytes.subarray(0, 5), bytes.subarray(5)]);
  return importRecords({ execute, shardOf }, readNdjson(input, 'input'), {
    onUnsupported,
    report: () => undefined,
    now: () => keyspace.now,
  });
}

const inParts = (type: string, ...elements: unknown[]) =>
  elements.map((element, part) => ({
    key: 'k',
    type,
    part,
    more: part < elements.length - 1,
    value: [element],
  }));
const LIST = inParts('list', 'a', 'b', 'c');

it('accepts the example in the guide', async () => {
  const guide = readFileSync(
    new URL('../../../docs/guide/import-export.md', import.meta.url),
    'utf8',
  );
  expect(await run([/```json\n(.*?)```/s.exec(guide)![1]!])).toMatchObject({ keys: 5 });
  expect(keyspace.run('json.get', 'cart:1')).toBe('{"total":12.0}');
  expect(keyspace.run('hget', 'user:1', 'icon')).toBe('\x89P');
});

it.each([1, 2, 3])(
  'can be rerun after %i requests, even if the next one arrives late',
  async (sent) => {
    keyspace.run('set', 'k', 'old');
    const delayed: Command[] = [];
    const disconnect = (index: number, command: Command) => {
      if (index < sent) return;
      delayed.push(command);
      throw new Error('disconnected');
    };
    await expect(run(LIST, { before: disconnect })).rejects.toThrow('disconnected');
    expect(keyspace.run('get', 'k')).toBe('old');
    await run(LIST, { before: (index) => index === 2 && keyspace.execute(delayed[0]!) });
    expect(keyspace.run('lrange', 'k', 0, -1)).toEqual(['a', 'b', 'c']);
    expect(keyspace.run('ttl', 'k')).toBe(-1);
    expect(keyspace.keys()).toEqual(['k']);
  },
);

it('fails instead of truncating a value whose staged parts have expired', async () => {
  await expect(
    run(LIST, { before: (index) => index === 2 && keyspace.advance(2 * 3600_000) }),
  ).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(keyspace.keys()).toEqual([]);
});

it('lets the last record of a key win', async () => {
  await run([...LIST, { key: 'k', value: 'last' }]);
  expect(keyspace.run('get', 'k')).toBe('last');
});

describe('an expired record', () => {
  const expiresAt = '2001-01-01T00:00:00Z';
  const field = { field: 'f', value: 'v', expiresAt };
  const entry = (id: string) => ({ kind: 'entry', id, fields: ['f', 'v'] });
  const collections: [string, unknown, unknown][] = [
    ['list', 'a', 'b'],
    ['set', 'a', 'b'],
    ['zset', { member: 'a', score: 1 }, { member: 'b', score: 2 }],
    ['hash', { field: 'a', value: '' }, { field: 'b', value: '' }],
    ['stream', entry('1-0'), entry('2-0')],
  ];
  const expired = (lines: object[]) => lines.map((line) => ({ ...line, expiresAt }));

  it.each<[string, object[]]>([
    ['string', expired([{ key: 'k', value: 'v' }])],
    ['string in parts', expired(inParts('string', 0, 0).map((line) => ({ ...line, value: 'v' })))],
    ['document', expired([{ key: 'k', type: 'ReJSON-RL', value: '1' }])],
    ['hash of expired fields', inParts('hash', field)],
    ['hash of expired fields in parts', inParts('hash', field, field)],
    ...collections.flatMap(([type, ...elements]): [string, object[]][] => [
      [type, expired(inParts(type, elements[0]))],
      [`${type} in parts`, expired(inParts(type, ...elements))],
    ]),
  ])('of a %s is counted, and leaves the live key', async (_, lines) => {
    keyspace.run('set', 'k', 'live');
    expect(await run([...lines, { key: 'next', value: '' }])).toMatchObject({
      keys: 1,
      expired: 1,
    });
    expect(keyspace.run('get', 'k')).toBe('live');
    expect(keyspace.keys().sort()).toEqual(['k', 'next']);
  });

  it('does not include a hash that still has a field', async () => {
    const value = [field, { field: 'g', value: 'v' }];
    expect(await run([{ key: 'k', type: 'hash', value }])).toMatchObject({ keys: 1, expired: 0 });
    expect(keyspace.run('hkeys', 'k')).toEqual(['g']);
  });

  it.each([-1, 1])("is judged by the cluster's clock when ours is off by %i days", async (days) => {
    const clock = vi.spyOn(Date, 'now').mockReturnValue(keyspace.now + days * 86_400_000);
    onTestFinished(() => clock.mockRestore());
    const expiring = (key: string, ms: number) => ({
      key,
      value: 'new',
      expiresAt: new Date(keyspace.now + ms).toISOString(),
    });
    keyspace.run('mset', 'past', 'old', 'future', 'old');
    await run([expiring('past', 0), expiring('future', 1)]);
    expect(keyspace.run('mget', 'past', 'future')).toEqual(['old', 'new']);
  });
});

it('skips a whole key if one part is over a limit', async () => {
  const skipped: string[] = [];
  const lines = [
    ...inParts('set', 'a', 'x'.repeat(MAX_MEMBER_BYTES + 1), 'c'),
    { key: 'next', value: '' },
  ];
  expect(await run(lines, { onUnsupported: ({ message }) => skipped.push(message) })).toMatchObject(
    { keys: 1 },
  );
  expect(skipped).toEqual([expect.stringContaining('line 2: a field or member has 8388609 bytes')]);
  expect(keyspace.keys()).toEqual(['next']);
});

it('restores a pending entry whose stream entry is gone', async () => {
  const deliveredAt = new Date(keyspace.now - 5000).toISOString();
  await run(
    inParts(
      'stream',
      { kind: 'group', group: 'g', lastDeliveredId: '1-0', entriesRead: null },
      { kind: 'pending', group: 'g', consumer: 'c', id: '1-0', deliveredAt, deliveryCount: 3 },
    ),
  );
  expect(keyspace.run('xpending', 'k', 'g', '-', '+', 9)).toEqual([['1-0', 'c', 5000, 3n]]);
});

it('restores released entries in their order, with the mark of XNACK FATAL', async () => {
  const released = { kind: 'released', group: 'g' };
  await run(
    inParts(
      'stream',
      ...['1-0', '2-0'].map((id) => ({ kind: 'entry', id, fields: ['f', 'v'] })),
      { kind: 'group', group: 'g', lastDeliveredId: '2-0', entriesRead: null },
      { ...released, id: '1-0', order: 8, deliveryCount: 0 },
      { ...released, id: '2-0', order: 7, deliveryCount: Number.MAX_SAFE_INTEGER },
    ),
  );
  expect(keyspace.run('xreadgroup', 'GROUP', 'g', 'c', 'CLAIM', 9, 'STREAMS', 'k', '>')).toEqual([
    'k',
    [
      ['2-0', ['f', 'v'], keyspace.now, 2n ** 63n - 1n],
      ['1-0', ['f', 'v'], keyspace.now, 0n],
    ],
  ]);
});

const ENTRY = { kind: 'entry', id: '1-0', fields: ['f', 'v'] };
const COUNTERS = { kind: 'counters', lastId: '1-0', entriesAdded: 1, maxDeletedId: '0-0' };
const GROUP = { kind: 'group', group: 'g', lastDeliveredId: '1-0', entriesRead: 1 };
const CONSUMER = { kind: 'consumer', group: 'g', consumer: 'c' };
const PENDING = {
  ...CONSUMER,
  kind: 'pending',
  id: '1-0',
  deliveredAt: '2001-01-01T00:00:00Z',
  deliveryCount: 1,
};
const HUGE_ID = `${2n ** 64n}-0`;
const stream = (...value: object[]) => [{ key: 'k', type: 'stream', value }];
const strings = (length: number) =>
  Array.from({ length }, (_, i) => ({ key: `key:${i}`, value: 'v' }));

it('writes the small keys of each shard in one request', async () => {
  const shards: number[][] = [];
  await run([...strings(50), ...stream(ENTRY, COUNTERS, GROUP, CONSUMER, PENDING)], {
    before: (_, { args }) =>
      shards.push([...new Set(args.filter((arg) => `${arg}`.startsWith('k')).map(shardOf))]),
  });
  expect(shards).toEqual([[0], [1]]);
  expect(keyspace.keys()).toHaveLength(51);
});

it('keeps batches within the budget of a short command', async () => {
  const value = Array.from({ length: 100 }, (_, i) => ({ member: `${i}`, score: -i }));
  const lines = strings(100).map(({ key }) => ({ key: `${key}0`, type: 'zset', value }));
  expect(await run(lines)).toMatchObject({ keys: 100 });
});

it('lets the last record of a key win if an earlier batch is delayed', async () => {
  const lines = [
    { key: 'k', value: 'x'.repeat(300_000) },
    { key: 'k', value: 'last' },
  ];
  await run(lines, { before: (index) => index === 0 && setImmediate() });
  expect(keyspace.run('strlen', 'k')).toBe(4);
});

it('sorts a large set, so that its parts write few pages', async () => {
  const lines = inParts('set', ...Array(8)).map((line) => ({
    ...line,
    value: Array.from({ length: 1000 }, (_, i) => `${line.part}:${i}:member`),
  }));
  const pages: number[] = [];
  await run(lines, { before: () => pages.push(keyspace.pagesWritten) });
  expect(keyspace.run('scard', 'k')).toBe(8000);
  expect(pages.at(-1)).toBeLessThan(2 * pages[1]!);
});

it('keeps the last score of each member, and the expiry, when it sorts several runs', async () => {
  const lines = inParts('zset', ...Array(256)).map((line) => ({
    ...line,
    expiresAt: line.more ? null : new Date(4e12).toISOString(),
    value: Array.from({ length: 10 }, (_, i) => ({
      member: i === 0 ? 'repeated' : `${line.part}:${i}`,
      score: -line.part,
    })),
  }));
  expect(await run(lines)).toMatchObject({ keys: 1 });
  expect(keyspace.run('zcard', 'k')).toBe(256 * 9 + 1);
  expect(keyspace.run('zrangebyscore', 'k', -255, -255)).toContain('repeated');
  expect(keyspace.run('pexpiretime', 'k')).toBe(4e12);
});

it('skips only the key for which the server refuses a batch', async () => {
  const skipped: string[] = [];
  const totals = await run(strings(10), {
    before: (_, { args }) =>
      args.map(String).includes('key:4') && rethrow(new RkvError('LIMIT', 'too large')),
    onUnsupported: ({ message }) => skipped.push(message),
  });
  expect(skipped).toEqual(['input, line 5: too large']);
  expect([totals.keys, keyspace.keys().length]).toEqual([9, 9]);
});

it.each([false, true])(
  'stops reading and resends nothing after a stalled write (parts: %s)',
  async (more) => {
    let recordsRead = 0;
    async function* records() {
      for (; recordsRead < 1000; recordsRead++) {
        const name = more ? { key: 'k', part: recordsRead, more } : { key: `${recordsRead}` };
        yield { record: { ...name, type: 'string' as const, value: 'x'.repeat(50_000) } };
      }
    }
    let hasFailed = false;
    let lateRequests = 0;
    const execute = async () => {
      if (hasFailed) lateRequests++;
      await setImmediate();
      hasFailed = true;
      throw new RkvError('OUTCOME_UNKNOWN', 'lost');
    };
    const options = { onUnsupported: rethrow, report: () => undefined };
    await expect(importRecords({ execute, shardOf }, records(), options)).rejects.toThrow('lost');
    expect(recordsRead).toBeLessThan(300);
    expect(lateRequests).toBe(0);
  },
);

it.each<[string, (object | string)[]]>([
  ['line 2: invalid JSON', ['', '{"key":']],
  ['line 1: expected one JSON object', ['[]']],
  ['line 1: ttl: unexpected property', [{ key: 'k', value: 'v', ttl: 5 }]],
  ['line 1: value: expected string', [{ key: 'k', value: 5 }]],
  ['line 1: invalid document: EOF', [{ key: 'k', type: 'ReJSON-RL', value: '[1' }]],
  ['line 1: value: expected a string', [{ key: 'k', type: 'ReJSON-RL', value: { a: 1 } }]],
  ['line 1: more: expected false', [{ key: 'k', type: 'ReJSON-RL', value: '1', more: true }]],
  ['line 1: type must be one of', [{ key: 'k', type: 'constructor' }]],
  ['line 1: database: expected', [{ key: 'k', value: 'v', database: 16 }]],
  ['line 1: a value is not valid base64', [{ key: 'k', valueBase64: '!' }]],
  ["line 1: '60' is not a time", [{ key: 'k', value: 'v', expiresAt: '60' }]],
  ['line 1: value/0/score: expected a number', inParts('zset', { member: 'm', score: 'x' })],
  ['line 1: part 0 of key "k"', LIST.slice(1)],
  ['line 2: part 1 of key "k"', [LIST[0]!, LIST[2]!]],
  ['line 2: part 2 of key "k"', LIST.slice(0, 2)],
  ['line 1: The ID specified in XADD', stream(ENTRY, ENTRY)],
  ['line 1: The ID specified in XSETID', stream(ENTRY, { ...COUNTERS, lastId: '0-1' })],
  ['line 1: The ID specified in XSETID', stream({ ...COUNTERS, maxDeletedId: '2-0' })],
  ['line 1: The entries_added', stream(ENTRY, { ...COUNTERS, entriesAdded: 0 })],
  ['line 1: Invalid stream ID', stream({ ...GROUP, lastDeliveredId: HUGE_ID })],
  ['line 1: Invalid stream ID', stream(GROUP, { ...PENDING, id: HUGE_ID })],
  ['line 1: group or consumer name', stream(GROUP, { ...CONSUMER, consumer: 'c'.repeat(20_000) })],
  ['line 1: BUSYGROUP', stream(GROUP, GROUP)],
  ['line 1: NOGROUP', stream(CONSUMER)],
])('reports "%s" and changes nothing', async (message, lines) => {
  keyspace.run('set', 'k', 'old');
  await expect(run(lines)).rejects.toThrow(`input, ${message}`);
  expect(keyspace.run('get', 'k')).toBe('old');
  expect(keyspace.keys()).toEqual(['k']);
});
