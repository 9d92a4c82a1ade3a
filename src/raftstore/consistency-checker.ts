/**
 * Detects silent divergence. Every replica reports a digest of its state at the same log index, and
 * the leader quarantines replicas that disagree with the majority of voters.
 */
import type { GroupId, LogIndex, ReplicaId } from '../common/ids.js';
import type { DigestReport } from './types.js';

export interface ReportedDigest {
  readonly index: LogIndex;
  readonly value: string;
}

interface Round {
  readonly index: LogIndex;
  readonly digests: Map<ReplicaId, string>;
  /** Replicas already returned as divergent in this round. */
  readonly flagged: Set<ReplicaId>;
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
      round = { index, digests: new Map(), flagged: new Set() };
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
      .filter(([replica, digest]) => digest !== majorityDigest && !round.flagged.has(replica))
      .map(([replica]) => replica);
    for (const replica of divergent) round.flagged.add(replica);
    return divergent;
  }

  forget(group: GroupId): void {
    this.#rounds.delete(group);
    this.#last.delete(group);
  }
}
