/** Parses the options of SET and GETEX. As in Redis, syntax is checked before option values. */
import { toByteKey } from '../../../common/bytes.js';
import { optionToken, parseExpiry, type TimeUnit } from './parse.js';

/** When a key expires by its words: a time, a word alone, or nothing said. */
export type ExpiryOption =
  | { readonly kind: 'time'; readonly unit: TimeUnit; readonly time: Uint8Array }
  | { readonly kind: 'word'; readonly token: 'KEEPTTL' | 'PERSIST' }
  | null;

export interface SetOptions {
  /** Canonical words: NX, XX, or a comparison and what it compares with. */
  readonly condition: readonly Uint8Array[];
  readonly get: boolean;
  readonly expiry: ExpiryOption;
}

const WORDS = new Map(
  [...['NX', 'XX', 'IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'], ...['KEEPTTL', 'PERSIST', 'PX', 'PXAT']].map(
    (token) => [token, Buffer.from(token)],
  ),
);
const wordBytes = (token: string): Uint8Array => WORDS.get(token) as Uint8Array;

const TIMES: ReadonlySet<string> = new Set(['EX', 'PX', 'EXAT', 'PXAT']);

/** One expiry word excludes the others; the same one may come again and then counts. */
function nextExpiry(
  before: ExpiryOption,
  token: string,
  time: Uint8Array | undefined,
): ExpiryOption | 'wrong' {
  if (TIMES.has(token)) {
    if (time === undefined) return 'wrong';
    if (before !== null && (before.kind === 'word' || before.unit !== token)) return 'wrong';
    return { kind: 'time', unit: token as TimeUnit, time };
  }
  if (before !== null && (before.kind === 'time' || before.token !== token)) return 'wrong';
  return { kind: 'word', token: token as 'KEEPTTL' | 'PERSIST' };
}

const DIGEST_DIGITS = 16;

/** A comparison with a value or a digest, in canonical words, or the text of its error. */
export function comparisonArgs(token: string, value: Uint8Array): readonly Uint8Array[] | string {
  const bytes = token.startsWith('IF') ? WORDS.get(token) : undefined;
  if (bytes === undefined) return 'ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE';
  if (token.startsWith('IFD') && value.length !== DIGEST_DIGITS) return NO_DIGEST;
  return [bytes, value];
}

const NO_DIGEST = `ERR must be exactly ${DIGEST_DIGITS} hexadecimal characters`;

/** What is wrong with a digest among the words of SET; null: nothing. */
export function validationError({ condition: [token, value] }: SetOptions): string | null {
  if (token === undefined || value === undefined) return null;
  const tokens = comparisonArgs(toByteKey(token), value);
  return typeof tokens === 'string' ? tokens : null;
}

/** What stands behind key and value of SET; null: a syntax error. */
export function parseSetOptions(args: readonly Uint8Array[]): SetOptions | null {
  let condition: readonly Uint8Array[] = [];
  let conditionWord = '';
  let get = false;
  let expiry: ExpiryOption = null;
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    switch (token) {
      case 'NX':
      case 'XX':
        if (conditionWord !== '' && conditionWord !== token) return null;
        conditionWord = token;
        condition = [wordBytes(token)];
        break;
      case 'IFEQ':
      case 'IFNE':
      case 'IFDEQ':
      case 'IFDNE': {
        const value = args[++i];
        if (value === undefined || conditionWord !== '') return null;
        conditionWord = token;
        condition = [wordBytes(token), value];
        break;
      }
      case 'GET':
        get = true;
        break;
      case 'EX':
      case 'PX':
      case 'EXAT':
      case 'PXAT':
      case 'KEEPTTL': {
        const next = nextExpiry(expiry, token, token === 'KEEPTTL' ? undefined : args[++i]);
        if (next === 'wrong') return null;
        expiry = next;
        break;
      }
      default:
        return null;
    }
  }
  return { condition, get, expiry };
}

/** What stands behind the key of GETEX; undefined: a syntax error. */
export function parseGetexOptions(args: readonly Uint8Array[]): ExpiryOption | undefined {
  let expiry: ExpiryOption = null;
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (!TIMES.has(token) && token !== 'PERSIST') return undefined;
    const next = nextExpiry(expiry, token, token === 'PERSIST' ? undefined : args[++i]);
    if (next === 'wrong') return undefined;
    expiry = next;
  }
  return expiry;
}

/** The canonical words of an expiry, or the text of its error. */
export function expiryArgs(expiry: ExpiryOption, name: string): readonly Uint8Array[] | string {
  if (expiry === null) return [];
  if (expiry.kind === 'word') return [wordBytes(expiry.token)];
  const time = parseExpiry(expiry.time, expiry.unit, name);
  if (typeof time === 'string') return time;
  return [wordBytes(expiry.unit === 'EX' || expiry.unit === 'PX' ? 'PX' : 'PXAT'), time];
}
