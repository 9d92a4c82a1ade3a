/**
 * A shard's keys as command handlers see them. A key becomes invisible to reads and writes once log
 * time reaches its expiry, which happens at the same entry on every replica. Its record is deleted
 * later, by an `expire` entry.
 */
import { assert } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import type { BucketRange, Descriptor } from '../../common/shard/descriptor.js';
import { fitsInMemory } from '../../storage/store/encoding/records.js';
import type {
  ElementPage,
  KeyMeta,
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  PrefetchRequest,
  ShardState,
} from '../../storage/store/types.js';
import { STRING } from '../value-type.js';
import { ExecutionBudget, MAX_READ_BYTES } from './execution-budget.js';

/** Identifies a collection across renames: generations are unique within a bucket. */
const collectionId = ({ bucket }: KeyRef, generation: number): string => `${bucket}:${generation}`;

export interface NewString {
  readonly value: Uint8Array;
  readonly expiresAt: EpochMs | null;
}

/** A collection whose elements have changed and whose key metadata must be rewritten. */
export interface DirtyCollection {
  readonly keyRef: KeyRef;
  buildKeyRecord(revision: Revision): NewKeyRecord;
}

/** Smaller values are not charged to the read budget; an entry cannot hold enough to matter. */
const MIN_COUNTED_READ_BYTES = 1024;

/** Cost of copying one element, including its digest and ordered insertion. */
const STEPS_PER_ELEMENT = 64;

export class Keyspace {
  readonly budget = new ExecutionBudget();
  readonly #state: ShardState;
  #time: EpochMs;
  #now: EpochMs;
  #revision: number;
  readonly #tooLarge = new Set<string>();
  #cachedRef: KeyRef | null = null;
  #cachedRecord: KeyRecord | null = null;
  #inTransaction = false;
  /**
   * The last modified collection. Its metadata write is deferred, as the next command often reuses
   * it.
   */
  #dirty: { readonly collection: DirtyCollection; readonly revision: Revision } | null = null;

  constructor(state: ShardState) {
    this.#state = state;
    this.#time = state.descriptor.clusterTime;
    this.#now = this.#time;
    this.#revision = state.descriptor.revision;
  }

  /** Log time: the highest timestamp applied so far. */
  get time(): EpochMs {
    return this.#time;
  }

  /**
   * The reader's cluster clock, never earlier than log time. Used only to report TTLs, never to
   * decide whether a key exists.
   */
  get now(): EpochMs {
    return this.#now;
  }

  /** The last revision assigned. */
  get revision(): Revision {
    return this.#revision as Revision;
  }

