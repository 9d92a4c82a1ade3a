/**
 * The state machine as the replica sees it, and the rows as the commands see them.
 *
 * Two halves meet here. `machine/store/` keeps rows: key layout, header codec, overlay, flush,
 * snapshots, digests (it implements `NodeState` and `ShardState`). `machine/apply/` and
 * `machine/commands/` decide what an entry does to them (they implement `Machine`). Everything
 * between `load` and the end of `apply` is synchronous and deterministic.
 */
import type { EpochMs, LogIndex, MonoMs, Term } from '../common/ids.js';
import type { Reply } from '../common/reply.js';
import type { Command } from '../common/request.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import type { AppliedMerge } from '../common/shard/merge.js';
import type { EntryKind } from '../raft/types.js';
import type { EntryPayload } from '../rpc/codec/entry/types.js';
import type { ShardState } from '../storage/store/types.js';
import type { Sessions } from './sessions/sessions.js';

export interface CommittedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly bytes: Uint8Array;
  /** Already decoded on the leader that made it. */
  readonly payload?: EntryPayload;
}

/** What one command of an entry came to. */
export type Outcome =
  | { readonly kind: 'reply'; readonly reply: Reply }
  /**
   * The key has left the range, or there was no time left in the entry: nothing changed, no session
   * record, to be asked again.
   */
  | { readonly kind: 'moved' }
  /** Below its session's mark: a late copy of what is settled. */
  | { readonly kind: 'settled' }
  /** Older than the horizon: refused, never run. */
  | { readonly kind: 'expired' }
  /** Effects that no longer fit what they read. */
  | { readonly kind: 'conflict' };

/** What applying a split has come to on one node. */
export interface AppliedSplit {
  readonly child: Descriptor;
  /** The child's, as of this entry; null: its state was here already, or must not be. */
  readonly machine: Machine | null;
}

export interface AppliedEntry {
  /** One per command of the entry; one for effects; none for time, expire, digest, config. */
  readonly outcomes: readonly Outcome[];
  /** Of a digest entry: this replica's digest at its index. */
  readonly digest?: string;
  /** Of a split that was not void. */
  readonly split?: AppliedSplit;
  /** Of a takeover that was not void. */
  readonly merge?: AppliedMerge;
  /** Of a meta entry: one reply per command. */
  readonly meta?: readonly Uint8Array[];
  readonly payload: EntryPayload | null;
}

/** Deterministic apply and local reads of one replica. */
export interface Machine {
  readonly state: ShardState;
  readonly sessions: Sessions;
  readonly clusterTime: EpochMs;
  /** Undefined: ready to apply now. */
  prefetch(entry: CommittedEntry): Promise<void> | undefined;
  apply(entry: CommittedEntry): AppliedEntry;
  /**
   * Runs a read on the state as of now (its read index is applied). `now` is the cluster clock: a
   * passed deadline that the log does not know yet answers 'needs-time', and the replica proposes a
   * time entry, waits and asks again with `settled` true (then applied cluster time decides).
   */
  read(
    command: Command,
    now: EpochMs,
    settled: boolean,
    deadline?: MonoMs,
  ): ReadResult | Promise<ReadResult>;
  /** Expiry the leader should propose now, at most `count`. */
  due(now: EpochMs, count: number): Promise<EntryPayload | null>;
}

export type ReadResult =
  | { readonly kind: 'reply'; readonly reply: Reply }
  | { readonly kind: 'needs-time' }
  | { readonly kind: 'moved' };

/** The state machine of the meta group, handed in: its catalogue is no business here. */
export interface MetaRunner {
  /** Deterministic: its only inputs are the command, the context and rows of table `m`. */
  apply(command: Uint8Array, context: MetaContext): Uint8Array;
}

export interface MetaContext {
  /** Cluster time as of this entry. */
  readonly time: EpochMs;
  readonly index: LogIndex;
  readonly state: ShardState;
}
