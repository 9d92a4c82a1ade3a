/** Payloads of Raft log entries. See `codec.ts` for the encoding. */

import type { ByteKey, Patch } from '../../common/bytes.js';
import type { EpochMs, NodeId, ReplicaId, Revision } from '../../common/ids.js';
import type { RecordedResult } from '../../common/reply.js';
import type { RequestId } from '../../common/request.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../common/shard/merge.js';
import type { SplitRequest } from '../../common/shard/split.js';
import type { ConfChange } from '../../raft/types.js';
import type { KeyMeta } from '../../storage/store/types.js';

/** The new state of one key. */
export interface KeyWrite {
  readonly bucket: number;
  readonly database: number;
  readonly key: ByteKey;
  /** The value's type code, or 0 to delete the key. */
  readonly type: number;
  readonly expiresAt: EpochMs | null;
  /** The string or collection header. Not replicated if `patches` is set. */
  readonly value: Uint8Array;
  /** Changes to the key's previous string. */
  readonly patches: readonly Patch[] | null;
  readonly collection: CollectionWrite | null;
  /** Another key of this batch takes over the elements that this key had. */
  readonly elementsMoved: boolean;
  /**
   * The key's metadata before this entry, or null if it did not exist, so that replicas need not read
   * it. Undefined for a collection, and if the leader had not applied the key's last write yet.
   */
  readonly previous?: KeyMeta | null | undefined;
}

/** Carries the resulting totals, so that replicas can write the elements without reading them. */
export interface CollectionWrite {
  /** The revision at which the collection was created. */
  readonly generation: number;
  readonly stats: {
    readonly records: number;
    readonly bytes: number;
    readonly digest: number;
    readonly nextElementExpiry: EpochMs | null;
    readonly origin?: { readonly database: number; readonly key: ByteKey };
  };
  readonly elements: readonly {
    readonly name: ByteKey;
    readonly value: Uint8Array | null;
    readonly isNew: boolean;
  }[];
}

/** A reply to keep for retries, and the bucket that stores it. */
export interface BucketReply {
  readonly bucket: number;
  readonly reply: RecordedResult;
}

/** Deletes all keys of a database (null: of all user databases) in a range of buckets. */
export interface DatabaseClear extends BucketRange {
  readonly database: number | null;
}

/** Stores or (null) deletes a lock or a commit record. */
export interface LockTableWrite {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly value: Uint8Array | null;
}

/** The additional effects of a step of a cross-shard transaction. */
export interface LockTableChange {
  readonly lockWrites: readonly LockTableWrite[];
  /** The revision of the written keys, equal in all shards. The shard's rises to at least this. */
  readonly keyRevision: Revision;
}

/** Makes the shard record the changes to some keys and prefixes until a log time. */
export interface WatchRegistration {
  readonly selectors: readonly string[];
  readonly expiresAt: EpochMs;
  /** The user that starts a watch. Absent for a renewal. */
  readonly user?: string;
}

/** The result of evaluating one request on the leader. Replicas apply it unconditionally. */
export interface WriteBatch {
  /** Null for the leader's own writes, such as expiry. */
  readonly requestId: RequestId | null;
  readonly replies: readonly BucketReply[];
  /** The shard's revision after this batch: one more than before, unless it changes no data. */
  readonly revision: Revision;
  readonly writes: readonly KeyWrite[];
  readonly clears: readonly DatabaseClear[];
  readonly step?: LockTableChange;
  readonly watch?: WatchRegistration;
}

export type EntryPayload =
  /** Write batches that were evaluated in this order at `timestamp`. */
  | {
      readonly kind: 'writes';
      readonly timestamp: EpochMs;
      readonly batches: readonly WriteBatch[];
      /** The entry version to encode. Defaults to `MIN_ENTRY_VERSION`. */
      readonly applyVersion?: number;
    }
  /** Advances log time, on behalf of a read that found an expired key. */
  | { readonly kind: 'time'; readonly timestamp: EpochMs }
  /** Consistency check: each replica reports its state digest at this index to the leader. */
  | { readonly kind: 'digest'; readonly timestamp: EpochMs }
  | {
      readonly kind: 'config';
      readonly change: ConfChange;
      /** Nodes of the added replicas. Their IDs come from the shard descriptor's counter. */
      readonly placed: readonly { readonly replica: ReplicaId; readonly node: NodeId }[];
    }
  /** Moves buckets to a new shard on the same nodes. Ignored if either epoch has changed. */
  | { readonly kind: 'split'; readonly timestamp: EpochMs; readonly request: SplitRequest }
  /** Prepares a shard for a merge, or rolls the preparation back. */
  | { readonly kind: 'mergeStep'; readonly timestamp: EpochMs; readonly request: MergeStepRequest }
  /**
   * Absorbs the buckets of a frozen adjacent shard. Ignored unless this shard is prepared for that
   * merge.
   */
  | {
      readonly kind: 'commitMerge';
      readonly timestamp: EpochMs;
      readonly request: CommitMergeRequest;
    }
  /** Cluster metadata commands, encoded by the metadata group. */
  | {
      readonly kind: 'meta';
      readonly timestamp: EpochMs;
      readonly commands: readonly Uint8Array[];
    };

/**
 * The highest entry version this build can apply. A replica stops at an entry with a higher one. A
 * version is written only once the cluster version shows that every node supports it.
 */
export const ENTRY_VERSION = 5;

/** The oldest apply version that this build supports. */
export const MIN_ENTRY_VERSION = 5;

/**
 * Thrown for an entry written by a newer version of rkv. The replica must stop: skipping the entry
 * would make it diverge from its peers.
 */
export class UnknownEntryError extends Error {
  override readonly name = 'UnknownEntryError';

  constructor(detail: string) {
    super(`log entry was written by a newer rkv (unknown ${detail}); upgrade this node`);
  }
}
