/**
 * Power failure tests, using a model of LevelDB that can lose any unsynced batch, even one that
 * precedes a synced batch.
 */
import { expect, it } from 'vitest';
import { must } from '../../../src/common/assert.js';
import type { RkvError } from '../../../src/common/errors.js';
import { createPrng } from '../../../src/common/prng.js';
import type { Descriptor } from '../../../src/shard/descriptor.js';
import { groupId, replicaId } from '../../../src/shard/ids.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import type { NodeState } from '../../../src/storage/store/node-state.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import { createModelDisk, type ModelDisk } from '../../sim/model-store/model-disk.js';
import {
  expectCollected,
  readCollection,
  updateCollection,
  updateTree,
} from './collection-helpers.js';
import {
  countByPrefix,
  crashAfter,
  del,
  descriptorAt,
  GROUP,
  openShard,
  openState,
  put,
  scanAll,
} from './helpers.js';

async function sender(values = 8) {
  const opened = await openShard();
  for (let i = 0; i < values; i++) await put(opened.shard, `k${i}`, Buffer.alloc(400_000, i));
  return opened;
}

it.each([1, 8])(
  'a fully received snapshot of %i values survives a power failure',
  async (values) => {
    const from = await sender(values);
    const records = await scanAll(from.shard);
    for (let seed = 1; seed <= 4; seed++) {
      const disk = createModelDisk(createPrng(seed), (run) => setImmediate(run), {
        batchesPerLog: 2,
      });
      const to = await openState({ store: disk.open() });
      const snapshot = await from.state.snapshot(GROUP);
      const encoded = encodeDescriptor(snapshot.descriptor);
      const incoming = to.state.receive(GROUP, replicaId(2), encoded);
      for await (const chunk of snapshot.chunks) await incoming.chunk(Buffer.from(chunk));
      const descriptor = await incoming.finish(snapshot.summary());
      await snapshot.close();
      disk.cutPower();
      const again = await openState({ store: disk.open() });
      expect(again.state.damage, `seed ${seed}`).toBeNull();
      const shard = await again.state.install(GROUP, descriptor);
      expect(shard.digest()).toBe(from.shard.digest());
      expect((await scanAll(shard)).length).toBe(records.length);
      const scrubbed = await again.state.scrub(GROUP, { bytesPerSecond: 1e9 });
      expect(scrubbed.problem, `seed ${seed}`).toBeNull();
      await again.state.close();
    }
    await from.state.close();
  },
);

/** Ways in which a snapshot receiver can fail, and the outcomes allowed for each. */
const FAILURES = [
  {
    end: 'a power cut',
    run: (disk: ModelDisk) => disk.cutPower(),
    outcomes: ['nothing', 'whole'],
  },
  {
    end: 'a crash with a corrupt LevelDB log record',
    run: (disk: ModelDisk) => {
      disk.crashProcess();
      disk.loseRecord();
    },
    outcomes: ['damage', 'nothing', 'whole'],
  },
];

it.each(FAILURES)(
  'a snapshot is all or nothing after $end, and a retry succeeds',
  async (failure) => {
    const from = await sender();
    const snapshot = await from.state.snapshot(GROUP);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const chunks: Buffer[] = [];
    for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
    /** Receives `until` chunks, or by default the entire snapshot. */
    const receive = async (state: NodeState, until = chunks.length + 1) => {
      const incoming = state.receive(GROUP, replicaId(2), encoded);
      for (const chunk of chunks.slice(0, until)) await incoming.chunk(chunk);
      return until > chunks.length ? incoming.finish(snapshot.summary()) : null;
    };
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const later = (run: () => void): void => void setImmediate(run);
      const disk = createModelDisk(createPrng(seed), later, { batchesPerLog: 2 });
      const before = await openState({ store: disk.open() });
      const descriptor = await receive(before.state, 1 + (seed % (chunks.length + 1)));
      before.state.create(descriptorAt(before.state.allocatePrefix(), { shard: groupId(2) }));
      await before.state.flush();
      failure.run(disk);
      const { state, store } = await openState({ store: disk.open() });
      if (state.damage !== null) {
        outcomes.add('damage');
        continue;
      }
      const used = Math.max(0, ...(await countByPrefix(store)).keys());
      expect(state.allocatePrefix()).toBeGreaterThan(used);
      const found = descriptor && (await installed(state, descriptor));
      outcomes.add(found === null ? 'nothing' : 'whole');
      const shard = found ?? (await installed(state, must(await receive(state), 'a snapshot')));
      expect(shard?.digest(), `seed ${seed}`).toBe(from.shard.digest());
      await state.sweep();
      expect((await countByPrefix(store)).size, `seed ${seed}`).toBe(1);
      expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
      await state.close();
    }
    expect([...outcomes].sort()).toEqual(failure.outcomes);
    await snapshot.close();
    await from.state.close();
  },
);

