import { expect, test } from 'vitest';
import { AssertionError } from '../../src/common/assert.js';
import {
  ByteReader,
  ByteWriter,
  MalformedRecord,
  sizeOfVarint,
} from '../../src/common/byte-codec.js';
import { RkvError } from '../../src/common/errors.js';

const BOUNDARIES = Array.from({ length: 53 }, (_, bits) => [2 ** bits, 2 ** (bits + 1) - 1]).flat();

test('varints fill a buffer of the computed size, round-trip, and fail when truncated', () => {
  for (const value of [0, ...BOUNDARIES]) {
    const out = new ByteWriter(Buffer.alloc(sizeOfVarint(value)));
    out.varint(value);
    expect(out.offset).toBe(out.buffer.length);
    expect(new ByteReader(out.buffer).varint()).toBe(value);
    for (let length = 0; length < out.offset; length++)
      expect(() => new ByteReader(out.buffer.subarray(0, length)).varint()).toThrow(
        MalformedRecord,
      );
  }
});

test.each([-1, 0.5, 2 ** 53, Number.NaN])('refuses to write %d as a varint', (value) => {
  expect(() => new ByteWriter().varint(value)).toThrow(RangeError);
});

test('an owned buffer grows, and a given one does not', () => {
  const large = Buffer.alloc(200_000, 7);
  const out = new ByteWriter();
  out.text('first');
  out.bytes(large);
  const reader = new ByteReader(out.finish());
  expect(reader.text()).toBe('first');
  expect(reader.bytes().equals(large)).toBe(true);
  expect(() => new ByteWriter(Buffer.alloc(large.length)).bytes(large)).toThrow(AssertionError);
});

test('a malformed record is an RkvError, but not the other way around', () => {
  expect(new MalformedRecord('flag 2')).toBeInstanceOf(RkvError);
  expect(new RkvError('CORRUPT', 'other')).not.toBeInstanceOf(MalformedRecord);
});

test('a large value is copied once, into memory that is not reused', () => {
  const out = new ByteWriter();
  const encoded = [1, 2].map((fill) => {
    out.reset();
    out.bytes(Buffer.alloc(1 << 20, fill));
    const { buffer } = out.buffer;
    out.text('a later field');
    const bytes = out.finish();
    expect(bytes.buffer === buffer).toBe(true);
    return bytes;
  });
  expect(encoded.map((bytes) => bytes[100])).toEqual([1, 2]);
});
