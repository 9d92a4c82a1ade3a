/** Copies one shard's chunks into another, with steps that arrive late and twice. */
import { beforeEach, expect, it } from 'vitest';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES, PROBE_DATABASE } from '../../../src/api/limits.js';
import { readChunks } from '../../../src/cluster/backup/read-chunks.js';
import { toKeyId } from '../../../src/kv/entry/intent.js';
import type { Operation } from '../../../src/kv/operation.js';
import { encodeChunk, parseChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { revision } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { ALL_PREFIXES, TABLE_CODES, tableOfKey } from '../../../src/storage/store/encoding/keys.js';
import { bytes, command, Driver, lockOperation } from '../driver.js';

const items = Array.from({ length: 256 }, (_, bucket) => ({ bucket }));
const start = (restoreId = 1, timeShiftMs = 0): Operation => ({
  kind: 'restore-start',
  restoreId,
  revision: revision(500),
  timeShiftMs,
  items,
});
const load = (chunk: Buffer, restoreId = 1): Operation => ({
  kind: 'restore-load',
  restoreId,
  items: [{ bucket: parseChunk(chunk).bucket, chunk }],
});
const FINISH: Operation = { kind: 'restore-end', restoreId: 1, isAbort: false, items };
const ABORT: Operation = { ...FINISH, isAbort: true };
const NUMBERS = Array.from({ length: 5000 }, (_, i) => i);

let source: Driver;
let target: Driver;
beforeEach(async () => {
  source = await Driver.open();
  target = await Driver.open();
});

async function backUp(): Promise<Buffer[]> {
  const view = await source.node.openKeyView();
  const { shard: group, range } = source.state.descriptor;
  const chunks: Buffer[] = [];
  for await (const chunk of readChunks(view, [{ group, range }])) chunks.push(chunk);
  await view.close();
  return chunks;
}

async function copy(shiftMs = 0): Promise<void> {
  for (const step of [start(1, shiftMs), ...(await backUp()).map((chunk) => load(chunk)), FINISH]) {
    expect(await target.send(step)).toBe('ok');
    target = await target.restart();
    expect(await target.send(step)).toBe('ok');
  }
  expect(await target.scrub()).toBeNull();
}

it('copies large, renamed and empty collections, but not flushed keys', async () => {
  for (const key of NUMBERS.slice(0, 50)) await source.write('set', key, 'flushed');
  source = await source.restart();
  await source.write('flushall');
  await source.write('rpush', '{a}old', ...NUMBERS);
  await source.write('rename', '{a}old', '{a}list');
  await source.write('zadd', '{a}old', ...NUMBERS);
  await source.write('xgroup|create', 'empty', 'group', 0, 'MKSTREAM');
  await copy();
  expect(await target.read('dbsize')).toBe('3');
  for (const key of ['{a}list', '{a}old', 'empty'])
    expect(await target.read('dump', key)).toBe(await source.read('dump', key));
});

it('copies every type, and chunked strings, over several chunks', async () => {
  const text = Buffer.alloc(400_000, 'text');
  await source.write('hset', 'hash', ...NUMBERS.slice(0, 1200));
  await source.write('hset', 'ordered', ...NUMBERS.slice(0, 200).reverse());
  await source.write('sadd', 'set', ...NUMBERS.slice(0, 2100));
  await source.write('rpush', 'list', 'a', text, '', text, 'a');
  await source.write(
    'eval',
    "for i = 1, 2100 do redis.call('xadd', KEYS[1], i, 'f', i) end",
    1,
    'stream',
  );
  await source.write('xgroup|create', 'stream', 'g', 0);
  await source.write('xreadgroup', 'GROUP', 'g', 'c', 'COUNT', 500, 'STREAMS', 'stream', '>');
  await source.write('append', 'text', text);
  await source.write('setbit', 'zeros', 1_000_000, 0);
  await source.write('setbit', 'sparse', 2 ** 32 - 1, 1);
  const pieces = (await backUp()).flatMap((chunk) => parseChunk(chunk).keys);
  for (const name of ['text', 'list', 'set', 'stream'])
    expect(pieces.filter(({ key }) => key === name).length, name).toBeGreaterThan(1);
  await copy();
  for (const key of ['hash', 'ordered', 'set', 'list', 'stream', 'text', 'zeros'])
    expect((await target.read('dump', key)) === (await source.read('dump', key)), key).toBe(true);
  expect(await target.read('strlen', 'zeros')).toBe('125001');
  expect(await target.read('bitpos', 'sparse', 1)).toBe(`${2 ** 32 - 1}`);
  await target.write('hset', 'ordered', 'last', 1);
  expect(await target.read('hkeys', 'ordered')).toMatch(/^\[199, 197, .* 1, last]$/);
});

it('copies the largest key, field and value', async () => {
  const name = Buffer.alloc(MAX_KEY_BYTES);
  await source.write('hset', name, name, Buffer.alloc(MAX_VALUE_BYTES));
  await copy();
  expect(await target.read('hstrlen', name, name)).toBe(`${MAX_VALUE_BYTES}`);
});

it("converts all times to the target's clock, and skips expired keys", async () => {
  await source.write('set', 'string', 'x', 'PX', 5000);
  await source.write('rpush', 'expired', ...NUMBERS);
  await source.write('pexpire', 'expired', 500);
  await source.write('hset', 'hash', 'brief', 1, 'lasting', 2);
  await source.write('hpexpire', 'hash', 3000, 'FIELDS', 1, 'brief');
  await source.write('xadd', 'stream', '1-1', 'f', 'v');
  await source.write('xgroup|create', 'stream', 'g', 0);
  await source.write('xreadgroup', 'GROUP', 'g', 'c', 'STREAMS', 'stream', '>');
  source.time += 1000;
  target.time = source.time + 70_000;
  await copy(70_000);
  expect(await target.read('dbsize')).toBe('3');
  expect(await target.read('pttl', 'string')).toBe('4000');
  expect(await target.read('hpttl', 'hash', 'FIELDS', 2, 'brief', 'lasting')).toBe('[2000, -1]');
  expect(await target.read('xpending', 'stream', 'g', '-', '+', 1)).toBe('[[1-1, c, 1000, 1]]');
  expect(await target.read('xinfo|consumers', 'stream', 'g')).toContain(
    'idle, 1000, inactive, 1000',
  );
  target.time += 2000;
  await target.write('rkv.purge', 'hash');
  expect(await target.read('hlen', 'hash')).toBe('1');
});

it('raises the revision of a shard that receives no keys', async () => {
  await copy();
  await target.write('set', 'a', 'new');
  expect(await target.read('rkv.get', 'a')).toBe('[new, 501, null]');
});

it('keeps idempotency records, so that a retry is not applied again', async () => {
  await source.write('rkv.once', 'request', 'incr', 'a');
  await copy();
  expect(await target.write('rkv.once', 'request', 'incr', 'a')).toBe('1');
});

it("replaces the cluster's idempotency records only in a closed bucket that has loaded nothing", async () => {
  const clear = (id: number) => ({ ...start(id), clearsIdempotencyRecords: true }) as Operation;
  const increment = (shard: Driver, request: string) =>
    shard.write('rkv.once', request, 'incr', 'a');
  await increment(source, 'early');
  await increment(target, 'late');
  await target.write('flushall');
  // Another shard refuses the first restore.
  for (const step of [start(1), ABORT, clear(1)]) await target.send(step);
  await increment(target, 'late');
  expect(await target.read('exists', 'a')).toBe('0');

  const loads = (await backUp()).map((chunk) => load(chunk, 2));
  for (const step of [start(2), clear(2), ...loads, clear(2), { ...FINISH, restoreId: 2 }]) {
    expect(await target.send(step)).toBe('ok');
    target = await target.restart();
  }
  expect([await increment(target, 'early'), await increment(target, 'late')]).toEqual(['1', '2']);
  expect(await target.send(clear(2))).toBe('ended');
  expect(await increment(target, 'late')).toBe('2');
  expect(await target.scrub()).toBeNull();
});

it('rejects clients until the end, and then ignores delayed steps', async () => {
  await source.write('rpush', 'a', ...NUMBERS);
  const [first, second] = await backUp();
  await target.send(start());
  expect(await target.send(load(second!))).toBe('out-of-order');
  await target.send(load(first!));
  expect(await target.read('llen', 'a')).toBe('RESTORING');
  expect(await target.write('set', 'b', 1)).toBe('RESTORING');
  expect(await target.write('flushall')).toBe('RESTORING');
  await expect(target.read('randomkey')).rejects.toMatchObject({ code: 'RESTORING' });
  await target.send(ABORT);
  expect(await target.send(start())).toBe('ended');
  expect(await target.write('setnx', 'a', 'mine')).toBe('1');
  expect(await target.send(load(first!))).toBe('ended');
  await target.send(ABORT);
  expect(await target.read('get', 'a')).toBe('mine');
});

it('grants locks only in the hidden database, where libraries are loaded', async () => {
  await target.send(start());
  const key = toKeyId({ database: PROBE_DATABASE, key: 'a' });
  const hidden = { bucket: keyBucket(bytes('a')), key, maxValueBytes: 0 };
  expect(await target.send(lockOperation('user', ['a']))).toBe('RESTORING');
  const range = lockOperation('range', [], { items, ranges: [['\0', '\x01']] });
  expect(await target.send(range)).toBe('RESTORING');
  expect(target.lock('load', [], { items: [hidden, { bucket: 0 }] })).not.toMatch(/refused|denied/);
  expect(target.lock('second', [], { items: [hidden] })).toBe('blocked');
});

it('is not affected by the steps of an earlier restore', async () => {
  await source.write('set', 'a', 1);
  const [chunk] = await backUp();
  await target.send(start(2));
  expect(await target.send(load(chunk!, 1))).toBe('ended');
  await target.send(load(chunk!, 2));
  for (const step of [ABORT, FINISH, start(1)]) await target.send(step);
  expect(await target.read('dbsize')).toBe('1');
  expect(await target.read('get', 'a')).toBe('RESTORING');
});

it('replaces an unfinished restore without opening, and only once', async () => {
  await source.write('rkv.once', 'request', 'incrby', 'a', 5);
  await target.send(start());
  for (const chunk of await backUp()) await target.send(load(chunk));
  source = await Driver.open();
  await source.write('set', '{a}good', 1);
  const [chunk] = await backUp();
  for (const step of [start(2), FINISH, load(chunk!, 2), start(2)]) {
    expect(await target.send(step)).toBe('ok');
    target = await target.restart();
    expect(await target.read('get', 'a')).toBe('RESTORING');
  }
  await target.send({ ...FINISH, restoreId: 2 });
  expect(await target.read('mget', 'a', '{a}good')).toBe('[null, 1]');
  expect(await target.write('rkv.once', 'request', 'incrby', 'a', 5)).toBe('5');
  expect(await target.read('get', 'a')).toBe('5');
});

it('changes only one chunk for an insertion', async () => {
  await source.write('rpush', 'list', ...NUMBERS);
  const before = await backUp();
  await source.write('lpush', 'list', 'new');
  const after = await backUp();
  expect(after.length).toBeGreaterThan(2);
  expect(after.filter((chunk, i) => !before[i]?.equals(chunk))).toHaveLength(1);
});

it('does not start over a locked, proposed or applied write', async () => {
  target.lock('txn', ['a']);
  expect(await target.send(start())).toBe('busy');
  const items = [{ bucket: keyBucket(bytes('a')) }];
  await target.send({ kind: 'resolve', id: 'txn', isCommit: false, items });
  const write = await target.propose(command('set', 'a', 'mine'));
  expect((await target.propose(start())).reply).toBe('busy');
  await write.commit();
  expect(await target.send(start())).toBe('not-empty');
  await target.send(ABORT);
  expect(await target.read('get', 'a')).toBe('mine');
});

it.each(['keys', 'pages'] as const)('fails a backup if the store has lost %s', async (table) => {
  const store = await openMemoryStore();
  source = await Driver.open({ store });
  await source.write('sadd', 'a', ...NUMBERS.slice(0, 100));
  await source.node.flush();
  const records = await store.iterate(ALL_PREFIXES).next(100);
  const batch = store.batch();
  batch.del(records.find(([key]) => tableOfKey(key) === TABLE_CODES[table])![0]);
  await batch.write();
  await expect(backUp()).rejects.toMatchObject({ code: 'CORRUPT' });
});

it('rejects chunks that would damage a shard', async () => {
  await source.write('sadd', 'a', 1, 2);
  const chunk = parseChunk((await backUp())[0]!);
  const key = chunk.keys[0]!;
  const repeated = { ...key, elements: [...key.elements, ...key.elements] };
  for (const keys of [[key, key], [{ ...key, key: 'b' }], [repeated]])
    expect(() => parseChunk(encodeChunk({ ...chunk, keys }))).toThrow('malformed chunk');
  expect(() => parseChunk(encodeChunk(chunk).subarray(0, -1))).toThrow('malformed chunk');
});
