/** The commands that change the catalog of indexes. */

import { describe, expect, it } from 'vitest';
import { MAX_CATALOG_BYTES, MAX_INDEXES } from '../../../src/api/search.js';
import type { FetchedCatalog } from '../../../src/kv/commands/search.js';
import { decodeEntry } from '../../../src/kv/search/catalog-entry.js';
import { schemaOf } from '../../../src/kv/search/language/definition.js';
import { encodeDefinition } from '../../../src/storage/store/index/definition.js';
import { command, MemoryKeyspace } from '../support/memory-keyspace.js';

const SCHEMA = ['PREFIX', 1, 'order:', 'SCHEMA', 'status', 'TAG'];

function withIndexes(...names: string[]): MemoryKeyspace {
  const keyspace = new MemoryKeyspace();
  for (const name of names) expect(keyspace.run('ft.create', name, ...SCHEMA)).toBe('OK');
  return keyspace;
}

const encodedEntries = (keyspace: MemoryKeyspace) =>
  (keyspace.execute(command('rkv.indexes', -1)) as FetchedCatalog)[1]!;
const entries = (keyspace: MemoryKeyspace) => encodedEntries(keyspace).map(decodeEntry);
const definitions = (keyspace: MemoryKeyspace) => entries(keyspace).map((each) => each.definition);
const aliases = (keyspace: MemoryKeyspace) => entries(keyspace).map((each) => each.aliases);
const names = (keyspace: MemoryKeyspace) => definitions(keyspace).map(({ name }) => name);

describe('FT.CREATE', () => {
  it('refuses a name that is in use, whatever the schema', () => {
    const keyspace = withIndexes('b', 'a');
    expect(keyspace.run('ft.create', 'a', 'SCHEMA', 'x', 'NONSENSE')).toBe('-Index already exists');
    expect(names(keyspace)).toEqual(['a', 'b']);
    expect(keyspace.keys()).toEqual([]);
  });

  it('works only in database 0', () => {
    const reply = withIndexes().execute({ ...command('ft.create', 'a', ...SCHEMA), database: 1 });
    expect(reply).toMatchObject({ text: 'Cannot create index on db != 0' });
  });

  it('gives an index that is created again another ID', () => {
    const keyspace = withIndexes('a');
    const [first] = definitions(keyspace);
    keyspace.run('ft.dropindex', 'a');
    keyspace.advance(1);
    keyspace.run('ft.create', 'a', ...SCHEMA);
    expect(definitions(keyspace)[0]!.id).not.toBe(first!.id);
  });

  it('limits the number of indexes', () => {
    const keyspace = withIndexes(...Array.from({ length: MAX_INDEXES }, (_, i) => `${i}`));
    expect(keyspace.run('ft.create', 'more', ...SCHEMA)).toMatch(/at most 64 indexes/);
    keyspace.run('ft.dropindex', '7');
    expect(keyspace.run('ft.create', 'more', ...SCHEMA)).toBe('OK');
  });

  it('limits the size of the definitions', () => {
    const keyspace = withIndexes();
    const create = (name: string, bytes: number) =>
      keyspace.run('ft.create', name.repeat(bytes), ...SCHEMA);
    expect(create('a', 2 * MAX_CATALOG_BYTES)).toMatch(/limited to 131072 bytes/);
    const replies = Array.from({ length: 64 }, (_, i) => create(`${i + 10}`, 512));
    expect(replies[0]).toBe('OK');
    expect(replies.at(-1)).toMatch(/limited to 131072 bytes/);
  });
});

describe('aliases', () => {
  it('are added, moved and removed', () => {
    const keyspace = withIndexes('a', 'b');
    for (const [line, reply, expected] of [
      ['ft.aliasadd x a', 'OK', [['x'], []]],
      ['ft.aliasadd x b', '-Alias already exists', [['x'], []]],
      ['ft.aliasadd y x', '-Unknown index name (or name is an alias itself)', [['x'], []]],
      ['ft.aliasupdate b a', '-Alias conflicts with an existing index name', [['x'], []]],
      ['ft.create x SCHEMA n TAG', '-Index already exists', [['x'], []]],
      ['ft.aliasupdate x b', 'OK', [[], ['x']]],
      ['ft.aliasupdate x c', '-Unknown index name (or name is an alias itself)', [[], ['x']]],
      ['ft.aliasupdate w b', 'OK', [[], ['w', 'x']]],
      ['ft.aliasdel x', 'OK', [[], ['w']]],
      ['ft.aliasdel b', '-Alias does not exist', [[], ['w']]],
      ['rkv.setindex b SCHEMA n TAG', 'OK', [[], ['w']]],
      ['rkv.setindex a ALIASES 2 v w SCHEMA n TAG', 'OK', [['v', 'w'], []]],
      [
        'rkv.setindex v SCHEMA n TAG',
        '-ERR another index has an alias of that name',
        [['v', 'w'], []],
      ],
      ['ft.dropindex v', 'OK', [[]]],
    ] as const) {
      expect(keyspace.run(...(line.split(' ') as [string])), line).toBe(reply);
      expect(aliases(keyspace), line).toEqual(expected);
    }
  });

  it('stay where they are if the other index has no room', () => {
    const keyspace = withIndexes('a', 'b');
    keyspace.run('ft.aliasadd', 'x', 'a');
    for (let i = 0; i < 64; i++) keyspace.run('ft.aliasadd', `alias${i}`, 'b');
    expect(keyspace.run('ft.aliasupdate', 'x', 'b')).toMatch(/at most 64 aliases/);
    expect(aliases(keyspace)[0]).toEqual(['x']);
  });

  it('leave the entry of an index without any as cluster version 14 wrote it', () => {
    const keyspace = withIndexes('a');
    expect(Buffer.from(encodedEntries(keyspace)[0]!)).toEqual(
      encodeDefinition(definitions(keyspace)[0]!),
    );
  });
});

