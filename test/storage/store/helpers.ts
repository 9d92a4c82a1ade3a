/** Shared fixtures and fault injection for store tests. */
import { type ByteKey, toByteKey } from '../../../src/common/bytes.js';
import { type Clock, systemClock } from '../../../src/common/clock.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import type { Descriptor } from '../../../src/shard/descriptor.js';
import {
  type GroupId,
  groupId,
  logIndex,
  type Revision,
  replicaId,
  revision,
  type StoragePrefix,
  term,
} from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import type { DiskSpace, DiskSpaceLevel } from '../../../src/storage/disk-space.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { type NodeStateOptions, openNodeState } from '../../../src/storage/store/node-state.js';
import type {
  KeyRef,
  NewKeyRecord,
  NodeStateHooks,
  ShardState,
} from '../../../src/storage/store/types.js';
import { descriptorWith } from '../../support/descriptor.js';

export const GROUP = groupId(1);

/** A descriptor with a single span under the given storage prefix. */
export function descriptorAt(
  storagePrefix: StoragePrefix,
  change: Partial<Descriptor> = {},
): Descriptor {
  const range = change.range ?? { first: 0, last: 255 };
  return descriptorWith({
    nextReplica: replicaId(4),
    range,
    spans: [{ range, storagePrefix }],
    applied: { index: logIndex(10), term: term(5) },
    ...change,
  });
}

export const refFor = (key: string | Uint8Array, database = 0): KeyRef => {
  const bytes = typeof key === 'string' ? Buffer.from(key, 'latin1') : key;
  return { bucket: keyBucket(bytes), database, key: toByteKey(bytes) as ByteKey };
};

export const newKeyRecord = (
  value: string | Uint8Array,
  atRevision: number,
  deadline?: number,
): NewKeyRecord => ({
  type: 1,
  flags: 0,
  revision: atRevision as Revision,
  created: atRevision as Revision,
  expiresAt: deadline === undefined ? null : (deadline as EpochMs),
  value: typeof value === 'string' ? Buffer.from(value, 'latin1') : value,
});

export interface RecordingHooks extends NodeStateHooks {
  readonly flushed: { group: GroupId; index: number }[];
  readonly fatal: unknown[];
  readonly corrupt: { group: GroupId; reason: string }[];
  drained: number;
}

export function recordingHooks(): RecordingHooks {
  const hooks: RecordingHooks = {
    flushed: [],
    fatal: [],
    corrupt: [],
    drained: 0,
    onFlushed: (groups) => hooks.flushed.push(...groups),
    onFatal: (error) => hooks.fatal.push(error),
    onDrained: () => hooks.drained++,
    onCorrupt: (group, reason) => hooks.corrupt.push({ group, reason }),
  };
  return hooks;
}

const NEVER_MS = 1_000_000;

const CLOCK_READ_MS = 0.01;

/**
 * Returns a clock whose monotonic time advances only when it is read or a timer fires. Time slices
 * and scan budgets then end at the same point on any machine.
 */
export function testClock(): Clock {
  let now = 0;
  return {
    ...systemClock,
    monotonic() {
      now += CLOCK_READ_MS;
      return now as MonoMs;
    },
    after(ms, callback) {
      // The flush timer would keep every unclosed state and its caches in memory.
      if (ms === NEVER_MS) return { cancel() {} };
      const dueAt = now + ms;
      return systemClock.after(ms, () => {
        now = Math.max(now, dueAt);
        callback();
      });
    },
  };
}

/** Disk space that a test controls. */
export class TestDisk implements DiskSpace {
  level: DiskSpaceLevel = 'ok';
  spareBytes = 2 ** 30;
  hasAmpleSpace = true;
  check = async () => this.level;
  makeRoom = async () => undefined;
}

/** Opens a node state that, by default, does not flush on a timer. */
export async function openState(options: Partial<NodeStateOptions> = {}) {
  const store = options.store ?? (await openMemoryStore());
  const hooks = (options.hooks as RecordingHooks | undefined) ?? recordingHooks();
  const disk = new TestDisk();
  const state = await openNodeState({
    disk,
    clock: testClock(),
    flushAgeMs: NEVER_MS,
    hashSeed: 1,
    ...options,
    store,
    hooks,
  });
  /** Changes the level as the node does. */
  const setDiskLow = (isLow: boolean): void => {
    disk.level = isLow ? 'low' : 'ok';
    if (isLow) state.releaseSpace();
  };
  return { store, hooks, state, disk, setDiskLow };
}

/** A state with one empty shard of all buckets. */
export async function openShard(options: Partial<NodeStateOptions> = {}) {
  const opened = await openState(options);
  const shard = opened.state.create(descriptorAt(opened.state.allocatePrefix()));
  return { ...opened, shard };
}

export async function put(
  shard: ShardState,
  key: string,
  value: string | Uint8Array,
  deadline?: number,
  database = 0,
): Promise<void> {
  const ref = refFor(key, database);
  await shard.load([{ ...ref, need: 'meta' }]);
  const next = shard.descriptor.revision + 1;
  shard.putKey(ref, newKeyRecord(value, next, deadline));
  shard.update({
    revision: revision(next),
    applied: { index: logIndex(shard.descriptor.applied.index + 1), term: term(5) },
  });
}

