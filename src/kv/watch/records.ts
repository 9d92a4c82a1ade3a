/** The records of the `history` table, and their encoding. */

import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import type { ByteKey } from '../../common/bytes.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { readValue, writeValue } from '../entry/value.js';
import type { Position } from './position.js';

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
