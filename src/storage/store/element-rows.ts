/**
 * Elements of collections in memory: those a flush has still to write, and those a run has asked
 * for. They hang on their key's head row, which is dirty whenever one of them is, so whoever finds
 * the head finds them, and a collection whose head goes is forgotten as a whole.
 */
import type { ByteKey } from '../../common/bytes.js';
import type { CollectionStats, OriginKey } from './collection-stats.js';

export class CachedElement {
  readonly collection: CachedCollection;
  readonly name: ByteKey;
  /** Payload and CRC of the newest state; null: the element is not there. */
  value: Buffer | null = null;
  /** How long the payload is where `value` is its beginning alone; null: it is all of it. */
  untruncatedSize: number | null = null;
  crc = 0;
  /** As the flush writes it; only while dirty. */
  record: Buffer | null = null;
  /** As for a head: the flush that has to write it; 0: the store has it too. */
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

  /** Before a change that `flush` will write. True when it is the row's first one there. */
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
  /** The same in every space. */
  readonly name: ByteKey;
  /** Of the store keys of its elements. */
  readonly prefix: Buffer;
  readonly elements = new Map<ByteKey, CachedElement>();
  /** What is not in `rows` is not there. */
  complete: boolean;
  /** The flush that writes it first; 0: it was found in the store. */
  readonly createdInFlush: number;
  /** The key under whose name it lies, if that is another one than its head's. */
  origin: OriginKey | null;
  /** The flush that writes that its head has gone; 0: it is alive. */
  deletedInFlush = 0;
  elementCount: number;
  bytes: number;
  digest: number;
  /** How often an element was put or deleted here. */
  changes = 0;

  constructor(init: {
    readonly bucket: number;
    readonly generation: number;
    readonly name: ByteKey;
    readonly prefix: Buffer;
    /** Of the stored head; null: it begins now. */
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

  /** A row leaves memory. */
  evict(element: CachedElement): void {
    if (this.elements.get(element.name) !== element) return;
    this.elements.delete(element.name);
    if (element.value !== null) this.complete = false;
  }
}
