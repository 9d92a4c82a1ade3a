import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CommandError } from '../../../src/kv/handler/errors.js';
import { prettyPrint, stringText } from '../../../src/kv/json/format.js';
import { UNMETERED } from '../../../src/kv/json/node.js';
import { parseJson } from '../../../src/kv/json/parse.js';
import { canonical, documentOf, nested, plainValue } from './support.js';

describe('parseJson', () => {
  it.each([
    '{"2":0,"1":0,"__proto__":{"constructor":1}}',
    '[9223372036854775807,-9223372036854775808,18446744073709551615,9007199254740993]',
    '[1,1.0,-0.0,0.00001,1e-6,1.5e16,5e-324,1.7976931348623157e308]',
    String.raw`"é😀\"\\\n\u0000\u001f"`,
  ])('preserves %s', (json) => {
    expect(String(canonical(json))).toBe(json);
  });

  it.each([
    [' {\t"a" :\r\n[ ] } ', '{"a":[]}'],
    ['[1.50,1E+2,-0,1e-999]', '[1.5,100.0,-0.0,0.0]'],
    ['[1e15,1e15,"end"]', '[1000000000000000.0,1000000000000000.0,"end"]'],
    [
      '[18446744073709551616,-9223372036854775809]',
      '[1.8446744073709552e19,-9.223372036854776e18]',
    ],
    ['"\\u00e9\\uD83D\\ude00\\/\\u000A\\u0022\\u001F"', '"é😀/\\n\\"\\u001f"'],
    ['[{"a":1,"b":2,"\\u0061":{"c":1,"c":[]}},3]', '[{"a":{"c":[]},"b":2},3]'],
  ])('respells %j', (json, expected) => {
    expect(String(canonical(json))).toBe(expected);
  });

  it('finds a duplicate among many members', () => {
    const json = `{${Array.from({ length: 200 }, (_, i) => `"m${i}":${i}`)},"m150":null}`;
    expect(String(canonical(json))).toBe(JSON.stringify(JSON.parse(json)));
  });

  it.each([
    ['', 'EOF while parsing a value at line 1 column 0'],
    ['hello', 'expected value at line 1 column 1'],
    ['nil', 'expected ident at line 1 column 2'],
    ['{\n a:1}', 'key must be a string at line 2 column 2'],
    ['[1,]', 'trailing comma'],
    ['[1', 'EOF while parsing a list'],
    ['1 2', 'trailing characters'],
    ['01', 'invalid number'],
    ['1e309', 'number out of range'],
    ['"\t"', 'control character'],
    ['"\\u12', 'EOF while parsing a string'],
    ['"\\ud800"', 'hex escape'],
    ['"\\udc00"', 'surrogate'],
    ['"\\ud800\\u0041"', 'surrogate'],
  ])('rejects %j', (json, message) => {
    expect(() => canonical(json)).toThrow(message);
  });

  it('rejects invalid UTF-8', () => {
    expect(() => parseJson(Buffer.from('"\xed\xa0\x80"', 'latin1'), UNMETERED)).toThrow('UTF-8');
  });

  it('allows 128 levels', () => {
    expect(String(canonical(nested(128)))).toBe(nested(128));
    expect(() => canonical(nested(129))).toThrow('recursion limit exceeded');
    expect(() => canonical('{"a":'.repeat(100_000))).toThrow('recursion limit exceeded');
  });

  it('agrees with JSON.parse on damaged input', async () => {
    const damage = fc.constantFrom('', ...'"\\,:[]{}0-+.e \n');
    await fc.assert(
      fc.property(plainValue, fc.nat(), fc.nat(1), damage, (value, position, removed, inserted) => {
        const characters = [...JSON.stringify(value)];
        const json = characters.toSpliced(position % characters.length, removed, inserted).join('');
        let expected: unknown;
        try {
          expected = JSON.parse(json);
        } catch {
          expect(() => canonical(json)).toThrow(CommandError);
          return;
        }
        expect(JSON.parse(String(canonical(json)))).toEqual(expected);
      }),
      { numRuns: 500 },
    );
  });

  it('preserves every float and string', async () => {
    const float = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((n) => n !== 0);
    await fc.assert(
      fc.property(
        float,
        fc.string({ unit: fc.constantFrom(...'a/"\\\0\b\n\x1f\x7fé\u2028😀') }),
        (number, string) => {
          expect(documentOf(number.toExponential()).number()).toBe(number);
          const node = documentOf(JSON.stringify(string));
          expect(String(node.string())).toBe(string);
          expect(stringText(node.string())).toEqual(node.bytes);
        },
      ),
    );
  });
});

describe('prettyPrint', () => {
  it('agrees with JSON.stringify', async () => {
    const layout = {
      indent: Buffer.from('->'),
      newline: Buffer.from('\n'),
      space: Buffer.from(' '),
    };
    await fc.assert(
      fc.property(plainValue, (value) => {
        const printed = prettyPrint(canonical(JSON.stringify(value)), layout, UNMETERED);
        expect(String(printed)).toBe(JSON.stringify(value, null, '->'));
      }),
    );
  });
});
