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
import { recordBytes } from './kept.js';
import { markKey, recordKey } from './rows.js';
import { type RecordPart, Session } from './session.js';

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
  get listed(): number {
    let listed = 0;
    for (const slot of this.#slots.values()) listed += slot.size;
    return listed;
  }

  get(name: string): Session | undefined {
    return this.#sessions.get(name);
  }

  values(): Iterable<Session> {
    return this.#sessions.values();
  }

  create(name: string, mark: number, markTime: EpochMs): Session {
    const session = new Session(name, mark, markTime);
    this.#sessions.set(name, session);
    return session;
  }

  /** Ensures that the session is checked no later than when the horizon passes `time`. */
  list(session: Session, time: EpochMs): void {
    const number = slotOfTime(time);
    if (session.listedSlot <= number) return;
    this.#unlist(session);
    session.listedSlot = number;
    const slot = this.#slots.get(number);
    if (slot === undefined) this.#slots.set(number, new Set([session]));
    else slot.add(session);
  }

  touch(session: Session): void {
    if (session.dirty) return;
    session.dirty = true;
    this.#dirty.push(session);
  }

  /** Returns the live sessions modified since the last call. */
  takeTouched(): readonly Session[] {
    const touched = this.#dirty.filter((one) => this.#sessions.get(one.name) === one);
    for (const session of touched) session.dirty = false;
    this.#dirty = [];
    return touched;
  }

  add(session: Session, sequence: number, part: RecordPart): void {
    const records = part.saved ? session.stored : session.young;
    if (part.next !== null && !part.saved) session.stored.delete(sequence);
    records.set(sequence, part);
    this.#records++;
    this.#bytes += recordBytes(part.reply);
    this.list(session, part.firstAttempt);
  }

  drop(session: Session, sequence: number): void {
    let part: RecordPart | null = session.get(sequence) ?? null;
    if (part === null) return;
    if (!session.young.delete(sequence)) session.stored.delete(sequence);
    for (; part !== null; part = part.next) this.#forget(session, sequence, part);
  }

  dropBelow(session: Session, mark: number): void {
    for (const records of [session.young, session.stored]) {
      for (const sequence of records.keys()) {
        if (sequence < mark) this.drop(session, sequence);
      }
    }
  }

  /** Drops the records first attempted, and the sessions last active, before `horizon`. */
  dropOlder(horizon: EpochMs): void {
    const first = slotOfTime(horizon);
    for (const [number, sessions] of this.#slots) {
      // Survivors are rescheduled at or after the horizon, so this loop terminates.
      if (number >= first) continue;
      this.#slots.delete(number);
      for (const session of sessions) this.#expire(session, horizon);
    }
  }

  /**
   * Forgets the buckets that moved to a split child. Their stored records now belong to the child.
   */
  handOver(at: number, horizon: EpochMs): void {
    for (const session of this.#sessions.values()) {
      for (const [sequence, first] of session.stored) {
        if (first.next === null && first.bucket < at) continue;
        let kept: RecordPart | null = null;
        for (let part: RecordPart | null = first; part !== null; part = part.next) {
          if (part.bucket < at) kept = { ...part, next: kept };
          else this.#uncount(part);
        }
        if (kept === null) session.stored.delete(sequence);
        else session.stored.set(sequence, kept);
      }
      session.markBuckets = session.markBuckets.filter((bucket) => bucket < at);
      if (session.markBuckets.length === 0) {
        // The only stored watermark came from a merge, in a bucket that has now split off again.
        session.markSaved = false;
        this.touch(session);
      }
      // Records may have been all that kept it alive.
      if (session.size === 0) this.#expire(session, horizon);
    }
  }

  /**
   * Imports another shard's sessions for buckets whose stored records this shard now owns. The
   * higher watermark wins.
   */
  takeOver(other: SessionTable, at: number): void {
    for (const { name, mark, markTime, markBuckets, stored } of other.#sessions.values()) {
      const known = this.get(name);
      const session = known ?? this.create(name, mark, markTime);
      session.markSaved = known === undefined;
      // Save the combined watermark: a later split could separate the two partial records.
      if (known !== undefined) this.touch(session);
      session.mark = Math.max(session.mark, mark);
      if (markTime > session.markTime) session.markTime = markTime;
      session.markBuckets.push(...markBuckets.filter((bucket) => bucket >= at));
      this.list(session, session.markTime);
      for (const [sequence, first] of stored) {
        for (let part: RecordPart | null = first; part !== null; part = part.next) {
          if (part.bucket < at) continue;
          this.add(session, sequence, { ...part, next: session.stored.get(sequence) ?? null });
        }
      }
    }
  }

  /** An empty slot remains until the horizon passes it. */
  #unlist(session: Session): void {
    this.#slots.get(session.listedSlot)?.delete(session);
    session.listedSlot = Infinity;
  }

  /** Drops old records, then reschedules the session, or deletes it if nothing is live. */
  #expire(session: Session, horizon: EpochMs): void {
    this.#unlist(session);
    this.#expireRecords(session, session.stored, horizon);
    this.#expireRecords(session, session.young, horizon);
    if (session.markTime >= horizon) this.list(session, session.markTime);
    if (session.listedSlot < Infinity) return;
    this.#sessions.delete(session.name);
    for (const bucket of session.markBuckets) {
      this.#state.deleteRecord('s', bucket, markKey(session.name));
    }
  }

  #expireRecords(session: Session, records: Map<number, RecordPart>, horizon: EpochMs): void {
    for (const [sequence, first] of records) {
      let kept: RecordPart | null = null;
      for (let part: RecordPart | null = first; part !== null; part = part.next) {
        if (part.firstAttempt < horizon) {
          this.#forget(session, sequence, part);
        } else {
          kept = { ...part, next: kept };
          this.list(session, part.firstAttempt);
        }
      }
      if (kept === null) records.delete(sequence);
      else records.set(sequence, kept);
    }
  }

  #uncount(part: RecordPart): void {
    this.#records--;
    this.#bytes -= recordBytes(part.reply);
  }

  #forget(session: Session, sequence: number, part: RecordPart): void {
    this.#uncount(part);
    if (part.saved) this.#state.deleteRecord('s', part.bucket, recordKey(session.name, sequence));
  }
}
