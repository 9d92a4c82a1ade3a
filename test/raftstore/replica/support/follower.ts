/** A follower (replica 2) with a real Raft core and a fake WAL, store and node. */
import { PipelineWindow } from '../../../../src/common/adaptive-batcher.js';
import { createPrng } from '../../../../src/common/prng.js';
import type { EpochMs, MonoMs } from '../../../../src/common/time.js';
import type { CommittedEntry, StateMachine } from '../../../../src/kv/state-machine.js';
import { createRaft } from '../../../../src/raft/raw-node.js';
import type { Message, MessageOf } from '../../../../src/raft/types.js';
import { Replica } from '../../../../src/raftstore/replica/replica.js';
import type { ReplicaContext, ReplicaObserver } from '../../../../src/raftstore/replica/types.js';
import type { ReplicaLimits } from '../../../../src/raftstore/types.js';
import { type Descriptor, emptyDescriptor } from '../../../../src/shard/descriptor.js';
import { groupId, type LogIndex, nodeId, storagePrefix } from '../../../../src/shard/ids.js';
import type { LogEntry, LogRecord } from '../../../../src/storage/wal/log.js';
import {
  at,
  CONFIG,
  id,
  initialState,
  members,
  message,
  term,
} from '../../../raft/support/build.js';

const GROUP = groupId(1);
const VOTERS = [1, 2, 3];
const LIMITS = { runCommands: 1000, runMs: 1000, maxUnappliedBytes: 1000 };

export class Follower {
  readonly replica: Replica;
  readonly sent: Message[] = [];
  /** Fatal errors reported by the replica. */
  readonly fatal: string[] = [];
  /** The outcome of each offered snapshot. */
  readonly snapshots: string[] = [];
  /** The first index of each WAL read. */
  readonly reads: number[] = [];
  /** Simulates a full overlay. */
  saturated = false;
  diskStalled = false;
  /** Simulates a merge source that has not applied its freeze yet. */
  mergeBlocked = false;
  apply: (entry: CommittedEntry) => void = () => undefined;
  readonly #log = new Map<LogIndex, LogEntry>();
  readonly #writes: (() => void)[] = [];

  /** @param logged - Initial log entries, all committed and none applied. */
  constructor(logged: readonly Uint8Array[] = [], limits: Partial<ReplicaLimits> = {}) {
    const entries = logged.map((bytes, i) => makeEntry(i + 1, bytes));
    for (const entry of entries) this.#log.set(entry.index, entry);
    const start = initialState(
      { log: entries.map(toEntryMeta), commit: entries.length, applied: 0, term: 1 },
      members(VOTERS),
    );
    this.replica = new Replica(
      this.#context(limits),
      GROUP,
      id(2),
      createRaft({ ...CONFIG, self: id(2) }, start, createPrng(1)),
      this.#stateMachineAt(at(0)),
    );
  }

  /** Delivers an append from the leader, starting at index `first`. */
  append(first: number, payloads: readonly Uint8Array[], commit: number): this {
    const entries = payloads.map((bytes, i) => toEntryMeta(makeEntry(first + i, bytes)));
    const prevTerm = term(first === 1 ? 0 : 1);
    const body = { prevIndex: at(first - 1), prevTerm, entries, commit: at(commit), round: 0 };
    this.replica.step(message('append', 1, 2, 1, body), payloads);
    return this.process();
  }

  heartbeat(from: number, inTerm: number): this {
    this.replica.step(message('heartbeat', from, 2, inTerm, { commit: at(0), round: 0 }), []);
    return this.process();
  }

  /** Processes the replica once. Its WAL writes stay pending until `sync`. */
  process(): this {
    this.replica.process();
    return this;
  }

