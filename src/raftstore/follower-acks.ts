/** The leader's side of WAIT: counts the followers that have synced a shard's log up to an index. */

import { LEASE } from '../api/request.js';
import type { MonoMs } from '../common/time.js';
import type { Epoch, GroupId, LogIndex } from '../shard/ids.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';

/** The length of a long poll. It bounds how late a dead follower or a departed client is noticed. */
export const ACK_POLL_MS = 250;

export interface AckQuery {
  readonly group: GroupId;
  readonly rangeEpoch: Epoch;
  /** From an earlier report. Null asks for an index that covers every write acknowledged so far. */
  readonly index: LogIndex | null;
  /** The answer waits until more followers than this have synced. */
  readonly known: number;
}

/** Counts only voters. */
export interface AckReport {
  /** Committed, and therefore valid under any later leader of the group. */
  readonly index: LogIndex;
  readonly live: number;
  /** The live followers that have synced `index`. */
  readonly synced: number;
}

/** Receives the match indexes of the live followers. */
type Listener = (matches: readonly LogIndex[]) => void;

export class FollowerAcks {
  readonly #context: RaftStoreContext;
  readonly #listeners = new Map<GroupId, Set<Listener>>();

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /**
   * Answers when more than `known` or all live followers have synced, or after `ACK_POLL_MS`.
   *
   * @returns Null unless this node leads the shard at that range epoch.
   */
  async poll(query: AckQuery): Promise<AckReport | null> {
    const replica = this.#context.replicas.get(query.group);
    if (!replica?.isLeader) return null;
    const index = query.index ?? (await this.#readIndex(replica));
    if (index === null || replica.descriptor.rangeEpoch !== query.rangeEpoch) return null;
    const countSynced = (matches: readonly LogIndex[]) =>
      matches.filter((match) => match >= index).length;
    await this.#until(
      replica,
      (matches) => countSynced(matches) >= Math.min(query.known + 1, matches.length),
    );
    if (!replica.isLeader || replica.unavailable) return null;
    const matches = this.#liveMatches(replica);
    return { index, live: matches.length, synced: countSynced(matches) };
  }

  onAppendReply(replica: Replica): void {
    const listeners = this.#listeners.get(replica.group);
    if (listeners === undefined) return;
    const matches = this.#liveMatches(replica);
    for (const listener of listeners) listener(matches);
  }

  /** Reads no keys, linearizably. The commit index of a new or a deposed leader could miss writes. */
  #readIndex(replica: Replica): Promise<LogIndex | null> {
    const { clock, limits } = this.#context;
    return new Promise((resolve) =>
      replica.read({
        work: { kind: 'read-keys', onLocked: 'fail', items: [] },
        mode: LEASE,
        deadline: (clock.monotonic() + limits.electionMs) as MonoMs,
        done: ({ kind }) => resolve(kind === 'completed' ? replica.view().commit : null),
      }),
    );
  }

  async #until(replica: Replica, isDone: (matches: readonly LogIndex[]) => boolean): Promise<void> {
    if (isDone(this.#liveMatches(replica))) return;
    const { clock, outbox } = this.#context;
    const listeners = this.#listeners.get(replica.group) ?? new Set();
    this.#listeners.set(replica.group, listeners);
    // The outbox delays the appends that the quorum does not need.
    outbox.flushAll();
    await new Promise<void>((resolve) => {
      const finish = (): void => {
        timer.cancel();
        listeners.delete(listener);
        if (listeners.size === 0) this.#listeners.delete(replica.group);
        resolve();
      };
      const listener: Listener = (matches) => {
        if (isDone(matches)) finish();
      };
      const timer = clock.after(ACK_POLL_MS, finish);
      listeners.add(listener);
    });
  }

  #liveMatches(leader: Replica): LogIndex[] {
    return leader.view().progress.flatMap(({ replica, role, match }) => {
      if (role !== 'voter' || replica === leader.self) return [];
      const node = leader.nodeForReplica(replica);
      return node !== null && this.#context.heartbeats.isAlive(node) ? [match] : [];
    });
  }
}
