import { describe, expect, it, vi } from 'vitest';
import { PROBE_DATABASE } from '../../../src/api/limits.js';
import { historySummary, historyText } from '../../../src/cli/key-history-view.js';
import { encodeRecord, readRecords } from '../../../src/cluster/backup/change-record.js';
import type { KeyWrite } from '../../../src/kv/entry/types.js';
import { STRING } from '../../../src/kv/handler/txn.js';
import { keyBucket } from '../../../src/shard/slot.js';
import type { Archive } from '../../../src/tools/archive/archive.js';
import type { ChainWriter } from '../../../src/tools/archive/chain-writer.js';
import { findKeyHistory, type HistoryQuery } from '../../../src/tools/archive/key-history.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import {
  ALL,
  buildArchive,
  type ChainSpec,
  flush,
  fullName,
  HIGH,
  LOW,
  mark,
  segmentName,
  write,
} from './test-archive.js';

/** The key `a` is in the high half of the buckets. */
const QUERY: HistoryQuery = {
  name: 'a',
  isPrefix: false,
  database: null,
  limit: 20,
  maxSegments: 99,
};

const keyWrite = (key: string, database = 0): KeyWrite => ({
  bucket: keyBucket(Buffer.from(key, 'latin1')),
  database,
  key,
  type: STRING,
  expiresAt: null,
  value: Buffer.alloc(0),
  patches: null,
  tree: null,
  treeMoved: false,
});
const set = (seconds: number, key = 'a', database = 0) =>
  write(seconds, ALL, { writes: [keyWrite(key, database)] });

/** Gives each change as its time in seconds and the point before it. */
async function search(archive: Archive, query: Partial<HistoryQuery> = {}) {
  const history = await findKeyHistory(archive, { ...QUERY, ...query });
  const rows = history.changes.map(
    ({ time, before }) => `${time / 1000} ${before && formatPointId(before)}`,
  );
  return { ...history, rows, text: historyText('dir', history, { ...QUERY, ...query }, false) };
}

const searchIn = async (chains: ChainSpec[], query: Partial<HistoryQuery> = {}) =>
  search((await buildArchive(chains)).archive, query);

it('selects by key, prefix and database', async () => {
  const flushDb = write(6, ALL, { flushId: 'f', clears: [{ ...ALL, database: 1 }] });
  const sets = [set(1), set(2, 'ab'), set(3, 'a', 1), set(4, 'b'), set(5, 'a', PROBE_DATABASE)];
  const chains: ChainSpec[] = [[0, sets, [flushDb]]];
  expect((await searchIn(chains)).rows).toEqual(['6 c1p5', '3 c1p2', '1 c1p0']);
  expect((await searchIn(chains, { database: 1 })).rows).toEqual(['6 c1p5', '3 c1p2']);
  const { rows, text } = await searchIn(chains, { isPrefix: true, database: 0 });
  expect(rows).toEqual(['2 c1p1', '1 c1p0']);
  expect(text).toContain('2 changes in the whole archive');
});

it('gives each batch of a log entry its own point', async () => {
  const batch = { endsAtPoint: true, clears: [], flushId: null, writes: [keyWrite('a')] };
  const bytes = encodeRecord({ ...ALL, from: 0, to: 2, time: 1000 }, [batch, batch]);
  const records = [...readRecords(Buffer.from(bytes))];
  const entry = (writer: ChainWriter) => writer.addRecord(records[0]!);
  expect((await searchIn([[0, [entry]]])).rows).toEqual(['1 c1p1', '1 c1p0']);
});

it('stops at either bound, says so, and reads no full backup', async () => {
  const segments = Array.from({ length: 50 }, (_, i) => [set(i + 1)]);
  const { archive, destination } = await buildArchive([[0, ...segments]]);
  const read = vi.spyOn(archive, 'readSegment');
  const stream = vi.spyOn(destination, 'stream');
  expect(await search(archive, { limit: 2 })).toMatchObject({
    rows: ['50 c1p49', '49 c1p48'],
    text: expect.stringContaining('raise --limit'),
  });
  // The first segment shows whether the chain is part of a fork.
  const sequences = read.mock.calls.map(([, sequence]) => sequence);
  expect(sequences.filter((sequence) => sequence <= 40)).toEqual([0]);
  expect(stream).not.toHaveBeenCalled();
  expect(await search(archive, { name: 'b', maxSegments: 5 })).toMatchObject({
    searched: { from: 45_000, to: 50_000 },
    text: expect.stringContaining('raise --max-segments'),
  });
});

it.each(['x', 'y'])('lists a flush with a mark inside it once (second ID: %s)', async (id) => {
  const chains: ChainSpec[] = [[0, [flush(1, 'x', LOW), mark(2)], [flush(3, id, HIGH)]]];
  expect((await searchIn(chains, { isPrefix: true, limit: 1 })).rows).toEqual(['1 c1p0']);
  expect((await searchIn(chains)).rows).toEqual(['3 c1p2']);
  expect((await searchIn(chains, { name: 'b' })).rows).toEqual(['1 c1p0']);
});

it('advises the point before the first flush of a burst', async () => {
  const { text } = await searchIn([[0, [set(1), flush(2, 'x'), set(2, 'b'), flush(3, 'y')]]]);
  expect(text).toContain('restore-keys dir --at c1p1 --existing replace --key=a');
});

