import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { crc32 } from '../../../../src/common/checksum.js';
import { SLICE_MS } from '../../../../src/common/steps.js';
import type { MonoMs } from '../../../../src/common/time.js';
import type { Descriptor } from '../../../../src/shard/descriptor.js';
import type { StoragePrefix } from '../../../../src/shard/ids.js';
import { replicaId } from '../../../../src/shard/ids.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import {
  dataKey,
  NODE_RECORDS,
  nodeKey,
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../../src/storage/store/encoding/keys.js';
import type { NodeState } from '../../../../src/storage/store/node-state.js';
import type { OutgoingSnapshot } from '../../../../src/storage/store/snapshot/transfer.js';
import { RecordVerifier } from '../../../../src/storage/store/verifier.js';
import {
  countByPrefix,
  damage,
  GROUP,
  gated,
  get,
  openShard,
  openState,
  put,
  scanAll,
  testClock,
} from '../helpers.js';

async function sender(values = 50, size = 30) {
  const opened = await openShard();
  for (let i = 0; i < values; i++) await put(opened.shard, `k${i}`, Buffer.alloc(size, i), i + 1);
  opened.shard.putRecord('sessions', 3, 'session', Buffer.from('reply'), true);
  return opened;
}

async function readChunks(snapshot: OutgoingSnapshot): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
  return chunks;
}

async function flushAndCount(state: NodeState, store: OrderedStore): Promise<Map<number, number>> {
  await state.flush();
  return countByPrefix(store);
}

