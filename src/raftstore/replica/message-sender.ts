/**
 * Sends a replica's Raft messages. The core's appends carry only entry metadata, so payloads are
 * attached here, from memory or from the WAL (pausing replication to that follower during the
 * read). If the entries were compacted, the core is notified and falls back to a snapshot.
 */

import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { Message, MessageOf } from '../../raft/types.js';
import type { LogIndex, NodeId, ReplicaId } from '../../shard/ids.js';
import type { LogEntry } from '../../storage/wal/log.js';
import type { Outbox } from '../outbox.js';
import type { EntryCache } from './entry-cache.js';
import type { ReplicaContext, ReplicaHandle } from './types.js';

type Append = MessageOf<'append'>;

const NO_BYTE_LIMIT = Number.MAX_SAFE_INTEGER;

/** A shard replica, or the replica of the Raft library in `runtime`. */
type SendingReplica = Pick<
  ReplicaHandle,
  'group' | 'raft' | 'stopped' | 'nodeForReplica' | 'sendSnapshot' | 'wake' | 'compact' | 'fail'
>;

interface SenderContext extends Pick<ReplicaContext, 'wal'> {
  readonly outbox: Pick<Outbox, 'send'>;
}

export class MessageSender {
  readonly #context: SenderContext;
  readonly #replica: SendingReplica;
  readonly #cache: EntryCache;
  /**
   * Appends queued behind a WAL read, per follower. They must stay in order, or the follower would
   * reject one and force a resend of all that follow.
   */
  readonly #queuedAppends = new Map<ReplicaId, Append[]>();

  constructor(context: SenderContext, replica: SendingReplica, cache: EntryCache) {
    this.#context = context;
    this.#replica = replica;
    this.#cache = cache;
  }

  /** @param mayWait - See `Outbox.send`. */
  send(message: Message, mayWait = false): void {
    const { outbox } = this.#context;
    const { group } = this.#replica;
    const node = this.#replica.nodeForReplica(message.to);
    if (node === null) return;
    if (message.kind === 'snapshot') {
      this.#replica.sendSnapshot(message.to);
      return;
    }
    if (message.kind !== 'append') {
      outbox.send(node, { group, message, payloads: [] }, mayWait);
      return;
    }
    const queued = this.#queuedAppends.get(message.to);
    const payloads = queued === undefined ? this.#cachedPayloads(message) : null;
    if (payloads !== null) outbox.send(node, { group, message, payloads }, mayWait);
    else if (queued !== undefined) queued.push(message);
    else this.#readBack(node, message);
  }

  /** Returns null unless all payloads are in memory. */
  #cachedPayloads(message: Append): Uint8Array[] | null {
    const payloads: Uint8Array[] = [];
    for (const { index, term, size } of message.entries) {
      const bytes = size === 0 ? EMPTY_BYTES : this.#cache.get(index, term)?.bytes;
      if (bytes === undefined) return this.#recentPayloads(message);
      payloads.push(bytes);
    }
    return payloads;
  }

  /** Applied entries leave the entry cache but stay in the WAL's cache for a while. */
  #recentPayloads(message: Append): Uint8Array[] | null {
    const [from, to] = indexRange(message);
    const found = this.#context.wal.cachedEntries(this.#replica.group, from, to, NO_BYTE_LIMIT);
    return payloadsOf(message, found);
  }

  #readBack(node: NodeId, first: Append): void {
    const appends = [first];
    this.#queuedAppends.set(first.to, appends);
    this.#replica.raft.pauseAppends(first.to);
    this.#sendInOrder(node, first.to, appends).catch((error: unknown) => this.#replica.fail(error));
  }

  /** Also sends appends that are added to `appends` while it runs. */
  async #sendInOrder(node: NodeId, member: ReplicaId, appends: readonly Append[]): Promise<void> {
    const { group, raft } = this.#replica;
    for (const append of appends) {
      const payloads = this.#cachedPayloads(append) ?? (await this.#readPayloads(append));
      if (this.#replica.stopped) return;
      if (payloads === null) {
        this.#replica.compact();
        raft.reportUnreachable(member);
        break;
      }
      this.#context.outbox.send(node, { group, message: append, payloads });
      this.#replica.wake();
    }
    this.#queuedAppends.delete(member);
    raft.resumeAppends(member);
    this.#replica.wake();
  }

  async #readPayloads(message: Append): Promise<Uint8Array[] | null> {
    const [from, to] = indexRange(message);
    // Yield first: new entries reach the WAL only at the end of the scheduler's current run.
    await Promise.resolve();
    const found = await this.#context.wal.entries(this.#replica.group, from, to, NO_BYTE_LIMIT);
    return payloadsOf(message, found);
  }
}

const indexRange = ({ entries }: Append): [from: LogIndex, to: LogIndex] => [
  must(entries[0], 'first entry').index,
  must(entries.at(-1), 'last entry').index,
];

/** Returns null unless the log still holds exactly the entries that the message refers to. */
export function payloadsOf(
  { entries }: Pick<Append, 'entries'>,
  found: readonly LogEntry[] | null,
): Uint8Array[] | null {
  if (found?.length !== entries.length) return null;
  const matches = found.every((entry, i) => entry.term === entries[i]?.term);
  return matches ? found.map(({ bytes }) => bytes) : null;
}
