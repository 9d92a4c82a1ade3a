/**
 * A shard's side of a restore or import. From `restore-start` until the end, a bucket rejects clients'
 * writes, so all of its keys are the restore's own. Operations may arrive late or twice.
 *
 * @see docs/internals/backup.md
 */

import { IDEMPOTENCY_DATABASE, PROBE_DATABASE } from '../../api/limits.js';
import { must } from '../../common/assert.js';
import { type BackupKey, decodeChunk } from '../../rpc/codec/backup-chunk.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef, ShardState } from '../../storage/store/types.js';
import type { Mutation } from '../entry/mutation.js';
import type { LockChange, RestoreMarker } from '../entry/types.js';
import { clampTime } from '../handler/time.js';
import { leafBytesFor, newTree, openTree } from '../handler/tree-write.js';
import { LIST, STRING } from '../handler/txn.js';
import { belongsToWriter, type LockTable } from '../locks/lock-table.js';
import type { OperationOf } from '../operation.js';
import { type Blocked, type Effects, effects } from '../participant/participant.js';
import type { ShardSource } from '../source/shard-source.js';
import { valueType } from '../types/registry.js';

type RestoreEffects = Effects<'restore-start'>;

const putRestoreMarker = (bucket: number, marker: RestoreMarker): LockChange => ({
  kind: 'restore',
  bucket,
  marker,
});

/** Counts no chunks, so that a later restore does not take the bucket's keys for loaded ones. */
export const endedMarker = (id: number): RestoreMarker => ({
  id,
  hasEnded: true,
  loadedChunks: 0,
  timeShiftMs: 0,
});

/**
 * The databases to clear when discarding an unfinished restore. Null stands for all user databases.
 * A bucket that the restore never closed has none, since it may hold clients' keys.
 */
export function loadedDatabases(locks: LockTable, bucket: number): (number | null)[] {
  if (locks.isImporting(bucket)) return [null];
  return locks.restores.get(bucket)?.loadedChunks ? [null, IDEMPOTENCY_DATABASE] : [];
}

/** Evaluates one operation. Changes nothing itself, so an interrupted operation can run again. */
export class RestoreOperations {
  readonly #source: ShardSource;
  readonly #locks: LockTable;
  readonly #state: ShardState;

  /** @param locks - Must include the proposed batches. */
  constructor(source: ShardSource, locks: LockTable, state: ShardState) {
    this.#source = source;
    this.#locks = locks;
    this.#state = state;
  }

