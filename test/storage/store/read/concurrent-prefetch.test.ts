/**
 * Prefetches that run concurrently with writes and flushes must never cache stale data, and must
 * finish on a busy node. The layers of the read path must agree after every step, also under faults.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { contains } from '../../../../src/shard/descriptor.js';
import { type GroupId, groupId, type Revision, revision } from '../../../../src/shard/ids.js';
import { createSplitRequest, planSplit } from '../../../../src/shard/split.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import {
  type OrderedStore,
  StoreFailed,
  type StoreIterator,
} from '../../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../../src/storage/store/encoding/descriptor.js';
import type { NodeStateOptions } from '../../../../src/storage/store/node-state.js';
import { ReadValidator } from '../../../../src/storage/store/read/read-validator.js';
import type { ShardStore } from '../../../../src/storage/store/shard-store.js';
import type { PrefetchRequest, ShardState } from '../../../../src/storage/store/types.js';
import { memoryLayerProblem, storedLayerProblem } from '../../../support/read-layers.js';
import { advanceApplied, readTree, setElements, writeTree } from '../collection-helpers.js';
import { descriptorAt, GROUP, newKeyRecord, openState, put, refFor } from '../helpers.js';

const nextIteration = () => new Promise((next) => setImmediate(next));

/** Performs each read immediately, but withholds its result until `wait` resolves. */
function withReadDelay(inner: OrderedStore, wait: () => Promise<void>): OrderedStore {
  const late = async <T>(result: Promise<T>): Promise<T> => {
    const [found] = await Promise.all([result, wait()]);
    return found;
  };
  const delayed = (iterator: StoreIterator): StoreIterator =>
    Object.assign(Object.create(iterator), {
      next: (count: number) => late(iterator.next(count)),
      close: () => iterator.close(),
    });
  return {
    ...inner,
    getMany: (keys) => late(inner.getMany(keys)),
    iterate: (range) => delayed(inner.iterate(range)),
    snapshot() {
      const view = inner.snapshot();
      return {
        getMany: (keys) => view.getMany(keys),
        close: () => view.close(),
        iterate: (range) => delayed(view.iterate(range)),
      };
    },
  };
}

const READ_ERROR = new StoreFailed('read', new Error('IO error: Input/output error'));
READ_ERROR.reread = async () => undefined;

function withReadErrors(inner: OrderedStore, isFailing: () => boolean): OrderedStore {
  return {
    ...inner,
    getMany: (keys) => (isFailing() ? Promise.reject(READ_ERROR) : inner.getMany(keys)),
    getSync(key) {
      if (isFailing()) throw READ_ERROR;
      return inner.getSync(key);
    },
  };
}

const STRINGS = ['a', 'b'];
const HASHES = ['c', 'd', 'e'];
const KEYS = [...STRINGS, ...HASHES];
const FIELDS = ['f', 'g', 'h'];
const SPLIT_BUCKET = [...KEYS].map((key) => refFor(key).bucket).sort((a, b) => a - b)[2] as number;

type Fields = Readonly<Record<string, string>>;

const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('write' as const),
      key: fc.constantFrom(...KEYS),
      fields: fc.subarray(FIELDS, { minLength: 1 }),
      gone: fc.boolean(),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('delete' as const), key: fc.constantFrom(...KEYS) }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('load' as const),
      /** Event-loop iterations to wait before the next step. */
      turns: fc.constantFrom(0, 0, 10),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom('flush', 'awaitFlush') }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom('wipe', 'split', 'merge') }) },
);
const stepOrFault = fc.oneof(
  { weight: 3, arbitrary: step },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constantFrom(
        'read',
        'open',
        'readError',
        'lowMemory',
        'snapshot',
        'wipe',
        'split',
        'merge',
      ),
      key: fc.constantFrom(...KEYS),
    }),
  },
);
type Step = typeof stepOrFault extends fc.Arbitrary<infer T> ? T : never;

class Harness {
  readonly node: Awaited<ReturnType<typeof openState>>['state'];
  /** The applied state. A key's own value is stored under the empty name. */
  readonly model = new Map<string, Fields>();
  readonly loads: Promise<void>[] = [];
  checked = 0;
  /** Set during apply, so that many writes overtake the delayed reads. */
  skipDelays = false;
  private isDiskFailing = false;
  private writes = 0;
  private children = 1;

