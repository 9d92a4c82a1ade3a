/**
 * One owner's sessions on a shard: deduplication records by session and sequence number, size
 * accounting, an expiry schedule with one-second slots, and their stored form. The eviction policy is
 * in sessions.ts.
 *
 * Each session is scheduled once, no later than its oldest live timestamp, and is rescheduled when
 * that slot expires. Scheduling every second in which it writes would cost 600 unaccounted entries
 * per busy client.
 */

import TinyQueue from 'tinyqueue';
import { type RecordedResult, replyBytes } from '../../api/reply.js';
import { assert } from '../../common/assert.js';
import { MalformedRecord } from '../../common/byte-codec.js';
import type { ByteKey } from '../../common/bytes.js';
import { decodeUint, encodeUint } from '../../common/integers.js';
import { type EpochMs, epochMs } from '../../common/time.js';
import { decode, encode, layout, struct, uint } from '../../storage/layout.js';
import type { ShardState, TableRecord } from '../../storage/store/types.js';
import { UnknownEntryError } from '../entry/errors.js';
import { decodeRecorded, encodeReply, readRecorded, writeReply } from '../entry/reply.js';
import { SESSION_BYTES } from '../entry/request-ids.js';
import { OWNER_BYTES } from './owner.js';

/** The horizon moves in whole seconds. */
export const SLOT_MS = 1000;

export const slotOfTime = (time: number): number => Math.floor(time / SLOT_MS);
export const timeOfSlot = (slot: number): EpochMs => (slot * SLOT_MS) as EpochMs;

export interface TableCounts {
  sessions: number;
  records: number;
  bytes: number;
}

/** Approximate memory overhead per record and per reply item. */
const RECORD_OVERHEAD_BYTES = 128;
const SEQUENCE_BYTES = 8;

/** The size charged against the session table's byte limit. */
export const recordBytes = (reply: RecordedResult): number =>
  RECORD_OVERHEAD_BYTES + replyBytes(reply, RECORD_OVERHEAD_BYTES);

/** Copies a reply, so that it does not keep a log entry or a stored record in memory. */
export const copyReply = (reply: RecordedResult): RecordedResult =>
  typeof reply !== 'object' || replyBytes(reply, 0) === 0
    ? reply
    : decodeRecorded(encodeReply(reply));

/** One bucket's reply to a request. `next` links the request's records for other buckets. */
export interface DedupRecord {
  readonly bucket: number;
  readonly firstAttemptAt: EpochMs;
  readonly reply: RecordedResult;
  /** Whether the record has been handed to the store. */
  saved: boolean;
  readonly next: DedupRecord | null;
}

/** The store key of a deduplication record. Concatenates strings to avoid allocating a buffer. */
const recordKey = (session: string, sequence: number): ByteKey =>
  session + encodeUint(sequence, SEQUENCE_BYTES);

/** A client session on one shard: its ack watermark and the replies that may still be retried. */
export class Session {
  readonly name: string;
  /** Ack watermark: the lowest sequence number that the client is still waiting for. */
  watermark: number;
  /** First-attempt time of the request that set the watermark. Lower sequences started no later. */
  watermarkTime: EpochMs;
  /** Buckets that store a copy of the watermark: normally one, possibly several after a merge. */
  watermarkBuckets: number[] = [];
  watermarkSaved = false;
  /** Records by sequence number. Most are acknowledged before a flush moves them to `stored`. */
  readonly unsaved = new Map<number, DedupRecord>();
  readonly stored = new Map<number, DedupRecord>();
  /**
   * The records' sequence numbers, and possibly some that have none left. The client chooses both
   * these and the watermark, so an acknowledgment must not scan either the gap or the records.
   */
  sequences = new TinyQueue<number>();
  /** Whether the session has unsaved changes. */
  dirty = false;
  /** The session's one-second slot in the table's expiry schedule, or Infinity if unscheduled. */
  expirySlot = Infinity;

  constructor(name: string, watermark: number, watermarkTime: EpochMs) {
    this.name = name;
    this.watermark = watermark;
    this.watermarkTime = watermarkTime;
  }

