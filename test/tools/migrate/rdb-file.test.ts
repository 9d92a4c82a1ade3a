/** The fixtures were saved by the servers that they are named after, and hold every type. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { RkvError } from '../../../src/common/errors.js';
import { checkRecords, importRecords } from '../../../src/tools/migrate/import.js';
import { readRdb, verifyRdb } from '../../../src/tools/migrate/rdb-file.js';
import { SeekableFile } from '../../../src/tools/migrate/seekable-file.js';
import { planWrite } from '../../../src/tools/migrate/write-plan.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { OLD_VALUES, oldFile, oldPayload } from './old-rdb.js';

const fixture = (name: string): Buffer =>
  readFileSync(new URL(`fixtures/${name}.rdb`, import.meta.url));
const ignore = (): void => undefined;
const OPTIONS = { hasTargetDatabase: false, onUnsupported: ignore, onLibrary: ignore };

async function load(bytes: Buffer) {
  const keyspace = new MemoryKeyspace();
  const skipped: string[] = [];
  const onUnsupported = ({ message }: RkvError) => void skipped.push(message);
  const execute = async (command: Command) => keyspace.execute(command);
  const records = readRdb(bytes, 'file', { ...OPTIONS, onUnsupported });
  const { keys } = await importRecords({ execute, shardOf: () => 1 }, records, {
    onUnsupported,
    report: ignore,
  });
  return { keyspace, keys, skipped };
}

async function verify(bytes: Buffer): Promise<void> {
  const file = SeekableFile.temporary();
  file.append(bytes);
  await verifyRdb(file, 'file', ignore).finally(() => file.close());
}

/** A file without a checksum. */
const fileOf = (hex: string, header = 'REDIS0014'): Buffer =>
  Buffer.concat([Buffer.from(header), Buffer.from(`${hex}ff`, 'hex'), Buffer.alloc(8)]);

describe.each(['redis-6.2', 'redis-8.8', 'valkey-9'])('a file of %s', (name) => {
  const bytes = fixture(name);

  it('is imported', async () => {
    const { keyspace, keys } = await load(bytes);
    expect(keys).toBe(8);
    expect(keyspace.run('get', 'string')).toBe('abc'.repeat(11));
    expect(keyspace.run('pexpiretime', 'string')).toBe(4e12);
    expect(keyspace.run('lrange', 'list', 0, -1)).toEqual(
      ['a', 5, -100, 1e3, 1e5, 1e8, 1e10].map(String),
    );
    expect(keyspace.run('hpexpiretime', 'hash', 'FIELDS', 2, 'f', 'g')).toEqual([
      name === 'redis-6.2' ? -1 : 4e12,
      -1,
    ]);
  });

  it('is rejected if it is truncated or a byte has changed', async () => {
    await verify(bytes);
    for (let at = 9; at < bytes.length; at += 23) {
      await expect(verify(bytes.subarray(0, at))).rejects.toThrow('damaged or truncated');
      const changed = Buffer.from(bytes);
      changed[at]! ^= 1;
      await expect(verify(changed)).rejects.toThrow('damaged or truncated');
    }
  });

  it('is read or cleanly rejected with a hostile length at any position', async () => {
    const lengths = [
      '00',
      '7fff',
      '80ffffffff',
      '81001fffffffffffff',
      'c30380ffffffff',
      'f0ffffff7f',
    ];
    let rejected = 0;
    for (let at = 9; at < bytes.length - 9; at++) {
      const changed = Buffer.from(bytes);
      changed.write(lengths[at % lengths.length]!, at, 'hex');
      try {
        for await (const { record } of readRdb(changed, 'file', OPTIONS)) planWrite(record);
      } catch (error) {
        if (!(error instanceof RkvError)) throw error;
        rejected++;
      }
    }
    expect(rejected).toBeGreaterThan(bytes.length / 4);
  });
});

describe('old encodings', () => {
  it.each([1, 4, 5, 6, 8])('are imported from a file of version %i', async (version) => {
    await verify(oldFile(version));
    const { keyspace } = await load(oldFile(version));
    for (const { key, read, expected } of OLD_VALUES) {
      expect(keyspace.run(read[0], key, ...read.slice(1)), key).toEqual(expected);
      expect(keyspace.run('expiretime', key)).toBe(2 ** 31 - 1);
    }
  });

  it.each(OLD_VALUES)('are restored: $key', (value) => {
    const { read, expected } = value;
    const keyspace = new MemoryKeyspace();
    expect(keyspace.run('restore', 'k', 0, oldPayload(value))).toBe('OK');
    expect(keyspace.run(read[0], 'k', ...read.slice(1))).toEqual(expected);
  });

  it.each([
    ['a score that is not a number', 3, '010161fd'],
    ['a zipmap with a wrong count', 9, '07020161010062ff'],
    ['a zipmap without a value', 9, '04010161ff'],
    ['a zipmap whose unused bytes pass its end', 9, '07010161010962ff'],
  ])('are checked for %s', (_, rdbType, hex) => {
    const reply = new MemoryKeyspace().run('restore', 'k', 0, oldPayload({ rdbType, hex }));
    expect(reply).toBe('-ERR Bad data format');
  });

  it('are rejected if a file without a checksum is truncated or continues', async () => {
    const bytes = oldFile(4);
    const read = async (file: Buffer) => {
      for await (const _ of readRdb(file, 'file', OPTIONS));
    };
    for (let length = 9; length < bytes.length; length++)
      await expect(read(bytes.subarray(0, length))).rejects.toThrow('damaged or truncated');
    await expect(read(Buffer.concat([bytes, bytes]))).rejects.toThrow('damaged or truncated');
  });
});

