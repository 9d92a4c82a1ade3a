/** Strings that are stored in chunks because they were patched, compared with a plain buffer. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_PATCHED_STRING_BYTES } from '../../../src/api/limits.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { CHUNK_BYTES } from '../../../src/storage/tree/chunks.js';
import { Driver } from '../driver.js';
import { longBudget, MemoryKeyspace, type Token } from '../support/memory-keyspace.js';

const LAST_BIT = 2 ** 32 - 1;

/** Mostly next to a chunk boundary, on both sides of the size at which a string is chunked. */
const offset = fc.oneof(
  fc.nat(40_000),
  fc
    .tuple(fc.constantFrom(0, 1, 15, 16, 17, 18, 32), fc.integer({ min: -3, max: 3 }))
    .map(([chunk, delta]) => Math.max(chunk * CHUNK_BYTES + delta, 0)),
);
const bitOffset = fc.tuple(offset, fc.nat(7)).map(([byte, bit]) => 8 * byte + bit);
const content = fc
  .tuple(fc.constantFrom(1, 5, CHUNK_BYTES, 2500, 18_000), fc.constantFrom(0, 0xff, 0x5a))
  .map(([length, fill]) => Buffer.alloc(length, fill));

function patched(old: Buffer, at: number, bytes: Buffer): Buffer {
  const value = Buffer.concat([old], Math.max(old.length, at + bytes.length));
  value.set(bytes, at);
  return value;
}

const bitAt = (value: Buffer, bit: number): number =>
  ((value[bit >> 3] ?? 0) >> (7 - (bit & 7))) & 1;

function withBit(old: Buffer, bit: number, isSet: number): Buffer {
  const mask = 0x80 >> (bit & 7);
  return patched(old, bit >> 3, Buffer.of(((old[bit >> 3] ?? 0) & ~mask) | (isSet ? mask : 0)));
}

const BYTE_BITS = Array.from({ length: 256 }, (_, byte) => byte.toString(2).padStart(8, '0'));
const toBits = (value: Buffer): string => Array.from(value, (byte) => BYTE_BITS[byte]).join('');

/** A command on the key `k`, with the reply and the value that it must produce. */
type Write = (old: Buffer) => { line: [string, ...Token[]]; reply: unknown; value: Buffer };

const write = fc.oneof(
  fc.tuple(offset, content).map(
    ([at, bytes]): Write =>
      (old) => {
        const value = patched(old, at, bytes);
        return { line: ['setrange', 'k', at, bytes], reply: value.length, value };
      },
  ),
  content.map(
    (bytes): Write =>
      (old) => {
        const value = Buffer.concat([old, bytes]);
        return { line: ['append', 'k', bytes], reply: value.length, value };
      },
  ),
  fc.tuple(bitOffset, fc.nat(1)).map(
    ([at, bit]): Write =>
      (old) => ({
        line: ['setbit', 'k', at, bit],
        reply: bitAt(old, at),
        value: withBit(old, at, bit),
      }),
  ),
  fc.tuple(bitOffset, fc.nat(2 ** 20 - 1)).map(
    ([at, number]): Write =>
      (old) => {
        let [value, before] = [old, 0];
        for (let i = 0; i < 20; i++) {
          before = 2 * before + bitAt(old, at + i);
          value = withBit(value, at + i, (number >> (19 - i)) & 1);
        }
        return {
          line: ['bitfield', 'k', 'SET', 'u20', at, number],
          reply: [BigInt(before)],
          value,
        };
      },
  ),
  fc.constant<Write>((old) => ({
    line: ['bitop', 'NOT', 'k', 'k'],
    reply: old.length,
    value: Buffer.from(old.map((byte) => ~byte)),
  })),
  fc.constantFrom('AND', 'OR', 'XOR').map(
    (name): Write =>
      (old) => {
        const value = Buffer.alloc(Math.max(old.length, MASK.length));
        for (let i = 0; i < value.length; i++) {
          const [a, b] = [old[i] ?? 0, MASK[i] ?? 0];
          value[i] = name === 'AND' ? a & b : name === 'OR' ? a | b : a ^ b;
        }
        return { line: ['bitop', name, 'k', 'k', 'mask'], reply: value.length, value };
      },
  ),
);

const MASK_OFFSET = 16_000;
const MASK = Buffer.alloc(19_001).fill(0x3c, MASK_OFFSET);

