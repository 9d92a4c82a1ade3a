/** The environment of a data-driven test: replicas, in-flight messages and buffered output. */
import type { ReplicaId } from '../../../src/common/ids.js';
import { describeMessage } from '../../../src/raft/describe.js';
import type { ConfChange, EntryMeta, Message } from '../../../src/raft/types.js';
import { SafetyChecker } from './judge.js';
import type { Replica } from './replica.js';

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
