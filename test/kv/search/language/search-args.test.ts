import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CommandError } from '../../../../src/kv/handler/errors.js';
import { parseSchema } from '../../../../src/kv/search/language/schema.js';
import { parseSearch } from '../../../../src/kv/search/language/search-args.js';
import type { Pattern, Query } from '../../../../src/kv/search/types.js';

const argsOf = (line: string) =>
  line === '' ? [] : line.split(' ').map((arg) => Buffer.from(arg));

const SCHEMA = parseSchema(
  argsOf(
    'SCHEMA f TEXT g TEXT INDEXEMPTY t TAG e TAG INDEXEMPTY INDEXMISSING n NUMERIC x-y NUMERIC m.n NUMERIC ' +
      'p GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
  ),
);
const PARAMETERS = Object.entries({
  word: 'a-b}',
  words: 'Red e-mail of',
  five: '5',
  open: '(5',
  long: 'x'.repeat(1000),
  vec: new Uint8Array(Float32Array.of(1, 2).buffer),
  nan: new Uint8Array(Float32Array.of(1, Number.NaN).buffer),
}).flatMap((pair) => pair.map((item) => Buffer.from(item)));

const search = (query: string, options = '') =>
  parseSearch(SCHEMA, [
    Buffer.from(query),
    ...argsOf(`PARAMS ${PARAMETERS.length}`),
    ...PARAMETERS,
    ...argsOf(options),
  ]);

const showPattern = (pattern: Pattern): string =>
  pattern.kind === 'exact'
    ? pattern.text
    : `${pattern.kind}${pattern.kind === 'fuzzy' ? pattern.distance : ''}<${pattern.text}>`;

/** Prints a query with explicit grouping. Text has a field prefix unless it is searched in all. */
function show(query: Query): string {
  switch (query.kind) {
    case 'all':
      return '*';
    case 'and':
    case 'or':
      return `${query.kind}(${query.children.map(show).join(', ')})`;
    case 'not':
    case 'optional':
      return `${query.kind}(${show(query.child)})`;
    case 'weighted':
      return `${show(query.child)}^${query.weight}`;
    case 'missing':
      return `missing(${query.field.attribute})`;
    case 'tag':
      return `${query.field.attribute}{${query.patterns.map(showPattern).join(',')}}`;
    case 'numeric':
      return `${query.field.attribute}${query.excludesMin ? '(' : '['}${query.min},${query.max}${query.excludesMax ? ')' : ']'}`;
    case 'geo':
      return `geo(${query.longitude},${query.latitude},${query.radiusMeters})`;
    case 'vector-range':
      return `within(${query.radius},[${query.vector}],${query.distanceName})`;
    default: {
      const names = query.fields.map((field) => field.attribute).join('');
      const text =
        query.kind === 'word' ? showPattern(query.pattern) : `"${query.words.join(' ')}"`;
      return names === 'fg' ? text : `${names}:${text}`;
    }
  }
}

const parse = (query: string, dialect = 2) =>
  Buffer.from(show(search(query, `DIALECT ${dialect}`).query), 'latin1').toString();

