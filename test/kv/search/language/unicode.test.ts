import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type NormalForm, normalize } from '../../../../src/kv/search/language/unicode.js';
import * as TABLES from '../../../../src/kv/search/language/unicode-tables.js';
import { splitWords } from '../../../../src/kv/search/language/words.js';

const utf8 = (text: string) => Buffer.from(text).toString('latin1');
const decode = (bytes: string) => Buffer.from(bytes, 'latin1').toString();
const inForm = (text: string, form: NormalForm) => decode(normalize(utf8(text), form));
const wordsIn = (text: string) => splitWords(utf8(text)).map((word) => decode(word.text));

/** Characters that every supported Node.js knows, and that interact with their neighbors. */
const TRICKY = [
  ...'aeiIsS= <éÅÅṩǖᾳᾼῷΣςßẞİıǅﬁ≠йЁ각가ｶﾞ각ㅏकऩक़ୋୋཱཱིི😀',
  ...'\u0301\u0307\u0308\u0323\u0328\u0338\u0344\u0345\u093c\u3099\u00ad',
];
const texts = fc.string({ unit: fc.constantFrom(...TRICKY), maxLength: 12 });
const RUNS = { seed: 1, numRuns: 3000 };

describe('normalize', () => {
  it('keeps the tables on which stored terms depend', () => {
    const digest = createHash('sha256').update(Object.values(TABLES).sort().join());
    expect(digest.digest('hex').slice(0, 16)).toBe('87c086d8a3ce9765');
  });

  it.runIf(process.versions.unicode === '17.0')('agrees with ICU on every character', () => {
    const all = Array.from({ length: 0x30000 }, (_, code) => String.fromCodePoint(code))
      .filter((character) => !/[\p{Cs}\p{Cn}\p{Unified_Ideograph}\n]/u.test(character))
      .join('\n');
    const differences = (actual: string, expected: string) => {
      const lines = expected.split('\n');
      return actual.split('\n').filter((line, i) => line !== lines[i]);
    };
    for (const text of [all, all.normalize('NFD')])
      expect(differences(inForm(text, 'composed'), all.normalize('NFC'))).toEqual([]);
    for (const form of ['folded', 'words'] as const) {
      const normalized = inForm(all, form);
      for (const text of [all.toUpperCase(), all.toLowerCase(), normalized])
        expect(differences(inForm(text, form), normalized)).toEqual([]);
    }
  });

  it('composes sequences as ICU does', async () => {
    await fc.assert(
      fc.property(texts, (text) => inForm(text, 'composed') === text.normalize('NFC')),
      RUNS,
    );
  });

  it.each(['folded', 'words'] as const)('gives equivalent texts one form: %s', async (form) => {
    await fc.assert(
      fc.property(texts, (text) => {
        expect(inForm(text.normalize('NFD'), form)).toBe(inForm(text, form));
        expect(inForm(text.normalize('NFC'), form)).toBe(inForm(text, form));
      }),
      RUNS,
    );
  });

  it.each([
    ['Straße', 'STRASSE'],
    ['ΟΔΟΣ', 'οδος'],
    ['İSTANBUL', 'istanbul'],
    ['KIRMIZI', 'kırmızı'],
    ['ПРИВЕТ 𐐀', 'привет 𐐨'],
  ])('folds %s like %s', (a, b) => expect(inForm(a, 'folded')).toBe(inForm(b, 'folded')));

  it('does not depend on where a long text is divided', async () => {
    const form = fc.constantFrom<NormalForm>('composed', 'folded', 'words');
    await fc.assert(
      fc.property(texts, fc.nat(30), form, (text, shift, each) => {
        const padding = '.'.repeat(4096 - shift);
        expect(inForm(padding + text, each)).toBe(padding + inForm(text, each));
      }),
      { seed: 1, numRuns: 1000 },
    );
  });

  it('keeps invalid bytes', () => {
    const invalid = '\x89\xff\xc0\x80\xed\xa0\x80\xf4\x90\x80\x80\xe2\x84';
    expect(normalize(`\xc3A${invalid}`, 'words')).toBe(`\xc3a${invalid}`);
  });
});

describe('splitWords', () => {
  it.each([
    ['the baker’s oven', 'the baker s oven'],
    ['“Fresh”—«bread»…¿sí?', 'fresh bread sí'],
    ['a\u00a0b\u202fc\u3000d\u200be\u2028f´gʼh', 'a b c d e f g h'],
    ['東京、大阪。', '東京 大阪'],
    ['\ufeffco\u00adoperate \u200fשלום', 'cooperate שלום'],
    ['ﬁne ＡＢＣ１ m² Brand™', 'fine abc1 m2 brand ™'],
    ['हिन्दी भाषा।', 'हिन्दी भाषा'],
    ['love❤️you 5€ 👍🏽', 'love ❤ you 5 € 👍 🏽'],
    ['🇩🇪🇸🇪🇺x', '🇩🇪 🇸🇪 🇺 x'],
    ['E\\-mail a\\’b a\\\\b snake_case\\', 'e-mail a’b a\\b snake_case'],
  ])('splits %s', (text, words) => expect(wordsIn(text)).toEqual(words.split(' ')));
});
