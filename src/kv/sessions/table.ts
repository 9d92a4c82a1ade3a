/**
 * The in-memory session table: deduplication records by session and sequence number, size
 * accounting, and an expiry schedule with one-second slots. The eviction policy is in sessions.ts.
 *
 * Each session is scheduled once, no later than its oldest live timestamp, and is rescheduled when
 * that slot expires. Scheduling every second in which it writes would cost 600 unaccounted entries
 * per busy client.
 */
import { assert } from '../../common/assert.js';
import type { EpochMs } from '../../common/ids.js';
import type { ShardState } from '../../storage/store/types.js';
import { recordKey, watermarkKey } from './codec.js';
import { recordBytes } from './retained-reply.js';
import { type DedupRecord, Session } from './session.js';

/** The horizon moves in whole seconds. */
const SLOT_MS = 1000;

export const slotOfTime = (time: number): number => Math.floor(time / SLOT_MS);
export const timeOfSlot = (slot: number): EpochMs => (slot * SLOT_MS) as EpochMs;

export interface TableCounts {
  readonly sessions: number;
  readonly records: number;
  readonly bytes: number;
}

export class SessionTable {
  readonly #state: ShardState;
  readonly #sessions = new Map<string, Session>();
  readonly #slots = new Map<number, Set<Session>>();
  #dirty: Session[] = [];
  #records = 0;
  #bytes = 0;

  constructor(state: ShardState) {
    this.#state = state;
  }

