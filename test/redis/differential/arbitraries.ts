/** Generators for keys, values, numbers and options, including edge cases. */
import * as fc from 'fast-check';

/** The arguments after the command name, in latin1. */
export type Tail = fc.Arbitrary<string[]>;

/** Generators by full command name (`get`, `client|kill`). */
export type Family = Readonly<Record<string, Tail>>;

const ALL_BYTES = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte)).join('');

/** For commands whose keys must share a shard. */
export const SAME_SLOT_KEYS = ['{k}a', '{k}b', '{k}c', '{k}\x00\xff\r\n'] as const;
export const KEYS = [
  ...SAME_SLOT_KEYS,
  '',
  'a',
  '__proto__',
  'constructor',
  '{}x',
  `{k}${ALL_BYTES}`,
  ALL_BYTES,
] as const;

export const sameSlotKey = fc.constantFrom(...SAME_SLOT_KEYS);
export const key = fc.oneof(
  { weight: 4, arbitrary: sameSlotKey },
  { weight: 1, arbitrary: fc.constantFrom(...KEYS) },
);

export const integer = fc.oneof(
  { weight: 3, arbitrary: fc.integer({ min: -10, max: 20 }).map(String) },
  {
    weight: 1,
    arbitrary: fc.constantFrom('9223372036854775807', '-9223372036854775808', '4294967296'),
  },
  {
    weight: 1,
    arbitrary: fc.constantFrom('9223372036854775808', '01', '+1', ' 1', '1 ', '', '-0', '1.5', 'x'),
  },
);
export const small = fc.integer({ min: -10, max: 30 }).map(String);
export const float = fc.oneof(
  fc.double({ min: -1e6, max: 1e6, noNaN: true }).map(String),
  fc.constantFrom('1e10', '3.0', '0x1p-3', 'inf', '-inf', 'nan', '1e5000', '.5', '5.', ''),
  fc.constantFrom('0.1', '0.2', '1e-17', '1.7976931348623157e308', '1e17', ' 1', '1 '),
);
export const bytes = fc
  .uint8Array({ maxLength: 6 })
  .map((found) => Buffer.from(found).toString('latin1'));
/** A collection stores a value of this size out of line, and a string spans several chunks. */
export const LONG_VALUE = ALL_BYTES.repeat(12);
/** Offsets around the length at which a patched string is chunked, and around later chunk borders. */
export const chunkOffset = fc
  .tuple(fc.constantFrom(16, 17, 40), fc.integer({ min: -9, max: 2 }))
  .map(([chunk, step]) => chunk * 1024 + step);
export const value = fc.oneof(
  bytes,
  fc.constantFrom(
    '',
    '1',
    '10',
    '-7',
    '9223372036854775807',
    '10.5',
    'abcabc',
    ALL_BYTES,
    LONG_VALUE,
  ),
);
/** Distant, past or invalid times, so that nothing expires during a scenario. */
export const seconds = fc.constantFrom(
  ...['100', '5000', '100000000', '9223372036854775', '9223372036854775807', '0', '-1', 'x', '1e3'],
);
export const milliseconds = fc.constantFrom(
  ...['100000', '50000000', '9223372036854775807', '0', '-1', '', '1.5'],
);
export const epochSeconds = fc.constantFrom('99999999999', '4102444800', '5', '0', '-5', 'x');
export const epochMilliseconds = fc.constantFrom('4102444800123', '5000', '0', '-5', 'x');

type Part = fc.Arbitrary<string> | fc.Arbitrary<string[]>;

/** Concatenates argument generators. */
export const tail = (...parts: Part[]): Tail =>
  fc.tuple(...(parts as fc.Arbitrary<string | string[]>[])).map((found) => found.flat());

/** Picks one of the tokens and lowercases it half of the time. */
export const token = (...tokens: string[]): fc.Arbitrary<string> =>
  fc
    .tuple(fc.constantFrom(...tokens), fc.boolean())
    .map(([found, up]) => (up ? found : found.toLowerCase()));

export const many = (item: fc.Arbitrary<string>, minLength = 1, maxLength = 4) =>
  fc.array(item, { minLength, maxLength });

/** Generates the given arguments or none. */
export const maybe = (...parts: Part[]): Tail =>
  fc.oneof(fc.constant([] as string[]), tail(...parts));
