/** The records of the `history` table, and the positions that order them. */

import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import type { ByteKey } from '../../common/bytes.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import { readValue, writeValue } from '../entry/value.js';
import type { SelectorId } from './selector.js';

/**
 * A place in the history of some buckets. A bucket's positions only increase, because a split
 * copies the shard's revision and a merge takes the higher one.
 */
export interface Position {
  /** The shard's revision. */
  readonly revision: number;
  /**
   * Orders the events of one revision: `sequence * BUCKETS + bucket`, with sequences from 1. The
   * bucket keeps the events of merged shards distinct. 0 precedes every event of the revision.
   */
  readonly offset: number;
}

export const comparePositions = (a: Position, b: Position): number =>
  a.revision - b.revision || a.offset - b.offset;

/** The position between the events of `revision` and all later ones. */
export const endOfRevision = (revision: number): Position => ({
  revision: revision + 1,
  offset: 0,
});

export const eventBucket = ({ offset }: Position): number => offset % BUCKETS;

export interface Change {
  readonly type: 'put' | 'delete' | 'expire' | 'flush';
  /** Empty for a flush. */
  readonly key: ByteKey;
  /** Can be below the shard's revision in a cross-shard transaction. */
  readonly keyRevision: number;
  readonly valueType: number;
  /** A string instead of a Buffer, which would keep its whole allocation pool alive. */
  readonly value: ByteKey | null;
}

/** A change in one bucket. A flush is recorded in each bucket that it clears. */
export interface HistoryEvent extends Position, Change {
  readonly database: number;
  /** Log time. */
  readonly time: number;
}

/** Makes a range of buckets record the changes that match a selector. Times are log times. */
export interface Registration extends BucketRange {
  readonly createdAt: number;
  expiresAt: number;
  /** Every matching event after this position is retained. */
  compactedThrough: Position;
  /** The users that have watched the selector, sorted. It counts against the quota of each. */
  users: readonly string[];
}

const writer = new ByteWriter();

/** Stores the values of a record's fields in the given order, which is part of the format. */
const recordCodec = <T>(fields: readonly (keyof T)[]) => ({
  encode(record: T): Buffer {
    writer.reset();
    for (const field of fields) writeValue(writer, record[field]);
    return writer.finish();
  },
  decode(bytes: Uint8Array): T {
    const reader = new ByteReader(bytes);
    return Object.fromEntries(fields.map((field) => [field, readValue(reader)])) as T;
  },
});

export const EVENT_CODEC = recordCodec<HistoryEvent>([
  'revision',
  'offset',
  'database',
  'time',
  'type',
  'key',
  'keyRevision',
  'valueType',
  'value',
]);

export const REGISTRATION_CODEC = recordCodec<Registration>([
  'first',
  'last',
  'createdAt',
  'expiresAt',
  'compactedThrough',
  'users',
]);

/** How far a watcher has come in some buckets. */
export interface Progress {
  /** The events up to here have been delivered. */
  readonly position: Position;
  /**
   * The initial state of this key and all higher ones is still to be delivered, and their events
   * are skipped until then. Null once there are no such keys.
   */
  readonly scanFrom: ByteKey | null;
}

export interface HistoryQuery extends Progress {
  readonly selector: SelectorId;
  /** Exceeded by at most one event. 0 only checks that the position is still retained. */
  readonly maxBytes: number;
}

export interface PageEvent extends Change, Position {
  /** Adjacent flush events are combined. They cover this bucket through that of the position. */
  readonly firstBucket: number;
}

/** Deliver `events`, then `initial`. The inherited fields are the progress after both. */
export interface HistoryPage extends BucketRange, Progress {
  readonly events: readonly PageEvent[];
  /** Keys in ascending order, as of `position`. */
  readonly initial: readonly Change[];
  readonly hasMore: boolean;
  /** The log time at which the newest of the registrations was created. */
  readonly registeredAt: number;
}
