/**
 * Request deduplication for exactly-once writes (Raft dissertation, section 6.3; Lee et al., RIFL,
 * 2015). A reply is retained until the client's ack watermark passes it or its first attempt falls
 * before its owner's horizon. Requests older than the horizon are rejected, never executed.
 *
 * The horizon trails log time by the deduplication window. When the table is full, it rises further
 * for the largest owners only, and never reaches log time.
 *
 * The table lives in memory. Live state is written just before each flush, so after a crash the
 * sessions and the data reflect the same log prefix.
 *
 * Liveness depends only on replicated state, never on when a replica cleaned up:
 * - A record is live while sequence ≥ watermark and first attempt ≥ horizon.
 * - A session is live while it has records or its watermark time ≥ horizon. Sequences below the
 *   watermark started no later than that time, so they are rejected as expired once the session is
 *   gone.
 *
 * Each entry drops only a bounded amount of dead state, so replicas can differ in how much of it they
 * still hold. Whatever changes live state therefore first drops the dead state that it depends on.
 */

import { SESSION_WINDOW_MS } from '../../api/limits.js';
import type { RequestId } from '../../api/request.js';
import type { EpochMs } from '../../common/time.js';
import { limitShare } from '../../shard/descriptor.js';
import type { ShardState } from '../../storage/store/types.js';
import type { BucketReply } from '../entry/types.js';
import { ownerOf } from './owner.js';
import {
  copyReply,
  type Session,
  SessionTable,
  SLOT_MS,
  slotOfTime,
  type TableCounts,
  timeOfSlot,
} from './table.js';

/**
 * Limits on a shard's sessions. `maxRecords` is scaled by `limitShare`. Exceeding a limit evicts the
 * oldest seconds of each owner that is above its fair share.
 *
 * The current and previous seconds are exempt, because evicting them would reject the owner's new
 * requests. The table can therefore overshoot by two seconds of writes. The leader bounds that by
 * refusing writes: see `admits` and `freeBytes`.
 */
export interface SessionLimits {
  readonly maxRecords: number;
  readonly maxBytes: number;
  readonly maxSessions: number;
}

/** All replicas must evict the same records, so these do not follow the memory budget. */
export const SESSION_LIMITS: SessionLimits = {
  maxRecords: 524_288,
  maxBytes: 64 * 1024 * 1024,
  maxSessions: 65_536,
};

/** At this multiple of `maxBytes`, an owner above its share may not write at all. */
const HARD_LIMIT_FACTOR = 4;
/** Approximate memory per session, excluding its records. */
const SESSION_OVERHEAD_BYTES = 1024;

/** Sessions plus records: a few milliseconds of work. */
const DROPS_PER_ENTRY = 1024;

const windowStart = (time: EpochMs): EpochMs => timeOfSlot(slotOfTime(time - SESSION_WINDOW_MS));

const exceeds = ({ records, bytes, sessions }: TableCounts, limits: SessionLimits): boolean =>
  records > limits.maxRecords || bytes > limits.maxBytes || sessions > limits.maxSessions;

/**
 * The max-min fair share: the highest cap on each usage that keeps their sum within `limit`. It is
 * at least `limit` divided by the number of owners, and unaffected by owners that use nothing.
 */
function fairShare(usages: number[], limit: number): number {
  let remaining = limit;
  let owners = usages.length;
  for (const usage of usages.sort((a, b) => a - b)) {
    if (owners === 1 || usage * owners > remaining) return remaining / owners;
    remaining -= usage;
    owners--;
  }
  return limit;
}

export class Sessions {
  /** The sum over all owners. */
  readonly counts: TableCounts = { sessions: 0, records: 0, bytes: 0 };
  readonly #state: ShardState;
  /** By owner. */
  readonly #tables = new Map<string, SessionTable>();
  readonly #configuredLimits: SessionLimits;
  #horizon: EpochMs;
  /** Log time of the entry being applied. */
  #time = 0 as EpochMs;
  #mayHaveDeadState = false;
  /** Caches `#fairShare` until the next entry. */
  #share: SessionLimits | null = null;

  private constructor(state: ShardState, limits: SessionLimits) {
    this.#state = state;
    this.#configuredLimits = limits;
    this.#horizon = state.descriptor.sessionHorizon;
  }

