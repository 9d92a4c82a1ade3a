/** What a swarm is made of: its options, its replicas and their disks. */
import type { LogIndex, ReplicaId, Term } from '../../../src/common/ids.js';
import type { RaftConfig } from '../../../src/raft/config.js';
import type {
  ConfState,
  EntryId,
  EntryMeta,
  HardState,
  Message,
  Raft,
  Ready,
} from '../../../src/raft/types.js';

export interface SwarmOptions {
  readonly seed: number;
  readonly replicas: number;
  readonly steps: number;
  readonly voters?: readonly number[];
  /** Who is no founder knows nobody at first; else whom the group began with. */
  readonly strangers?: boolean;
  readonly config?: Partial<RaftConfig>;
  /** Chances in a thousand. */
  readonly drop?: number;
  readonly double?: number;
  readonly crash?: number;
  readonly changes?: boolean;
  readonly transfers?: boolean;
  readonly compaction?: boolean;
  /** Clocks run alike (needed for leases): every replica ticks once before any ticks again. */
  readonly lockstep?: boolean;
  /** A planted bug: nothing waits for the disk. */
  readonly impatient?: boolean;
}

export interface Disk {
  hardState: HardState;
  floor: EntryId;
  entries: EntryMeta[];
  /** The state machine as of its last flush. */
  applied: LogIndex;
  members: ConfState;
}

export interface Replica {
  readonly id: ReplicaId;
  readonly disk: Disk;
  raft: Raft | null;
  /** Mirror of the log in memory, from the floor on. */
  log: EntryMeta[];
  writing: Ready[];
  applied: LogIndex;
  members: ConfState;
  paused: ReplicaId[];
  /** Offered to this boot; if it crashes, the sender hears that its stream broke. */
  offered: Message[];
}

export const NONE = 0 as LogIndex;
export const key = (index: number, term: number): string => `${index}/${term}`;

export function check(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(`broken: ${what}`);
}

export interface Stats {
  commits: number;
  elections: number;
  crashes: number;
  reads: number;
  snapshots: number;
  changes: number;
  stalls: number;
}

export function firstMembers(options: SwarmOptions, id: ReplicaId): ConfState {
  const all = Array.from({ length: options.replicas }, (_, i) => i + 1);
  const founders = (options.voters ?? all) as ReplicaId[];
  return {
    voters: options.strangers && !founders.includes(id) ? [] : founders,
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
      floor: { index: NONE, term: 0 as Term },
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