  /** Advances log time, which is monotonic. */
  advance(timestamp: EpochMs): void {
    if (timestamp > this.#time) this.#time = timestamp;
  }

  /** Keeps revisions and log time monotonic for the keys received in a merge. */
  advancePastMerge({ revision, clusterTime }: Pick<Descriptor, 'revision' | 'clusterTime'>): void {
    this.#revision = Math.max(this.#revision, revision);
    this.advance(clusterTime);
  }

  setReadTime(now: EpochMs): void {
    this.#now = now > this.#time ? now : this.#time;
  }

  /** Makes TTLs reported during apply depend on log time only, so they are deterministic. */
  useLogTime(): void {
    this.#now = this.#time;
  }

  isExpired(meta: KeyMeta): boolean {
    return meta.expiresAt !== null && meta.expiresAt <= this.#time;
  }

  /** Returns null if the key is missing or expired. */
  meta(keyRef: KeyRef): KeyMeta | null {
    this.#flushDirty();
    const meta = keyRef === this.#cachedRef ? this.#cachedRecord : this.#state.meta(keyRef);
    assert(meta !== undefined, 'key metadata was not prefetched');
    return meta === null || this.isExpired(meta) ? null : meta;
  }

  /**
   * Returns a value for WATCH that changes whenever the key does, even if it is created and deleted
   * again. This is the key's revision or, for a missing key, the revision of the last deletion in
   * its bucket (0 if none). An expired key has a distinct value until it is deleted.
   */
  watchRevision(keyRef: KeyRef): number {
    this.#flushDirty();
    const meta = this.#state.meta(keyRef);
    assert(meta !== undefined, 'key metadata was not prefetched');
    if (meta === null) return this.#state.lastRemovalRevision(keyRef);
    return this.isExpired(meta) ? Number.MAX_SAFE_INTEGER - meta.revision : meta.revision;
  }

  /** Caches one lookup, matched by the identity of the key reference. Pass null to clear it. */
  cacheLookup(keyRef: KeyRef | null, keyRecord: KeyRecord | null): void {
    this.#cachedRef = keyRef;
    this.#cachedRecord = keyRecord;
  }

  keyRecord(keyRef: KeyRef): KeyRecord | null {
    this.#flushDirty();
    let keyRecord = keyRef === this.#cachedRef ? this.#cachedRecord : this.#state.keyRecord(keyRef);
    // The entry exceeded the prefetch limit, so read synchronously.
    if (keyRecord === undefined) keyRecord = this.#state.readValue(keyRef);
    assert(keyRecord !== undefined, 'value was not prefetched');
    return keyRecord === null || this.isExpired(keyRecord) ? null : keyRecord;
  }

  /**
   * Charges a command's reads to the budget. Values stay in memory until the entry ends, and reads
   * beyond the prefetch limit block the node. On false, the command must fail.
   */
  reserveReads(prefetches: readonly PrefetchRequest[]): boolean {
    const before = this.budget.readBytes;
    for (const prefetch of prefetches) {
      if (prefetch.need !== 'value') continue;
      const size = this.#state.meta(prefetch)?.size ?? 0;
      if (size >= MIN_COUNTED_READ_BYTES)
        this.budget.countValueRead(`${prefetch.database}:${prefetch.key}`, size);
    }
    return this.budget.readBytes - before <= MAX_READ_BYTES;
  }

  /** Returns the key's expiry even if it has passed; null if the key is missing or persistent. */
  storedExpiry(keyRef: KeyRef): EpochMs | null {
    const meta = this.#state.meta(keyRef);
    assert(meta !== undefined, 'key metadata was not prefetched');
    return meta === null ? null : meta.expiresAt;
  }

  /** Writes a string. `old` is the key's current metadata, or null to create the key. */
  putString(keyRef: KeyRef, old: KeyMeta | null, { value, expiresAt }: NewString): Revision {
    const revision = this.#nextRevision();
    this.#state.putKey(keyRef, {
      type: STRING,
      flags: 0,
      revision,
      created: old === null ? revision : old.created,
      expiresAt,
      generation: 0,
      value,
    });
    return revision;
  }

  /** Changes only the expiry of a key of any type. */
  putExpiry(keyRef: KeyRef, old: KeyRecord, expiresAt: EpochMs | null): Revision {
    const revision = this.#nextRevision();
    const { type, flags, created, generation, value } = old;
    this.#state.putKey(keyRef, { type, flags, revision, created, expiresAt, generation, value });
    return revision;
  }

  /**
   * Copies another key's value, type, expiry and elements over `old`. Returns null, without effect,
   * if that exceeds the budget.
   */
  putCopy(
    keyRef: KeyRef,
    old: KeyMeta | null,
    from: KeyRecord,
    sourceRef: KeyRef,
  ): Revision | null {
    const elements = from.generation === 0 ? [] : this.allElements(sourceRef, from.generation);
    if (elements === null) return null;
    const bytes = from.size + (from.stats?.bytes ?? 0);
    if (!this.budget.reserveSteps(elements.length * STEPS_PER_ELEMENT)) return null;
    if (!this.budget.reserveValueBytes(old, bytes)) return null;
    const revision = this.#nextRevision();
    const { type, flags, expiresAt, value } = from;
    const created = old === null ? revision : old.created;
    const generation = from.generation === 0 ? 0 : revision;
    const nextElementExpiry = from.stats?.nextElementExpiry ?? null;
    for (const element of elements)
      this.#state.putElement(keyRef, generation, element.name, element.value);
    const keyRecord = {
      type,
      flags,
      revision,
      created,
      expiresAt,
      generation,
      value,
      nextElementExpiry,
    };
    this.#state.putKey(keyRef, keyRecord);
    return revision;
  }

  /**
   * Like `putCopy`, but O(1): reuses the source's element records. Both keys must be in the same
   * bucket, and the caller must remove the source next.
   */
  putRenamed(
    keyRef: KeyRef,
    old: KeyMeta | null,
    from: KeyRecord,
    sourceRef: KeyRef,
  ): Revision | null {
    if (!this.budget.reserveValueBytes(old, from.size)) return null;
    const revision = this.#nextRevision();
    const { type, flags, expiresAt, generation, value } = from;
    const created = old === null ? revision : old.created;
    const nextElementExpiry = from.stats?.nextElementExpiry ?? null;
    const keyRecord = {
      type,
      flags,
      revision,
      created,
      expiresAt,
      generation,
      value,
      nextElementExpiry,
    };
    this.#state.putKey(
      keyRef,
      generation === 0 ? keyRecord : { ...keyRecord, moveElementsFrom: sourceRef },
    );
    return revision;
  }

  /** Reads one element of a collection generation. If `part` is set, the value may be truncated. */
  element(keyRef: KeyRef, generation: number, name: ByteKey, part?: 'start'): Uint8Array | null {
    const cached = this.#state.element(keyRef, generation, name, part);
    const value = cached === undefined ? this.#state.readElement(keyRef, generation, name) : cached;
    const bytes = value?.length ?? 0;
    if (part === undefined && bytes >= MIN_COUNTED_READ_BYTES) this.budget.countElementRead(bytes);
    return value;
  }

  get elements(): Pick<ShardState, 'cacheElement' | 'putElement' | 'deleteElement'> {
    return this.#state;
  }

  /**
   * Runs a transaction. Thousands of commands may modify one collection: each gets a revision, but
   * the key metadata is written only at the next lookup or when the transaction ends.
   */
  inTransaction<T>(commands: number, work: () => T): T {
    this.#inTransaction = true;
    try {
      return this.budget.inTransaction(commands, work);
    } finally {
      this.#inTransaction = false;
      this.#flushDirty();
    }
  }

  /** Returns the collection at this key if its metadata write is still deferred. */
  dirtyCollection({ database, key }: KeyRef): DirtyCollection | null {
    const collection = this.#dirty?.collection ?? null;
    return collection?.keyRef.key === key && collection.keyRef.database === database
      ? collection
      : null;
  }

  /** Writes a collection's key metadata. Call after writing its elements. */
  putCollection(collection: DirtyCollection): void {
    if (this.#dirty?.collection !== collection) this.#flushDirty();
    this.#dirty = { collection, revision: this.#nextRevision() };
    if (!this.#inTransaction) this.#flushDirty();
  }

  #flushDirty(): void {
    if (this.#dirty === null) return;
    const { collection, revision } = this.#dirty;
    this.#dirty = null;
    this.#state.putKey(collection.keyRef, collection.buildKeyRecord(revision));
  }

  /**
   * Resets the budget. A collection that is too large to load in full at this point stays so for
   * the whole entry, because nothing can be loaded between commands.
   */
  beginEntry(prefetches: readonly PrefetchRequest[]): void {
    this.budget.beginEntry(this.#revision);
    if (this.#tooLarge.size > 0) this.#tooLarge.clear();
    for (const prefetch of prefetches) {
      const meta = prefetch.allElements === true ? this.#state.meta(prefetch) : null;
      if (!meta?.stats || fitsInMemory(meta.stats)) continue;
      this.#tooLarge.add(collectionId(prefetch, meta.generation));
    }
  }

  /** Returns all elements of a fully prefetched collection in order, or null if it is too large. */
  allElements(keyRef: KeyRef, generation: number): ElementPage['items'] | null {
    if (this.#tooLarge.has(collectionId(keyRef, generation))) return null;
    const items = this.#state.allElements(keyRef, generation);
    assert(items !== null, 'collection was not prefetched in full');
    return items;
  }

  /** The shard's buckets. */
  get range(): BucketRange {
    return this.#state.descriptor.range;
  }

  /**
   * Deletes all keys of one database (all user databases if null) in these buckets. Returns the
   * number deleted, including expired keys.
   */
  clearDatabase(database: number | null, buckets: BucketRange): number {
    const { keys } = this.#state.counts(database ?? undefined, buckets);
    this.#state.clearDatabase(database, this.#nextRevision(), buckets);
    return keys;
  }

  /** Deletes a key. Its record must exist, but may be expired. */
  remove(keyRef: KeyRef): Revision {
    this.#flushDirty();
    const revision = this.#nextRevision();
    this.#state.deleteKey(keyRef, revision);
    return revision;
  }

  #nextRevision(): Revision {
    this.#revision++;
    return this.#revision as Revision;
  }
}
