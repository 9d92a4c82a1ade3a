/**
 * Replicates a list of words across three replicas with `rkv/raft`. Shows leader election,
 * failover, and catching up from a snapshot.
 *
 * Run with `npx tsx examples/raft.ts`.
 *
 * The library does no I/O. This file supplies the network, storage, clock and state machine.
 */
import {
  createPrng,
  createRaft,
  type EntryMeta,
  type InitialState,
  type LogIndex,
  logIndex,
  type Message,
  type Raft,
  type RaftConfig,
  type ReplicaId,
  replicaId,
  term,
} from 'rkv/raft';

const IDS = [1, 2, 3].map(replicaId);

const CONFIG: Omit<RaftConfig, 'self'> = {
  electionTicks: 10,
  heartbeatTicks: 1,
  preVote: true,
  checkQuorum: true,
  maxAppendBytes: 64 * 1024,
  maxInflightMessages: 64,
  maxInflightBytes: 1024 * 1024,
  maxUncommittedBytes: 1024 * 1024,
  quiesceTicks: 0,
  promoteLag: 100,
};

/** Bootstrap state of a new group. After a restart, pass the persisted state instead. */
const BOOTSTRAP_STATE: InitialState = {
  hardState: { term: term(0), vote: null, commit: logIndex(0) },
  lastCompacted: { index: logIndex(0), term: term(0) },
  entries: [],
  applied: logIndex(0),
  members: { voters: IDS, outgoing: [], learners: [], learnersNext: [], autoLeave: false },
};

/** A Raft message together with its entry payloads or snapshot data. */
interface Packet {
  readonly message: Message;
  readonly payloads: readonly string[];
  readonly snapshot: readonly string[];
}

const entryKey = ({ index, term }: Pick<EntryMeta, 'index' | 'term'>): string => `${index}/${term}`;

class Replica {
  readonly raft: Raft;
  /** The state machine. */
  words: readonly string[] = [];
  readonly #log = new Map<LogIndex, EntryMeta>();
  readonly #payloads = new Map<string, string>();
  #receivedSnapshot: readonly string[] = [];

  constructor(self: ReplicaId) {
    this.raft = createRaft({ ...CONFIG, self }, BOOTSTRAP_STATE, createPrng(self));
  }

  /** Returns whether the proposal was accepted. It takes effect only once committed and applied. */
  propose(word: string): boolean {
    const proposal = this.raft.propose([Buffer.byteLength(word)]);
    if (proposal.ok) this.#payloads.set(entryKey(proposal), word);
    return proposal.ok;
  }

  /** Processes a packet and returns the packets to send in response. */
  receive({ message, payloads, snapshot }: Packet): Packet[] {
    if (message.kind === 'append') {
      message.entries.forEach((entry, i) => {
        this.#payloads.set(entryKey(entry), payloads[i] ?? '');
      });
    }
    if (message.kind === 'snapshot') this.#receivedSnapshot = snapshot;
    this.raft.step(message);
    return this.processReady();
  }

  /** Processes all pending Readys and returns the packets to send. */
  processReady(): Packet[] {
    const packets: Packet[] = [];
    while (this.raft.hasReady()) {
      const ready = this.raft.ready();
      // Pack before applying more entries: snapshot data must match the index in its message.
      packets.push(...ready.messages.map((message) => this.#pack(message)));
      if (ready.snapshot !== null) this.words = this.#receivedSnapshot;
      if (ready.snapshot?.keepsAbove === false) this.#log.clear();
      for (const entry of ready.entries) this.#log.set(entry.index, entry);
      // A real application persists these and `hardState` here, with an fsync if `mustSync` is set.
      this.raft.advance({ kind: 'durable', number: ready.number });
      packets.push(...ready.messagesAfterPersist.map((message) => this.#pack(message)));
      if (ready.committed === null) continue;
      const { from, to } = ready.committed;
      for (let index = from; index <= to; index = logIndex(index + 1)) this.#apply(index);
      this.raft.advance({ kind: 'applied', index: to });
    }
    return packets;
  }

  #pack(message: Message): Packet {
    const entries = message.kind === 'append' ? message.entries : [];
    const payloads = entries.map((entry) => this.#getPayload(entry));
    return { message, payloads, snapshot: message.kind === 'snapshot' ? this.words : [] };
  }

  /** No-op entries have no payload. */
  #getPayload(entry: EntryMeta): string {
    return this.#payloads.get(entryKey(entry)) ?? '';
  }

  /** Membership is fixed here. Otherwise, `config` entries would be passed to `applyConfChange`. */
  #apply(index: LogIndex): void {
    const entry = this.#log.get(index);
    if (entry?.kind === 'normal') this.words = [...this.words, this.#getPayload(entry)];
  }

  /** Discards applied entries from the log. */
  compact(): void {
    const { applied } = this.raft.status();
    this.raft.compact(applied);
    for (const entry of this.#log.values()) {
      if (entry.index > applied) continue;
      this.#log.delete(entry.index);
      this.#payloads.delete(entryKey(entry));
    }
  }
}

const replicas = new Map(IDS.map((id) => [id, new Replica(id)]));
/** Replicas that are partitioned from the rest. */
const isolated = new Set<ReplicaId>();

/** Delivers messages until none are left. */
function stabilize(): void {
  const packets = [...replicas.values()].flatMap((replica) => replica.processReady());
  for (let packet = packets.shift(); packet !== undefined; packet = packets.shift()) {
    const { kind, from, to } = packet.message;
    const receiver = isolated.has(from) || isolated.has(to) ? undefined : replicas.get(to);
    packets.push(...(receiver?.receive(packet) ?? []));
    if (kind !== 'snapshot') continue;
    console.log(`replica ${to} is sent a snapshot`);
    replicas.get(from)?.raft.reportSnapshot(to, receiver ? 'installed' : 'failed');
  }
}

function tick(): void {
  for (const { raft } of replicas.values()) raft.tick();
  stabilize();
}

/** Ticks until a reachable replica is the leader. */
function waitForLeader(): { readonly id: ReplicaId; readonly replica: Replica } {
  for (;;) {
    for (const [id, replica] of replicas) {
      if (!isolated.has(id) && replica.raft.status().role === 'leader') return { id, replica };
    }
    tick();
  }
}

function write(...words: readonly string[]): void {
  const { id, replica } = waitForLeader();
  for (const word of words) replica.propose(word);
  stabilize();
  console.log(
    `replica ${id} leads in term ${replica.raft.status().term}: ${replica.words.join(' ')}`,
  );
}

write('to', 'be');

// Isolate the leader. The others elect a new one, then compact the entries it missed.
const { id: oldLeaderId, replica: oldLeader } = waitForLeader();
isolated.add(oldLeaderId);
write('or', 'not');
for (const replica of replicas.values()) replica.compact();

// Heal the partition. The old leader steps down and catches up from a snapshot.
isolated.delete(oldLeaderId);
while (oldLeader.words.length < 4) tick();
write('to', 'be');
tick();

for (const [id, { words }] of replicas) console.log(`${id}: ${words.join(' ')}`);
