/** The hooks through which generic commands handle each data type. */
import type { EpochMs } from '../../common/ids.js';
import type { Element, Key, Txn } from '../txn/txn.js';
import type { RdbReader } from '../values/rdb-strings.js';

export interface ValueType {
  /** The type code in key metadata. */
  readonly code: number;
  /** The RDB object types that `restore` accepts. */
  readonly rdbTypes: readonly number[];
  /** The name that OBJECT ENCODING reports. */
  encoding(key: Key): string;
  /** Serializes an existing key as an RDB object, starting with its type byte. */
  dump(
    txn: Txn,
    key: Key,
  ): {
    readonly chunks: readonly Uint8Array[];
    /** Set if the object needs a newer RDB version than that of Redis 7.0. */
    readonly rdbVersion?: number;
  };
  /**
   * Reads an RDB object into a key that does not exist. The caller sets the key's expiry.
   *
   * @throws {CommandError} `BAD_FORMAT` if the object is malformed.
   */
  restore(txn: Txn, key: Key, rdbType: number, reader: RdbReader): void;
  /**
   * Deletes up to `limit` expired elements, then updates the key's next element expiry or deletes
   * the key. The leader calls this once `key.nextElementExpiry` has passed.
   */
  expireElements?(txn: Txn, key: Key, limit: number): void;
  /** Converts the cluster times stored in an element, for a restore into another cluster. */
  readonly mapElementTimes?: (element: Element, convert: (time: number) => EpochMs) => Element;
}
