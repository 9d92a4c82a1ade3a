import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { UNMETERED } from '../../../src/kv/json/node.js';
import { parsePath } from '../../../src/kv/json/path.js';
import { selectNewMember } from '../../../src/kv/json/select.js';
import { documentOf, find, plainValue } from './support.js';

const DEPOT = String.raw`{
  "trams": [
    {"id": 1, "line": "Harbor", "seats": 40, "stops": [2, 9], "pattern": "^H"},
    {"id": 2, "line": "Zoo 7", "seats": 40.0, "night": false, "driver": {"id": 7}},
    {"id": 3, "line": "Église", "seats": 9007199254740993, "night": null}
  ],
  "id": 0, "n": [0, 1, 2, 3, 4], "a-b:c": 5, "it's \"\\": 6, "é": 7, "$x": 8, "": 9
}`;

const query = (json: string, path: string): string =>
  find(documentOf(json), path)
    .map((node) => node.bytes)
    .join();
const parse = (path: string) => parsePath(Buffer.from(path), UNMETERED);

describe('select', () => {
  it.each([
    ['$.trams[1].driver', '{"id":7}'],
    ['$.["trams"].[ 0 ].id', '1'],
    ['$.trams.*.id', '1,2,3'],
    ['$..id', '0,1,2,7,3'],
    ['$.trams[1]..id', '2,7'],
    ['$..[1].id', '2'],
    [`$['é', "missing", '']`, '7,9'],
    ['$.a-b:c', '5'],
    ['$.é', '7'],
    [String.raw`$['it\'s "\\']`, '6'],
    ['$.n[3,0,3,-1,5]', '3,0,3,4'],
    ['$.n[2,0]', '2,0'],
    ['$.n[-2]', '3'],
    ['$.n[-9]', '0'],
    ['$.n[99999999999999999999]', ''],
    ['$.n[1:-1]', '1,2,3'],
    ['$.n[-2:]', '3,4'],
    ['$.n[::2]', '0,2,4'],
    ['$.n[3:1]', ''],
    ['$[0]', ''],
    ['$.n.length', ''],
    ['$.__proto__', ''],
    ['trams[0].id', '1'],
    ['.id', '0'],
    ['["id"]', '0'],
    ['..driver.id', '7'],
    ['$x', '8'],
    ['$[?@ > 7]', '8,9'],
  ])('follows %s', (path, expected) => {
    expect(query(DEPOT, path)).toBe(expected);
  });

  it.each([
    ['@.seats == 40', '1,2'],
    ['@.seats > 9007199254740992', '3'],
    ['@.id <= 2.0 && 1 < @.id', '2'],
    ['@.id >= $.n[2]', '2,3'],
    ['@.id == "1" || @.id < "9"', ''],
    ['@.line > "Z"', '2,3'],
    ["@.line == 'Église'", '3'],
    ['@.night', '2,3'],
    ['!@.night', '1'],
    ['@.night == null', '3'],
    ['@.night != false', '1,3'],
    ['@.x == @.y', ''],
    ['@.id == 1 || @.id == 2 && @.night', '1,2'],
    ['(@.id == 1 || @.id == 2) && @.night', '2'],
    ['@.stops[*] > 5', '1'],
    ['@.stops[*] != 9', '2,3'],
    ['@.stops[?(@ == $.n[2])]', '1'],
    ['@.line =~ "rb"', '1'],
    ['@.line =~ "(?i)^é.{5}$"', '3'],
    [String.raw`@.line =~ "\\d"`, '2'],
    ['@.line =~ @.pattern', '1'],
    ['@.id =~ "1"', ''],
  ])('filters by %s', (condition, expected) => {
    expect(query(DEPOT, `$.trams[?(${condition})].id`)).toBe(expected);
  });

  it('compares containers regardless of the order of members', () => {
    const equal = '{"a":[1,2],"b":0},{"b":0,"a":[1,2]}';
    const others = '{"a":[2,1],"b":0},{"a":[1,2],"c":0},{"a":[1,2],"b":0,"c":0},{"a":[123],"b":0}';
    expect(query(`[${equal},${others}]`, '$[?(@ == $[0])]')).toBe(equal);
  });

  it.each(['(', '(?x)a', 'a{1001}'])('rejects the pattern %s', (pattern) => {
    expect(() => query('["a"]', `$[?@ =~ "${pattern}"]`)).toThrow('invalid regular expression');
  });

  it('finds all descendants', async () => {
    const descendants = (value: unknown): unknown[] => {
      const children = typeof value === 'object' && value !== null ? Object.values(value) : [];
      return [...children, ...children.flatMap(descendants)];
    };
    await fc.assert(
      fc.property(plainValue, (value) => {
        expect(`[${query(JSON.stringify(value), '$..*')}]`).toBe(
          JSON.stringify(descendants(value)),
        );
      }),
    );
  });

  it('creates members only at static paths in existing objects', () => {
    const target = (path: string) => selectNewMember(parse(path), documentOf(DEPOT));
    const { object, name } = target(`$.trams[1].driver['é"']`)!;
    expect([String(object.bytes), String(name)]).toEqual(['{"id":7}', 'é"']);
    for (const path of ['$.x.y', '$.n.x', '$.n[5]', '$..x', '$.trams[*].x', '$["x","y"]'])
      expect(target(path), path).toBeNull();
  });
});

describe('parsePath', () => {
  it('recognizes legacy paths', () => {
    expect(parse('.')).toMatchObject({ isLegacy: true, isRoot: true, text: '$' });
    expect(parse('a')).toMatchObject({ isLegacy: true, isRoot: false, text: '$.a' });
    expect(parse('$')).toMatchObject({ isLegacy: false, isRoot: true });
  });

  it.each([
    '',
    '$.',
    '$..',
    '$.a b',
    '$[',
    '$[]',
    '$["a]',
    '$[1,]',
    '$[::0]',
    '$[::-1]',
    '$[?(@.a = 1)]',
    '$[(@.length-1)]',
    '$[?(process.exit())]',
  ])('rejects %j', (path) => {
    expect(() => parse(path)).toThrow('Error occurred on position');
  });

  it('limits length and nesting', () => {
    expect(() => parse('.a'.repeat(40_000))).toThrow('65536 bytes');
    for (const opening of ['(', '!', '@[?'])
      expect(() => parse(`$[?${opening.repeat(10_000)}`)).toThrow('128 nested conditions');
    expect(query('[1]', `${'$..[?'.repeat(128)}@${']'.repeat(128)}`)).toBe('1');
    expect(query('[1]', `$[?@${'&&@'.repeat(10_000)}]`)).toBe('1');
    expect(() => query('["a"]', `$[?@=~"${'a'.repeat(4097)}"]`)).toThrow('4096 bytes');
  });
});
