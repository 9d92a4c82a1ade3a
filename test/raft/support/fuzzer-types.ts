/** Options and simulated replica state of the Raft fuzzer. */

import type {
  ConfState,
  EntryId,
  EntryMeta,
  HardState,
  Message,
  Raft,
  RaftConfig,
  Ready,
} from '../../../src/raft/types.js';
import type { LogIndex, ReplicaId, Term } from '../../../src/shard/ids.js';

export interface FuzzerOptions {
  readonly seed: number;
  readonly replicas: number;
  readonly steps: number;
  readonly voters?: readonly number[];
  /** Joining replicas start with an empty configuration instead of the bootstrap one. */
  readonly joinUninitialized?: boolean;
  readonly config?: Partial<RaftConfig>;
  /** Fault probabilities, per thousand. */
  readonly drop?: number;
  readonly duplicate?: number;
  readonly crash?: number;
  readonly changes?: boolean;
  readonly handovers?: boolean;
  readonly transfers?: boolean;
  readonly compaction?: boolean;
  /** Enables leader leases that last this many steps. */
  readonly leaseSteps?: number;
  /** Injects a bug: Readys are reported durable before they are written. */
  readonly skipDurabilityWait?: boolean;
}

export interface Disk {
  hardState: HardState;
  lastCompacted: EntryId;
  entries: EntryMeta[];
  /** The state machine as of its last flush. */
  applied: LogIndex;
  members: ConfState;
}

export interface Replica {
  readonly id: ReplicaId;
  readonly disk: Disk;
  raft: Raft | null;
  /** Mirror of the log in memory, from the compaction point on. */
  log: EntryMeta[];
  writing: Ready[];
  applied: LogIndex;
  members: ConfState;
  paused: ReplicaId[];
  /** Snapshots received since the last restart. A crash reports them to the sender as failed. */
  offered: Message[];
}

export const NONE = 0 as LogIndex;
export const key = (index: number, term: number): string => `${index}/${term}`;

export function check(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new Error(`invariant violated: ${invariant}`);
}

export interface Stats {
  commits: number;
  elections: number;
  crashes: number;
  reads: number;
  readsUnderLease: number;
  snapshots: number;
  changes: number;
  stalls: number;
}

export function initialMembers(options: FuzzerOptions, id: ReplicaId): ConfState {
  const all = Array.from({ length: options.replicas }, (_, i) => i + 1);
  const bootstrapVoters = (options.voters ?? all) as ReplicaId[];
  return {
    voters: options.joinUninitialized && !bootstrapVoters.includes(id) ? [] : bootstrapVoters,
    outgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
}

export function newReplica(id: ReplicaId, members: ConfState): Replica {
  return {
    id,
    disk: {
      hardState: { term: 0 as Term, vote: null, commit: NONE },
      lastCompacted: { index: NONE, term: 0 as Term },
      entries: [],
      applied: NONE,
      members,
    },
    raft: null,
    log: [],
    writing: [],
    applied: NONE,
    members,
    paused: [],
    offered: [],
  };
}
