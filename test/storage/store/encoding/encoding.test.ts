import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { toByteKey } from '../../../../src/common/bytes.js';
import { DIGEST_MODULUS, digestMinus, digestPlus } from '../../../../src/common/integers.js';
import type { EpochMs } from '../../../../src/common/time.js';
import type { Descriptor } from '../../../../src/shard/descriptor.js';
import type { Revision, StoragePrefix } from '../../../../src/shard/ids.js';
import { BucketCounters, decodeCounts } from '../../../../src/storage/store/counters.js';
import {
  decodeDescriptor,
  encodeDescriptor,
} from '../../../../src/storage/store/encoding/descriptor.js';
import {
  bucketStart,
  dataKey,
  decodeExpiryKey,
  expiryKey,
  TREE_ID_BYTES,
} from '../../../../src/storage/store/encoding/keys.js';
import {
  dataKeyLength,
  decodeKeyMeta,
  decodeRecord,
  encodeKeyRecord,
  encodeRecord,
  keyRecordValue,
} from '../../../../src/storage/store/encoding/records.js';
import type { TreeStats } from '../../../../src/storage/store/types.js';
import { descriptorAt } from '../helpers.js';

const prefix = (n: number): StoragePrefix => n as StoragePrefix;
const safe = fc.maxSafeNat();
const bytes = fc.uint8Array({ maxLength: 40 });
const ref = fc.record({
  bucket: fc.nat(255),
  database: fc.nat(255),
  key: bytes.map((key) => toByteKey(key)),
});
const treeStats: fc.Arbitrary<TreeStats> = fc.record({
  id: fc
    .uint8Array({ minLength: TREE_ID_BYTES, maxLength: TREE_ID_BYTES })
    .map((id) => toByteKey(id)),
  bytes: safe,
  nextElementExpiry: fc.option(safe.map((n) => n as EpochMs)),
  stringLength: fc.option(safe),
  hasPages: fc.boolean(),
});
const keyRecord = fc.record({
  type: fc.nat(255),
  flags: fc.nat(255),
  revision: safe.map((n) => n as Revision),
  created: safe.map((n) => n as Revision),
  expiresAt: fc.option(safe.map((n) => n as EpochMs)),
  tree: fc.option(treeStats, { freq: 2 }),
  value: bytes.map((value) => Buffer.from(value)),
});

describe('key records', () => {
  it('round-trip under any storage prefix', async () => {
    await fc.assert(
      fc.property(ref, keyRecord, fc.nat(1000), (keyRef, put, prefixId) => {
        const { record, meta } = encodeKeyRecord(prefix(prefixId), keyRef, put);
        const keyLength = dataKeyLength(keyRef.key.length);
        const stored = record.subarray(keyLength);
        expect(record.subarray(0, keyLength)).toEqual(
          dataKey(prefix(prefixId), keyRef.bucket, keyRef.database, keyRef.key),
        );
        const elsewhere = dataKey(prefix(7), keyRef.bucket, keyRef.database, keyRef.key);
        expect(decodeKeyMeta(elsewhere, stored)).toEqual(meta);
        expect(keyRecordValue(stored)).toEqual(put.value);
        const { value, ...fields } = put;
        expect(meta).toEqual({ ...fields, size: value.length, crc: meta.crc });
      }),
    );
  });

  it('are rejected if any bit after the storage prefix is flipped', async () => {
    await fc.assert(
      fc.property(ref, keyRecord, fc.nat(), (keyRef, put, where) => {
        const { record } = encodeKeyRecord(prefix(1), keyRef, put);
        const bit = 32 + (where % ((record.length - 4) * 8));
        record[bit >> 3] = (record[bit >> 3] as number) ^ (1 << (bit & 7));
        const keyLength = dataKeyLength(keyRef.key.length);
        expect(decodeKeyMeta(record.subarray(0, keyLength), record.subarray(keyLength))).toBeNull();
      }),
      { numRuns: 500 },
    );
  });

  it('are rejected if truncated', () => {
    const keyRef = { bucket: 1, database: 0, key: 'key' };
    const { record } = encodeKeyRecord(prefix(1), keyRef, {
      type: 1,
      flags: 0,
      revision: 1 as Revision,
      created: 1 as Revision,
      expiresAt: null,
      value: Buffer.from('value'),
    });
    const key = record.subarray(0, dataKeyLength(3));
    for (let end = key.length; end < record.length; end++) {
      expect(decodeKeyMeta(key, record.subarray(key.length, end))).toBeNull();
    }
  });
});

describe('auxiliary records', () => {
  it('round-trip and are rejected if any bit is flipped', async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 7, maxLength: 30 }),
        bytes,
        fc.nat(),
        (raw, value, w) => {
          const key = Buffer.from(raw);
          const stored = encodeRecord(key, value);
          expect(decodeRecord(key, stored)).toEqual(Buffer.from(value));
          const bit = w % (stored.length * 8);
          stored[bit >> 3] = (stored[bit >> 3] as number) ^ (1 << (bit & 7));
          expect(decodeRecord(key, stored)).toBeNull();
        },
      ),
    );
  });
});

