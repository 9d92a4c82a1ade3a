/**
 * Request deduplication for exactly-once writes (Raft dissertation, section 6.3; Lee et al., RIFL,
 * 2015). A reply is retained until the client's ack watermark passes it or its first attempt falls
 * before the horizon. Requests older than the horizon are rejected, never executed.
 *
 * The table lives in memory. Live state is written just before each flush, so after a crash the
 * sessions and the data reflect the same log prefix.
 *
 * Liveness depends only on replicated state, never on when a replica cleaned up:
 * - A record is live while sequence ≥ watermark and first attempt ≥ horizon.
 * - A session is live while it has records or its watermark time ≥ horizon. Sequences below the
 *   watermark started no later than that time, so they are rejected as expired once the session is
 *   gone.
 */
import type { EpochMs } from '../../common/ids.js';
import { SESSION_WINDOW_MS } from '../../common/limits.js';
import type { RequestId } from '../../common/request.js';
import type { BucketReply } from '../../rpc/codec/entry/types.js';
import type { ShardState } from '../../storage/store/types.js';
import { retainReply } from './retained-reply.js';
import type { Session } from './session.js';
import { copyWatermarks, finishLoading, loadRecord, storeSessions } from './storage.js';
import { SessionTable, slotOfTime, type TableCounts, timeOfSlot } from './table.js';

/**
 * Limits on one shard's session table. Exceeding one raises the horizon past the oldest second.
 *
 * The current and previous seconds are exempt, because evicting them would reject every new
 * request. The table can therefore overshoot by two seconds of writes: about half a million
 * records, or 64 MiB, since large replies are refused above `maxBytes`. If log time stalls,
 * `HARD_LIMIT_FACTOR` bounds the overshoot.
 */
export interface SessionLimits {
  readonly maxRecords: number;
  readonly maxBytes: number;
  readonly maxSessions: number;
}

/** Not configurable, because all replicas must evict the same records. */
export const SESSION_LIMITS: SessionLimits = {
  maxRecords: 131_072,
  maxBytes: 64 * 1024 * 1024,
  maxSessions: 131_072,
};

/** At this multiple of `maxBytes`, even the current second is evicted. */
const HARD_LIMIT_FACTOR = 4;
/** Approximate memory per session, excluding its records. */
const SESSION_OVERHEAD_BYTES = 1024;

export class Sessions {
  readonly #state: ShardState;
  readonly #table: SessionTable;
  readonly #limits: SessionLimits;
  #horizon: EpochMs;
  /** Log time of the entry being applied. */
  #time = 0 as EpochMs;

  private constructor(
    state: ShardState,
    table: SessionTable,
    limits: SessionLimits,
    horizon: EpochMs,
  ) {
    this.#state = state;
    this.#table = table;
    this.#limits = limits;
    this.#horizon = horizon;
  }

  /** Loads the shard's sessions and registers a hook that saves them before each flush. */
  static async open(state: ShardState, limits: SessionLimits): Promise<Sessions> {
    const table = new SessionTable(state);
    const { sessionHorizon } = state.descriptor;
    for await (const record of state.records('sessions')) loadRecord(table, record);
    return Sessions.#fromTable(state, table, limits, sessionHorizon);
  }

