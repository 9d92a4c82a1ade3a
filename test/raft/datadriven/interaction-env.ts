/** The environment of a data-driven test: replicas, in-flight messages and buffered output. */

import type { Prng } from '../../../src/common/prng.js';
import {
  describeMessage,
  describeProgress,
  describeReady,
  describeStatus,
  describeTrace,
} from '../../../src/raft/describe.js';
import { LogRollbackError } from '../../../src/raft/errors.js';
import { createRaft } from '../../../src/raft/raw-node.js';
import type {
  ConfChange,
  EntryMeta,
  InitialState,
  Message,
  Raft,
  RaftConfig,
  Ready,
  TraceEvent,
} from '../../../src/raft/types.js';
import type { LogIndex, ReplicaId } from '../../../src/shard/ids.js';
import { Disk } from './disk.js';
import { SafetyChecker } from './safety-checker.js';

export class InteractionEnv {
  readonly replicas = new Map<ReplicaId, Replica>();
  /** Oldest first. */
  inFlight: Message[] = [];
  readonly checker = new SafetyChecker();
  /** Readys taken so far. */
  readyCount = 0;
  readonly #block = new Set<string>();
  readonly #changes = new Map<string, ConfChange>();
  #output: string[] = [];

  replica(id: ReplicaId): Replica {
    const replica = this.replicas.get(id);
    if (replica === undefined) throw new Error(`there is no replica ${id}`);
    return replica;
  }

  print(line: string): void {
    this.#output.push(line);
  }

  /** Returns and clears the buffered output. */
  takeOutput(): string[] {
    const output = this.#output;
    this.#output = [];
    return output;
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.#block.has(`${message.from}>${message.to}`)) this.drop(message);
      else this.inFlight.push(message);
    }
  }

  /** Removes and returns the matching in-flight messages, in order. */
  take(matches: (message: Message) => boolean): Message[] {
    const taken: Message[] = [];
    const left: Message[] = [];
    for (const message of this.inFlight) (matches(message) ? taken : left).push(message);
    this.inFlight = left;
    return taken;
  }

  printMessage(prefix: string, message: Message): void {
    this.print(`${prefix} ${describeMessage(message)}`);
  }

  drop(message: Message): void {
    this.printMessage('lost', message);
  }

  /** Delivers a message, or drops it if the recipient is not running. */
  deliver(message: Message): void {
    const target = this.replicas.get(message.to);
    if (target === undefined || !target.up) this.drop(message);
    else target.run((raft) => raft.step(message));
  }

  /** Blocks messages from `from` to `to`. */
  block(from: ReplicaId, to: ReplicaId): void {
    this.#block.add(`${from}>${to}`);
  }

  heal(): void {
    this.#block.clear();
  }

  recordChange({ index, term }: { index: number; term: number }, change: ConfChange): void {
    this.#changes.set(`${index}/${term}`, change);
  }

  /** The change in a config entry. An empty entry is an auto-leave. */
  changeAt({ index, term, size }: EntryMeta): ConfChange {
    if (size === 0) return { kind: 'leave' };
    const change = this.#changes.get(`${index}/${term}`);
    if (change === undefined)
      throw new Error(`no configuration change was proposed at ${index}/${term}`);
    return change;
  }
}

/** Trace events to print because they are not visible in a Ready. */
const PRINTED_EVENTS = new Set<TraceEvent['kind']>([
  'conflict',
  'transfer',
  'quiesce',
  'step-down',
  'campaign-refused',
  'ignored',
]);

/** A constant generator, so that election timeouts are predictable. */
const fixed = (value: number): Prng => ({ below: (bound) => Math.min(value, bound - 1) });

export interface ReplicaOptions {
  readonly config: RaftConfig;
  readonly start: InitialState;
  readonly random: number;
  readonly async: boolean;
}

/**
 * A Raft replica with its storage. It completes each Ready immediately unless it is `async`, in
 * which case the `persist` and `apply` commands do.
 */
export class Replica {
  readonly id: ReplicaId;
  readonly disk: Disk;
  /** Readys that are not durable yet, oldest first. */
  readonly writing: Ready[] = [];
  /** Last committed index returned in a Ready. */
  applying: LogIndex;
  async: boolean;
  #raft: Raft | null;
  readonly #config: RaftConfig;
  readonly #env: InteractionEnv;

