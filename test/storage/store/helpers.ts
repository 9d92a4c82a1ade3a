/** Shared fixtures and fault injection for store tests. */
import { type ByteKey, toByteKey } from '../../../src/common/bytes.js';
import { systemClock } from '../../../src/common/clock.js';
import {
  type EpochMs,
  type GroupId,
  groupId,
  logIndex,
  type Revision,
  replicaId,
  revision,
  type StoragePrefix,
  term,
} from '../../../src/common/ids.js';
import type { Descriptor } from '../../../src/common/shard/descriptor.js';
import { keyBucket } from '../../../src/common/shard/slot.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { type NodeStateOptions, openNodeState } from '../../../src/storage/store/node-state.js';
import type {
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  NodeStateHooks,
  ShardState,
} from '../../../src/storage/store/types.js';
import { descriptorWith } from '../../support/descriptor.js';

export const GROUP = groupId(1);

/** A descriptor with a single span under the given storage prefix. */
export function descriptorOf(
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

export const placeOf = (key: string | Uint8Array, database = 0): KeyRef => {
  const bytes = typeof key === 'string' ? Buffer.from(key, 'latin1') : key;
  return { bucket: keyBucket(bytes), database, key: toByteKey(bytes) as ByteKey };
};

export const newHead = (
  value: string | Uint8Array,
  at: number,
  deadline?: number,
): NewKeyRecord => ({
  type: 1,
  flags: 0,
  revision: at as Revision,
  created: at as Revision,
  expiresAt: deadline === undefined ? null : (deadline as EpochMs),
  generation: 0,
  value: typeof value === 'string' ? Buffer.from(value, 'latin1') : value,
});

export interface RecordingHooks extends NodeStateHooks {
  readonly flushed: { group: GroupId; index: number }[];
  readonly fatal: unknown[];
  readonly corrupt: { group: GroupId; what: string }[];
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
    onCorrupt: (group, what) => hooks.corrupt.push({ group, what }),
  };
  return hooks;
}

/** Opens a node state that, by default, does not flush on a timer. */
export async function openState(options: Partial<NodeStateOptions> = {}) {
  const store = options.store ?? (await openMemoryStore());
  const hooks = (options.hooks as RecordingHooks | undefined) ?? recordingHooks();
  const state = await openNodeState({
    clock: systemClock,
    flushAgeMs: 1_000_000,
    hashSeed: 1,
    ...options,
    store,
    hooks,
  });
  return { store, hooks, state };
}

/** A state with one empty shard of all buckets. */
export async function openShard(options: Partial<NodeStateOptions> = {}) {
  const opened = await openState(options);
  const shard = opened.state.create(descriptorOf(opened.state.allocatePrefix()));
  return { ...opened, shard };
}

export async function put(
  shard: ShardState,
  key: string,
  value: string | Uint8Array,
  deadline?: number,
  database = 0,
): Promise<void> {
  const place = placeOf(key, database);
  await shard.load([{ ...place, need: 'meta' }]);
  const next = shard.descriptor.revision + 1;
  shard.putKey(place, newHead(value, next, deadline));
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
  const place = placeOf(key);
  await shard.load([{ ...place, need: 'meta' }]);
  shard.deleteKey(place, revision(next));
  shard.update({
    revision: revision(next),
    applied: { index: logIndex(shard.descriptor.applied.index + 1), term: term(5) },
  });
}

export async function get(shard: ShardState, key: string, database = 0): Promise<string | null> {
  const place = placeOf(key, database);
  await shard.load([{ ...place, need: 'value' }]);
  const head = shard.keyRecord(place) as KeyRecord | null;
  shard.advancePinEpoch();
  return head === null ? null : Buffer.from(head.value).toString('latin1');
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
  const rows: [string, string][] = [];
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
      rows.push([Buffer.from(key).toString('latin1'), text]);
    }
    if (page.done) return rows;
    const last = Buffer.from(page.items.at(-1)?.key as Uint8Array);
    if (options.reverse) to = last;
    else from = Buffer.concat([last, Buffer.alloc(1)]);
  }
}

/**
 * Wraps a store to simulate a crash: writes after `kill` never complete. `kill` waits for the
 * in-flight write, which would land before a restart.
 */
export function mortal(store: OrderedStore): { store: OrderedStore; kill: () => Promise<void> } {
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
export async function rowsBySpace(store: OrderedStore): Promise<Map<number, number>> {
  const spaces = new Map<number, number>();
  const iterator = store.iterate({ gte: Buffer.from([0, 0, 0, 1]), lt: Buffer.alloc(8, 0xff) });
  for (;;) {
    const pairs = await iterator.next(1000);
    if (pairs.length === 0) break;
    for (const [key] of pairs) {
      const space = Buffer.from(key).readUInt32BE(0);
      spaces.set(space, (spaces.get(space) ?? 0) + 1);
    }
  }
  await iterator.close();
  return spaces;
}

/** Wraps a store so that writes block until `open` is called. */
export function gated(store: OrderedStore): { store: OrderedStore; open: () => void } {
  let open = (): void => undefined;
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  const batchOf = (): ReturnType<OrderedStore['batch']> => {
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
  return { store: { ...store, batch: batchOf }, open };
}
