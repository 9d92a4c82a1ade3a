/**
 * Snapshots on their way out and in. Out: one unchanging view of the store, streamed; the log above
 * it is kept meanwhile. In: received whole into a space of its own before the core hears of it.
 */
import { type GroupId, META_GROUP, type NodeId, type ReplicaId } from '../common/ids.js';
import type { RateLimiter } from '../common/rate-limiter.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import { toRaftMembers } from '../common/shard/members.js';
import type { StateMachine } from '../kv/types.js';
import type { MessageOf } from '../raft/types.js';
import type { SnapshotHeader, SnapshotSink, Transport } from '../rpc/transport/transport.js';
import type { IncomingSnapshot } from '../storage/store/snapshot-types.js';
import type { NodeState } from '../storage/store/types.js';
import type { Log } from '../storage/wal/log.js';
import { ArrivalRoom, type RoomParts } from './arrival-room.js';
import type { Received } from './replica/installation.js';
import type { Replica } from './replica/replica.js';
import { isRefusal, SnapshotBackoff } from './snapshot-backoff.js';
import { Tails } from './tails.js';

const MOVED = 'leadership has moved';

export interface SnapshotParts {
  readonly state: NodeState;
  readonly log: Log;
  readonly transport: Transport;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly openMachine: (group: GroupId, descriptor: Descriptor) => Promise<StateMachine>;
  readonly say: (line: string, fields?: Record<string, unknown>) => void;
  /** Of copies to replicas that are new: nobody needs their vote yet. */
  readonly pace: RateLimiter;
  readonly room: RoomParts;
  readonly wake: (group: GroupId) => void;
  readonly alive: (node: NodeId) => boolean;
}

