/**
 * Sends and receives Raft snapshots. The sender streams a point-in-time view of the store and
 * retains the log after it. The receiver writes the whole snapshot under a new storage prefix
 * before offering it to Raft.
 */
import { type GroupId, META_GROUP, type NodeId, type ReplicaId } from '../common/ids.js';
import type { RateLimiter } from '../common/rate-limiter.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import { toRaftMembers } from '../common/shard/members.js';
import type { StateMachine } from '../kv/state-machine-types.js';
import type { MessageOf } from '../raft/types.js';
import type { SnapshotHeader, SnapshotSink, Transport } from '../rpc/transport/transport.js';
import type { IncomingSnapshot, NodeState } from '../storage/store/types.js';
import type { Log } from '../storage/wal/log.js';
import { LogRetention } from './log-retention.js';
import type { Replica } from './replica/replica.js';
import type { ReceivedSnapshot } from './replica/snapshot-installer.js';
import { isRejection, SnapshotBackoff } from './snapshot-backoff.js';
import { type DiskSpaceDeps, SnapshotSpaceGuard } from './snapshot-space-guard.js';

const NOT_LEADER = 'this replica is no longer the leader';

export interface SnapshotManagerDeps {
  readonly store: NodeState;
  readonly wal: Log;
  readonly transport: Transport;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly openStateMachine: (group: GroupId, descriptor: Descriptor) => Promise<StateMachine>;
  readonly logEvent: (message: string, fields?: Record<string, unknown>) => void;
  /** Throttles snapshots to learners, which no quorum is waiting for. */
  readonly rateLimiter: RateLimiter;
  readonly diskSpace: DiskSpaceDeps;
  readonly wake: (group: GroupId) => void;
  readonly isAlive: (node: NodeId) => boolean;
}

export class SnapshotManager {
  /** Totals since the node started. */
  readonly stats = { sent: 0, sendFailures: 0, installed: 0, sentBytes: 0 };
  readonly #deps: SnapshotManagerDeps;
  /** Bytes sent so far, by group and receiver. */
  readonly #sending = new Map<string, number>();
  readonly #retention: LogRetention;
  readonly #backoff: SnapshotBackoff;

  constructor(deps: SnapshotManagerDeps) {
    this.#deps = deps;
    this.#backoff = new SnapshotBackoff(deps.diskSpace.clock);
    this.#retention = new LogRetention(deps);
  }

  onTick(): void {
    this.#retention.onTick();
    this.#backoff.onTick();
  }

  /** Streams a snapshot to a member and reports the outcome to Raft. */
  send(group: GroupId, to: ReplicaId): void {
    const key = `${group}:${to}`;
    if (this.#sending.has(key)) return;
    this.#sending.set(key, 0);
    const report = (outcome: 'installed' | 'failed'): void => {
      this.#sending.delete(key);
      const replica = this.#deps.replica(group);
      if (replica === undefined || replica.stopped) return;
      replica.raft.reportSnapshot(to, outcome);
      this.#deps.wake(group);
    };
    this.#stream(group, to).then(
      () => {
        this.stats.sent++;
        this.#retention.end(group, to, 'installed');
        this.#backoff.reset(key);
        report('installed');
      },
      (error: unknown) => {
        this.#deps.logEvent('failed to send snapshot', { group, to, error: String(error) });
        this.stats.sendFailures++;
        this.#retention.end(group, to, 'failed');
        if (isRejection(error)) return this.#backoff.add(key, () => report('failed'));
        this.#backoff.reset(key);
        report('failed');
      },
    );
  }

  /** Bytes sent so far of the snapshot in flight to this member, or 0. */
  sentBytes(group: GroupId, to: ReplicaId): number {
    return this.#sending.get(`${group}:${to}`) ?? 0;
  }

