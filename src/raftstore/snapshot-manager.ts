/**
 * Sends and receives Raft snapshots. The sender streams a point-in-time view of the store and
 * retains the log after it. The receiver writes the whole snapshot under a new storage prefix
 * before offering it to Raft.
 */

import { Backoff } from '../common/backoff.js';
import { type Clock, sleep } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { createRateLimiter, type RateLimiter } from '../common/rate-limiter.js';
import type { MessageOf } from '../raft/types.js';
import type { SnapshotHeader, SnapshotSink } from '../rpc/transport/transport.js';
import type { Descriptor } from '../shard/descriptor.js';
import { type GroupId, META_GROUP, type NodeId, type ReplicaId, ZERO_TERM } from '../shard/ids.js';
import { toRaftMembers } from '../shard/members.js';
import { isStoreCorruption, StoreFailed } from '../storage/engine/ordered-store.js';
import { encodeDescriptor } from '../storage/store/encoding/descriptor.js';
import type { IncomingSnapshot } from '../storage/store/snapshot/transfer.js';
import type { CatchUp } from './catch-up.js';
import type { RaftStoreContext } from './context.js';
import type { Quarantine } from './quarantine.js';
import type { ReceivedSnapshot, Replica } from './replica/replica.js';

const NOT_LEADER = 'this replica is no longer the leader';

/**
 * A learner sends its snapshot with term 0, and the receiver's Raft core never sees it. It can
 * therefore only replace the data at an index that the receiver has committed.
 */
type Sender = 'leader' | 'learner';

export class SnapshotManager {
  /** Totals since the node started. */
  readonly stats = { sent: 0, sendFailures: 0, installed: 0, sentBytes: 0 };
  /**
   * When a snapshot last failed because this node could not read its store. A failure that quarantines
   * the replica does not count, because the next leader sends that snapshot.
   */
  readFailedAt = -Infinity;
  readonly #context: RaftStoreContext;
  readonly #quarantine: Quarantine;
  /** Bytes sent so far, by group and receiver. */
  readonly #sentBytesByTransfer = new Map<string, number>();
  readonly #catchUp: CatchUp;
  /** Throttles snapshots to learners, which no quorum is waiting for. */
  readonly #rateLimiter: RateLimiter;
  readonly #backoff: SnapshotBackoff;

  constructor(context: RaftStoreContext, quarantine: Quarantine, catchUp: CatchUp) {
    this.#context = context;
    this.#quarantine = quarantine;
    this.#backoff = new SnapshotBackoff(context.clock);
    this.#rateLimiter = createRateLimiter(() => context.limits.jobBytesPerSecond, context.clock);
    this.#catchUp = catchUp;
  }

  onTick(): void {
    this.#backoff.onTick();
  }

  /** Streams a snapshot to a member and reports the outcome to Raft. */
  send(group: GroupId, to: ReplicaId, sender: Sender = 'leader'): void {
    const key = `${group}:${to}`;
    if (this.#sentBytesByTransfer.has(key)) return;
    this.#sentBytesByTransfer.set(key, 0);
    const report = (outcome: 'installed' | 'failed'): void => {
      this.#sentBytesByTransfer.delete(key);
      const replica = this.#context.replicas.get(group);
      if (replica === undefined || replica.stopped) return;
      replica.raft.reportSnapshot(to, outcome);
      replica.wake();
    };
    const startedAt = this.#context.clock.monotonic();
    this.#stream(group, to, sender).then(
      () => {
        this.stats.sent++;
        this.#backoff.reset(key);
        report('installed');
      },
      (error: unknown) => {
        this.#context.logEvent('failed to send snapshot', { group, to, error: String(error) });
        this.stats.sendFailures++;
        this.#catchUp.onSnapshot(group, to, null);
        if (isRejection(error) || this.readFailedAt >= startedAt)
          return this.#backoff.add(key, () => report('failed'));
        this.#backoff.reset(key);
        report('failed');
      },
    );
  }

  /** Bytes sent so far of the snapshot in flight to this member, or 0. */
  sentBytes(group: GroupId, to: ReplicaId): number {
    return this.#sentBytesByTransfer.get(`${group}:${to}`) ?? 0;
  }

