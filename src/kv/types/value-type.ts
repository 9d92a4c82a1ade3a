/** The hooks through which generic commands handle each data type. */
import type { EpochMs } from '../../common/time.js';
import type { Element, Key, Txn } from '../handler/txn.js';
import type { RdbItems } from './rdb/rdb-object.js';

/** The cost of decoding and naming one member. */
export const RESTORED_ITEM_STEPS = 100;

export interface ValueType<Name extends keyof RdbItems = keyof RdbItems> {
  /** As in `TYPE_NAMES`. */
  readonly name: Name;
  /** The name that OBJECT ENCODING reports. */
  encoding(key: Key): string;
  /** Lists the contents of an existing key. */
  dump(txn: Txn, key: Key): readonly RdbItems[Name][];
  /**
   * Fills a key that does not exist. The caller sets the key's expiry.
   *
   * @throws {CommandError} `BAD_FORMAT` for an empty collection or a duplicate member.
   */
  restore(txn: Txn, key: Key, items: Iterable<RdbItems[Name]>): void;
  /**
   * Deletes up to `limit` expired elements, then updates the key's next element expiry or deletes
   * the key. The leader calls this once `key.nextElementExpiry` has passed.
   *
   * @returns How much of `limit` was used. An element with a long name counts as several.
   */
  expireElements?(txn: Txn, key: Key, limit: number): number;
  /** Throws if an element from a backup is not in the stored form that the type's commands rely on. */
  readonly checkElement?: (element: Element) => void;
  /** Converts the cluster times stored in an element, for a restore into another cluster. */
  readonly mapElementTimes?: (element: Element, convert: (time: number) => EpochMs) => Element;
}