describe('the query language', () => {
  it.each([
    ['*', '*'],
    ['', 'or()'],
    ['Hello wor\\-ld', 'and(hello, wor-ld)'],
    ['run.jump', 'and(run, jump)'],
    ["great'wall", 'and(great, wall)'],
    ['x-y', 'and(x, not(y))'],
    ['1e5x 1.5 -5', 'and(1e5x, or("1 5", 1.5), or(5, -5))'],
    ['-info', 'not(info)'],
    ['ab* *cd *ef*', 'and(prefix<ab>, suffix<cd>, infix<ef>)'],
    ['%x% %%%y%%%', 'and(fuzzy1<x>, fuzzy3<y>)'],
    ['"x \\" y"', '"x " y"'],
    ['“Baker’s” — E\u0301TÉ\u00a0x\\’y', 'and(and(baker, s), and(été, x’y))'],
    ['-l’été', 'not(and(l, été))'],
    ['*x’y’z* 5€', 'and(and(suffix<x>, y, prefix<z>), "5 €")'],
    ['x (the | of) ~it', 'x'],
    ['the', 'or()'],
    ['@t:{a/b|C++| a@b.c |x-y|5" nail|US$5|50%|(x)}', 't{a/b,c++,a@b.c,x-y,5" nail,us$5,50%,(x)}'],
    [
      '@t:{a/* | *.b | caf\\É | x\\  | a\\b | \\$x\\*}',
      't{prefix<a/>,suffix<.b>,café,x ,a\\b,$x*}',
    ],
    ['@t:{"a|b" | \'c}\'}=>{$weight: 2}', 't{a|b,c}}^2'],
    ['x y | z', 'or(and(x, y), z)'],
    ['-x -y', 'and(not(x), not(y))'],
    ['x ~y', 'and(x, optional(y))'],
    ['@f:(x | y) @g|f:z', 'and(or(f:x, f:y), z)'],
    ['@f:-x', 'not(f:x)'],
    ['(x y)=>{$weight: 2; $inorder: false;} z', 'and(and(x, y)^2, z)'],
    ['@t:{ a\\}b | new   york | ab* | 1.5 }', 't{a}b,new   york,prefix<ab>,1.5}'],
    ['@t:{the}', 't{the}'],
    ['@t:({x}|{y}) @m.n:[1 2]', 'and(or(t{x}, t{y}), m.n[1,2])'],
    ['@n:[(1 +inf]', 'n(1,Infinity]'],
    ['@x\\-y:[-inf (-2.5e3]', 'x-y[-Infinity,-2500)'],
    ['@p:[-1.5 2 3 KM]', 'geo(-1.5,2,3000)'],
    ['( (@t:{x}) | (-@n:[1 2]) )', 'or(t{x}, not(n[1,2]))'],
  ])('reads %s alike in both dialects', (query, expected) => {
    expect(parse(query, 1)).toBe(expected);
    expect(parse(query, 2)).toBe(expected);
  });

  it.each([
    ['@t:{x} y | z', 'and(t{x}, or(y, z))', 'or(and(t{x}, y), z)'],
    ['-x y', 'not(and(x, y))', 'and(not(x), y)'],
    ['-@t:{x} @n:[1 2]', 'not(and(t{x}, n[1,2]))', 'and(not(t{x}), n[1,2])'],
    ['~x y', 'optional(and(x, y))', 'and(optional(x), y)'],
    ['@f:x y | z', 'or(and(f:x, f:y), f:z)', 'or(and(f:x, y), z)'],
    ['@f:x | @g:y', 'or(f:x, :y)', 'or(f:x, g:y)'],
    ['@f:x The y', 'and(f:x, y)', 'and(f:x, y)'],
    ["@f:'x y'", 'and(f:x, f:y)', 'f:"x y"'],
  ])('groups %s by dialect', (query, first, second) => {
    expect(show(search(query).query)).toBe(first);
    expect(parse(query, 2)).toBe(second);
  });

  it.each(['@t:{$word}', '@n>=1', '*=>[KNN 1 @v $vec]'])(
    'says that %s needs dialect 2',
    (query) => {
      expect(() => search(query)).toThrow(/^Syntax error at offset .* need DIALECT 2\)$/);
    },
  );

  it.each([
    ['((*))', '*'],
    ["w'a?\\*b*'", 'wildcard<a?\\*b*>'],
    ['@t:{"a-b c" | "d e"* | w\'*f\'}', 't{a-b c,prefix<d e>,wildcard<*f>}'],
    ['@e:{""} @g:""', 'and(e{}, g:)'],
    ['@t:{$word | $word* | x $five}', 't{a-b},prefix<a-b}>,x 5}'],
    ['$words', 'or(and(red, "e mail"), red e-mail of)'],
    ['@n:[-$five $open] @n:[7]', 'and(n[-5,5), n[7,7])'],
    ['@n>1 @n <= $five', 'and(n(1,Infinity], n[-Infinity,5])'],
    ['@n==-1 | @n!=2', 'or(n[-1,-1], not(n[2,2]))'],
    ['-ismissing(@e) ismissing', 'and(not(missing(e)), ismissing)'],
    ['@v:[VECTOR_RANGE .5 $vec]', 'within(0.5,[1,2],null)'],
    ['@v:[vector_range $five $vec]=>{$YIELD_DISTANCE_AS: d; $EPSILON: 0.1}', 'within(5,[1,2],d)'],
  ])('reads %s in dialect 2', (query, expected) => {
    expect(parse(query)).toBe(expected);
  });

  it('reads any tag without special characters literally', async () => {
    const tag = fc.stringMatching(/^[a-z!#%&(-)+-@[\]-`{~]([ -#%-)+-@[\]-{~]*[a-z!-#%-)+-@])?$/);
    await fc.assert(
      fc.property(tag, fc.constantFrom(1, 2), (text, dialect) => {
        expect(parse(`@t:{ ${text} }`, dialect)).toBe(`t{${text}}`);
        expect(parse(`@t:{${text.replace(/\W/g, '\\$&')}}`, dialect)).toBe(`t{${text}}`);
      }),
      { seed: 1, numRuns: 500 },
    );
  });

  it('keeps the bounds of 64-bit integers exact', () => {
    const bounds = { min: -(2 ** 53), minRemainder: -1, max: 2 ** 53, maxRemainder: 1 };
    const id = '9007199254740993';
    expect(search(`@n:[-${id} ${id}]`).query).toMatchObject(bounds);
    expect(search(`@n:[-$id $id]`, `PARAMS 2 id ${id} DIALECT 2`).query).toMatchObject(bounds);
    expect(search(`@n>${id}`, 'DIALECT 2').query).toMatchObject({ minRemainder: 1 });
    expect(search('*', `FILTER n -${id} ${id}`).query).toMatchObject({ children: [{}, bounds] });
  });

  it('matches nothing for an unknown field in dialect 1', () => {
    expect(parse('@t:{x} @other:{y}', 1)).toBe('and(t{x}, or())');
    expect(parse('@other:[1 2] @t:x', 1)).toBe('and(or(), :x)');
  });

  it.each([
    ['*=>[KNN 3 @v $vec]', '*', 3, '__v_score'],
    ['(@t:{x} y) => [knn $five @v $vec EF_RUNTIME 9 AS d]', 'and(t{x}, y)', 5, 'd'],
    ['@t:{x}=>[KNN 0 @v $vec]=>{$yield_distance_as: D}', 't{x}', 0, 'D'],
  ])('reads %s', (text, filter, k, distanceName) => {
    const { query, knn } = search(text, 'DIALECT 2');
    expect(show(query)).toBe(filter);
    expect(knn).toMatchObject({ k, distanceName, vector: Float32Array.of(1, 2) });
  });

  it.each([
    ['cat{dog', 'Syntax error at offset 3 near cat'],
    ['x (y', 'Syntax error at offset 3 near y'],
    ['many"few', 'Syntax error at offset 4 near many'],
    ["it's Ann's", 'Syntax error at offset 2 near it'],
    ['()', 'Syntax error at offset 1'],
    ['* x', 'Syntax error at offset 2 near x'],
    ['x |', 'Syntax error'],
    ['ten%percent', 'Syntax error'],
    ['%%%%x%%%%', 'Syntax error'],
    ['@t:{a*b}', 'Syntax error at offset 6 near b'],
    ['@t:{a||b}', 'Syntax error'],
    ['@t:{a', 'Syntax error'],
    ['@t:{}', 'Syntax error'],
    ['@f:(@g:x)', 'Syntax error at offset 4 near g'],
    ['@other:x', 'Unknown field at offset 0 near other'],
    ['x @n:{y}', 'Expected a TAG field at offset 2 near n'],
    ['@t:{""}', 'Use `INDEXEMPTY`'],
    ['ismissing(@t)', "requires defining the field with 'INDEXMISSING'"],
    ['$other', 'No such parameter `other`'],
    ['@n:[$word 1]', 'Invalid numeric value (a-b}) for parameter `word`'],
    ['@p:[181 0 1 km]', 'Invalid GeoFilter lat/lon'],
    ['@p:[0 0 1 yd]', 'Invalid GeoFilter unit'],
    ['x=>{$slop: 1}', 'the attribute $slop is not supported'],
    ['x=>{$color: red}', 'Invalid attribute color'],
    ['x=>{$weight: -1}', 'Invalid value (-1) for `weight`'],
    ['*=>[KNN 1 @v $five]', "blob size (1) does not match index's expected size (8)"],
    ['*=>[KNN 1 @v $nan]', 'not finite'],
    ['*=>[KNN 1.5 @v $vec]', 'Invalid numeric value'],
    ['*=>[KNN 10001 @v $vec]', 'limit of 10000 results'],
    ['*=>[KNN 1 @v $vec AS n]', 'Property `n` already exists in schema'],
    ['*=>[KNN 1 @v $vec AS a]=>{$yield_distance_as: b}', 'specified twice'],
    ['*=>[KNN 1 @v $vec SPEED 1]', 'Invalid option speed'],
    ['(*=>[KNN 1 @v $vec])', 'Syntax error'],
    ['@v:[VECTOR_RANGE -1 $vec]', 'negative radius'],
  ])('rejects %s', (query, error) => {
    expect(() => parse(query)).toThrow(error);
  });

  it.each(['$word', '*=>[KNN 1 @v $vec]', '@n:[5]', '@n>5', '@f:"the end"'])(
    'rejects %s in dialect 1',
    (query) => {
      expect(() => parse(query, 1)).toThrow(/^Syntax error at offset/);
    },
  );

  it.each([1, 2])('bounds hostile queries in dialect %i', (dialect) => {
    const nested = (depth: number) => `${'('.repeat(depth)}x${')'.repeat(depth)}`;
    expect(parse(nested(64), dialect)).toBe('x');
    expect(() => parse('x '.repeat(1024), dialect)).not.toThrow();
    for (const [query, limit] of [
      [nested(65), '64 levels'],
      ['-'.repeat(10_000), '64 levels'],
      ['x '.repeat(1025), '1024 terms'],
      [`"${'x '.repeat(1025)}"`, '1024 terms'],
      [`@t:{${'x|'.repeat(1024)}x}`, '1024 terms'],
      ['.'.repeat(20_000), '16384 tokens'],
      ['x'.repeat(200_000), '131072 bytes'],
    ] as const)
      expect(() => parse(query, dialect)).toThrow(`exceeds the limit of ${limit}`);
  });

  it('counts a parameter each time that it is used', () => {
    expect(() => parse('$long '.repeat(200))).toThrow('limit of 131072 bytes');
    expect(() => parse('@v:[VECTOR_RANGE 1 $vec] '.repeat(17))).toThrow('limit of 16 vectors');
  });

  it('throws only command errors', async () => {
    const pieces = [
      ...'(){}[]|:;-~*%"\'\\@$ <w1é',
      ...'=> @f: @t:{ @n:[ @p:[ @v:[ @v @n KNN AS $vec $five $weight ismissing( the'.split(' '),
    ];
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...pieces)), fc.constantFrom(1, 2), (query, dialect) => {
        try {
          parse(query.join(''), dialect);
        } catch (error) {
          if (!(error instanceof CommandError)) throw error;
        }
      }),
      { numRuns: 3000 },
    );
  });
});

