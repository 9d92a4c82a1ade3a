/** Payloads of Raft log entries. See `codec.ts` for the encoding. */
import type { EpochMs, NodeId, ReplicaId, Revision, Term } from '../../../common/ids.js';
import type { Reply } from '../../../common/reply.js';
import type { RequestId, ShardWrite } from '../../../common/request.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../../common/shard/merge.js';
import type { SplitRequest } from '../../../common/shard/split.js';
import type { ConfChange } from '../../../raft/types.js';

/** An expired key to delete. Ignored if the key's expiry has changed by the time it is applied. */
export interface ExpiredKey {
  readonly database: number;
  readonly key: Uint8Array;
  readonly expiresAt: EpochMs;
}

/** Expired fields of one hash. A field is ignored if its expiry has changed. */
export interface ExpiredFields {
  readonly database: number;
  readonly key: Uint8Array;
  /** Collection generation of the hash when it was scanned. */
  readonly generation: number;
  /** Revision at which a field expiry was last set, as of the scan. */
  readonly expiryRevision: Revision;
  /** Lower bound on the expiry of the remaining fields, or null if none expires. */
  readonly next: EpochMs | null;
  readonly fields: readonly { readonly field: Uint8Array; readonly expiresAt: EpochMs }[];
}

/** A write produced by evaluating a command. A null `value` deletes the key. */
export interface Effect {
  readonly database: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly expiresAt: EpochMs | null;
}

export type EntryPayload =
  /** Commands batched in one event-loop iteration: at most 256 commands or 256 KiB. */
  | {
      readonly kind: 'commands';
      readonly timestamp: EpochMs;
      readonly commands: readonly ShardWrite[];
      /** The apply version to execute the commands with. Defaults to `MIN_ENTRY_VERSION`. */
      readonly applyVersion?: number;
    }
  /** Advances log time, on behalf of a read that found an expired key. */
  | { readonly kind: 'time'; readonly timestamp: EpochMs }
  | {
      readonly kind: 'expire';
      readonly timestamp: EpochMs;
      readonly expired: readonly ExpiredKey[];
    }
  | {
      readonly kind: 'expireFields';
      readonly timestamp: EpochMs;
      readonly hashes: readonly ExpiredFields[];
    }
  /**
   * Writes evaluated on the leader. Rejected as a conflict if a read revision or the term has
   * changed.
   */
  | {
      readonly kind: 'effects';
      readonly timestamp: EpochMs;
      readonly proposerTerm: Term;
      readonly requestId: RequestId;
      readonly reads: readonly {
        readonly database: number;
        readonly key: Uint8Array;
        readonly revision: Revision;
      }[];
      readonly effects: readonly Effect[];
      readonly reply: Reply;
    }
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
export const ENTRY_VERSION = 2;

/** The oldest apply version that this build supports. */
export const MIN_ENTRY_VERSION = 2;