export async function del(
  shard: ShardState,
  key: string,
  next: number = shard.descriptor.revision + 1,
): Promise<void> {
  const ref = refFor(key);
  await shard.load([{ ...ref, need: 'meta' }]);
  shard.deleteKey(ref, revision(next));
  shard.update({
    revision: revision(next),
    applied: { index: logIndex(shard.descriptor.applied.index + 1), term: term(5) },
  });
}

export async function get(shard: ShardState, key: string, database = 0): Promise<string | null> {
  const ref = refFor(key, database);
  await shard.load([{ ...ref, need: 'value' }]);
  const keyRecord = shard.keyRecord(ref);
  return keyRecord === null ? null : Buffer.from(keyRecord.value).toString('latin1');
}

/** Scans one database in pages of `count` keys. */
export async function scanAll(
  shard: ShardState,
  options: {
    reverse?: boolean;
    count?: number;
    from?: string;
    to?: string;
    keysOnly?: boolean;
    database?: number;
  } = {},
): Promise<[string, string][]> {
  const records: [string, string][] = [];
  let from = Buffer.from(options.from ?? '', 'latin1');
  let to = options.to === undefined ? null : Buffer.from(options.to, 'latin1');
  for (;;) {
    const page = await shard.scan({
      database: options.database ?? 0,
      from,
      to,
      reverse: options.reverse === true,
      count: options.count ?? 1000,
      bytes: 1 << 20,
      budgetMs: 1000,
      keysOnly: options.keysOnly === true,
    });
    for (const { key, value } of page.items) {
      const text = value === null ? '' : Buffer.from(value).toString('latin1');
      records.push([Buffer.from(key).toString('latin1'), text]);
    }
    if (page.done) return records;
    const last = Buffer.from(page.items.at(-1)?.key as Uint8Array);
    if (options.reverse) to = last;
    else from = Buffer.concat([last, Buffer.alloc(1)]);
  }
}

/**
 * Wraps a store to simulate a crash: writes after `kill` never complete. `kill` waits for the
 * in-flight write, which would land before a restart.
 */
export function killable(store: OrderedStore): { store: OrderedStore; kill: () => Promise<void> } {
  let dead = false;
  let writing: Promise<void> = Promise.resolve();
  return {
    kill: () => {
      dead = true;
      return writing;
    },
    store: {
      ...store,
      batch() {
        const batch = store.batch();
        return {
          put: (key, value) => batch.put(key, value),
          del: (key) => batch.del(key),
          get length() {
            return batch.length;
          },
          write: () => {
            if (dead) return new Promise<void>(() => undefined);
            const write = batch.write();
            writing = write.catch(() => undefined);
            return write;
          },
          abandon: () => batch.abandon(),
        };
      },
    },
  };
}

/** Rewrites or deletes the selected records to simulate corruption. Returns their number. */
export async function damage(
  store: OrderedStore,
  pick: (key: Buffer, value: Buffer) => boolean,
  change: (value: Buffer, key: Buffer) => Buffer | null,
): Promise<number> {
  const iterator = store.iterate({ gte: Buffer.alloc(0), lt: Buffer.alloc(8, 0xff) });
  const batch = store.batch();
  let changed = 0;
  for (;;) {
    const pairs = await iterator.next(1000);
    if (pairs.length === 0) break;
    for (const [key, value] of pairs) {
      if (!pick(Buffer.from(key), Buffer.from(value))) continue;
      const next = change(Buffer.from(value), Buffer.from(key));
      if (next === null) batch.del(key);
      else batch.put(key, next);
      changed++;
    }
  }
  await iterator.close();
  if (changed > 0) await batch.write();
  else await batch.abandon();
  return changed;
}

/** Counts the stored records under each storage prefix. */
export async function countByPrefix(store: OrderedStore): Promise<Map<number, number>> {
  const counts = new Map<number, number>();
  const iterator = store.iterate({ gte: Buffer.from([0, 0, 0, 1]), lt: Buffer.alloc(8, 0xff) });
  for (;;) {
    const pairs = await iterator.next(1000);
    if (pairs.length === 0) break;
    for (const [key] of pairs) {
      const prefix = Buffer.from(key).readUInt32BE(0);
      counts.set(prefix, (counts.get(prefix) ?? 0) + 1);
    }
  }
  await iterator.close();
  return counts;
}

/** Wraps a store so that writes block until `open` is called. */
export function gated(store: OrderedStore): { store: OrderedStore; open: () => void } {
  let open = (): void => undefined;
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  const createBatch = (): ReturnType<OrderedStore['batch']> => {
    const batch = store.batch();
    return {
      put: (key, value) => batch.put(key, value),
      del: (key) => batch.del(key),
      get length() {
        return batch.length;
      },
      write: () => gate.then(() => batch.write()),
      abandon: () => batch.abandon(),
    };
  };
  return { store: { ...store, batch: createBatch }, open };
}

/** Simulates a crash after the given number of batches. */
export function crashAfter(
  store: OrderedStore,
  batches: number,
): { store: OrderedStore; dead: Promise<void> } {
  let left = batches;
  let die = (): void => undefined;
  const dead = new Promise<void>((resolve) => {
    die = resolve;
  });
  const createBatch: OrderedStore['batch'] = () => {
    const batch = store.batch();
    return {
      put: (key, value) => batch.put(key, value),
      del: (key) => batch.del(key),
      get length() {
        return batch.length;
      },
      write() {
        if (left-- > 0) return batch.write();
        die();
        return new Promise<void>(() => undefined);
      },
      abandon: () => batch.abandon(),
    };
  };
  return { store: { ...store, batch: createBatch }, dead };
}
