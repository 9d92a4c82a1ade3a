/**
 * Makes the replicas of a node: from what store and log hold of them, from the log alone (a crash
 * took the batch that was to bring their rows, or they never had any), or empty, because somebody
 * speaks to a replica that is not here yet.
 */
import { assert } from '../common/assert.js';
import { type GroupId, META_GROUP, type ReplicaId, ZERO_INDEX, ZERO_TERM } from '../common/ids.js';
import type { Prng } from '../common/prng.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import { toRaftMembers } from '../common/shard/members.js';
import type { StateMachine } from '../kv/types.js';
import type { RaftConfig } from '../raft/config.js';
import { createRaft } from '../raft/raw-node.js';
import type { ConfState, InitialState } from '../raft/types.js';
import type { RestoredGroup } from '../storage/wal/log.js';
import { Replica } from './replica/replica.js';
import type { ReplicaHost } from './replica/types.js';
import type { HostLimits, HostParts } from './types.js';

type Held = Pick<InitialState, 'hardState' | 'floor' | 'entries'>;

const NOTHING: Held = {
  hardState: { term: ZERO_TERM, vote: null, commit: ZERO_INDEX },
  floor: { index: ZERO_INDEX, term: ZERO_TERM },
  entries: [],
};
/** Who knows no members never campaigns; it votes, and acknowledges what its log can take. */
const NOBODY: ConfState = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

interface Named {
  readonly group: GroupId;
  readonly self: ReplicaId;
}

export class ReplicaFactory {
  readonly #parts: HostParts;
  readonly #host: ReplicaHost;
  readonly #random: Prng;

  constructor(parts: HostParts, host: ReplicaHost, random: Prng) {
    this.#parts = parts;
    this.#host = host;
    this.#random = random;
  }

  /** One the store has a descriptor of; `newborn`: its log was begun by this very start. */
  async stored(group: GroupId, newborn: boolean): Promise<Replica> {
    const { state, log, openMachine } = this.#parts;
    // As after a flush: a shard at rest has none to come, and its log would be copied on and on.
    const { index, term } = state.flushed(group);
    log.release(group, index, term);
    return this.living(group, await openMachine(group, state.shard(group)), newborn);
  }

  living(group: GroupId, machine: StateMachine, newborn: boolean): Replica {
    const { log } = this.#parts;
    const { descriptor } = machine.state;
    const held = log.held(group) ?? (newborn ? bornAt(descriptor) : undefined);
    assert(held !== undefined, `group ${group} has a descriptor but no log`);
    // A store that has lost what the log let go of long ago: its rows are rebuilt by a snapshot.
    const storeLost = descriptor.applied.index < held.floor.index;
    const restored: InitialState = {
      hardState: held.hardState,
      floor: held.floor,
      entries: held.entries,
      applied: storeLost ? held.floor.index : descriptor.applied.index,
      members: toRaftMembers(descriptor),
    };
    const replica = this.#make({ group, self: descriptor.replica }, restored, machine);
    if (descriptor.state === 'fenced' || storeLost) replica.fence();
    return replica;
  }

  /**
   * One that only the log knows. With a log of its own it goes on by that, and asks for its state;
   * without, it is as empty as it was.
   */
  logged({ group, replica: self, hardState, floor, entries }: RestoredGroup): Replica {
    const restored = { hardState, floor, entries, applied: floor.index, members: NOBODY };
    const replica = this.#make({ group, self }, restored, null);
    if (floor.index > ZERO_INDEX) replica.fence();
    return replica;
  }

  empty(group: GroupId, self: ReplicaId): Replica {
    const restored = { ...NOTHING, applied: ZERO_INDEX, members: NOBODY };
    return this.#make({ group, self }, restored, null);
  }

  #make({ group, self }: Named, restored: InitialState, machine: StateMachine | null): Replica {
    const { state, log, limits, trace } = this.#parts;
    const core = createRaft(
      raftConfig(limits, group, self),
      restored,
      this.#random,
      trace && ((event) => trace(group, event)),
    );
    return new Replica({
      group,
      self,
      core,
      machine,
      host: this.#host,
      limits,
      recentLog: (from, to, maxBytes) => log.recent(group, from, to, maxBytes),
      readLog: (from, to, maxBytes) => log.entries(group, from, to, maxBytes),
      saturated: () => state.saturated,
    });
  }
}

function raftConfig(limits: HostLimits, group: GroupId, self: ReplicaId): RaftConfig {
  const ticks = (ms: number): number => Math.max(1, Math.round(ms / limits.tickMs));
  return {
    self,
    electionTicks: ticks(limits.electionMs),
    heartbeatTicks: ticks(limits.heartbeatMs),
    preVote: true,
    checkQuorum: true,
    leaseTicks: limits.leaseReads ? ticks(limits.electionMs * 0.9) : 0,
    maxAppendBytes: limits.maxAppendBytes,
    maxInflightMessages: limits.maxInflightMessages,
    maxInflightBytes: limits.maxInflightBytes,
    maxUncommittedBytes: limits.maxUncommittedBytes,
    quiesceTicks: ticks(limits.quiesceMs),
    // What the catalogue decides others wait for: callers of a shard that merges, routers.
    commitBroadcast: group === META_GROUP ? 'at-once' : 'heartbeat',
    promoteLag: 1000,
  };
}

/** What the log of a group holds at its birth. */
function bornAt(descriptor: Descriptor): Held {
  const { index, term } = descriptor.applied;
  return { hardState: { term, vote: null, commit: index }, floor: { index, term }, entries: [] };
}
