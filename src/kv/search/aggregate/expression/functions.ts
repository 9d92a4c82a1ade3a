/** The functions of expressions. `exists` and `case` are in expression.ts, since they evaluate lazily. */

import { type ByteKey, fromByteKey, toByteKey } from '../../../../common/bytes.js';
import { distance, type Point } from '../../../encodings/geohash.js';
import { CommandError } from '../../../handler/errors.js';
import { excerpt } from '../../language/arg-cursor.js';
import { ITEM_UNITS } from '../../work.js';
import { detached, formatNumber, isNumeric, toNumber, toNumeric, type Value } from '../values.js';
import { DATE_PARTS, formatTime, ISO_FORMAT, parseTime } from './dates.js';

/** Counts work beyond one pass over the arguments. It throws if an evaluation has done too much. */
export type Charge = (units: number) => void;

type Call = (args: readonly Value[], charge: Charge) => Value;

interface FunctionSpec {
  readonly arity: readonly [min: number, max: number];
  readonly call: Call;
  /** Set if `call` depends on the version of Node.js: a replacement that does not, or null. */
  readonly portable?: Call | null;
}

function stringArg(name: string, args: readonly Value[], index: number): ByteKey {
  const value = args[index];
  if (typeof value === 'string') return value;
  throw new CommandError(`Invalid type for argument ${index} in function '${name}': not a string`);
}

function integerArg(name: string, args: readonly Value[], index: number): number {
  const value = toNumber(args[index]);
  if (value !== null && !Number.isNaN(value)) return Math.trunc(value);
  throw new CommandError(`Invalid type for argument ${index} in function '${name}': not a number`);
}

/** As in Redis, the result is NaN for a value that is not a number. */
const math = (apply: (x: number) => number): FunctionSpec => ({
  arity: [1, 1],
  call: ([value]) => apply(toNumber(value) ?? Number.NaN),
});

/** Only ASCII letters change in the portable form, and in bytes that are not UTF-8. */
function changeCase(method: 'toLowerCase' | 'toUpperCase'): FunctionSpec {
  const inAscii: Call = ([text], charge) => {
    if (typeof text !== 'string') return null;
    charge(8 * text.length);
    return text.replace(/[\0-\x7f]+/g, (run) => run[method]());
  };
  const call: Call = ([text], charge) => {
    if (typeof text !== 'string') return null;
    const decoded = fromByteKey(text).toString();
    if (decoded.includes('\ufffd')) return inAscii([text], charge);
    charge(2 * text.length);
    return toByteKey(Buffer.from(decoded[method]()));
  };
  return { arity: [1, 1], call, portable: inAscii };
}

/** A negative offset counts from the end. So does a negative length, but -1 means all the rest. */
const substring: Call = (args) => {
  const rest = stringArg('substr', args, 0).slice(integerArg('substr', args, 1));
  const length = integerArg('substr', args, 2);
  return detached(length === -1 ? rest : rest.slice(0, length));
};

const toText = (value: Value): ByteKey =>
  typeof value === 'string' ? value : isNumeric(value) ? formatNumber(value) : '';

const format: Call = (args, charge) => {
  let next = 1;
  return stringArg('format', args, 0).replace(/%(.?)/gs, (_, specifier: string) => {
    charge(ITEM_UNITS);
    if (specifier === '%') return '%';
    if (specifier === '') throw new CommandError('Bad format string!');
    if (specifier !== 's') throw new CommandError('Unknown format specifier passed');
    const value = args[next++];
    if (value === undefined) throw new CommandError('Not enough arguments for format');
    return value === null ? '(null)' : toText(value);
  });
};

/** Splits at each byte of the second argument, trims the bytes of the third, and drops empty parts. */
const split: Call = (args, charge) => {
  const text = stringArg('split', args, 0);
  const separators = args.length > 1 ? stringArg('split', args, 1) : ',';
  const trimmed = args.length > 2 ? stringArg('split', args, 2) : ' ';
  charge(text.length * (4 + (separators.length + trimmed.length) / 16));
  const parts: ByteKey[] = [];
  for (let from = 0, to = 0; from < text.length; from = ++to) {
    while (to < text.length && !separators.includes(text[to]!)) to++;
    let end = to;
    while (from < end && trimmed.includes(text[from]!)) from++;
    while (from < end && trimmed.includes(text[end - 1]!)) end--;
    if (from < end) {
      charge(ITEM_UNITS);
      parts.push(detached(text.slice(from, end)));
    }
  }
  return parts;
};

