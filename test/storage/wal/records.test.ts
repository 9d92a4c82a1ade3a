import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter, MalformedRecord } from '../../../src/common/byte-codec.js';
import type { FrameRef } from '../../../src/storage/wal/entry-index.js';
import { newHeader, segmentKey } from '../../../src/storage/wal/format.js';
import type { LogRecord } from '../../../src/storage/wal/log.js';
import {
  type DecodedRecord,
  decodePayload,
  isContinuation,
  maxMetaBytes,
} from '../../../src/storage/wal/records.js';
import { type MetaRecord, pendingRef } from '../../../src/storage/wal/state.js';
import { type BatchItem, FrameQueue } from '../../../src/storage/wal/writer.js';
import { mutationsOf } from '../../support/mutations.js';

const key = segmentKey(
  newHeader(
    { clusterId: 'c', nodeId: 1 },
    { number: 1, firstSequence: 1, repeatsLastFrame: false },
  ),
);
const frameRef = (): FrameRef => ({
  segment: { number: 1, path: '/wal/1', key, payloads: new Map() },
  offset: 0,
  length: 0,
  sequence: 1,
});

const safe = fc.oneof(
  fc.constantFrom(0, 1, 127, 128, 2 ** 31 - 1, 2 ** 31, 2 ** 32, Number.MAX_SAFE_INTEGER),
  fc.maxSafeNat(),
);
const positive = safe.map((value) => Math.max(1, value));
const small = fc.oneof(fc.constantFrom(0, 1, 0xffff_ffff), fc.nat());
const owner = { group: small, replica: positive };
const bytes = fc.uint8Array({ maxLength: 300 }).map((it) => Buffer.from(it));

const record = fc.oneof(
  fc.record({
    kind: fc.constant('append' as const),
    ...owner,
    first: fc.integer({ min: 1, max: 2 ** 50 }),
    list: fc.array(
      fc.record({ term: safe, kind: fc.constantFrom('noop', 'normal', 'config'), bytes }),
      { minLength: 1, maxLength: 5 },
    ),
  }),
  fc.record({
    kind: fc.constant('hard-state' as const),
    ...owner,
    state: fc.record({ term: safe, vote: fc.option(positive), commit: safe }),
  }),
  fc.record({ kind: fc.constant('floor' as const), ...owner, index: safe, term: safe }),
  fc.record({
    kind: fc.constant('snapshot' as const),
    ...owner,
    index: safe,
    term: safe,
    storagePrefix: small.map((value) => Math.max(1, value)),
    keepsAbove: fc.boolean(),
    descriptor: bytes,
  }),
  fc.record({ kind: fc.constant('installed' as const), ...owner, index: safe }),
  fc.record({ kind: fc.constant('tombstone' as const), ...owner }),
);
type Generated = typeof record extends fc.Arbitrary<infer T> ? T : never;

/** Converts generated values to a branded record. */
function asRecord(generated: Generated): LogRecord {
  if (generated.kind !== 'append') return generated as unknown as LogRecord;
  const { kind, group, replica, first, list } = generated;
  const entries = list.map((it, i) => ({ ...it, index: first + i }));
  return { kind, group, replica, entries } as unknown as LogRecord;
}

const asItem = (it: LogRecord): BatchItem =>
  it.kind === 'append'
    ? { kind: 'append', owner: it, refs: it.entries.map(pendingRef), onPlaced: () => {} }
    : { kind: 'meta', ref: { record: it, relocated: false, frame: null } };

/** Packs the batches into frames and returns the payloads. */
function frames(batches: readonly (readonly LogRecord[])[], maxPayload: number): Buffer[] {
  const queue = new FrameQueue(maxPayload);
  for (const records of batches) queue.push(records.map(asItem), null);
  const payloads: Buffer[] = [];
  while (!queue.empty) {
    const capacity = queue.nextCapacity();
    const out = new ByteWriter(Buffer.alloc(capacity + 1000), 0);
    queue.fill({ out, start: 0, capacity, frame: frameRef() }, []);
    expect(out.offset).toBeLessThanOrEqual(capacity);
    payloads.push(out.buffer.subarray(0, out.offset));
  }
  expect(queue.bytes).toBe(0);
  return payloads;
}

