/** Requests as passed from an API server to the shard that executes them. */
import type { EpochMs } from './ids.js';
import type { BucketRange } from './shard/descriptor.js';

/** A command from the command table, with its arguments. */
export interface Command {
  /** Lowercase. A subcommand is joined to its container: `object|encoding`. */
  readonly name: string;
  /** Database number: 0 to 15 for clients, or `PROBE_DATABASE`. */
  readonly database: number;
  /** The arguments after the name, in Redis's grammar. */
  readonly args: readonly Uint8Array[];
  /** Set by the router on a keyspace-wide command: the buckets that one shard must cover. */
  readonly buckets?: BucketRange;
}

/** Identifies a write for deduplication. Every retry carries the same values. */
export interface RequestId {
  /** 16 random bytes as a latin1 string. */
  readonly session: string;
  readonly sequence: number;
  /** Lowest sequence number the client was still waiting for at the first attempt. */
  readonly ackWatermark: number;
  /** Time of the first attempt. */
  readonly firstAttemptAt: EpochMs;
}

/**
 * Consistency level of a read.
 *
 * - `linearizable`: sees every acknowledged write; confirmed with a quorum (ReadIndex).
 * - `follower`: also linearizable, but served by a follower.
 * - `lease`: skips the quorum check while the leader's lease is valid. Assumes bounded clock drift.
 * - `stale`: may miss writes acknowledged in the last `maxStalenessMs` milliseconds.
 *
 * @see Raft dissertation, section 6.4
 */
export type ReadMode =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'follower' }
  | { readonly kind: 'lease' }
  | { readonly kind: 'stale'; readonly maxStalenessMs: number };

/** The guarantee a replica enforces for a read. `follower` only affects routing. */
export type ReadConsistency = Exclude<ReadMode, { readonly kind: 'follower' }>;

export const LINEARIZABLE = { kind: 'linearizable' } as const satisfies ReadMode;

/** A write addressed to one shard. */
export interface ShardWrite {
  readonly command: Command;
  readonly requestId: RequestId;
}