/** Counts occurrences, including those that overlap. */
const contains: Call = (args, charge) => {
  const [text, part] = [stringArg('contains', args, 0), stringArg('contains', args, 1)];
  if (part === '') return text.length + 1;
  // The time of `indexOf` is linear only for a short pattern.
  charge((text.length * part.length) / 256);
  let count = 0;
  for (let at = text.indexOf(part); at !== -1; at = text.indexOf(part, at + 1)) {
    charge(8 + part.length);
    count++;
  }
  return count;
};

const parseNumber: Call = ([value = null]) => {
  const numeric = toNumeric(value);
  if (numeric !== null) return numeric;
  throw new CommandError(`to_number: cannot convert string '${excerpt(toText(value))}'`);
};

const POINT = /^ *([^ ,]+)(?: *, *| +)([^ ,]+) *$/;
const MAX_POINT_BYTES = 128;

/** Each of the two points is one string or two numbers. Returns meters, or NaN if one is malformed. */
const geoDistance: Call = (args) => {
  const degrees = args
    .flatMap((arg): readonly Value[] => {
      const isShort = typeof arg === 'string' && arg.length <= MAX_POINT_BYTES;
      return (isShort && POINT.exec(arg)?.slice(1)) || [arg];
    })
    .map((value) => toNumber(value) ?? Number.NaN);
  if (degrees.length !== 4) return Number.NaN;
  const point = (at: number): Point => ({ longitude: degrees[at]!, latitude: degrees[at + 1]! });
  return Math.round(100 * distance(point(0), point(2))) / 100;
};

const timeToText: Call = (args, charge) => {
  const format = args.length > 1 ? stringArg('timefmt', args, 1) : ISO_FORMAT;
  charge(ITEM_UNITS * format.length);
  return formatTime(toNumber(args[0]), format);
};

const textToTime: Call = (args, charge) => {
  const format = stringArg('parsetime', args, 1);
  charge(2 * ITEM_UNITS * format.length);
  return parseTime(stringArg('parsetime', args, 0), format);
};

const SPECS: Readonly<Record<string, FunctionSpec>> = {
  abs: math(Math.abs),
  ceil: math(Math.ceil),
  floor: math(Math.floor),
  sqrt: math(Math.sqrt),
  exp: { ...math(Math.exp), portable: null },
  log: { ...math(Math.log), portable: null },
  log2: { ...math(Math.log2), portable: null },
  geodistance: { arity: [2, 4], call: geoDistance, portable: null },
  lower: changeCase('toLowerCase'),
  upper: changeCase('toUpperCase'),
  strlen: { arity: [1, 1], call: (args) => stringArg('strlen', args, 0).length },
  startswith: {
    arity: [2, 2],
    call: (args) =>
      Number(stringArg('startswith', args, 0).startsWith(stringArg('startswith', args, 1))),
  },
  contains: { arity: [2, 2], call: contains },
  substr: { arity: [3, 3], call: substring },
  format: { arity: [1, Infinity], call: format },
  split: { arity: [1, 3], call: split },
  timefmt: { arity: [1, 2], call: timeToText },
  parsetime: { arity: [2, 2], call: textToTime },
  to_number: { arity: [1, 1], call: parseNumber },
  to_str: { arity: [1, 1], call: ([value = null]) => toText(value) },
};

export const FUNCTIONS: ReadonlyMap<string, FunctionSpec> = new Map([
  ...Object.entries(SPECS),
  ...Object.entries(DATE_PARTS).map(([name, part]): [string, FunctionSpec] => [
    name,
    { arity: [1, 1], call: ([seconds]) => part(toNumber(seconds)) },
  ]),
]);
