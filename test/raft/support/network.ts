/**
 * A Raft group with synchronous storage and in-order delivery. Tests can partition links and drop
 * messages.
 */

import { createPrng } from '../../../src/common/prng.js';
import { describeMessage, describeTrace } from '../../../src/raft/describe.js';
import { createRaft } from '../../../src/raft/raw-node.js';
import type {
  ConfChange,
  ConfState,
  EntryMeta,
  Message,
  Raft,
  RaftConfig,
  ReadState,
} from '../../../src/raft/types.js';
import type { LogIndex, ReplicaId } from '../../../src/shard/ids.js';
import { CONFIG, id, initialState, members, type State } from './build.js';

export interface NetworkNode {
  readonly raft: Raft;
  log: EntryMeta[];
  applied: number;
  readonly reads: ReadState[];
  readonly traced: string[];
}

export interface NetworkOptions {
  readonly config?: Partial<RaftConfig>;
  /** Initial state by replica ID. */
  readonly states?: Readonly<Record<number, State>>;
  readonly configs?: Readonly<Record<number, Partial<RaftConfig>>>;
  readonly members?: ConfState;
  readonly seed?: number;
}

export class Network {
  readonly nodes = new Map<number, NetworkNode>();
  /** Every message sent since the last `heal`, formatted. */
  sent: string[] = [];
  /** Returns true for messages to drop. */
  shouldDrop: (message: Message) => boolean = () => false;
  readonly #changes = new Map<string, ConfChange>();
  readonly #cut = new Set<string>();

  constructor(ids: readonly number[], options: NetworkOptions = {}) {
    const all = options.members ?? members([...ids]);
    for (const n of ids) {
      const start = initialState(options.states?.[n] ?? {}, all);
      const traced: string[] = [];
      const raft = createRaft(
        { ...CONFIG, ...options.config, ...options.configs?.[n], self: id(n) },
        start,
        createPrng((options.seed ?? 7) * 100 + n),
        (event) => traced.push(describeTrace(event)),
      );
      const log = [...start.entries];
      this.nodes.set(n, { raft, log, applied: start.applied, reads: [], traced });
    }
  }

  raft(n: number): Raft {
    return this.nodes.get(n)!.raft;
  }

  status(n: number): ReturnType<Raft['status']> {
    return this.raft(n).status();
  }

  /** Processes Readys and delivers messages until none remain. */
  stabilize(): this {
    for (let i = 0; i < 1000; i++) {
      const batch: Message[] = [];
      let busy = false;
      for (const node of this.nodes.values()) {
        while (node.raft.hasReady()) {
          busy = true;
          batch.push(...this.#complete(node));
        }
      }
      if (!busy) return this;
      for (const message of batch) this.#deliver(message);
    }
    throw new Error('the replicas did not stabilize');
  }

  tick(n: number, count = 1): this {
    for (let i = 0; i < count; i++) {
      this.raft(n).tick();
      this.stabilize();
    }
    return this;
  }

  tickAll(count = 1): this {
    for (let i = 0; i < count; i++) for (const n of this.nodes.keys()) this.tick(n);
    return this;
  }

  campaign(n: number): this {
    this.raft(n).campaign();
    return this.stabilize();
  }

  propose(n: number, sizes: number[] = [1]): this {
    this.raft(n).propose(sizes);
    return this.stabilize();
  }

  change(n: number, change: ConfChange): ReturnType<Raft['proposeConfChange']> {
    const proposal = this.raft(n).proposeConfChange(change, 9);
    if (proposal.ok) this.#changes.set(`${proposal.index}/${proposal.term}`, change);
    this.stabilize();
    return proposal;
  }

  cut(a: number, b: number): this {
    this.#cut.add(`${a}>${b}`).add(`${b}>${a}`);
    return this;
  }

  isolate(n: number): this {
    for (const other of this.nodes.keys()) if (other !== n) this.cut(n, other);
    return this;
  }

  heal(): this {
    this.#cut.clear();
    this.shouldDrop = () => false;
    this.sent = [];
    return this;
  }

  leaders(): number[] {
    return [...this.nodes.keys()].filter((n) => this.status(n).role === 'leader');
  }

  /** `2:leader/3` for each replica: role and term. */
  roles(): string {
    return [...this.nodes.keys()]
      .map((n) => `${n}:${this.status(n).role}/${this.status(n).term}`)
      .join(' ');
  }

  /** Each replica's log as terms, with its commit index. */
  logs(): string[] {
    return [...this.nodes.values()].map(
      ({ raft, log }) => `${log.map((entry) => entry.term).join('')}|${raft.status().commit}`,
    );
  }

  #complete(node: NetworkNode): Message[] {
    const ready = node.raft.ready();
    if (ready.snapshot !== null) {
      const { lastCompacted, keepsAbove } = ready.snapshot;
      const { index } = lastCompacted;
      node.log = keepsAbove ? node.log.filter((entry) => entry.index > index) : [];
      node.applied = index;
    }
    const first = ready.entries[0];
    if (first !== undefined) {
      node.log = [...node.log.filter(({ index }) => index < first.index), ...ready.entries];
    }
    node.raft.advance({ kind: 'durable', number: ready.number });
    node.reads.push(...ready.reads);
    if (ready.committed !== null) {
      for (let index = ready.committed.from; index <= ready.committed.to; index++) {
        this.#apply(node, index);
      }
    }
    return [...ready.messages, ...ready.messagesAfterPersist];
  }

  #apply(node: NetworkNode, index: LogIndex): void {
    const entry = node.log.find((candidate) => candidate.index === index)!;
    if (entry.kind === 'config') {
      const change = this.#changes.get(`${index}/${entry.term}`);
      node.raft.applyConfChange(entry.size === 0 ? { kind: 'leave' } : change!, index);
    }
    node.applied = index;
    node.raft.advance({ kind: 'applied', index });
  }

  #deliver(message: Message): void {
    this.sent.push(describeMessage(message));
    const { from, to } = message;
    if (this.#cut.has(`${from}>${to}`) || this.shouldDrop(message)) return;
    this.nodes.get(to as ReplicaId)?.raft.step(message);
  }
}
