import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../../src/api/limits.js';
import { runToEnd } from '../../../../src/common/steps.js';
import { JsonNode, UNMETERED } from '../../../../src/kv/json/node.js';
import { parseJson } from '../../../../src/kv/json/parse.js';
import { parsePath } from '../../../../src/kv/json/path.js';
import { select } from '../../../../src/kv/json/select.js';
import { analyze, LEFT_TO_INDEXER } from '../../../../src/kv/search/indexing/analyze.js';
import { sortKeyOf } from '../../../../src/kv/search/indexing/columns.js';
import { JsonScanner } from '../../../../src/kv/search/indexing/json-values.js';
import {
  splitWords,
  startOfStemmed,
  stemOf,
  WordStarts,
} from '../../../../src/kv/search/language/words.js';
import type { DocumentContent } from '../../../../src/kv/search/types.js';
import { Work } from '../../../../src/kv/search/work.js';
import type { Analysis, AnalysisResult } from '../../../../src/storage/store/index/run/types.js';
import { floats, hash, json, schemaFrom, utf8 } from '../memory-index.js';

const VECTOR = 'VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2';

/** Analyzes a document with one field, `f`. */
function stepsFor(type: string, content: DocumentContent) {
  const field = content.kind === 'json' ? 'ON JSON SCHEMA $.f AS f' : 'SCHEMA f';
  return analyze(schemaFrom(`${field} ${type}`), 'key', content);
}

function succeeded(result: AnalysisResult): Analysis {
  if (result === null || 'failure' in result) throw new Error(result?.failure ?? 'excluded');
  return result;
}

/** Lists each term with its frequency and its positions. */
const entriesOf = ({ termBytes, termEnds, frequencies, positions, positionEnds }: Analysis) =>
  Array.from(termEnds, (end, i): [string, number, number[]] => [
    Buffer.from(termBytes.subarray(termEnds[i - 1] ?? 0, end)).toString(),
    frequencies[i]!,
    [...positions.subarray(positionEnds[i - 1] ?? 0, positionEnds[i])],
  ]);

/** Returns the failure, or else the sorted terms. A word starts with `=`, and a stem with `+`. */
function termsOf(type: string, content: DocumentContent): string[] | string {
  const analysis = runToEnd(stepsFor(type, content))!;
  if ('failure' in analysis) return analysis.failure;
  const terms = entriesOf(analysis).map(([term]) => term);
  return terms.sort().map((term) => ['=', '+', ''][term.charCodeAt(1)] + term.slice(2));
}