describe('the options of FT.SEARCH', () => {
  it('defaults to the first ten whole documents', () => {
    expect(search('*')).toEqual({
      query: { kind: 'all' },
      knn: null,
      sortBy: null,
      offset: 0,
      limit: 10,
      returned: null,
      withScores: false,
      withSortKeys: false,
      keys: null,
      timeoutMs: null,
    });
  });

  it('reads each option', () => {
    const options =
      'limit 5 20 sortby n desc withcount return 5 f $.a AS b f withscores withsortkeys ' +
      'inkeys 2 k1 k2 timeout 50 language english scorer BM25STD verbatim infields 1 g';
    expect(search('x', options)).toMatchObject({
      query: { isVerbatim: true, fields: [{ attribute: 'g' }] },
      sortBy: { kind: 'field', field: { attribute: 'n' }, isDescending: true },
      offset: 5,
      limit: 20,
      returned: [
        { identifier: 'f', name: 'f' },
        { identifier: '$.a', name: 'b' },
      ],
      withScores: true,
      withSortKeys: true,
      keys: ['k1', 'k2'],
      timeoutMs: 50,
    });
  });

  it('returns no fields for NOCONTENT and RETURN 0', () => {
    expect(search('*', 'NOCONTENT RETURN 1 f').returned).toEqual([]);
    expect(search('*', 'RETURN 0').returned).toEqual([]);
  });

  it('adds filters to the query', () => {
    const { query } = search('x', 'FILTER n (1 +inf GEOFILTER p 1 2 3 m');
    expect(show(query)).toBe('and(x, n(1,Infinity], geo(1,2,3))');
  });

  it('sorts by a distance that the query names', () => {
    const { sortBy } = search('*=>[KNN 1 @v $vec]', 'SORTBY __v_score DIALECT 2');
    expect(sortBy).toEqual({ kind: 'distance', name: '__v_score', isDescending: false });
  });

  it.each([
    ['LIMIT 1', 'Bad arguments for LIMIT'],
    ['LIMIT -1 1', 'Bad arguments for LIMIT'],
    ['LIMIT 1 1000000', 'LIMIT exceeds maximum of 1000000'],
    ['SORTBY other', 'Property `other` not loaded nor in schema'],
    ['RETURN 2 f AS', 'RETURN path AS name'],
    ['PARAMS 1 a', 'PARAM VALUE pairs'],
    ['PARAMS 2 five 6', 'Duplicate parameter `five`'],
    ['FILTER t 1 2', 'not a numeric field'],
    ['Bogus', 'Unknown argument `Bogus`'],
    ['DIALECT 3', 'DIALECT 3 is not supported'],
    ['SCORER TFIDF', 'SCORER TFIDF is not supported'],
    ['LANGUAGE french', 'LANGUAGE french is not supported'],
    ['HIGHLIGHT', 'HIGHLIGHT in FT.SEARCH is not supported'],
    ['SLOP 1', 'SLOP in FT.SEARCH is not supported'],
  ])('rejects %s', (options, error) => {
    expect(() => search('*', options)).toThrow(error);
  });
});
