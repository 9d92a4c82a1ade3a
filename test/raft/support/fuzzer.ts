/**
 * Seeded fuzzer for one Raft group. It drops, duplicates and reorders messages, delays writes and
 * crashes replicas, checking safety at every step.
 */

import { createPrng, type Prng } from '../../../src/common/prng.js';
import { describeMessage } from '../../../src/raft/describe.js';
import { createRaft } from '../../../src/raft/raw-node.js';
import type {
  ConfChange,
  ConfChangeSingle,
  ConfState,
  LogOffer,
  Message,
  Raft,
  Ready,
} from '../../../src/raft/types.js';
import type { LogIndex, ReplicaId, Term } from '../../../src/shard/ids.js';
import { SafetyChecker } from './fuzzer-checker.js';
import { Leases } from './fuzzer-leases.js';
import {
  check,
  type FuzzerOptions,
  initialMembers,
  key,
  newReplica,
  type Replica,
  type Stats,
} from './fuzzer-types.js';

export class Fuzzer {
  readonly random: Prng;
  readonly replicas: Replica[];
  readonly options: FuzzerOptions;
  readonly stats: Stats = {
    commits: 0,
    elections: 0,
    crashes: 0,
    reads: 0,
    readsUnderLease: 0,
    snapshots: 0,
    changes: 0,
    stalls: 0,
  };
  /** How often a replica has taken entries from an offer. */
  adoptions = 0;
  #offers: LogOffer[] = [];
  #network: Message[] = [];
  readonly #checker: SafetyChecker;
  #changes = new Map<string, ConfChange>();
  #cut = new Set<string>();
  #faultsDisabled = false;
  readonly #leases: Leases;

  constructor(options: FuzzerOptions) {
    this.options = options;
    this.random = createPrng(options.seed);
    this.#leases = new Leases(options.leaseSteps ?? 0);
    const ids = Array.from({ length: options.replicas }, (_, i) => (i + 1) as ReplicaId);
    this.replicas = ids.map((id) => newReplica(id, initialMembers(options, id)));
    this.#checker = new SafetyChecker(this.replicas, this.stats);
    for (const replica of this.replicas) this.#start(replica);
  }

  /** Injects faults, then heals and checks that a proposal reaches every member. */
  run(): void {
    for (let i = 0; i < this.options.steps; i++) this.#chaos();
    this.#heal();
  }