  get counts(): TableCounts {
    return { sessions: this.#sessions.size, records: this.#records, bytes: this.#bytes };
  }

  /** The earliest slot that may hold something to evict. */
  get oldestSlot(): number {
    assert(this.#slots.size > 0, 'every live session must be scheduled for expiry');
    return Math.min(...this.#slots.keys());
  }

  /** Number of entries in the expiry schedule. For tests. */
  get scheduledCount(): number {
    let scheduledCount = 0;
    for (const slot of this.#slots.values()) scheduledCount += slot.size;
    return scheduledCount;
  }

  get(name: string): Session | undefined {
    return this.#sessions.get(name);
  }

  values(): Iterable<Session> {
    return this.#sessions.values();
  }

  create(name: string, watermark: number, watermarkTime: EpochMs): Session {
    const session = new Session(name, watermark, watermarkTime);
    this.#sessions.set(name, session);
    return session;
  }

  /** Ensures that the session is checked no later than when the horizon passes `time`. */
  scheduleExpiry(session: Session, time: EpochMs): void {
    const slotIndex = slotOfTime(time);
    if (session.expirySlot <= slotIndex) return;
    this.#unschedule(session);
    session.expirySlot = slotIndex;
    const slot = this.#slots.get(slotIndex);
    if (slot === undefined) this.#slots.set(slotIndex, new Set([session]));
    else slot.add(session);
  }

  markDirty(session: Session): void {
    if (session.dirty) return;
    session.dirty = true;
    this.#dirty.push(session);
  }

  /** Returns the live sessions modified since the last call. */
  takeDirty(): readonly Session[] {
    const dirty = this.#dirty.filter(
      (candidate) => this.#sessions.get(candidate.name) === candidate,
    );
    for (const session of dirty) session.dirty = false;
    this.#dirty = [];
    return dirty;
  }

  add(session: Session, sequence: number, record: DedupRecord): void {
    const records = record.saved ? session.stored : session.unsaved;
    if (record.next !== null && !record.saved) session.stored.delete(sequence);
    records.set(sequence, record);
    this.#records++;
    this.#bytes += recordBytes(record.reply);
    this.scheduleExpiry(session, record.firstAttemptAt);
  }

  drop(session: Session, sequence: number): void {
    let record: DedupRecord | null = session.get(sequence) ?? null;
    if (record === null) return;
    if (!session.unsaved.delete(sequence)) session.stored.delete(sequence);
    for (; record !== null; record = record.next) this.#deleteRecord(session, sequence, record);
  }

  dropBelow(session: Session, watermark: number): void {
    for (const records of [session.unsaved, session.stored]) {
      for (const sequence of records.keys()) {
        if (sequence < watermark) this.drop(session, sequence);
      }
    }
  }

  /** Drops the records first attempted, and the sessions last active, before `horizon`. */
  dropOlder(horizon: EpochMs): void {
    const first = slotOfTime(horizon);
    for (const [slotIndex, sessions] of this.#slots) {
      // Survivors are rescheduled at or after the horizon, so this loop terminates.
      if (slotIndex >= first) continue;
      this.#slots.delete(slotIndex);
      for (const session of sessions) this.#expire(session, horizon);
    }
  }

  /**
   * Forgets the buckets that moved to a split child. Their stored records now belong to the child.
   */
  dropBucketsFrom(firstBucket: number, horizon: EpochMs): void {
    for (const session of this.#sessions.values()) {
      for (const [sequence, first] of session.stored) {
        if (first.next === null && first.bucket < firstBucket) continue;
        let remaining: DedupRecord | null = null;
        for (let record: DedupRecord | null = first; record !== null; record = record.next) {
          if (record.bucket < firstBucket) remaining = { ...record, next: remaining };
          else this.#subtractUsage(record);
        }
        if (remaining === null) session.stored.delete(sequence);
        else session.stored.set(sequence, remaining);
      }
      session.watermarkBuckets = session.watermarkBuckets.filter((bucket) => bucket < firstBucket);
      if (session.watermarkBuckets.length === 0) {
        // The only stored watermark came from a merge, in a bucket that has now split off again.
        session.watermarkSaved = false;
        this.markDirty(session);
      }
      // Records may have been all that kept it alive.
      if (session.size === 0) this.#expire(session, horizon);
    }
  }

  /**
   * Imports another shard's sessions for buckets whose stored records this shard now owns. The
   * higher watermark wins.
   */
  importBucketsFrom(other: SessionTable, firstBucket: number): void {
    for (const {
      name,
      watermark,
      watermarkTime,
      watermarkBuckets,
      stored,
    } of other.#sessions.values()) {
      const existing = this.get(name);
      const session = existing ?? this.create(name, watermark, watermarkTime);
      session.watermarkSaved = existing === undefined;
      // Save the combined watermark: a later split could separate the two partial records.
      if (existing !== undefined) this.markDirty(session);
      session.watermark = Math.max(session.watermark, watermark);
      if (watermarkTime > session.watermarkTime) session.watermarkTime = watermarkTime;
      session.watermarkBuckets.push(...watermarkBuckets.filter((bucket) => bucket >= firstBucket));
      this.scheduleExpiry(session, session.watermarkTime);
      for (const [sequence, first] of stored) {
        for (let record: DedupRecord | null = first; record !== null; record = record.next) {
          if (record.bucket < firstBucket) continue;
          this.add(session, sequence, { ...record, next: session.stored.get(sequence) ?? null });
        }
      }
    }
  }

  /** An empty slot remains until the horizon passes it. */
  #unschedule(session: Session): void {
    this.#slots.get(session.expirySlot)?.delete(session);
    session.expirySlot = Infinity;
  }

  /** Drops old records, then reschedules the session, or deletes it if nothing is live. */
  #expire(session: Session, horizon: EpochMs): void {
    this.#unschedule(session);
    this.#expireRecords(session, session.stored, horizon);
    this.#expireRecords(session, session.unsaved, horizon);
    if (session.watermarkTime >= horizon) this.scheduleExpiry(session, session.watermarkTime);
    if (session.expirySlot < Infinity) return;
    this.#sessions.delete(session.name);
    for (const bucket of session.watermarkBuckets) {
      this.#state.deleteRecord('sessions', bucket, watermarkKey(session.name));
    }
  }

  #expireRecords(session: Session, records: Map<number, DedupRecord>, horizon: EpochMs): void {
    for (const [sequence, first] of records) {
      let remaining: DedupRecord | null = null;
      for (let record: DedupRecord | null = first; record !== null; record = record.next) {
        if (record.firstAttemptAt < horizon) {
          this.#deleteRecord(session, sequence, record);
        } else {
          remaining = { ...record, next: remaining };
          this.scheduleExpiry(session, record.firstAttemptAt);
        }
      }
      if (remaining === null) records.delete(sequence);
      else records.set(sequence, remaining);
    }
  }

  #subtractUsage(record: DedupRecord): void {
    this.#records--;
    this.#bytes -= recordBytes(record.reply);
  }

  #deleteRecord(session: Session, sequence: number, record: DedupRecord): void {
    this.#subtractUsage(record);
    if (record.saved)
      this.#state.deleteRecord('sessions', record.bucket, recordKey(session.name, sequence));
  }
}
