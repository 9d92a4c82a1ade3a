/** The input and output of a transaction: the data it reads and the mutations it produces. */

import type { ByteKey, Patch } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import type { NameRange } from '../../common/sorted-map.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { ElementRange } from './txn.js';

/** A key's metadata before the transaction. */
export interface SourceKey {
  readonly type: number;
  readonly revision: Revision;
  readonly expiresAt: EpochMs | null;
  /** Length of a string. Ignored for collections. */
  readonly size: number;
  /** Null for strings. */
  readonly stats: {
    readonly records: number;
    readonly bytes: number;
    readonly nextElementExpiry: EpochMs | null;
    /** After a rename, the key that the elements are still stored under. Only its length matters. */
    readonly origin?: { readonly key: { readonly length: number } };
  } | null;
}

/** An element, or a tombstone if `value` is null. */
export interface ElementVersion {
  readonly name: ByteKey;
  readonly value: Uint8Array | null;
}

/**
 * The state that a transaction runs against. It must not change during an attempt. Any method may
 * throw to abandon the attempt, for example because data must be fetched first.
 */
export interface TxnSource {
  readonly now: EpochMs;
  readonly wallOffsetMs: number;
  /** The `notify-keyspace-events` mask. */
  readonly keyspaceEvents: number;
  /** The revision of the transaction's writes. Higher than that of any key it reads. */
  readonly revision: Revision;
  isExpired(expiresAt: EpochMs): boolean;
  /** Includes a key that has expired but is still stored. Called before any other read of a key. */
  meta(ref: KeyRef): SourceKey | null;
  /** The string or collection header of an existing key. */
  value(ref: KeyRef): Uint8Array;
  /** Revision of the last deletion in the key's bucket and database, or 0. */
  lastDeletionRevision(ref: KeyRef): number;
  /** Whether a write to an opened key may produce a watch event. */
  mayHaveWatcher(ref: KeyRef): boolean;
  element(ref: KeyRef, name: ByteKey): Uint8Array | null;
  /** Iterates lazily over the whole range. `limit` is only a hint for read-ahead. */
  elements(ref: KeyRef, range: ElementRange): Iterable<ElementVersion>;
  /** The live keys of a non-empty range, in ascending order. */
  scanKeys(database: number, range: NameRange): readonly ByteKey[];
}

export interface ElementChange extends ElementVersion {
  /** The value before the transaction. */
  readonly previous: Uint8Array | null;
}

/**
 * The net change to one key. Mutations are logical: the shard that owns the key adds generations,
 * checksums and index records.
 */
export type Mutation =
  | { readonly kind: 'delete'; readonly ref: KeyRef }
  | {
      readonly kind: 'string';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly value: Uint8Array;
      /** If set, applying these to the previous string also yields `value`. */
      readonly patches: readonly Patch[] | null;
    }
  | {
      readonly kind: 'collection';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly type: number;
      readonly header: Uint8Array;
      readonly nextElementExpiry: EpochMs | null;
      /**
       * The key whose elements, as of before the transaction, `changes` apply to: `ref` itself, a
       * renamed key of the same bucket, or null for a new collection.
       */
      readonly base: KeyRef | null;
      readonly changes: readonly ElementChange[];
    };