  constructor(env: InteractionEnv, { config, start, random, async }: ReplicaOptions) {
    this.id = config.self;
    this.disk = new Disk(start);
    this.applying = start.applied;
    this.async = async;
    this.#config = config;
    this.#env = env;
    this.#raft = this.#create(start, random);
  }

  get up(): boolean {
    return this.#raft !== null;
  }

  get raft(): Raft {
    if (this.#raft === null) throw new Error(`replica ${this.id} is down`);
    return this.#raft;
  }

  /** Discards all volatile state and pending writes. */
  crash(): void {
    this.#raft = null;
    this.writing.length = 0;
  }

  wipe(): void {
    if (this.up) throw new Error(`replica ${this.id} is up`);
    this.disk.wipe();
  }

  restart(applied: LogIndex, random: number): void {
    if (this.up) throw new Error(`replica ${this.id} is up`);
    this.applying = applied;
    this.#raft = this.#create(this.disk.recover(applied), random);
  }

  /** Calls into Raft. A failed assertion stops the replica, as in production. */
  run(action: (raft: Raft) => void): void {
    try {
      action(this.raft);
    } catch (error) {
      if ((error as Error).name !== 'AssertionError' && !(error instanceof LogRollbackError))
        throw error;
      this.#env.print(`${this.id} stops: ${(error as Error).message}`);
      this.crash();
    }
  }

  /** Prints the next Ready and completes it unless `async`. Returns false if there is none. */
  processReady(): boolean {
    if (!this.raft.hasReady()) return false;
    const ready = this.raft.ready();
    this.#env.print(`${this.id} ${describeReady(ready)}`);
    this.#env.readyCount++;
    this.#env.checker.onReady(this.id, ready);
    this.#env.send(ready.messages);
    this.writing.push(ready);
    if (ready.committed !== null) this.applying = ready.committed.to;
    if (!this.async) {
      this.persist();
      this.apply(this.applying);
    }
    return true;
  }

  /** Persists the oldest pending Ready. */
  persist(): Ready | null {
    const ready = this.writing.shift();
    if (ready === undefined) return null;
    this.disk.write(ready);
    this.#env.checker.onDurable(this.id, ready);
    this.#env.send(ready.messagesAfterPersist);
    this.run((raft) => raft.advance({ kind: 'durable', number: ready.number }));
    return ready;
  }

  /** Applies entries up to `to` and returns how many. */
  apply(to: LogIndex): number {
    const from = this.disk.applied;
    for (let index = (from + 1) as LogIndex; index <= to && this.up; index++) {
      this.#applyOne(index as LogIndex);
    }
    return this.disk.applied - from;
  }

  #applyOne(index: LogIndex): void {
    const entry = this.disk.entries.find((candidate) => candidate.index === index);
    if (entry === undefined)
      throw new Error(`${this.id} applies ${index}, which is not on its disk`);
    this.#env.checker.onApplied(this.id, entry);
    if (entry.kind === 'config') {
      const change = this.#env.changeAt(entry);
      this.run((raft) => this.disk.onApplied(index, raft.applyConfChange(change, index)));
    } else {
      this.disk.applied = index;
    }
    this.run((raft) => raft.advance({ kind: 'applied', index }));
  }

  describe(): string[] {
    const writing = this.writing.map(({ number }) => number);
    const lines = [`${this.id} ${this.up ? describeStatus(this.raft.status()) : 'down'}`];
    if (this.up) {
      for (const member of this.raft.status().progress) lines.push(`  ${describeProgress(member)}`);
    }
    lines.push(`  ${this.disk.describe()}`);
    if (writing.length > 0) lines.push(`  writing ready ${writing.join(', ')}`);
    return lines;
  }

  #create(start: InitialState, random: number): Raft {
    return createRaft(this.#config, start, fixed(random), (event) => {
      if (event.kind === 'config') this.#env.print(`${this.id} ~ ${describeTrace(event)}`);
      else if (PRINTED_EVENTS.has(event.kind))
        this.#env.print(`${this.id} ~ ${describeTrace(event)}`);
    });
  }
}
