/**
 * Drives the Raft core for an application state machine, with the scheduler, entry cache and
 * message sender that shard replicas use. Membership is fixed, so replica IDs equal node IDs.
 */

import { randomInt } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import { must } from '../common/assert.js';
import { EMPTY_BYTES } from '../common/bytes.js';
import { systemClock } from '../common/clock.js';
import { createPrng } from '../common/prng.js';
import { SLICE_MS, TimeSlice } from '../common/steps.js';
import type { MonoMs } from '../common/time.js';
import { createRaft } from '../raft/raw-node.js';
import type { EntryId, Raft, RaftConfig, Ready } from '../raft/types.js';
import { EntryCache, MAX_ENTRIES_AT_ONCE } from '../raftstore/replica/entry-cache.js';
import { MessageSender } from '../raftstore/replica/message-sender.js';
import { PendingProposals, type Waiter } from '../raftstore/replica/pending-proposals.js';
import { ReadyQueue, toWalRecords } from '../raftstore/replica/ready-queue.js';
import { Scheduler } from '../raftstore/scheduler.js';
import { Ticker } from '../raftstore/ticker.js';
import type {
  PeerMessage,
  SnapshotHeader,
  SnapshotSink,
  Transport,
} from '../rpc/transport/transport.js';
import {
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  type ReplicaId,
  replicaId,
  ZERO_INDEX,
  ZERO_TERM,
} from '../shard/ids.js';
import type { LogEntry } from '../storage/wal/log.js';
import { encodeValue } from './codec.js';
import {
  decodeSnapshot,
  encodeSnapshot,
  GROUP,
  type RuntimeStorage,
  type Snapshot,
  snapshotRecord,
} from './storage.js';
import type { RaftNodeStatus, StateMachine } from './types.js';

const MIB = 1024 * 1024;
const TICK_MS = 50;
const MAX_CACHED_BYTES = 32 * MIB;
const MAX_BYTES_BETWEEN_SNAPSHOTS = 64 * MIB;
const RAFT_CONFIG: Omit<RaftConfig, 'self'> = {
  electionTicks: 20,
  heartbeatTicks: 2,
  preVote: true,
  checkQuorum: true,
  quiesceTicks: 0,
  promoteLag: 0,
  maxAppendBytes: MIB,
  maxAppendEntries: MAX_ENTRIES_AT_ONCE,
  maxInflightMessages: 256,
  maxInflightBytes: 8 * MIB,
  maxUncommittedBytes: MAX_CACHED_BYTES,
};

/** What became of a proposal. `value` is serialized, so it shares nothing with the state machine. */
export type Outcome =
  | { readonly kind: 'returned' | 'threw'; readonly value: Uint8Array }
  | { readonly kind: 'not-leader' | 'overloaded' | 'unknown' };

interface PendingRead extends Waiter<boolean> {
  /** The read index, once a quorum has confirmed it. */
  index: LogIndex | null;
}

interface ReplicaDeps {
  readonly self: ReplicaId;
  readonly voters: readonly ReplicaId[];
  readonly stateMachine: StateMachine<unknown, unknown>;
  readonly storage: RuntimeStorage;
  readonly transport: Transport;
  readonly snapshotEntries: number;
  readonly onFatal: (error: unknown) => void;
}

export class RuntimeReplica {
  readonly #deps: ReplicaDeps;
  readonly #raft: Raft;
  readonly #ticker: Ticker;
  readonly #scheduler: Scheduler;
  readonly #sender: MessageSender;
  readonly #readyQueue: ReadyQueue;
  readonly #cache = new EntryCache(MAX_CACHED_BYTES);
  readonly #proposals = new PendingProposals<Outcome>();
  readonly #reads = new Map<number, PendingRead>();
  #nextReadContext = 1;
  #applied: EntryId = { index: ZERO_INDEX, term: ZERO_TERM };
  #committed = ZERO_INDEX;
  #sinceSnapshot = { entries: 0, bytes: 0 };
  #snapshotsInstalled = 0;
  /** Set while a received snapshot is being offered to the Raft core. */
  #incoming: Snapshot | null = null;
  #readingLog = false;
  #savingSnapshot = false;
  #running = false;

