/**
 * Checks the Raft safety properties (paper, figure 3) and read linearizability during fuzzing.
 * Throws on a violation.
 */

import type { Raft, Ready } from '../../../src/raft/types.js';
import type { LogIndex, ReplicaId, Term } from '../../../src/shard/ids.js';
import { check, key, NONE, type Replica, type Stats } from './fuzzer-types.js';

export class SafetyChecker {
  readonly #replicas: readonly Replica[];
  readonly #stats: Stats;
  readonly #leaders = new Map<Term, ReplicaId>();
  readonly #votes = new Map<string, ReplicaId>();
  /** Term of each entry applied by any replica. */
  readonly #committed = new Map<LogIndex, Term>();
  /** The highest index that may have been acknowledged to a client. */
  #acknowledged = NONE;
  readonly #reads = new Map<number, LogIndex>();
  #nextRead = 1;

  constructor(replicas: readonly Replica[], stats: Stats) {
    this.#replicas = replicas;
    this.#stats = stats;
  }

  /** Registers a read, which must observe all writes acknowledged so far. */
  newRead(): number {
    const context = this.#nextRead++;
    this.#reads.set(context, this.#acknowledged);
    return context;
  }

  onLeaseRead({ index, term }: { index: LogIndex; term: Term }): void {
    check(term === Math.max(...this.#leaders.keys()), `no election during a lease of term ${term}`);
    this.#stats.readsUnderLease++;
    check(index >= this.#acknowledged, `lease read: ${index} is behind ${this.#acknowledged}`);
  }

  onApplied(index: LogIndex, term: Term): void {
    const known = this.#committed.get(index);
    check(known === undefined || known === term, `state machine safety at ${index}`);
    this.#committed.set(index, term);
    this.#stats.commits++;
  }

  /** A leader acknowledges a write to the client when it applies its own proposal. */
  onClientAck(raft: Raft, index: LogIndex, proposedIn: Term): void {
    const { role, term } = raft.status();
    const acknowledges = role === 'leader' && term === proposedIn;
    if (acknowledges && index > this.#acknowledged) this.#acknowledged = index;
  }

  onReady(replica: Replica, ready: Ready, leads: boolean): void {
    const { softState } = ready;
    if (softState?.role === 'leader' && leads) {
      const known = this.#leaders.get(softState.term);
      check((known ?? replica.id) === replica.id, `election safety in term ${softState.term}`);
      if (known === undefined) {
        this.#stats.elections++;
        this.#checkComplete(replica, ready);
      }
      this.#leaders.set(softState.term, replica.id);
    }
    for (const read of ready.reads) {
      const mustSee = this.#reads.get(read.context);
      check(mustSee !== undefined, 'a read is answered once');
      this.#reads.delete(read.context);
      if (read.outcome === 'lost') continue;
      this.#stats.reads++;
      check(read.index >= mustSee, `linearizable read: ${read.index} is behind ${mustSee}`);
    }
  }

  /** Leader completeness: a new leader has every committed entry. */
  #checkComplete(replica: Replica, ready: Ready): void {
    const log = new Map(replica.log.map((entry) => [entry.index, entry.term]));
    for (const entry of ready.entries) log.set(entry.index, entry.term);
    const { lastCompacted } = replica.raft!.status();
    for (const [index, term] of this.#committed) {
      if (index > lastCompacted.index)
        check(log.get(index) === term, `leader completeness at ${index}`);
    }
  }

  /** A committed entry must be durable on a quorum. */
  onLeaderCommit(replica: Replica, index: LogIndex, term: Term): void {
    const holds = (id: ReplicaId): boolean => {
      const { disk } = this.#replicas[id - 1]!;
      if (index <= disk.lastCompacted.index) return true;
      return disk.entries[index - disk.lastCompacted.index - 1]?.term === term;
    };
    const { voters, outgoing } = replica.raft!.status().members;
    for (const half of [voters, outgoing]) {
      const count = half.filter(holds).length;
      check(half.length === 0 || count * 2 > half.length, `durable on a majority: ${index}`);
    }
  }

  /** Persists a Ready to the replica's disk. */
  write(replica: Replica, ready: Ready): void {
    const { disk } = replica;
    if (ready.snapshot !== null) {
      const { lastCompacted, members, keepsAbove } = ready.snapshot;
      const held =
        disk.entries.find(({ index }) => index === lastCompacted.index)?.term ===
        lastCompacted.term;
      check(held || !keepsAbove, 'keepsAbove requires a log that matches the snapshot');
      disk.entries = keepsAbove
        ? disk.entries.filter(({ index }) => index > lastCompacted.index)
        : [];
      disk.lastCompacted = lastCompacted;
      disk.applied = lastCompacted.index;
      disk.members = members;
    }
    const first = ready.entries[0];
    if (first !== undefined) {
      const kept = disk.entries.filter(({ index }) => index < first.index);
      disk.entries = [
        ...kept,
        ...ready.entries.filter(({ index }) => index > disk.lastCompacted.index),
      ];
    }
    if (ready.hardState === null) return;
    const { term, vote, commit } = ready.hardState;
    check(term >= disk.hardState.term, 'the term on disk never falls');
    check(commit >= disk.hardState.commit, 'the commit index on disk never falls');
    disk.hardState = ready.hardState;
    if (vote === null) return;
    const name = key(replica.id, term);
    check((this.#votes.get(name) ?? vote) === vote, `one vote per term (${name})`);
    this.#votes.set(name, vote);
  }
}
