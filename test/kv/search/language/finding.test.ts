/** What a user has stored is found, however the user types it. */

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseSearch } from '../../../../src/kv/search/language/search-args.js';
import { type HashFields, hash, MemoryIndex, schemaFrom, searchShards } from '../memory-index.js';

const SCHEMA = schemaFrom('SCHEMA s TEXT t TAG SEPARATOR \n n NUMERIC');
const RUNS = { seed: 1, numRuns: 150 };

/** The keys are `0`, `1` and so on. `parameter` is available as `$p`. */
async function find(documents: HashFields[], query: string, parameter = '', ...options: string[]) {
  const index = new MemoryIndex(
    SCHEMA,
    documents.map((fields, i) => [`${i}`, hash(fields)]),
  );
  const args = [query, 'PARAMS', '2', 'p', parameter, 'DIALECT', '2', ...options];
  const search = parseSearch(
    SCHEMA,
    args.map((arg) => Buffer.from(arg)),
  );
  return (await searchShards(search, () => [index])).hits.map(({ key }) => key);
}

const spelling = fc.constantFrom<(text: string) => string>(
  (text) => text,
  (text) => text.normalize('NFD'),
  (text) => text.toUpperCase(),
  (text) => text.toUpperCase().normalize('NFD'),
);

it('finds a word beside any separator, and a text that is passed as a parameter', async () => {
  const word = fc.constantFrom(
    ...'baker été straße οδός ёлка việt 한국어 東京 ﬁne 42 🍞'.split(' '),
  );
  const separator = fc.constantFrom(...` -/.'’“”«»—–…\u00a0\u202f\u3000、。،\n`);
  const text = fc.array(fc.tuple(word, separator), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(text, word, spelling, spelling, async (parts, wanted, stored, typed) => {
      const whole = parts.flat().join('');
      const documents = [{ s: stored(whole) }, { s: 'other' }];
      const isPresent = parts.some(([each]) => each === wanted);
      expect(await find(documents, typed(wanted))).toEqual(isPresent ? ['0'] : []);
      expect(await find(documents, '$p', typed(whole))).toEqual(['0']);
      expect(await find(documents, `"${typed(whole)}"`)).toEqual(['0']);
    }),
    RUNS,
  );
});

it('tells tags apart by their punctuation', async () => {
  const tag = fc
    .string({ unit: fc.constantFrom(...'aéß /+-.,@#’'), minLength: 1, maxLength: 4 })
    .filter((text) => text === text.trim());
  const tags = fc.uniqueArray(tag, { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(tags, spelling, spelling, async (all, stored, typed) => {
      const documents = all.map((each) => ({ t: stored(each) }));
      const wanted = typed(all[0]!);
      for (const query of [`@t:{${wanted}}`, `@t:{"${wanted}"}`, '@t:{$p}'])
        expect(await find(documents, query, wanted)).toEqual(['0']);
    }),
    RUNS,
  );
});

it('pages by a 64-bit ID without skipping a document', async () => {
  const start = fc.bigInt(-(2n ** 63n), 2n ** 64n - 10n);
  await fc.assert(
    fc.property(start, fc.integer({ min: 0, max: 4 }), async (first, key) => {
      const documents = [4n, 3n, 2n, 1n, 0n].map((step) => ({ n: `${first + step}` }));
      const { n } = documents[key]!;
      expect(await find(documents, `@n:[${n} ${n}]`)).toEqual([`${key}`]);
      expect(await find(documents, '@n>$p', n, 'SORTBY', 'n')).toEqual(
        ['3', '2', '1', '0'].slice(4 - key),
      );
    }),
    RUNS,
  );
});

it.each(['', ' ', '!!'])('finds nothing for the parameter %j', async (text) => {
  expect(await find([{ s: 'word' }, { s: '' }], '@s:$p', text)).toEqual([]);
});

it('finds the singular of a word with a hyphen', async () => {
  const documents = [{ s: 'Cotton T-Shirt' }, { s: 'shirt in size T' }];
  expect(await find(documents, '$p', 't-shirts')).toEqual(['0']);
  expect(await find(documents, '$p', 't-shirts', 'VERBATIM')).toEqual([]);
});

it('finds a phrase at the end of a text with very many words', async () => {
  const text = Array.from({ length: 40_000 }, (_, i) => `${i} x`).join(' ');
  const documents = [{ s: `${text} end` }, { s: 'x 39999 end' }];
  expect(await find(documents, '"39999 x end"')).toEqual(['0']);
});