describe('snapshots', () => {
  it('are read in time slices, however few bytes their records have', async () => {
    const clock = testClock();
    const { state, shard } = await openShard({ clock });
    for (let i = 0; i < 50; i++) await put(shard, `k${i}`, 'v');
    const snapshot = await state.snapshot(GROUP);
    // Each record takes a millisecond.
    const verify = vi.spyOn(RecordVerifier.prototype, 'add');
    onTestFinished(() => verify.mockRestore());
    vi.spyOn(clock, 'monotonic').mockImplementation(() => verify.mock.calls.length as MonoMs);
    const defer = vi.spyOn(clock, 'defer');
    await readChunks(snapshot);
    expect(defer.mock.calls.length).toBeGreaterThanOrEqual(50 / SLICE_MS.snapshot);
    await snapshot.close();
    await state.close();
  });

  it('reserve no storage prefix if their descriptor is rejected', async () => {
    const { state, shard, store } = await openShard();
    const storagePrefix = (state.allocatePrefix() + 1) as StoragePrefix;
    const encoded = encodeDescriptor({ ...shard.descriptor, state: 'quarantined' });
    expect(() => state.receive(GROUP, replicaId(9), encoded)).toThrow(/its state is quarantined/);
    // The sweep spares only the prefixes that are in use.
    const batch = store.batch();
    batch.put(dataKey(storagePrefix, 0, 0, 'stray'), Buffer.of(0));
    await batch.write();
    await state.sweep();
    expect((await countByPrefix(store)).has(storagePrefix)).toBe(false);
    await state.close();
  });

  it('transfer keys, sessions, expiries, counters, digest and applied index', async () => {
    const from = await sender();
    const snapshot = await from.state.snapshot(GROUP);
    // What is applied later is not part of it.
    await put(from.shard, 'later', 'x');
    const chunks = await readChunks(snapshot);
    const to = await openState();
    const encoded = encodeDescriptor(snapshot.descriptor);
    const incoming = to.state.receive(GROUP, replicaId(9), encoded);
    for (const chunk of chunks) await incoming.chunk(chunk);
    const descriptor = await incoming.finish(snapshot.summary());
    expect(to.state.descriptors.has(GROUP)).toBe(false);
    const shard = await to.state.install(GROUP, descriptor);
    await snapshot.close();
    expect(shard.descriptor.replica).toBe(9);
    expect(shard.descriptor.applied).toEqual({ index: 60, term: 5 });
    expect(to.state.flushed(GROUP)).toEqual({ index: 60, term: 5 });
    expect(await get(shard, 'later')).toBeNull();
    await put(shard, 'later', 'x');
    expect(shard.digest()).toBe(from.shard.digest());
    expect(shard.counts()).toEqual(from.shard.counts());
    expect(await scanAll(shard)).toEqual(await scanAll(from.shard));
    expect(shard.nextExpiry()).toBe(1);
    const sessions: string[] = [];
    for await (const { key } of shard.records('sessions')) sessions.push(key);
    expect(sessions).toEqual(['session']);
    await to.state.close();
    const again = await openState({ store: to.store });
    await again.state.sweep();
    expect(again.state.shard(GROUP).digest()).toBe(from.shard.digest());
    expect((await again.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await again.state.close();
    await from.state.close();
  });

  it('are swept if the process crashed before recording them in the WAL', async () => {
    const from = await sender();
    const store = await openMemoryStore();
    const receive = async (state: NodeState): Promise<Descriptor> => {
      const snapshot = await from.state.snapshot(GROUP);
      const encoded = encodeDescriptor(snapshot.descriptor);
      const incoming = state.receive(GROUP, replicaId(9), encoded);
      for (const chunk of await readChunks(snapshot)) await incoming.chunk(chunk);
      const received = await incoming.finish(snapshot.summary());
      await snapshot.close();
      return received;
    };
    const records = async (): Promise<number> => {
      const range = {
        gte: nodeKey(NODE_RECORDS.incoming, 0),
        lt: nodeKey(NODE_RECORDS.incoming + 1, 0),
      };
      const iterator = store.iterate(range);
      const found = await iterator.next(100);
      await iterator.close();
      return found.length;
    };
    await receive((await openState({ store })).state);
    expect(await records()).toBe(1);
    const { state } = await openState({ store });
    // The sweep must keep a snapshot that this process is about to install.
    const descriptor = await receive(state);
    await state.sweep();
    expect(await records()).toBe(1);
    expect((await countByPrefix(store)).size).toBe(1);
    const shard = await state.install(GROUP, descriptor);
    expect(await records()).toBe(0);
    expect(shard.digest()).toBe(from.shard.digest());
    await state.close();
    await from.state.close();
  });

  it('cut values larger than a chunk into chunks of at most 1 MiB', async () => {
    const from = await sender(3, 3_000_000);
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    expect(Math.max(...chunks.map((chunk) => chunk.length))).toBeLessThanOrEqual(1024 * 1024);
    const to = await openState();
    const encoded = encodeDescriptor(snapshot.descriptor);
    const incoming = to.state.receive(GROUP, replicaId(2), encoded);
    for (const chunk of chunks) await incoming.chunk(chunk);
    const shard = await to.state.install(GROUP, await incoming.finish(snapshot.summary()));
    expect(shard.digest()).toBe(from.shard.digest());
    await snapshot.close();
    await from.state.close();
    await to.state.close();
  });

  it('are rejected for corrupt, missing, duplicate or reordered chunks, or a wrong summary', async () => {
    const from = await sender(40, 100_000);
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    const summary = snapshot.summary();
    expect(chunks.length).toBeGreaterThan(3);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const to = await openState();
    const attempt = async (sent: Uint8Array[], sentSummary = summary) => {
      const incoming = to.state.receive(GROUP, replicaId(2), encoded);
      try {
        for (const chunk of sent) await incoming.chunk(chunk);
        await incoming.finish(sentSummary);
      } finally {
        await incoming.abort();
      }
    };
    const [first, second, ...others] = chunks as [Uint8Array, Uint8Array, ...Uint8Array[]];
    const flipped = Buffer.from(second);
    flipped[5000] = (flipped[5000] as number) ^ 4;
    const cases: [string, Uint8Array[], typeof summary][] = [
      ['flipped', [first, flipped, ...others], summary],
      ['missing in the middle', [first, ...others], summary],
      ['missing at the end', chunks.slice(0, -1), summary],
      ['doubled', [first, first], summary],
      ['out of order', [second, first], summary],
      ['empty', [Buffer.alloc(0)], summary],
      ['rows', chunks, { ...summary, records: summary.records + 1 }],
      ['digest', chunks, { ...summary, digest: summary.digest + 1 }],
      ['chunks', chunks, { ...summary, chunks: summary.chunks + 1 }],
    ];
    for (const [name, sent, sentSummary] of cases) {
      await expect(attempt(sent, sentSummary), name).rejects.toMatchObject({ code: 'CORRUPT' });
    }
    expect(to.state.descriptors.size).toBe(0);
    expect(await flushAndCount(to.state, to.store)).toEqual(new Map());
    await snapshot.close();
    await from.state.close();
    await to.state.close();
  });

  it('leave no data when aborted mid-transfer', async () => {
    const from = await sender(40, 100_000);
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const { store, open } = gated(await openMemoryStore());
    const to = await openState({ store });
    const incoming = to.state.receive(GROUP, replicaId(2), encoded);
    // The first chunk is accepted while its write is pending. The second waits for that write.
    await incoming.chunk(chunks[0] as Uint8Array);
    const waiting = incoming.chunk(chunks[1] as Uint8Array);
    const aborted = incoming.abort();
    open();
    await expect(waiting).rejects.toThrow('aborted');
    await aborted;
    expect(await flushAndCount(to.state, store)).toEqual(new Map());
    await snapshot.close();
    await from.state.close();
    await to.state.close();
  });

  it('validate record lengths in a chunk', async () => {
    const from = await sender(1);
    const snapshot = await from.state.snapshot(GROUP);
    await readChunks(snapshot);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const to = await openState();
    const incoming = to.state.receive(GROUP, replicaId(2), encoded);
    const chunk = Buffer.alloc(40);
    chunk[4] = 1;
    chunk.writeUInt32BE(0xffff_ffff, 13);
    chunk.writeUInt32BE(crc32(chunk.subarray(4)), 0);
    await expect(incoming.chunk(chunk)).rejects.toThrow(/bytes/);
    await incoming.abort();
    await snapshot.close();
    await from.state.close();
    await to.state.close();
  });

  it('fail on the sender if its store has lost a record', async () => {
    const from = await sender();
    await from.state.flush();
    let once = true;
    const pick = (key: Buffer) => {
      const hit = once && storagePrefixOf(key) > 0 && tableOfKey(key) === TABLE_CODES.keys;
      if (hit) once = false;
      return hit;
    };
    await damage(from.store, pick, () => null);
    const snapshot = await from.state.snapshot(GROUP);
    await expect(readChunks(snapshot)).rejects.toMatchObject({ code: 'CORRUPT' });
    expect(from.hooks.corrupt.length).toBe(1);
    await snapshot.close();
    await from.state.close();
  });

  it('replace a replica idempotently and delete its old data', async () => {
    const from = await sender();
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    const to = await sender(5);
    await to.state.flush();
    const encoded = encodeDescriptor(snapshot.descriptor);
    const incoming = to.state.receive(GROUP, replicaId(2), encoded);
    await put(to.shard, 'unflushed', 'is of the old one');
    for (const chunk of chunks) await incoming.chunk(chunk);
    const descriptor = await incoming.finish(snapshot.summary());
    const flushing = to.state.flush();
    const shard = await to.state.install(GROUP, descriptor);
    await flushing;
    expect(await to.state.install(GROUP, descriptor)).toBe(shard);
    expect(shard.digest()).toBe(from.shard.digest());
    expect(() => to.shard.update({})).toThrow(/replaced/);
    await put(shard, 'new', 'v');
    await until(async () => (await flushAndCount(to.state, to.store)).size === 1);
    await to.state.close();
    const again = await openState({ store: to.store });
    expect(await get(again.state.shard(GROUP), 'new')).toBe('v');
    expect(await get(again.state.shard(GROUP), 'unflushed')).toBeNull();
    expect((await again.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await again.state.close();
    await snapshot.close();
    await from.state.close();
  });

  it('that are corrupted before installation are replaced by the next one', async () => {
    const from = await sender();
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const to = await sender(5);
    await to.state.flush();
    const receive = async (): Promise<Descriptor> => {
      const incoming = to.state.receive(GROUP, replicaId(2), encoded);
      for (const chunk of chunks) await incoming.chunk(chunk);
      return incoming.finish(snapshot.summary());
    };
    const corrupted = await receive();
    const space = corrupted.spans[0]?.storagePrefix;
    const isExpiryRecord = (key: Buffer): boolean =>
      storagePrefixOf(key) === space && tableOfKey(key) === TABLE_CODES.expiryIndex;
    await damage(to.store, isExpiryRecord, (value) => Buffer.from(value.map((byte) => byte ^ 1)));
    await expect(to.state.install(GROUP, corrupted)).rejects.toMatchObject({ code: 'CORRUPT' });
    const shard = await to.state.install(GROUP, await receive());
    expect(shard.digest()).toBe(from.shard.digest());
    await until(async () => (await flushAndCount(to.state, to.store)).size === 1);
    await to.state.close();
    await snapshot.close();
    await from.state.close();
  });

  it('are installed after a crash if complete, and swept otherwise', async () => {
    const from = await sender();
    const snapshot = await from.state.snapshot(GROUP);
    const chunks = await readChunks(snapshot);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const to = await openState();
    const half = to.state.receive(GROUP, replicaId(2), encoded);
    await half.chunk(chunks[0] as Uint8Array);
    const whole = to.state.receive(GROUP, replicaId(2), encoded);
    expect(whole.storagePrefix).not.toBe(half.storagePrefix);
    for (const chunk of chunks) await whole.chunk(chunk);
    const descriptor = await whole.finish(snapshot.summary());
    // The process dies here: neither is closed.
    const { state, store } = await openState({ store: to.store });
    expect(state.descriptors.size).toBe(0);
    expect(state.allocatePrefix()).toBeGreaterThan(whole.storagePrefix);
    const shard = await state.install(GROUP, descriptor);
    await state.sweep();
    expect([...(await flushAndCount(state, store)).keys()]).toEqual([whole.storagePrefix]);
    expect(shard.digest()).toBe(from.shard.digest());
    await state.close();
    await snapshot.close();
    await from.state.close();
  });

  it('leave no data or descriptor after the replica is dropped', async () => {
    const { state, store } = await sender(2500, 1);
    await state.flush();
    state.drop(GROUP);
    expect(state.descriptors.size).toBe(0);
    await until(async () => (await flushAndCount(state, store)).size === 0);
    await state.close();
    const again = await openState({ store });
    expect(again.state.descriptors.size).toBe(0);
    expect(again.state.damage).toBeNull();
    await again.state.close();
  });
});

async function until(condition: () => Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}
