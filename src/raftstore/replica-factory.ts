/**
 * Constructs replicas from the store and the WAL, from the WAL alone (their data was never flushed
 * or never received), or uninitialized.
 */

import { assert } from '../common/assert.js';
import { createPrng, type Prng } from '../common/prng.js';
import type { StateMachine } from '../kv/state-machine.js';
import { createRaft } from '../raft/raw-node.js';
import type { ConfState, EntryId, InitialState, RaftConfig } from '../raft/types.js';
import { type GroupId, META_GROUP, type ReplicaId, ZERO_INDEX, ZERO_TERM } from '../shard/ids.js';
import { toRaftMembers } from '../shard/members.js';
import type { RestoredGroup } from '../storage/wal/log.js';
import { MAX_ENTRIES_AT_ONCE } from './replica/entry-cache.js';
import { Replica } from './replica/replica.js';
import type { ReplicaContext } from './replica/types.js';
import type { RaftStoreLimits } from './types.js';
import type { VotePromises } from './vote-promises.js';

type LogState = Pick<InitialState, 'hardState' | 'lastCompacted' | 'entries'>;

/** A log without entries, which continues after a committed entry. */
const emptyLog = ({ index, term }: EntryId): LogState => ({
  hardState: { term, vote: null, commit: index },
  lastCompacted: { index, term },
  entries: [],
});

/** A replica with an empty configuration never campaigns, but it votes and acknowledges appends. */
const NO_MEMBERS: ConfState = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

export class ReplicaFactory {
  readonly #context: ReplicaContext;
  readonly #promises: VotePromises;
  readonly #random: Prng;

  constructor(context: ReplicaContext, promises: VotePromises) {
    this.#promises = promises;
    this.#context = context;
    this.#random = createPrng(context.seed);
  }

  /**
   * Opens a replica that has a descriptor in the store.
   *
   * @param isBootstrap - Whether its log was created during this start.
   */
  async fromStore(group: GroupId, isBootstrap: boolean): Promise<Replica> {
    const { store, wal, openStateMachine } = this.#context;
    // Release flushed entries now. An idle shard never flushes again, so the WAL would keep
    // rewriting them.
    wal.release(group, store.flushed(group).index);
    const stateMachine = await openStateMachine(group, store.shard(group));
    return this.fromStateMachine(group, stateMachine, isBootstrap);
  }

  fromStateMachine(group: GroupId, stateMachine: StateMachine, isBootstrap: boolean): Replica {
    const { wal } = this.#context;
    const { descriptor } = stateMachine.state;
    const logState =
      wal.groupState(group) ?? (isBootstrap ? emptyLog(descriptor.applied) : undefined);
    assert(logState !== undefined, `group ${group} has a descriptor but no log`);
    // The store has lost entries that the log has already compacted. Only a snapshot can repair
    // that.
    const storeLost = descriptor.applied.index < logState.lastCompacted.index;
    const applied = storeLost ? logState.lastCompacted.index : descriptor.applied.index;
    const restored = { ...logState, applied, members: toRaftMembers(descriptor) };
    const replica = this.#create(group, descriptor.replica, restored, stateMachine);
    if (descriptor.state === 'quarantined' || storeLost) replica.quarantine();
    return replica;
  }

  /**
   * Opens a replica found only in the WAL. If its log has been initialized, it is quarantined so
   * that it requests a snapshot. Otherwise it stays uninitialized.
   */
  fromWal(log: RestoredGroup): Replica {
    const { group, replica: self, lastCompacted } = log;
    const restored = { ...log, applied: lastCompacted.index, members: NO_MEMBERS };
    const replica = this.#create(group, self, restored, null);
    if (lastCompacted.index > ZERO_INDEX) replica.quarantine();
    return replica;
  }

  uninitialized(group: GroupId, self: ReplicaId): Replica {
    const log = emptyLog({ index: ZERO_INDEX, term: ZERO_TERM });
    const restored = { ...log, applied: ZERO_INDEX, members: NO_MEMBERS };
    return this.#create(group, self, restored, null);
  }

  #create(
    group: GroupId,
    self: ReplicaId,
    restored: InitialState,
    stateMachine: StateMachine | null,
  ): Replica {
    const { limits, trace } = this.#context;
    const isVoteWithheld = (): boolean => this.#promises.holds(group);
    const config = { ...raftConfig(limits, group, self), isVoteWithheld };
    const raft = createRaft(config, restored, this.#random, trace && ((it) => trace(group, it)));
    return new Replica(this.#context, group, self, raft, stateMachine);
  }
}

function raftConfig(limits: RaftStoreLimits, group: GroupId, self: ReplicaId): RaftConfig {
  const ticks = (ms: number): number => Math.max(1, Math.round(ms / limits.tickMs));
  return {
    self,
    electionTicks: ticks(limits.electionMs),
    heartbeatTicks: ticks(limits.heartbeatMs),
    preVote: true,
    checkQuorum: true,
    maxAppendBytes: limits.maxAppendBytes,
    maxAppendEntries: MAX_ENTRIES_AT_ONCE,
    maxInflightMessages: limits.maxInflightMessages,
    maxInflightBytes: limits.maxInflightBytes,
    maxUncommittedBytes: limits.maxUncommittedBytes,
    quiesceTicks: ticks(limits.quiesceMs),
    // Broadcast metadata commits immediately, since routers and merges wait for them.
    commitBroadcast: group === META_GROUP ? 'immediate' : 'heartbeat',
    promoteLag: 1000,
  };
}
