/**
 * Messages of one replica on their way out. An append names a range; its bytes come from memory, or
 * from the log while that member's progress is paused. A range that is gone makes the core think
 * again (and send a snapshot).
 */
import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../../common/ids.js';
import type { Message, MessageOf, Raft } from '../../raft/types.js';
import type { LogEntry } from '../../storage/wal/log.js';
import type { EntryCache } from './entry-cache.js';
import type { ReplicaHost } from './types.js';

/** Reads entries back from the log; null when a part of them is gone. */
export type ReadLog = (
  from: LogIndex,
  to: LogIndex,
  maxBytes: number,
) => Promise<readonly LogEntry[] | null>;

/** The same from the log's memory, at once; null when a part of them is not there. */
export type RecentLog = (
  from: LogIndex,
  to: LogIndex,
  maxBytes: number,
) => readonly LogEntry[] | null;

export interface ShippingParts {
  readonly group: GroupId;
  readonly core: Raft;
  readonly host: ReplicaHost;
  readonly cache: EntryCache;
  readonly readLog: ReadLog;
  readonly recentLog: RecentLog;
  readonly nodeOf: (replica: ReplicaId) => NodeId | null;
  /** The log has let go of entries that the core believes in. */
  readonly compact: () => void;
  readonly stopped: () => boolean;
}

export class Shipping {
  readonly #parts: ShippingParts;
  /**
   * By member, while the log is read for it: its appends in their order. It refuses one that
   * overtakes another, and everything from there on would be sent again.
   */
  readonly #reading = new Map<ReplicaId, MessageOf<'append'>[]>();

  constructor(parts: ShippingParts) {
    this.#parts = parts;
  }

  send(message: Message): void {
    const { group, host, nodeOf } = this.#parts;
    const node = nodeOf(message.to);
    if (node === null) return;
    if (message.kind === 'snapshot') {
      host.sendSnapshot(group, message.to);
      return;
    }
    if (message.kind !== 'append') {
      host.send(group, node, message, []);
      return;
    }
    const behind = this.#reading.get(message.to);
    const payloads = behind === undefined ? this.#payloads(message) : null;
    if (payloads !== null) host.send(group, node, message, payloads);
    else if (behind !== undefined) behind.push(message);
    else this.#readBack(node, message);
  }

  /** Null: not all of them are in memory. */
  #payloads(message: MessageOf<'append'>): Uint8Array[] | null {
    const payloads: Uint8Array[] = [];
    for (const { index, term, size } of message.entries) {
      const bytes = size === 0 ? EMPTY_BYTES : this.#parts.cache.get(index, term)?.bytes;
      if (bytes === undefined) return this.#recent(message);
      payloads.push(bytes);
    }
    return payloads;
  }

  /** What was applied here is in the log's memory for a while. */
  #recent(message: MessageOf<'append'>): Uint8Array[] | null {
    const { from, to } = rangeOf(message);
    const found = this.#parts.recentLog(from, to, Number.MAX_SAFE_INTEGER);
    if (found === null || !fits(found, message)) return null;
    return found.map((entry) => entry.bytes);
  }

  #readBack(node: NodeId, first: MessageOf<'append'>): void {
    const { group, core, host } = this.#parts;
    const appends = [first];
    this.#reading.set(first.to, appends);
    core.pauseAppends(first.to);
    this.#sendInOrder(node, first.to, appends).catch((error: unknown) =>
      host.onFatal(group, error),
    );
  }

  /** Those that come meanwhile are sent as well. */
  async #sendInOrder(
    node: NodeId,
    member: ReplicaId,
    appends: readonly MessageOf<'append'>[],
  ): Promise<void> {
    const { group, core, host, compact, stopped } = this.#parts;
    for (const append of appends) {
      const payloads = this.#payloads(append) ?? (await this.#fromLog(append));
      if (stopped()) return;
      if (payloads === null) {
        compact();
        core.reportUnreachable(member);
        break;
      }
      host.send(group, node, append, payloads);
      host.wake(group);
    }
    this.#reading.delete(member);
    core.resumeAppends(member);
    host.wake(group);
  }

  async #fromLog(message: MessageOf<'append'>): Promise<Uint8Array[] | null> {
    const { from, to } = rangeOf(message);
    // What this turn has added reaches the log at the turn's end.
    await Promise.resolve();
    const found = await this.#parts.readLog(from, to, Number.MAX_SAFE_INTEGER);
    return found !== null && fits(found, message) ? found.map(({ bytes }) => bytes) : null;
  }
}

const rangeOf = ({ entries }: MessageOf<'append'>): { from: LogIndex; to: LogIndex } => ({
  from: must(entries[0], 'first entry').index,
  to: must(entries.at(-1), 'last entry').index,
});

/** The log still holds what the message speaks of. */
const fits = (found: readonly LogEntry[], message: MessageOf<'append'>): boolean =>
  found.length === message.entries.length &&
  found.every((entry, i) => entry.term === message.entries[i]?.term);
