/** Bounds the size of reads, lines and writes. */

export const CHUNK_ITEMS = 1000;
export const CHUNK_BYTES = 1024 * 1024;

/** The total length of the strings and byte arrays in a value. */
export function payloadBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.values(value).reduce((sum: number, item) => sum + payloadBytes(item), 0);
}

/** Splits items into non-empty chunks. Only a chunk of one item can exceed `CHUNK_BYTES`. */
export function toChunks<Item>(
  items: readonly Item[],
  sizeOf: (item: Item) => number = payloadBytes,
): Item[][] {
  const chunks: Item[][] = [];
  let bytes = 0;
  for (const item of items) {
    const size = sizeOf(item);
    const last = chunks.at(-1);
    bytes += size;
    if (last !== undefined && last.length < CHUNK_ITEMS && bytes <= CHUNK_BYTES) last.push(item);
    else {
      chunks.push([item]);
      bytes = size;
    }
  }
  return chunks;
}
