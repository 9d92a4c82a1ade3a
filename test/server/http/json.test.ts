import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatJson, parseJson } from '../../../src/server/http/json.js';

function parse(body: string | Buffer) {
  const steps = parseJson(Buffer.from(body));
  for (let count = 1; ; count++) {
    const { done, value } = steps.next();
    if (done) return { value, steps: count };
  }
}

const documents = fc.json({ maxDepth: 4 }).filter((text) => !text.includes('__proto__'));
/** Long enough to be cut, at any offset within a character or an escape. */
const longStrings = fc
  .tuple(fc.nat(12), fc.constantFrom('é', '中', '😀', '"', '\\', '\x01', '\ud800', '\ufeff'))
  .map(([offset, char]) => 'a'.repeat(offset) + char.repeat(20_000));

/** A lost quote can join two strings into a name that exceeds the limit before the syntax fails. */
const MALFORMED = /not valid JSON|unexpected field '.{64}'/s;

describe('parseJson', () => {
  it('reports a syntax error for a field name that has lost its closing quote', () => {
    expect(() => parse(`{"a:[${'1,'.repeat(40)}1],"b":1}`)).toThrow('not valid JSON');
  });

  it('agrees with JSON.parse on valid and damaged documents', async () => {
    const insertions = fc.constantFrom('', ' ', '\n', ...'",:[]{}\\-.0eu');
    await fc.assert(
      fc.property(documents, fc.nat(), fc.nat(1), insertions, (valid, at, removed, inserted) => {
        const text = [...valid].toSpliced(at % valid.length, removed, inserted).join('');
        try {
          JSON.parse(text);
        } catch {
          return void expect(() => parse(text)).toThrow(MALFORMED);
        }
        expect(parse(text).value).toEqual(JSON.parse(text));
      }),
      { numRuns: 2000 },
    );
  });

  it('parses long strings and lists in steps', async () => {
    await fc.assert(
      fc.property(longStrings, (text) => {
        const { value, steps } = parse(JSON.stringify(text));
        expect(value === text && steps > 2).toBe(true);
      }),
    );
    expect(parse(JSON.stringify(Array(10_000).fill({ key: 'a' }))).steps).toBeGreaterThan(5);
  });

  it('skips a byte order mark', () => expect(parse('\ufeff[1]').value).toEqual([1]));

  const object = (count: number, value: unknown) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, value]));

  it.each([
    ['32 fields', object(33, 1)],
    ['10000 list items', Array(200).fill(Array(200).fill(1))],
    ['100000 values', object(32, object(32, object(32, object(4, 1))))],
    ['unexpected field', { ['k'.repeat(65)]: 1 }],
    ['unexpected field', { ['__proto__']: { key: 'a' } }],
  ])('rejects a document with: %s', (message, value) => {
    expect(() => parse(JSON.stringify(value))).toThrow(message);
  });

  it('rejects invalid UTF-8', () => {
    expect(() => parse(Buffer.of(0x22, 0xff, 0x22))).toThrow('not UTF-8');
  });
});

it('formats JSON in pieces of bounded size', async () => {
  await fc.assert(
    fc.property(documents, longStrings, (document, text) => {
      const items = [JSON.parse(document), { value: text.repeat(3) }];
      const pieces = [...formatJson({ items: items.values(), cursor: null })];
      const parsed = JSON.parse(
        Buffer.concat(pieces.map((piece) => Buffer.from(piece))).toString(),
      );
      expect(JSON.stringify(parsed) === JSON.stringify({ items, cursor: null })).toBe(true);
      expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(128 * 1024);
    }),
    { numRuns: 30 },
  );
});