/** Decodes batches as replay would, rejoining appends that were split across frames. */
function decodeBatches(payloads: readonly Buffer[]): LogRecord[][] {
  const batches: LogRecord[][] = [];
  let batch: LogRecord[] = [];
  for (const payload of payloads) {
    expect(isContinuation(payload)).toBe(batch.length > 0);
    decodePayload(payload, (it, last) => {
      join(batch, it, payload);
      if (last) batches.push(batch);
      if (last) batch = [];
    });
  }
  expect(batch).toEqual([]);
  return batches;
}

function join(batch: LogRecord[], it: DecodedRecord, payload: Buffer): void {
  if (it.kind === 'meta') batch.push(it.record);
  if (it.kind !== 'append') return;
  const entries = it.entries.map(({ position, size, ...meta }) => ({
    ...meta,
    bytes: payload.subarray(position, position + size),
  }));
  const before = batch.at(-1);
  const first = entries[0]?.index;
  if (before?.kind === 'append' && (before.entries.at(-1)?.index ?? 0) + 1 === first) {
    batch.pop();
    batch.push({ ...before, entries: [...before.entries, ...entries] });
  } else batch.push({ kind: 'append', group: it.group, replica: it.replica, entries });
}

test('batches round-trip in order through frames of any size', async () => {
  const batch = fc.array(record, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(fc.array(batch, { minLength: 1, maxLength: 6 }), fc.nat(2000), (generated, max) => {
      const batches = generated.map((records) => records.map(asRecord));
      const payloads = frames(batches, 100 + max);
      const whole = frames(batches, 1e6);
      expect(whole.length).toBe(1);
      expect(decodeBatches(payloads)).toEqual(decodeBatches(whole));
      expect(decodeBatches(whole).length).toBe(batches.length);
    }),
  );
});

test('a single record round-trips', async () => {
  await fc.assert(
    fc.property(record.map(asRecord), (it) => {
      expect(decodeBatches(frames([[it]], 1e6))).toEqual([[it]]);
    }),
  );
});

test('maxMetaBytes is an upper bound on the encoded size', async () => {
  await fc.assert(
    fc.property(record.map(asRecord), (it) => {
      if (it.kind === 'append') return;
      const [payload] = frames([[it]], 1e6);
      expect(payload?.length).toBeLessThanOrEqual(maxMetaBytes(it as MetaRecord));
    }),
  );
});

test('a truncated record is malformed', () => {
  const it = asRecord({ kind: 'floor', group: 300, replica: 70_000, index: 2 ** 40, term: 9 });
  const [payload] = frames([[it]], 1e6);
  for (let length = 2; length < (payload?.length ?? 0); length++) {
    expect(() => decodePayload(payload?.subarray(0, length) ?? Buffer.alloc(0), () => {})).toThrow(
      MalformedRecord,
    );
  }
});

test('unknown flags, unknown kinds and overlong varints are malformed', () => {
  expect(() => decodePayload(Buffer.from([4]), () => {})).toThrow(MalformedRecord);
  expect(() => decodePayload(Buffer.from([0, 9, 1, 1]), () => {})).toThrow(MalformedRecord);
  expect(() => decodePayload(Buffer.from([0, 0, 1, 0]), () => {})).toThrow(MalformedRecord);
  expect(() => new ByteReader(Buffer.alloc(20, 0xff)).varint()).toThrow(MalformedRecord);
});

test('a damaged payload decodes or is malformed', async () => {
  const damaged = record.chain((it) => mutationsOf(frames([[asRecord(it)]], 1e6)));
  await fc.assert(
    fc.property(damaged, (payload) => {
      try {
        decodePayload(payload, () => {});
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedRecord);
      }
    }),
    { numRuns: 2000 },
  );
});