describe('several chains', () => {
  it('count the changes of their overlap once', async () => {
    const { rows, gaps } = await searchIn([
      [0, [mark(5), set(6)]],
      [5, [set(6)], [set(7)]],
    ]);
    expect({ rows, gaps }).toEqual({ rows: ['7 c2p1', '6 c2p0'], gaps: [] });
  });

  it('begin with an older one that outlived an abandoned one', async () => {
    const chains: ChainSpec[] = [
      [0, [mark(5), set(6)], [set(7)]],
      [5, [set(6)]],
    ];
    expect((await searchIn(chains, { limit: 1 })).rows).toEqual(['7 c1p2']);
    expect((await searchIn(chains)).rows).toEqual(['7 c1p2', '6 c1p1']);
  });

  it.each([false, true])('can have a gap between them (new feed: %s)', async (isNewFeed) => {
    const { archive } = await buildArchive([[0, [set(1)]], [5]]);
    const readSegment = archive.readSegment.bind(archive);
    vi.spyOn(archive, 'readSegment').mockImplementation(async (chain, sequence) => {
      const segment = await readSegment(chain, sequence);
      const { header } = segment;
      const change = isNewFeed
        ? { version: { feed: 'new', renewals: 1 } }
        : { state: { ...header.state, position: [{ ...ALL, revision: 9 }] } };
      return chain === 1 ? segment : { ...segment, header: { ...header, ...change } };
    });
    expect(await search(archive)).toMatchObject({
      rows: ['1 c1p0'],
      gaps: [{ from: 1000, to: 5000, isNewFeed }],
      text: expect.stringContaining('are unknown'),
    });
  });

  it.each(['unfinished', 'lost'])(
    'offer no point of one whose full backup is %s',
    async (state) => {
      const { archive, objects } = await buildArchive([
        [0, [mark(5), set(6)]],
        [5, [set(6), set(7)]],
      ]);
      objects.delete(fullName(2));
      if (state === 'unfinished') objects.delete('chain-000002/full.stored');
      expect(await search(archive)).toMatchObject(
        state === 'unfinished'
          ? { rows: ['6 c1p1'], unfinishedChains: [2], damage: [] }
          : { rows: ['7 null', '6 c1p1'], damage: [expect.stringContaining(fullName(2))] },
      );
    },
  );
});

describe('a damaged chain', () => {
  const CHAIN: ChainSpec = [0, [set(1)], [set(2)], [set(3)], [set(4)]];

  it.each(['truncated', 'missing'])('has no points after a %s segment', async (fault) => {
    const { archive, objects, truncate } = await buildArchive([CHAIN]);
    if (fault === 'missing') objects.delete(segmentName(1, 2));
    else truncate(segmentName(1, 2));
    const { rows, damage, text } = await search(archive);
    expect(rows).toEqual(['4 null', '3 null', '1 c1p0']);
    expect(damage).toEqual([expect.stringContaining(segmentName(1, 2))]);
    expect(text).not.toContain('rkv backup restore');
  });

  it('has none after a missing segment that the search does not reach', async () => {
    const { archive, objects } = await buildArchive([CHAIN]);
    objects.delete(segmentName(1, 1));
    expect(await search(archive, { limit: 1 })).toMatchObject({
      rows: ['4 null'],
      damage: [`${segmentName(1, 1)} is missing`],
    });
  });

  it('has none after damage that an archiver has found, and the search does not reach', async () => {
    const { archive, truncate } = await buildArchive([CHAIN]);
    truncate(segmentName(1, 1));
    const damage = { message: 'segment 1 is damaged', goodSegments: 1 };
    await archive.markDamaged(1, damage);
    expect(await search(archive, { limit: 1 })).toMatchObject({
      rows: ['4 null'],
      damage: [expect.stringContaining(segmentName(1, 1))],
    });
  });

  it('has its points again once the damaged file has been put back', async () => {
    const { archive } = await buildArchive([CHAIN]);
    await archive.markDamaged(1, { message: 'segment 1 is damaged', goodSegments: 1 });
    expect(await search(archive, { limit: 1 })).toMatchObject({ rows: ['4 c1p3'], damage: [] });
  });

  it('has none after a segment of another archive', async () => {
    const { archive, objects } = await buildArchive([CHAIN]);
    const other = await buildArchive([[0, [set(1)], [set(2, 'b')]]]);
    objects.set(segmentName(1, 2), other.objects.get(segmentName(1, 2))!);
    expect((await search(archive)).rows).toEqual(['4 null', '3 null', '1 c1p0']);
  });
});

it('warns of a fork, and advises no point of either copy', async () => {
  const { forks, text } = await searchIn([
    [100, [set(110)], [set(140)]],
    [{ at: 120, feed: 'copy' }, [set(130)]],
  ]);
  expect(forks).toEqual([expect.stringContaining('the second wrote chain 2')]);
  expect(text).toContain('warning: two copies of the cluster');
  expect(text).not.toContain('rkv backup restore');
});

it('escapes keys that are binary, or special to a terminal or a shell', async () => {
  const keys = ['a\xff', 'a\x1b[2J', "a'$x"];
  const { archive } = await buildArchive([[0, keys.map((key) => set(1, key))]]);
  const { text, ...history } = await search(archive, { isPrefix: true });
  expect(text).toMatch(/a'\$x .*\n.* hex 611b5b324a .*\n.* hex 61ff /);
  expect(historySummary('dir', history).changes.at(-1)).toEqual({
    change: 'write',
    keyBase64: 'Yf8=',
    type: 'string',
    expiresAt: null,
    time: '1970-01-01T00:00:01.000Z',
    database: 0,
    before: { id: 'c1p0', time: '1970-01-01T00:00:00.000Z' },
  });
  expect((await search(archive, { name: keys[2]! })).text).toContain(`--key='a'\\''$x'`);
});
