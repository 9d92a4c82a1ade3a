/**
 * The effects of write batches that the leader has evaluated but not yet applied. Only later
 * evaluations see them; reads, flushes and snapshots use the applied state.
 */

import type { RecordedResult } from '../../api/reply.js';
import type { RequestId } from '../../api/request.js';
import { NameMap } from '../../common/map-key.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { BucketReply, WriteBatch } from '../entry/types.js';
import { PendingPages } from '../handler/tree-write.js';
import { NONE } from '../handler/txn.js';
import { ownerOf } from '../sessions/owner.js';
import { recordBytes } from '../sessions/table.js';
import { type SelectorId, SelectorIndex } from '../watch/selector.js';
import { TimestampCache } from './timestamp-cache.js';

/** A deleted key has type `NONE`. */
export type ProposedKey = Omit<KeyRecord, 'flags' | 'created' | 'crc'>;

interface ProposedVersion extends ProposedKey {
  /** The shard revision of the last write that WATCH counts as a change. */
  readonly changedAt: number;
  /** Identifies the write. The chunks of a long command share the key's revision. */
  readonly batchRevision: number;
}

interface ProposedSession {
  readonly owner: string;
  watermark: number;
  pendingBatches: number;
  readonly replies: Map<number, readonly BucketReply[]>;
}

export class ProposedState {
  readonly pages = new PendingPages();
  /** Also covers the batches that have been applied. */
  readonly timestamps = new TimestampCache();
  /** By session owner. See `ownerOf`. */
  readonly #replyBytes = new Map<string, number>();
  /** Indexed by database. */
  readonly #keys: (NameMap<ProposedVersion> | undefined)[] = [];
  readonly #sessions = new Map<string, ProposedSession>();
  readonly #selectors = new Set<SelectorId>();
  readonly #selectorIndex = new SelectorIndex();

  watchNesting(id: SelectorId): number {
    return this.#selectorIndex.nesting(id);
  }

  key({ database, key }: KeyRef): ProposedVersion | undefined {
    return this.#keys[database]?.get(key);
  }

  /** The size that an owner's proposed replies will have in the session table. */
  replyBytes(owner: string): number {
    return this.#replyBytes.get(owner) ?? 0;
  }

  watermark(session: string): number {
    return this.#sessions.get(session)?.watermark ?? 0;
  }

  reply({ session, sequence }: RequestId, bucket: number): RecordedResult | undefined {
    return this.#sessions
      .get(session)
      ?.replies.get(sequence)
      ?.find((record) => record.bucket === bucket)?.reply;
  }

  add({ requestId, replies, revision, writes, clears, extra, watch }: WriteBatch): void {
    if (clears.length > 0) this.timestamps.recordAll();
    if (watch !== undefined) {
      for (const id of watch.selectors) {
        if (!this.#selectors.has(id)) this.#selectorIndex.add(id);
        this.#selectors.add(id);
      }
    }
    for (const write of writes) {
      const { database, type, expiresAt, expiredRevision } = write;
      if (type === NONE) this.timestamps.record(write.key);
      const result = write.tree?.result;
      const { value } = result ?? write;
      this.#keys[database] ??= new NameMap();
      this.#keys[database].set(write.key, {
        type,
        revision: extra?.keyRevision ?? revision,
        expiresAt,
        size: value.length,
        tree: result?.stats ?? null,
        value,
        batchRevision: revision,
        changedAt:
          expiredRevision === undefined
            ? revision
            : (this.key(write)?.changedAt ?? expiredRevision),
      });
      if (result !== undefined) this.pages.add(write.bucket, result);
    }
    if (requestId === null) return;
    let session = this.#sessions.get(requestId.session);
    if (session === undefined) {
      const owner = ownerOf(requestId.session);
      session = { owner, watermark: 0, pendingBatches: 0, replies: new Map() };
      this.#sessions.set(requestId.session, session);
    }
    session.pendingBatches++;
    session.watermark = Math.max(session.watermark, requestId.ackWatermark);
    // After a merge, the parts of a FLUSHDB can share a sequence number.
    const earlier = session.replies.get(requestId.sequence);
    session.replies.set(requestId.sequence, earlier?.concat(replies) ?? replies);
    this.#countReplies(session, replies, 1);
  }

  /** Forgets the oldest batch once it is applied, keeping whatever later batches overwrote. */
  remove({ requestId, replies, revision, writes, watch }: WriteBatch): void {
    if (watch !== undefined) {
      for (const id of watch.selectors)
        if (this.#selectors.delete(id)) this.#selectorIndex.delete(id);
    }
    for (const write of writes) {
      if (this.key(write)?.batchRevision === revision)
        this.#keys[write.database]?.delete(write.key);
      if (write.tree?.result !== undefined) this.pages.remove(write.bucket, write.tree.result);
    }
    if (requestId === null) return;
    const session = this.#sessions.get(requestId.session) as ProposedSession;
    this.#countReplies(session, replies, -1);
    if (--session.pendingBatches === 0) this.#sessions.delete(requestId.session);
    else if (session.replies.get(requestId.sequence)?.at(-1) === replies.at(-1))
      session.replies.delete(requestId.sequence);
  }

  #countReplies({ owner }: ProposedSession, replies: readonly BucketReply[], sign: 1 | -1): void {
    let bytes = this.replyBytes(owner);
    for (const { reply } of replies) bytes += sign * recordBytes(reply);
    if (bytes === 0) this.#replyBytes.delete(owner);
    else this.#replyBytes.set(owner, bytes);
  }
}
