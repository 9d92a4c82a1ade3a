/**
 * Elements of collections in memory: those a flush has still to write, and those a run has asked
 * for. They hang on their key's head row, which is dirty whenever one of them is, so whoever finds
 * the head finds them, and a collection whose head goes is forgotten as a whole.
 */
import type { ByteKey } from '../../common/bytes.js';
import type { Facts, Home } from './collection-stats.js';

export class ElementRow {
  readonly collection: CollectionRows;
  readonly name: ByteKey;
  /** Payload and CRC of the newest state; null: the element is not there. */
  value: Buffer | null = null;
  /** How long the payload is where `value` is its beginning alone; null: it is all of it. */
  cutFrom: number | null = null;
  crc = 0;
  /** As the flush writes it; only while dirty. */
  record: Buffer | null = null;
  /** As for a head: the flush that has to write it; 0: the store has it too. */
  dirtyIn = 0;
  taken = 0;
  frozen: { readonly record: Buffer | null } | null = null;
  stored = false;
  pinned = 0;

  constructor(collection: CollectionRows, name: ByteKey) {
    this.collection = collection;
    this.name = name;
  }

  /** Bytes of the payload. */
  get size(): number {
    return this.cutFrom ?? this.value?.length ?? 0;
  }

  /** Before a change that `flush` will write. True when it is the row's first one there. */
  beginChange(flush: number): boolean {
    if (this.dirtyIn === flush) return false;
    if (this.dirtyIn !== 0 && this.taken !== this.dirtyIn) {
      this.frozen = { record: this.record };
    }
    this.dirtyIn = flush;
    return true;
  }
}

/** One generation of one key's elements. */
export class CollectionRows {
  readonly bucket: number;
  readonly generation: number;
  /** The same in every space. */
  readonly name: ByteKey;
  /** Of the store keys of its elements. */
  readonly prefix: Buffer;
  readonly rows = new Map<ByteKey, ElementRow>();
  /** What is not in `rows` is not there. */
  complete: boolean;
  /** The flush that writes it first; 0: it was found in the store. */
  readonly bornIn: number;
  /** The key under whose name it lies, if that is another one than its head's. */
  home: Home | null;
  /** The flush that writes that its head has gone; 0: it is alive. */
  buriedIn = 0;
  rowCount: number;
  bytes: number;
  digest: number;
  /** How often an element was put or deleted here. */
  changes = 0;

  constructor(from: {
    readonly bucket: number;
    readonly generation: number;
    readonly name: ByteKey;
    readonly prefix: Buffer;
    /** Of the stored head; null: it begins now. */
    readonly facts: Facts | null;
    readonly nextFlush: number;
  }) {
    this.bucket = from.bucket;
    this.generation = from.generation;
    this.name = from.name;
    this.prefix = from.prefix;
    this.complete = from.facts === null;
    this.bornIn = from.facts === null ? from.nextFlush : 0;
    this.home = from.facts?.home ?? null;
    this.rowCount = from.facts?.rows ?? 0;
    this.bytes = from.facts?.bytes ?? 0;
    this.digest = from.facts?.digest ?? 0;
  }

  facts(wake: Facts['wake']): Facts {
    const { rowCount: rows, bytes, digest, home } = this;
    return home === null ? { rows, bytes, digest, wake } : { rows, bytes, digest, wake, home };
  }

  /** A row leaves memory. */
  forget(row: ElementRow): void {
    if (this.rows.get(row.name) !== row) return;
    this.rows.delete(row.name);
    if (row.value !== null) this.complete = false;
  }
}