describe('keys', () => {
  it('sort by bucket, then by expiry time', async () => {
    await fc.assert(
      fc.property(safe, safe, fc.nat(254), (a, b, bucket) => {
        const x = expiryKey(prefix(1), bucket, a, 0, 'k');
        const y = expiryKey(prefix(1), bucket, b, 0, 'k');
        expect(Math.sign(x.compare(y))).toBe(Math.sign(a - b));
        expect(decodeExpiryKey(x)).toEqual({ expiresAt: a, database: 0, key: 'k' });
        expect(x.compare(bucketStart(prefix(1), bucket))).toBe(1);
        expect(x.compare(bucketStart(prefix(1), bucket + 1))).toBe(-1);
      }),
    );
  });
});

describe('digests and counts', () => {
  it('a digest is a reversible sum modulo 2^52', async () => {
    const crcs = fc.array(fc.nat(0xffff_ffff), { maxLength: 50 });
    await fc.assert(
      fc.property(fc.bigInt({ min: 0n, max: 2n ** 52n - 1n }), crcs, (start, all) => {
        let digest = Number(start);
        let exact = start;
        for (const crc of all) {
          digest = digestPlus(digest, crc);
          exact = (exact + BigInt(crc)) % 2n ** 52n;
        }
        expect(BigInt(digest)).toBe(exact);
        for (const crc of all) digest = digestMinus(digest, crc);
        expect(BigInt(digest)).toBe(start);
        expect(digest).toBeLessThan(DIGEST_MODULUS);
      }),
    );
  });

  it('counters do not take loaded keys for expired', () => {
    const counts = new BucketCounters();
    counts.add(0, 0, 5, 7, 100);
    const loaded = decodeCounts(counts.encode()) as BucketCounters;
    loaded.add(0, 0, 5, 7, 10);
    expect([99, 100].map((time) => counts.mayHaveLiveKeys(0, 0, time))).toEqual([true, false]);
    expect(loaded.mayHaveLiveKeys(0, 0, 99)).toBe(true);
  });

  it('counters round-trip and reject malformed input', () => {
    const counts = new BucketCounters();
    counts.add(255, 255, 2 ** 40, 0xffff_ffff);
    counts.add(0, 3, 5, 7);
    counts.add(0, 4, 5, 7);
    counts.remove(0, 4, 5, 7);
    const packed = counts.encode();
    const back = decodeCounts(packed) as BucketCounters;
    expect(counts.findMismatch(back)).toBeNull();
    expect(back.entries.size).toBe(2);
    expect(back.digest()).toBe(counts.digest());
    expect(back.total(3)).toEqual({ keys: 1, bytes: 5 });
    expect(back.total()).toEqual({ keys: 1, bytes: 5 });
    expect(decodeCounts(packed.subarray(1))).toBeNull();
    back.add(0, 3, 1, 1);
    expect(counts.findMismatch(back)).toMatch(/bucket 0 database 3/);
    expect(counts.findMismatch(back, { first: 1, last: 255 })).toBeNull();
  });
});

describe('descriptors', () => {
  const role = fc.constantFrom('voter' as const, 'learner' as const, null);
  const range = fc
    .tuple(fc.nat(255), fc.nat(255))
    .map(([a, b]) => ({ first: Math.min(a, b), last: Math.max(a, b) }));
  const partner = fc.integer({ min: 1, max: 0xffff_ffff });
  const descriptor = fc.record({
    formatVersion: fc.constant(1),
    shard: fc.nat(0xffff_ffff),
    replica: safe,
    nextReplica: safe,
    range,
    spans: fc.array(fc.record({ range, storagePrefix: fc.nat(0xffff_ffff) }), { maxLength: 4 }),
    rangeEpoch: safe,
    membersEpoch: safe,
    members: fc.array(
      fc.record({
        replica: safe,
        node: fc.integer({ min: 1, max: 65_535 }),
        role,
        outgoing: role,
        demoted: fc.boolean(),
      }),
      { maxLength: 6 },
    ),
    autoLeave: fc.boolean(),
    applied: fc.record({ index: safe, term: safe }),
    revision: safe,
    clusterTime: safe,
    sessionHorizon: safe,
    state: fc.constantFrom('live', 'installing', 'quarantined'),
    mergeState: fc.oneof(
      fc.record({ kind: fc.constant('none'), attempt: safe }),
      fc.record({ kind: fc.constant('held'), attempt: safe, partner }),
      fc.record({
        kind: fc.constant('frozen'),
        attempt: safe,
        partner,
        at: fc.record({ index: safe, term: safe }),
      }),
    ),
  });

  it('round-trip', async () => {
    await fc.assert(
      fc.property(descriptor, (generated) => {
        const value = generated as unknown as Descriptor;
        expect(decodeDescriptor(encodeDescriptor(value))).toEqual(value);
      }),
    );
  });

  it('are rejected if truncated, extended or of another version', () => {
    const encoded = encodeDescriptor(descriptorAt(prefix(1)));
    for (let end = 0; end < encoded.length; end++) {
      expect(() => decodeDescriptor(encoded.subarray(0, end))).toThrow(
        /cannot decode a replica descriptor: .*; another version of rkv may have written it$/,
      );
    }
    expect(() => decodeDescriptor(Buffer.concat([encoded, Buffer.alloc(1)]))).toThrow();
    encoded[0] = 2;
    expect(() => decodeDescriptor(encoded)).toThrow(/version 2/);
  });
});
