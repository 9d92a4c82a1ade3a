/** JSON documents in DUMP payloads and RDB files, and their verification. The tests encode the values themselves. */
import { describe, expect, it } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import type { Command } from '../../../src/api/request.js';
import type { RkvError } from '../../../src/common/errors.js';
import { encodeLength } from '../../../src/kv/types/rdb/rdb-strings.js';
import { compareKey } from '../../../src/tools/migrate/compare-key.js';
import { checkRecords, importRecords } from '../../../src/tools/migrate/import.js';
import { readRdb } from '../../../src/tools/migrate/rdb-file.js';
import type { Call } from '../../../src/tools/migrate/source-key.js';
import type { KeyCopy } from '../../../src/tools/migrate/types/value-type.js';
import { longBudget, MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { oldPayload } from './old-rdb.js';

const ignore = (): void => undefined;
const fromHex = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex');

/** These functions return hexadecimal digits. */
function stringField(value: string | Buffer): string {
  const bytes = Buffer.from(value);
  return `05${encodeLength(bytes.length).toString('hex')}${bytes.toString('hex')}`;
}
const encoded = (version: number, fields: string) => `81 45e25238df912c0${version} ${fields} 00`;
const text = (json: string | Buffer) => encoded(3, stringField(json));
const cbor = (hex: string) => encoded(4, stringField(fromHex(hex)));

const payload = (hex: string) => oldPayload({ rdbType: 7, hex });

/** Reads a file with the value under `k`, followed by the string `z`. */
function readFile(hex: string, onUnsupported: (error: RkvError) => void, options = {}) {
  const file = Buffer.concat([
    Buffer.from('REDIS0012'),
    fromHex(`07 016b ${hex} 00 017a 0131 ff`),
    Buffer.alloc(8),
  ]);
  return readRdb(file, 'file', {
    hasTargetDatabase: false,
    onLibrary: ignore,
    onUnsupported,
    ...options,
  });
}

/** Returns the reasons for which the check before an import would skip keys. */
async function check(hex: string): Promise<string[]> {
  const reasons: string[] = [];
  const onUnsupported = ({ message }: RkvError) => void reasons.push(message);
  const records = readFile(hex, onUnsupported, { onChecked: ignore });
  await checkRecords(records, { onUnsupported, report: ignore });
  return reasons;
}

/** Imports into a keyspace in which `k` is a string. */
async function load(hex: string): Promise<MemoryKeyspace> {
  const keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget();
  keyspace.run('set', 'k', 'old');
  const target = {
    execute: async (command: Command) => keyspace.execute(command),
    shardOf: () => 1,
  };
  await importRecords(target, readFile(hex, ignore), { onUnsupported: ignore, report: ignore });
  return keyspace;
}

const DOCUMENT = '{"2":1.0,"1":[-9007199254740993,true,null],"__proto__":"a\\n"}';
const AS_TREE = encoded(
  0,
  [
    '0220 0203',
    '024080 05c002 0204 04000000000000f03f',
    '024080 05c001 024040 0203 0208 0281ffdfffffffffffff 0210 05c001 0201',
    `024080 ${stringField('__proto__')} 0202 ${stringField('a\n')}`,
  ].join(''),
);
const AS_CBOR = cbor('a3 6132 f93c00 6131 83 3b0020000000000000 f5 f6 695f5f70726f746f5f5f 62610a');

describe('RDB encodings', () => {
  it.each([
    ['a tree', AS_TREE, DOCUMENT],
    ['text without an index', encoded(2, `${stringField(DOCUMENT)} 0200`), DOCUMENT],
    ['text with an index', encoded(2, `${stringField(DOCUMENT)} 0201 050161 050162`), DOCUMENT],
    ['text', text(DOCUMENT), DOCUMENT],
    ['text in another spelling', text('[ 1E2, "\\u0061" ]'), '[100.0,"a"]'],
    ['text that is saved as an integer', encoded(3, '05c02a'), '42'],
    ['CBOR', AS_CBOR, DOCUMENT],
    [
      'CBOR numbers',
      cbor('85 1bffffffffffffffff 1903e8 f90001 fa47c35000 fb3fb999999999999a'),
      '[18446744073709551615,1000,5.960464477539063e-8,100000.0,0.1]',
    ],
    [
      'unsigned arrays',
      cbor('84 d84042ff01 d8454200ff d84644000000ff d8474800000000000000ff'),
      '[[255,1],[65280],[4278190080],[18374686479671623680]]',
    ],
    [
      'signed arrays',
      cbor('84 d84842ff01 d84d4200ff d84e44000000ff d84f4800000000000000ff'),
      '[[-1,1],[-256],[-16777216],[-72057594037927936]]',
    ],
    [
      'float arrays',
      cbor('84 d85446cd3448c2ff7b d855489a99993e00000080 d856489a9999999999b93f da00010000429a3e'),
      '[[0.300048828125,-3.140625,65504.0],[0.30000001192092896,-0.0],[0.1],[0.30078125]]',
    ],
    [
      'floats with more digits than identify them',
      cbor('83 d85442af5c da00010000424342 d85544ffff7f4a'),
      '[[299.75],[48.75],[4194303.75]]',
    ],
    ['128 levels', cbor(`${'81'.repeat(127)}80`), '['.repeat(128) + ']'.repeat(128)],
  ])('imports and restores %s', async (_, hex, expected) => {
    expect(await check(hex)).toEqual([]);
    const keyspace = await load(hex);
    expect(keyspace.run('restore', 'copy', 0, payload(hex))).toBe('OK');
    expect(keyspace.run('json.mget', 'k', 'copy', '.')).toEqual([expected, expected]);
  });

  it('dumps text, with an RDB version that Redis 6.2 accepts', async () => {
    const dumped = Buffer.from((await load(AS_CBOR)).run('dump', 'k') as string, 'latin1');
    expect(dumped.subarray(0, -8)).toEqual(fromHex(`07 ${text(DOCUMENT)} 0900`));
  });

  it.each([
    ['a later encoding', () => encoded(5, '050200f6'), 'encoding 5 of ReJSON-RL is not supported'],
    ['deep text', () => text('['.repeat(129) + ']'.repeat(129)), 'recursion limit'],
    ['a deep tree', () => encoded(0, `${'0240400201'.repeat(20_000)}0201`), 'recursion limit'],
    ['deep CBOR', () => cbor(`${'81'.repeat(20_000)}f6`), 'recursion limit'],
    ['malformed text', () => text('{"a"'), 'EOF while parsing'],
    ['invalid UTF-8', () => cbor('61ff'), 'UTF-8'],
    [
      'CBOR that expands too much',
      () => cbor(`7a00180000${'01'.repeat(0x180000)}`),
      `${MAX_VALUE_BYTES}`,
    ],
  ])('skips or refuses %s, and keeps the old value', async (_, build, reason) => {
    const hex = build();
    expect(await check(hex)).toEqual([expect.stringMatching(`^key "k" .*${reason}`)]);
    const keyspace = await load(hex);
    expect(keyspace.run('restore', 'k', 0, payload(hex), 'REPLACE')).toMatch(reason);
    expect(keyspace.run('mget', 'k', 'z')).toEqual(['old', '1']);
  });

  it.each([
    ['an extra field', encoded(3, '050131 0200')],
    ['an extra item', cbor('f6f6')],
    ['a huge count', cbor('9bffffffffffffffff')],
    ['a huge string', cbor('7bffffffffffffffff')],
    ['a name that is no string', cbor('a10101')],
    ['an infinity', cbor('d85442007c')],
    ['half an element', cbor('d84543000000')],
  ])('takes %s for damage', async (_, hex) => {
    await expect(check(hex)).rejects.toThrow('damaged');
    expect(new MemoryKeyspace().run('restore', 'k', 0, payload(hex))).toBe('-ERR Bad data format');
  });

  it('restores valid JSON or nothing, whichever byte has changed', () => {
    for (const original of [AS_TREE, AS_CBOR].map(fromHex))
      for (let at = 0; at < original.length; at++)
        for (const mask of [0x01, 0x1f, 0x80]) {
          const changed = Buffer.from(original);
          changed[at]! ^= mask;
          const keyspace = new MemoryKeyspace();
          const reply = keyspace.run('restore', 'k', 0, payload(changed.toString('hex')));
          if (reply === 'OK') JSON.parse(keyspace.run('json.get', 'k') as string);
          else expect(keyspace.keys()).toEqual([]);
        }
  });
});

it.each<[source: string, difference: string | null, target?: string]>([
  ['{"a":1.0,"b":[1,2]}', null],
  ['{"b":[1,2],"\\u0061":1.00}', null],
  ['{"a":1,"b":[1,2]}', 'value'],
  ['{"a":1.0,"b":[2,1]}', 'value'],
  ['{"a":1e999,"b":[1,2]}', 'value'],
  ['{"a":1.0}', 'value'],
  ['{"a":[299.8,0.3,0.0]}', null, '{"a":[299.75,0.300048828125,0.0]}'],
  ['[[48.8],[0.3],[6e-8]]', null, '[[48.75],[0.30000001192092896],[5.960464477539063e-8]]'],
  ['[299.75]', 'value', '[299.8]'],
  ['[299.76]', 'value', '[299.75]'],
  ['[1.501]', 'value', '[1.5]'],
  ['[1e-60]', 'value', '[0.0]'],
  ['[299.8,1]', 'value', '[299.75,1]'],
  ['{"a":299.8}', 'value', '{"a":299.75}'],
])(
  'verifies against the source %s: %s',
  async (source, difference, target = '{"a":1.0,"b":[1,2]}') => {
    const copy = (json: string): KeyCopy => ({
      key: Buffer.from('k'),
      type: 'ReJSON-RL',
      expiresAt: null,
      bytes: 0,
      server: { database: 0, hasFieldExpiry: true, call: (async () => Buffer.from(json)) as Call },
    });
    const tolerance = { ttlMs: 0, lagMs: 0, now: Date.now };
    expect(await compareKey(copy(source), copy(target), tolerance)).toBe(difference);
  },
);
