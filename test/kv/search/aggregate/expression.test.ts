import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { toByteKey } from '../../../../src/common/bytes.js';
import { CommandError } from '../../../../src/kv/handler/errors.js';
import { Expression } from '../../../../src/kv/search/aggregate/expression/expression.js';
import {
  compareValues,
  formatNumber,
  type Value,
} from '../../../../src/kv/search/aggregate/values.js';

const utf8 = (text: string) => toByteKey(Buffer.from(text));

const PROPERTIES: Record<string, Value | undefined> = {
  n: 7,
  digits: '12',
  name: utf8('Café Olé'),
  'a.b': 1,
  id: 9007199254740993n,
  // Thursday, 29 February 2024, 13:05:09 UTC
  time: 1709211909,
  place: '2.3522,48.8566',
  long: 'a'.repeat(1_000_000),
  nothing: null,
  missing: undefined,
};

function evaluate(source: string, isPortable = false): Value {
  const slotOf = (name: string) => Object.keys(PROPERTIES).indexOf(name);
  const parameters = new Map([['input', Buffer.from('" || 1')]]);
  const expression = new Expression(utf8(source), { slotOf, parameters, isPortable });
  return expression.evaluate(Object.values(PROPERTIES));
}

describe('an expression', () => {
  it.each<[string, Value]>([
    ['1 + 2 * 3 - 4 / 8', 6.5],
    ['@n-1', 6],
    ['10 - 3 - 2', 5],
    ['2 ^ 3 ^ 2', 512],
    ['-2 ^ 2', 4],
    ['-@n % 4', -3],
    ['1 / 0 == inf', 1],
    ['@digits * 2e1', 240],
    ['@a\\.b', 1],
    ['1 || 0 && 0', 1],
    ['!@n == 8', 1],
    ['!"" && !NULL && !split("") && "0"', 1],
    ['@digits == 12 && @digits > 9 && @digits < "9"', 1],
    ['@name == 1', 0],
    ['0/0 < 1 || 0/0 >= 1 || 0/0 == 0/0', 0],
    ['@nothing == NULL && @nothing < -inf && @n != NULL', 1],
    [
      '@id == 9007199254740993 && @id > 9007199254740992 && -9007199254740993 < -9007199254740992',
      1,
    ],
    ['@id == 9007199254740992', 0],
    ['$input', '" || 1'],
    [String.raw`'it\'s \d'`, String.raw`it's \d`],
    ['exists(@n) + exists(@missing) + exists(@nothing)', 1],
    ['exists(@missing) && @missing > 1', 0],
    ['case(exists(@missing), @missing, "none")', 'none'],
    ['ABS(-2) + ceil(0.1) + floor(-0.1) + sqrt(16) + log2(8) + log(exp(1))', 10],
    ['floor(@name)', Number.NaN],
    ['upper(@name)', utf8('CAFÉ OLÉ')],
    ['lower("ÉA")', utf8('éa')],
    ['lower(1)', null],
    ['strlen(@name)', 10],
    ['startswith(@name, "Caf")', 1],
    ['contains("aaaa", "aa")', 3],
    ['substr("abcdef", 1, 2)', 'bc'],
    ['substr("abcdef", -3, -1)', 'def'],
    ['substr("abcdef", 9, 2)', ''],
    ['format("%s is 100%% %s, %s", "$&", 1/3, NULL)', '$& is 100% 0.333333333333, (null)'],
    ['split(" a, b c,,d ")', ['a', 'b c', 'd']],
    ['split("[a;b|c]", ";|", "[]")', ['a', 'b', 'c']],
    ['to_number("1.5") + strlen(to_str(@id))', 17.5],
    ['timefmt(@time)', '2024-02-29T13:05:09Z'],
    [
      'timefmt(@time, "%c|%D|%l%p|%j|%z|%Q|%%|%")',
      'Thu Feb 29 13:05:09 2024|02/29/24| 1PM|060|+0000|%Q|%|%',
    ],
    ['timefmt(@name)', null],
    ['parsetime("2024-02-29 13:05:09", "%F %T")', 1709211909],
    ['parsetime("29 Feb 2024 14:05:09 +0100", "%d %b %Y %T %z")', 1709211909],
    ['parsetime("2024-13-01", "%F")', null],
    ['timefmt(minute(@time))', '2024-02-29T13:05:00Z'],
    ['timefmt(hour(@time))', '2024-02-29T13:00:00Z'],
    ['timefmt(day(@time))', '2024-02-29T00:00:00Z'],
    ['timefmt(month(@time))', '2024-02-01T00:00:00Z'],
    ['format("%s %s %s", year(@time), monthofyear(@time), dayofmonth(@time))', '2024 1 29'],
    ['format("%s %s", dayofweek(@time), dayofyear(@time))', '4 59'],
    ['year(-1)', 1969],
    ['year(1e300)', null],
    ['floor(geodistance(@place, "-0.1276,51.5072") / 1000)', 343],
    ['geodistance(2.3522, 48.8566, @place) + geodistance(1, 2, 1, 2)', 0],
    ['geodistance(@name, @place)', Number.NaN],
  ])('evaluates %s', (source, expected) => {
    expect(evaluate(source)).toEqual(expected);
  });

  it.each([
    ['', 'Syntax error at offset 0'],
    ['1 +', 'Syntax error at offset 3'],
    ['@n = 1', "Syntax error at offset 3 near '= 1'"],
    ['(1', 'Syntax error at offset 2'],
    ['"open', 'Syntax error at offset 0'],
    ['1 < @n < 5', 'Syntax error at offset 7'],
    ['n', "Unknown symbol 'n'"],
    ['constructor(1)', "Unknown function name 'constructor'"],
    ['substr("a")', "Function 'substr' expects 3 arguments, but got 1"],
    ['matched_terms()', 'matched_terms is not supported'],
    ['$other', 'No such parameter `other`'],
    ['@missing + 1', 'consider using EXISTS if applicable for missing'],
    ['"x" + 1', "Error converting string 'x' to number"],
    ['"x" < 1', "Error converting string 'x' to number"],
    ['strlen(1)', "argument 0 in function 'strlen'"],
    ['format("%d", 1)', 'Unknown format specifier'],
    ['format("%s")', 'Not enough arguments'],
  ])('refuses %j', (source, message) => {
    expect(() => evaluate(source)).toThrow(message);
  });

  it.each([
    ['32768 bytes', `"${'a'.repeat(32_768)}"`],
    ['4096 tokens', `1${'+1'.repeat(2048)}`],
    ['64 levels', `${'('.repeat(65)}1${')'.repeat(65)}`],
    ['64 levels', `${'!'.repeat(65)}1`],
    ['64 levels', `1${'^1'.repeat(65)}`],
    ['bytes processed', `format("%s%s%s%s%s"${', @long'.repeat(5)})`],
    ['bytes processed', `contains(@long, "${'a'.repeat(200)}")`],
  ])('is limited to %s', (limit, source) => {
    expect(() => evaluate(source)).toThrow(limit);
  });

  it('evaluates the longest chain that is allowed', () => {
    expect(evaluate(`1${'+1'.repeat(2047)}`)).toBe(2048);
  });

  it.each(['2 ^ 0.5', 'log(2)', 'log2(3)', 'exp(1)', 'geodistance(1, 2, 3, 4)'])(
    'refuses %s where all replicas must agree',
    (source) => {
      expect(() => evaluate(source, true)).toThrow('in the FILTER of an index is not supported');
    },
  );

  it('yields a value or a command error for any sequence of tokens', async () => {
    const tokens =
      `@n @name @missing @id 1 0 "%s" "" NULL ( ( ) ) , + - / ^ < == ! && split( format( substr(
      timefmt( parsetime( geodistance( month( case( exists( \\ " @`.split(/\s+/);
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...tokens), { maxLength: 9 }), (source) => {
        try {
          expect(evaluate(source.join(' '))).not.toBeUndefined();
        } catch (error) {
          expect(error).toBeInstanceOf(CommandError);
        }
      }),
      { numRuns: 3000 },
    );
  });
});

describe('a value', () => {
  it.each<[number | bigint, string]>([
    [0.1 + 0.2, '0.3'],
    [-0, '0'],
    [1e15, '1000000000000000'],
    [2 ** 60, '1152921504606846976'],
    [9007199254740993n, '9007199254740993'],
    [1234567890123.5, '1.23456789012e+12'],
    [0.0001, '0.0001'],
    [-2.384185791015625e-7, '-2.38418579102e-07'],
    [1e300, '1e+300'],
    [-Infinity, '-inf'],
    [Number.NaN, 'nan'],
  ])('%s is written as %s', (value, text) => {
    expect(formatNumber(value)).toBe(text);
  });

  it('sorts by type and then by value, with null last in both directions', () => {
    const sorted: Value[] = [-1, 2 ** 53, 9007199254740993n, Infinity, '10', '9', ['a'], ['a', 1]];
    const sort = (direction: 1 | -1) =>
      [null, ...sorted.slice(3), ...sorted.slice(0, 3)].sort((a, b) =>
        compareValues(a, b, direction),
      );
    expect(sort(1)).toEqual([...sorted, null]);
    expect(sort(-1)).toEqual([...[...sorted].reverse(), null]);
  });
});
