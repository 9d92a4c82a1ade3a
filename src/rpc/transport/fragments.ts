/**
 * Fragmentation and reassembly of large envelopes. The receiver buffers only bytes that have
 * arrived, up to a limit, and never allocates from a declared length.
 */
import { asBuffer } from '../../common/bytes.js';
import { WireError } from '../codec/wire.js';

/** Splits `bytes` into views of at most `fragmentBytes`. */
export function splitIntoFragments(bytes: Buffer, fragmentBytes: number): Buffer[] {
  const pieces: Buffer[] = [];
  for (let offset = 0; offset < bytes.length; offset += fragmentBytes) {
    pieces.push(bytes.subarray(offset, offset + fragmentBytes));
  }
  return pieces;
}

/** Bounds the overhead of a flood of tiny fragments. */
const MAX_PIECES = 4096;

export interface Assembler {
  /** Whether an envelope is partially received. */
  readonly busy: boolean;
  /**
   * Returns the reassembled bytes if `last`, otherwise null. Throws `WireError` if a limit is
   * exceeded.
   */
  add(piece: Uint8Array, last: boolean): Buffer | null;
}

export function createAssembler(maxBytes: number): Assembler {
  let pieces: Uint8Array[] = [];
  let total = 0;
  return {
    get busy() {
      return pieces.length > 0;
    },
    add(piece, last) {
      total += piece.length;
      if (pieces.length >= MAX_PIECES) throw new WireError(`more than ${MAX_PIECES} pieces`);
      if (total > maxBytes) throw new WireError(`envelope exceeds ${maxBytes} bytes`);
      pieces.push(piece);
      if (!last) return null;
      const assembled = pieces.length === 1 ? asBuffer(piece) : Buffer.concat(pieces, total);
      pieces = [];
      total = 0;
      return assembled;
    },
  };
}
