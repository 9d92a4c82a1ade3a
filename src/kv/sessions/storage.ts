/** Loads session state when a state machine opens, and saves live changes before each flush. */
import { assert } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import type { ShardState } from '../../storage/store/types.js';
import {
  decodeKey,
  decodeMark,
  decodeRecord,
  encodeMark,
  encodeRecord,
  markKey,
  recordKey,
} from './rows.js';
import type { RecordPart, Session } from './session.js';
import type { SessionTable } from './table.js';

export interface SessionRow {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly value: Uint8Array;
}

/** Loads one stored record. Call `finishLoading` after the last one. */
export function loadRow(table: SessionTable, { bucket, key, value }: SessionRow): void {
  const { session: name, sequence } = decodeKey(key);
  let session = table.get(name);
  if (session === undefined) {
    session = table.create(name, 0, 0 as EpochMs);
    session.markSaved = true;
  }
  if (sequence !== null) {
    const { firstAttempt, reply } = decodeRecord(value);
    const next = session.stored.get(sequence) ?? null;
    table.add(session, sequence, { bucket, firstAttempt, reply, saved: true, next });
    return;
  }
  const { mark, time } = decodeMark(value);
  session.markBuckets.push(bucket);
  // A merge can leave two watermarks; the higher one wins.
  if (mark > session.mark) session.mark = mark;
  if (time > session.markTime) session.markTime = time;
  table.list(session, time);
}

/** After a merge, one shard's records may be below the other's watermark or horizon. */
export function finishLoading(table: SessionTable, horizon: EpochMs): void {
  for (const session of table.values()) table.dropBelow(session, session.mark);
  table.dropOlder(horizon);
}

/** Saves dirty sessions. Runs between entries, just before a flush seals the applied state. */
export function storeSessions(state: ShardState, table: SessionTable): void {
  for (const session of table.takeTouched()) {
    storeRecords(state, session);
    if (!session.markSaved) storeMark(state, session);
  }
}

function storeRecords(state: ShardState, session: Session): void {
  for (const [sequence, first] of session.young) {
    assert(!session.stored.has(sequence), 'a record cannot be both unsaved and stored');
    session.stored.set(sequence, first);
    for (let part: RecordPart | null = first; part !== null; part = part.next) {
      if (part.saved) continue;
      part.saved = true;
      const value = encodeRecord(part.firstAttempt, part.reply);
      state.putRecord('s', part.bucket, recordKey(session.name, sequence), value, false);
    }
  }
  session.young.clear();
}

/** Copies every watermark to the split child that starts at `bucket`. */
export function copyMarks(state: ShardState, table: SessionTable, bucket: number): void {
  for (const { name, mark, markTime, markBuckets } of table.values()) {
    state.putRecord('s', bucket, markKey(name), encodeMark(mark, markTime), false);
    if (!markBuckets.includes(bucket)) markBuckets.push(bucket);
  }
}

/** Stores the watermark in the shard's first bucket, so that it moves with the shard. */
function storeMark(state: ShardState, session: Session): void {
  const bucket = state.descriptor.range.first;
  const key = markKey(session.name);
  for (const old of session.markBuckets) {
    if (old !== bucket) state.deleteRecord('s', old, key);
  }
  state.putRecord('s', bucket, key, encodeMark(session.mark, session.markTime), false);
  session.markBuckets = [bucket];
  session.markSaved = true;
}