  #start(replica: Replica): void {
    const { disk } = replica;
    replica.applied = disk.applied;
    replica.members = disk.members;
    replica.log = [...disk.entries];
    replica.writing = [];
    replica.paused = [];
    replica.offered = [];
    const raft = createRaft(
      {
        self: replica.id,
        electionTicks: 10,
        heartbeatTicks: 2,
        preVote: true,
        checkQuorum: true,
        isVoteWithheld: () => this.#leases.isVoteWithheld(replica.id),
        maxAppendBytes: 64,
        maxInflightMessages: 4,
        maxInflightBytes: 256,
        maxUncommittedBytes: 400,
        quiesceTicks: 0,
        promoteLag: 10,
        commitBroadcast: this.options.seed % 2 === 0 ? 'heartbeat' : 'immediate',
        ...this.options.config,
      },
      { ...disk, members: disk.members, entries: disk.entries },
      createPrng(this.random.below(2 ** 31)),
      (event) => {
        if (event.kind === 'commit' && replica.raft?.status().role === 'leader') {
          this.#checker.onLeaderCommit(replica, event.index, event.term);
        }
      },
    );
    replica.raft = raft;
  }

  #roll(perThousand: number): boolean {
    return !this.#faultsDisabled && this.random.below(1000) < perThousand;
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.random.below(list.length)]!;
  }

  #chaos(): void {
    const { options } = this;
    this.#advanceLeases();
    if (this.#roll(3)) {
      this.#cut.clear();
      if (this.#roll(700)) {
        for (let i = this.random.below(4); i >= 0; i--) {
          this.#cut.add(`${this.#pick(this.replicas).id}>${this.#pick(this.replicas).id}`);
        }
      }
    }
    const replica = this.#pick(this.replicas);
    if (replica.raft === null) {
      if (this.#roll(100)) this.#start(replica);
      return;
    }
    if (this.#roll(options.crash ?? 3)) {
      this.#crash(replica);
      return;
    }
    if (options.handovers && this.#roll(100)) this.#handOver(replica.raft);
    this.#act(replica, replica.raft);
  }

  /** Offers are late, repeated, and go to any replica. */
  #handOver(raft: Raft): void {
    if (this.#roll(100)) raft.setMayLead(this.#roll(600));
    const offer = this.#pick(this.replicas).raft?.offerLog(raft.status().commit);
    if (offer) this.#offers = [...this.#offers.slice(-8), offer];
    if (this.#offers.length > 0 && raft.adoptLog(this.#pick(this.#offers)) !== null)
      this.adoptions++;
  }

  #act(replica: Replica, raft: Raft): void {
    switch (this.random.below(9)) {
      case 0:
        raft.tick();
        return;
      case 1:
      case 2:
        this.#deliver();
        return;
      case 3:
        this.#takeReady(replica, raft);
        return;
      case 4:
      case 5:
        this.#complete(replica, raft);
        return;
      case 6: {
        const sizes = Array.from({ length: 1 + this.random.below(3) }, () => this.random.below(40));
        if (this.#roll(400)) raft.propose(sizes);
        return;
      }
      case 7:
        this.#read(raft);
        return;
      default:
        this.#rareAction(replica, raft);
    }
  }

  #rareAction(replica: Replica, raft: Raft): void {
    const other = this.#pick(this.replicas).id;
    switch (this.random.below(10)) {
      case 0:
        if (this.options.transfers && this.#roll(100)) raft.transferLeader(other);
        return;
      case 1:
        if (this.options.changes && this.#roll(300)) this.#change(raft);
        return;
      case 2:
        if (this.#roll(200)) raft.connectionLost();
        else if (this.#roll(100)) raft.wake();
        return;
      case 3:
        if (this.#roll(100)) raft.setLeaderConnected(this.random.below(2) === 0);
        return;
      case 4:
        if (this.#roll(50)) raft.setMayLead(this.random.below(3) > 0);
        return;
      case 5:
        raft.reportUnreachable(other);
        return;
      case 6:
        if (this.#roll(200)) {
          raft.pauseAppends(other);
          replica.paused.push(other);
        }
        return;
      case 7:
        for (const paused of replica.paused) raft.resumeAppends(paused);
        replica.paused = [];
        return;
      default:
        if (this.options.compaction && this.#roll(300)) this.#flush(replica, raft);
    }
  }

  #change(raft: Raft): void {
    const steps: ConfChangeSingle[] = [];
    for (let i = this.random.below(3); i >= 0; i--) {
      const op = this.#pick(['add-voter', 'add-learner', 'remove'] as const);
      const { id } = this.#pick(this.replicas);
      if (!steps.some(({ replica }) => replica === id)) steps.push({ op, replica: id });
    }
    const change: ConfChange =
      this.random.below(5) === 0
        ? { kind: 'leave' }
        : { kind: 'change', steps, autoLeave: this.random.below(3) > 0 };
    const proposal = raft.proposeConfChange(change, 8);
    if (proposal.ok) this.#changes.set(key(proposal.index, proposal.term), change);
  }

  #advanceLeases(): void {
    this.#leases.now++;
    for (const { raft } of this.replicas) {
      const commit = raft?.leaseIndex();
      if (commit && this.#leases.isHeld(commit.term)) this.#checker.onLeaseRead(commit);
    }
  }

  #read(raft: Raft): void {
    if (!this.#roll(300)) return;
    const context = this.#checker.newRead();
    raft.readIndex(context, this.#leases.onReadStarted(raft, context));
  }

  /** Flushes the state machine and compacts the log to a random applied index. */
  #flush(replica: Replica, raft: Raft): void {
    const { disk } = replica;
    if (raft.status().applied < replica.applied || disk.lastCompacted.index > replica.applied)
      return;
    if (replica.applied > disk.entries.length + disk.lastCompacted.index) return;
    disk.applied = replica.applied;
    disk.members = replica.members;
    const to =
      this.random.below(replica.applied - disk.lastCompacted.index + 1) + disk.lastCompacted.index;
    if (to <= disk.lastCompacted.index) return;
    const term = disk.entries[to - disk.lastCompacted.index - 1]!.term;
    disk.entries = disk.entries.filter(({ index }) => index > to);
    disk.lastCompacted = { index: to as LogIndex, term };
    replica.log = replica.log.filter(({ index }) => index > to);
    raft.compact(to as LogIndex);
  }

  #crash(replica: Replica): void {
    this.stats.crashes++;
    // A random prefix of the pending writes reaches the disk.
    for (let left = this.random.below(replica.writing.length + 1); left > 0; left--) {
      this.#checker.write(replica, replica.writing.shift()!);
    }
    replica.raft = null;
    replica.writing = [];
    // Messages in flight to the crashed process are lost.
    const lost = this.#network.filter(({ to }) => to === replica.id);
    this.#network = this.#network.filter(({ to }) => to !== replica.id);
    for (const message of [...lost, ...replica.offered]) this.#drop(message);
    if (this.#roll(500)) this.#start(replica);
  }

  #deliver(): void {
    if (this.#network.length === 0) return;
    const at = this.#faultsDisabled ? 0 : this.random.below(Math.min(this.#network.length, 30));
    const message = this.#roll(this.options.duplicate ?? 50)
      ? this.#network[at]!
      : this.#network.splice(at, 1)[0]!;
    const replica = this.replicas[message.to - 1]!;
    const cut = this.#cut.has(`${message.from}>${message.to}`);
    if (replica.raft === null || cut || this.#roll(this.options.drop ?? 50)) {
      this.#drop(message);
      return;
    }
    if (message.kind === 'snapshot') replica.offered.push(message);
    this.#leases.onMessage(message);
    try {
      replica.raft.step(message);
    } catch (error) {
      throw new Error(`at ${describeMessage(message)}: ${(error as Error).message}`, {
        cause: error,
      });
    }
  }

  /** The sender is always told when a snapshot transfer fails. */
  #drop(message: Message): void {
    if (message.kind !== 'snapshot') return;
    this.replicas[message.from - 1]!.raft?.reportSnapshot(message.to, 'failed');
  }

  #takeReady(replica: Replica, raft: Raft): void {
    if (!raft.hasReady()) return;
    const before = raft.status();
    const ready = raft.ready();
    this.#checker.onReady(replica, ready, before.role === 'leader');
    for (const read of ready.reads) this.#leases.onReadFinished(read);
    if (ready.snapshot !== null) {
      const { lastCompacted, members, keepsAbove } = ready.snapshot;
      replica.log = keepsAbove
        ? replica.log.filter(({ index }) => index > lastCompacted.index)
        : [];
      replica.applied = lastCompacted.index;
      replica.members = members;
      this.stats.snapshots++;
    }
    const first = ready.entries[0];
    if (first !== undefined) {
      replica.log = [...replica.log.filter(({ index }) => index < first.index), ...ready.entries];
    }
    replica.writing.push(ready);
    for (const message of ready.messages) this.#network.push(message);
    if (this.options.skipDurabilityWait) {
      for (const message of ready.messagesAfterPersist) this.#network.push(message);
      raft.advance({ kind: 'durable', number: ready.number });
    }
    this.#apply(replica, raft, ready);
  }

  #complete(replica: Replica, raft: Raft): void {
    const ready = replica.writing.shift();
    if (ready === undefined) return;
    this.#checker.write(replica, ready);
    if (this.options.skipDurabilityWait) return;
    for (const message of ready.messagesAfterPersist) this.#network.push(message);
    raft.advance({ kind: 'durable', number: ready.number });
  }

  #apply(replica: Replica, raft: Raft, ready: Ready): void {
    if (ready.committed === null) return;
    const { from, to } = ready.committed;
    check(
      from === replica.applied + 1,
      `applied in order, each once: ${from} to ${to} at ${replica.id} after ${replica.applied}`,
    );
    for (let index = from; index <= to; index++) {
      const entry = replica.log.find((entry) => entry.index === index);
      check(entry !== undefined, 'what is committed is in the log');
      this.#checker.onApplied(index, entry.term);
      replica.applied = index;
      if (entry.kind === 'config') {
        const change: ConfChange =
          entry.size === 0 ? { kind: 'leave' } : this.#changes.get(key(index, entry.term))!;
        replica.members = raft.applyConfChange(change, index);
        this.stats.changes++;
      }
      raft.advance({ kind: 'applied', index });
    }
    const last = replica.log.find((entry) => entry.index === to)!;
    this.#checker.onClientAck(raft, to, last.term);
  }

  #heal(): void {
    this.#faultsDisabled = true;
    this.#leases.now = Infinity;
    this.#cut.clear();
    for (const replica of this.replicas) {
      if (replica.raft === null) this.#start(replica);
      replica.raft!.wake();
      replica.raft!.setMayLead(true);
      replica.raft!.setLeaderConnected(true);
      for (const paused of replica.paused) replica.raft!.resumeAppends(paused);
    }
    let proposed: { index: LogIndex; term: Term } | null = null;
    for (let round = 0; round < 400; round++) {
      for (const replica of this.replicas) replica.raft!.tick();
      this.#stabilize();
      const leader = newestLeader(this.replicas);
      if (leader === null) continue;
      if (proposed === null || proposed.term !== leader.status().term) {
        const proposal = leader.propose([1]);
        if (proposal.ok) proposed = proposal;
        continue;
      }
      if (hasReached(this.replicas, leader, proposed.index)) return;
    }
    if (isKnownStall(this.replicas)) {
      this.stats.stalls++;
      return;
    }
    const views = this.replicas.map(({ raft }) => JSON.stringify(raft!.status())).join('\n');
    throw new Error(`no progress after healing\n${views}`);
  }

  #stabilize(): void {
    for (let i = 0; i < 10_000; i++) {
      let busy = this.#network.length > 0;
      while (this.#network.length > 0) this.#deliver();
      for (const replica of this.replicas) {
        if (replica.raft!.hasReady()) {
          busy = true;
          this.#takeReady(replica, replica.raft!);
        }
        while (replica.writing.length > 0) this.#complete(replica, replica.raft!);
      }
      if (!busy) return;
    }
    throw new Error('the replicas did not stabilize');
  }
}

/**
 * Detects a known liveness limit of applying configurations at apply time: a removed leader crashed
 * before the others learned of its removal, and its longer log makes it reject their votes. Safety
 * is not affected.
 */
function isKnownStall(replicas: readonly Replica[]): boolean {
  if (newestLeader(replicas) !== null) return false;
  const views = replicas.map(({ id, raft }) => ({ id, view: raft!.status() }));
  const isVoter = (id: ReplicaId, { voters, outgoing }: ConfState): boolean =>
    voters.includes(id) || outgoing.includes(id);
  return views.some(
    ({ id, view }) =>
      !isVoter(id, view.members) &&
      views.some(
        (other) =>
          isVoter(id, other.view.members) &&
          isVoter(other.id, other.view.members) &&
          other.view.lastIndex < view.lastIndex,
      ),
  );
}

function newestLeader(replicas: readonly Replica[]): Raft | null {
  const leaders = replicas.filter(({ raft }) => raft!.status().role === 'leader');
  leaders.sort((a, b) => b.raft!.status().term - a.raft!.status().term);
  return leaders[0]?.raft ?? null;
}

/** Whether all members have applied `index` and no auto-leave is pending. */
function hasReached(replicas: readonly Replica[], leader: Raft, index: LogIndex): boolean {
  const { members } = leader.status();
  if (members.outgoing.length > 0 && members.autoLeave) return false;
  return [...members.voters, ...members.learners].every((id) => replicas[id - 1]!.applied >= index);
}
