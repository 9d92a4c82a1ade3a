/**
 * Constructs replicas from the store and the WAL, from the WAL alone (their data was never flushed
 * or never received), or uninitialized.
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
/** A replica with an empty configuration never campaigns, but it votes and acknowledges appends. */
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

  /**
   * Opens a replica that has a descriptor in the store.
   *
   * @param isBootstrap - Whether its log was created during this start.
   */
  async stored(group: GroupId, newborn: boolean): Promise<Replica> {
    const { state, log, openMachine } = this.#parts;
    // Release flushed entries now. An idle shard never flushes again, so the WAL would keep
    // rewriting them.
    const { index, term } = state.flushed(group);
    log.release(group, index, term);
    return this.living(group, await openMachine(group, state.shard(group)), newborn);
  }

  living(group: GroupId, machine: StateMachine, newborn: boolean): Replica {
    const { log } = this.#parts;
    const { descriptor } = machine.state;
    const held = log.held(group) ?? (newborn ? bornAt(descriptor) : undefined);
    assert(held !== undefined, `group ${group} has a descriptor but no log`);
    // The store has lost entries that the log has already compacted. Only a snapshot can repair
    // that.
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
   * Opens a replica found only in the WAL. If its log has been initialized, it is quarantined so
   * that it requests a snapshot. Otherwise it stays uninitialized.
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
    // Broadcast metadata commits immediately, since routers and merges wait for them.
    commitBroadcast: group === META_GROUP ? 'at-once' : 'heartbeat',
    promoteLag: 1000,
  };
}

function bornAt(descriptor: Descriptor): Held {
  const { index, term } = descriptor.applied;
  return { hardState: { term, vote: null, commit: index }, floor: { index, term }, entries: [] };
}