  get size(): number {
    return this.unsaved.size + this.stored.size;
  }

  get(sequence: number): DedupRecord | undefined {
    return (
      this.unsaved.get(sequence) ?? (this.stored.size === 0 ? undefined : this.stored.get(sequence))
    );
  }

  find(sequence: number, bucket: number): RecordedResult | undefined {
    let record: DedupRecord | null | undefined = this.get(sequence);
    while (record) {
      if (record.bucket === bucket) return record.reply;
      record = record.next;
    }
    return undefined;
  }
}

// A watermark's key is the session ID (16 bytes). A deduplication record's key is the session ID and
// sequence number (24 bytes), stored in the bucket that its reply belongs to. An owner's horizon is
// stored as a watermark whose key is the owner.
const VERSION = 1;

const version = uint((found): number => {
  if (found !== VERSION) throw new UnknownEntryError(`session record version ${found}`);
  return found;
});

const WATERMARK = struct({ version, watermark: uint(), time: uint(epochMs) });
const RECORD = struct({
  version,
  firstAttemptAt: uint(epochMs),
  reply: layout(writeReply, readRecorded),
});

const encodeWatermark = ({ watermark, watermarkTime: time }: Session): Buffer =>
  encode(WATERMARK, { version: VERSION, watermark, time });

export class SessionTable {
  readonly counts: TableCounts = { sessions: 0, records: 0, bytes: 0 };
  /** The sessions to check when the horizon passes each slot. */
  readonly schedule = new Map<number, Set<Session>>();
  readonly #state: ShardState;
  readonly #owner: string;
  readonly #totals: TableCounts;
  readonly #sessions = new Map<string, Session>();
  readonly #dirty: Session[] = [];

  /** @param totals - The sum of all owners' counts, which the table keeps up to date. */
  constructor(state: ShardState, owner: string, totals: TableCounts) {
    this.#state = state;
    this.#owner = owner;
    this.#totals = totals;
  }

  get isEmpty(): boolean {
    return this.#sessions.size === 0;
  }