function expectReads(keyspace: MemoryKeyspace, value: Buffer, first: number, last: number): void {
  expect(keyspace.run('get', 'k') === value.toString('latin1')).toBe(true);
  expect(keyspace.run('strlen', 'k')).toBe(value.length);
  expect(keyspace.run('getbit', 'k', first)).toBe(bitAt(value, first));
  const [start, end] = [first >> 3, last >> 3];
  expect(keyspace.run('getrange', 'k', start, end)).toBe(value.toString('latin1', start, end + 1));
  expect(keyspace.run('getrange', 'k', -1500, -1)).toBe(value.subarray(-1500).toString('latin1'));
  const bits = toBits(value.subarray(start, end + 1)).slice(first % 8, last - 8 * start + 1);
  expect(keyspace.run('bitcount', 'k', first, last, 'BIT')).toBe(bits.replaceAll('0', '').length);
  for (const bit of '01') {
    const index = bits.indexOf(bit);
    expect(keyspace.run('bitpos', 'k', bit, first, last, 'BIT')).toBe(
      index < 0 ? -1 : first + index,
    );
  }
}

it('behaves like a plain buffer', async () => {
  const steps = fc.array(fc.tuple(write, bitOffset, fc.nat(30_000)), {
    minLength: 4,
    maxLength: 8,
  });
  await fc.assert(
    fc.property(offset, steps, (length, sequence) => {
      const keyspace = new MemoryKeyspace();
      let model: Buffer = Buffer.alloc(length + 1, 'initial');
      keyspace.run('set', 'k', model);
      keyspace.run('setrange', 'mask', MASK_OFFSET, MASK.subarray(MASK_OFFSET));
      for (const [step, firstBit, bitCount] of sequence) {
        const { line, reply, value } = step(model);
        expect(keyspace.run(...line)).toEqual(reply);
        model = value;
        expectReads(keyspace, model, firstBit, firstBit + bitCount);
      }
    }),
    { numRuns: 60 },
  );
});

