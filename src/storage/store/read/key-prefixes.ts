/**
 * Keys are usually delimited, like `user:42:name` or `/registry/pods/a`, and scans usually select a
 * prefix that ends at a delimiter. The key filter indexes those prefixes so that scans can skip
 * buckets.
 */

/** Only the prefixes ending at a key's first few delimiters are indexed. */
export const MAX_INDEXED_PREFIXES = 4;

const DELIMITERS = new Uint8Array(256);
for (const char of ':/.}') DELIMITERS[char.charCodeAt(0)] = 1;

export const isDelimiter = (byte: number): boolean => DELIMITERS[byte] === 1;

/** Lengths of the indexed prefixes, shortest first. The user key starts at offset `from`. */
export function indexedPrefixLengths(key: Uint8Array, from = 0): number[] {
  const lengths: number[] = [];
  for (let i = from; i < key.length && lengths.length < MAX_INDEXED_PREFIXES; i++) {
    if (isDelimiter(key[i] as number)) lengths.push(i + 1);
  }
  return lengths;
}

/** Length of the prefix shared by all keys in `[from, to)`. */
function commonPrefixLength(from: Uint8Array, to: Uint8Array): number {
  let length = 0;
  while (length < from.length && length < to.length && from[length] === to[length]) length++;
  // `to` may be a prefix's upper bound, as `user;` is for `user:`.
  const isNext = to.length === length + 1 && (from[length] as number) + 1 === to[length];
  return isNext ? length + 1 : length;
}

/**
 * The longest indexed prefix shared by all keys in `[from, to)`, or null. A null `to` is unbounded.
 */
export function commonIndexedPrefix(from: Uint8Array, to: Uint8Array | null): Uint8Array | null {
  if (to === null) return null;
  const shared = from.subarray(0, commonPrefixLength(from, to));
  const length = indexedPrefixLengths(shared).at(-1);
  return length === undefined ? null : shared.subarray(0, length);
}