  constructor(node: Harness['node']) {
    this.node = node;
  }

  static async open(
    waits: readonly number[],
    options: Partial<NodeStateOptions>,
  ): Promise<Harness> {
    let reads = 0;
    let harness: Harness | null = null;
    const wait = async (): Promise<void> => {
      if (harness?.skipDelays) return;
      for (let left = waits[reads++ % waits.length] as number; left > 0; left--)
        await nextIteration();
    };
    const disk = withReadErrors(await openMemoryStore(), () => harness?.isDiskFailing === true);
    const store = withReadDelay(disk, wait);
    const { state } = await openState({ store, ...options });
    state.create(descriptorAt(state.allocatePrefix()));
    harness = new Harness(state);
    return harness;
  }

  get shards(): ShardState[] {
    return [...this.node.descriptors.keys()].map((group) => this.node.shard(group));
  }

  async run(action: Step): Promise<void> {
    switch (action.kind) {
      case 'write':
        return this.write(action.key, action.fields, action.gone);
      case 'delete':
        return this.write(action.key, null);
      case 'load':
        for (const shard of this.shards) this.loads.push(this.load(shard));
        for (let left = action.turns; left > 0; left--) await nextIteration();
        return;
      case 'flush':
        void this.node.flush();
        return nextIteration().then(() => undefined);
      case 'awaitFlush':
        return this.flushAndEvict();
      case 'wipe':
        for (const shard of this.shards.slice(0, 1)) this.clearDatabase(shard);
        return;
      case 'split':
        return this.split();
      case 'merge':
        return this.merge();
      case 'read':
        return this.compare(this.ownerOf(action.key), refFor(action.key));
      case 'open': {
        const meta = this.ownerOf(action.key).meta(refFor(action.key));
        return expect(meta !== null).toBe(this.model.has(action.key));
      }
      case 'readError':
        return this.useFailingDisk(action.key);
      case 'lowMemory':
        this.node.recordCache.resize(0);
        return this.node.recordCache.resize(Infinity);
      case 'snapshot':
        return this.replaceBySnapshot(this.ownerOf(action.key));
    }
  }

  checkLayers(): void {
    for (const key of KEYS) {
      const shard = this.ownerOf(key) as ShardStore;
      const ref = refFor(key);
      expect(memoryLayerProblem(shard, ref) ?? storedLayerProblem(shard, ref), key).toBeNull();
    }
  }

  /** A load, a read and a deletion each either succeed from memory, or fail and change nothing. */
  private async useFailingDisk(key: string): Promise<void> {
    const shard = this.ownerOf(key);
    const ref = refFor(key);
    const uses = [
      async () => shard.load([{ ...ref, need: 'value' }]),
      async () => this.compare(shard, ref),
      async () => {
        const next = revision(shard.descriptor.revision + 1);
        shard.deleteKey(ref, next);
        this.model.delete(key);
        advanceApplied(shard, next);
      },
    ];
    this.isDiskFailing = true;
    const results = uses.map((use) => use().catch((error) => expect(error).toBe(READ_ERROR)));
    this.isDiskFailing = false;
    await Promise.all(results);
  }

  private async replaceBySnapshot({ descriptor }: ShardState): Promise<void> {
    const { shard: group, replica } = descriptor;
    this.skipDelays = true;
    const snapshot = await this.node.snapshot(group);
    const incoming = this.node.receive(group, replica, encodeDescriptor(snapshot.descriptor));
    for await (const chunk of snapshot.chunks) await incoming.chunk(Buffer.from(chunk));
    await this.node.install(group, await incoming.finish(snapshot.summary()));
    await snapshot.close();
    this.skipDelays = false;
  }

  private async flushAndEvict(): Promise<void> {
    await this.node.flush();
    await nextIteration();
  }

  private ownerOf(key: string): ShardState {
    const { bucket } = refFor(key);
    const owns = ({ descriptor: { range } }: ShardState) =>
      range.first <= bucket && bucket <= range.last;
    return this.shards.find(owns) as ShardState;
  }

