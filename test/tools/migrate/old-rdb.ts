/** Encodings that Redis still reads but no longer writes. An integration test loads them in Redis 8.8. */
import { crc64 } from '../../../src/common/checksum.js';
import { encodeString } from '../../../src/kv/types/rdb/rdb-strings.js';

interface Encoded {
  readonly rdbType: number;
  /** Spaces are ignored. */
  readonly hex: string;
}

interface OldValue extends Encoded {
  readonly key: string;
  /** A command without its key, and its reply. */
  readonly read: readonly [string, ...(string | number)[]];
  readonly expected: unknown;
}

const fromHex = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex');
const string = (hex: string): string => Buffer.concat(encodeString(fromHex(hex))).toString('hex');

/** Holds "a" and -2. */
const ZIPLIST = string('12000000 0d000000 0200 000161 03c0feff ff');
const LIST = ['lrange', 0, -1] as const;
const FIELD_EXPIRY = { read: ['hpexpiretime', 'FIELDS', 2, 0, 2], expected: [4e12, -1] } as const;

export const OLD_VALUES: readonly OldValue[] = [
  { key: 'linked list', rdbType: 1, hex: '02 0161 c0fe', read: LIST, expected: ['a', '-2'] },
  { key: 'ziplist', rdbType: 10, hex: ZIPLIST, read: LIST, expected: ['a', '-2'] },
  {
    key: 'quicklist',
    rdbType: 14,
    hex: `02${ZIPLIST}${ZIPLIST}`,
    read: LIST,
    expected: ['a', '-2', 'a', '-2'],
  },
  { key: 'ziplist hash', rdbType: 13, hex: ZIPLIST, read: ['hget', 'a'], expected: '-2' },
  { key: 'ziplist zset', rdbType: 12, hex: ZIPLIST, read: ['zcount', -2, -2], expected: 1 },
  {
    key: 'text scores',
    rdbType: 3,
    hex: '03 0161fe 0162ff 0163 03312e35',
    read: ['zrangebyscore', 1.5, 'inf'],
    expected: ['c', 'a'],
  },
  {
    key: 'zipmap',
    rdbType: 9,
    hex: string(
      `03 0161 010278ffff 0162 fd00${'79'.repeat(253)} 0163 fefe00000000${'7a'.repeat(254)} ff`,
    ),
    read: ['hmget', 'a', 'b', 'c'],
    expected: ['x', 'y'.repeat(253), 'z'.repeat(254)],
  },
  {
    key: 'uncounted zipmap',
    rdbType: 9,
    hex: string('fe 0161 0000 ff'),
    read: ['hget', 'a'],
    expected: '',
  },
  {
    key: 'hash of 7.4-rc',
    rdbType: 22,
    hex: '02 81000003a352944000 0130 0161 00 0132 0162',
    ...FIELD_EXPIRY,
  },
  {
    key: 'listpack of 7.4-rc',
    rdbType: 23,
    hex: string('1b000000 0600 0001 0701 f400409452a303000009 0201 0801 0001 ff'),
    ...FIELD_EXPIRY,
  },
];

function withChecksum(body: Buffer): Buffer {
  const checksum = Buffer.alloc(8);
  checksum.writeBigUInt64LE(crc64(body));
  return Buffer.concat([body, checksum]);
}

export const oldPayload = ({ rdbType, hex }: Encoded): Buffer =>
  withChecksum(Buffer.concat([Buffer.of(rdbType), fromHex(`${hex} 0600`)]));

/** Holds all values, each with the latest expiry that can be stored in seconds. */
export function oldFile(version: number): Buffer {
  const keys = OLD_VALUES.flatMap(({ key, rdbType, hex }) => [
    fromHex('fd ffffff7f'),
    Buffer.of(rdbType),
    ...encodeString(Buffer.from(key)),
    fromHex(hex),
  ]);
  const body = Buffer.concat([
    Buffer.from(`REDIS000${version}`),
    fromHex('fe00'),
    ...keys,
    fromHex('ff'),
  ]);
  return version < 5 ? body : withChecksum(body);
}
