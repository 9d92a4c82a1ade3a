/**
 * Sends a replica's Raft messages. The core's appends carry only entry metadata, so payloads are
 * attached here, from memory or from the WAL (pausing replication to that follower during the
 * read). If the entries were compacted, the core is notified and falls back to a snapshot.
 */

import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../../common/ids.js';
import type { Message, MessageOf, Raft } from '../../raft/types.js';
import type { LogEntry } from '../../storage/wal/log.js';
import type { Scheduler } from '../scheduler.js';
import type { EntryCache } from './entry-cache.js';
import type { ReadLog, RecentLog, ReplicaObserver, ReplicaTransport } from './types.js';

export interface MessageSenderDeps {
  readonly group: GroupId;
  readonly raft: Raft;
  readonly transport: ReplicaTransport;
  readonly scheduler: Pick<Scheduler, 'wake'>;
  readonly observer: Pick<ReplicaObserver, 'onFatal'>;
  readonly cache: EntryCache;
  readonly readLog: ReadLog;
  readonly recentLog: RecentLog;
  readonly nodeForReplica: (replica: ReplicaId) => NodeId | null;
  /** Tells the Raft core which entries the WAL has discarded. */
  readonly compact: () => void;
  readonly stopped: () => boolean;
}

export class MessageSender {
  readonly #deps: MessageSenderDeps;
  /**
   * Appends queued behind a WAL read, per follower. They must stay in order, or the follower would
   * reject one and force a resend of all that follow.
   */
  readonly #queuedAppends = new Map<ReplicaId, MessageOf<'append'>[]>();

  constructor(deps: MessageSenderDeps) {
    this.#deps = deps;
  }

  send(message: Message): void {
    const { group, transport, nodeForReplica } = this.#deps;
    const node = nodeForReplica(message.to);
    if (node === null) return;
    if (message.kind === 'snapshot') {
      transport.sendSnapshot(group, message.to);
      return;
    }
    if (message.kind !== 'append') {
      transport.send(group, node, message, []);
      return;
    }
    const queued = this.#queuedAppends.get(message.to);
    const payloads = queued === undefined ? this.#cachedPayloads(message) : null;
    if (payloads !== null) transport.send(group, node, message, payloads);
    else if (queued !== undefined) queued.push(message);
    else this.#readBack(node, message);
  }

  /** Returns null unless all payloads are in memory. */
  #cachedPayloads(message: MessageOf<'append'>): Uint8Array[] | null {
    const payloads: Uint8Array[] = [];
    for (const { index, term, size } of message.entries) {
      const bytes = size === 0 ? EMPTY_BYTES : this.#deps.cache.get(index, term)?.bytes;
      if (bytes === undefined) return this.#recentPayloads(message);
      payloads.push(bytes);
    }
    return payloads;
  }

  /** Applied entries leave the entry cache but stay in the WAL's cache for a while. */
  #recentPayloads(message: MessageOf<'append'>): Uint8Array[] | null {
    const { from, to } = indexRange(message);
    const found = this.#deps.recentLog(from, to, Number.MAX_SAFE_INTEGER);
    if (found === null || !matchesAppend(found, message)) return null;
    return found.map((entry) => entry.bytes);
  }

  #readBack(node: NodeId, first: MessageOf<'append'>): void {
    const { group, raft, observer } = this.#deps;
    const appends = [first];
    this.#queuedAppends.set(first.to, appends);
    raft.pauseAppends(first.to);
    this.#sendInOrder(node, first.to, appends).catch((error: unknown) =>
      observer.onFatal(group, error),
    );
  }

  /** Also sends appends that are added to `appends` while it runs. */
  async #sendInOrder(
    node: NodeId,
    member: ReplicaId,
    appends: readonly MessageOf<'append'>[],
  ): Promise<void> {
    const { group, raft, transport, scheduler, compact, stopped } = this.#deps;
    for (const append of appends) {
      const payloads = this.#cachedPayloads(append) ?? (await this.#readPayloads(append));
      if (stopped()) return;
      if (payloads === null) {
        compact();
        raft.reportUnreachable(member);
        break;
      }
      transport.send(group, node, append, payloads);
      scheduler.wake(group);
    }
    this.#queuedAppends.delete(member);
    raft.resumeAppends(member);
    scheduler.wake(group);
  }

  async #readPayloads(message: MessageOf<'append'>): Promise<Uint8Array[] | null> {
    const { from, to } = indexRange(message);
    // Yield first: new entries reach the WAL only at the end of the scheduler's current run.
    await Promise.resolve();
    const found = await this.#deps.readLog(from, to, Number.MAX_SAFE_INTEGER);
    return found !== null && matchesAppend(found, message) ? found.map(({ bytes }) => bytes) : null;
  }
}

const indexRange = ({ entries }: MessageOf<'append'>): { from: LogIndex; to: LogIndex } => ({
  from: must(entries[0], 'first entry').index,
  to: must(entries.at(-1), 'last entry').index,
});

/** Whether the log still holds exactly the entries that the message refers to. */
const matchesAppend = (found: readonly LogEntry[], message: MessageOf<'append'>): boolean =>
  found.length === message.entries.length &&
  found.every((entry, i) => entry.term === message.entries[i]?.term);