export class Snapshots {
  readonly #parts: SnapshotParts;
  /** Bytes sent so far, by group and receiver. */
  readonly #sending = new Map<string, number>();
  readonly #tails: Tails;
  readonly #backoff: SnapshotBackoff;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
    this.#backoff = new SnapshotBackoff(parts.room.clock);
    this.#tails = new Tails(parts);
  }

  onTick(): void {
    this.#tails.onTick();
    this.#backoff.onTick();
  }

  /** Streams this replica's state to a member; the outcome goes back into its progress. */
  send(group: GroupId, to: ReplicaId): void {
    const key = `${group}:${to}`;
    if (this.#sending.has(key)) return;
    this.#sending.set(key, 0);
    const report = (outcome: 'installed' | 'failed'): void => {
      this.#sending.delete(key);
      const replica = this.#parts.replica(group);
      if (replica === undefined || replica.stopped) return;
      replica.core.reportSnapshot(to, outcome);
      this.#parts.wake(group);
    };
    this.#stream(group, to).then(
      () => {
        this.#tails.end(group, to, 'installed');
        this.#backoff.forget(key);
        report('installed');
      },
      (error: unknown) => {
        this.#parts.say('snapshot not delivered', { group, to, error: String(error) });
        this.#tails.end(group, to, 'failed');
        if (isRefusal(error)) return this.#backoff.add(key, () => report('failed'));
        this.#backoff.forget(key);
        report('failed');
      },
    );
  }

  /** Of the snapshot that is on its way to this member. */
  sentBytes(group: GroupId, to: ReplicaId): number {
    return this.#sending.get(`${group}:${to}`) ?? 0;
  }

  /** The catalogue is small, and a node without it is of little use. */
  #isNew(group: GroupId, to: ReplicaId): boolean {
    const members = this.#parts.replica(group)?.descriptor.members ?? [];
    return (
      group !== META_GROUP &&
      members.some(({ replica, role }) => replica === to && role === 'learner')
    );
  }

  async *#counted(
    group: GroupId,
    to: ReplicaId,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    const isNew = this.#isNew(group, to);
    for await (const chunk of chunks) {
      if (isNew) await this.#parts.pace.take(chunk.length);
      yield chunk;
      const key = `${group}:${to}`;
      this.#sending.set(key, (this.#sending.get(key) ?? 0) + chunk.length);
    }
  }

  async #stream(group: GroupId, to: ReplicaId): Promise<void> {
    const { state, transport } = this.#parts;
    const replica = this.#parts.replica(group);
    const node = replica?.where.nodeOf(to) ?? null;
    if (replica === undefined || node === null) throw new Error('not a member');
    const { role, term } = replica.view();
    if (role !== 'leader') throw new Error(MOVED);
    const outgoing = await state.snapshot(group);
    const { descriptor } = outgoing;
    this.#tails.begin(group, to, descriptor.applied.index);
    try {
      // The flush took its time, and who gets a snapshot follows its sender in the term it names.
      if (replica.view().term !== term) throw new Error(MOVED);
      const header: SnapshotHeader = {
        group,
        from: replica.self,
        to,
        term,
        index: descriptor.applied.index,
        indexTerm: descriptor.applied.term,
        formatVersion: descriptor.formatVersion,
        descriptor: state.encodeDescriptor(descriptor),
        dataBytes: replica.machine?.state.counts().bytes ?? 0,
      };
      const chunks = this.#counted(group, to, outgoing.chunks);
      await transport.sendSnapshot(node, header, chunks, () => outgoing.summary());
    } finally {
      await outgoing.close();
    }
  }

  receive(from: NodeId, header: SnapshotHeader): SnapshotSink {
    const { group } = header;
    const replica = this.#parts.replica(group);
    if (replica === undefined || replica.self !== header.to || replica.stopped) {
      throw new Error(`no replica ${header.to} of group ${group} here`);
    }
    this.#parts.say('receiving a snapshot', { group, from, index: header.index });
    const incoming = this.#parts.state.receive(group, header.to, header.descriptor);
    const room = new ArrivalRoom(this.#parts.room, {
      dataBytes: header.dataBytes,
      replacedBytes: replica.machine?.state.counts().bytes ?? 0,
    });
    // From its end on the snapshot is the core's: its record may be durable when the stream breaks.
    let ending = false;
    let broken: string | null = null;
    return {
      chunk: (bytes) =>
        orDeleted(incoming, async () => {
          await room.take(bytes.length);
          await incoming.chunk(bytes);
        }),
      finish: async (summary) => {
        ending = true;
        const descriptor = await orDeleted(incoming, () => incoming.finish(summary));
        if (broken !== null) {
          await incoming.abort();
          throw new Error(broken);
        }
        await this.#offer(replica, header, descriptor, incoming);
        this.#parts.say('snapshot installed', { group, index: header.index });
      },
      abort(reason) {
        broken = reason;
        if (!ending) incoming.abort().catch(() => undefined);
      },
    };
  }

  #offer(
    replica: Replica,
    header: SnapshotHeader,
    descriptor: Descriptor,
    incoming: IncomingSnapshot,
  ): Promise<void> {
    const { group, index, indexTerm } = header;
    const encoded = this.#parts.state.encodeDescriptor(descriptor);
    return new Promise((resolve, reject) => {
      const received: Received = {
        record: {
          kind: 'snapshot',
          group,
          replica: replica.self,
          index,
          term: indexTerm,
          space: incoming.storagePrefix,
          keepsAbove: false,
          descriptor: encoded,
        },
        install: () => this.#parts.openMachine(group, descriptor),
        refused(reason) {
          incoming.abort().then(() => reject(new Error(reason)), reject);
        },
        installed: resolve,
        failed: reject,
      };
      const message: MessageOf<'snapshot'> = {
        kind: 'snapshot',
        from: header.from,
        to: header.to,
        term: header.term,
        floor: { index, term: indexTerm },
        members: toRaftMembers(descriptor),
      };
      replica.offer(received, message);
    });
  }
}

/** What is refused is nobody's: its rows go before the sender hears of it and tries again. */
async function orDeleted<T>(incoming: IncomingSnapshot, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await incoming.abort();
    throw error;
  }
}