  async *#meterChunks(
    group: GroupId,
    to: ReplicaId,
    node: NodeId,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    const members = this.#context.replicas.get(group)?.descriptor.members ?? [];
    const isLearner = members.some(({ replica, role }) => replica === to && role === 'learner');
    // Metadata snapshots are never throttled: they are small and a node cannot work without them.
    const isThrottled = isLearner && group !== META_GROUP;
    for await (const chunk of chunks) {
      if (isThrottled) await this.#rateLimiter.take(chunk.length);
      yield chunk;
      this.stats.sentBytes += chunk.length;
      this.#catchUp.onSnapshotChunk(node, chunk.length);
      const key = `${group}:${to}`;
      this.#sentBytesByTransfer.set(key, (this.#sentBytesByTransfer.get(key) ?? 0) + chunk.length);
    }
  }

  async *#watchReads(
    replica: Replica,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncIterable<Uint8Array> {
    try {
      yield* chunks;
    } catch (error) {
      this.#onReadError(replica, error);
    }
  }

  /** A leader that cannot read its data would keep the other replicas from being rebuilt. */
  #onReadError({ group, descriptor }: Replica, error: unknown): never {
    const { clock, heartbeats, node: self } = this.#context;
    const hasOtherCopy = descriptor.members.some(
      ({ node }) => node !== self && heartbeats.isAlive(node) && !heartbeats.isBehind(node, group),
    );
    if (hasOtherCopy && isStoreCorruption(error)) this.#quarantine.add(group, String(error));
    else if (error instanceof StoreFailed) this.readFailedAt = clock.monotonic();
    throw error;
  }

  async #stream(group: GroupId, to: ReplicaId, sender: Sender): Promise<void> {
    const { store, transport } = this.#context;
    const replica = this.#context.replicas.get(group);
    const node = replica?.nodeForReplica(to) ?? null;
    if (replica === undefined || node === null)
      throw new Error('the snapshot recipient is not a member');
    const { role, term, applied } = replica.view();
    if (sender === 'leader' && role !== 'leader') throw new Error(NOT_LEADER);
    this.#catchUp.onSnapshot(group, to, applied);
    const outgoing = await store
      .snapshot(group)
      .catch((error) => this.#onReadError(replica, error));
    const { descriptor } = outgoing;
    try {
      // The term may have changed during the flush, and the receiver treats the sender as the
      // leader.
      if (replica.view().term !== term) throw new Error(NOT_LEADER);
      if (replica.quarantined) throw new Error('this replica is quarantined');
      const hasRatio = store.tables?.isPatched;
      const header: SnapshotHeader = {
        group,
        from: replica.self,
        to,
        term: sender === 'leader' ? term : ZERO_TERM,
        index: descriptor.applied.index,
        indexTerm: descriptor.applied.term,
        formatVersion: descriptor.formatVersion,
        descriptor: encodeDescriptor(descriptor),
        dataBytes: this.#storedBytes(replica),
        ...(hasRatio && { compressionRatio: store.compressionRatio }),
      };
      const chunks = this.#meterChunks(group, to, node, this.#watchReads(replica, outgoing.chunks));
      await transport.sendSnapshot(node, header, chunks, () => outgoing.summary());
    } finally {
      await outgoing.close();
    }
  }

  /** The size of a replica's data and secondary indexes, before compression. */
  #storedBytes({ stateMachine }: Pick<Replica, 'stateMachine'>): number {
    if (!stateMachine) return 0;
    const { state } = stateMachine;
    return state.counts().bytes + this.#context.store.indexes.bytes(state.descriptor);
  }

  receive(from: NodeId, header: SnapshotHeader): SnapshotSink {
    const { group } = header;
    const replica = this.#context.replicas.get(group);
    if (replica === undefined || replica.self !== header.to || replica.stopped) {
      throw new Error(`replica ${header.to} of group ${group} is not on this node`);
    }
    if (replica.applyFailure) throw new Error('the replica is halted');
    if (this.#context.isLogOnly) throw new Error('the node is waiting to rebuild its store');
    this.#context.logEvent('receiving a snapshot', { group, from, index: header.index });
    const incoming = this.#context.store.receive(group, header.to, header.descriptor);
    const replacedBytes = this.#storedBytes(replica);
    const ratio = this.#context.store.tables?.isPatched ? header.compressionRatio : 1;
    const spaceGuard = new SnapshotSpaceGuard(
      this.#context,
      header.dataBytes,
      replacedBytes,
      ratio,
    );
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
        this.#context.logEvent('snapshot installed', { group, index: header.index });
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
    const { store, openStateMachine } = this.#context;
    const encoded = encodeDescriptor(descriptor);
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
        install: () =>
          this.#quarantine.openVerified(group, async () => {
            const state = await store.install(group, descriptor);
            return store.retryReads(() => openStateMachine(group, state));
          }),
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

