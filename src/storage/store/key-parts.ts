/**
 * Keys are mostly named in parts, `user:42:name` or `/registry/pods/a`, and scans mostly ask for
 * all that begins with some of them. So the filter of stored keys knows these beginnings, too.
 */

/** The beginnings up to the first few cuts of a key are known, not those up to later ones. */
export const MAX_INDEXED_PREFIXES = 4;

const DELIMITERS = new Uint8Array(256);
for (const char of ':/.}') DELIMITERS[char.charCodeAt(0)] = 1;

/** Whether a part of a key ends with this byte. */
export const isDelimiter = (byte: number): boolean => DELIMITERS[byte] === 1;

/** Lengths of the known beginnings of a key whose name starts at `from`, the shortest first. */
export function indexedPrefixLengths(key: Uint8Array, from = 0): number[] {
  const lengths: number[] = [];
  for (let i = from; i < key.length && lengths.length < MAX_INDEXED_PREFIXES; i++) {
    if (isDelimiter(key[i] as number)) lengths.push(i + 1);
  }
  return lengths;
}

/** Length of what every key from `from` up to before `to` begins with. */
function commonPrefixLength(from: Uint8Array, to: Uint8Array): number {
  let length = 0;
  while (length < from.length && length < to.length && from[length] === to[length]) length++;
  // `to` is the end of a prefix: `user:` ends before `user;`.
  const isNext = to.length === length + 1 && (from[length] as number) + 1 === to[length];
  return isNext ? length + 1 : length;
}

/**
 * The longest known beginning that all keys of a range have; null: they have none. `to` lies behind
 * `from`; null: there is no end.
 */
export function commonIndexedPrefix(from: Uint8Array, to: Uint8Array | null): Uint8Array | null {
  if (to === null) return null;
  const shared = from.subarray(0, commonPrefixLength(from, to));
  const length = indexedPrefixLengths(shared).at(-1);
  return length === undefined ? null : shared.subarray(0, length);
}
