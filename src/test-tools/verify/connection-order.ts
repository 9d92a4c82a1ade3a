/**
 * Checks that pipelined writes take effect in order. Pipeline `n` sets bit `n` of several keys, first to
 * last, and a reader gets the keys last to first. Bits are never cleared, so every bit that the reader
 * sees in one key must also be set in the keys before it, whatever errors the writer received.
 */

/**
 * Lists the pipelines of which a write took effect before an earlier one, or without it.
 *
 * @param bitmaps - The values of the keys, in the order in which they were read.
 */
export function findReordered(bitmaps: readonly Uint8Array[]): number[] {
  const found = new Set<number>();
  for (const [i, earlier] of bitmaps.entries()) {
    for (const [offset, byte] of bitmaps[i - 1]?.entries() ?? []) {
      const missing = byte & ~(earlier[offset] ?? 0);
      for (let bit = 0; missing !== 0 && bit < 8; bit++)
        if (missing & (0x80 >> bit)) found.add(8 * offset + bit);
    }
  }
  return [...found];
}
