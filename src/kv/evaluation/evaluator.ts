/**
 * Evaluates writes on the leader: checks for duplicates, runs the handler and returns the write
 * batch to replicate.
 *
 * Each evaluation sees the batches of all earlier ones. The caller must therefore propose every
 * batch, in order, or discard the evaluator. An outcome may be reported only once an entry proposed
 * after the evaluation has been applied, since it can depend on batches that never commit.
 */
import type { ErrorCode } from '../../common/errors.js';
import type { EpochMs, MonoMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { isArrayReply, OK, type Reply } from '../../common/reply.js';
import type { Command, RequestId } from '../../common/request.js';
import { contains } from '../../common/shard/descriptor.js';
import { keyBucket } from '../../common/shard/slot.js';
import type {
  BucketReply,
  DatabaseClear,
  KeyWrite,
  WriteBatch,
} from '../../rpc/codec/entry/types.js';
import { batchBytes } from '../../rpc/codec/entry/write-batch.js';
import type { ShardState } from '../../storage/store/types.js';
import { fansOut, mergeFanOut, splitCommand } from '../commands/fan-out.js';
import { primaryBucket } from '../commands/inspect.js';
import { requestedBuckets } from '../commands/keyspace.js';
import type { CommandSpec } from '../commands/spec.js';
import { getSpec } from '../commands/table.js';
import { recordBytes } from '../sessions/retained-reply.js';
import type { Sessions } from '../sessions/sessions.js';
import { OVER_BUDGET } from '../txn/errors.js';
import { toKeyWrites } from './key-writes.js';
import { ProposedState } from './proposed-state.js';
import { type Interruption, requestSeed, ShardSource } from './shard-source.js';

export interface WriteRequest {
  readonly command: Command;
  /** Null for the leader's own idempotent writes, which are not deduplicated. */
  readonly requestId: RequestId | null;
}

export interface EvaluationTime {
  /** The timestamp of the entry that will carry the batch. Not before that of any earlier entry. */
  readonly now: EpochMs;
  readonly wallOffsetMs: number;
}

export type Outcome =
  | { readonly kind: 'reply'; readonly reply: Reply }
  | { readonly kind: 'refused'; readonly code: ErrorCode };

export interface Evaluated {
  readonly kind: 'evaluated';
  readonly outcome: Outcome;
  /** Null for a duplicate or a rejected request. */
  readonly batch: WriteBatch | null;
  /** Upper bound on the encoded size of the batch. */
  readonly bytes: number;
}

export type Evaluation = Evaluated | Exclude<Interruption, { kind: 'needs-time' }>;

const NOTHING: readonly never[] = [];
const MOVED = { kind: 'moved' } as const;
/** A reply up to this size is accepted even if the session table is full. */
const SMALL_RECORD_BYTES = 1024;

const withoutBatch = (outcome: Outcome): Evaluated => ({
  kind: 'evaluated',
  outcome,
  batch: null,
  bytes: 0,
});
const refused = (code: ErrorCode): Evaluated => withoutBatch({ kind: 'refused', code });
const duplicate = (reply: Reply): Evaluated => withoutBatch({ kind: 'reply', reply });

export class Evaluator {
  readonly #state: ShardState;
  readonly #sessions: Sessions;
  readonly #proposed = new ProposedState();
  /** The shard's revision after all proposed batches. */
  #revision = 0;
  #requestCount = 0;
  /** The source of the request that is waiting for a load. */
  #suspended: ShardSource | null = null;

  /** Every entry in the log must have been applied before the first evaluation. */
  constructor(state: ShardState, sessions: Sessions) {
    this.#state = state;
    this.#sessions = sessions;
  }

  /**
   * Evaluates a write. After `loading`, call again with the same request.
   *
   * @throws {RkvError} `CORRUPT` if stored data fails verification.
   */
  evaluate(
    { command, requestId }: WriteRequest,
    time: EvaluationTime,
    deadline: MonoMs | null = null,
  ): Evaluation {
    if (this.#suspended?.command !== command) this.release();
    const source =
      this.#suspended ??
      new ShardSource(
        this.#state,
        this.#proposed,
        command,
        requestSeed(time.now, this.#requestCount++),
        deadline,
      );
    this.#suspended = source;
    // A merge can raise the revision.
    this.#revision = Math.max(this.#revision, this.#state.descriptor.revision);
    source.now = time.now;
    source.wallOffsetMs = time.wallOffsetMs;
    source.revision = (this.#revision + 1) as Revision;
    const evaluation = this.#evaluate(source, requestId);
    if (evaluation.kind !== 'loading') this.release();
    return evaluation;
  }

  /** Must be called for each batch, in order, as soon as it has been applied. */
  onApplied(batch: WriteBatch): void {
    this.#proposed.remove(batch);
  }

  /** Unpins the data loaded for a request that will not be evaluated again. */
  release(): void {
    this.#suspended?.release();
    this.#suspended = null;
  }

  #evaluate(source: ShardSource, requestId: RequestId | null): Evaluation {
    const { command } = source;
    const { range, mergeState } = this.#state.descriptor;
    if (mergeState.kind === 'frozen') return MOVED;
    const spec = getSpec(command);
    if (spec.handler === undefined) return this.#flush(source, requestId);
    if (fansOut(spec, command)) return this.#fanOut(spec, source, requestId);
    const bucket = primaryBucket(spec, command);
    if (!contains(range, bucket)) return MOVED;
    const rejection = this.#checkSession(requestId, source.now);
    if (rejection !== null) return rejection;
    const recorded = this.#recordedReply(requestId, bucket);
    if (recorded !== undefined) return duplicate(recorded);
    const attempt = source.attempt();
    if (attempt.kind !== 'reply') return attempt as Evaluation;
    const { reply, txn } = attempt;
    const isTableFull = this.#proposed.replyBytes > this.#sessions.freeBytes;
    if (isTableFull && recordBytes(reply) > SMALL_RECORD_BYTES) return refused('OVERLOADED');
    // The reply is recorded even if nothing changed: a delayed duplicate might find different data.
    return this.#accept(requestId, reply, [{ bucket, reply }], toKeyWrites(txn.mutations, source));
  }

  /**
   * After a split or merge, the router divides a retry differently. Each bucket therefore records
   * its own part of the reply, and only the parts without a record are run.
   */
  #fanOut(spec: CommandSpec, source: ShardSource, requestId: RequestId | null): Evaluation {
    const parts = splitCommand(spec, source.command, keyBucket);
    if (!parts.every(({ group }) => contains(this.#state.descriptor.range, group))) return MOVED;
    const rejection = this.#checkSession(requestId, source.now);
    if (rejection !== null) return rejection;
    const replyByBucket = new Map(
      parts.map(({ group }) => [group, this.#recordedReply(requestId, group)]),
    );
    const fresh = parts.filter(({ group }) => replyByBucket.get(group) === undefined);
    const attempt = source.attempt(fresh.map(({ command }) => command));
    if (attempt.kind !== 'reply') return attempt as Evaluation;
    const replies = fresh.map(({ group: bucket }, i) => ({
      bucket,
      reply: isArrayReply(attempt.reply) ? (attempt.reply[i] as Reply) : attempt.reply,
    }));
    for (const { bucket, reply } of replies) replyByBucket.set(bucket, reply);
    const merged = mergeFanOut(
      spec,
      parts.map(({ group, positions }) => ({
        positions,
        reply: replyByBucket.get(group) as Reply,
      })),
    );
    if (fresh.length === 0) return duplicate(merged);
    return this.#accept(requestId, merged, replies, toKeyWrites(attempt.txn.mutations, source));
  }

  /** FLUSHDB and FLUSHALL. Clears the buckets that have no record of this request. */
  #flush({ command, now }: ShardSource, requestId: RequestId | null): Evaluation {
    const buckets = requestedBuckets(command, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const rejection = this.#checkSession(requestId, now);
    if (rejection !== null) return rejection;
    const database = command.name === 'flushall' ? null : command.database;
    const replies: BucketReply[] = [];
    const clears: DatabaseClear[] = [];
    for (let bucket = buckets.first; bucket <= buckets.last; bucket++) {
      if (this.#recordedReply(requestId, bucket) !== undefined) continue;
      replies.push({ bucket, reply: OK });
      const adjacent = clears.at(-1)?.last === bucket - 1 ? clears.pop() : undefined;
      clears.push({ first: adjacent?.first ?? bucket, last: bucket, database });
    }
    return clears.length === 0
      ? duplicate(OK)
      : this.#accept(requestId, OK, replies, NOTHING, clears);
  }

  /** Rejects a request whose deduplication record may already have been dropped. */
  #checkSession(requestId: RequestId | null, now: EpochMs): Evaluated | null {
    if (requestId === null) return null;
    if (this.#sessions.isOutsideWindow(requestId, now)) return refused('EXPIRED');
    const { session, sequence, ackWatermark } = requestId;
    const appliedWatermark = this.#sessions.get(session)?.watermark ?? 0;
    const watermark = Math.max(ackWatermark, appliedWatermark, this.#proposed.watermark(session));
    return sequence < watermark ? refused('SETTLED') : null;
  }

  #recordedReply(requestId: RequestId | null, bucket: number): Reply | undefined {
    if (requestId === null) return undefined;
    const applied = this.#sessions.get(requestId.session)?.find(requestId.sequence, bucket);
    return applied === undefined ? this.#proposed.reply(requestId, bucket) : applied;
  }

  #accept(
    requestId: RequestId | null,
    reply: Reply,
    replies: readonly BucketReply[],
    writes: readonly KeyWrite[],
    clears: readonly DatabaseClear[] = NOTHING,
  ): Evaluated {
    const revision = (this.#revision + (writes.length + clears.length > 0 ? 1 : 0)) as Revision;
    const batch = {
      requestId,
      replies: requestId === null ? NOTHING : replies,
      revision,
      writes,
      clears,
    };
    const bytes = batchBytes(batch);
    if (bytes > MAX_BATCH_BYTES) {
      const errors = replies.map(({ bucket }) => ({ bucket, reply: OVER_BUDGET.reply }));
      return this.#accept(requestId, OVER_BUDGET.reply, errors, NOTHING);
    }
    this.#revision = revision;
    this.#proposed.add(batch);
    return { kind: 'evaluated', outcome: { kind: 'reply', reply }, batch, bytes };
  }
}
