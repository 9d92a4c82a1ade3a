/** Payloads of Raft log entries. See `codec.ts` for the encoding. */

import type { RecordedResult } from '../../api/reply.js';
import type { RequestId } from '../../api/request.js';
import type { ByteKey, Patch } from '../../common/bytes.js';
import type { EpochMs } from '../../common/time.js';
import type { ConfChange } from '../../raft/types.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { NodeId, ReplicaId, Revision } from '../../shard/ids.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../shard/merge.js';
import type { SplitRequest } from '../../shard/split.js';
import type { KeyMeta, KeyRef, TreeStats } from '../../storage/store/types.js';
import type { TreeChange, TreeEdit } from '../../storage/tree/tree.js';
import type { Chunk, ChunkId, Intent } from './intent.js';

/** The new state of one key. */
export interface KeyWrite extends KeyRef {
  /** The value's type code, or 0 to delete the key. */
  readonly type: number;
  readonly expiresAt: EpochMs | null;
  /** The string, or the header if the key has a tree. Not replicated if `patches` is set. */
  readonly value: Uint8Array;
  /** Changes to the key's previous string. */
  readonly patches: readonly Patch[] | null;
  readonly tree: TreeWrite | null;
  /** Another key of this batch takes over the tree that this key had. */
  readonly treeMoved: boolean;
  /** Set if the write only removes an expired key, which WATCH ignores: that key's revision. */
  readonly expiredRevision?: Revision | undefined;
  /**
   * The key's metadata before this entry, or null if it did not exist, so that replicas need not read
   * it. Undefined if it had a tree, or if the leader had not applied the key's last write yet.
   */
  readonly previous?: KeyMeta | null | undefined;
}

/** A change to a collection or a chunked string. Every replica repeats the edits. */
export interface TreeWrite {
  readonly base:
    | { readonly kind: 'new'; readonly id: ByteKey; readonly leafBytes: number }
    /** The tree that a key had before the batch. The batch also writes that key. */
    | { readonly kind: 'key'; readonly ref: KeyRef };
  readonly nextElementExpiry: EpochMs | null;
  readonly stringLength: number | null;
  readonly edits: readonly TreeEdit[];
  /** Set if a later chunk of the same long command has more edits. */
  readonly isPartial?: boolean | undefined;
  /** Not replicated. Saves the leader from making the edits twice. */
  readonly result?: TreeResult;
}

export interface TreeResult {
  readonly stats: TreeStats;
  /** The value of the key's record. */
  readonly value: Uint8Array;
  readonly change: TreeChange;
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

/** The latest restore that has reached a bucket. Until it ends, it restricts access to the whole bucket. */
export interface RestoreMarker {
  readonly id: number;
  readonly hasEnded: boolean;
  /** Set for an import, which allows the batches that carry its ID, and reads unless it is `copying`. */
  readonly importPhase?: 'copying' | 'following' | undefined;
  readonly loadedChunks: number;
  /** Converts the backup's cluster time to this cluster's. */
  readonly timeShiftMs: number;
}

/** A change to the shard's lock table. */
export type LockChange =
  | { readonly kind: 'intent'; readonly intent: Intent }
  /** Ends an attempt's intents in these buckets. A commit leaves markers. */
  | { readonly kind: 'commit' | 'abort'; readonly id: string; readonly buckets: readonly number[] }
  | { readonly kind: 'chunk'; readonly chunk: Chunk }
  /** Removes a chunk that has been applied or aborted. */
  | { readonly kind: 'end-chunk'; readonly id: string; readonly sequence: number }
  /** Deletes an attempt's commit markers. */
  | { readonly kind: 'forget'; readonly id: string }
  | { readonly kind: 'restore'; readonly bucket: number; readonly marker: RestoreMarker };

/** The additional effects of a batch that is only a part of a transaction, a group or a restore. */
export interface ExtraEffects {
  readonly changes: readonly LockChange[];
  /** The revision of the written keys, equal in all shards. The shard's rises to at least this. */
  readonly keyRevision: Revision;
}

/** Makes the shard record the changes to some keys and prefixes until a log time. */
export interface WatchRegistration {
  readonly selectors: readonly string[];
  readonly expiresAt: EpochMs;
  /** The user that starts a watch. Absent for a renewal. */
  readonly user?: string | undefined;
}

/** The result of evaluating one request on the leader. Replicas apply it unconditionally. */
export interface WriteBatch {
  /** Null for the leader's own writes, such as expiry. */
  readonly requestId: RequestId | null;
  readonly replies: readonly BucketReply[];
  /** The shard's revision after this batch. A write raises it by one, or to `extra.keyRevision`. */
  readonly revision: Revision;
  readonly writes: readonly KeyWrite[];
  readonly clears: readonly DatabaseClear[];
  /**
   * Set if `clears` are a transaction's flush, to the same value in all its shards. They then hide only the
   * keys up to `extra.keyRevision`, since the transaction's own writes may have a revision below the shard's.
   */
  readonly flushId?: string | undefined;
  readonly extra?: ExtraEffects | undefined;
  readonly watch?: WatchRegistration | undefined;
  /**
   * Set for the batches of a commit. Their replies, whole strings and tree edits are in the intent, and
   * are not logged again. They are `omitted` in a decoded batch, until `IntentData` completes it.
   */
  readonly intentData?: 'included' | 'omitted' | undefined;
  /**
   * Likewise for a batch that applies a long command's chunk: the writes are those of the chunk, in the
   * same order. Their strings and tree edits are `omitted` until `withChunkData` completes the batch.
   */
  readonly chunk?: (ChunkId & { readonly data: 'included' | 'omitted' }) | undefined;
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
  /** Absorbs a frozen adjacent shard. Ignored unless this shard is prepared for that merge. */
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
 * The highest entry version this build can apply. A replica stops at an entry with a higher one. It is
 * also the version of new entries with writes, so writing a higher one needs a cluster version gate.
 */
export const ENTRY_VERSION = 10;

/** The lowest entry version this build can apply, and the version of every entry without writes. */
export const MIN_ENTRY_VERSION = 9;
