/** What import, export and verification need to know about a type of value. */

import type { RdbItems, RdbValue } from '../../../kv/types/rdb/rdb-object.js';
import type { SourceClock } from '../expiry-tolerance.js';
import type { Operation } from '../operations.js';
import type { KeyRecord } from '../records.js';
import type { KeyInfo, SourceDatabase, SourceKey } from '../source-key.js';

/** The name that the command TYPE returns. */
export type TypeName = KeyRecord['type'];
export type RecordOf<Name extends TypeName> = Extract<KeyRecord, { type: Name }>;

/** The fields of a record that hold its value, and its place among the key's parts. */
export type ValueFields = Pick<KeyRecord, 'part' | 'more'> & {
  readonly value?: unknown;
  readonly valueBase64?: string;
};

/** `missing` and `extra` describe rkv. `groups` means the consumer groups of a stream. */
export type DifferenceKind = 'missing' | 'extra' | 'type' | 'value' | 'expiry' | 'groups';

/** A key as one of the two servers holds it. */
export interface KeyCopy extends KeyInfo {
  readonly server: SourceDatabase;
}

/** Two copies of a key that have the same type. */
export interface Comparison<Name extends TypeName> {
  /** The copy in Redis. */
  readonly source: KeyCopy;
  /** The copy in rkv. */
  readonly target: KeyCopy;
  /** How much expiry times may differ, in milliseconds. */
  readonly ttlMs: number;
  readonly now: SourceClock;
  readonly read: (copy: KeyCopy) => AsyncIterable<RecordOf<Name>>;
}

export interface ValueType<Name extends TypeName> {
  /** Reads a value from a server, part by part. Yields nothing if the key has disappeared. */
  read(key: SourceKey): AsyncIterable<ValueFields>;
  /** Yields each part of a value in an RDB file. An empty collection has none, and Redis also ignores it. */
  fromRdb(value: Extract<RdbValue, { type: Name }>): Iterable<ValueFields>;
  /**
   * Whether rkv might refuse this item of an RDB file, for example because it is large. An import first
   * checks the whole file, and saves time by converting only these items, not every short element.
   */
  isSuspect(item: RdbItems[Name]): boolean;
  toRdb(record: RecordOf<Name>): RdbItems[Name][];
  /**
   * Returns the commands that write a record, in batches that each fit in one transaction.
   *
   * @param expiresAt - Unix milliseconds. It matters only to a type that sets `replacesKey`.
   * @throws {RkvError} `USAGE` for a malformed record, or `LIMIT` if rkv cannot store it.
   */
  write(record: RecordOf<Name>, expiresAt: number | null): Operation[][];
  /** Set if `write` returns one command for a whole value, which also replaces the old key and its expiry. */
  readonly replacesKey?: true;
  /**
   * Whether the server is certain to accept all commands of `write`. A transaction does not roll back
   * when one fails, such as an XADD whose ID is out of order, so it could leave half a key. Default: true.
   */
  isCertainToWrite?(record: RecordOf<Name>): boolean;
  /** Returns null if the values are equal. Uses memory that does not depend on the size of a collection. */
  compare(comparison: Comparison<Name>): Promise<DifferenceKind | null>;
}