describe('the largest bitmap', () => {
  function sparse(): MemoryKeyspace {
    const keyspace = new MemoryKeyspace();
    for (const bit of [7, 100_000_000, LAST_BIT]) keyspace.run('setbit', 'k', bit, 1);
    return keyspace;
  }

  it.each<[string, unknown]>([
    ['strlen k', MAX_PATCHED_STRING_BYTES],
    ['type k', 'string'],
    ['object|encoding k', 'raw'],
    [`getbit k ${LAST_BIT}`, 1],
    [`setbit k ${LAST_BIT} 0`, 1],
    ['setbit k 3000000000 1', 0],
    ['bitcount k', 3],
    ['bitcount k -1 -1 BIT', 1],
    ['bitpos k 1 1', 100_000_000],
    ['bitpos k 1 100000001 -1 BIT', LAST_BIT],
    ['bitpos k 0 100000000 -1 BIT', 100_000_001],
    ['bitpos k 0 -1 -1 BIT', -1],
    [`bitfield k INCRBY u8 ${LAST_BIT - 7} 2`, [3n]],
    [`bitfield k GET u8 ${LAST_BIT}`, [128n]],
    [`bitfield k SET u8 ${LAST_BIT} 255 GET u8 ${LAST_BIT}`, [128n, 255n]],
    ['getrange k -2 -1', '\0\x01'],
    [`setrange k ${MAX_PATCHED_STRING_BYTES - 1} x`, MAX_PATCHED_STRING_BYTES],
    ['setnx k v', 0],
    ['set k v NX', null],
    ['set k v XX', 'OK'],
    ['del k', 1],
  ])('serves %s at a cost that does not depend on its size', (line, reply) => {
    const keyspace = sparse();
    expect(keyspace.run(...(line.split(' ') as [string]))).toEqual(reply);
    expect(keyspace.steps).toBeLessThan(10_000);
  });

  it.each([
    [`setbit k ${LAST_BIT + 1} 1`, 'ERR bit offset is not an integer or out of range'],
    [
      `bitfield k SET u8 0 9 SET u8 #${2 ** 29} 1`,
      'ERR bit offset is not an integer or out of range',
    ],
    [`setrange k ${MAX_PATCHED_STRING_BYTES - 1} xy`, 'ERR string exceeds maximum allowed size'],
    [`setrange new ${MAX_PATCHED_STRING_BYTES} x`, 'ERR string exceeds maximum allowed size'],
    ['append k x', 'ERR string exceeds maximum allowed size'],
    ['incr k', 'ERR value is not an integer or out of range'],
    ['incrbyfloat k 1', 'ERR value is not a valid float'],
    ['pfadd k x', 'WRONGTYPE Key is not a valid HyperLogLog'],
    ['lpush k x', 'WRONGTYPE Operation against a key'],
  ])('rejects %s and changes nothing', (line, error) => {
    const keyspace = sparse();
    expect(keyspace.run(...(line.split(' ') as [string]))).toContain(`-${error}`);
    expect(keyspace.mutations).toEqual([]);
  });

  it.each(['get k', 'getdel k', 'dump k', 'bitop NOT k k', `bitop OR k${' k'.repeat(20)}`])(
    'needs a long command for %s',
    (line) => {
      expect(() => sparse().run(...(line.split(' ') as [string]))).toThrow(OVER_BUDGET);
    },
  );

  it.each([
    ['rename k {k}same-bucket', '{k}same-bucket', 100],
    ['rename k other', 'other', 100],
    ['copy k other', 'other', 100],
    ['bitop OR other k missing', 'other', -1],
    ['persist k', 'k', -1],
  ])('keeps its bits and length after %s', (line, key, ttl) => {
    const keyspace = sparse();
    keyspace.budget = longBudget();
    keyspace.run('setbit', 'k', LAST_BIT, 0);
    keyspace.run('expire', 'k', 100);
    keyspace.run(...(line.split(' ') as [string]));
    const replies = ['strlen', 'bitcount', 'ttl'].map((name) => keyspace.run(name, key));
    expect(replies).toEqual([MAX_PATCHED_STRING_BYTES, 2, ttl]);
    expect(keyspace.run('getbit', key, 100_000_000)).toBe(1);
  });

  it('starts empty after it has expired', () => {
    const keyspace = sparse();
    keyspace.run('pexpire', 'k', 1);
    keyspace.advance(1);
    keyspace.run('setbit', 'k', 1_000_000, 1);
    expect(['strlen', 'bitcount', 'ttl'].map((name) => keyspace.run(name, 'k'))).toEqual([
      125_001, 1, -1,
    ]);
  });
});

it.each([
  `mget${' k'.repeat(5)}`,
  `rkv.mget${' k'.repeat(5)}`,
  `rkv.txn${' GET k'.repeat(5)}`,
  `rkv.exec 0${' 0 get 1 k'.repeat(5)}`,
  `sort list BY nosort${' GET *'.repeat(5)}`,
])('is not assembled again once %s has reached the memory limit', (line) => {
  const keyspace = new MemoryKeyspace();
  keyspace.run('setrange', 'k', 1_000_000, 'end');
  keyspace.run('rpush', 'list', 'k');
  keyspace.run('get', 'k');
  const { steps } = keyspace;
  keyspace.budget = longBudget({ bytes: 1_500_000 });
  expect(keyspace.run(...(line.split(' ') as [string]))).toBe('-ERR memory limit');
  expect(keyspace.steps).toBeLessThan(3 * steps);
});

it('has the same dump as a plain string', () => {
  const keyspace = new MemoryKeyspace();
  keyspace.run('setrange', 'k', 50_000, 'end');
  keyspace.run('set', 'plain', `${'\0'.repeat(50_000)}end`);
  const dump = keyspace.run('dump', 'k') as string;
  expect(dump === keyspace.run('dump', 'plain')).toBe(true);
  expect(keyspace.run('restore', 'restored', 0, dump)).toBe('OK');
  expect(keyspace.run('getrange', 'restored', 49_999, -1)).toBe('\0end');
});

it('is assembled for a scan, before and after a flush, unless it is too large', async () => {
  let driver = await Driver.open();
  await driver.write('setrange', 'a', 20_000, 'end');
  await driver.write('setbit', 'b', LAST_BIT, 1);
  const expected = `[null, [[a, ${'\0'.repeat(20_000)}end, 1, null, string]]]`;
  expect((await driver.read('rkv.scan', '', 'b')) === expected).toBe(true);
  driver = await driver.restart();
  expect((await driver.read('rkv.scan', '', 'b')) === expected).toBe(true);
});
