/**
 * What the sessions of a shard hold in memory: records by session and sequence, counted, and a list
 * by second of who may have something to drop when the horizon passes. Adding and dropping are
 * here; when either is due is decided in sessions.ts.
 *
 * A session is listed once: under a second no later than any time, of its records or its mark, that
 * the horizon has yet to pass. It stays there while it writes, and is listed anew when that second
 * goes. A place for every second in which it writes would be 600 for each busy client, uncounted.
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

  /** The earliest second in which somebody may have something to drop. */
  get oldestSlot(): number {
    assert(this.#slots.size > 0, 'whatever lives is listed by its second');
    return Math.min(...this.#slots.keys());
  }

  /** Places taken in the list of seconds; for tests of what it holds. */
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

  /** Makes sure that the session is looked at when the horizon passes this time, or before. */
  list(session: Session, time: EpochMs): void {
    const number = slotOfTime(time);
    if (session.listedSlot <= number) return;
    this.#unlist(session);
    session.listedSlot = number;
    const slot = this.#slots.get(number);
    if (slot === undefined) this.#slots.set(number, new Set([session]));
    else slot.add(session);
  }

  /** The session has something that is not stored. */
  touch(session: Session): void {
    if (session.dirty) return;
    session.dirty = true;
    this.#dirty.push(session);
  }

  /** The living sessions touched since the last call. */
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

  /** Drops records whose first attempt, and sessions whose last sign of life, is older. */
  dropOlder(horizon: EpochMs): void {
    const first = slotOfTime(horizon);
    for (const [number, sessions] of this.#slots) {
      // Who stays is listed anew, but never before the horizon: the walk ends.
      if (number >= first) continue;
      this.#slots.delete(number);
      for (const session of sessions) this.#expire(session, horizon);
    }
  }

  /** Records of a bucket and those behind it are another shard's now, with their rows. */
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
        // A merge had brought it, under a bucket that has left again.
        session.markSaved = false;
        this.touch(session);
      }
      // Records may have been all that kept it alive.
      if (session.size === 0) this.#expire(session, horizon);
    }
  }

  /**
   * What another shard remembered under the buckets from `at` on, with rows that are this one's
   * now; the larger mark speaks.
   */
  takeOver(other: SessionTable, at: number): void {
    for (const { name, mark, markTime, markBuckets, stored } of other.#sessions.values()) {
      const known = this.get(name);
      const session = known ?? this.create(name, mark, markTime);
      session.markSaved = known === undefined;
      // Two rows, and neither says all of it: a split might part them.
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

  /** An emptied second stays until the horizon passes it. */
  #unlist(session: Session): void {
    this.#slots.get(session.listedSlot)?.delete(session);
    session.listedSlot = Infinity;
  }

  /**
   * Drops what is older. The earliest of what is left says where it is listed; if none, it goes.
   */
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
