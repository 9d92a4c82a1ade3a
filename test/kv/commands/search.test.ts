/** The commands that change the catalog of indexes. */

import { describe, expect, it } from 'vitest';
import { MAX_CATALOG_BYTES, MAX_INDEXES } from '../../../src/api/search.js';
import type { FetchedCatalog } from '../../../src/kv/commands/search.js';
import { decodeDefinition } from '../../../src/storage/store/index/definition.js';
import { command, MemoryKeyspace } from '../support/memory-keyspace.js';

const SCHEMA = ['PREFIX', 1, 'order:', 'SCHEMA', 'status', 'TAG'];

function withIndexes(...names: string[]): MemoryKeyspace {
  const keyspace = new MemoryKeyspace();
  for (const name of names) expect(keyspace.run('ft.create', name, ...SCHEMA)).toBe('OK');
  return keyspace;
}

function definitions(keyspace: MemoryKeyspace) {
  const [, encoded] = keyspace.execute(command('rkv.indexes', -1)) as FetchedCatalog;
  return encoded!.map(decodeDefinition);
}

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