/** Returns null if the snapshot is incomplete. */
const installed = (state: NodeState, descriptor: Descriptor): Promise<ShardState | null> =>
  state.install(GROUP, descriptor).catch((error: RkvError) => {
    expect(error.code).toBe('CORRUPT');
    return null;
  });

it('keeps data consistent with the applied index after a crash at any batch', async () => {
  for (let batches = 2; batches <= 8; batches++) {
    const whole = await openMemoryStore();
    const { store, dead } = crashAfter(whole, batches);
    const { state, shard } = await openShard({ store });
    const initialIndex = shard.descriptor.applied.index;
    let crashed = false;
    const end = dead.then(() => {
      crashed = true;
    });
    for (let i = 1; !crashed; i++) {
      await put(shard, `k${i}`, 'v');
      if (i % 3 === 0) await Promise.race([state.flush(), end]);
    }
    const again = await openState({ store: whole });
    const found = again.state.shard(GROUP);
    const { index } = found.descriptor.applied;
    expect((await scanAll(found)).length, `after ${batches} batches`).toBe(index - initialIndex);
    await again.state.close();
  }
});

it('keeps collections consistent and resumes GC after a power failure', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = createPrng(seed);
    const disk = createModelDisk(createPrng(seed), (run) => setImmediate(run), {
      batchesPerLog: 2,
    });
    const { state, shard } = await openShard({ store: disk.open(), gcBatchSize: 4 });
    type Model = Record<string, Record<string, string>>;
    let model: Model = {};
    const history = new Map<number, Model>();
    for (let step = 0; step < 60; step++) {
      const key = `h${random.below(3)}`;
      if (random.below(4) === 0) {
        await del(shard, key);
        const { [key]: _, ...rest } = model;
        model = rest;
      } else if (model[key] !== undefined && random.below(3) === 0) {
        const entries = Object.entries(model[key]).sort(([a], [b]) => (a < b ? -1 : 1));
        const deleteCount = entries.length >>> 1;
        await updateTree(shard, key, (tree) => tree.edit({ index: 0, deleteCount, element: null }));
        model = { ...model, [key]: Object.fromEntries(entries.slice(deleteCount)) };
      } else {
        const fields: Record<string, string> = {};
        for (let i = 0; i < 20; i++)
          fields[`f${random.below(100)}`] = `${step}`.repeat(i === 0 ? 100 : 1);
        await updateCollection(shard, key, fields);
        model = { ...model, [key]: { ...model[key], ...fields } };
      }
      history.set(shard.descriptor.applied.index, model);
      if (random.below(5) === 0) void state.flush().catch(() => undefined);
      if (random.below(3) === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    disk.cutPower();
    const { state: again, store } = await openState({ store: disk.open() });
    expect(again.damage, `seed ${seed}`).toBeNull();
    if (!again.descriptors.has(GROUP)) continue;
    const found = again.shard(GROUP);
    const expected = history.get(found.descriptor.applied.index) ?? {};
    for (const key of ['h0', 'h1', 'h2']) {
      expect(await readCollection(found, key), `seed ${seed}`).toEqual(expected[key] ?? null);
    }
    await expectCollected({ state: again, store }, Object.keys(expected));
    await again.close();
  }
});
