/**
 * Exactly once (DESIGN section 6, "Sessions"; Ongaro's thesis §6.3; Lee et al., RIFL, 2015): what
 * a request came to is remembered until its sender says, by its mark, that it waits no longer, or
 * until its first attempt is older than the horizon; an older request is refused, never run.
 *
 * All of it is in memory. Rows are written only right before a flush, and only for what is alive
 * then; so memory and store are the same exact prefix of the log after a crash. Whether something
 * is alive follows from mark, times and horizon alone, never from when a replica cleaned up:
 *
 * - a record lives while sequence ≥ mark and first attempt ≥ horizon;
 * - a session lives while it has records or its mark's time ≥ horizon. Sequences below the mark
 *   were first tried no later than the mark's time, so without it they are refused as expired.
 */
import type { EpochMs } from '../../common/ids.js';
import { SESSION_WINDOW_MS } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import type { RequestId } from '../../common/request.js';
import type { ShardState } from '../../storage/store/types.js';
import { keptReply } from './kept.js';
import type { Session } from './session.js';
import { copyMarks, finishLoading, loadRow, storeSessions } from './storage.js';
import { SessionTable, slotOfTime, type TableCounts, timeOfSlot } from './table.js';

/**
 * Bounds of one shard's table; at them the oldest second goes, by a raised horizon. The current one
 * and the one before it stay: without them every request of the moment would be refused, whoever
 * sends it. So the table runs over by what a shard can apply in two seconds: half a million records
 * where many buckets are touched at once, 64 MiB, as from `maxBytes` on no reply is kept with them.
 * Cluster time that stands still has no such end; there `MAX_MEMORY` is the bound.
 */
export interface SessionLimits {
  readonly maxRecords: number;
  readonly maxBytes: number;
  readonly maxSessions: number;
}

/** Part of the rules, not of a node's options: all replicas must drop the same. */
export const SESSION_LIMITS: SessionLimits = {
  maxRecords: 131_072,
  maxBytes: 64 * 1024 * 1024,
  maxSessions: 131_072,
};

/** Times `maxBytes`: where even the last second goes. */
const MAX_MEMORY = 4;
/** Memory of a session without its records, roughly. */
const SESSION_BYTES = 1024;

export class Sessions {
  readonly #state: ShardState;
  readonly #table: SessionTable;
  readonly #limits: SessionLimits;
  #horizon: EpochMs;
  /** Cluster time of the entry that is applied. */
  #time = 0 as EpochMs;
  /** The request that runs found no room for its reply. */
  #isFull = false;
  /** The reply recorded last, and what is kept of it: buckets of one request share it. */
  #given: Reply | null = null;
  #kept: Reply | null = null;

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

  /** Loads the shard's sessions and hangs on to its flushes. */
  static async open(state: ShardState, limits: SessionLimits): Promise<Sessions> {
    const table = new SessionTable(state);
    const { sessionHorizon } = state.descriptor;
    for await (const row of state.records('s')) loadRow(table, row);
    return Sessions.#loaded(state, table, limits, sessionHorizon);
  }

  static #loaded(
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

