import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_ROW_BYTES } from '../../../../src/api/search.js';
import { runToEnd } from '../../../../src/common/steps.js';
import { JsonNode, UNMETERED } from '../../../../src/kv/json/node.js';
import { parseJson } from '../../../../src/kv/json/parse.js';
import { parsePath } from '../../../../src/kv/json/path.js';
import { select } from '../../../../src/kv/json/select.js';
import { analyze } from '../../../../src/kv/search/indexing/analyze.js';
import { JsonScanner } from '../../../../src/kv/search/indexing/json-values.js';
import { foldCase, foldCaseInSteps } from '../../../../src/kv/search/language/case-fold.js';
import type { DocumentContent } from '../../../../src/kv/search/types.js';
import { Work } from '../../../../src/kv/search/work.js';
import { floats, hash, json, schemaFrom, utf8 } from '../memory-index.js';

const VECTOR = 'VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';

/** Analyzes a document with one field, `f`. */
function stepsFor(type: string, content: DocumentContent) {
  const field = content.kind === 'json' ? 'ON JSON SCHEMA $.f AS f' : 'SCHEMA f';
  return analyze(schemaFrom(`${field} ${type}`), content);
}

/** Returns the failure, or else the terms without their ordinal. A word starts with `=`, and a stem with `+`. */
function termsOf(type: string, content: DocumentContent): string[] | string {
  const analysis = runToEnd(stepsFor(type, content));
  if ('failure' in analysis) return analysis.failure;
  return analysis.terms.map((term) =>
    Buffer.from(term.slice(1), 'latin1').toString().replace('\0', '=').replace('\x01', '+'),
  );
}

describe('analyze', () => {
  it('keeps the stored format', () => {
    const schema = schemaFrom(
      `SCHEMA t TAG absent TAG n NUMERIC s TEXT SORTABLE g GEO v ${VECTOR}`,
    );
    const content = hash({
      t: 'b,A',
      n: '-2',
      s: 'Foxes or ox, ox',
      g: '13.361389,38.115556',
      v: floats(1, -2),
    });
    const analysis = runToEnd(analyze(schema, content));
    const hex = (bytes: string) => Buffer.from(bytes, 'latin1').toString('hex');
    if ('failure' in analysis) throw new Error(analysis.failure);
    expect(analysis.terms.map(hex)).toEqual([
      `00${hex('a')}`,
      `00${hex('b')}`,
      '023fffffffffffffff',
      `0300${hex('foxes')}`,
      `0300${hex('ox')}`,
      `0301${hex('fox')}`,
      '04c328b8722a0ef454',
    ]);
    expect(Buffer.from(analysis.data).toString('hex')).toBe(
      [
        `000804${hex('b,A')}01${hex('b')}01${hex('a')}`,
        '0208c000000000000000',
        `031410${hex('foxes or ox, ox')}00010202`,
        '04084328b8722a0ef454',
        '05080000803f000000c0',
      ].join(''),
    );
    expect(analysis.length).toBe(3);
  });

  it.each([
    ['TAG', ' Red , voilà,,red', ['red', 'voilà']],
    ['TAG SEPARATOR | CASESENSITIVE', 'a,B| b', ['a,B', 'b']],
    ['TAG INDEXEMPTY', 'a, ', ['', 'a']],
    ['TAG', '', []],
    ['TAG SORTABLE NOINDEX', 'a', []],
    ['TEXT NOSTEM', "The e\\-mail: it's\nÉTÉ_2 a\\\\b", ['=a\\b', '=e-mail', '=s', '=été_2']],
    [
      'TEXT',
      'skies generously ads run',
      ['=ads', '=generously', '=run', '=skies', '+generous', '+sky'],
    ],
    ['TEXT INDEXEMPTY', '', ['=']],
    ['TEXT', '', []],
  ])('splits the %s field %j of a hash', (type, f, terms) => {
    expect(termsOf(type, hash({ f }))).toEqual(terms);
  });

  it.each([
    ['TAG', ' A,"b"', [' a,"b"']],
    ['TAG SEPARATOR ,', ['b, a', null, 'c'], ['a', 'b', 'c']],
    ['TAG', false, ['false']],
    ['TEXT', ['one', null, 'two'], ['=one', '=two']],
    ['NUMERIC', null, []],
    ['NUMERIC', [], []],
    [
      VECTOR,
      [
        [1, 2],
        [3, 4],
      ],
      [],
    ],
  ])('reads the %s field %j of a JSON document', (type, f, terms) => {
    expect(termsOf(type, json({ f }))).toEqual(terms);
  });

  it.each<[string, DocumentContent]>([
    ['NUMERIC', hash({ f: '' })],
    ['NUMERIC', hash({ f: 'nan' })],
    ['NUMERIC', json({ f: '1' })],
    ['NUMERIC', json({ f: [1, [2]] })],
    ['TAG', json({ f: 1 })],
    ['TAG', json({ f: {} })],
    ['TEXT', json({ f: true })],
    ['GEO', hash({ f: '0,86' })],
    ['GEO', json({ f: '1' })],
    [VECTOR, hash({ f: floats(1) })],
    [VECTOR, hash({ f: floats(1, Number.NaN) })],
    [VECTOR, json({ f: [1, 2, 3] })],
    [VECTOR, json({ f: [1, null] })],
    [VECTOR, json({ f: [1, 1e39] })],
  ])('fails a document with an invalid %s value (%#)', (type, content) => {
    expect(termsOf(type, content)).toMatch(/^Invalid value for \w+ field 'f': expected/);
  });

  it('analyzes arbitrary bytes without throwing', () => {
    const type = fc.constantFrom('TAG SORTABLE', 'TEXT SORTABLE', 'NUMERIC', 'GEO', VECTOR);
    fc.assert(fc.property(type, fc.uint8Array(), (each, f) => void termsOf(each, hash({ f }))));
  });

  const words = (count: number) => Array.from({ length: count }, (_, i) => `w${i}`).join(' ');
  it.each<[string, string, () => unknown, number | string]>([
    ['a small field after a large one', 'TAG', () => ({ pad: '"'.repeat(2e6), f: 'a' }), 1],
    ['a text of 300 KB', 'TEXT', () => ({ f: words(20_000).repeat(2) }), 20_001],
    ['one huge word', 'TEXT', () => ({ f: 'É'.repeat(400_000) }), 1],
    ['too many words', 'TEXT', () => ({ f: words(100_000) }), `${MAX_ROW_BYTES} bytes`],
    ['too many values', 'NUMERIC', () => ({ f: Array(200_000).fill(1) }), 'values per document'],
  ])('yields often on %s', (_, type, document, expected) => {
    const steps = stepsFor(type, { kind: 'json', text: Buffer.from(JSON.stringify(document())) });
    let step = steps.next();
    let yields = 0;
    for (; !step.done; yields++) step = steps.next();
    expect(yields).toBeGreaterThan(20);
    if (typeof expected === 'number') expect(step.value).toHaveProperty('terms.length', expected);
    else expect(step.value).toEqual({ failure: expect.stringContaining(expected) });
  });

  it('is not disturbed by another analysis while it is suspended', () => {
    const content = hash({ f: words(5000) });
    const suspended = stepsFor('TEXT', content);
    let step = suspended.next();
    for (; !step.done; step = suspended.next()) termsOf('TEXT', hash({ f: 'another text' }));
    expect(step.value).toEqual(runToEnd(stepsFor('TEXT', content)));
  });
});