describe('analyze', () => {
  const schema = schemaFrom(
    `SCHEMA t TAG INDEXMISSING absent TAG n NUMERIC s TEXT SORTABLE g GEO v ${VECTOR} u TEXT`,
  );
  const fields = {
    t: 'b,A',
    n: '9007199254740993',
    s: 'Foxes or ox, ox foxed',
    g: '13.361389,38.115556',
    v: floats(1, -2),
    u: 'X'.repeat(33),
  };

  it('keeps the stored format', () => {
    const analysis = succeeded(runToEnd(analyze(schema, 'key', hash(fields))));
    expect(entriesOf(analysis)).toEqual([
      ['\x00\x03', 1, []],
      ['\x00\x02b', 1, []],
      ['\x00\x02a', 1, []],
      ['\x03\x00foxes', 1, [0]],
      ['\x03\x00ox', 2, [1, 2]],
      ['\x03\x00foxed', 1, [3]],
      ['\x03\x01fox', 2, []],
      [`\x06\x00${'x'.repeat(33)}`, 1, [0]],
    ]);
    expect(analysis.columns).toEqual([
      { column: 0, kind: 'strings', values: ['b,A'] },
      { column: 2, kind: 'numbers', values: [2 ** 53] },
      { column: 258, kind: 'numbers', values: [1] },
      { column: 3, kind: 'strings', values: ['foxes or ox, ox foxed'] },
      { column: 4, kind: 'numbers', values: [3_479_099_956_230_698] },
      { column: 5, kind: 'blob', bytes: floats(1, -2) },
      { column: 6, kind: 'strings', values: ['X'.repeat(32)] },
    ]);
    expect(analysis.length).toBe(5);
  });

  it('analyzes only the wanted fields, but checks all', () => {
    const only = (content: DocumentContent) =>
      runToEnd(analyze(schema, 'key', content, new Set([schema.fields[4]!])));
    expect(only(hash(fields))).toMatchObject({ columns: [{ column: 4 }], termEnds: { length: 0 } });
    expect(only(hash({ ...fields, n: 'x' }))).toHaveProperty('failure');
  });

  it('has the whole sort key of a long value', () => {
    const content = hash({ s: `${'É'.repeat(5000)}Z` });
    expect(runToEnd(sortKeyOf(schema, schema.fields[3]!, content))).toBe(
      utf8(`${'é'.repeat(5000)}z`),
    );
  });

  it('gives each word of an array its positions, wherever the text is divided', async () => {
    const unit = fc.constantFrom(...'ab É’\\"\n£', 'e\u0301', '🇩🇪', '\u0001');
    const text = fc.tuple(fc.string({ unit }), fc.constantFrom(1, 40, 3000));
    await fc.assert(
      fc.property(fc.array(text, { maxLength: 3 }), (parts) => {
        const f = parts.map(([part, times]) => part.repeat(times));
        const expected = new Map<string, number[]>();
        let position = 0;
        for (const value of f) {
          for (const word of splitWords(utf8(value))) {
            const term = `\0\0${Buffer.from(word.text, 'latin1')}`;
            if (!expected.has(term)) expected.set(term, []);
            expected.get(term)!.push(position++);
          }
          position++;
        }
        const plain = schemaFrom('ON JSON STOPWORDS 0 SCHEMA $.f TEXT NOSTEM');
        expect(
          JSON.stringify(entriesOf(succeeded(runToEnd(analyze(plain, 'key', json({ f })))))),
        ).toBe(
          JSON.stringify(
            [...expected].map(([term, positions]) => [term, positions.length, positions]),
          ),
        );
      }),
      { seed: 1, numRuns: 60 },
    );
  });

  it('reads a vector that JSON has as a string', () => {
    const { columns } = succeeded(runToEnd(stepsFor(VECTOR, json({ f: '[1.0, -2]' }))));
    expect(columns).toEqual([{ column: 0, kind: 'blob', bytes: floats(1, -2) }]);
  });

  it.each([
    ['TAG', ' Red , voilà,,red', ['red', 'voilà']],
    ['TAG SEPARATOR | CASESENSITIVE', 'a,B| b', ['a,B', 'b']],
    ['TAG', 'STRASSE,Straße,E\u0301,é', ['strasse', 'é']],
    ['TAG CASESENSITIVE', 'E\u0301,É,é', ['É', 'é']],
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
    [VECTOR, json({ f: '[1, 2' })],
    [VECTOR, json({ f: '"ab"' })],
    [VECTOR, json({ f: [1, 1e39] })],
  ])('fails a document with an invalid %s value (%#)', (type, content) => {
    expect(termsOf(type, content)).toMatch(/^Invalid value for \w+ field 'f': expected/);
  });

  it('analyzes arbitrary bytes without throwing', async () => {
    const type = fc.constantFrom('TAG SORTABLE', 'TEXT SORTABLE', 'NUMERIC', 'GEO', VECTOR);
    await fc.assert(
      fc.property(type, fc.uint8Array(), (each, f) => void termsOf(each, hash({ f }))),
    );
  });

  const words = (count: number) => Array.from({ length: count }, (_, i) => `w${i}`).join(' ');
  it.each<[string, string, () => unknown, number | string]>([
    ['a small field after a large one', 'TAG', () => ({ pad: '"'.repeat(2e6), f: 'a' }), 1],
    [
      'a text of 8 MiB',
      'TEXT',
      () => ({ f: words(200_000).padEnd(MAX_VALUE_BYTES - 8, ' x'.padEnd(30)) }),
      200_001,
    ],
    ['one huge tag', 'TAG', () => ({ f: 'É'.repeat(400_000) }), 1],
    ['only invisible characters', 'TEXT', () => ({ f: '\u00ad'.repeat(400_000) }), 0],
    ['one huge word', 'TEXT', () => ({ f: 'É'.repeat(400_000) }), 1],
    [
      'too many bytes',
      'TAG $.f TAG $.f AS g TAG',
      () => ({ f: 'x'.repeat(6e6) }),
      'bytes per document',
    ],
    ['too many values', 'NUMERIC', () => ({ f: Array(200_000).fill(1) }), 'values per document'],
  ])('yields often on %s', (_, type, document, expected) => {
    const steps = stepsFor(type, { kind: 'json', text: Buffer.from(JSON.stringify(document())) });
    let step = steps.next();
    let yields = 0;
    for (; !step.done; yields++) step = steps.next();
    expect(yields).toBeGreaterThan(20);
    if (typeof expected === 'number')
      expect(step.value).toHaveProperty('termEnds.length', expected);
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

describe('FILTER', () => {
  const outcome = (args: string, content: DocumentContent) => {
    const result = runToEnd(analyze(schemaFrom(args), 'item:1', content));
    return result === null ? 'excluded' : 'failure' in result ? 'failed' : 'indexed';
  };

  it.each([
    ['@n>9', { n: '10' }, 'indexed'],
    ['@n>9', { n: '9' }, 'excluded'],
    ['@n>9', {}, 'excluded'],
    ['!exists(@n)', {}, 'indexed'],
    ['@n>@m', { n: '10', m: '9' }, 'indexed'],
    ['@n>9007199254740992', { n: '9007199254740993' }, 'indexed'],
    ['startswith(@__key,"item:")', {}, 'indexed'],
    ['@kind=="shoe"', { kind: 'shoe', n: 'many' }, 'failed'],
    ['@kind=="shoe"', { kind: 'hat', n: 'many' }, 'excluded'],
  ])('%s on the hash %j', (filter, fields, expected) => {
    expect(outcome(`FILTER ${filter} SCHEMA n NUMERIC m NUMERIC`, hash(fields))).toBe(expected);
  });

  it.each([
    ['@n>9&&@t=="é"', { n: 10, t: 'é' }, 'indexed'],
    ['@n>9', { n: null }, 'excluded'],
    ['@n>9', { t: 'x' }, 'excluded'],
    ['@t==1', { t: true }, 'indexed'],
    ['@t', { t: false }, 'excluded'],
    ['@t=="true"', { t: true }, 'indexed'],
    ['@t=="sale"', { t: ['new', 'sale'] }, 'indexed'],
    ['@t!="sale"', { t: ['new', 'sale'] }, 'excluded'],
    ['@t!="sale"', {}, 'indexed'],
    ['startswith(@t,"sa")', { t: ['new', 'sale'] }, 'indexed'],
    ['@n<10', { n: [20, null, 5] }, 'indexed'],
    ['@t=="shoe"&&@n>9', { t: 'hat', n: 'many' }, 'excluded'],
  ])('%s on the JSON document %j', (filter, document, expected) => {
    const args = `ON JSON FILTER ${filter} SCHEMA $.n AS n NUMERIC $.t AS t TAG`;
    expect(outcome(args, json(document))).toBe(expected);
  });

  it.each([
    ['FILTER @n> SCHEMA n NUMERIC', /syntax/i],
    ['FILTER log(@n) SCHEMA n NUMERIC', /not supported/],
    ['ON JSON FILTER @m SCHEMA $.n AS n NUMERIC', /`m` of FILTER is not in the schema/],
  ])('refuses %s', (args, error) => expect(() => schemaFrom(args)).toThrow(error));
});

describe('JsonScanner', () => {
  it('finds what JSON.GET finds', async () => {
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
    await fc.assert(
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

describe('an analysis for the words of a query', () => {
  it('knows how every word with a given stem starts', () => {
    const starts = 'd l t sk ug id ear new gener hop a e y Ã© possi'.split(' ');
    const endings =
      'y ie ies ied ying ing ed eed edly ly s ss bility bly ency ational ization ator alism iveness fulness ousli logy icate at bl iz'.split(
        ' ',
      );
    for (const start of starts)
      for (const first of endings)
        for (const word of ['', ...endings].map((second) => start + first + second))
          if (!word.startsWith(startOfStemmed(stemOf(word)))) expect.fail(word);
  });

  it('gives up on a text with very many of them, but not on one with very many others', () => {
    const text = Array.from({ length: 140_000 }, (_, i) => `word${i}`).join(' ');
    const schema = schemaFrom('SCHEMA f TEXT NOSTEM');
    const forPrefix = (prefix: string) =>
      runToEnd(analyze(schema, 'key', hash({ f: text }), null, new WordStarts([prefix])));
    expect(forPrefix('word')).toBe(LEFT_TO_INDEXER);
    const entries = entriesOf(succeeded(forPrefix('word139999')));
    expect(entries.at(-1)).toEqual(['\0\0word139999', 1, [139_999]]);
  });
});