  /** Cluster time went on: the window moves with it. */
  advance(time: EpochMs): void {
    this.#time = time;
    const horizon = timeOfSlot(slotOfTime(time - SESSION_WINDOW_MS));
    if (horizon > this.#horizon) this.#raiseHorizon(horizon);
  }

  /**
   * The session of a request that may run, its mark raised. `expired` also for a first attempt more
   * than a window ahead of cluster time: its record would outlive every bound.
   */
  admit(stamp: RequestId, time: EpochMs): Session | 'settled' | 'expired' {
    const { firstAttempt, ackWatermark } = stamp;
    if (firstAttempt < this.#horizon || firstAttempt > time + SESSION_WINDOW_MS) return 'expired';
    const table = this.#table;
    this.#isFull = table.counts.bytes > this.#limits.maxBytes;
    let session = table.get(stamp.session);
    if (session === undefined) {
      session = table.create(stamp.session, ackWatermark, firstAttempt);
      table.list(session, firstAttempt);
      table.touch(session);
    } else if (ackWatermark > session.mark) {
      this.#raiseMark(session, ackWatermark, firstAttempt);
    }
    return stamp.sequence < session.mark ? 'settled' : session;
  }

  /** Remembers the reply of one bucket's part; `settle` follows when the request is through. */
  record(session: Session, stamp: RequestId, bucket: number, reply: Reply): void {
    const { sequence, firstAttempt } = stamp;
    const next = session.get(sequence) ?? null;
    const part = { bucket, firstAttempt, reply: this.#keep(reply), saved: false, next };
    this.#table.add(session, sequence, part);
    this.#table.touch(session);
  }

  /**
   * The buckets from `at` on are about to leave for a shard of their own: all it must know of
   * requests is written down under them.
   */
  beforeSplit(at: number): void {
    storeSessions(this.#state, this.#table);
    copyMarks(this.#state, this.#table, at);
  }

  /** What `open` would find in the rows of the shard that begins at `at`. */
  heir(state: ShardState, at: number): Sessions {
    const table = new SessionTable(state);
    table.takeOver(this.#table, at);
    return Sessions.#loaded(state, table, this.#limits, this.#horizon);
  }

  /** They have left. */
  afterSplit(at: number): void {
    this.#table.handOver(at, this.#horizon);
  }

  /** Another shard's rows are about to come: all that either remembers is written down as rows. */
  beforeMerge(other: Sessions): void {
    storeSessions(this.#state, this.#table);
    storeSessions(other.#state, other.#table);
  }

  /** They have come: who has asked both is one session from here on. */
  afterMerge(other: Sessions, time: EpochMs): void {
    this.#table.takeOver(other.#table, 0);
    if (other.#horizon > this.#horizon) this.#horizon = other.#horizon;
    finishLoading(this.#table, this.#horizon);
    this.advance(time);
    this.settle();
  }

  /** A request is through: keeps the table inside its bounds. */
  settle(): void {
    this.#given = null;
    this.#kept = null;
    const last = timeOfSlot(slotOfTime(this.#time) - 1);
    while (this.#isOver()) {
      const horizon = timeOfSlot(this.#table.oldestSlot + 1);
      if (horizon > last && !this.#isOutOfMemory()) {
        // On every replica alike: which seconds are still listed depends on its restarts.
        if (last > this.#horizon) this.#raiseHorizon(last);
        return;
      }
      this.#raiseHorizon(horizon);
    }
  }

  #keep(reply: Reply): Reply {
    if (this.#kept === null || reply !== this.#given) {
      this.#given = reply;
      this.#kept = keptReply(reply, this.#isFull);
    }
    return this.#kept;
  }

  #isOver(): boolean {
    const { maxRecords, maxBytes, maxSessions } = this.#limits;
    const { records, bytes, sessions } = this.#table.counts;
    return records > maxRecords || bytes > maxBytes || sessions > maxSessions;
  }

  #isOutOfMemory(): boolean {
    const { bytes, sessions } = this.#table.counts;
    return bytes + SESSION_BYTES * sessions > MAX_MEMORY * this.#limits.maxBytes;
  }

  #raiseHorizon(horizon: EpochMs): void {
    this.#horizon = horizon;
    this.#table.dropOlder(horizon);
  }

  /** Marks mostly step by one or two; a leap looks at the records instead of the numbers. */
  #raiseMark(session: Session, mark: number, firstAttempt: EpochMs): void {
    const from = session.mark;
    session.mark = mark;
    session.markSaved = false;
    if (firstAttempt > session.markTime) session.markTime = firstAttempt;
    this.#table.list(session, session.markTime);
    this.#table.touch(session);
    if (mark - from > session.size) {
      this.#table.dropBelow(session, mark);
      return;
    }
    for (let sequence = from; sequence < mark; sequence++) this.#table.drop(session, sequence);
  }
}
