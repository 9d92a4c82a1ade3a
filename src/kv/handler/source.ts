/** The data that a transaction reads. */

import type { NameRange } from '../../api/key-range.js';
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/time.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef, TreeRef, TreeStats } from '../../storage/store/types.js';
import type { Page, PageRef } from '../../storage/tree/page.js';
import type { Tree } from '../../storage/tree/tree.js';
import type { RangeReply } from './range-reply.js';
import type { Audience } from './txn.js';

/** Provides the pages of collections and chunked strings. */
export interface TreeSource {
  meta(ref: KeyRef): { readonly tree: TreeStats | null } | null;
  /** The stored value of an existing key: a string, or the result of `encodeTreeValue`. */
  value(ref: KeyRef): Uint8Array;
  /** Frees a string, which is fetched again if it is needed. */
  forgetValue?(ref: KeyRef): void;
  /** @param reader - The open tree that needs the page, which knows what it will read next. */
  page(tree: TreeRef, ref: PageRef, reader: Tree): Page;
}

/** A key's metadata before the transaction. */
export interface SourceKey {
  readonly type: number;
  readonly revision: Revision;
  readonly expiresAt: EpochMs | null;
  /** Length of the stored value. */
  readonly size: number;
  readonly tree: TreeStats | null;
}

/** The earliest time at which the key or one of its elements may expire. */
export const firstExpiry = ({ expiresAt, tree }: SourceKey): number =>
  Math.min(expiresAt ?? Infinity, tree?.nextElementExpiry ?? Infinity);

/** The shard revisions over which a key is known to have been missing or expired. */
export interface Absence {
  /** The key has not been created after this revision. May be too high, but never too low. */
  readonly since: number;
  /** The revision of the state that was read. Any later change gets a higher one. */
  readonly asOf: number;
}

/** Makes a missing key count as changed. */
export const UNKNOWN_ABSENCE: Absence = { since: Infinity, asOf: 0 };

/**
 * The state that a transaction runs against. It must not change during an attempt. Any method may
 * throw to abandon the attempt, for example because data must be fetched first.
 */
export interface TxnSource extends TreeSource {
  /** Read it only if needed: a coordinator can advance its time for free until a handler has. */
  readonly now: EpochMs;
  readonly wallOffsetMs: number;
  /** The `notify-keyspace-events` mask. */
  readonly keyspaceEvents: number;
  /** See `Txn.requireClusterVersion`. */
  readonly clusterVersion: number;
  /** The revision of the transaction's writes. Higher than that of any key it reads. */
  readonly revision: Revision;
  /** The `pageBytes` option, for new trees. */
  readonly pageBytes: number;
  /** Whether a command's reply may be a `PackedReply`. Such a source serves only reads. */
  readonly packsReplies?: boolean;
  /** Ends the run if the source will copy a range of this cost itself, in time slices. */
  deferIfLong?(ref: KeyRef, range: RangeReply, steps: number): void;
  isExpired(expiresAt: EpochMs): boolean;
  /** Includes a key that has expired but is still stored. Called before any other read of a key. */
  meta(ref: KeyRef): SourceKey | null;
  /** For a key that is missing or expired. `since` need not cover an expired key's own revision. */
  absence(ref: KeyRef): Absence;
  /** The same query yields the same result throughout a run. */
  scanKeys(query: KeyQuery): KeyQueryResult;
  /** See `Txn.countReceivers`. Yields the same count throughout an attempt. */
  countReceivers(channel: ChannelId): number;
}

export type ChannelId = `${Audience}:${ByteKey}`;

/** Asks for the live keys of a non-empty range. Queries and results go through `writeValue`. */
export interface KeyQuery extends NameRange {
  readonly database: number;
  /** Also asks for expired keys that are still stored. Not for a walk. */
  readonly includesExpired?: boolean;
  /** Asks only for the number of stored keys. The range must be the whole database. */
  readonly isCount?: boolean;
  /** Asks for some of the keys, in bucket order. The range must be that of the prefix `from`. */
  readonly walk?: KeyWalk;
  /** Asks only for a flush lock, on the query's database or on all user databases. */
  readonly flush?: 'database' | 'all';
}

/** Starts after a key of the bucket, or else where a cursor's hash points. See `scan-cursor.ts`. */
export interface KeyWalk {
  readonly bucket: number;
  readonly after: ByteKey | null;
  readonly hash: number;
  /** The number of keys wanted. */
  readonly limit: number;
}

export interface KeyQueryResult {
  /** For a walk, by bucket and ascending within each. Otherwise in any order. */
  readonly keys: readonly ByteKey[];
  /** The answer to `isCount`. */
  readonly count?: number;
  /** Whether a walk stopped at its limit before the end of the keyspace. */
  readonly hasMore?: boolean;
  /** For a flush: the handler must also open each key that it flushes. */
  readonly needsKeyLocks?: boolean;
}
