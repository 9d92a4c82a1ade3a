/** A request as it travels from a door to the shard that runs it. */
import type { Epoch, EpochMs } from './ids.js';

/**
 * A command of the catalogue with its arguments as byte strings, keys and option words included,
 * in the order of its row's grammar, which is not that of Redis: the Redis door translates.
 */
export interface Command {
  readonly code: number;
  /** 0 to 15 for users, PROBE_DATABASE for readiness probes. */
  readonly database: number;
  readonly args: readonly Uint8Array[];
}

/**
 * Who asks, so that a copy is known when it comes. `firstAttempt` is the time of the first try,
 * `mark` the lowest sequence its sender waited for then; both travel with every retry.
 */
export interface SessionStamp {
  /** 16 random bytes as a latin1 string. */
  readonly session: string;
  readonly sequence: number;
  readonly mark: number;
  readonly firstAttempt: EpochMs;
}

export type ReadMode =
  | { readonly kind: 'linearizable' }
  /** Exact too, but run on a replica that does not lead. */
  | { readonly kind: 'follower' }
  | { readonly kind: 'lease' }
  /** What a replica has applied, if a leader confirmed at most so long ago that this was all. */
  | { readonly kind: 'stale'; readonly maxStalenessMs: number };

/** What the replica that runs a read makes sure of before; where it runs is the router's matter. */
export type Assurance = Exclude<ReadMode, { readonly kind: 'follower' }>;

export const LINEARIZABLE = { kind: 'linearizable' } as const satisfies ReadMode;

/** A write bound for one shard. */
export interface ShardWrite {
  readonly command: Command;
  readonly stamp: SessionStamp;
  readonly rangeEpoch: Epoch;
}
