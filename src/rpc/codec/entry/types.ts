/** What an entry of a group's log carries. Each has a kind and a rule version; see `codec.ts`. */
import type { EpochMs, NodeId, ReplicaId, Revision, Term } from '../../../common/ids.js';
import type { Reply } from '../../../common/reply.js';
import type { RequestId, ShardWrite } from '../../../common/request.js';
import type { CommitMergeRequest, MergeStepRequest } from '../../../common/shard/merge.js';
import type { SplitRequest } from '../../../common/shard/split.js';
import type { ConfChange } from '../../../raft/types.js';

/** A key that has come due, void unless this deadline still stands. */
export interface Due {
  readonly database: number;
  readonly key: Uint8Array;
  readonly deadline: EpochMs;
}

/** Fields of one hash that have come due; each void unless its deadline still stands. */
export interface DueFields {
  readonly database: number;
  readonly key: Uint8Array;
  /** Of the hash that was looked at. */
  readonly generation: number;
  /** When a field of it had last got a deadline. */
  readonly seen: Revision;
  /** Of those that stay none is due before; null: none has a deadline. */
  readonly next: EpochMs | null;
  readonly fields: readonly { readonly field: Uint8Array; readonly deadline: EpochMs }[];
}

/** One row an evaluated command wants written; `value` null deletes the key. */
export interface Effect {
  readonly database: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly deadline: EpochMs | null;
}

export type EntryPayload =
  /** What one turn proposed: at most 256 commands or 256 KiB. */
  | {
      readonly kind: 'commands';
      readonly stamp: EpochMs;
      readonly commands: readonly ShardWrite[];
      /** The rule version they run by; left out: 1. */
      readonly rules?: number;
    }
  /** Only advances cluster time, for reads that met a passed deadline. */
  | { readonly kind: 'time'; readonly stamp: EpochMs }
  | { readonly kind: 'expire'; readonly stamp: EpochMs; readonly due: readonly Due[] }
  | {
      readonly kind: 'expireFields';
      readonly stamp: EpochMs;
      readonly hashes: readonly DueFields[];
    }
  /** Evaluated on the leader; dropped (`conflict`) if a revision differs or the term is another. */
  | {
      readonly kind: 'effects';
      readonly stamp: EpochMs;
      readonly proposer: Term;
      readonly session: RequestId;
      readonly reads: readonly {
        readonly database: number;
        readonly key: Uint8Array;
        readonly revision: Revision;
      }[];
      readonly effects: readonly Effect[];
      readonly reply: Reply;
    }
  /** Every replica tells the leader its digest at this index. */
  | { readonly kind: 'digest'; readonly stamp: EpochMs }
  | {
      readonly kind: 'config';
      readonly change: ConfChange;
      /** Where new replicas live; their ReplicaIds come from the descriptor's counter. */
      readonly placed: readonly { readonly replica: ReplicaId; readonly node: NodeId }[];
    }
  /** Buckets leave for a new shard on the same nodes; void unless both epochs still stand. */
  | { readonly kind: 'split'; readonly stamp: EpochMs; readonly order: SplitRequest }
  /** A merge binds a shard, or lets it go. */
  | { readonly kind: 'pact'; readonly stamp: EpochMs; readonly order: MergeStepRequest }
  /** The buckets of a frozen neighbour come; void unless this shard is held for it. */
  | { readonly kind: 'takeover'; readonly stamp: EpochMs; readonly order: CommitMergeRequest }
  /** Commands of the meta group's catalogue, in meta's own encoding. */
  | { readonly kind: 'meta'; readonly stamp: EpochMs; readonly commands: readonly Uint8Array[] };

/**
 * The newest rule version this build knows; a replica stops at an entry of a newer one. Each is
 * written only when the cluster's version, which has the same number, says that every node knows
 * it. 1: the first. 2: RENAME and MOVE take a collection over where they can, instead of copying
 * it.
 */
export const ENTRY_VERSION = 2;

/** The oldest apply version that this build supports. */
export const MIN_ENTRY_VERSION = 2;