  start(operation: OperationOf<'restore-start'>): RestoreEffects {
    const {
      restoreId: id,
      revision,
      timeShiftMs,
      isImport,
      startsCopy,
      endsCopy,
      items,
    } = operation;
    const all = items.map(({ bucket }) => bucket);
    if (all.some((bucket) => this.#hasEnded(bucket, id))) return effects('ended');
    const buckets = all.filter((bucket) => this.#locks.restores.get(bucket)?.id !== id);
    if (buckets.length === 0)
      return operation.clearsIdempotencyRecords
        ? this.#clearIdempotencyRecords(all)
        : effects('ok', endsCopy ? this.#endCopy(all) : []);
    // Replacing an unfinished restore deletes its keys without opening the buckets in between.
    const clears = this.#clearLoaded(buckets);
    const kept = buckets.filter((bucket) => !clears.some(({ first }) => first === bucket));
    if (kept.some((first) => this.#state.counts(undefined, { first, last: first }).keys > 0))
      return effects('not-empty');
    // The counters include neither proposed writes nor those that a transaction has yet to send.
    const hasProposedWrites = this.#source.revision > this.#state.descriptor.revision + 1;
    if (hasProposedWrites || this.#locks.hasWriter) return effects('busy');
    const marker: RestoreMarker = {
      id,
      hasEnded: false,
      loadedChunks: 0,
      timeShiftMs,
      ...(isImport && { importPhase: startsCopy ? 'copying' : 'following' }),
    };
    const markers = buckets.map((bucket) => putRestoreMarker(bucket, marker));
    const minRevision = Math.max(this.#source.revision, revision) as Revision;
    return { ...effects('ok', markers), clears, minRevision };
  }

  load({ restoreId: id, items: [item] }: OperationOf<'restore-load'>): RestoreEffects {
    const source = this.#source;
    const marker = item && this.#locks.restores.get(item.bucket);
    if (item === undefined || marker?.id !== id || marker.hasEnded || marker.importPhase)
      return effects('ended');
    const { bucket, sequence, keys } = decodeChunk(item.chunk);
    if (sequence !== marker.loadedChunks)
      return effects(sequence < marker.loadedChunks ? 'ok' : 'out-of-order');
    const refs = keys.map(({ database, key }) => ({ bucket, database, key }));
    source.keysToLoad = refs;
    const mutations = keys
      .map((key, i) => this.#toMutation(refs[i] as KeyRef, key, marker.timeShiftMs))
      .filter((mutation) => mutation !== null);
    return {
      ...effects('ok', [putRestoreMarker(bucket, { ...marker, loadedChunks: sequence + 1 })]),
      writes: mutations.length === 0 ? [] : [{ revision: source.revision, mutations }],
    };
  }

  /** The marker stays, so that a delayed `restore-start` cannot close the bucket again. */
  end({ restoreId: id, isAbort, items }: OperationOf<'restore-end'>): RestoreEffects | Blocked {
    const buckets = items
      .map(({ bucket }) => bucket)
      .filter((bucket) => !this.#hasEnded(bucket, id));
    if (buckets.some((bucket) => this.#locks.isImporting(bucket))) {
      // An import batch that holds locks could otherwise commit into a cleared or opened bucket.
      const lock = this.#locks.all().find((each) => isAbort || belongsToWriter(each));
      if (lock !== undefined) return { kind: 'blocked', lock, wants: { database: null } };
    }
    const marker = endedMarker(id);
    const markers = buckets.map((bucket) => putRestoreMarker(bucket, marker));
    return { ...effects('ok', markers), clears: this.#clearLoaded(isAbort ? buckets : []) };
  }

  #endCopy(buckets: readonly number[]): LockChange[] {
    return buckets.flatMap((bucket) => {
      const marker = this.#locks.restores.get(bucket);
      if (marker?.importPhase !== 'copying') return [];
      return putRestoreMarker(bucket, { ...marker, importPhase: 'following' });
    });
  }

  /**
   * Idempotency records survive FLUSHALL, and would confirm writes that the restored data lacks. The
   * buckets must be closed. One that has loaded a chunk was cleared before, and has the backup's records.
   */
  #clearIdempotencyRecords(buckets: readonly number[]): RestoreEffects {
    const markerOf = (bucket: number) => must(this.#locks.restores.get(bucket), 'a restore marker');
    const clears = buckets
      .filter((bucket) => markerOf(bucket).loadedChunks === 0)
      .map((first) => ({ first, last: first, database: IDEMPOTENCY_DATABASE }))
      .filter((range) => this.#state.counts(IDEMPOTENCY_DATABASE, range).keys > 0);
    // Clears alone make no write batch, so the markers are written again.
    const markers = clears.map(({ first }) => putRestoreMarker(first, markerOf(first)));
    return { ...effects('ok', markers), clears };
  }

  #clearLoaded(buckets: readonly number[]) {
    return buckets.flatMap((first) =>
      loadedDatabases(this.#locks, first).map((database) => ({ first, last: first, database })),
    );
  }

  #hasEnded(bucket: number, id: number): boolean {
    const marker = this.#locks.restores.get(bucket);
    return marker !== undefined && (marker.id > id || (marker.id === id && marker.hasEnded));
  }

  #toMutation(ref: KeyRef, key: BackupKey, shiftMs: number): Mutation | null {
    const { type, value, stringLength } = key;
    const shift = (time: number) => clampTime(time + shiftMs);
    const expiresAt = key.expiresAt === null ? null : shift(key.expiresAt);
    if (!this.#shouldLoad(ref, key, expiresAt)) return null;
    if (type === STRING && stringLength === null)
      return { kind: 'string', ref, expiresAt, value, patches: null };
    const mapTimes = shiftMs === 0 ? undefined : valueType(type).mapElementTimes;
    const tree = key.isContinuation
      ? openTree(this.#source, ref).tree
      : newTree(leafBytesFor(type, this.#source.pageBytes));
    for (const stored of key.elements) {
      const element = mapTimes?.(stored, shift) ?? stored;
      if (type === LIST) tree.edit({ index: tree.count, deleteCount: 0, element });
      else tree.set(element.name, element.value);
    }
    return {
      kind: 'tree',
      ref,
      expiresAt,
      type,
      header: value,
      nextElementExpiry: key.nextElementExpiry === null ? null : shift(key.nextElementExpiry),
      base: key.isContinuation ? ref : null,
      stringLength,
      edits: tree.edits,
      change: tree.finish(),
    };
  }

  #shouldLoad(ref: KeyRef, key: BackupKey, expiresAt: number | null): boolean {
    // Scripts, functions and indexes are restored with SCRIPT LOAD, FUNCTION LOAD and RKV.SETINDEX.
    if (ref.database === PROBE_DATABASE) return false;
    // A collection is loaded or skipped as a whole, even if it expires in between.
    if (key.isContinuation) {
      const loaded = this.#source.meta(ref);
      return loaded?.type === key.type && loaded.tree !== null;
    }
    return expiresAt === null || expiresAt > this.#source.now;
  }
}