  /** Metadata snapshots are never throttled: they are small and a node cannot work without them. */
  #isThrottled(group: GroupId, to: ReplicaId): boolean {
    const members = this.#deps.replica(group)?.descriptor.members ?? [];
    return (
      group !== META_GROUP &&
      members.some(({ replica, role }) => replica === to && role === 'learner')
    );
  }

  async *#meterChunks(
    group: GroupId,
    to: ReplicaId,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    const isThrottled = this.#isThrottled(group, to);
    for await (const chunk of chunks) {
      if (isThrottled) await this.#deps.rateLimiter.take(chunk.length);
      yield chunk;
      this.stats.sentBytes += chunk.length;
      const key = `${group}:${to}`;
      this.#sending.set(key, (this.#sending.get(key) ?? 0) + chunk.length);
    }
  }

  async #stream(group: GroupId, to: ReplicaId): Promise<void> {
    const { store, transport } = this.#deps;
    const replica = this.#deps.replica(group);
    const node = replica?.locations.nodeForReplica(to) ?? null;
    if (replica === undefined || node === null)
      throw new Error('the snapshot recipient is not a member');
    const { role, term } = replica.view();
    if (role !== 'leader') throw new Error(NOT_LEADER);
    const outgoing = await store.snapshot(group);
    const { descriptor } = outgoing;
    this.#retention.begin(group, to, descriptor.applied.index);
    try {
      // The term may have changed during the flush, and the receiver treats the sender as the
      // leader.
      if (replica.view().term !== term) throw new Error(NOT_LEADER);
      const header: SnapshotHeader = {
        group,
        from: replica.self,
        to,
        term,
        index: descriptor.applied.index,
        indexTerm: descriptor.applied.term,
        formatVersion: descriptor.formatVersion,
        descriptor: store.encodeDescriptor(descriptor),
        dataBytes: replica.stateMachine?.state.counts().bytes ?? 0,
      };
      const chunks = this.#meterChunks(group, to, outgoing.chunks);
      await transport.sendSnapshot(node, header, chunks, () => outgoing.summary());
    } finally {
      await outgoing.close();
    }
  }

  receive(from: NodeId, header: SnapshotHeader): SnapshotSink {
    const { group } = header;
    const replica = this.#deps.replica(group);
    if (replica === undefined || replica.self !== header.to || replica.stopped) {
      throw new Error(`replica ${header.to} of group ${group} is not on this node`);
    }
    this.#deps.logEvent('receiving a snapshot', { group, from, index: header.index });
    const incoming = this.#deps.store.receive(group, header.to, header.descriptor);
    const spaceGuard = new SnapshotSpaceGuard(this.#deps.diskSpace, {
      dataBytes: header.dataBytes,
      replacedBytes: replica.stateMachine?.state.counts().bytes ?? 0,
    });
    // Once `finish` starts, an abort must not delete the data: its WAL record may already be
    // durable.
    let finishing = false;
    let abortReason: string | null = null;
    return {
      chunk: (bytes) =>
        abortOnError(incoming, async () => {
          await spaceGuard.admit(bytes.length);
          await incoming.chunk(bytes);
        }),
      finish: async (summary) => {
        finishing = true;
        const descriptor = await abortOnError(incoming, () => incoming.finish(summary));
        if (abortReason !== null) {
          await incoming.abort();
          throw new Error(abortReason);
        }
        await this.#offer(replica, header, descriptor, incoming);
        this.stats.installed++;
        this.#deps.logEvent('snapshot installed', { group, index: header.index });
      },
      abort(reason) {
        abortReason = reason;
        if (!finishing) incoming.abort().catch(() => undefined);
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
    const encoded = this.#deps.store.encodeDescriptor(descriptor);
    return new Promise((resolve, reject) => {
      const received: ReceivedSnapshot = {
        record: {
          kind: 'snapshot',
          group,
          replica: replica.self,
          index,
          term: indexTerm,
          storagePrefix: incoming.storagePrefix,
          keepsAbove: false,
          descriptor: encoded,
        },
        install: () => this.#deps.openStateMachine(group, descriptor),
        onRejected(reason) {
          incoming.abort().then(() => reject(new Error(reason)), reject);
        },
        onInstalled: resolve,
        onFailed: reject,
      };
      const message: MessageOf<'snapshot'> = {
        kind: 'snapshot',
        from: header.from,
        to: header.to,
        term: header.term,
        lastCompacted: { index, term: indexTerm },
        members: toRaftMembers(descriptor),
      };
      replica.offerSnapshot(received, message);
    });
  }
}

/** Deletes the partial snapshot on failure, before the sender sees the error and retries. */
async function abortOnError<T>(incoming: IncomingSnapshot, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await incoming.abort();
    throw error;
  }
}
