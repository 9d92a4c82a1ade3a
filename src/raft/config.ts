/** A core's limits, checked against each other once, before anything else happens. */
import { assert } from '../common/assert.js';
import type { ReplicaId } from '../common/ids.js';

/** Limits of one group's core. Times in ticks, the rest in entries or bytes. */
export interface RaftConfig {
  readonly self: ReplicaId;
  /** Election timeout is drawn per term from [electionTicks, 2 × electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** 0 = lease reads are off; else a `lease` read is served while the lease holds (§6.4.1). */
  readonly leaseTicks: number;
  readonly maxAppendBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly maxUncommittedBytes: number;
  /** Idle ticks after which a group whose members agree goes to rest; 0 = never. */
  readonly quiesceTicks: number;
  /**
   * How a follower learns of a commit when no entries are on their way to it: `at-once` by a
   * message of its own (default), or by the next append or heartbeat, which costs a loaded cluster
   * a third less messages and a follower's state machine up to a heartbeat of lag. Reads never wait
   * for it: the answer to a read index brings the commit index.
   */
  readonly commitNews?: 'at-once' | 'heartbeat';
  /** A learner is caught up, and may be promoted, when at most this many entries behind. */
  readonly promoteLag: number;
}

export function mustBeSound(config: RaftConfig): void {
  const { heartbeatTicks, electionTicks, leaseTicks, quiesceTicks } = config;
  assert(heartbeatTicks >= 1, 'a heartbeat needs a tick');
  assert(electionTicks > heartbeatTicks, 'elections must be slower than heartbeats');
  assert(leaseTicks === 0 || leaseTicks >= 3, 'a lease of under 3 ticks never holds');
  assert(leaseTicks <= electionTicks, 'a lease must not outlive the silence before a campaign');
  assert(leaseTicks === 0 || config.checkQuorum, 'leases need check-quorum');
  assert(config.maxAppendBytes > 0, 'an append carries something');
  assert(config.maxInflightMessages >= 1, 'one message must be able to leave');
  assert(config.maxInflightBytes >= 1, 'one message must be able to leave');
  assert(config.maxUncommittedBytes >= 1, 'one proposal must be able to stay');
  assert(quiesceTicks === 0 || quiesceTicks > heartbeatTicks, 'rest comes after the last beat');
  assert(config.promoteLag >= 0, 'a lag is a number of entries');
}