  /** Completes WAL writes and processes the replica until none are pending. */
  async sync(): Promise<this> {
    do {
      for (const durable of this.#writes.splice(0)) durable();
      await new Promise<void>((resolve) => setImmediate(resolve));
      this.process();
    } while (this.#writes.length > 0);
    return this;
  }

  /** Offers a snapshot at `index` from replica `from`. */
  offer(index: number, from = 1, inTerm = 1): this {
    const lastCompacted = { index: at(index), term: term(1) };
    const recordOutcome = (outcome: string) => () => void this.snapshots.push(outcome);
    this.replica.offerSnapshot(
      {
        record: {
          kind: 'snapshot',
          group: GROUP,
          replica: id(2),
          ...lastCompacted,
          storagePrefix: storagePrefix(9),
          keepsAbove: false,
          descriptor: new Uint8Array(0),
        },
        install: async () => this.#stateMachineAt(lastCompacted.index),
        onRejected: (reason) => recordOutcome(`refused: ${reason}`)(),
        onInstalled: recordOutcome('installed'),
        onFailed: (error) => recordOutcome(`failed: ${error.message}`)(),
      },
      message('snapshot', from, 2, inTerm, {
        lastCompacted,
        members: members(VOTERS),
      }) as MessageOf<'snapshot'>,
    );
    return this;
  }

  #stateMachineAt(index: LogIndex): StateMachine {
    const state = {
      descriptor: {
        ...emptyDescriptor(GROUP, id(2)),
        state: 'live',
        applied: { index, term: term(1) },
        members: VOTERS.map((n) => {
          return { replica: id(n), node: nodeId(n), role: 'voter', outgoing: null, demoted: false };
        }),
      } as Descriptor,
      update(change: Partial<Descriptor>) {
        state.descriptor = { ...state.descriptor, ...change };
      },
    };
    const apply = (entry: CommittedEntry) => {
      this.apply(entry);
      state.update({ applied: { index: entry.index, term: entry.term } });
      return { payload: null };
    };
    const stateMachine = { state, clusterTime: 0 as EpochMs, prefetch: () => undefined, apply };
    return stateMachine as unknown as StateMachine;
  }

  #context(limits: Partial<ReplicaLimits>): ReplicaContext {
    const noop = (): void => undefined;
    const now = () => 0 as EpochMs;
    const mayLead = () => !this.diskStalled;
    const saturated = () => this.saturated;
    const batcher = {
      window: new PipelineWindow(),
      mayStart: () => true,
      onStarted: noop,
      onEnded: noop,
    };
    const observer: Partial<ReplicaObserver> = {
      onSoftState: noop,
      isMergeBlocked: () => this.mergeBlocked,
      onApplyFailed: (shard, index, error) =>
        this.replica.halt({ shard, index, reason: String(error) }),
      onFatal: (_group, error) => {
        this.fatal.push(String(error));
        this.replica.stop();
      },
    };
    return {
      clock: { monotonic: () => 0 as MonoMs },
      clusterClock: { now, wallOffsetMs: 0, advanceTo: noop, trusted: true },
      keyspaceEvents: () => 0,
      clusterVersion: () => 1,
      ticker: { resumeFullRate: noop },
      usesLeases: () => true,
      scheduler: {
        postponeCommands: () => false,
        chargeCommand: () => undefined,
        runCommand: async <T>(work: () => T) => work(),
        wake: noop,
        write: (records: LogRecord[], _sync: boolean, onDurable: () => void) => {
          for (const record of records) this.#storeRecord(record);
          this.#writes.push(onDurable);
        },
        readBatcher: batcher,
        writeBatcher: batcher,
      },
      limits: { ...LIMITS, ...limits },
      wal: {
        busy: false,
        lastCompacted: () => null,
        cachedEntries: () => null,
        entries: async (_group: number, from: number, to: number) => {
          this.reads.push(from);
          return [...this.#log.values()].filter(({ index }) => index >= from && index <= to);
        },
      },
      store: {
        get saturated() {
          return saturated();
        },
      },
      health: {
        diskSpaceLow: false,
        get mayLead() {
          return mayLead();
        },
      },
      outbox: {
        findSpare: () => [],
        send: (_node: number, sent: { message: Message }) => void this.sent.push(sent.message),
      },
      observer,
    } as unknown as ReplicaContext;
  }

  #storeRecord(record: LogRecord): void {
    if (record.kind !== 'append') return;
    for (const entry of record.entries) this.#log.set(entry.index, entry);
  }
}

const makeEntry = (index: number, bytes: Uint8Array): LogEntry => {
  return { index: at(index), term: term(1), kind: 'normal', bytes };
};

const toEntryMeta = ({ bytes, ...entry }: LogEntry) => ({ ...entry, size: bytes.length });
