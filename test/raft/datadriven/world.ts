/** The environment of a data-driven test: replicas, in-flight messages and buffered output. */
import type { ReplicaId } from '../../../src/common/ids.js';
import { describeMessage } from '../../../src/raft/describe.js';
import type { ConfChange, EntryMeta, Message } from '../../../src/raft/types.js';
import { Judge } from './judge.js';
import type { Replica } from './replica.js';

export class World {
  readonly replicas = new Map<ReplicaId, Replica>();
  /** Oldest first. */
  underWay: Message[] = [];
  readonly judge = new Judge();
  /** Readys taken so far. */
  readys = 0;
  readonly #cut = new Set<string>();
  readonly #changes = new Map<string, ConfChange>();
  #said: string[] = [];

  replica(id: ReplicaId): Replica {
    const replica = this.replicas.get(id);
    if (replica === undefined) throw new Error(`there is no replica ${id}`);
    return replica;
  }

  say(line: string): void {
    this.#said.push(line);
  }

  /** Returns and clears the buffered output. */
  hear(): string[] {
    const said = this.#said;
    this.#said = [];
    return said;
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.#cut.has(`${message.from}>${message.to}`)) this.lose(message);
      else this.underWay.push(message);
    }
  }

  /** Removes and returns the matching in-flight messages, in order. */
  take(wanted: (message: Message) => boolean): Message[] {
    const taken: Message[] = [];
    const left: Message[] = [];
    for (const message of this.underWay) (wanted(message) ? taken : left).push(message);
    this.underWay = left;
    return taken;
  }

  sayMessage(what: string, message: Message): void {
    this.say(`${what} ${describeMessage(message)}`);
  }

  lose(message: Message): void {
    this.sayMessage('lost', message);
  }

  /** Delivers a message, or drops it if the recipient is not running. */
  deliver(message: Message): void {
    const target = this.replicas.get(message.to);
    if (target === undefined || !target.up) this.lose(message);
    else target.run((raft) => raft.step(message));
  }

  /** Blocks messages from `from` to `to`. */
  cut(from: ReplicaId, to: ReplicaId): void {
    this.#cut.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cut.clear();
  }

  noteChange({ index, term }: { index: number; term: number }, change: ConfChange): void {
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