  /**
   * The time up to which the owner's records were evicted early, or 0. It is the watermark time of
   * a pseudo-session named after the owner, so it is stored, split, merged and expired like one.
   */
  get evictedBefore(): EpochMs {
    return this.get(this.#owner)?.watermarkTime ?? (0 as EpochMs);
  }

  evictBefore(horizon: EpochMs): void {
    const marker = this.get(this.#owner) ?? this.create(this.#owner, 0, horizon);
    this.setWatermark(marker, 0, horizon);
  }

  get(name: string): Session | undefined {
    return this.#sessions.get(name);
  }

  create(name: string, watermark: number, watermarkTime: EpochMs): Session {
    const session = new Session(name, watermark, watermarkTime);
    this.#sessions.set(name, session);
    this.#countSession(session, 1);
    return session;
  }

  setWatermark(session: Session, watermark: number, time: EpochMs): void {
    session.watermark = watermark;
    session.watermarkSaved = false;
    if (time > session.watermarkTime) session.watermarkTime = time;
    this.scheduleExpiry(session, session.watermarkTime);
    this.markDirty(session);
    this.dropBelow(session, watermark);
  }

  /** Ensures that the session is checked no later than when the horizon passes `time`. */
  scheduleExpiry(session: Session, time: EpochMs): void {
    const slotIndex = slotOfTime(time);
    if (session.expirySlot <= slotIndex) return;
    this.#unschedule(session);
    session.expirySlot = slotIndex;
    const slot = this.schedule.get(slotIndex);
    if (slot === undefined) this.schedule.set(slotIndex, new Set([session]));
    else slot.add(session);
  }

  markDirty(session: Session): void {
    if (session.dirty) return;
    session.dirty = true;
    this.#dirty.push(session);
  }

  add(session: Session, sequence: number, record: DedupRecord): void {
    const records = record.saved ? session.stored : session.unsaved;
    if (record.next !== null && !record.saved) session.stored.delete(sequence);
    records.set(sequence, record);
    if (record.next === null) session.sequences.push(sequence);
    this.#countRecord(record, 1);
    this.scheduleExpiry(session, record.firstAttemptAt);
  }

  drop(session: Session, sequence: number): void {
    let record: DedupRecord | null = session.get(sequence) ?? null;
    if (record === null) return;
    if (!session.unsaved.delete(sequence)) session.stored.delete(sequence);
    for (; record !== null; record = record.next) this.#deleteRecord(session, sequence, record);
  }

  dropBelow(session: Session, watermark: number): void {
    const { sequences } = session;
    while ((sequences.peek() ?? Infinity) < watermark)
      this.drop(session, sequences.pop() as number);
  }

  /**
   * Drops the records first attempted, and the sessions last active, before `horizon`.
   *
   * @param shouldContinue - Called before each session, with its number of records.
   * @returns Whether everything was dropped.
   */
  dropOlder(horizon: EpochMs, shouldContinue = (_records: number) => true): boolean {
    const first = slotOfTime(horizon);
    for (const [slotIndex, sessions] of this.schedule) {
      // Survivors are rescheduled at or after the horizon, so this loop terminates.
      if (slotIndex >= first) continue;
      for (const session of sessions) {
        if (!shouldContinue(session.size)) return false;
        this.#expire(session, horizon);
      }
      this.schedule.delete(slotIndex);
    }
    return true;
  }

  /** Like `get`, but first does the session's part of an unfinished `dropOlder`. */
  getLive(name: string, horizon: EpochMs): Session | undefined {
    const session = this.get(name);
    if (session === undefined || session.expirySlot >= slotOfTime(horizon)) return session;
    this.#expire(session, horizon);
    return this.get(name);
  }

  /** Forgets the buckets that moved to a split child, which now owns their stored records. */
  dropBucketsFrom(firstBucket: number, horizon: EpochMs): void {
    for (const session of this.#sessions.values()) {
      filterRecords(session.stored, (record) => {
        if (record.bucket >= firstBucket) this.#countRecord(record, -1);
        return record.bucket < firstBucket;
      });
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
    for (const imported of other.#sessions.values()) {
      const { name, watermark, watermarkTime, watermarkBuckets, stored } = imported;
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

  /** Loads one stored record. Call `finishLoading` after the last one. */
  load({ bucket, key, value }: TableRecord): void {
    const name = key.slice(0, SESSION_BYTES);
    let session = this.get(name);
    if (session === undefined) {
      session = this.create(name, 0, 0 as EpochMs);
      session.watermarkSaved = true;
    }
    if (key.length === SESSION_BYTES + SEQUENCE_BYTES) {
      const sequence = decodeUint(key, SESSION_BYTES, SEQUENCE_BYTES);
      const { firstAttemptAt, reply } = decode(RECORD, value);
      const next = session.stored.get(sequence) ?? null;
      this.add(session, sequence, { bucket, firstAttemptAt, reply, saved: true, next });
      return;
    }
    if (key.length !== SESSION_BYTES && key.length !== OWNER_BYTES)
      throw new MalformedRecord('session record key');
    const { watermark, time } = decode(WATERMARK, value);
    session.watermarkBuckets.push(bucket);
    // A merge can leave two watermarks; the higher one wins.
    if (watermark > session.watermark) session.watermark = watermark;
    if (time > session.watermarkTime) session.watermarkTime = time;
    this.scheduleExpiry(session, time);
  }

  /** After a merge, one shard's records may be below the other's watermark or horizon. */
  finishLoading(horizon: EpochMs): void {
    for (const session of this.#sessions.values()) this.dropBelow(session, session.watermark);
    this.dropOlder(horizon);
  }

  /** Saves dirty sessions. Runs between entries, just before a flush seals the applied state. */
  store(): void {
    for (const session of this.#dirty.splice(0)) {
      // The session may have expired since it changed.
      if (this.get(session.name) !== session) continue;
      session.dirty = false;
      this.#storeRecords(session);
      if (!session.watermarkSaved) this.#storeWatermark(session);
    }
  }

  #storeRecords(session: Session): void {
    for (const [sequence, first] of session.unsaved) {
      assert(!session.stored.has(sequence), 'a record cannot be both unsaved and stored');
      session.stored.set(sequence, first);
      for (let record: DedupRecord | null = first; record !== null; record = record.next) {
        if (record.saved) continue;
        record.saved = true;
        const { firstAttemptAt, reply } = record;
        const value = encode(RECORD, { version: VERSION, firstAttemptAt, reply });
        const key = recordKey(session.name, sequence);
        this.#state.putRecord('sessions', record.bucket, key, value, false);
      }
    }
    session.unsaved.clear();
  }

  /** Copies every watermark to the split child that starts at `bucket`. */
  copyWatermarks(bucket: number): void {
    for (const session of this.#sessions.values()) {
      this.#state.putRecord('sessions', bucket, session.name, encodeWatermark(session), false);
      if (!session.watermarkBuckets.includes(bucket)) session.watermarkBuckets.push(bucket);
    }
  }

  /** Stores the watermark in the shard's first bucket, so that it moves with the shard. */
  #storeWatermark(session: Session): void {
    const bucket = this.#state.descriptor.range.first;
    for (const old of session.watermarkBuckets) {
      if (old !== bucket) this.#state.deleteRecord('sessions', old, session.name);
    }
    this.#state.putRecord('sessions', bucket, session.name, encodeWatermark(session), false);
    session.watermarkBuckets = [bucket];
    session.watermarkSaved = true;
  }

  /** An empty slot remains until the horizon passes it. */
  #unschedule(session: Session): void {
    this.schedule.get(session.expirySlot)?.delete(session);
    session.expirySlot = Infinity;
  }

  /** Drops old records, then reschedules the session, or deletes it if nothing is live. */
  #expire(session: Session, horizon: EpochMs): void {
    this.#unschedule(session);
    for (const records of [session.stored, session.unsaved])
      filterRecords(records, (record, sequence) => {
        if (record.firstAttemptAt < horizon) this.#deleteRecord(session, sequence, record);
        else this.scheduleExpiry(session, record.firstAttemptAt);
        return record.firstAttemptAt >= horizon;
      });
    if (session.watermarkTime >= horizon) this.scheduleExpiry(session, session.watermarkTime);
    if (session.expirySlot < Infinity) {
      session.sequences = new TinyQueue([...session.stored.keys(), ...session.unsaved.keys()]);
      return;
    }
    this.#sessions.delete(session.name);
    this.#countSession(session, -1);
    for (const bucket of session.watermarkBuckets) {
      this.#state.deleteRecord('sessions', bucket, session.name);
    }
  }

  #countSession({ name }: Session, sign: 1 | -1): void {
    if (name === this.#owner) return;
    this.counts.sessions += sign;
    this.#totals.sessions += sign;
  }

  #countRecord({ reply }: DedupRecord, sign: 1 | -1): void {
    const bytes = sign * recordBytes(reply);
    this.counts.records += sign;
    this.counts.bytes += bytes;
    this.#totals.records += sign;
    this.#totals.bytes += bytes;
  }

  #deleteRecord(session: Session, sequence: number, record: DedupRecord): void {
    this.#countRecord(record, -1);
    if (record.saved)
      this.#state.deleteRecord('sessions', record.bucket, recordKey(session.name, sequence));
  }
}

/** Removes the records for which `keep` returns false. */
function filterRecords(
  records: Map<number, DedupRecord>,
  keep: (record: DedupRecord, sequence: number) => boolean,
): void {
  for (const [sequence, first] of records) {
    let remaining: DedupRecord | null = null;
    for (let record: DedupRecord | null = first; record !== null; record = record.next) {
      if (!keep(record, sequence)) continue;
      remaining = record.next === remaining ? record : { ...record, next: remaining };
    }
    if (remaining === null) records.delete(sequence);
    else if (remaining !== first) records.set(sequence, remaining);
  }
}
