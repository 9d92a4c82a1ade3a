/**
 * Fragmentation and reassembly of large envelopes. The receiver buffers only bytes that have
 * arrived, up to a limit, and never allocates from a declared length.
 */
import { asBuffer } from '../../common/bytes.js';
import { WireError } from '../codec/wire.js';

/** Splits `bytes` into views of at most `fragmentBytes`. */
export function splitIntoFragments(bytes: Buffer, fragmentBytes: number): Buffer[] {
  const fragments: Buffer[] = [];
  for (let offset = 0; offset < bytes.length; offset += fragmentBytes) {
    fragments.push(bytes.subarray(offset, offset + fragmentBytes));
  }
  return fragments;
}

/** Bounds the overhead of a flood of tiny fragments. */
const MAX_FRAGMENTS = 4096;

export interface Assembler {
  /** Whether an envelope is partially received. */
  readonly hasPartialEnvelope: boolean;
  /**
   * Returns the reassembled bytes if `last`, otherwise null. Throws `WireError` if a limit is
   * exceeded.
   */
  add(fragment: Uint8Array, last: boolean): Buffer | null;
}

export function createAssembler(maxBytes: number): Assembler {
  let fragments: Uint8Array[] = [];
  let total = 0;
  return {
    get hasPartialEnvelope() {
      return fragments.length > 0;
    },
    add(fragment, last) {
      total += fragment.length;
      if (fragments.length >= MAX_FRAGMENTS)
        throw new WireError(`more than ${MAX_FRAGMENTS} fragments`);
      if (total > maxBytes) throw new WireError(`envelope exceeds ${maxBytes} bytes`);
      fragments.push(fragment);
      if (!last) return null;
      const assembled =
        fragments.length === 1 ? asBuffer(fragment) : Buffer.concat(fragments, total);
      fragments = [];
      total = 0;
      return assembled;
    },
  };
}