describe('foldCase', () => {
  it('lowercases UTF-8, and keeps invalid bytes', () => {
    expect(foldCase(utf8('AÉ ΩΣ Я Ⱥ ẞ Ａ 𐐀 日'))).toBe(utf8('aé ωσ я ⱥ ß ａ 𐐨 日'));
    expect(foldCase('\xc3A\x89\xff\xe2\x84')).toBe('\xc3a\x89\xff\xe2\x84');
  });

  it('does not split a character between steps', () => {
    const text = 'AÉ𐐀'.repeat(20_000);
    expect(runToEnd(foldCaseInSteps(utf8(text)))).toBe(utf8(text.toLowerCase()));
  });
});

describe('JsonScanner', () => {
  it('finds what JSON.GET finds', () => {
    const { value } = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4, depthSize: 'xlarge' },
        fc.constantFrom(1, null, '', '\\"],:{'),
        fc.array(tie('value'), { maxLength: 3 }),
        fc.dictionary(fc.constantFrom('a', 'b', 'a":'), tie('value')),
      ),
    }));
    const segment = fc.constantFrom(
      '.a',
      `['a":']`,
      '[*]',
      '[*]',
      '[0]',
      '[1]',
      '[-1]',
      '[1:]',
      '[:-1]',
    );
    const paths = fc.array(fc.array(segment, { maxLength: 3 }), { maxLength: 4 });
    fc.assert(
      fc.property(value, paths, fc.boolean(), (document, segments, isPadded) => {
        // Far from the end of the text, the scanner uses the code that can be suspended.
        const padded = [document, isPadded ? 'x'.repeat(70_000) : ''];
        const text = Buffer.from(parseJson(Buffer.from(JSON.stringify(padded)), UNMETERED));
        const scanned = segments.map((each) => ({
          ...parsePath(Buffer.from(`$[0]${each.join('')}`), UNMETERED),
          found: [] as number[][],
        }));
        const scanner = new JsonScanner<(typeof scanned)[number]>(text, new Work(), (path, span) =>
          path.found.push([span.start, span.end]),
        );
        runToEnd(scanner.scan(scanned));
        for (const path of scanned) {
          const nodes = select(path, JsonNode.root(text, UNMETERED));
          expect(path.found).toEqual(nodes.map(({ start, end }) => [start, end]));
        }
      }),
      { numRuns: 200 },
    );
  });
});