  /** Deletes the key if `names` is null. Otherwise puts the fields, or deletes them if `gone`. */
  private async write(key: string, names: readonly string[] | null, gone = false): Promise<void> {
    const ref = refFor(key);
    const shard = this.ownerOf(key);
    const isHash = HASHES.includes(key);
    this.skipDelays = true;
    await shard.load([ref]);
    this.skipDelays = false;
    // No await from here on, so the shard and the model change atomically.
    const next = (shard.descriptor.revision + 1) as Revision;
    const value = `${++this.writes}`;
    if (names === null) {
      shard.deleteKey(ref, next);
      this.model.delete(key);
    } else if (!isHash) {
      shard.putKey(ref, newKeyRecord(value, next));
      this.model.set(key, { '': value });
    } else {
      const fields: Record<string, string> = { ...this.model.get(key), '': value };
      for (const name of names) {
        if (gone) delete fields[name];
        else fields[name] = value;
      }
      const changes = Object.fromEntries(names.map((name) => [name, gone ? null : value]));
      // The smallest leaves give even these few fields pages of their own.
      writeTree(shard, key, next, setElements(changes), { header: value, leafBytes: 1 });
      this.model.set(key, fields);
    }
    advanceApplied(shard, next);
  }

  private clearDatabase(shard: ShardState): void {
    const next = shard.descriptor.revision + 1;
    shard.clearDatabase(0, next as Revision);
    advanceApplied(shard, next);
    for (const key of KEYS) if (this.ownerOf(key) === shard) this.model.delete(key);
  }

  private async load(shard: ShardState): Promise<void> {
    const requests = KEYS.filter((key) => this.ownerOf(key) === shard).map(
      (key): PrefetchRequest => ({ ...refFor(key), need: 'value' }),
    );
    try {
      await shard.load(requests);
    } catch (error) {
      // The shard was merged away or replaced during the load.
      expect(error).toMatchObject({ code: 'NOT_READY' });
      return;
    }
    for (const request of requests) this.compare(shard, request);
  }

  private compare(shard: ShardState, request: PrefetchRequest): void {
    // The bucket may have moved to another shard.
    if (shard.detached || !contains(shard.descriptor.range, request.bucket)) return;
    const keyRecord = shard.keyRecord(request);
    const applied = this.model.get(request.key);
    const opened = keyRecord?.tree ? readTree(shard, request.key) : null;
    const stored = keyRecord && (opened?.header ?? keyRecord.value);
    expect(stored && Buffer.from(stored).toString()).toBe(applied?.[''] ?? null);
    this.checked++;
    if (opened === null) return;
    for (const name of FIELDS) {
      const value = opened.tree.get(name);
      expect(value && Buffer.from(value).toString()).toBe(applied?.[name] ?? null);
    }
  }

  private split(): void {
    if (this.shards.length > 1) return;
    const parent = this.node.shard(GROUP);
    const child = groupId(++this.children);
    const splitRequest = createSplitRequest(parent.descriptor, SPLIT_BUCKET, child);
    const plan = splitRequest && planSplit(parent.descriptor, splitRequest);
    if (!plan) throw new Error('no such split');
    this.node.expectSplitChild(child);
    const { clusterTime, sessionHorizon, revision: last } = parent.descriptor;
    parent.split(plan.parent, { ...plan.child, clusterTime, sessionHorizon, revision: last });
  }

  private merge(): void {
    const [target, source] = this.shards.map(({ descriptor }) => descriptor);
    if (target === undefined || source === undefined) return;
    this.node.shard(GROUP).merge(source.shard as GroupId, {
      range: { first: 0, last: 255 },
      spans: [...target.spans, ...source.spans],
      revision: revision(Math.max(target.revision, source.revision)),
    });
  }
}

