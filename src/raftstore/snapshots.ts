/**
 * Sends and receives Raft snapshots. The sender streams a point-in-time view of the store and
 * retains the log after it. The receiver writes the whole snapshot under a new storage prefix
 * before offering it to Raft.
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

const MOVED = 'this replica is no longer the leader';

export interface SnapshotParts {
  readonly state: NodeState;
  readonly log: Log;
  readonly transport: Transport;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly openMachine: (group: GroupId, descriptor: Descriptor) => Promise<StateMachine>;
  readonly say: (line: string, fields?: Record<string, unknown>) => void;
  /** Throttles snapshots to learners, which no quorum is waiting for. */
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

  /** Streams a snapshot to a member and reports the outcome to Raft. */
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
        this.#parts.say('failed to send snapshot', { group, to, error: String(error) });
        this.#tails.end(group, to, 'failed');
        if (isRefusal(error)) return this.#backoff.add(key, () => report('failed'));
        this.#backoff.forget(key);
        report('failed');
      },
    );
  }

  /** Bytes sent so far of the snapshot in flight to this member, or 0. */
  sentBytes(group: GroupId, to: ReplicaId): number {
    return this.#sending.get(`${group}:${to}`) ?? 0;
  }

  /** Metadata snapshots are never throttled: they are small and a node cannot work without them. */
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
    if (replica === undefined || node === null)
      throw new Error('the snapshot recipient is not a member');
    const { role, term } = replica.view();
    if (role !== 'leader') throw new Error(MOVED);
    const outgoing = await state.snapshot(group);
    const { descriptor } = outgoing;
    this.#tails.begin(group, to, descriptor.applied.index);
    try {
      // The term may have changed during the flush, and the receiver treats the sender as the
      // leader.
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
      throw new Error(`replica ${header.to} of group ${group} is not on this node`);
    }
    this.#parts.say('receiving a snapshot', { group, from, index: header.index });
    const incoming = this.#parts.state.receive(group, header.to, header.descriptor);
    const room = new ArrivalRoom(this.#parts.room, {
      dataBytes: header.dataBytes,
      replacedBytes: replica.machine?.state.counts().bytes ?? 0,
    });
    // Once `finish` starts, an abort must not delete the data: its WAL record may already be
    // durable.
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

/** Deletes the partial snapshot on failure, before the sender sees the error and retries. */
async function orDeleted<T>(incoming: IncomingSnapshot, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await incoming.abort();
    throw error;
  }
}
