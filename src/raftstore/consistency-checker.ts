/**
 * Detects silent divergence. Every replica reports a digest of its state at the same log index, and
 * the leader quarantines replicas that disagree with the majority of voters.
 */

import type { MonoMs } from '../common/time.js';
import type { GroupId, LogIndex, ReplicaId } from '../shard/ids.js';
import type { RaftStoreContext } from './context.js';
import type { Quarantine } from './quarantine.js';
import type { DigestReport } from './types.js';

export interface ReportedDigest {
  readonly index: LogIndex;
  readonly value: string;
}

interface Round {
  readonly index: LogIndex;
  readonly digests: Map<ReplicaId, string>;
  /** Replicas already returned as divergent in this round. */
  readonly reportedDivergent: Set<ReplicaId>;
}

export class DigestTracker {
  readonly #rounds = new Map<GroupId, Round>();
  readonly #last = new Map<GroupId, Map<ReplicaId, ReportedDigest>>();

  /** Returns the replica's most recently reported digest. */
  latest(group: GroupId, replica: ReplicaId): ReportedDigest | null {
    return this.#last.get(group)?.get(replica) ?? null;
  }

  /**
   * Records a report and returns the replicas newly found to disagree with a majority of `voters`
   * at the same index. Returns none until a majority agrees.
   */
  onReport(report: DigestReport, voters: readonly ReplicaId[]): readonly ReplicaId[] {
    const { group, replica, index, digest } = report;
    const last = this.#last.get(group) ?? new Map<ReplicaId, ReportedDigest>();
    this.#last.set(group, last);
    if ((last.get(replica)?.index ?? 0) <= index) last.set(replica, { index, value: digest });

    let round = this.#rounds.get(group);
    if (round === undefined || index > round.index) {
      round = { index, digests: new Map(), reportedDivergent: new Set() };
      this.#rounds.set(group, round);
    }
    if (index < round.index) return [];
    round.digests.set(replica, digest);
    return this.#findDivergent(round, voters);
  }

  #findDivergent(round: Round, voters: readonly ReplicaId[]): ReplicaId[] {
    const counts = new Map<string, number>();
    for (const voter of voters) {
      const digest = round.digests.get(voter);
      if (digest !== undefined) counts.set(digest, (counts.get(digest) ?? 0) + 1);
    }
    const majorityDigest = [...counts].find(([, count]) => count * 2 > voters.length)?.[0];
    if (majorityDigest === undefined) return [];
    const divergent = [...round.digests.entries()]
      .filter(
        ([replica, digest]) => digest !== majorityDigest && !round.reportedDivergent.has(replica),
      )
      .map(([replica]) => replica);
    for (const replica of divergent) round.reportedDivergent.add(replica);
    return divergent;
  }
}

export class ConsistencyChecker {
  readonly #context: RaftStoreContext;
  readonly #quarantine: Quarantine;
  readonly digests = new DigestTracker();
  readonly #lastCheckedIndex = new Map<GroupId, LogIndex>();
  #nextCheckAt: MonoMs;

  constructor(context: RaftStoreContext, quarantine: Quarantine) {
    this.#context = context;
    this.#quarantine = quarantine;
    this.#nextCheckAt = (context.clock.monotonic() + context.limits.digestIntervalMs) as MonoMs;
  }

  onTick(now: MonoMs): void {
    if (now < this.#nextCheckAt) return;
    this.#nextCheckAt = (now + this.#context.limits.digestIntervalMs) as MonoMs;
    for (const [group, replica] of this.#context.replicas) {
      if (!replica.isLeader) continue;
      const { applied } = replica;
      if (applied <= (this.#lastCheckedIndex.get(group) ?? 0)) continue;
      // Count the digest entry itself, so that an idle group is not checked again.
      this.#lastCheckedIndex.set(group, (applied + 1) as LogIndex);
      replica.proposeInternal({ kind: 'digest', timestamp: this.#context.clusterClock.now() });
    }
  }

  /**
   * Records a local replica's digest and reports it to the leader.
   *
   * @param index - Log index at which the digest was computed.
   */
  onLocalDigest(group: GroupId, index: LogIndex, digest: string): void {
    const replica = this.#context.replicas.get(group);
    if (replica === undefined) return;
    const report: DigestReport = { group, replica: replica.self, index, digest };
    this.onDigestReport(report);
    const leader = this.#context.leaders.get(group);
    if (leader !== null && leader !== this.#context.node)
      this.#context.peers.reportDigest(leader, report);
  }

  onDigestReport(report: DigestReport): void {
    const replica = this.#context.replicas.get(report.group);
    if (replica === undefined || replica.stateMachine === null) return;
    const voters = replica.descriptor.members.filter(({ role }) => role === 'voter');
    const voterIds = voters.map((voter) => voter.replica);
    const divergent = this.digests.onReport(report, voterIds);
    if (!replica.isLeader) return;
    const { group, index } = report;
    const reason = `its digest at index ${index} differs from the majority's`;
    for (const other of divergent) {
      const node = replica.nodeForReplica(other);
      if (other === replica.self) this.#quarantine.add(group, reason);
      else if (node !== null)
        this.#context.peers.quarantine(node, { group, replica: other, reason });
    }
  }
}
