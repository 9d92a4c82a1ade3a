import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { crc16, keySlot, prefixSlot, SLOTS } from '../../src/shard/slot.js';

/** Reference implementation from the Redis Cluster specification ("Hash tags"). */
function slotBySpecification(key: Buffer): number {
  const text = key.toString('latin1');
  const open = text.indexOf('{');
  const close = open < 0 ? -1 : text.indexOf('}', open + 1);
  const hashed = close > open + 1 ? key.subarray(open + 1, close) : key;
  return crc16(hashed) % SLOTS;
}

describe('the slot of a key', () => {
  it('matches the examples in the specification', () => {
    expect(crc16(Buffer.from('123456789'))).toBe(0x31c3);
    expect(keySlot(Buffer.from('foo'))).toBe(12_182);
    expect(keySlot(Buffer.from('{user1000}.following'))).toBe(
      keySlot(Buffer.from('{user1000}.followers')),
    );
    expect(keySlot(Buffer.from('foo{}{bar}'))).toBe(crc16(Buffer.from('foo{}{bar}')) % SLOTS);
    expect(keySlot(Buffer.from('foo{{bar}}zap'))).toBe(crc16(Buffer.from('{bar')) % SLOTS);
  });

  it('is determined by a prefix only if the prefix has a complete hash tag', async () => {
    const byte = fc.constantFrom(...Buffer.from('{}a'));
    const bytes = fc.array(byte, { maxLength: 6 }).map((values) => Buffer.from(values));
    await fc.assert(
      fc.property(bytes, fc.array(bytes, { minLength: 20, maxLength: 20 }), (prefix, suffixes) => {
        const known = prefixSlot(prefix);
        expect(known !== null).toBe(/^[^{]*\{[^}]+\}/.test(prefix.toString()));
        if (known === null) return;
        for (const suffix of suffixes) expect(keySlot(Buffer.concat([prefix, suffix]))).toBe(known);
      }),
    );
  });

  it('matches the reference for arbitrary bytes and braces', async () => {
    const byte = fc.oneof(fc.constantFrom(0x7b, 0x7d), fc.integer({ min: 0, max: 255 }));
    await fc.assert(
      fc.property(fc.array(byte, { maxLength: 24 }), (bytes) => {
        const key = Buffer.from(bytes);
        expect(keySlot(key)).toBe(slotBySpecification(key));
      }),
    );
  });
});