  static #fromTable(
    state: ShardState,
    table: SessionTable,
    limits: SessionLimits,
    horizon: EpochMs,
  ): Sessions {
    finishLoading(table, horizon);
    state.beforeSeal(() => storeSessions(state, table));
    return new Sessions(state, table, limits, horizon);
  }

  get horizon(): EpochMs {
    return this.#horizon;
  }

  get counts(): TableCounts {
    return this.#table.counts;
  }

  /** Slides the deduplication window forward to the given log time. */
  advance(time: EpochMs): void {
    this.#time = time;
    const horizon = timeOfSlot(slotOfTime(time - SESSION_WINDOW_MS));
    if (horizon > this.#horizon) this.#raiseHorizon(horizon);
  }

  /** Bytes of replies that fit before the table is over its limit. May be negative. */
  get freeBytes(): number {
    return this.#limits.maxBytes - this.#table.counts.bytes;
  }

  get(session: string): Session | undefined {
    return this.#table.get(session);
  }

  /**
   * Whether a request is outside the deduplication window at `time`. That includes a first attempt
   * more than one window ahead, since its record could not be evicted in time.
   */
  isOutsideWindow({ firstAttemptAt }: RequestId, time: EpochMs): boolean {
    const horizon = Math.max(this.#horizon, timeOfSlot(slotOfTime(time - SESSION_WINDOW_MS)));
    return firstAttemptAt < horizon || firstAttemptAt > time + SESSION_WINDOW_MS;
  }

  /** Raises the session's watermark and stores the replies of an applied request. */
  record(requestId: RequestId, replies: readonly BucketReply[]): void {
    const { sequence, firstAttemptAt, ackWatermark } = requestId;
    // The table overflowed after the request was evaluated. Any retry is outside the window.
    if (firstAttemptAt < this.#horizon) return;
    const table = this.#table;
    let session = table.get(requestId.session);
    if (session === undefined) {
      session = table.create(requestId.session, ackWatermark, firstAttemptAt);
    } else if (ackWatermark > session.watermark) {
      this.#raiseWatermark(session, ackWatermark, firstAttemptAt);
    }
    for (const { bucket, reply } of replies) {
      const next = session.get(sequence) ?? null;
      table.add(session, sequence, {
        bucket,
        firstAttemptAt,
        reply: retainReply(reply),
        saved: false,
        next,
      });
    }
    table.markDirty(session);
  }

  /** Saves all session state and copies the watermarks to the child's first bucket. */
  beforeSplit(firstBucket: number): void {
    storeSessions(this.#state, this.#table);
    copyWatermarks(this.#state, this.#table, firstBucket);
  }

  /** Builds the split child's sessions from memory. Equivalent to calling `open` on the child. */
  forSplitChild(state: ShardState, firstBucket: number): Sessions {
    const table = new SessionTable(state);
    table.importBucketsFrom(this.#table, firstBucket);
    return Sessions.#fromTable(state, table, this.#limits, this.#horizon);
  }

  /** Drops the records that now belong to the child. */
  afterSplit(firstBucket: number): void {
    this.#table.dropBucketsFrom(firstBucket, this.#horizon);
  }

  /** Saves the session state of both shards. */
  beforeMerge(other: Sessions): void {
    storeSessions(this.#state, this.#table);
    storeSessions(other.#state, other.#table);
  }

  /** Imports the source's sessions, combining those that exist on both shards. */
  afterMerge(other: Sessions, time: EpochMs): void {
    this.#table.importBucketsFrom(other.#table, 0);
    if (other.#horizon > this.#horizon) this.#horizon = other.#horizon;
    finishLoading(this.#table, this.#horizon);
    this.advance(time);
    this.enforceLimits();
  }

  /** Evicts the oldest records while the table is over a limit. */
  enforceLimits(): void {
    const maxHorizon = timeOfSlot(slotOfTime(this.#time) - 1);
    while (this.#isOverLimit()) {
      const horizon = timeOfSlot(this.#table.oldestSlot + 1);
      if (horizon > maxHorizon && !this.#isOutOfMemory()) {
        // Use a deterministic horizon: which slots exist depends on when this replica restarted.
        if (maxHorizon > this.#horizon) this.#raiseHorizon(maxHorizon);
        return;
      }
      this.#raiseHorizon(horizon);
    }
  }

  #isOverLimit(): boolean {
    const { maxRecords, maxBytes, maxSessions } = this.#limits;
    const { records, bytes, sessions } = this.#table.counts;
    return records > maxRecords || bytes > maxBytes || sessions > maxSessions;
  }

  #isOutOfMemory(): boolean {
    const { bytes, sessions } = this.#table.counts;
    return bytes + SESSION_OVERHEAD_BYTES * sessions > HARD_LIMIT_FACTOR * this.#limits.maxBytes;
  }

  #raiseHorizon(horizon: EpochMs): void {
    this.#horizon = horizon;
    this.#table.dropOlder(horizon);
  }

  /**
   * Watermarks usually advance by one or two. For a large jump, iterate over the records instead.
   */
  #raiseWatermark(session: Session, watermark: number, firstAttemptAt: EpochMs): void {
    const from = session.watermark;
    session.watermark = watermark;
    session.watermarkSaved = false;
    if (firstAttemptAt > session.watermarkTime) session.watermarkTime = firstAttemptAt;
    this.#table.scheduleExpiry(session, session.watermarkTime);
    this.#table.markDirty(session);
    if (watermark - from > session.size) {
      this.#table.dropBelow(session, watermark);
      return;
    }
    for (let sequence = from; sequence < watermark; sequence++) this.#table.drop(session, sequence);
  }
}
