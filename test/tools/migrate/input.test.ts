import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { openInput } from '../../../src/tools/migrate/input.js';
import { readNdjson, writeNdjson } from '../../../src/tools/migrate/ndjson.js';
import { writeRdb } from '../../../src/tools/migrate/rdb-file.js';
import { type Definitions, type KeyRecord, parseTime } from '../../../src/tools/migrate/records.js';
import { temporaryDirectory } from './support.js';

const RECORDS: KeyRecord[] = [
  { key: 'a', type: 'string', value: 'é "[{' },
  { key: 'b', type: 'list', more: true, value: ['1'] },
  { key: 'b', type: 'list', part: 1, value: ['2'] },
];
const DEFINITIONS: Definitions = {
  libraries: [Buffer.from('#!lua name=l\n')],
  indexes: [{ name: '\xff', args: ['SCHEMA', '1', 'TAG'].map((arg) => Buffer.from(arg)) }],
};
const ignore = () => undefined;
const totals = () => ({ keys: 0, bytes: 0 });
const concat = async (chunks: AsyncIterable<string | Buffer>) =>
  Buffer.concat((await Readable.from(chunks).toArray()).map((chunk) => Buffer.from(chunk)));
const EXPORT = `${await concat(writeNdjson(Readable.from(RECORDS), DEFINITIONS, totals()))}`;
const LINES = EXPORT.trimEnd().split('\n');

async function read(contents: string | Buffer) {
  const path = join(temporaryDirectory(), 'input');
  writeFileSync(path, contents);
  const found = { records: [] as KeyRecord[], libraries: [] as Buffer[], indexes: [] as object[] };
  const records = (await openInput(path, ignore))({
    hasTargetDatabase: false,
    onUnsupported: ignore,
    onLibrary: (code) => found.libraries.push(code),
    onIndex: (index) => found.indexes.push(index),
  });
  for await (const { record } of records) found.records.push(record);
  return found;
}

describe('an export', () => {
  it.each([
    ['as written', EXPORT],
    ['with a BOM and CRLF', `\ufeff${EXPORT.replaceAll('\n', '\r\n')}`],
    ['with CR, and no last line end', LINES.join('\r')],
    ['with blank lines and indentation', LINES.map((line) => `  ${line}\n\n`).join('')],
    ['without header and trailer', LINES.slice(1, -1).join('\n')],
    ['with more fields in its header', EXPORT.replace('"begin"', '"begin","database":1')],
    ['after an empty one', `${LINES[0]}\n${LINES.at(-1)}\n${EXPORT}`],
  ])('is read %s', async (_, text) => {
    expect(await read(text)).toEqual({ records: RECORDS, ...DEFINITIONS });
  });

  it('may be joined with others, and with plain records', async () => {
    const { records } = await read(`${EXPORT}${LINES[1]}\n\ufeff${EXPORT}`);
    expect(records).toEqual([...RECORDS, RECORDS[0], ...RECORDS]);
  });

  it('is refused wherever it is cut off, even if another one follows', async () => {
    const bytes = Buffer.from(EXPORT.trimEnd());
    const parse = (...chunks: Buffer[]) =>
      Readable.from(readNdjson(Readable.from(chunks), 'input')).toArray();
    for (let length = 0; length < bytes.length; length++) {
      const start = bytes.subarray(0, length);
      await expect(parse(start)).rejects.toMatchObject({ code: 'USAGE' });
      if (length > 0) await expect(parse(start, bytes)).rejects.toMatchObject({ code: 'USAGE' });
    }
  });

  it('keeps its libraries and indexes as an RDB file', async () => {
    const file = await concat(
      writeRdb(Readable.from(RECORDS), DEFINITIONS, totals(), { target: 12 }),
    );
    expect(await read(file)).toMatchObject(DEFINITIONS);
  });
});

const COMMANDS = '*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n';
const RDB = readFileSync(new URL('fixtures/redis-6.2.rdb', import.meta.url), 'latin1');
const PREAMBLE = RDB.replace('aof-preamble\xc0\x00', 'aof-preamble\xc0\x01');
const BASE = readFileSync(new URL('fixtures/redis-8.8.rdb', import.meta.url), 'latin1').replace(
  'aof-base\xc0\x00',
  'aof-base\xc0\x01',
);

it.each<[string, string | Buffer]>([
  ['is empty', ''],
  ['is empty', '\ufeff\r\n \n'],
  ['line 2: the export that begins on line 1 is cut off', LINES.slice(0, 2).join('\n')],
  ['lacks its beginning', LINES.slice(1).join('\n')],
  ['line 1: rkv must be one of', '{"rkv":"later"}'],
  [
    'line 2 is not UTF-8 text',
    Buffer.from(`${LINES[1]}\n{"key":"\xe9"}`.replace('é', ''), 'latin1'),
  ],
  ['line 1 is not UTF-8 text', Buffer.from(`\ufeff${EXPORT}`, 'utf16le')],
  ['one JSON object per line', JSON.stringify(RECORDS[0], null, 2)],
  ['one JSON object per line', JSON.stringify(RECORDS)],
  ['32 levels of nesting', `{"key":"\\\\","value":${'['.repeat(1e6)}`],
  ['is compressed', gzipSync(EXPORT)],
  ['is a backup', 'rkv.backup\n\x04'],
  ['is an append-only file (AOF),', COMMANDS],
  ['RDB preamble of an append-only file', Buffer.from(PREAMBLE + COMMANDS, 'latin1')],
  ['is the base or RDB preamble', Buffer.from(BASE, 'latin1')],
  ['manifest of an append-only file', 'file appendonly.aof.1.base.rdb seq 1 type b\n'],
])('refuses an input with "%s"', async (message, contents) => {
  await expect(read(contents)).rejects.toThrow(message);
});

it.each([
  '2032-02-29T12:00:00Z',
  '2032-02-29 12:00:00.000z',
  '2032-02-29T12:00:00+0000',
  '2032-02-29 13:00:00+01',
  '2032-02-29 06:30:00 -0530',
  '2032-03-01T00:00:00.000000+12:00',
])('reads the time %s', (text) => {
  expect(parseTime(text)).toBe(Date.UTC(2032, 1, 29, 12));
});

it.each([
  ['2031-02-29T00:00:00Z', 'is not a possible date'],
  ['2031-13-01T00:00:00Z', 'is not a possible date'],
  ['2031-01-01T24:00:00Z', 'is not a possible date'],
  ['2031-01-01T00:00:00', 'has no time zone'],
  ['01/02/2031', 'is not a time such as'],
])('refuses the time %s', (text, message) => {
  expect(() => parseTime(text)).toThrow(message);
});