it('skips modules and arrays, and leaves released entries claimable', async () => {
  const { keyspace, skipped } = await load(fixture('redis-8.8'));
  expect(skipped.sort()).toEqual([
    'key "array" in database 3: the type array is not supported',
    'key "vectors" in database 3: the module type vectorset is not supported',
  ]);
  expect(keyspace.run('xclaim', 'stream', 'g', 'd', 1e12, '1-1', 'JUSTID')).toEqual(['1-1']);
});

it('accepts the end marker that redis-cli leaves in a pipe', async () => {
  const bytes = Buffer.concat([fixture('valkey-9'), Buffer.from('0f'.repeat(20))]);
  await verify(bytes);
  expect((await load(bytes)).keys).toBe(8);
});

it('finds oversized keys and members, and invalid data, when it only checks', async () => {
  const long = `8000008001${'61'.repeat(0x8001)}`;
  const huge = `8000800001${'61'.repeat(0x800001)}`;
  const bytes = fileOf(`00${long}0176020173020161${huge}01016c01${long}0b01690100`);
  const found: string[] = [];
  const onUnsupported = ({ message }: RkvError) => void found.push(message);
  const records = readRdb(bytes, 'file', { ...OPTIONS, onChecked: ignore });
  await expect(checkRecords(records, { onUnsupported, report: ignore })).rejects.toThrow(
    'invalid data',
  );
  expect(found).toEqual([
    expect.stringContaining('the key has 32769 bytes'),
    expect.stringContaining('key "s" in database 0: a field or member has 8388609 bytes'),
  ]);
});

it('skips metadata, empty collections and extra databases', async () => {
  const moduleData = '020705016100';
  const metadata = `f4010203f70a${moduleData}f30100000000${moduleData}f805f905`;
  const { keyspace, skipped } = await load(fileOf(`${metadata}000161016202016300fe100001640165`));
  expect(keyspace.keys()).toEqual(['a']);
  expect(skipped).toEqual(['key "d" in database 16: rkv has only databases 0 to 15']);
});

it.each([
  ['type or opcode 99 of RDB version 14 is not supported', fileOf('630161')],
  ['partial data of an unfinished slot migration', fileOf('f30161', 'VALKEY080')],
  ['file is damaged or truncated: invalid data near byte 10', fileOf('ff00')],
])('reports "%s"', (message, bytes) => expect(load(bytes)).rejects.toThrow(message));

it('advises an import from the server for compact hashes, even if it may skip keys', async () => {
  const options = { ...OPTIONS, onUnsupported: () => undefined };
  const records = readRdb(fileOf('f200010166', 'REDIS0015'), 'file', options);
  await expect(records[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    message: expect.stringContaining('compact hashes'),
    details: { hint: expect.stringContaining('rkv import --from URL') },
  });
});

const moduleAux = (type: string, fields: string): string =>
  `f781${Buffer.from(`${type}AA`, 'base64url').toString('hex')}0202${fields}00`;

it.each([
  ['RediSearch', moduleAux('ft_index0', '020105026900'), ['search indexes']],
  ['valkey-search', moduleAux('Vk-Search', '02010201050161'), ['search indexes']],
  ['an unused RediSearch', moduleAux('ft_index0', '0200') + moduleAux('scdtype00', ''), []],
  ['another module', moduleAux('GearsType', '050161'), ['module GearsType']],
  ['key metadata', 'f30100000000020700', ['metadata']],
  ['a script', 'fa036c75610161fa01610162', ['cached scripts']],
])('reports what it omits of %s', async (_, hex, expected) => {
  const omitted: string[] = [];
  const options = { ...OPTIONS, onOmitted: (omission: string) => omitted.push(omission) };
  const records = [];
  for await (const { record } of readRdb(fileOf(`${hex}0001610162`), 'file', options))
    records.push(record);
  expect(records).toMatchObject([{ key: 'a' }]);
  expect(omitted).toEqual(expected.map((text) => expect.stringContaining(text)));
});