describe('FT.ALTER', () => {
  const alter = (keyspace: MemoryKeyspace, line: string) =>
    keyspace.run('ft.alter', ...line.split(' '));

  it('keeps the first definition serving until the last one is complete', () => {
    const keyspace = withIndexes('a');
    const [first] = definitions(keyspace);
    expect(alter(keyspace, 'a SCHEMA ADD note TEXT')).toBe('OK');
    const [second] = definitions(keyspace);
    // After a TEXT field, FT.CREATE would take this name for an option.
    expect(alter(keyspace, 'a SCHEMA ADD weight NUMERIC')).toBe('OK');
    const [third] = definitions(keyspace);
    expect(schemaOf(third!).fields.map((field) => field.attribute)).toEqual([
      'status',
      'note',
      'weight',
    ]);
    keyspace.run('rkv.finishalter', 'a', second!.id);
    expect(entries(keyspace)[0]!.serving).toEqual(first);
    for (let i = 0; i < 2; i++) expect(keyspace.run('rkv.finishalter', 'a', third!.id)).toBe('OK');
    expect(entries(keyspace)).toMatchObject([{ definition: third, serving: null }]);
    expect(keyspace.run('rkv.dropindex', 'a', first!.id)).toBe(first!.id);
  });

  it.each([
    ['b SCHEMA ADD n TAG', 'Unknown index name'],
    ['a SCHEMA ADD status TEXT', 'Duplicate field in schema - status'],
    ['a SCHEMA ADD', 'No fields provided'],
    ['a SCHEMA ADD SORTABLE', 'does not have a type'],
    ['a SCHEMA DROP status', 'Unknown action'],
    ['a SKIPINITIALSCAN SCHEMA ADD n TAG', 'SKIPINITIALSCAN in FT.ALTER is not supported'],
  ])('refuses %s', (line, error) => {
    const keyspace = withIndexes('a');
    expect(alter(keyspace, line)).toContain(error);
    expect(entries(keyspace)[0]!.serving).toBeNull();
  });
});

it('RKV.DROPINDEX drops only the index with the given ID', () => {
  const keyspace = withIndexes('a');
  const { id } = definitions(keyspace)[0]!;
  expect(keyspace.run('rkv.dropindex', 'a', id + 1)).toBe('-Unknown Index name');
  expect(keyspace.run('rkv.dropindex', 'a', id, 'CHECK')).toBe(id);
  expect(names(keyspace)).toEqual(['a']);
  expect(keyspace.run('rkv.dropindex', 'a', id)).toBe(id);
  expect(keyspace.run('rkv.indexes', 0)).toEqual([0, null]);
});

it('RKV.SETINDEX keeps an identical index, and replaces another only by a valid one', () => {
  const keyspace = withIndexes('a');
  const [original] = definitions(keyspace);
  expect(keyspace.run('rkv.setindex', 'a', ...SCHEMA)).toBe('OK');
  expect(keyspace.run('rkv.setindex', 'a', 'SCHEMA')).toMatch(/^-/);
  expect(definitions(keyspace)).toEqual([original]);
  expect(keyspace.run('rkv.setindex', 'a', 'SCHEMA', 'total', 'NUMERIC')).toBe('OK');
  expect(definitions(keyspace).map(({ args }) => args.join(' '))).toEqual(['SCHEMA total NUMERIC']);
  for (const name of ['a', 'missing']) expect(keyspace.run('rkv.setindex', name)).toBe('OK');
  expect(names(keyspace)).toEqual([]);
});

it('a flush in a script drops the indexes if it clears database 0', () => {
  const flush = (keyspace: MemoryKeyspace, name: string, database: number) =>
    keyspace.execute({ ...command('eval', `return redis.call('${name}')`, 0), database });
  for (const [name, database, left] of [
    ['flushdb', 1, ['a']],
    ['flushdb', 0, []],
    ['flushall', 1, []],
  ] as const) {
    const keyspace = withIndexes('a');
    expect(flush(keyspace, name, database)).toBe('OK');
    expect(names(keyspace)).toEqual(left);
  }
  const empty = withIndexes();
  flush(empty, 'flushall', 0);
  expect(empty.mutations).toEqual([]);
});

it('scripts cannot call search commands', () => {
  for (const call of ["'FT._LIST'", "'FT.DROPINDEX', 'a'", "'FT.SEARCH', 'a', '*'"])
    expect(withIndexes('a').run('eval', `return redis.call(${call})`, 0)).toMatch(/not allowed/);
});