/** Runs random steps against the model. Returns the number of reads that were compared with it. */
async function checkModel(
  anyStep: fc.Arbitrary<Step>,
  anyOptions: fc.Arbitrary<Partial<NodeStateOptions>>,
  { numRuns, minLength }: { numRuns: number; minLength: number },
): Promise<number> {
  const waits = fc.array(fc.constantFrom(0, 0, 0, 1, 50), { minLength: 1, maxLength: 9 });
  const anySteps = fc.array(anyStep, { minLength, maxLength: 40 });
  let checked = 0;
  await fc.assert(
    fc.property(anySteps, waits, anyOptions, async (steps, turns, options) => {
      const harness = await Harness.open(turns, options);
      for (const key of KEYS) await harness.run({ kind: 'write', key, fields: ['f'], gone: false });
      await harness.run({ kind: 'awaitFlush' });
      for (const action of steps) {
        await harness.run(action);
        harness.checkLayers();
      }
      await Promise.all(harness.loads);
      await harness.node.flush();
      harness.checkLayers();
      for (const group of harness.node.descriptors.keys()) {
        expect((await harness.node.scrub(group, { bytesPerSecond: 1e9 })).problem).toBeNull();
      }
      expect(harness.node.corrupt.size).toBe(0);
      await harness.node.close();
      checked += harness.checked;
    }),
    { numRuns },
  );
  return checked;
}

describe('a load that waits for the store', () => {
  it('never caches a stale record', async () => {
    const options = fc.constant({ syncReadBudgetMs: 0, keyCacheBytes: 6_000 });
    expect(await checkModel(step, options, { numRuns: 200, minLength: 0 })).toBeGreaterThan(1_000);
  });
});

describe('the layers of the read path', () => {
  it('agree through read errors, snapshots, resharding, FLUSHDB and low memory', async () => {
    const options = fc.record({
      syncReadBudgetMs: fc.constantFrom(0, 1_000),
      keyCacheBytes: fc.constantFrom(0, 6_000, 100_000),
      recordCacheBytes: fc.constantFrom(0, 600, 100_000),
    });
    expect(await checkModel(stepOrFault, options, { numRuns: 50, minLength: 20 })).toBeGreaterThan(
      300,
    );
  });
});

describe('ReadValidator', () => {
  it('tracks a running flush across a split', () => {
    const [parent, child] = [new ReadValidator(), new ReadValidator()];
    parent.onSealed(7);
    child.inheritFrom(parent);
    const { version } = child;
    child.onWritten(6);
    expect(child.isValid(version)).toBe(true);
    child.onWritten(7);
    expect(child.isValid(version)).toBe(false);
  });
});

describe('a long load', () => {
  const NAMES = Array.from({ length: 3_000 }, (_, i) => `n${i}`);
  const request = (key: string): PrefetchRequest => ({ ...refFor(key), need: 'value' });
  const requests = NAMES.map(request);
  /** A store call reads four keys. */
  const CALLS = NAMES.length / 4;

  /** Opens two shards with cold caches. Every store read runs `duringRead` and a flush. */
  async function openBusyNode(duringRead: (mine: ShardState, other: ShardState) => void) {
    let reads = 0;
    let during = async (): Promise<void> => undefined;
    const store = withReadDelay(await openMemoryStore(), () => during());
    const { state } = await openState({ store, syncReadBudgetMs: 0, keyCacheBytes: 0 });
    const mine = state.create(descriptorAt(state.allocatePrefix()));
    const space = state.allocatePrefix();
    const other = state.create(descriptorAt(space, { shard: groupId(2) }));
    for (const name of NAMES) await put(mine, name, name);
    await state.flush();
    during = async () => {
      if (++reads > 2 * CALLS) throw new Error('the load does not end');
      duringRead(mine, other);
      await state.flush();
    };
    return { state, mine, reads: () => reads };
  }

  it('finishes while other shards flush', async () => {
    const { state, mine, reads } = await openBusyNode((_, other) => other.update({}));
    await mine.load(requests);
    expect(reads()).toBe(CALLS);
    await state.close();
  });

  it('finishes while its own shard flushes, and its keys are then evicted', async () => {
    let times = 0;
    const { state, mine, reads } = await openBusyNode((own) => {
      if (times++ % 2 === 0) own.update({});
    });
    await mine.load(requests);
    expect(reads()).toBe(CALLS);
    await expect.poll(() => state.stats().recordsInMemory).toBe(0);
    await state.close();
  });
});
