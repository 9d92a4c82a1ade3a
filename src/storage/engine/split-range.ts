/** Divides a key range by its size on disk, without reading any records. */

import type { StoreRange } from './ordered-store.js';

/** Keys that share a longer prefix than this stay in one piece, whatever their size. */
const MAX_PREFIX_BYTES = 64;
const PREFIX_BITS = 8 * MAX_PREFIX_BYTES;

/**
 * Cuts a range into adjacent pieces, in order, by bisecting the key space.
 *
 * @param maxBytes - The largest size of a piece.
 * @param sizeOf - Estimates the size of a range, in bytes.
 */
export async function splitRange(
  range: StoreRange,
  maxBytes: number,
  sizeOf: (range: StoreRange) => Promise<number>,
): Promise<StoreRange[]> {
  const pieces: { gte: Uint8Array; lt: Uint8Array; bytes: number }[] = [];
  async function add({ gte, lt }: StoreRange): Promise<void> {
    const bytes = await sizeOf({ gte, lt });
    const middle = bytes > maxBytes ? middleKey(gte, lt) : null;
    if (middle !== null) {
      await add({ gte, lt: middle });
      await add({ gte: middle, lt });
      return;
    }
    // Keys are far from evenly spread, so most halves are empty. They join their neighbors.
    const last = pieces.at(-1);
    if (last === undefined || last.bytes + bytes > maxBytes) pieces.push({ gte, lt, bytes });
    else Object.assign(last, { lt, bytes: last.bytes + bytes });
  }
  await add(range);
  return pieces.map(({ gte, lt }) => ({ gte, lt }));
}

/** The key halfway between two others, when their prefixes are read as numbers. Null if there is none. */
function middleKey(low: Uint8Array, high: Uint8Array): Buffer | null {
  const toNumber = (key: Uint8Array): bigint =>
    BigInt(`0x${Buffer.concat([key], MAX_PREFIX_BYTES).toString('hex')}`);
  const [from, to] = [toNumber(low), toNumber(high)];
  if (to - from < 2n) return null;
  return Buffer.from(((from + to) / 2n).toString(16).padStart(PREFIX_BITS / 4, '0'), 'hex');
}
