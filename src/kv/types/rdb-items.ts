/** Readers for the parts of untrusted RDB collections. They throw `BAD_FORMAT`. */
import { BAD_FORMAT } from '../txn/errors.js';
import type { Txn } from '../txn/txn.js';
import { decodeListpack } from '../values/listpack.js';
import type { RdbReader } from '../values/rdb-strings.js';

/** Two bytes of a listpack can hold an item, which becomes a buffer. */
const LISTPACK_STEPS_PER_BYTE = 8;
/** Decoding and naming one member. */
export const RESTORED_ITEM_STEPS = 100;

/** Unwraps the result of a decoder that returns null for malformed input. */
export function wellFormed<T>(decoded: T | null): T {
  if (decoded === null) throw BAD_FORMAT;
  return decoded;
}

/** Reads a count, then yields that many items. */
export function* readSequence<T>(reader: RdbReader, readItem: () => T | null): Iterable<T> {
  for (let remaining = wellFormed(reader.number()); remaining > 0; remaining--)
    yield wellFormed(readItem());
}

export function readListpack(txn: Txn, reader: RdbReader): Buffer[] {
  const pack = wellFormed(reader.string());
  txn.charge(pack.length * LISTPACK_STEPS_PER_BYTE);
  return wellFormed(decodeListpack(pack));
}
