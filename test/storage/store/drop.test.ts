/** Dropping a replica must leave the store consistent after every batch. */
import { describe, expect, it } from 'vitest';
import { groupId, replicaId } from '../../../src/shard/ids.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { readFirstPage } from '../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import { ALL_PREFIXES } from '../../../src/storage/store/encoding/keys.js';
import { descriptorAt, GROUP, gated, get, killable, openShard, openState, put } from './helpers.js';

describe('a replica dropped during a flush', () => {
  it('is flushed atomically, along with the other replicas', async () => {
    const base = await openMemoryStore();
    const { store, open } = gated(base);
    const instance = killable(store);
    const { state, shard } = await openShard({ store: instance.store });
    const second = groupId(2);
    const other = state.create(descriptorAt(state.allocatePrefix(), { shard: second }));
    for (let i = 0; i < 200; i++) {
      await put(shard, `k${i}`, 'first');
      await put(other, `k${i}`, 'second');
    }
    const flush = state.flush();
    await new Promise((resolve) => setImmediate(resolve));
    state.drop(GROUP);
    open();
    await flush;
    await state.flush();
    await instance.kill();
    const again = await openState({ store: base });
    expect(again.state.damage).toBeNull();
    for (const group of again.state.descriptors.keys()) {
      expect((await again.state.scrub(group, { bytesPerSecond: 1e9 })).problem).toBeNull();
    }
    expect(await get(again.state.shard(second), 'k7')).toBe('second');
    await again.state.close();
  });

  it('does not delete a newer replica of the same group', async () => {
    const from = await openShard();
    await put(from.shard, 'k', 'new');
    const snapshot = await from.state.snapshot(GROUP);
    const chunks: Uint8Array[] = [];
    for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
    const { state, shard, store } = await openShard();
    const other = state.create(descriptorAt(state.allocatePrefix(), { shard: groupId(2) }));
    await put(shard, 'k', 'old');
    await state.flush();
    const encoded = encodeDescriptor(snapshot.descriptor);
    const incoming = state.receive(GROUP, replicaId(9), encoded);
    for (const chunk of chunks) await incoming.chunk(chunk);
    const descriptor = await incoming.finish(snapshot.summary());
    // The drop waits for a flush, which lets the snapshot's batch be written first.
    await put(other, 'k', 'other');
    state.drop(GROUP);
    await state.install(GROUP, descriptor);
    await state.close();
    const again = await openState({ store });
    expect(again.state.damage).toBeNull();
    expect(again.state.descriptors.get(GROUP)?.replica).toBe(9);
    expect(await get(again.state.shard(GROUP), 'k')).toBe('new');
    await again.state.close();
    await snapshot.close();
    await from.state.close();
  });

  it('rejects a new replica that overlaps an existing one', async () => {
    const { state, shard } = await openShard();
    const { spans } = shard.descriptor;
    const child = descriptorAt(spans[0]!.storagePrefix, { shard: groupId(2) });
    expect(() => state.create(child)).toThrow(/must not overlap/);
    expect(() => state.create(descriptorAt(state.allocatePrefix()))).toThrow(/already exists/);
    await state.close();
  });
});

it('deletes a large bucket without reading from its start for every batch', async () => {
  const base = await openMemoryStore();
  const starts: string[] = [];
  const iterate: typeof base.iterate = (range) => {
    starts.push(Buffer.from(range.gte).toString('hex'));
    return base.iterate(range);
  };
  const { state, shard } = await openShard({ store: { ...base, iterate } });
  for (let i = 0; i < 4500; i++) await put(shard, `{a}${i}`, 'v');
  await state.flush();
  starts.length = 0;
  state.drop(GROUP);
  await expect.poll(() => readFirstPage(base, ALL_PREFIXES, 1), { timeout: 30_000 }).toEqual([]);
  await state.close();
  // LevelDB would step over the tombstones of all earlier batches each time.
  for (const start of starts)
    expect(starts.filter((other) => other === start).length).toBeLessThanOrEqual(3);
});