  constructor(deps: ReplicaDeps, snapshot: Snapshot | null) {
    this.#deps = deps;
    const { self, voters, transport } = deps;
    const { log } = deps.storage;
    if (snapshot !== null) this.#restore(snapshot);
    const members = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false };
    const initial = {
      ...must(log.groupState(GROUP), 'log'),
      applied: this.#applied.index,
      members,
    };
    this.#raft = createRaft({ ...RAFT_CONFIG, self }, initial, createPrng(randomInt(2 ** 32)));
    this.#ticker = new Ticker(systemClock, TICK_MS, RAFT_CONFIG.electionTicks, (ticks) =>
      this.#run(() => this.#tick(ticks)),
    );
    const io = { clock: systemClock, wal: log, transport };
    const replicas = new Map([[GROUP, { process: () => this.#process() }]]);
    this.#scheduler = new Scheduler(io, replicas, this.#ticker, (_group, error) =>
      this.#fail(error),
    );
    const isRunning = (): boolean => this.#running;
    const replica = {
      group: GROUP,
      raft: this.#raft,
      get stopped() {
        return !isRunning();
      },
      nodeForReplica: nodeId,
      sendSnapshot: (to: ReplicaId) => this.#sendSnapshot(to),
      wake: () => this.#scheduler.wake(GROUP),
      compact: () => this.#compact(),
      fail: this.#fail,
    };
    this.#sender = new MessageSender({ wal: log, outbox: transport }, replica, this.#cache);
    this.#readyQueue = new ReadyQueue(this.#raft, (message) => this.#sender.send(message));
  }

  /** Until this is called, the replica ignores messages and rejects requests. */
  start(): void {
    this.#running = true;
    this.#scheduler.start();
    this.#ticker.start();
    // Saves an election timeout in a new group. Pre-vote protects an existing leader.
    if (this.#deps.self === this.#deps.voters[0]) this.#run(() => this.#raft.campaign());
  }

  stop(): void {
    this.#running = false;
    this.#ticker.stop();
    this.#scheduler.stop();
    this.#proposals.rejectAll({ kind: 'unknown' });
    for (const context of this.#reads.keys()) this.#finishRead(context, false);
  }

  status(): RaftNodeStatus {
    const { leader, term, commit } = this.#raft.status();
    return {
      id: this.#deps.self,
      leader,
      term,
      commitIndex: commit,
      appliedIndex: this.#applied.index,
      snapshotsInstalled: this.#snapshotsInstalled,
    };
  }

  /** Proposes a serialized command, if this replica is the leader. */
  async propose(bytes: Uint8Array, deadline: MonoMs): Promise<Outcome> {
    if (!this.#running) return { kind: 'not-leader' };
    const proposal = this.#raft.propose([bytes.length]);
    if (!proposal.ok)
      return { kind: proposal.reason === 'overloaded' ? 'overloaded' : 'not-leader' };
    const { index, term } = proposal;
    this.#cache.put({ index, term, kind: 'normal', bytes });
    this.#scheduler.wake(GROUP);
    return new Promise((done) => this.#proposals.add(index, term, [{ deadline, done }]));
  }

  /** Resolves with true once a fresh read index is applied, or false if the read must be retried. */
  async confirmRead(deadline: MonoMs): Promise<boolean> {
    if (!this.#running) return false;
    return new Promise((done) => {
      const context = this.#nextReadContext++;
      this.#reads.set(context, { deadline, done, index: null });
      this.#run(() => this.#raft.readIndex(context));
    });
  }

  step(messages: readonly PeerMessage[]): void {
    this.#run(() => {
      for (const { message, payloads } of messages) {
        if (message.kind === 'append') this.#cache.stage(message.entries, payloads);
        this.#raft.step(message);
      }
    });
  }

  onMessagesDropped(peer: NodeId): void {
    this.#run(() => this.#raft.reportUnreachable(replicaId(peer)));
  }

  onPeerDown(peer: NodeId): void {
    this.onMessagesDropped(peer);
    if (this.status().leader !== peer) return;
    this.#run(() => {
      this.#raft.setLeaderConnected(false);
      this.#raft.connectionLost();
    });
  }

  receiveSnapshot({ from, to, term }: SnapshotHeader): SnapshotSink {
    if (!this.#running) throw new Error('the node is not running');
    const chunks: Uint8Array[] = [];
    return {
      chunk: async (bytes) => void chunks.push(bytes),
      abort: () => void chunks.splice(0),
      finish: async () => {
        const snapshot = decodeSnapshot(Buffer.concat(chunks.splice(0)), `node ${from}`);
        // The data must be durable before Raft discards the log that it replaces.
        await this.#deps.storage.saveSnapshot(snapshot).catch(this.#fail);
        this.#run(() => {
          const lastCompacted = { index: snapshot.index, term: snapshot.term };
          const { members } = this.#raft.status();
          this.#incoming = snapshot;
          this.#raft.step({ kind: 'snapshot', from, to, term, lastCompacted, members });
          this.#process();
          this.#incoming = null;
        });
      },
    };
  }

  /** Handles an external event and schedules the resulting work. Any error is fatal. */
  #run(handle: () => void): void {
    if (!this.#running) return;
    try {
      handle();
      this.#scheduler.wake(GROUP);
    } catch (error) {
      this.#fail(error);
    }
  }

  readonly #fail = (error: unknown): void => {
    if (!this.#running) return;
    this.stop();
    this.#deps.onFatal(error);
  };

  #tick(ticks: number): void {
    for (let i = 0; i < ticks; i++) this.#raft.tick();
    const now = systemClock.monotonic();
    this.#proposals.rejectTimedOut(now, { kind: 'unknown' });
    for (const [context, read] of this.#reads) {
      if (read.deadline <= now) this.#finishRead(context, false);
    }
  }

  #process(): void {
    while (this.#raft.hasReady()) this.#onReady(this.#raft.ready());
    this.#cache.clearStaged();
    this.#applyCommitted();
    for (const [context, { index }] of this.#reads) {
      if (index !== null && index <= this.#applied.index) this.#finishRead(context, true);
    }
    this.#maybeSnapshot();
  }

  #onReady(ready: Ready): void {
    const { self } = this.#deps;
    if (ready.softState !== null && ready.softState.role !== 'leader') {
      this.#proposals.rejectAll({ kind: 'unknown' });
    }
    const entries = ready.entries.map((meta) => this.#cache.take(meta));
    for (const message of ready.messages) this.#sender.send(message);
    if (ready.snapshot !== null) {
      this.#restore(must(this.#incoming, 'incoming snapshot'));
      this.#snapshotsInstalled++;
    }
    const records = toWalRecords(ready, { group: GROUP, self }, entries, (keepsAbove) =>
      snapshotRecord(self, this.#applied, keepsAbove),
    );
    if (ready.snapshot !== null) {
      records.push({ kind: 'installed', group: GROUP, replica: self, index: this.#applied.index });
    }
    const pending = this.#readyQueue.add(ready);
    const onDurable = (): void => {
      this.#cache.onDurable(ready.entries);
      this.#readyQueue.complete(pending);
    };
    if (records.length === 0) onDurable();
    else this.#scheduler.write(records, ready.mustSync, () => this.#run(onDurable));
    if (ready.committed !== null) this.#committed = ready.committed.to;
    for (const state of ready.reads) {
      const read = this.#reads.get(state.context);
      if (state.outcome === 'lost') this.#finishRead(state.context, false);
      else if (read !== undefined) read.index = state.index;
    }
  }

  #finishRead(context: number, confirmed: boolean): void {
    this.#reads.get(context)?.done(confirmed);
    this.#reads.delete(context);
  }

  #applyCommitted(): void {
    const before = this.#applied.index;
    const slice = new TimeSlice(systemClock, SLICE_MS.runtimeApply);
    while (this.#applied.index < this.#committed && !this.#readingLog) {
      const index = logIndex(this.#applied.index + 1);
      const entry = this.#cache.get(index, null);
      if (entry === undefined) this.#loadEntries(index);
      else this.#apply(entry);
      if (slice.isSpent) break;
    }
    if (this.#applied.index === before) return;
    this.#raft.advance({ kind: 'applied', index: this.#applied.index });
    this.#cache.trim(this.#applied.index);
    this.#scheduler.wake(GROUP);
  }

  #loadEntries(from: LogIndex): void {
    this.#readingLog = true;
    this.#deps.storage.log.entries(GROUP, from, this.#committed, MIB).then((entries) => {
      this.#readingLog = false;
      this.#run(() => {
        // A snapshot may have been installed during the read.
        if (from > this.#applied.index) this.#cache.fill(must(entries, 'committed entries'));
      });
    }, this.#fail);
  }

  #apply({ index, term, kind, bytes }: LogEntry): void {
    let result: unknown;
    let ending: 'returned' | 'threw' = 'returned';
    if (kind === 'normal') {
      // Deserialized buffers are views of their input, which the log still needs unmodified.
      const command = deserialize(Buffer.from(bytes));
      try {
        result = this.#deps.stateMachine.apply(command);
      } catch (error) {
        ending = 'threw';
        result = error;
      }
    }
    this.#applied = { index, term };
    this.#sinceSnapshot.entries++;
    this.#sinceSnapshot.bytes += bytes.length;
    this.#proposals.onApplied(index, term, 1, () => toOutcome(ending, result), { kind: 'unknown' });
  }

  #restore({ index, term, data }: Snapshot): void {
    this.#deps.stateMachine.restore(data);
    this.#applied = { index, term };
    this.#cache.trim(index);
  }

  #takeSnapshot(): Snapshot {
    return { ...this.#applied, data: this.#deps.stateMachine.snapshot() };
  }

  #maybeSnapshot(): void {
    const { storage, snapshotEntries } = this.#deps;
    const { entries, bytes } = this.#sinceSnapshot;
    if (this.#savingSnapshot) return;
    if (entries < snapshotEntries && bytes < MAX_BYTES_BETWEEN_SNAPSHOTS) return;
    this.#savingSnapshot = true;
    this.#sinceSnapshot = { entries: 0, bytes: 0 };
    const snapshot = this.#takeSnapshot();
    const releaseLog = (): void => {
      this.#savingSnapshot = false;
      storage.log.release(GROUP, snapshot.index);
      this.#compact();
    };
    storage.saveSnapshot(snapshot).then(() => this.#run(releaseLog), this.#fail);
  }

  /** Tells the Raft core which entries the WAL has discarded. */
  #compact(): void {
    this.#raft.compact(must(this.#deps.storage.log.lastCompacted(GROUP), 'log').index);
  }

  #sendSnapshot(to: ReplicaId): void {
    const { role, term } = this.#raft.status();
    // The header claims leadership of `term`, which may have ended since the message was queued.
    if (role !== 'leader') return;
    const bytes = encodeSnapshot(this.#takeSnapshot());
    const header: SnapshotHeader = {
      group: GROUP,
      from: this.#deps.self,
      to,
      term,
      index: this.#applied.index,
      indexTerm: this.#applied.term,
      formatVersion: 1,
      descriptor: EMPTY_BYTES,
      dataBytes: bytes.length,
    };
    async function* chunks(): AsyncIterable<Uint8Array> {
      for (let offset = 0; offset < bytes.length; offset += MIB)
        yield bytes.subarray(offset, offset + MIB);
    }
    // The encoded snapshot has its own checksum, so only the chunk count matters.
    const summary = {
      chunks: Math.ceil(bytes.length / MIB),
      records: 0,
      digest: 0,
    };
    this.#deps.transport
      .sendSnapshot(nodeId(to), header, chunks(), () => summary)
      .then(
        () => this.#run(() => this.#raft.reportSnapshot(to, 'installed')),
        () => this.#run(() => this.#raft.reportSnapshot(to, 'failed')),
      );
  }
}

function toOutcome(kind: 'returned' | 'threw', value: unknown): Outcome {
  try {
    return { kind, value: encodeValue(value) };
  } catch (cause) {
    const reason = (cause as Error).message;
    const error = new TypeError(
      `the command was applied, but its result cannot be cloned: ${reason}`,
    );
    return { kind: 'threw', value: serialize(error) };
  }
}
