/**
 * Elements of collections in memory: those a flush has still to write, and those a run has asked
 * for. They hang on their key's head row, which is dirty whenever one of them is, so whoever finds
 * the head finds them, and a collection whose head goes is forgotten as a whole.
 */
import type { ByteKey } from '../../common/bytes.js';
import type { CollectionStats, OriginKey } from './collection-stats.js';

/**
 * A dirty or pinned collection element. Elements are reached through their `CachedKey`, which is
 * dirty whenever one of them is, and are evicted with it.
 */
export class CachedElement {
  readonly collection: CachedCollection;
  readonly name: ByteKey;
  /** The latest payload, or null if the element does not exist. */
  value: Buffer | null = null;
  /** The full payload size if `value` is truncated, otherwise null. */
  untruncatedSize: number | null = null;
  crc = 0;
  /** The encoded record. Set only while dirty. */
  record: Buffer | null = null;
  /** This and the following fields have the same meaning as in `CachedKey`. */
  dirtyInFlush = 0;
  batchedInFlush = 0;
  frozen: { readonly record: Buffer | null } | null = null;
  stored = false;
  pinEpoch = 0;

  constructor(collection: CachedCollection, name: ByteKey) {
    this.collection = collection;
    this.name = name;
  }

  /** Bytes of the payload. */
  get size(): number {
    return this.untruncatedSize ?? this.value?.length ?? 0;
  }

  /** Call before a change that `flush` will write. Returns true for the first such change. */
  beginChange(flush: number): boolean {
    if (this.dirtyInFlush === flush) return false;
    if (this.dirtyInFlush !== 0 && this.batchedInFlush !== this.dirtyInFlush) {
      this.frozen = { record: this.record };
    }
    this.dirtyInFlush = flush;
    return true;
  }
}

/** One generation of one key's elements. */
export class CachedCollection {
  readonly bucket: number;
  readonly generation: number;
  /** The generation name, which is independent of the storage prefix. */
  readonly name: ByteKey;
  /** The key prefix of the stored elements. */
  readonly prefix: Buffer;
  readonly elements = new Map<ByteKey, CachedElement>();
  /** True if every existing element is in `elements`. */
  complete: boolean;
  /** The first flush to write this generation, or 0 if it was loaded from the store. */
  readonly createdInFlush: number;
  /** Set after a rename: the key under which the elements are stored. */
  origin: OriginKey | null;
  /** The flush that writes this generation's deletion, or 0 while it is live. */
  deletedInFlush = 0;
  elementCount: number;
  bytes: number;
  digest: number;
  /** Number of element puts and deletes, used to detect concurrent changes. */
  changes = 0;

  constructor(init: {
    readonly bucket: number;
    readonly generation: number;
    readonly name: ByteKey;
    readonly prefix: Buffer;
    /** Stats from the existing key metadata, or null for a new generation. */
    readonly stats: CollectionStats | null;
    readonly nextFlush: number;
  }) {
    this.bucket = init.bucket;
    this.generation = init.generation;
    this.name = init.name;
    this.prefix = init.prefix;
    this.complete = init.stats === null;
    this.createdInFlush = init.stats === null ? init.nextFlush : 0;
    this.origin = init.stats?.origin ?? null;
    this.elementCount = init.stats?.records ?? 0;
    this.bytes = init.stats?.bytes ?? 0;
    this.digest = init.stats?.digest ?? 0;
  }

  stats(nextElementExpiry: CollectionStats['nextElementExpiry']): CollectionStats {
    const { elementCount: elements, bytes, digest, origin } = this;
    return origin === null
      ? { records: elements, bytes, digest, nextElementExpiry }
      : { records: elements, bytes, digest, nextElementExpiry, origin };
  }

  evict(element: CachedElement): void {
    if (this.elements.get(element.name) !== element) return;
    this.elements.delete(element.name);
    if (element.value !== null) this.complete = false;
  }
}
