import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { beforeEach, expect, it } from 'vitest';
import type { RkvError } from '../../../src/common/errors.js';
import type { Command } from '../../../src/common/request.js';
import { importRecords } from '../../../src/tools/migrate/import.js';
import { readNdjson } from '../../../src/tools/migrate/ndjson.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
beforeEach(() => {
  keyspace = new MemoryKeyspace();
});

interface Hooks {
  /** Runs before each request, with the number of earlier ones. */
  readonly before?: (index: number, command: Command) => void;
  readonly onUnsupported?: (error: RkvError) => void;
}

const rethrow = (error: unknown): never => {
  throw error;
};

function run(lines: readonly (object | string)[], { before, onUnsupported = rethrow }: Hooks = {}) {
  const bytes = Buffer.from(
    lines.map((line) => (typeof line === 'string' ? line : JSON.stringify(line))).join('\n'),
  );
  let index = 0;
  const execute = async (command: Command) => {
    before?.(index++, command);
    return keyspace.execute(command);
  };
  const input = Readable.from([bytes.subarray(0, 5), bytes.subarray(5)]);
  return importRecords({ execute }, readNdjson(input, 'input'), {
    onUnsupported,
    report: () => undefined,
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
  const guide = readFileSync(new URL('../../../docs/guide/migration.md', import.meta.url), 'utf8');
  expect(await run([/```json\n(.*?)```/s.exec(guide)![1]!])).toMatchObject({ keys: 4 });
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

it('lets the last record of a key win, also if it has expired', async () => {
  await run([...LIST, { key: 'k', value: 'last' }]);
  expect(keyspace.run('get', 'k')).toBe('last');
  const expired = { field: 'f', value: 'v', expiresAt: '2001-01-01T00:00:00Z' };
  await run(inParts('hash', expired, expired));
  expect(keyspace.keys()).toEqual([]);
});

it('skips a whole key if one part is over a limit', async () => {
  const skipped: string[] = [];
  const lines = [...inParts('set', 'a', 'x'.repeat(40_000), 'c'), { key: 'next', value: '' }];
  expect(await run(lines, { onUnsupported: ({ message }) => skipped.push(message) })).toMatchObject(
    { keys: 1 },
  );
  expect(skipped).toEqual([expect.stringContaining('line 2: a field or member has 40000 bytes')]);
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

const ENTRY = { kind: 'entry', id: '1-0', fields: ['f', 'v'] };

it.each<[string, (object | string)[]]>([
  ['line 2: invalid JSON', ['', '{"key":']],
  ['line 1: expected one JSON object', ['[]']],
  ['line 1: ttl: unexpected property', [{ key: 'k', value: 'v', ttl: 5 }]],
  ['line 1: value: expected string', [{ key: 'k', value: 5 }]],
  ['line 1: type must be one of', [{ key: 'k', type: 'constructor' }]],
  ['line 1: database: expected', [{ key: 'k', value: 'v', database: 16 }]],
  ['line 1: a value is not valid base64', [{ key: 'k', valueBase64: '!' }]],
  ["line 1: '60' is not a time", [{ key: 'k', value: 'v', expiresAt: '60' }]],
  ['line 1: value/0/score: expected a number', inParts('zset', { member: 'm', score: 'x' })],
  ['line 1: part 0 of key "k"', LIST.slice(1)],
  ['line 2: part 1 of key "k"', [LIST[0]!, LIST[2]!]],
  ['line 3: part 2 of key "k"', LIST.slice(0, 2)],
  ['line 1: The ID specified in XADD', [{ key: 'k', type: 'stream', value: [ENTRY, ENTRY] }]],
])('reports "%s" and changes nothing', async (message, lines) => {
  keyspace.run('set', 'k', 'old');
  await expect(run(lines)).rejects.toThrow(`input, ${message}`);
  expect(keyspace.run('get', 'k')).toBe('old');
  expect(keyspace.keys()).toEqual(['k']);
});