  /** Loads the shard's sessions and registers a hook that saves them before each flush. */
  static async open(state: ShardState, limits: SessionLimits): Promise<Sessions> {
    const sessions = new Sessions(state, limits);
    for await (const record of state.records('sessions'))
      sessions.#ensureTable(ownerOf(record.key)).load(record);
    return sessions.#start();
  }

  #start(): Sessions {
    this.#finishLoading();
    this.#state.beforeSeal(() => this.#store());
    return this;
  }

  /** The start of the deduplication window. An owner's horizon can be later. */
  get horizon(): EpochMs {
    return this.#horizon;
  }

  /** Depends only on the range, so all replicas agree on it. */
  get #limits(): SessionLimits {
    const { range } = this.#state.descriptor;
    const { maxRecords, maxBytes, maxSessions } = this.#configuredLimits;
    return { maxRecords: limitShare(maxRecords, range), maxBytes, maxSessions };
  }

  /** Approximate memory of the table. */
  get memoryBytes(): number {
    return this.counts.bytes + SESSION_OVERHEAD_BYTES * this.counts.sessions;
  }

  get fullMessage(): string {
    const { maxSessions, maxRecords, maxBytes } = this.#limits;
    return `this user has used up its share of the shard's deduplication table (${maxSessions} sessions, ${maxRecords} replies, ${maxBytes} bytes); retry later`;
  }

  /** Slides the deduplication window forward to the given log time. */
  advance(time: EpochMs): void {
    this.#time = time;
    this.#share = null;
    const horizon = windowStart(time);
    if (horizon > this.#horizon) {
      this.#horizon = horizon;
      this.#mayHaveDeadState = true;
    }
    if (!this.#mayHaveDeadState) return;
    let budget = DROPS_PER_ENTRY;
    this.#dropDead((records) => {
      const hasBudget = budget > 0;
      budget -= 1 + records;
      return hasBudget;
    });
  }

  #dropDead(shouldContinue?: (records: number) => boolean): void {
    if (!this.#mayHaveDeadState) return;
    for (const [owner, table] of this.#tables) {
      if (!table.dropOlder(this.#horizonOf(table), shouldContinue)) return;
      if (table.isEmpty) this.#tables.delete(owner);
    }
    this.#mayHaveDeadState = false;
  }

  /** The session may still hold dead records, which no request inside the window refers to. */
  get(session: string): Session | undefined {
    return this.#tables.get(ownerOf(session))?.get(session);
  }

  /** Bytes of replies that fit in the owner's share. May be negative. */
  freeBytes(owner: string): number {
    return this.#fairShare().maxBytes - (this.#tables.get(owner)?.counts.bytes ?? 0);
  }

  /**
   * Whether there is room for a new request's record. An owner within its share always has room.
   * Others may overshoot only with records that can be evicted soon, so not with future timestamps.
   */
  admits({ session, firstAttemptAt }: RequestId, time: EpochMs): boolean {
    const { counts } = this;
    const isFull =
      firstAttemptAt > time + SLOT_MS
        ? exceeds(counts, this.#limits)
        : this.memoryBytes > HARD_LIMIT_FACTOR * this.#limits.maxBytes;
    const table = isFull ? this.#tables.get(ownerOf(session)) : undefined;
    return table === undefined || !exceeds(table.counts, this.#fairShare());
  }

  /**
   * Whether a request is outside the deduplication window at `time`. That includes a first attempt
   * more than one window ahead, since its record could not be evicted in time.
   */
  isOutsideWindow({ session, firstAttemptAt }: RequestId, time: EpochMs): boolean {
    const horizon = Math.max(
      this.#horizonOf(this.#tables.get(ownerOf(session))),
      windowStart(time),
    );
    return firstAttemptAt < horizon || firstAttemptAt > time + SESSION_WINDOW_MS;
  }

  /** Raises the session's watermark and stores the replies of an applied request. */
  record(requestId: RequestId, replies: readonly BucketReply[]): void {
    const { sequence, firstAttemptAt, ackWatermark } = requestId;
    const table = this.#ensureTable(ownerOf(requestId.session));
    // The table overflowed after the request was evaluated. Any retry is outside the window.
    if (firstAttemptAt < this.#horizonOf(table)) return;
    let session = table.getLive(requestId.session, this.#horizonOf(table));
    if (session === undefined) {
      session = table.create(requestId.session, ackWatermark, firstAttemptAt);
    } else if (ackWatermark > session.watermark) {
      table.setWatermark(session, ackWatermark, firstAttemptAt);
    }
    // A transaction stores its reply when it is resolved, which can be after its acknowledgment.
    for (const { bucket, reply } of sequence < session.watermark ? [] : replies) {
      const next = session.get(sequence) ?? null;
      table.add(session, sequence, {
        bucket,
        firstAttemptAt,
        reply: copyReply(reply),
        saved: false,
        next,
      });
    }
    table.markDirty(session);
  }

  /** Saves all session state and copies the watermarks to the child's first bucket. */
  beforeSplit(firstBucket: number): void {
    this.#dropDead();
    this.#store();
    for (const table of this.#tables.values()) table.copyWatermarks(firstBucket);
  }

  /** Builds the split child's sessions from memory. Equivalent to calling `open` on the child. */
  forSplitChild(state: ShardState, firstBucket: number): Sessions {
    const child = new Sessions(state, this.#configuredLimits);
    child.#importBucketsFrom(this, firstBucket);
    return child.#start();
  }

  /** Drops the records that now belong to the child. */
  afterSplit(firstBucket: number): void {
    for (const table of this.#tables.values())
      table.dropBucketsFrom(firstBucket, this.#horizonOf(table));
  }

  /** Saves the session state of both shards. */
  beforeMerge(other: Sessions): void {
    this.#dropDead();
    other.#dropDead();
    this.#store();
    other.#store();
  }

  /** Imports the source's sessions, combining those that exist on both shards. */
  afterMerge(other: Sessions, time: EpochMs): void {
    this.#importBucketsFrom(other, 0);
    if (other.#horizon > this.#horizon) this.#horizon = other.#horizon;
    this.#finishLoading();
    this.advance(time);
    this.enforceLimits();
  }

  /**
   * Evicts the oldest records of the owners that are above their share. The share is fixed first,
   * so the result does not depend on the order of the owners, which differs between replicas.
   */
  enforceLimits(): void {
    if (!exceeds(this.counts, this.#limits)) return;
    this.#dropDead(() => exceeds(this.counts, this.#limits));
    this.#share = null;
    if (!exceeds(this.counts, this.#limits)) return;
    const share = this.#fairShare();
    const maxHorizon = timeOfSlot(slotOfTime(this.#time) - 1);
    for (const table of this.#tables.values()) {
      while (exceeds(table.counts, share) && this.#horizonOf(table) < maxHorizon) {
        table.evictBefore((this.#horizonOf(table) + SLOT_MS) as EpochMs);
        table.dropOlder(this.#horizonOf(table), () => exceeds(table.counts, share));
        this.#mayHaveDeadState = true;
      }
    }
    this.#share = null;
  }

  #fairShare(): SessionLimits {
    const usages = (resource: keyof TableCounts): number[] =>
      Array.from(this.#tables.values(), ({ counts }) => counts[resource]);
    this.#share ??= {
      maxRecords: fairShare(usages('records'), this.#limits.maxRecords),
      maxBytes: fairShare(usages('bytes'), this.#limits.maxBytes),
      maxSessions: fairShare(usages('sessions'), this.#limits.maxSessions),
    };
    return this.#share;
  }

  #horizonOf(table: SessionTable | undefined): EpochMs {
    return Math.max(this.#horizon, table?.evictedBefore ?? 0) as EpochMs;
  }

  #ensureTable(owner: string): SessionTable {
    let table = this.#tables.get(owner);
    if (table === undefined) {
      table = new SessionTable(this.#state, owner, this.counts);
      this.#tables.set(owner, table);
    }
    return table;
  }

  #importBucketsFrom(other: Sessions, firstBucket: number): void {
    for (const [owner, table] of other.#tables)
      this.#ensureTable(owner).importBucketsFrom(table, firstBucket);
  }

  #finishLoading(): void {
    for (const table of this.#tables.values()) table.finishLoading(this.#horizonOf(table));
  }

  #store(): void {
    for (const table of this.#tables.values()) table.store();
  }
}
