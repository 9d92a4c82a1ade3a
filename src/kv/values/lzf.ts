/** LZF decompression (Marc Lehmann), used for compressed strings in Redis dumps. */

/**
 * Returns null unless the input decodes to exactly `length` bytes. The caller must bound `length`.
 */
export function decompress(input: Uint8Array, length: number): Buffer | null {
  const out = Buffer.alloc(length);
  let offset = 0;
  let to = 0;
  while (offset < input.length) {
    const control = input[offset++] as number;
    if (control < 32) {
      const end = offset + control + 1;
      if (end > input.length || to + control + 1 > length) return null;
      out.set(input.subarray(offset, end), to);
      to += control + 1;
      offset = end;
      continue;
    }
    let run = control >> 5;
    if (run === 7) run += input[offset++] ?? 0;
    const from = to - ((control & 0x1f) << 8) - (input[offset++] ?? 0) - 1;
    if (offset > input.length || from < 0 || to + run + 2 > length) return null;
    for (let i = 0; i < run + 2; i++) out[to + i] = out[from + i] as number;
    to += run + 2;
  }
  return to === length ? out : null;
}