/**
 * Space is rechecked because other writers also consume it and the announced size is an estimate.
 */
const CHECK_INTERVAL_BYTES = 4 * 1024 * 1024;
/** Delays the rejection, because the sender retries immediately. */
const REJECT_DELAY_MS = 1_000;

/**
 * Rejects an incoming snapshot as soon as the rest of it would not fit on disk. At the critical
 * level a node accepts no appends for any shard, and with a full disk it may be unable to restart.
 * A snapshot much smaller than the data it replaces frees space, so it may go below that level.
 */
export class SnapshotSpaceGuard {
  readonly #context: RaftStoreContext;
  readonly #replacedBytes: number;
  readonly #compressionRatio: number;
  #remainingBytes: number;
  #receivedBytes = 0;
  #bytesUntilCheck = 0;

  /**
   * @param dataBytes - Estimated size of the snapshot. 0 if empty or unknown.
   * @param replacedBytes - Size of the local data that the snapshot replaces.
   * @param compressionRatio - Expected bytes on disk per byte of the snapshot.
   */
  constructor(
    context: RaftStoreContext,
    dataBytes: number,
    replacedBytes: number,
    compressionRatio = 1,
  ) {
    this.#compressionRatio = compressionRatio;
    this.#context = context;
    this.#remainingBytes = dataBytes;
    this.#replacedBytes = replacedBytes;
  }

  /** Call before writing a chunk. Rejects with `FULL` if the rest of the snapshot does not fit. */
  async admit(bytes: number): Promise<void> {
    if (this.#bytesUntilCheck <= 0) {
      const shrinks = 2 * (this.#receivedBytes + this.#remainingBytes) < this.#replacedBytes;
      const headroomBytes = await this.#context.headroomBytes(shrinks);
      if (headroomBytes < this.#remainingBytes * this.#compressionRatio) {
        await sleep(this.#context.clock, REJECT_DELAY_MS);
        throw new RkvError(
          'FULL',
          'Cannot receive the snapshot: not enough disk space. Free some space on this node.',
        );
      }
      this.#bytesUntilCheck = CHECK_INTERVAL_BYTES;
    }
    this.#bytesUntilCheck -= bytes;
    this.#receivedBytes += bytes;
    this.#remainingBytes = Math.max(0, this.#remainingBytes - bytes);
  }
}

const BACKOFF = new Backoff(1_000, 15_000);

/** Whether the error is a `SnapshotError` caused by the receiver's rejection. */
export const isRejection = (error: unknown): boolean =>
  (error as { readonly outcome?: unknown } | null)?.outcome === 'refused';

/**
 * Exponential backoff for snapshots that the receiver rejected, usually for lack of disk space.
 * Each attempt costs a store snapshot and a partial transfer. Raft retries as soon as it learns of
 * a failure, so the backoff works by delaying that report.
 */
export class SnapshotBackoff {
  readonly #clock: Clock;
  /** Keyed by group and receiver. */
  readonly #rejections = new Map<string, number>();
  readonly #pending = new Map<string, { readonly reportAt: number; readonly report: () => void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Schedules `report` after a rejection. The first in a series is reported immediately. */
  add(key: string, report: () => void): void {
    const earlier = this.#rejections.get(key) ?? 0;
    this.#rejections.set(key, earlier + 1);
    const reportAt = this.#clock.monotonic() + BACKOFF.delayMs(earlier - 1);
    if (earlier === 0) report();
    else this.#pending.set(key, { reportAt, report });
  }

  /** Call after any outcome other than a rejection. */
  reset(key: string): void {
    this.#rejections.delete(key);
  }

  onTick(): void {
    for (const [key, { reportAt, report }] of this.#pending) {
      if (this.#clock.monotonic() < reportAt) continue;
      this.#pending.delete(key);
      report();
    }
  }
}
