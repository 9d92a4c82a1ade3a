/** Parses the options of SCAN and HSCAN. */
import { EMPTY_BYTES, toByteKey } from '../../../common/bytes.js';
import { glob, literalPrefix } from '../../../common/glob.js';
import { NOT_AN_INTEGER, optionToken, SYNTAX_ERROR, safeInteger } from './parse.js';
import type { Args } from './spec.js';

/**
 * Redis defaults to 10, but returns hashes of up to 128 fields in full. Here each page costs a
 * quorum round trip: scanning 100,000 keys took 7 s with 10 per page.
 */
const DEFAULT_COUNT = 128;

export interface ScanOptions {
  readonly count: number;
  /** Tests a latin1 name. Null matches everything. */
  readonly matches: ((name: string) => boolean) | null;
  /** The literal prefix of the MATCH pattern. */
  readonly prefix: Uint8Array;
  readonly type: Uint8Array | null;
  readonly noValues: boolean;
}

/** Parses MATCH, COUNT and the command's `extraOption`, or returns an error. */
export function parseScan(args: Args, extraOption: 'TYPE' | 'NOVALUES'): ScanOptions | string {
  let count = DEFAULT_COUNT;
  let matches: ScanOptions['matches'] = null;
  let prefix = EMPTY_BYTES;
  let type: Uint8Array | null = null;
  let noValues = false;
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'NOVALUES' && extraOption === token) {
      noValues = true;
      continue;
    }
    const value = args[++i];
    if (value === undefined) return SYNTAX_ERROR;
    if (token === 'COUNT') {
      const requested = safeInteger(value);
      if (requested === null) return NOT_AN_INTEGER;
      if (requested < 1) return SYNTAX_ERROR;
      count = requested;
    } else if (token === 'MATCH') {
      matches = toByteKey(value) === '*' ? null : glob(value);
      prefix = literalPrefix(value);
    } else if (token === 'TYPE' && extraOption === token) type = value;
    else return SYNTAX_ERROR;
  }
  return { count, matches, prefix, type, noValues };
}
